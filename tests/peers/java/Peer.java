import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.function.BooleanSupplier;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.header.Header;

/** Code shared by the Java peers: the records, the checks on what is read back, and the report of the outcome. */
final class Peer {
    record Line(int seq, String key, String text) {}

    interface Scenario {
        void run(String bootstrap, List<Line> lines, String topic) throws Exception;
    }

    private Peer() {}

    static void expect(boolean condition, String message) {
        if (!condition) throw new AssertionError(message);
    }

    static void until(String what, BooleanSupplier probe) throws InterruptedException {
        long end = System.nanoTime() + 60_000_000_000L;
        while (!probe.getAsBoolean()) {
            expect(System.nanoTime() < end, "timed out after 60 s waiting for " + what);
            Thread.sleep(20);
        }
    }

    static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    static int seq(ConsumerRecord<String, String> found) {
        return Integer.parseInt(new String(found.headers().lastHeader("seq").value(), StandardCharsets.UTF_8));
    }

    /** Converts a line to a record, in the form that {@link #check} expects to read back. */
    static ProducerRecord<String, String> toRecord(String topic, Line line) {
        ProducerRecord<String, String> record = new ProducerRecord<>(topic, line.key(), line.text());
        record.headers().add("seq", bytes(Integer.toString(line.seq()))).add("app", bytes("web"));
        record.headers().add("app", bytes("straße"));
        return record;
    }

    /** Checks that every line was read back exactly once, unchanged and in order. {@code records} must be sorted by offset. */
    static void check(Iterable<ConsumerRecord<String, String>> records, List<Line> lines) {
        Map<Integer, Line> sent = new HashMap<>();
        for (Line line : lines) sent.put(line.seq(), line);
        Set<Integer> seen = new HashSet<>();
        Map<Integer, ConsumerRecord<String, String>> last = new HashMap<>();
        for (ConsumerRecord<String, String> found : records) {
            int seq = seq(found);
            Line line = sent.get(seq);
            expect(line != null, "record " + seq + " was never sent to this topic");
            expect(line.key().equals(found.key()), "record " + seq + " has the key " + found.key());
            expect(line.text().equals(found.value()), "record " + seq + " has the value " + found.value());
            Header[] headers = found.headers().toArray();
            expect(headers.length == 3 && Arrays.equals(headers[2].value(), bytes("straße")), "record " + seq + " has the wrong headers");
            expect(seen.add(seq), "record " + seq + " was read twice");
            ConsumerRecord<String, String> before = last.put(found.partition(), found);
            if (before != null) {
                expect(before.offset() < found.offset() && seq(before) < seq, "record " + seq + " is out of order");
            }
        }
        expect(seen.size() == lines.size(), seen.size() + " of " + lines.size() + " records were read back");
    }

    /**
     * The settings of every client: the address of the broker and, for a secured one, those that Logstash's plugin sets to authenticate.
     * They come from the environment variables described in {@code common.py}.
     */
    static Properties client(String bootstrap) {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", bootstrap);
        Map<String, String> told = System.getenv();
        if (told.containsKey("PEER_PROTOCOL")) settings.put("security.protocol", told.get("PEER_PROTOCOL"));
        if (told.containsKey("PEER_CA")) {
            settings.putAll(Map.of("ssl.truststore.type", "PEM", "ssl.truststore.location", told.get("PEER_CA")));
        }
        if (told.containsKey("PEER_CERTIFICATE")) {
            settings.putAll(Map.of("ssl.keystore.type", "PEM", "ssl.keystore.location", told.get("PEER_CERTIFICATE")));
        }
        if (told.containsKey("PEER_SERVICE")) {
            String login = String.format("com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true keyTab=\"%s\" principal=\"%s\";",
                told.get("PEER_KEYTAB"), told.get("PEER_USER"));
            settings.putAll(Map.of("sasl.mechanism", "GSSAPI", "sasl.kerberos.service.name", told.get("PEER_SERVICE"), "sasl.jaas.config", login));
        } else if (told.containsKey("PEER_MECHANISM")) {
            String mechanism = told.get("PEER_MECHANISM");
            String module = mechanism.equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
            String login = String.format("org.apache.kafka.common.security.%s required username=\"%s\" password=\"%s\";",
                module, told.get("PEER_USER"), told.get("PEER_PASSWORD"));
            settings.putAll(Map.of("sasl.mechanism", mechanism, "sasl.jaas.config", login));
        }
        return settings;
    }

    /** Runs the scenarios named on the command line. */
    static void main(String[] arguments, Map<String, Scenario> scenarios) throws Exception {
        List<Line> lines = Files.readAllLines(Path.of(arguments[1])).stream().map(row -> {
            String[] fields = row.split("\t", 3);
            return new Line(Integer.parseInt(fields[0]), fields[1], fields[2]);
        }).toList();
        for (String name : Arrays.asList(arguments).subList(3, arguments.length)) {
            try {
                scenarios.get(name).run(arguments[0], lines, arguments[2] + name);
                System.out.println("ok " + name);
            } catch (Throwable error) {
                error.printStackTrace();
                System.out.println("fail " + name + " " + error.toString().replace('\n', ' '));
            }
        }
        System.exit(0);
    }
}
