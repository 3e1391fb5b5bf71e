import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.ProducerRecord;

/** The Java producer and consumer of 0.10: message format 1, which adds timestamps. */
final class Java010 extends Java09 {
    private Java010(String bootstrap) {
        super(bootstrap);
    }

    public static void main(String[] arguments) {
        new Java010(arguments[0]).run(arguments);
    }

    @Override
    ProducerRecord<byte[], byte[]> toRecord(String topic, Entry entry) {
        return new ProducerRecord<>(topic, entry.partition(), entry.timestamp(), bytes(entry.key()), bytes(entry.value()));
    }

    @Override
    long timestamp(ConsumerRecord<byte[], byte[]> found) {
        return found.timestamp();
    }
}
