import java.lang.invoke.MethodType;
import java.lang.reflect.Constructor;
import java.lang.reflect.Executable;
import java.lang.reflect.Method;
import java.security.Provider;
import java.security.Security;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.Properties;
import java.util.concurrent.Future;
import java.util.stream.IntStream;

/** The steps, for the Java client in the thread's class loader. No signature is common to all releases, so every call uses reflection. */
final class Client {
    private static final List<String> NUMBERS = IntStream.range(0, 100).mapToObj(Integer::toString).toList();
    private static final long LIMIT_MS = 60_000;

    private final Properties settings = new Properties();
    private final String topic;

    Client(String bootstrap, String topic) {
        this.topic = topic;
        settings.put("bootstrap.servers", bootstrap);
        settings.put("client.id", topic);
    }

    void create() throws Exception {
        try (AutoCloseable admin = (AutoCloseable) type("admin.AdminClient").getMethod("create", Properties.class).invoke(null, settings)) {
            Object result = call(admin, "createTopics", List.of(create("admin.NewTopic", topic, 1, (short) 1)));
            ((Future<?>) call(result, "all")).get();
        }
    }

    void produce() throws Exception {
        try (AutoCloseable producer = producer()) {
            send(producer, NUMBERS);
        }
    }

    void consume() throws Exception {
        Properties group = withStrings("deserializer", "StringDeserializer");
        group.put("group.id", topic);
        group.put("auto.offset.reset", "earliest");
        group.put("enable.auto.commit", "false");
        try (AutoCloseable consumer = (AutoCloseable) create("consumer.KafkaConsumer", group)) {
            call(consumer, "subscribe", List.of(topic));
            Object timeout = find(consumer.getClass().getMethods(), "poll", Duration.ZERO).isPresent() ? Duration.ofMillis(100) : 100L;
            List<Object> values = new ArrayList<>();
            long end = System.currentTimeMillis() + LIMIT_MS;
            while (values.size() < NUMBERS.size() && System.currentTimeMillis() < end) {
                for (Object record : (Iterable<?>) call(consumer, "poll", timeout)) values.add(call(record, "value"));
            }
            if (!values.equals(NUMBERS)) throw new AssertionError("read " + values);
            call(consumer, "commitSync");
        }
    }

    void transaction() throws Exception {
        settings.put("transactional.id", topic);
        try (AutoCloseable producer = producer()) {
            call(producer, "initTransactions");
            call(producer, "beginTransaction");
            send(producer, List.of("aborted"));
            call(producer, "abortTransaction");
            call(producer, "beginTransaction");
            send(producer, NUMBERS);
            call(producer, "commitTransaction");
        }
        settings.put("isolation.level", "read_committed");
        consume();
    }

    /** Each release registers its SCRAM code for the whole JVM. Releases therefore take turns, and each removes its code afterwards. */
    void scram() throws Exception {
        settings.put("security.protocol", "SASL_PLAINTEXT");
        settings.put("sasl.mechanism", "SCRAM-SHA-256");
        settings.put("sasl.jaas.config", "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"ada\" password=\"secret\";");
        synchronized (Client.class) {
            try {
                produce();
                consume();
            } finally {
                for (Provider provider : Security.getProviders()) {
                    if (provider.getClass().getName().startsWith("org.apache.kafka.")) Security.removeProvider(provider.getName());
                }
            }
        }
    }

    private AutoCloseable producer() throws Exception {
        return (AutoCloseable) create("producer.KafkaProducer", withStrings("serializer", "StringSerializer"));
    }

    private void send(Object producer, List<String> values) throws Exception {
        List<Future<?>> sent = new ArrayList<>();
        for (String value : values) sent.add((Future<?>) call(producer, "send", create("producer.ProducerRecord", topic, "key", value)));
        for (Future<?> one : sent) one.get();
    }

    private Properties withStrings(String role, String name) {
        Properties all = new Properties();
        all.putAll(settings);
        for (String part : List.of("key.", "value.")) all.put(part + role, "org.apache.kafka.common.serialization." + name);
        return all;
    }

    private static Class<?> type(String name) throws Exception {
        return Thread.currentThread().getContextClassLoader().loadClass("org.apache.kafka.clients." + name);
    }

    private static Object create(String name, Object... arguments) throws Exception {
        Class<?> type = type(name);
        Constructor<?> constructor = find(type.getConstructors(), type.getName(), arguments).orElseThrow();
        return constructor.newInstance(arguments);
    }

    private static Object call(Object target, String name, Object... arguments) throws Exception {
        Method method = find(target.getClass().getMethods(), name, arguments).orElseThrow();
        return method.invoke(target, arguments);
    }

    private static <T extends Executable> Optional<T> find(T[] candidates, String name, Object... arguments) {
        return Arrays.stream(candidates).filter(one -> one.getName().equals(name) && accepts(one, arguments)).findFirst();
    }

    private static boolean accepts(Executable candidate, Object[] arguments) {
        Class<?>[] boxed = MethodType.methodType(void.class, candidate.getParameterTypes()).wrap().parameterArray();
        return boxed.length == arguments.length && IntStream.range(0, boxed.length).allMatch(at -> boxed[at].isInstance(arguments[at]));
    }
}
