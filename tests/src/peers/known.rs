//! Clients that several suites use, each defined once: two suites with different package lists
//! would overwrite each other's installation.

use super::Peer;
use super::commands::{JAVA_LOGGER, maven};
use anyhow::Result;

/// The release of librdkafka's Python client that the tests run, as a requirement for pip.
pub const CONFLUENT_KAFKA: &str = "confluent-kafka==2.17.0";

impl Peer {
    /// librdkafka's Python client.
    pub fn confluent_kafka() -> Result<Self> {
        Self::python("confluent-kafka", "confluent_peer.py", &[CONFLUENT_KAFKA])
    }

    /// librdkafka's Python client, as the counterpart of old clients.
    pub fn current_client() -> Result<Self> {
        Self::python("confluent-kafka", "exchange_current.py", &[CONFLUENT_KAFKA])
    }

    /// Consumers that take their time, with Java's client and with librdkafka's Python client.
    pub fn slow_consumers() -> Result<[Self; 2]> {
        let python = Self::python("confluent-kafka", "slow_consumer.py", &[CONFLUENT_KAFKA])?;
        Ok([Self::java("4.4.0", "SlowConsumer")?, python])
    }

    /// Short-lived producers and consumers, with Java's client and with librdkafka's Python client.
    pub fn short_lived() -> Result<[Self; 2]> {
        let python = Self::python("confluent-kafka", "short_lived.py", &[CONFLUENT_KAFKA])?;
        Ok([Self::java("4.4.0", "ShortLived")?, python])
    }

    /// Members of a share group, with librdkafka's Python client.
    pub fn python_share_worker() -> Result<Self> {
        Self::python("confluent-kafka", "share_worker.py", &[CONFLUENT_KAFKA])
    }

    /// Workers that ask for one job at a time, with librdkafka's Python client.
    pub fn python_job_worker() -> Result<Self> {
        Self::python("confluent-kafka", "job_worker.py", &[CONFLUENT_KAFKA])
    }

    /// Workers that ask for one job at a time, with Spring Kafka.
    pub fn spring_job_worker() -> Result<Self> {
        let jars = maven("spring", &["org.springframework.kafka:spring-kafka:4.2.1", JAVA_LOGGER])?;
        Self::jvm("spring", "spring", "JobWorker", &jars)
    }

    /// Runs the program `class` of `tests/peers/groups` with this version of Kafka Streams, which
    /// includes the Java client.
    pub fn with_streams(version: &str, class: &str) -> Result<Self> {
        let name = &format!("streams-service-{version}");
        let streams = format!("org.apache.kafka:kafka-streams:{version}");
        Self::jvm(name, "groups", class, &maven(name, &[&streams, JAVA_LOGGER])?)
    }

    /// This version of kafka-python, with the packages for codecs that it does not include.
    pub fn kafka_python(version: &str) -> Result<Self> {
        let client = format!("kafka-python=={version}");
        let packages = [&client, "python-snappy==0.7.3", "lz4==4.4.5", "zstandard==0.26.0"];
        let name = format!("kafka-python-{version}");
        if version.starts_with(['1', '2']) {
            return Self::python_3_11(&name, "kafka_python_peer.py", &packages);
        }
        Self::python(&name, "kafka_python_peer.py", &packages)
    }

    /// aiokafka, with its codecs.
    pub fn aiokafka() -> Result<Self> {
        Self::python("aiokafka", "aiokafka_peer.py", &["aiokafka==0.15.0", "cramjam"])
    }

    /// KafkaJS, with the codec packages that its users add.
    pub fn kafkajs() -> Result<Self> {
        let packages =
            ["kafkajs@2.2.4", "kafkajs-snappy@1.1.0", "lz4-napi@2.10.0", "zstd-codec@0.1.5"];
        Self::node("kafkajs", "kafkajs_peer.js", &packages)
    }

    /// This version of the Java client, with the settings of Logstash's Kafka plugins.
    pub fn logstash(version: &str) -> Result<Self> {
        Self::java(version, "Logstash")
    }
}
