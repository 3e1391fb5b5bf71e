import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Short-lived clients with Java's defaults. It has the arguments of {@code short_lived.py}. */
public final class ShortLived {
    private static final int PARTITIONS = 100;
    /** The pause after the start of a job. {@code short_lived.py} gives the reason. */
    private static final long JOB_INTERVAL_MS = 40;
    private static String bootstrap;

    private interface Task {
        void run(String name) throws Exception;
    }

    public static void main(String[] arguments) throws InterruptedException {
        bootstrap = arguments[0];
        List<Task> tasks = List.of(ShortLived::job, ShortLived::group, ShortLived::transaction, ShortLived::reader);
        ExecutorService pool = Executors.newFixedThreadPool(8);
        List<Future<?>> results = new ArrayList<>();
        for (int kind = 0; kind < tasks.size(); kind++) {
            Task task = tasks.get(kind);
            for (int number = 0; number < Integer.parseInt(arguments[2 + kind]); number++) {
                String name = arguments[1] + "-" + kind + "-" + number;
                results.add(pool.submit(() -> {
                    task.run(name);
                    return null;
                }));
                if (kind == 0) {
                    Thread.sleep(JOB_INTERVAL_MS);
                }
            }
        }
        try {
            for (Future<?> result : results) {
                result.get();
            }
        } catch (Exception error) {
            error.printStackTrace();
            System.exit(1);
        }
        pool.shutdown();
    }

    private static KafkaProducer<String, String> producer(Map<String, Object> more) {
        Map<String, Object> settings = new HashMap<>(more);
        settings.put("bootstrap.servers", bootstrap);
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    private static KafkaConsumer<byte[], byte[]> consumer(String group) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", group);
        return new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    }

    private static void job(String name) throws Exception {
        try (KafkaProducer<String, String> producer = producer(Map.of())) {
            List<Future<?>> acknowledgements = new ArrayList<>();
            for (int partition = 0; partition < PARTITIONS; partition++) {
                acknowledgements.add(producer.send(new ProducerRecord<>("jobs", partition, null, "done")));
            }
            for (Future<?> acknowledgement : acknowledgements) {
                acknowledgement.get();
            }
        }
    }

    private static void group(String name) {
        try (KafkaConsumer<byte[], byte[]> consumer = consumer(name)) {
            consumer.subscribe(List.of("jobs"));
            while (consumer.assignment().isEmpty()) {
                consumer.poll(Duration.ofMillis(50));
            }
            Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
            for (TopicPartition partition : consumer.assignment()) {
                offsets.put(partition, new OffsetAndMetadata(1));
            }
            consumer.commitSync(offsets);
        }
    }

    private static void transaction(String name) {
        try (KafkaProducer<String, String> producer = producer(Map.of("transactional.id", name))) {
            producer.initTransactions();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>("transactions", "done"));
            // The client checks for unsent batches before it locks its queue of requests. Without a flush, the commit
            // can therefore overtake the only record, and a broker refuses to commit a transaction that has not begun.
            producer.flush();
            producer.commitTransaction();
        }
    }

    private static void reader(String name) {
        try (KafkaConsumer<byte[], byte[]> consumer = consumer(name)) {
            List<TopicPartition> huge = List.of(new TopicPartition("huge", 0));
            consumer.assign(huge);
            consumer.seekToBeginning(huge);
            if (consumer.poll(Duration.ofMinutes(2)).isEmpty()) {
                throw new IllegalStateException("the record has not arrived");
            }
        }
    }
}
