import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import org.apache.kafka.clients.admin.ListGroupsOptions;
import org.apache.kafka.clients.admin.ListShareGroupOffsetsSpec;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** The features of {@code KafkaShareConsumer}, and the admin client's calls about share groups. */
public final class ShareGroups extends Scenario {
    private static final String[] EXPLICIT = {"share.acknowledgement.mode", "explicit"};

    public static void main(String[] arguments) throws Exception {
        runAll(arguments, ShareGroups::new, Map.<String, Script<ShareGroups>>of(
                "implicit", ShareGroups::implicit,
                "explicit", ShareGroups::explicit,
                "renew", ShareGroups::renew,
                "expired-lock", ShareGroups::expiredLock,
                "record-limit", ShareGroups::recordLimit,
                "read-committed", ShareGroups::readCommitted,
                "admin", ShareGroups::administer));
    }

    private ShareGroups(String bootstrap, String name) {
        super(bootstrap, name);
    }

    private void implicit() throws Exception {
        fill(3);
        Set<Long> confirmed = new TreeSet<>();
        try (var consumer = consumer()) {
            consumer.setAcknowledgementCommitCallback((offsets, error) -> {
                if (error == null) offsets.values().forEach(confirmed::addAll);
            });
            expect("0/1 1/1 2/1", shown(next(consumer)));
            await(Set.of(0L, 1L, 2L), () -> consumer.poll(Duration.ofMillis(100)).isEmpty() ? confirmed : null);
        }
        await(true, this::isFinished);
    }

    private void explicit() throws Exception {
        fill(4);
        try (var consumer = consumer(EXPLICIT)) {
            var records = next(consumer);
            var types = List.of(AcknowledgeType.ACCEPT, AcknowledgeType.RELEASE, AcknowledgeType.REJECT, AcknowledgeType.RELEASE);
            records.forEach(record -> consumer.acknowledge(record, types.get((int) record.offset())));
            expect(null, commit(consumer));
            records = next(consumer);
            expect("1/2 3/2", shown(records));
            consumer.acknowledge(records.get(0));
        }
        // Closing has committed one record, and released the other.
        try (var consumer = consumer()) {
            expect("3/3", shown(next(consumer)));
        }
    }

    private void renew() throws Exception {
        configure("share.record.lock.duration.ms", "5000");
        fill(1);
        try (var consumer = consumer(EXPLICIT)) {
            var record = next(consumer).get(0);
            expect(Optional.of(5000), consumer.acquisitionLockTimeoutMs());
            for (int second = 0; second < 7; second++) {
                consumer.acknowledge(record, AcknowledgeType.RENEW);
                expect(null, commit(consumer));
                Thread.sleep(1000);
                expect("0/1", shown(next(consumer)));
            }
            consumer.acknowledge(record);
            expect(null, commit(consumer));
        }
        await(true, this::isFinished);
    }

    private void expiredLock() throws Exception {
        configure("share.record.lock.duration.ms", "5000");
        fill(1);
        try (var slow = consumer(EXPLICIT)) {
            var record = next(slow).get(0);
            try (var other = consumer(EXPLICIT)) {
                expect("0/2", shown(next(other)));
                slow.acknowledge(record);
                expect("InvalidRecordStateException", commit(slow));
            }
        }
    }

    private void recordLimit() throws Exception {
        fill(5);
        try (var exact = consumer("max.poll.records", "2", "share.acquire.mode", "record_limit")) {
            expect("0/1 1/1", shown(next(exact)));
            try (var plain = consumer("max.poll.records", "2")) {
                // Apache Kafka returns the rest of the batch here.
                expect("2/1 3/1", shown(next(plain)));
            }
        }
    }

