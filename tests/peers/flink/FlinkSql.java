import org.apache.flink.table.api.EnvironmentSettings;
import org.apache.flink.table.api.TableEnvironment;

/** Runs each argument as a statement of Flink SQL, on a small Flink cluster in this process. Prints the rows of each query. */
public final class FlinkSql {
    public static void main(String[] statements) throws Exception {
        TableEnvironment tables = TableEnvironment.create(EnvironmentSettings.inBatchMode());
        tables.getConfig().set("parallelism.default", "1");
        for (String statement : statements) {
            if (statement.startsWith("SELECT")) tables.executeSql(statement).collect().forEachRemaining(System.out::println);
            else tables.executeSql(statement).await();
        }
        System.exit(0);
    }
}
