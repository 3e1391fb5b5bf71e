import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.state.Stores;

/**
 * An application with exactly-once that runs until it is killed. Its first stage repartitions the topic "numbers" by the last digit. Its
 * second stage counts them, and writes "NUMBER COUNT" for each to the topic "counts".
 *
 * <p>The arguments are the brokers, the state directory, and "feed" if it should also write numbers.
 */
public final class TwoStages {
    public static void main(String[] arguments) throws Exception {
        System.setProperty("org.slf4j.simpleLogger.defaultLogLevel", "warn");
        start(arguments[0], arguments[1]);
        if (arguments.length > 2) feed(arguments[0]);
    }

    private static void start(String bootstrap, String stateDirectory) {
        var text = Serdes.String();
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream("numbers", Consumed.with(text, text))
                .groupBy((key, number) -> number.substring(number.length() - 1), Grouped.with(text, text))
                .aggregate(
                        () -> "- 0",
                        (digit, number, last) -> number + " " + (Long.parseLong(last.split(" ")[1]) + 1),
                        Materialized.<String, String>as(Stores.inMemoryKeyValueStore("last")).withValueSerde(text).withCachingDisabled())
                .toStream()
                .to("counts", Produced.with(text, text));
        Properties settings = new Properties();
        settings.putAll(Map.of("bootstrap.servers", bootstrap, "application.id", "two-stages", "state.dir", stateDirectory));
        settings.putAll(Map.of("processing.guarantee", "exactly_once_v2", "commit.interval.ms", "100"));
        // The start of the repartition topic follows the commits closely, so a backup must fit it to the group's offsets.
        settings.put("repartition.purge.interval.ms", "100");
        var streams = new KafkaStreams(builder.build(), settings);
        streams.setUncaughtExceptionHandler(error -> StreamThreadExceptionResponse.REPLACE_THREAD);
        streams.start();
    }

    private static void feed(String bootstrap) throws InterruptedException {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (long number = 0; ; number++) {
                producer.send(new ProducerRecord<>("numbers", "" + number, "" + number));
                Thread.sleep(5);
            }
        }
    }
}
