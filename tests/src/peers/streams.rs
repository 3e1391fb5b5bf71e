//! Kafka Streams, with the application and the driver from Kafka's own smoke test:
//! `tests/peers/streams/Streams.java`.

use super::commands;
use crate::process::Child;
use anyhow::Result;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The latest 3.x and 4.x releases that have complete test jars. The smoke test of 4.3 does not run
/// with the library of 4.4.
pub const STREAMS: [&str; 2] = ["3.9.2", "4.3.1"];

/// An installed release of Kafka Streams.
#[derive(Debug)]
pub struct Streams {
    jars: PathBuf,
    bootstrap: String,
}

impl Streams {
    /// Installs a release. It connects to the brokers at `bootstrap`.
    pub fn at(bootstrap: String, version: &str) -> Result<Self> {
        let kafka = ["kafka-streams", "kafka-streams:test", "kafka-clients:test"].map(|jar| {
            let (name, classifier) = jar.split_once(':').unwrap_or((jar, ""));
            let artifact = format!("org.apache.kafka:{name}:{version}:{classifier}");
            artifact.trim_end_matches(':').to_owned()
        });
        let others = ["org.junit.jupiter:junit-jupiter-api:6.1.3", "org.hamcrest:hamcrest:3.0"];
        let artifacts: Vec<&str> = kafka.iter().map(String::as_str).chain(others).collect();
        Ok(Self { jars: commands::maven(&format!("streams-{version}"), &artifacts)?, bootstrap })
    }

    /// Starts a process of the application, with this `group.protocol`.
    pub fn process(&self, name: &str, protocol: &str, dir: &Path) -> Result<Child> {
        self.start("process", &[name, protocol], dir)
    }

    /// Starts the driver, which writes records for this many seconds, and succeeds if the
    /// application's results are right.
    pub fn driver(&self, seconds: u32, dir: &Path) -> Result<Child> {
        self.start("drive", &[&seconds.to_string()], dir)
    }

    fn start(&self, subcommand: &str, arguments: &[&str], dir: &Path) -> Result<Child> {
        let mut java = Command::new("java");
        java.args(["-Xmx512m", "-XX:+UseSerialGC", "-cp"]);
        java.arg(format!("{}/*", self.jars.display()));
        java.arg(commands::sources("streams").join("Streams.java"));
        java.args([subcommand, &self.bootstrap]).args(arguments);
        Child::start(subcommand, &mut java, &dir.join(format!("{subcommand}-{}.log", arguments[0])))
    }
}
