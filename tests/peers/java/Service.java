import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * A typical service. Takes the same arguments and writes the same files as {@code service.py}. A group whose name ends with "consumer" uses
 * the consumer protocol (KIP-848).
 */
public final class Service {
    private static KafkaConsumer<String, String> consumer(String bootstrap, String group) {
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", bootstrap, "group.id", group));
        settings.put("auto.offset.reset", "earliest");
        if (group.endsWith("consumer")) settings.put("group.protocol", "consumer");
        else settings.put("heartbeat.interval.ms", 500);
        return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    }

    private static PrintStream lines(Path file) throws IOException {
        return new PrintStream(Files.newOutputStream(file), true);
    }

    public static void main(String[] arguments) throws Exception {
        String bootstrap = arguments[1];
        String topic = arguments[2];
        Path directory = Path.of(arguments[4]);
        AtomicBoolean failed = new AtomicBoolean();
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "enable.idempotence", true);
        try (PrintStream acked = lines(directory.resolve("acked"));
                PrintStream read = lines(directory.resolve("read"));
                KafkaConsumer<String, String> consumer = consumer(bootstrap, arguments[3]);
                KafkaProducer<String, String> producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            consumer.subscribe(List.of(topic));
            for (long number = 0; !Files.exists(directory.resolve("stop")); number++) {
                String value = directory.getFileName() + "-" + number;
                producer.send(new ProducerRecord<>(topic, value, value), (place, error) -> {
                    if (error == null) acked.println(value);
                    else if (!failed.getAndSet(true)) error.printStackTrace();
                });
                for (ConsumerRecord<String, String> found : consumer.poll(Duration.ofMillis(25))) read.println(found.value());
                Thread.sleep(125);
            }
        }
        System.exit(failed.get() ? 1 : 0);
    }
}
