import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** The Java producer and consumer of 0.9: message format 0, and the first versions of the group APIs. */
class Java09 extends OldClient {
    Java09(String bootstrap) {
        super(bootstrap);
    }

    public static void main(String[] arguments) {
        new Java09(arguments[0]).run(arguments);
    }

    ProducerRecord<byte[], byte[]> toRecord(String topic, Entry entry) {
        return JavaProducer.untimed(topic, entry);
    }

    long timestamp(ConsumerRecord<byte[], byte[]> found) {
        return NO_TIMESTAMP;
    }

    @Override
    int partitions(String topic) {
        try (KafkaProducer<byte[], byte[]> producer = JavaProducer.open(bootstrap, "none")) {
            return producer.partitionsFor(topic).size();
        }
    }

    @Override
    void write(String topic, String codec, List<Entry> entries) throws Exception {
        JavaProducer.write(bootstrap, codec, entries, entry -> toRecord(topic, entry));
    }

    @Override
    List<Entry> read(String topic, int partitions, int count) {
        try (KafkaConsumer<byte[], byte[]> consumer = consumer(topic + "-unused", "earliest")) {
            consumer.assign(IntStream.range(0, partitions).mapToObj(partition -> new TopicPartition(topic, partition)).toList());
            return collect(count, () -> poll(consumer));
        }
    }

    @Override
    void commit(String topic, String group, long[] offsets) {
        Map<TopicPartition, OffsetAndMetadata> positions = new HashMap<>();
        for (int n = 0; n < offsets.length; n++) positions.put(new TopicPartition(topic, n), new OffsetAndMetadata(offsets[n]));
        try (KafkaConsumer<byte[], byte[]> consumer = consumer(group, "earliest")) {
            consumer.subscribe(List.of(topic));
            expect(!collect(1, () -> poll(consumer)).isEmpty(), "the member read no records");
            consumer.commitSync(positions);
        }
    }

    @Override
    List<Entry> resume(String topic, String group, int partitions, int count) {
        try (KafkaConsumer<byte[], byte[]> consumer = consumer(group, "none")) {
            consumer.subscribe(List.of(topic));
            return collect(count, () -> poll(consumer));
        }
    }

    private KafkaConsumer<byte[], byte[]> consumer(String group, String reset) {
        Properties settings = settings("bootstrap.servers", bootstrap, "group.id", group, "auto.offset.reset", reset,
                "enable.auto.commit", false, "max.partition.fetch.bytes", FETCH_BYTES);
        return new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    }

    private List<Entry> poll(KafkaConsumer<byte[], byte[]> consumer) {
        List<Entry> entries = new ArrayList<>();
        for (ConsumerRecord<byte[], byte[]> found : consumer.poll(200)) {
            entries.add(new Entry(found.partition(), found.offset(), timestamp(found), text(found.key()), text(found.value())));
        }
        return entries;
    }
}
