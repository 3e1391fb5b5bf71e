import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;
import org.apache.spark.sql.Encoders;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.streaming.DataStreamWriter;
import org.apache.spark.sql.streaming.Trigger;

/** The steps, with Spark's structured streaming. {@code tests/src/peers/releases/mod.rs} describes the arguments. */
public final class Spark {
    private static final List<String> NUMBERS = IntStream.range(0, 100).mapToObj(Integer::toString).toList();

    public static void main(String[] arguments) throws Exception {
        SparkSession spark = SparkSession.builder().master("local[1]").config("spark.ui.enabled", "false").getOrCreate();
        spark.sparkContext().setLogLevel("WARN");
        for (String job : Arrays.asList(arguments).subList(2, arguments.length)) {
            String[] parts = job.split("/");
            switch (parts[1]) {
                case "produce" -> produce(spark, arguments[0], parts[0]);
                case "stream" -> stream(spark, arguments[0], parts[0]);
                default -> throw new IllegalArgumentException(job);
            }
            System.out.println("ok " + job);
        }
        spark.stop();
    }

    private static void produce(SparkSession spark, String bootstrap, String topic) throws Exception {
        Path input = Files.createDirectory(Path.of("input").toAbsolutePath());
        Files.write(input.resolve("numbers"), NUMBERS);
        var records = spark.readStream().text(input.toString()).selectExpr("'key' AS key", "value");
        finish(records.writeStream().format("kafka").option("kafka.bootstrap.servers", bootstrap).option("topic", topic), "written");
    }

    private static void stream(SparkSession spark, String bootstrap, String topic) throws Exception {
        var source = spark.readStream().format("kafka").option("kafka.bootstrap.servers", bootstrap).option("subscribe", topic);
        var records = source.option("startingOffsets", "earliest").option("maxOffsetsPerTrigger", 60).load();
        finish(records.writeStream().format("memory"), "found");
        List<String> values = spark.sql("SELECT CAST(value AS STRING) FROM found ORDER BY `offset`").as(Encoders.STRING()).collectAsList();
        if (!values.equals(NUMBERS)) throw new AssertionError("read " + values);
    }

    /** Runs a query until it has processed all its input. */
    private static void finish(DataStreamWriter<?> query, String name) throws Exception {
        String checkpoints = Path.of(name).toAbsolutePath().toString();
        query.queryName(name).option("checkpointLocation", checkpoints).trigger(Trigger.AvailableNow()).start().awaitTermination();
    }
}
