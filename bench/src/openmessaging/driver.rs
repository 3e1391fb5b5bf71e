//! A driver file of OpenMessaging's benchmark for Kafka: topic and client settings, each as a
//! string of Java properties.

use client::properties;
use serde::Deserialize;

use super::{InvalidFile, parse};

/// The settings for a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Driver {
    /// The driver's name.
    pub name: String,
    /// The Java class that the file is meant for.
    pub driver_class: String,
    /// The replication factor of topics.
    pub replication_factor: Option<i16>,
    topic_config: String,
    common_config: String,
    producer_config: String,
    consumer_config: String,
}

const KNOWN: &[&str] = &[
    "name",
    "driverClass",
    "replicationFactor",
    "topicConfig",
    "commonConfig",
    "producerConfig",
    "consumerConfig",
];

impl Driver {
    /// Parses a driver file. Also returns the keys that this tool ignores.
    ///
    /// # Errors
    /// If the text is not a driver file, or is not for Kafka.
    pub fn read(text: &str) -> Result<(Self, Vec<String>), InvalidFile> {
        let (driver, unknown_keys): (Self, _) = parse(text, KNOWN, &[])?;
        if driver.driver_class.is_empty() || driver.driver_class.to_lowercase().contains("kafka") {
            Ok((driver, unknown_keys))
        } else {
            Err(InvalidFile(format!("{} is not a driver for Kafka", driver.driver_class)))
        }
    }

    /// Returns the topic settings.
    ///
    /// # Errors
    /// If the text is not a list of properties.
    pub fn topic_settings(&self) -> Result<Vec<(String, String)>, InvalidFile> {
        pairs("topicConfig", &self.topic_config)
    }

    /// Returns the client settings.
    ///
    /// # Errors
    /// If the text is not a list of properties.
    pub fn client_settings(&self) -> Result<Vec<(String, String)>, InvalidFile> {
        let mut all = pairs("commonConfig", &self.common_config)?;
        all.extend(pairs("producerConfig", &self.producer_config)?);
        all.extend(pairs("consumerConfig", &self.consumer_config)?);
        Ok(all)
    }
}

fn pairs(name: &str, text: &str) -> Result<Vec<(String, String)>, InvalidFile> {
    let all = properties::parse(text).map_err(|error| InvalidFile(format!("{name}: {error}")))?;
    Ok(all.into_iter().map(|property| (property.key, property.value.trim().to_owned())).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_parsed_from_their_properties() {
        let file = "\
name: Kafka
driverClass: io.openmessaging.benchmark.driver.kafka.KafkaBenchmarkDriver
replicationFactor: 3
reset: true
topicConfig: |
  min.insync.replicas=2
commonConfig: |
  bootstrap.servers=localhost:9092
producerConfig: |
  acks=all
  linger.ms=1
consumerConfig: |
  auto.offset.reset=earliest
";
        let (driver, unknown_keys) = Driver::read(file).expect("a driver");
        assert_eq!((driver.replication_factor, unknown_keys), (Some(3), vec!["reset".into()]));
        assert_eq!(driver.topic_settings(), Ok(vec![("min.insync.replicas".into(), "2".into())]));
        let settings = driver.client_settings().expect("settings");
        let names: Vec<&str> = settings.iter().map(|(name, _)| name.as_str()).collect();
        assert_eq!(names, ["bootstrap.servers", "acks", "linger.ms", "auto.offset.reset"]);
    }

    #[test]
    fn a_driver_for_another_system_is_rejected() {
        assert!(Driver::read("driverClass: x.PulsarBenchmarkDriver\n").is_err());
    }
}
