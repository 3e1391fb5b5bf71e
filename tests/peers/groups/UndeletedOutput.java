import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.TransactionState;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Produced;

/**
 * An application with exactly-once whose output topic is deleted and undeleted while it runs. It writes each record to a witness too, and
 * marks each attempt, so both topics must show the same committed records. The second argument is the path of the sapwood binary.
 */
public final class UndeletedOutput extends Scenario {
    private static final int BATCH = 10;
    private static String sapwood;

    private final String output = name + "-output";
    private final String witness = name + "-witness";
    private final AtomicBoolean mustFail = new AtomicBoolean();
    private int written;

    public static void main(String[] arguments) throws Exception {
        sapwood = arguments[1];
        runAll(arguments, UndeletedOutput::new, Map.<String, Script<UndeletedOutput>>of("undelete", UndeletedOutput::undelete));
    }

    private UndeletedOutput(String bootstrap, String name) {
        super(bootstrap, name);
    }

    private void undelete() throws Exception {
        createTopic(1);
        admin.createTopics(List.of(new NewTopic(output, 1, (short) 1), new NewTopic(witness, 1, (short) 1))).all().get();
        start();
        for (String ending : List.of("abort", "commit", "continue", "abort")) deleteAndUndelete(ending);
        // On a busy machine, the periodic commit may end a transaction before the application fails.
        for (int attempt = 0; attempt < 5 && !hasAbortedOutput(); attempt++) deleteAndUndelete("abort");
        expect(true, hasAbortedOutput());
    }

    private void deleteAndUndelete(String ending) throws Exception {
        int before = read(output, "read_uncommitted").size();
        feed();
        await(true, () -> read(output, "read_uncommitted").size() >= before + BATCH);
        admin.deleteTopics(List.of(output)).all().get();
        if (ending.equals("abort")) {
            mustFail.set(true);
            feed();
            await(false, mustFail::get);
        }
        if (!ending.equals("continue")) await(false, this::hasOutputTransaction);
        var command = new ProcessBuilder(sapwood, "topic", "undelete", output, "-y", "-b", bootstrap).inheritIO();
        expect(0, command.start().waitFor());
        feed();
        var all = IntStream.range(0, written).mapToObj(Integer::toString).toList();
        await(all, () -> read(witness, "read_committed").stream().map(it -> it.split(" ")[0]).toList());
        await(read(witness, "read_committed"), () -> read(output, "read_committed"));
    }

    private boolean hasAbortedOutput() {
        return read(output, "read_uncommitted").size() > written;
    }

    private void start() {
        StreamsBuilder builder = new StreamsBuilder();
        var attempts = builder.stream(name, Consumed.with(Serdes.String(), Serdes.String())).mapValues(value -> {
            if (mustFail.getAndSet(false)) throw new IllegalStateException("the application fails on purpose");
            return value + " " + UUID.randomUUID();
        });
        for (String topic : List.of(output, witness)) attempts.to(topic, Produced.with(Serdes.String(), Serdes.String()));
        Properties settings = new Properties();
        settings.putAll(Map.of("bootstrap.servers", bootstrap, "application.id", name, "state.dir", name));
        settings.putAll(Map.of("processing.guarantee", "exactly_once_v2", "commit.interval.ms", "3000", "session.timeout.ms", "6000"));
        var streams = new KafkaStreams(builder.build(), settings);
        streams.setUncaughtExceptionHandler(error -> StreamThreadExceptionResponse.REPLACE_THREAD);
        streams.start();
    }

    private void feed() {
        try (var producer = producer("linger.ms", 60_000)) {
            for (int count = 0; count < BATCH; count++) producer.send(new ProducerRecord<>(name, "" + written++));
        }
    }

    private boolean hasOutputTransaction() throws Exception {
        var ids = admin.listTransactions().all().get().stream().map(it -> it.transactionalId()).toList();
        return admin.describeTransactions(ids).all().get().values().stream()
                .anyMatch(it -> it.state() != TransactionState.EMPTY && it.topicPartitions().contains(new TopicPartition(output, 0)));
    }

    private List<String> read(String topic, String isolation) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "isolation.level", isolation, "fetch.max.wait.ms", 10);
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            var only = new TopicPartition(topic, 0);
            consumer.assign(List.of(only));
            consumer.seek(only, 0);
            List<String> values = new ArrayList<>();
            for (long end = consumer.endOffsets(List.of(only)).get(only); consumer.position(only) < end; ) {
                consumer.poll(Duration.ofMillis(50)).forEach(record -> values.add(record.value()));
            }
            return values;
        }
    }
}
