//! Flink with its exactly-once Kafka sink: `tests/peers/flink/Flink.java`.

use super::commands;
use crate::process::Child;
use anyhow::Result;
use std::path::Path;
use std::process::Command;

const VERSION: &str = "2.0.2";
/// The connector is versioned separately, with Flink's version as a suffix.
const CONNECTOR: &str = "4.0.1-2.0";

/// Starts a job that copies the topic `from` to the topic `to`, with its checkpoints in `dir`. The job fails `failures` times before it has
/// copied half of the `records`. `naming` is the sink's strategy for naming its transactions.
pub fn flink_job(
    bootstrap: &str,
    dir: &Path,
    records: usize,
    failures: usize,
    naming: &str,
) -> Result<Child> {
    let flink = |part: &str, version: &str| format!("org.apache.flink:flink-{part}:{version}");
    let parts = ["streaming-java", "clients", "connector-base"].map(|part| flink(part, VERSION));
    let [streaming, clients, base] = &parts;
    let artifacts =
        [streaming, clients, base, &flink("connector-kafka", CONNECTOR), commands::JAVA_LOGGER];
    let jars = commands::maven("flink", &artifacts)?;
    let classes = commands::java_classes("flink", "flink", "Flink", &jars)?;
    let mut java = Command::new("java");
    java.args(["-Xmx768m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]);
    java.args(["-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", &classes, "Flink"]);
    java.arg(bootstrap).arg(dir).args([&records.to_string(), &failures.to_string(), naming]);
    Child::start("Flink", &mut java, &dir.join("flink.log"))
}
