import java.lang.reflect.Method;
import java.time.Duration;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.streams.tests.SmokeTestClient;
import org.apache.kafka.streams.tests.SmokeTestDriver;

/**
 * Runs Kafka Streams' own smoke test with exactly-once processing. {@code process} runs the application until it is killed.
 * {@code drive} produces the input, waits until the application is idle, and verifies the results.
 */
public final class Streams {
    private static final int KEYS = 20;
    private static final int RECORDS_PER_KEY = 500;
    private static final int PARTITIONS = 5;
    /** Topics that the application reads, but the driver does not list. */
    private static final List<String> INPUTS = List.of("data", "fk");

    public static void main(String[] arguments) throws Exception {
        String bootstrap = arguments[1];
        switch (arguments[0]) {
            case "process" -> process(bootstrap, arguments[2], arguments[3]);
            case "drive" -> drive(bootstrap, Duration.ofSeconds(Long.parseLong(arguments[2])));
            default -> throw new IllegalArgumentException(arguments[0]);
        }
    }

    private static void process(String bootstrap, String name, String protocol) {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", bootstrap);
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("replication.factor", "3");
        settings.put("commit.interval.ms", "100");
        settings.put("group.protocol", protocol);
        if (protocol.equals("classic")) {
            // Another process soon takes over the work of a killed one. For a streams group, the brokers have these settings.
            settings.put("session.timeout.ms", "6000");
            settings.put("heartbeat.interval.ms", "1000");
        }
        new SmokeTestClient(name).start(settings);
    }

    private static void drive(String bootstrap, Duration time) throws Exception {
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", bootstrap))) {
            Set<String> topics = Arrays.stream(SmokeTestDriver.topics()).collect(Collectors.toSet());
            topics.addAll(INPUTS);
            admin.createTopics(topics.stream().map(name -> new NewTopic(name, PARTITIONS, (short) 3)).toList())
                    .all()
                    .get();
            System.out.println("ready");
            Map<String, Set<Integer>> made = SmokeTestDriver.generate(bootstrap, KEYS, RECORDS_PER_KEY, time);
            System.out.println("made");
            awaitRest(admin, topics);
            System.exit(isRight(bootstrap, made) ? 0 : 1);
        }
    }

    /** Verifies the results. Before 4.0, {@code verify} has no parameter for exactly-once. */
    private static boolean isRight(String bootstrap, Map<String, Set<Integer>> made) throws Exception {
        Method verify = Arrays.stream(SmokeTestDriver.class.getMethods())
                .filter(method -> method.getName().equals("verify"))
                .findFirst()
                .orElseThrow();
        Object[] arguments = {bootstrap, made, RECORDS_PER_KEY, true};
        Object result = verify.invoke(null, Arrays.copyOf(arguments, verify.getParameterCount()));
        Method passed = result.getClass().getMethod("passed");
        passed.setAccessible(true);
        return (boolean) passed.invoke(result);
    }

    /** Waits until the topics stop growing. Otherwise the driver mistakes a late result for an open transaction. */
    private static void awaitRest(Admin admin, Collection<String> topics) throws Exception {
        Map<TopicPartition, Long> before = Map.of();
        int quiet = 0;
        while (quiet < 5) {
            Thread.sleep(1000);
            Map<TopicPartition, Long> ends = ends(admin, topics);
            Map<TopicPartition, OffsetAndMetadata> read =
                    admin.listConsumerGroupOffsets("SmokeTest").partitionsToOffsetAndMetadata().get();
            boolean isRead = ends.entrySet().stream()
                    .filter(end -> end.getKey().topic().equals("data"))
                    .allMatch(end -> read.containsKey(end.getKey())
                            && read.get(end.getKey()).offset() == end.getValue());
            quiet = isRead && ends.equals(before) ? quiet + 1 : 0;
            before = ends;
        }
    }

    private static Map<TopicPartition, Long> ends(Admin admin, Collection<String> topics) throws Exception {
        Map<TopicPartition, OffsetSpec> asked = admin.describeTopics(topics).allTopicNames().get().values().stream()
                .flatMap(topic -> topic.partitions().stream()
                        .map(partition -> new TopicPartition(topic.name(), partition.partition())))
                .collect(Collectors.toMap(partition -> partition, partition -> OffsetSpec.latest()));
        return admin.listOffsets(asked).all().get().entrySet().stream()
                .collect(Collectors.toMap(Map.Entry::getKey, end -> end.getValue().offset()));
    }
}
