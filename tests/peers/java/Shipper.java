import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** A client with a log pipeline's defaults. It has the arguments and the output of {@code shipper.py}. */
public final class Shipper {
    private final Map<String, Object> settings = new HashMap<>();
    private final String topic;
    private final Path stopFile;
    private final int rate;
    private final int lineBytes;

    private Shipper(String[] arguments) {
        settings.put("bootstrap.servers", arguments[1]);
        topic = arguments[2];
        stopFile = Path.of(arguments[3]);
        rate = Integer.parseInt(arguments[4]);
        lineBytes = Integer.parseInt(arguments[5]);
    }

    public static void main(String[] arguments) throws Exception {
        Shipper shipper = new Shipper(arguments);
        switch (arguments[0]) {
            // The client logs the errors that it retries in any case.
            case "ship", "ship-verbosely" -> shipper.ship();
            case "read" -> shipper.read();
            case "transact" -> shipper.transact();
            default -> throw new IllegalArgumentException(arguments[0]);
        }
    }

    private static void report(long number, long began) {
        System.out.print("done " + number + " " + began + " " + System.currentTimeMillis() + "\n");
    }

    private ProducerRecord<String, String> line(String text) {
        return new ProducerRecord<>(topic, text + " ".repeat(Math.max(0, lineBytes - text.length())));
    }

    private KafkaProducer<String, String> producer() {
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    private void ship() throws Exception {
        // This turns idempotence off, as it does in Logstash.
        settings.put("acks", "1");
        AtomicReference<Exception> failure = new AtomicReference<>();
        try (KafkaProducer<String, String> producer = producer()) {
            producer.partitionsFor(topic);
            long started = System.nanoTime();
            long next = 0;
            while (!Files.exists(stopFile)) {
                while (next < (System.nanoTime() - started) / 1e9 * rate) {
                    long number = next++;
                    long began = System.currentTimeMillis();
                    producer.send(line("java " + number), (place, error) -> {
                        if (error == null) report(number, began);
                        else failure.set(error);
                    });
                }
                Thread.sleep(5);
            }
        }
        if (failure.get() != null) throw failure.get();
    }

    private void read() {
        settings.put("group.id", "java");
        settings.put("auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            long number = 0;
            while (!Files.exists(stopFile)) {
                long began = System.currentTimeMillis();
                if (!consumer.poll(Duration.ofMillis(200)).isEmpty()) report(number++, began);
            }
        }
    }

    /** Repeats the end of a transaction until its outcome is known. */
    private static void untilDecided(Runnable end) {
        while (true) {
            try {
                end.run();
                return;
            } catch (TimeoutException undecided) {
                System.err.println(undecided);
            }
        }
    }

    private void transact() throws InterruptedException {
        settings.put("transactional.id", "java");
        try (KafkaProducer<String, String> producer = producer()) {
            producer.initTransactions();
            long number = 0;
            while (!Files.exists(stopFile)) {
                long began = System.currentTimeMillis();
                producer.beginTransaction();
                try {
                    producer.send(line("entry"));
                    untilDecided(producer::commitTransaction);
                    report(number++, began);
                } catch (KafkaException failed) {
                    // After a fatal error, this throws too.
                    untilDecided(producer::abortTransaction);
                }
                Thread.sleep(200);
            }
        }
    }
}
