//! The clients of a schema registry: one worker in each language, with the command line of
//! `tests/peers/python/serializers.py`.

use super::Peer;
use super::commands::{self, JAVA_LOGGER};
use crate::process::Child;
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

const PYTHON: [&str; 1] = ["confluent-kafka[avro,json,protobuf]==2.17.0"];
const NODE: [&str; 2] = ["@confluentinc/schemaregistry@1.10.1", "@bufbuild/protobuf@2.17.0"];
/// Maven Central lacks Confluent's artifacts, but this jar of Flink contains Confluent's client.
const JAVA: [&str; 3] = [
    "org.apache.flink:flink-sql-avro-confluent-registry:2.2.0",
    "org.slf4j:slf4j-api:1.7.36",
    JAVA_LOGGER,
];
/// The time limit for a worker to finish, on a busy machine.
const LIMIT: Duration = Duration::from_secs(120);

/// The serializers of one language.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Serializers {
    /// Confluent's serializers for Python.
    Python,
    /// Confluent's serializers for Node.js.
    Node,
    /// franz-go's client, with a library for each format. Confluent's serializers for Go need cgo.
    Go,
    /// Confluent's Java client, with Flink's coder for Avro.
    Java,
}

/// A running worker.
#[derive(Debug)]
pub struct SerializerRun {
    child: Child,
    dir: TempDir,
}

impl Serializers {
    /// All languages.
    pub const ALL: [Self; 4] = [Self::Python, Self::Node, Self::Go, Self::Java];

    /// Returns whether these serializers have the format of this record.
    pub fn supports(self, record: &Value) -> bool {
        self != Self::Java || record["format"] == "AVRO"
    }

    /// Installs the worker, unless it is installed, and returns it.
    pub fn install(self) -> Result<Peer> {
        match self {
            Self::Python => Peer::python("python-serializers", "serializers.py", &PYTHON),
            Self::Node => Peer::node("node-serializers", "serializers.js", &NODE),
            Self::Go => Peer::go("franz-go-sr"),
            Self::Java => {
                let jars = commands::maven_jars("java-serializers", &JAVA.map(String::from))?;
                Peer::jvm("java-serializers", "serializers", "Serializers", &jars)
            }
        }
    }

    /// Starts a worker that registers new schemas and prints a record for each, until it is told to
    /// finish.
    pub fn write(self, urls: &str, environment: &[(&str, &str)]) -> Result<SerializerRun> {
        let dir = TempDir::new().context("a directory for the worker")?;
        let jobs = commands::sources("serializers").join("jobs.json");
        let mut command = self.command("write", urls, &jobs, environment)?;
        self.start(command.arg(format!("{self:?}").to_lowercase()), dir)
    }

    /// Starts a worker that prints the order in each record that it supports. `records` has one on
    /// each line.
    pub fn read(
        self,
        urls: &str,
        records: &Path,
        environment: &[(&str, &str)],
    ) -> Result<SerializerRun> {
        let dir = TempDir::new().context("a directory for the worker")?;
        self.start(&mut self.command("read", urls, records, environment)?, dir)
    }

    fn command(
        self,
        action: &str,
        urls: &str,
        input: &Path,
        environment: &[(&str, &str)],
    ) -> Result<Command> {
        let mut command = self.install()?.into_command();
        command.args([action, urls]).arg(input).envs(environment.iter().copied());
        Ok(command)
    }

    fn start(self, command: &mut Command, dir: TempDir) -> Result<SerializerRun> {
        let name = format!("the worker in {self:?}");
        let log = dir.path().join("log");
        let child = Child::start(&name, command.current_dir(dir.path()), &log)?;
        Ok(SerializerRun { child, dir })
    }
}

impl SerializerRun {
    /// Returns the objects that the worker has printed so far. Fails if the worker has failed.
    pub fn printed(&mut self) -> Result<Vec<Value>> {
        let has_failed = self.child.ended().is_some_and(|status| !status.success());
        ensure!(!has_failed, "{}", self.child.output_tail());
        let output = self.child.output();
        Ok(output.lines().flat_map(serde_json::from_str).filter(Value::is_object).collect())
    }

    /// Lets a writer end after its current iteration, waits for the worker, and returns the objects
    /// that it has printed.
    pub fn finish(mut self) -> Result<Vec<Value>> {
        fs::write(self.dir.path().join("stop"), "").context("tell the worker to stop")?;
        self.child.wait(LIMIT)?;
        self.printed()
    }
}
