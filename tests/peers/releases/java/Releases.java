import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/**
 * Runs the jobs of many releases of the Java client in one JVM, with a class loader for each release. The property {@code jars} names the
 * directory of their jars. {@code tests/src/peers/releases/mod.rs} describes the arguments.
 */
public final class Releases {
    /** The releases spend much of their time waiting, so several run at once. */
    private static final int THREADS = 4;

    public static void main(String[] arguments) throws Exception {
        Map<String, List<String>> steps = new LinkedHashMap<>();
        for (String job : Arrays.asList(arguments).subList(2, arguments.length)) {
            String[] parts = job.split("/");
            steps.computeIfAbsent(parts[0], topic -> new ArrayList<>()).add(parts[1]);
        }
        ExecutorService threads = Executors.newFixedThreadPool(THREADS);
        steps.forEach((topic, names) -> threads.execute(() -> run(arguments[0], arguments[1], topic, names)));
        threads.shutdown();
        threads.awaitTermination(1, TimeUnit.HOURS);
        System.exit(0);
    }

    /** Stops at the first failure, because the later steps would only wait for their timeouts. */
    private static void run(String plain, String scram, String topic, List<String> steps) {
        String job = topic;
        try {
            Thread.currentThread().setContextClassLoader(loader(topic.substring("java-".length())));
            for (String step : steps) {
                job = topic + "/" + step;
                switch (step) {
                    case "create" -> new Client(plain, topic).create();
                    case "produce" -> new Client(plain, topic).produce();
                    case "consume" -> new Client(plain, topic).consume();
                    case "transaction" -> new Client(plain, topic + ".transaction").transaction();
                    case "scram" -> new Client(scram, topic + ".scram").scram();
                    default -> throw new IllegalArgumentException(step);
                }
                System.out.println("ok " + job);
            }
        } catch (Throwable error) {
            error.printStackTrace();
            while (error.getCause() != null) error = error.getCause();
            System.out.println("fail " + job + " " + error.toString().replace('\n', ' '));
        }
    }

    private static ClassLoader loader(String version) throws Exception {
        URL jar = Path.of(System.getProperty("jars"), "kafka-clients-" + version + ".jar").toUri().toURL();
        return new URLClassLoader(new URL[] {jar}, Releases.class.getClassLoader());
    }
}
