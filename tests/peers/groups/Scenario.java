import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.function.BiFunction;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.GroupListing;
import org.apache.kafka.clients.admin.ListGroupsOptions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringSerializer;

/** A scenario with a group and a topic of its own. The scenarios of a program run at the same time. */
abstract class Scenario {
    interface Script<S> {
        void run(S scenario) throws Exception;
    }

    final String bootstrap;
    /** The name of the group, and of its topic. */
    final String name;
    final Admin admin;

    Scenario(String bootstrap, String name) {
        this.bootstrap = bootstrap;
        this.name = name;
        this.admin = Admin.create(Map.of("bootstrap.servers", bootstrap));
    }

    /** Runs the scenarios that the arguments name, and reports as all peers do. */
    static <S> void runAll(String[] arguments, BiFunction<String, String, S> create, Map<String, Script<S>> scripts) throws Exception {
        System.setProperty("org.slf4j.simpleLogger.defaultLogLevel", "warn");
        List<Thread> threads = Arrays.stream(arguments).skip(3).map(name -> new Thread(() -> {
            try {
                scripts.get(name).run(create.apply(arguments[0], arguments[2] + name));
                System.out.println("ok " + name);
            } catch (Exception | AssertionError error) {
                error.printStackTrace();
                System.out.println("fail " + name + " " + error.toString().replace('\n', ' '));
            }
        })).toList();
        threads.forEach(Thread::start);
        for (Thread thread : threads) thread.join();
        Runtime.getRuntime().halt(0);
    }

    void createTopic(int partitions) throws Exception {
        admin.createTopics(List.of(new NewTopic(name, partitions, (short) 1))).all().get();
    }

    void configure(String key, String value) throws Exception {
        var change = new AlterConfigOp(new ConfigEntry(key, value), AlterConfigOp.OpType.SET);
        admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, name), List.of(change))).all().get();
    }

    KafkaProducer<String, String> producer(String key, Object value) {
        return new KafkaProducer<>(Map.of("bootstrap.servers", bootstrap, key, value), new StringSerializer(), new StringSerializer());
    }

    /** Writes records with the keys 0, 1 and so on, in one batch for each partition. */
    void write(int count) {
        try (var producer = producer("linger.ms", 60_000)) {
            for (int number = 0; number < count; number++) producer.send(new ProducerRecord<>(name, "" + number, "" + number));
        }
    }

    boolean isListed(ListGroupsOptions options) throws Exception {
        return admin.listGroups(options).all().get().stream().map(GroupListing::groupId).anyMatch(name::equals);
    }

    static void expect(Object expected, Object found) {
        if (!Objects.equals(expected, found)) throw new AssertionError("expected " + expected + ", found " + found);
    }

    /** Repeats a probe until it returns the expected value, for at most a minute. */
    static void await(Object expected, Callable<Object> probe) throws Exception {
        long deadline = System.nanoTime() + 60_000_000_000L;
        for (Object found; !Objects.equals(expected, found = probe.call()); Thread.sleep(100)) {
            if (System.nanoTime() > deadline) expect(expected, found);
        }
    }

    /** Returns the name of the exception with which a call fails, or null. */
    static String failure(Future<?> call) throws InterruptedException {
        try {
            call.get();
            return null;
        } catch (ExecutionException error) {
            return error.getCause().getClass().getSimpleName();
        }
    }
}
