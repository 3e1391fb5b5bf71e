import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.ScramCredentialInfo;
import org.apache.kafka.clients.admin.ScramMechanism;
import org.apache.kafka.clients.admin.UserScramCredentialUpsertion;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.errors.AuthenticationException;
import org.apache.kafka.common.quota.ClientQuotaAlteration;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * An application that outlives its brokers. Each round uses the same password, group and transactional id, and fails if a record is
 * missing, repeated or from an aborted transaction.
 *
 * <p>Arguments: the number of the round from 0, the group protocols, the plaintext address, and the SASL addresses if the brokers support
 * SCRAM.
 */
public final class Application {
    private static final int NUMBERS_PER_ROUND = 30;
    private static final Duration POLL = Duration.ofMillis(200);

    public static void main(String[] arguments) throws Exception {
        int round = Integer.parseInt(arguments[0]);
        boolean hasScram = arguments.length > 3;
        Map<String, Object> client = new HashMap<>(Map.of("bootstrap.servers", arguments[2]));
        if (round == 0) {
            setUp(client, hasScram);
        }
        if (hasScram) {
            logIn(client, arguments[3]);
        }
        int first = round * NUMBERS_PER_ROUND;
        List<Integer> numbers = IntStream.range(first, first + NUMBERS_PER_ROUND).boxed().toList();
        KafkaProducer<String, String> producer = write(client, round, numbers);
        for (String protocol : arguments[1].split(",")) {
            readNumbers(client, protocol, numbers);
        }
        awaitCompaction(client, producer, round);
        // The next round must abort this transaction.
        producer.beginTransaction();
        producer.send(new ProducerRecord<>("rounds", "last", "open")).get();
        Runtime.getRuntime().halt(0);
    }

    private static void setUp(Map<String, Object> client, boolean hasScram) throws Exception {
        try (Admin admin = Admin.create(client)) {
            NewTopic numbers = new NewTopic("numbers", Optional.of(3), Optional.empty()).configs(Map.of("retention.ms", "-1"));
            var compacted = Map.of("cleanup.policy", "compact", "segment.ms", "100", "min.cleanable.dirty.ratio", "0");
            NewTopic rounds = new NewTopic("rounds", Optional.of(1), Optional.empty()).configs(compacted);
            admin.createTopics(List.of(numbers, rounds)).all().get();
            var allow = new AccessControlEntry("User:ada", "*", AclOperation.ALL, AclPermissionType.ALLOW);
            var types = List.of(ResourceType.TOPIC, ResourceType.GROUP, ResourceType.TRANSACTIONAL_ID);
            var acls = types.stream().map(type -> new AclBinding(new ResourcePattern(type, "*", PatternType.LITERAL), allow));
            admin.createAcls(acls.toList()).all().get();
            var rate = new ClientQuotaAlteration.Op("producer_byte_rate", 1e7);
            admin.alterClientQuotas(List.of(new ClientQuotaAlteration(new ClientQuotaEntity(Map.of("user", "ada")), List.of(rate)))).all().get();
            if (hasScram) {
                var scram = new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4096);
                admin.alterUserScramCredentials(List.of(new UserScramCredentialUpsertion("ada", scram, "hers"))).all().get();
            }
        }
    }

    /** Adds the password to the settings, and waits until every broker has learned it. */
    private static void logIn(Map<String, Object> client, String addresses) throws Exception {
        client.put("security.protocol", "SASL_PLAINTEXT");
        client.put("sasl.mechanism", "SCRAM-SHA-256");
        client.put("sasl.jaas.config", "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"ada\" password=\"hers\";");
        for (String address : addresses.split(",")) {
            client.put("bootstrap.servers", address);
            while (!isAccepted(client)) {
                Thread.sleep(POLL.toMillis());
            }
        }
        client.put("bootstrap.servers", addresses);
    }

    private static boolean isAccepted(Map<String, Object> client) {
        try (KafkaConsumer<String, String> consumer = consumer(client, "probe")) {
            consumer.listTopics();
            return true;
        } catch (AuthenticationException refused) {
            System.out.println(refused.getMessage());
            return false;
        }
    }

    private static KafkaProducer<String, String> write(Map<String, Object> client, int round, List<Integer> numbers) throws Exception {
        Map<String, Object> settings = new HashMap<>(client);
        settings.put("transactional.id", "application");
        settings.put("transaction.timeout.ms", 900_000);
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        producer.beginTransaction();
        producer.send(new ProducerRecord<>("numbers", 0, null, "-1")).get();
        producer.abortTransaction();
        producer.beginTransaction();
        numbers.forEach(number -> producer.send(new ProducerRecord<>("numbers", number % 3, null, number.toString())));
        producer.send(new ProducerRecord<>("rounds", "last", "-1"));
        producer.send(new ProducerRecord<>("rounds", "last", Integer.toString(round)));
        producer.commitTransaction();
        return producer;
    }

    /** Continues at the group's offsets, which must be followed by exactly the numbers of this round. */
    private static void readNumbers(Map<String, Object> client, String protocol, List<Integer> expected) {
        Map<String, Object> settings = new HashMap<>(client);
        settings.put("group.protocol", protocol);
        try (KafkaConsumer<String, String> consumer = consumer(settings, "readers-" + protocol)) {
            consumer.subscribe(List.of("numbers"));
            List<Integer> found = new ArrayList<>();
            while (found.size() < expected.size()) {
                consumer.poll(POLL).forEach(record -> found.add(Integer.valueOf(record.value())));
            }
            found.sort(null);
            if (!found.equals(expected)) {
                throw new AssertionError("read " + found + " instead of " + expected);
            }
            consumer.commitSync();
        }
    }

    /** Waits until the record of this round is the only one with its key. */
    private static void awaitCompaction(Map<String, Object> client, KafkaProducer<String, String> producer, int round) throws Exception {
        try (KafkaConsumer<String, String> consumer = consumer(client, "probe")) {
            while (!readRounds(consumer).equals(List.of(round))) {
                // Rolls the active segment, which is never compacted.
                producer.beginTransaction();
                producer.send(new ProducerRecord<>("rounds", "filler", ""));
                producer.commitTransaction();
                Thread.sleep(POLL.toMillis());
            }
        }
    }

    private static List<Integer> readRounds(KafkaConsumer<String, String> consumer) {
        TopicPartition partition = new TopicPartition("rounds", 0);
        consumer.assign(List.of(partition));
        consumer.seekToBeginning(List.of(partition));
        long end = consumer.endOffsets(List.of(partition)).get(partition);
        List<Integer> rounds = new ArrayList<>();
        while (consumer.position(partition) < end) {
            for (var record : consumer.poll(POLL)) {
                if (record.key().equals("last")) {
                    // Fails on the record of an aborted transaction.
                    rounds.add(Integer.valueOf(record.value()));
                }
            }
        }
        System.out.println("rounds: " + rounds);
        return rounds;
    }

    private static KafkaConsumer<String, String> consumer(Map<String, Object> client, String group) {
        Map<String, Object> settings = new HashMap<>(client);
        settings.put("group.id", group);
        settings.put("isolation.level", "read_committed");
        settings.put("enable.auto.commit", "false");
        settings.put("auto.offset.reset", "earliest");
        return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    }
}
