import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Properties;
import java.util.stream.IntStream;

/** The scenarios for Java clients older than Kafka 0.11. {@code python/exchange.py} describes them and the command line. */
abstract class OldClient {
    static final int BATCH_BYTES = 8192;
    static final int FETCH_BYTES = 16384;
    static final long NO_TIMESTAMP = -1;
    private static final int COMMITTED = 10;

    record Entry(int partition, long offset, long timestamp, String key, String value) {
        Entry withoutTimestamp() {
            return new Entry(partition, offset, NO_TIMESTAMP, key, value);
        }
    }

    /** Returns the records of one fetch from each partition. */
    interface Fetcher {
        List<Entry> next();
    }

    final String bootstrap;

    OldClient(String bootstrap) {
        this.bootstrap = bootstrap;
    }

    /** Returns the number of partitions, once all have a leader. The request creates the topic. */
    abstract int partitions(String topic) throws Exception;

    abstract void write(String topic, String codec, List<Entry> entries) throws Exception;

    /** Reads {@code count} records from the earliest offsets. */
    abstract List<Entry> read(String topic, int partitions, int count) throws Exception;

    abstract void commit(String topic, String group, long[] offsets) throws Exception;

    /** Reads {@code count} records from the offsets that the group has committed. */
    abstract List<Entry> resume(String topic, String group, int partitions, int count) throws Exception;

    /** Runs the scenarios named on the command line. */
    void run(String[] arguments) {
        for (String name : Arrays.asList(arguments).subList(3, arguments.length)) {
            try {
                String[] words = name.split("-");
                scenario(words[0], words[1], arguments[2] + words[1], Path.of(arguments[1]));
                System.out.println("ok " + name);
            } catch (Throwable error) {
                error.printStackTrace();
                System.out.println("fail " + name + " " + error.toString().replace('\n', ' '));
            }
        }
    }

    private void scenario(String action, String codec, String topic, Path lines) throws Exception {
        int partitions = partitions(topic);
        List<Entry> all = entries(lines, partitions);
        List<Entry> rest = all.stream().filter(entry -> entry.offset() >= COMMITTED + entry.partition()).toList();
        switch (action) {
            case "write" -> write(topic, codec, all);
            case "read" -> check(untimed(read(topic, partitions, all.size())), untimed(all));
            case "timestamps" -> check(read(topic, partitions, all.size()), all);
            case "commit" -> commit(topic, topic, IntStream.range(COMMITTED, COMMITTED + partitions).asLongStream().toArray());
            case "resume" -> check(untimed(resume(topic, topic, partitions, rest.size())), untimed(rest));
            default -> throw new IllegalArgumentException("unknown action " + action);
        }
    }

    private static List<Entry> entries(Path lines, int partitions) throws Exception {
        long modified = Files.getLastModifiedTime(lines).toMillis() / 1000 * 1000;
        List<Entry> entries = new ArrayList<>();
        for (String row : Files.readAllLines(lines)) {
            String[] fields = row.split("\t", 3);
            int n = Integer.parseInt(fields[0]);
            String key = n % 10 == 3 ? null : fields[1];
            String value = n % 100 == 7 ? null : fields[2];
            entries.add(new Entry(n % partitions, n / partitions, modified - n % 7, key, value));
        }
        return entries;
    }

    private static List<Entry> untimed(List<Entry> entries) {
        return entries.stream().map(Entry::withoutTimestamp).toList();
    }

    private static void check(List<Entry> found, List<Entry> wanted) {
        List<Entry> actual = byPartition(found);
        List<Entry> expected = byPartition(wanted);
        for (int n = 0; n < Math.min(actual.size(), expected.size()); n++) {
            expect(actual.get(n).equals(expected.get(n)), "read " + actual.get(n) + " instead of " + expected.get(n));
        }
        expect(actual.size() == expected.size(), "read " + actual.size() + " records instead of " + expected.size());
    }

    private static List<Entry> byPartition(List<Entry> entries) {
        return entries.stream().sorted((a, b) -> a.partition() - b.partition()).toList();
    }

    /** Fetches until {@code count} records have arrived, or 60 s have passed. */
    static List<Entry> collect(int count, Fetcher fetcher) {
        List<Entry> entries = new ArrayList<>();
        long end = System.nanoTime() + 60_000_000_000L;
        while (entries.size() < count && System.nanoTime() < end) entries.addAll(fetcher.next());
        return entries;
    }

    static void expect(boolean condition, String message) {
        if (!condition) throw new AssertionError(message);
    }

    static Properties settings(Object... pairs) {
        Properties settings = new Properties();
        for (int n = 0; n < pairs.length; n += 2) settings.put(pairs[n], pairs[n + 1].toString());
        return settings;
    }

    static byte[] bytes(String text) {
        return text == null ? null : text.getBytes(StandardCharsets.UTF_8);
    }

    static String text(byte[] bytes) {
        return bytes == null ? null : new String(bytes, StandardCharsets.UTF_8);
    }
}