    private void readCommitted() throws Exception {
        configure("share.isolation.level", "read_committed");
        fill(0);
        try (var producer = producer("transactional.id", name); var consumer = consumer()) {
            producer.initTransactions();
            for (boolean commits : new boolean[] {true, false, true}) {
                producer.beginTransaction();
                long offset = producer.send(new ProducerRecord<>(name, "x")).get().offset();
                expect(0, consumer.poll(Duration.ofSeconds(1)).count());
                if (commits) {
                    producer.commitTransaction();
                    expect(offset + "/1", shown(next(consumer)));
                } else {
                    producer.abortTransaction();
                }
            }
            await(true, () -> consumer.poll(Duration.ofMillis(100)).isEmpty() && isFinished());
        }
    }

    private void administer() throws Exception {
        fill(5);
        var partition = new TopicPartition(name, 0);
        try (var consumer = consumer()) {
            next(consumer);
            expect(null, commit(consumer));
            var group = admin.describeShareGroups(List.of(name)).all().get().get(name);
            expect(GroupState.STABLE, group.groupState());
            expect(List.of(Set.of(partition)), group.members().stream().map(it -> it.assignment().topicPartitions()).toList());
            expect(true, isListed(ListGroupsOptions.forShareGroups()));
            expect(false, isListed(ListGroupsOptions.forConsumerGroups()));
            expect("GroupNotEmptyException", failure(admin.alterShareGroupOffsets(name, Map.of(partition, 3L)).all()));
            expect("GroupNotEmptyException", failure(admin.deleteShareGroupOffsets(name, Set.of(name)).all()));
            expect("GroupNotEmptyException", failure(admin.deleteShareGroups(List.of(name)).all()));
        }
        await(null, () -> failure(admin.alterShareGroupOffsets(name, Map.of(partition, 3L)).all()));
        expect("3+2", offsets());
        try (var consumer = consumer()) {
            expect("3/1 4/1", shown(next(consumer)));
        }
        await(null, () -> failure(admin.deleteShareGroupOffsets(name, Set.of(name)).all()));
        expect("", offsets());
        try (var consumer = consumer()) {
            expect("0/1 1/1 2/1 3/1 4/1", shown(next(consumer)));
        }
        await(null, () -> failure(admin.deleteShareGroups(List.of(name)).all()));
        expect("GroupIdNotFoundException", failure(admin.describeShareGroups(List.of(name)).all()));
    }

    private void fill(int count) throws Exception {
        createTopic(1);
        configure("share.auto.offset.reset", "earliest");
        write(count);
    }

    /** Creates a member with these keys and values. */
    private KafkaShareConsumer<String, String> consumer(String... more) {
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", bootstrap, "group.id", name));
        for (int at = 0; at < more.length; at += 2) settings.put(more[at], more[at + 1]);
        var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(name));
        return consumer;
    }

    /** Checks only the lag, because Apache Kafka's start offset is one write behind. */
    private boolean isFinished() throws Exception {
        return offsets().endsWith("+0");
    }

    /** Returns the start offset and the lag. */
    private String offsets() throws Exception {
        var all = admin.listShareGroupOffsets(Map.of(name, new ListShareGroupOffsetsSpec())).partitionsToOffsetInfo(name).get();
        var info = all.get(new TopicPartition(name, 0));
        return info == null ? "" : info.startOffset() + "+" + info.lag().orElse(null);
    }

    private static List<ConsumerRecord<String, String>> next(KafkaShareConsumer<String, String> consumer) throws Exception {
        List<ConsumerRecord<String, String>> records = new ArrayList<>();
        await(false, () -> {
            consumer.poll(Duration.ofSeconds(1)).forEach(records::add);
            return records.isEmpty();
        });
        return records;
    }

    /** Returns the offsets and the delivery counts. */
    private static String shown(List<ConsumerRecord<String, String>> records) {
        return String.join(" ", records.stream().map(it -> it.offset() + "/" + it.deliveryCount().orElseThrow()).toList());
    }

    /** Returns the name of the exception with which a commit fails, or null. */
    private static String commit(KafkaShareConsumer<String, String> consumer) {
        return consumer.commitSync().values().iterator().next().map(error -> error.getClass().getSimpleName()).orElse(null);
    }
}
