//! Flink with its Kafka connector: the programs in `tests/peers/flink`.

use super::commands;
use crate::process::{Child, run_checked};
use anyhow::Result;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

const VERSION: &str = "2.2.1";
/// The format `avro-confluent` was not available in the later patch release.
const SQL_VERSION: &str = "2.2.0";
/// The connector is versioned separately, with Flink's version as a suffix.
const CONNECTOR: &str = "5.0.0-2.2";
/// The time limit for all statements of a run, on a busy machine.
const SQL_LIMIT: Duration = Duration::from_secs(300);

/// Starts a job that copies the topic `from` to the topic `to`, with its checkpoints in `dir`. The
/// job fails `failures` times before it has copied half of the `records`. `naming` is the sink's
/// strategy for naming its transactions.
pub fn flink_job(
    bootstrap: &str,
    dir: &Path,
    records: usize,
    failures: usize,
    naming: &str,
) -> Result<Child> {
    let mut java = program("flink", "Flink", VERSION, &[])?;
    java.arg(bootstrap).arg(dir).args([&records.to_string(), &failures.to_string(), naming]);
    Child::start("Flink", &mut java, &dir.join("flink.log"))
}

/// Runs statements of Flink SQL one after the other, and returns the rows of the queries, one on
/// each line.
pub fn flink_sql(statements: &[&str]) -> Result<String> {
    let parts = [
        "table-api-java-bridge",
        "table-planner-loader",
        "table-runtime",
        "sql-avro-confluent-registry",
    ];
    run_checked(
        "Flink SQL",
        program("flink-sql", "FlinkSql", SQL_VERSION, &parts)?.args(statements),
        SQL_LIMIT,
    )
}

/// Installs Flink with these additional parts as the peer `name`, and returns the command that runs
/// `class`.
fn program(name: &str, class: &str, version: &str, parts: &[&str]) -> Result<Command> {
    let flink = |part: &str, version: &str| format!("org.apache.flink:flink-{part}:{version}");
    let parts = ["streaming-java", "clients", "connector-base"].iter().chain(parts);
    let mut artifacts: Vec<String> = parts.map(|part| flink(part, version)).collect();
    artifacts.extend([flink("connector-kafka", CONNECTOR), commands::JAVA_LOGGER.into()]);
    let jars = commands::maven(name, &Vec::from_iter(artifacts.iter().map(String::as_str)))?;
    let classes = commands::java_classes(name, "flink", class, &jars)?;
    let mut java = Command::new("java");
    java.args(["-Xmx768m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]);
    // Otherwise, the JVM adds warnings about Flink's libraries to the output.
    java.args(["--sun-misc-unsafe-memory-access=allow", "--enable-native-access=ALL-UNNAMED"]);
    java.args(["-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", &classes, class]);
    Ok(java)
}
