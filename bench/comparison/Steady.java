import java.nio.file.*;
import java.util.*;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

/** The load of the suite `disk` with Kafka's Java producer. It takes the same arguments as steady.py, and prints the same lines. */
public class Steady {
    public static void main(String[] args) throws Exception {
        String topic = args[1];
        byte[][] values = Files.readAllLines(Path.of(args[2])).stream().map(String::getBytes).toArray(byte[][]::new);
        int rate = Integer.parseInt(args[4]), warmUp = rate * Integer.parseInt(args[5]);
        long[] took = new long[rate * Integer.parseInt(args[6])];
        Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "compression.type", args[3]);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new ByteArraySerializer())) {
            producer.partitionsFor(topic);
            long start = System.nanoTime();
            for (int number = 0; number < warmUp + took.length; number++) {
                long due = start + number * 1_000_000_000L / rate;
                while (System.nanoTime() < due) LockSupport.parkNanos(due - System.nanoTime());
                int place = number - warmUp;
                if (place == 0) System.out.println("begin");
                producer.send(new ProducerRecord<>(topic, "key-" + number, values[number % values.length]), (metadata, error) -> {
                    if (error != null) {
                        error.printStackTrace();
                        Runtime.getRuntime().halt(1);
                    }
                    if (place >= 0) took[place] = System.nanoTime() - due;
                });
            }
        }
        Arrays.sort(took);
        System.out.println("end " + took[took.length / 2] / 1e6 + " " + took[took.length / 100 * 99] / 1e6);
    }
}
