//! Clients older than Kafka 0.11, and the current client with which they exchange records. All of
//! them run the scenarios that `tests/peers/python/exchange.py` describes.

use super::{Peer, commands};
use anyhow::Result;

/// Packages that the old Python clients import but do not require: codecs, xxhash for the LZ4
/// header checksum of message format 0, and a setuptools that still has `pkg_resources`.
const PYTHON_EXTRAS: [&str; 4] =
    ["python-snappy==0.7.3", "lz4==4.4.5", "xxhash==3.5.0", "setuptools==75.8.0"];

/// Storm, its spout, and the Kafka client that the spout was built for.
const STORM: [&str; 3] = [
    "org.apache.storm:storm-kafka:1.0.6",
    "org.apache.storm:storm-core:1.0.6",
    "org.apache.kafka:kafka_2.11:0.8.2.2",
];

impl Peer {
    /// Runs the program `class` of `tests/peers/old-java` with this Kafka artifact
    /// (`name:version`).
    pub fn old_java(artifact: &str, class: &str) -> Result<Self> {
        let name = &format!("old-{}", artifact.replace(':', "-"));
        let client = format!("org.apache.kafka:{artifact}");
        let jars = commands::maven(name, &[&client, commands::JAVA_LOGGER])?;
        Self::jvm(name, "old-java", class, &jars)
    }

    /// Runs Storm's old `KafkaSpout`, with the program `tests/peers/storm/Spout.java`.
    pub fn storm_spout() -> Result<Self> {
        let jars = commands::maven("storm", &STORM)?;
        // Storm sends log4j to SLF4J, and Kafka sends SLF4J to log4j. These jars would close the
        // loop.
        for jar in ["log4j-over-slf4j-1.6.6.jar", "log4j-slf4j-impl-2.8.jar"] {
            drop(std::fs::remove_file(jars.join(jar)));
        }
        Self::jvm("storm", "storm", "Spout", &jars)
    }

    /// Runs the consumer of Logstash's input with `zk_connect`, with the program
    /// `tests/peers/old-logstash/Input.java`.
    pub fn old_logstash_input() -> Result<Self> {
        let jars = commands::maven("old-logstash", &["org.apache.kafka:kafka_2.10:0.8.2.2"])?;
        Self::jvm("old-logstash", "old-logstash", "Input", &jars)
    }

    /// Runs `tests/peers/python/<script>` with this client (`name==version`) and its codecs.
    pub fn old_python(client: &str, script: &str) -> Result<Self> {
        let name = format!("old-{}", client.replace("==", "-"));
        Self::python_3_11(&name, script, &[[client].as_slice(), &PYTHON_EXTRAS].concat())
    }
}
