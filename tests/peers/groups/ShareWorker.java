import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Members of a share group. Takes the same arguments and prints the same lines as {@code share_worker.py}. */
public final class ShareWorker {
    private static final Map<Character, AcknowledgeType> TYPES =
            Map.of('a', AcknowledgeType.ACCEPT, 'l', AcknowledgeType.RELEASE, 'x', AcknowledgeType.REJECT);

    /**
     * The first poll lasts until records arrive. A poll that begins just as a response arrives returns its records, and also makes the
     * client fetch once more. A member that hangs on its first record would then hold a second one, which it never prints.
     */
    private static final Duration FIRST_POLL = Duration.ofHours(1);

    public static void main(String[] arguments) {
        System.setProperty("org.slf4j.simpleLogger.defaultLogLevel", "warn");
        Map<String, Object> settings = new HashMap<>(Map.of(
                "bootstrap.servers", arguments[0],
                "group.id", arguments[1],
                "share.acknowledgement.mode", "explicit",
                "share.acquire.mode", "record_limit",
                "max.poll.records", arguments[4]));
        if (System.getenv("PEER_USER") != null) {
            settings.put("security.protocol", System.getenv("PEER_PROTOCOL"));
            settings.put("sasl.mechanism", System.getenv("PEER_MECHANISM"));
            settings.put("sasl.jaas.config", String.format(
                    "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"%s\" password=\"%s\";",
                    System.getenv("PEER_USER"), System.getenv("PEER_PASSWORD")));
        }
        for (int member = 0; member < Integer.parseInt(arguments[2]); member++) {
            var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
            consumer.subscribe(List.of(arguments[1]));
            new Thread(() -> {
                for (Duration wait = FIRST_POLL; ; wait = Duration.ofSeconds(1)) {
                    try {
                        process(consumer, wait, Long.parseLong(arguments[3]));
                    } catch (KafkaException | InterruptedException error) {
                        System.out.println("error poll " + error);
                    }
                }
            }).start();
        }
    }

    private static void process(KafkaShareConsumer<String, String> consumer, Duration wait, long workMs)
            throws InterruptedException {
        var records = consumer.poll(wait);
        long now = System.currentTimeMillis();
        for (var record : records) {
            String plan = record.value().split(" ")[0];
            int count = record.deliveryCount().orElseThrow();
            char letter = plan.charAt(Math.min(count, plan.length()) - 1);
            Thread.sleep(workMs);
            System.out.println("got " + now + " " + record.offset() + " " + count + " " + letter);
            if (letter == 'h') Thread.sleep(Long.MAX_VALUE);
            consumer.acknowledge(record, TYPES.get(letter));
        }
        consumer.commitSync().values().forEach(result -> result.ifPresent(error -> System.out.println("error commit " + error)));
    }
}
