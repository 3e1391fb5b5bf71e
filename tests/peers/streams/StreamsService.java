import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.Stores;

/** A service that counts records with Kafka Streams. Takes the same arguments and writes the same files as {@code service.py}. */
public final class StreamsService {
    private static KafkaStreams counter(String bootstrap, String topic, String group, Path directory, PrintStream read) {
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream(topic, Consumed.with(Serdes.String(), Serdes.String()))
                .peek((key, value) -> read.println(value))
                .groupByKey()
                .count(Materialized.as(Stores.inMemoryKeyValueStore("counts")));
        Properties settings = new Properties();
        settings.putAll(Map.of("bootstrap.servers", bootstrap, "application.id", group, "heartbeat.interval.ms", 500));
        settings.put("state.dir", directory.resolve("state").toString());
        return new KafkaStreams(builder.build(), settings);
    }

    public static void main(String[] arguments) throws Exception {
        String bootstrap = arguments[1];
        String topic = arguments[2];
        Path directory = Path.of(arguments[4]);
        AtomicBoolean failed = new AtomicBoolean();
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap);
        try (PrintStream acked = new PrintStream(Files.newOutputStream(directory.resolve("acked")), true);
                PrintStream read = new PrintStream(Files.newOutputStream(directory.resolve("read")), true);
                KafkaStreams streams = counter(bootstrap, topic, arguments[3], directory, read);
                KafkaProducer<String, String> producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            streams.start();
            for (long number = 0; !Files.exists(directory.resolve("stop")) && streams.state().isRunningOrRebalancing(); number++) {
                String value = directory.getFileName() + "-" + number;
                producer.send(new ProducerRecord<>(topic, value, value), (place, error) -> {
                    if (error == null) acked.println(value);
                    else if (!failed.getAndSet(true)) error.printStackTrace();
                });
                Thread.sleep(150);
            }
            if (!streams.state().isRunningOrRebalancing()) failed.set(true);
        }
        System.exit(failed.get() ? 1 : 0);
    }
}
