import clojure.lang.Atom;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import org.apache.storm.kafka.KafkaSpout;
import org.apache.storm.kafka.SpoutConfig;
import org.apache.storm.kafka.StringScheme;
import org.apache.storm.kafka.ZkHosts;
import org.apache.storm.spout.SchemeAsMultiScheme;
import org.apache.storm.spout.SpoutOutputCollector;
import org.apache.storm.task.TopologyContext;
import org.apache.storm.utils.Utils;

/**
 * Drives Storm's old KafkaSpout as a worker does. The spout finds the brokers in ZooKeeper, and stores its offsets there.
 *
 * <p>Usage: {@code Spout HOST PORT TOPIC COUNT}. It prints and acknowledges COUNT tuples, and then commits.
 */
final class Spout {
    private static final String COMPONENT = "spout";
    private static final int TASK = 1;

    public static void main(String[] arguments) {
        String host = arguments[0];
        int port = Integer.parseInt(arguments[1]);
        SpoutConfig config = new SpoutConfig(new ZkHosts(host + ":" + port), arguments[2], "/storm", COMPONENT);
        config.zkServers = List.of(host);
        config.zkPort = port;
        config.scheme = new SchemeAsMultiScheme(new StringScheme());
        config.fetchMaxWait = 100;

        Map<?, ?> settings = Utils.readDefaultConfig();
        Map<Object, Object> topology = new HashMap<>(settings);
        topology.put("topology.name", "test");
        Queue<Object> pending = new ArrayDeque<>();
        KafkaSpout spout = new KafkaSpout(config);
        spout.open(topology, context(topology), new SpoutOutputCollector(null) {
            @Override
            public List<Integer> emit(String stream, List<Object> tuple, Object id) {
                System.out.println(tuple.get(0));
                pending.add(id);
                return List.of();
            }
        });
        for (int left = Integer.parseInt(arguments[3]); left > 0; ) {
            spout.nextTuple();
            for (; !pending.isEmpty(); left--) spout.ack(pending.remove());
        }
        spout.deactivate();
        spout.close();
        System.exit(0);
    }

    /** Returns the context of a topology in which the spout has the only task. */
    private static TopologyContext context(Map<Object, Object> settings) {
        return new TopologyContext(null, settings, Map.of(TASK, COMPONENT), Map.of(COMPONENT, List.of(TASK)), Map.of(), "test-1", "", "",
                TASK, 0, List.of(TASK), Map.of(), Map.of(), new HashMap<>(), new HashMap<>(), new Atom(false));
    }
}
