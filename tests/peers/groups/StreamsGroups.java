import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import org.apache.kafka.clients.admin.ListGroupsOptions;
import org.apache.kafka.clients.admin.ListStreamsGroupOffsetsSpec;
import org.apache.kafka.clients.admin.StreamsGroupDescription;
import org.apache.kafka.clients.admin.StreamsGroupMemberAssignment.TaskIds;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.processor.StateRestoreListener;
import org.apache.kafka.streams.state.Stores;

/** An application in a streams group. It counts records by their last digit, with a repartition topic, a changelog and transactions. */
public final class StreamsGroups extends Scenario {
    private static final int DIGITS = 10;
    private static final String ALONE = "[4 active]";

    private final Map<String, Long> counts = new ConcurrentHashMap<>();
    /** The changelog records that active tasks have had to read before they could work. */
    private final AtomicLong restored = new AtomicLong();
    private final CompletableFuture<Throwable> crash = new CompletableFuture<>();
    private long rounds;

    public static void main(String[] arguments) throws Exception {
        runAll(arguments, StreamsGroups::new, Map.<String, Script<StreamsGroups>>of(
                "admin", StreamsGroups::administer,
                "standby", StreamsGroups::standby,
                "warm-up", StreamsGroups::warmUp,
                "static", StreamsGroups::staticMember,
                "missing-source", StreamsGroups::missingSource,
                "switch", StreamsGroups::switchProtocols));
    }

    private StreamsGroups(String bootstrap, String name) {
        super(bootstrap, name);
    }

    private void administer() throws Exception {
        createTopic(2);
        var only = start("one");
        count();
        await(ALONE, this::tasks);
        expect("2 delete -1 52428800", topic("digits-repartition", "cleanup.policy", "retention.ms", "segment.bytes"));
        expect("2 compact 1234", topic("counts-changelog", "cleanup.policy", "delete.retention.ms"));
        expect(2, describe().subtopologies().size());
        expect(true, isListed(ListGroupsOptions.forStreamsGroups()));
        expect(false, isListed(ListGroupsOptions.forConsumerGroups()));
        expect("GroupNotEmptyException", failure(admin.deleteStreamsGroups(List.of(name)).all()));
        stop(only);
        expect((long) DIGITS, committed());
        admin.deleteStreamsGroupOffsets(name, Set.of(new TopicPartition(name, 0), new TopicPartition(name, 1))).all().get();
        expect(0L, committed());
        admin.deleteStreamsGroups(List.of(name)).all().get();
        expect("GroupIdNotFoundException", failure(admin.describeStreamsGroups(List.of(name)).all()));
    }

    private void standby() throws Exception {
        createTopic(2);
        configure("streams.num.standby.replicas", "1");
        var one = start("one", "application.server", "one:1");
        var two = start("two", "application.server", "two:2");
        await("[2 active 1 standby, 2 active 1 standby]", this::tasks);
        count();
        await(List.of(1, 1), () -> one.streamsMetadataForStore("counts").stream().map(it -> it.standbyTopicPartitions().size()).toList());
        // The last transaction marker counts as a lag.
        await(true, () -> two.allLocalStorePartitionLags().get("counts").values().stream().allMatch(it -> it.offsetLag() <= 1));
        restored.set(0);
        one.close();
        await(ALONE, this::tasks);
        count();
        expect(0L, restored.get());
    }

    private void warmUp() throws Exception {
        createTopic(2);
        configure("streams.acceptable.recovery.lag", "2");
        configure("streams.heartbeat.interval.ms", "1500");
        start("one");
        for (int round = 0; round < 3; round++) count();
        start("two");
        await("[2 active, 2 active]", this::tasks);
        count();
        expect(0L, restored.get());
    }

    private void staticMember() throws Exception {
        createTopic(2);
        var one = start("one", "group.instance.id", "one");
        start("two", "group.instance.id", "two");
        await("[2 active, 2 active]", this::tasks);
        count();
        Function<StreamsGroupDescription, Object> owners = group -> group.members().stream()
                .map(it -> it.instanceId().orElseThrow() + it.assignment().activeTasks()).sorted().toList();
        Object before = owners.apply(describe());
        one.close();
        await(true, () -> describe().members().stream().anyMatch(it -> it.memberEpoch() == -2));
        expect(before, owners.apply(describe()));
        start("one", "group.instance.id", "one");
        count();
        expect(before, owners.apply(describe()));
    }

