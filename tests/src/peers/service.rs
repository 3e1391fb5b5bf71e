//! A typical service, which writes to a topic and reads it in a group:
//! `tests/peers/python/service.py`, or its equivalent in another language.

use super::{CONFLUENT_KAFKA, Peer, commands};
use crate::process::{Child, wait};
use anyhow::{Context, Result, ensure};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(180);

/// The client library of a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Library {
    /// This version of the Java client, with the classic group protocol.
    Java(&'static str),
    /// The current Java client, with the consumer protocol (KIP-848).
    JavaConsumerProtocol,
    /// This version of Kafka Streams, with a state store.
    Streams(&'static str),
    /// librdkafka's Python client.
    Python,
    /// Like [`Library::Python`], but it writes 30 times as many records: up to 200 per second.
    BusyPython,
    /// franz-go.
    Go,
    /// KafkaJS.
    Node,
    /// rdkafka.
    Rust,
}

impl Library {
    /// The group of the services with this library. Different libraries may have no assignor in
    /// common.
    pub fn group(self) -> &'static str {
        match self {
            Self::Java(_) => "java-classic",
            Self::JavaConsumerProtocol => "java-consumer",
            Self::Streams(version) => version,
            Self::Python | Self::BusyPython => "python",
            Self::Go => "go",
            Self::Node => "node",
            Self::Rust => "rust",
        }
    }

    fn peer(self) -> Result<Peer> {
        match self {
            Self::Java(version) => Peer::java(version, "Service"),
            Self::JavaConsumerProtocol => Peer::java(super::apache::VERSION, "Service"),
            Self::Streams(version) => {
                let name = &format!("streams-service-{version}");
                let streams = format!("org.apache.kafka:kafka-streams:{version}");
                let jars = commands::maven(name, &[&streams, commands::JAVA_LOGGER])?;
                Peer::jvm(name, "streams", "StreamsService", &jars)
            }
            Self::Python | Self::BusyPython => {
                Peer::python("confluent-kafka", "service.py", &[CONFLUENT_KAFKA])
            }
            Self::Go => Peer::go("franz-go"),
            Self::Node => Peer::node("kafkajs-alone", "service.js", &["kafkajs@2.2.4"]),
            Self::Rust => Peer::rust("rdkafka"),
        }
    }
}

/// One run of a service.
#[derive(Debug)]
pub struct Service {
    library: Library,
    child: Child,
    dir: PathBuf,
}

impl Service {
    /// Starts a service in a new directory. The name of the directory is the prefix of its values.
    pub fn start(library: Library, bootstrap: &str, topic: &str, dir: &Path) -> Result<Self> {
        fs::create_dir(dir).context("a directory for a service")?;
        let mut command = library.peer()?.into_command();
        command.args(["serve", bootstrap, topic, library.group()]).arg(dir);
        if library == Library::BusyPython {
            command.env("SERVICE_BURST", "30");
        }
        let child = Child::start(library.group(), &mut command, &dir.join("service.log"))?;
        Ok(Self { library, child, dir: dir.to_owned() })
    }

    /// The client library.
    pub fn library(&self) -> Library {
        self.library
    }

    /// The values that the brokers have acknowledged so far.
    pub fn acknowledged(&self) -> Vec<String> {
        self.lines("acked")
    }

    /// The values that it has read so far.
    pub fn read(&self) -> Vec<String> {
        self.lines("read")
    }

    /// Waits until it has both written and read more records.
    pub fn await_progress(&mut self) -> Result<()> {
        let acknowledged = self.acknowledged().len();
        let read = self.read().len();
        let progress = wait::until_slowly("a service to write and read", LIMIT, || {
            let is_busy = self.acknowledged().len() > acknowledged + 3 && self.read().len() > read;
            (is_busy || self.child.ended().is_some()).then_some(())
        });
        let is_running = self.child.ended().is_none();
        ensure!(progress.is_ok() && is_running, "{:?}: {}", self.library, self.child.output_tail());
        Ok(())
    }

    /// Stops it gracefully, and checks that it saw no error.
    pub fn stop(&mut self) -> Result<()> {
        fs::write(self.dir.join("stop"), "").context("tell the service to stop")?;
        let status = self.child.wait(LIMIT)?;
        ensure!(status.success(), "{:?}: {}", self.library, self.child.output_tail());
        Ok(())
    }

    /// Returns the complete lines of a file that the service may be writing.
    fn lines(&self, file: &str) -> Vec<String> {
        let text = fs::read_to_string(self.dir.join(file)).unwrap_or_default();
        let complete = text.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n'));
        complete.map(str::to_owned).collect()
    }
}
