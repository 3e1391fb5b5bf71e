import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import kafka.consumer.Blacklist;
import kafka.consumer.Consumer;
import kafka.consumer.ConsumerConfig;
import kafka.consumer.KafkaStream;
import kafka.consumer.Whitelist;
import kafka.javaapi.consumer.ConsumerConnector;
import kafka.serializer.DefaultDecoder;
import kafka.utils.ZkUtils;

/**
 * Imitates logstash-input-kafka 2.0.9, with the calls and the settings that its library, jruby-kafka 1.5.0, passes to the high-level
 * consumer. The plugin has its defaults, except for {@code auto_offset_reset => smallest}.
 *
 * <p>Usage: {@code Input ZK_CONNECT topic_id|white_list|black_list TOPICS CONSUMER_THREADS RESET_BEGINNING COUNT}. It prints COUNT
 * messages, and then stops.
 */
final class Input {
    private static final String GROUP = "logstash";
    private static final int QUEUE_SIZE = 20;

    public static void main(String[] arguments) throws InterruptedException {
        String zookeeper = arguments[0];
        int threads = Integer.parseInt(arguments[3]);
        if (Boolean.parseBoolean(arguments[4])) ZkUtils.maybeDeletePath(zookeeper, "/consumers/" + GROUP);
        ConsumerConnector consumer = Consumer.createJavaConsumerConnector(config(zookeeper));

        BlockingQueue<byte[]> queue = new ArrayBlockingQueue<>(QUEUE_SIZE);
        ExecutorService executor = Executors.newFixedThreadPool(threads);
        for (KafkaStream<byte[], byte[]> stream : streams(consumer, arguments[1], arguments[2], threads)) {
            executor.submit(() -> {
                for (var messages = stream.iterator(); messages.hasNext(); ) queue.put(messages.next().message());
                return null;
            });
        }
        for (int left = Integer.parseInt(arguments[5]); left > 0; left--) {
            System.out.println(new String(queue.take(), StandardCharsets.UTF_8));
        }
        consumer.shutdown();
        System.exit(0);
    }

    private static List<KafkaStream<byte[], byte[]>> streams(ConsumerConnector consumer, String option, String topics, int threads) {
        DefaultDecoder decoder = new DefaultDecoder(null);
        return switch (option) {
            case "topic_id" -> consumer.createMessageStreams(Map.of(topics, threads), decoder, decoder).get(topics);
            case "white_list" -> consumer.createMessageStreamsByFilter(new Whitelist(topics), threads, decoder, decoder);
            case "black_list" -> consumer.createMessageStreamsByFilter(new Blacklist(topics), threads, decoder, decoder);
            default -> throw new IllegalArgumentException("unknown option " + option);
        };
    }

    private static ConsumerConfig config(String zookeeper) {
        Properties settings = new Properties();
        settings.put("zookeeper.connect", zookeeper);
        settings.put("zookeeper.connection.timeout.ms", "6000");
        settings.put("zookeeper.session.timeout.ms", "6000");
        settings.put("zookeeper.sync.time.ms", "2000");
        settings.put("group.id", GROUP);
        settings.put("auto.commit.enable", "true");
        settings.put("auto.commit.interval.ms", "1000");
        settings.put("auto.offset.reset", "smallest");
        settings.put("consumer.timeout.ms", "-1");
        settings.put("fetch.message.max.bytes", "1048576");
        settings.put("fetch.min.bytes", "1");
        settings.put("fetch.wait.max.ms", "100");
        settings.put("queued.max.message.chunks", "10");
        settings.put("rebalance.backoff.ms", "2000");
        settings.put("rebalance.max.retries", "4");
        settings.put("refresh.leader.backoff.ms", "200");
        settings.put("socket.receive.buffer.bytes", "65536");
        settings.put("socket.timeout.ms", "30000");
        return new ConsumerConfig(settings);
    }
}
