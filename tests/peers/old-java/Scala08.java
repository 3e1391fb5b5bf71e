import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import kafka.api.FetchRequestBuilder;
import kafka.api.PartitionOffsetRequestInfo;
import kafka.cluster.Broker;
import kafka.common.OffsetAndMetadata;
import kafka.common.TopicAndPartition;
import kafka.javaapi.ConsumerMetadataResponse;
import kafka.javaapi.FetchResponse;
import kafka.javaapi.OffsetCommitRequest;
import kafka.javaapi.OffsetFetchRequest;
import kafka.javaapi.OffsetRequest;
import kafka.javaapi.PartitionMetadata;
import kafka.javaapi.TopicMetadataRequest;
import kafka.javaapi.consumer.SimpleConsumer;
import kafka.javaapi.producer.Producer;
import kafka.message.MessageAndOffset;
import kafka.network.BlockingChannel;
import kafka.producer.KeyedMessage;
import kafka.producer.Partitioner;
import kafka.producer.ProducerConfig;
import kafka.utils.VerifiableProperties;

/** The Scala producer and SimpleConsumer of 0.8.2. Offsets are stored with version 0, which Kafka kept in ZooKeeper. */
class Scala08 extends OldClient {
    private static final String CLIENT = "simple-consumer";
    private static final int TIMEOUT_MS = 60_000;
    private static final int BUFFER_BYTES = 65_536;
    private static final int BATCH_RECORDS = 50;

    private final short offsetsVersion;
    private final Broker seed;

    /** Sends a message to the partition that is given as its partitioning key. */
    public static final class Explicit implements Partitioner {
        public Explicit(VerifiableProperties unused) {}

        @Override
        public int partition(Object key, int partitions) {
            return (Integer) key;
        }
    }

    Scala08(String bootstrap, short offsetsVersion) {
        super(bootstrap);
        this.offsetsVersion = offsetsVersion;
        int colon = bootstrap.lastIndexOf(':');
        seed = new Broker(-1, bootstrap.substring(0, colon), Integer.parseInt(bootstrap.substring(colon + 1)));
    }

    public static void main(String[] arguments) {
        new Scala08(arguments[0], (short) 0).run(arguments);
    }

    @Override
    int partitions(String topic) throws Exception {
        return leaders(topic).size();
    }

    @Override
    void write(String topic, String codec, List<Entry> entries) throws Exception {
        Producer<byte[], byte[]> producer = new Producer<>(new ProducerConfig(settings("metadata.broker.list", bootstrap,
                "compression.codec", codec, "request.required.acks", -1, "partitioner.class", Explicit.class.getName())));
        try {
            for (int start = 0; start < entries.size(); start += BATCH_RECORDS) {
                producer.send(entries.stream().skip(start).limit(BATCH_RECORDS)
                        .map(entry -> new KeyedMessage<>(topic, bytes(entry.key()), entry.partition(), bytes(entry.value()))).toList());
            }
        } finally {
            producer.close();
        }
    }

    @Override
    List<Entry> read(String topic, int partitions, int count) throws Exception {
        Map<Integer, Broker> leaders = leaders(topic);
        return fetch(topic, IntStream.range(0, partitions).mapToLong(n -> earliest(leaders.get(n), topic, n)).toArray(), count);
    }

    @Override
    void commit(String topic, String group, long[] offsets) throws Exception {
        Map<TopicAndPartition, OffsetAndMetadata> positions = new HashMap<>();
        for (int n = 0; n < offsets.length; n++) positions.put(new TopicAndPartition(topic, n), new OffsetAndMetadata(offsets[n], "", -1));
        OffsetCommitRequest request = new OffsetCommitRequest(group, positions, 0, CLIENT, offsetsVersion);
        until("the commit to succeed", () -> ask(offsetStore(group), consumer -> consumer.commitOffsets(request).hasError() ? null : true));
    }

