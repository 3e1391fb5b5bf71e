import java.util.List;
import java.util.Properties;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** The Java producer, whose interface has hardly changed since 0.8.2. */
final class JavaProducer {
    private JavaProducer() {}

    static KafkaProducer<byte[], byte[]> open(String bootstrap, String codec) {
        Properties settings = OldClient.settings("bootstrap.servers", bootstrap, "compression.type", codec, "acks", "all",
                "batch.size", OldClient.BATCH_BYTES, "linger.ms", 100, "retries", 20, "max.in.flight.requests.per.connection", 1);
        return new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
    }

    static ProducerRecord<byte[], byte[]> untimed(String topic, OldClient.Entry entry) {
        return new ProducerRecord<>(topic, entry.partition(), OldClient.bytes(entry.key()), OldClient.bytes(entry.value()));
    }

    /** Writes the entries, and checks the offsets that the broker acknowledges. */
    static void write(String bootstrap, String codec, List<OldClient.Entry> entries,
            Function<OldClient.Entry, ProducerRecord<byte[], byte[]>> toRecord) throws Exception {
        try (KafkaProducer<byte[], byte[]> producer = open(bootstrap, codec)) {
            List<Future<RecordMetadata>> results = entries.stream().map(toRecord).map(producer::send).toList();
            for (int n = 0; n < entries.size(); n++) {
                long offset = results.get(n).get(60, TimeUnit.SECONDS).offset();
                OldClient.expect(offset == entries.get(n).offset(), entries.get(n) + " was acknowledged at offset " + offset);
            }
        }
    }
}