    private void missingSource() throws Exception {
        // The application waits for two heartbeat intervals.
        configure("streams.heartbeat.interval.ms", "5000");
        start("one");
        await(null, () -> failure(admin.describeStreamsGroups(List.of(name)).all()));
        expect(GroupState.NOT_READY, describe().groupState());
        createTopic(2);
        count();
    }

    private void switchProtocols() throws Exception {
        createTopic(2);
        for (String protocol : List.of("classic", "streams", "classic")) {
            var only = start("one", "group.protocol", protocol);
            count();
            expect(protocol.equals("streams"), isListed(ListGroupsOptions.forStreamsGroups()));
            stop(only);
        }
    }

    /** Starts an instance with these keys and values. */
    private KafkaStreams start(String instance, String... more) {
        StreamsBuilder builder = new StreamsBuilder();
        var store = Materialized.<String, Long>as(Stores.inMemoryKeyValueStore("counts"));
        builder.stream(name, Consumed.with(Serdes.String(), Serdes.String()))
                .groupBy((key, value) -> "digit " + value, Grouped.with("digits", Serdes.String(), Serdes.String()))
                .count(store.withLoggingEnabled(Map.of("delete.retention.ms", "1234")))
                .toStream()
                .foreach(counts::put);
        Properties settings = new Properties();
        settings.putAll(Map.of("bootstrap.servers", bootstrap, "application.id", name, "group.protocol", "streams"));
        settings.putAll(Map.of("processing.guarantee", "exactly_once_v2", "state.dir", instance));
        for (int at = 0; at < more.length; at += 2) settings.put(more[at], more[at + 1]);
        var streams = new KafkaStreams(builder.build(), settings);
        streams.setUncaughtExceptionHandler(error -> {
            crash.complete(error);
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        streams.setGlobalStateRestoreListener(new StateRestoreListener() {
            public void onRestoreStart(TopicPartition partition, String store, long start, long end) {}

            public void onBatchRestored(TopicPartition partition, String store, long end, long count) {}

            public void onRestoreEnd(TopicPartition partition, String store, long count) {
                restored.addAndGet(count);
            }
        });
        streams.start();
        return streams;
    }

    private void stop(KafkaStreams streams) throws Exception {
        streams.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP).withTimeout(Duration.ofMinutes(1)));
        await(true, () -> isListed(new ListGroupsOptions().inGroupStates(Set.of(GroupState.EMPTY))));
    }

    /** Writes each digit once more, and waits until each has been counted exactly as often as it was written. */
    private void count() throws Exception {
        write(DIGITS);
        rounds++;
        await(List.of(DIGITS, Set.of(rounds)), () -> {
            expect(null, crash.getNow(null));
            return List.of(counts.size(), Set.copyOf(counts.values()));
        });
        await(rounds * DIGITS, this::committed);
    }

    private long committed() throws Exception {
        var all = admin.listStreamsGroupOffsets(Map.of(name, new ListStreamsGroupOffsetsSpec())).partitionsToOffsetAndMetadata(name).get();
        return all.entrySet().stream().filter(it -> it.getKey().topic().equals(name)).mapToLong(it -> it.getValue().offset()).sum();
    }

    private StreamsGroupDescription describe() throws Exception {
        return admin.describeStreamsGroups(List.of(name)).all().get().get(name);
    }

    /** Returns the numbers of each member's tasks, if the group is stable. */
    private String tasks() throws Exception {
        if (!isListed(ListGroupsOptions.forStreamsGroups().inGroupStates(Set.of(GroupState.STABLE)))) return "not stable";
        return describe().members().stream().map(it -> it.assignment())
                .map(it -> (shown(it.activeTasks(), "active") + shown(it.standbyTasks(), "standby") + shown(it.warmupTasks(), "warm-up")).trim())
                .toList().toString();
    }

    private static String shown(List<TaskIds> tasks, String role) {
        return tasks.isEmpty() ? "" : tasks.stream().mapToInt(it -> it.partitions().size()).sum() + " " + role + " ";
    }

    /** Returns the partition count of an internal topic, and these settings. */
    private String topic(String suffix, String... keys) throws Exception {
        var resource = new ConfigResource(ConfigResource.Type.TOPIC, name + "-" + suffix);
        var settings = admin.describeConfigs(List.of(resource)).all().get().get(resource);
        String shown = "" + admin.describeTopics(List.of(resource.name())).allTopicNames().get().get(resource.name()).partitions().size();
        for (String key : keys) shown += " " + settings.get(key).value();
        return shown;
    }
}