    @Override
    List<Entry> resume(String topic, String group, int partitions, int count) throws Exception {
        List<TopicAndPartition> all = IntStream.range(0, partitions).mapToObj(n -> new TopicAndPartition(topic, n)).toList();
        OffsetFetchRequest request = new OffsetFetchRequest(group, all, offsetsVersion, 0, CLIENT);
        var committed = ask(offsetStore(group), consumer -> consumer.fetchOffsets(request).offsets());
        expect(all.stream().allMatch(partition -> committed.get(partition).error() == 0), "OffsetFetch returned " + committed);
        return fetch(topic, all.stream().mapToLong(partition -> committed.get(partition).offset()).toArray(), count);
    }

    private List<Entry> fetch(String topic, long[] positions, int count) {
        Map<Integer, Broker> leaders = leaders(topic);
        return collect(count, () -> {
            List<Entry> entries = new ArrayList<>();
            leaders.forEach((partition, leader) -> {
                var request = new FetchRequestBuilder().clientId(CLIENT).addFetch(topic, partition, positions[partition], FETCH_BYTES);
                FetchResponse response = ask(leader, consumer -> consumer.fetch(request.maxWait(100).minBytes(1).build()));
                expect(!response.hasError(), "Fetch returned error " + response.errorCode(topic, partition));
                for (MessageAndOffset found : response.messageSet(topic, partition)) {
                    found.message().ensureValid();
                    // A compressed message set may begin before the requested offset.
                    if (found.offset() < positions[partition]) continue;
                    String key = decode(found.message().key());
                    entries.add(new Entry(partition, found.offset(), NO_TIMESTAMP, key, decode(found.message().payload())));
                    positions[partition] = found.nextOffset();
                }
            });
            return entries;
        });
    }

    private static long earliest(Broker leader, String topic, int partition) {
        var query = new PartitionOffsetRequestInfo(kafka.api.OffsetRequest.EarliestTime(), 1);
        var request = new OffsetRequest(Map.of(new TopicAndPartition(topic, partition), query), (short) 0, CLIENT);
        return ask(leader, consumer -> consumer.getOffsetsBefore(request)).offsets(topic, partition)[0];
    }

    private Map<Integer, Broker> leaders(String topic) {
        return until("the leaders of " + topic, () -> {
            var response = ask(seed, consumer -> consumer.send(new TopicMetadataRequest(List.of(topic))));
            Map<Integer, Broker> leaders = new HashMap<>();
            for (PartitionMetadata partition : response.topicsMetadata().get(0).partitionsMetadata()) {
                leaders.put(partition.partitionId(), partition.leader());
            }
            return leaders.isEmpty() || leaders.containsValue(null) ? null : leaders;
        });
    }

    /** Returns the broker for offset requests. Version 0 predates coordinators, so its users ask any broker. */
    private Broker offsetStore(String group) {
        if (offsetsVersion == 0) return seed;
        return until("the coordinator of " + group, () -> {
            BlockingChannel channel = new BlockingChannel(seed.host(), seed.port(), BUFFER_BYTES, BUFFER_BYTES, TIMEOUT_MS);
            channel.connect();
            try {
                channel.send(new kafka.api.ConsumerMetadataRequest(group, (short) 0, 0, CLIENT));
                return ConsumerMetadataResponse.readFrom(channel.receive().buffer()).coordinator();
            } finally {
                channel.disconnect();
            }
        });
    }

    private static <T> T ask(Broker broker, Function<SimpleConsumer, T> request) {
        SimpleConsumer consumer = new SimpleConsumer(broker.host(), broker.port(), TIMEOUT_MS, BUFFER_BYTES, CLIENT);
        try {
            return request.apply(consumer);
        } finally {
            consumer.close();
        }
    }

    /** Repeats {@code probe} until it returns a value. */
    private static <T> T until(String what, Supplier<T> probe) {
        long end = System.nanoTime() + TIMEOUT_MS * 1_000_000L;
        for (T value = probe.get(); ; value = probe.get()) {
            if (value != null) return value;
            expect(System.nanoTime() < end, "timed out after 60 s waiting for " + what);
            LockSupport.parkNanos(50_000_000);
        }
    }

    private static String decode(ByteBuffer buffer) {
        return buffer == null ? null : StandardCharsets.UTF_8.decode(buffer).toString();
    }
}
