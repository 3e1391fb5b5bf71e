import java.util.function.Function;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/**
 * Starts an image with each Kafka class of Testcontainers, and runs a shell script with the broker's address as $0.
 *
 * <p>Usage: Start IMAGE SCRIPT
 */
public class Start {
    @SuppressWarnings("deprecation")
    public static void main(String[] args) throws Exception {
        var apache = DockerImageName.parse(args[0]).asCompatibleSubstituteFor("apache/kafka");
        var confluent = DockerImageName.parse(args[0]).asCompatibleSubstituteFor("confluentinc/cp-kafka");
        run(new KafkaContainer(apache), one -> one.getBootstrapServers(), args[1]);
        run(new ConfluentKafkaContainer(confluent), one -> one.getBootstrapServers(), args[1]);
        run(new org.testcontainers.containers.KafkaContainer(confluent), one -> one.getBootstrapServers(), args[1]);
        run(new org.testcontainers.containers.KafkaContainer(confluent).withKraft(), one -> one.getBootstrapServers(), args[1]);
    }

    static <T extends GenericContainer<?>> void run(T container, Function<T, String> address, String script) throws Exception {
        try (container) {
            // On a busy machine, the module can run its start script before it has finished copying it (testcontainers-java#11682).
            container.withStartupAttempts(2).start();
            if (new ProcessBuilder("sh", "-ec", script, address.apply(container)).inheritIO().start().waitFor() != 0) {
                throw new AssertionError(container.getLogs());
            }
        }
    }
}
