//! A workload file.

use std::time::Duration;

use serde::Deserialize;

use super::phases::{self, PhaseEntry};
use super::{InvalidFile, parse};
use crate::engine::Phase;
use crate::workload::Keys;

/// The number of different keys, if records have keys.
const KEYS: u64 = 10_000;

/// A workload, with the field names of OpenMessaging's benchmark. Durations in minutes may be
/// fractional.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct OmbWorkload {
    /// The workload's name.
    pub name: String,
    /// The number of topics.
    pub topics: usize,
    /// The number of partitions per topic.
    pub partitions_per_topic: i32,
    /// The distribution of the records' keys.
    pub key_distributor: KeyDistributor,
    /// The size of values.
    pub message_size: usize,
    /// True if values are partly random.
    pub use_randomized_payloads: bool,
    /// The share of random bytes in values.
    pub random_bytes_ratio: f64,
    /// The number of different values. It is ignored, because this tool always uses a large pool.
    pub randomized_payload_pool_size: u64,
    /// A file whose content is used as the value of every record.
    pub payload_file: Option<String>,
    /// The number of groups that read each topic.
    pub subscriptions_per_topic: usize,
    /// The number of members per group.
    #[serde(alias = "consumersPerSubscription")]
    pub consumer_per_subscription: usize,
    /// The number of producers per topic.
    pub producers_per_topic: usize,
    /// The number of records per second for all producers together; 0 for as fast as possible.
    pub producer_rate: f64,
    /// The size that the backlog must reach before the paused consumers resume.
    #[serde(rename = "consumerBacklogSizeGB")]
    pub consumer_backlog_size_gb: f64,
    /// The share of the backlog that must be read before it counts as drained.
    pub backlog_drain_ratio: f64,
    /// The duration of the measurement.
    pub test_duration_minutes: f64,
    /// The duration of the warm-up.
    pub warmup_duration_minutes: f64,
    /// The duration of each transaction, if transactions are used. This key is an extension of
    /// OpenMessaging's format.
    pub transaction_duration_ms: Option<u64>,
    /// The phases, if the rate changes during the run. This key is an extension of OpenMessaging's
    /// format.
    pub phases: Vec<PhaseEntry>,
}

/// The distribution of the records' keys.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum KeyDistributor {
    /// Records have no keys.
    #[default]
    NoKey,
    /// Keys are used in round-robin order.
    KeyRoundRobin,
    /// Keys are chosen at random from a fixed set. OpenMessaging derives them from the clock, hence
    /// the name.
    RandomNano,
}

impl Default for OmbWorkload {
    fn default() -> Self {
        Self {
            name: String::new(),
            topics: 1,
            partitions_per_topic: 1,
            key_distributor: KeyDistributor::NoKey,
            message_size: 0,
            use_randomized_payloads: false,
            random_bytes_ratio: 0.0,
            randomized_payload_pool_size: 0,
            payload_file: None,
            subscriptions_per_topic: 0,
            consumer_per_subscription: 0,
            producers_per_topic: 0,
            producer_rate: 0.0,
            consumer_backlog_size_gb: 0.0,
            backlog_drain_ratio: 1.0,
            test_duration_minutes: 0.0,
            warmup_duration_minutes: 1.0,
            transaction_duration_ms: None,
            phases: Vec::new(),
        }
    }
}

const KNOWN: &[&str] = &[
    "name",
    "topics",
    "partitionsPerTopic",
    "keyDistributor",
    "messageSize",
    "useRandomizedPayloads",
    "randomBytesRatio",
    "randomizedPayloadPoolSize",
    "payloadFile",
    "subscriptionsPerTopic",
    "consumerPerSubscription",
    "consumersPerSubscription",
    "producersPerTopic",
    "producerRate",
    "consumerBacklogSizeGB",
    "backlogDrainRatio",
    "testDurationMinutes",
    "warmupDurationMinutes",
    "transactionDurationMs",
    "phases",
];

impl OmbWorkload {
    /// Parses a workload file. The values in `set` override those in the file. Also returns the
    /// keys that this tool ignores.
    ///
    /// # Errors
    /// If the text is not a workload file, or its values are invalid.
    pub fn read(text: &str, set: &[(String, String)]) -> Result<(Self, Vec<String>), InvalidFile> {
        let (workload, unknown_keys): (Self, _) = parse(text, KNOWN, set)?;
        workload.check()?;
        Ok((workload, unknown_keys))
    }

    fn check(&self) -> Result<(), InvalidFile> {
        let invalid = |what: &str| Err(InvalidFile(what.into()));
        if self.topics == 0 || self.partitions_per_topic < 1 {
            return invalid("topics and partitionsPerTopic must be at least 1");
        }
        if self.producers_per_topic == 0 {
            return invalid("producersPerTopic must be at least 1");
        }
        if self.message_size == 0 && self.payload_file.is_none() {
            return invalid("messageSize is missing");
        }
        if self.consumer_backlog_size_gb > 0.0 && !self.is_read() {
            return invalid(
                "consumerBacklogSizeGB needs subscriptionsPerTopic and consumerPerSubscription",
            );
        }
        if self.consumer_backlog_size_gb > 0.0 && self.producer_rate == 0.0 {
            return invalid("consumerBacklogSizeGB needs a producerRate");
        }
        if !self.phases.is_empty() && self.consumer_backlog_size_gb > 0.0 {
            return invalid(
                "phases and consumerBacklogSizeGB cannot be combined: use a phase with pausesConsumers for a backlog",
            );
        }
        phases::check(&self.phases, self.producer_rate)?;
        if !(0.0..=1.0).contains(&self.random_bytes_ratio) {
            return invalid("randomBytesRatio must be between 0 and 1");
        }
        let minutes = [self.test_duration_minutes, self.warmup_duration_minutes];
        if minutes.iter().all(|minutes| (0.0..1e6).contains(minutes)) {
            Ok(())
        } else {
            invalid("durations must be 0 minutes or more")
        }
    }

    /// Returns whether there are any consumers.
    pub fn is_read(&self) -> bool {
        self.subscriptions_per_topic > 0 && self.consumer_per_subscription > 0
    }

    /// Returns the keys of the records.
    pub fn keys(&self) -> Keys {
        match self.key_distributor {
            KeyDistributor::NoKey => Keys::None,
            KeyDistributor::KeyRoundRobin => Keys::Cycle(KEYS),
            KeyDistributor::RandomNano => Keys::Random(KEYS),
        }
    }

    /// Returns the duration of the measurement.
    pub fn duration(&self) -> Duration {
        if self.phases.is_empty() {
            Duration::from_secs_f64(self.test_duration_minutes * 60.0)
        } else {
            self.phases().iter().map(|phase| phase.segment.duration).sum()
        }
    }

    /// Returns the phases, each with its rate.
    pub fn phases(&self) -> Vec<Phase> {
        phases::planned(&self.phases, self.producer_rate)
    }

    /// Returns the duration of the warm-up.
    pub fn warmup(&self) -> Duration {
        Duration::from_secs_f64(self.warmup_duration_minutes * 60.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "\
name: 1 topic / 16 partition / 1Kb

topics: 1
partitionsPerTopic: 16
keyDistributor: \"NO_KEY\"
messageSize: 1024
payloadFile: \"payload/payload-1Kb.data\"
subscriptionsPerTopic: 1
consumerPerSubscription: 2
producersPerTopic: 1
producerRate: 50000
consumerBacklogSizeGB: 0
testDurationMinutes: 15
";

    #[test]
    fn a_file_is_accepted_as_it_is() {
        let (workload, unknown_keys) = OmbWorkload::read(FILE, &[]).expect("a workload");
        assert!(unknown_keys.is_empty(), "{unknown_keys:?}");
        assert_eq!((workload.partitions_per_topic, workload.producer_rate), (16, 50_000.0));
        assert_eq!(workload.duration(), Duration::from_secs(900));
        assert_eq!(workload.warmup(), Duration::from_secs(60), "OpenMessaging's default");
        assert!(workload.is_read());
    }

    #[test]
    fn set_values_override_the_file() {
        let set =
            [("producerRate".into(), "100".into()), ("testDurationMinutes".into(), "0.5".into())];
        let (workload, _) = OmbWorkload::read(FILE, &set).expect("a workload");
        assert_eq!((workload.producer_rate, workload.test_duration_minutes), (100.0, 0.5));
        let unknown = OmbWorkload::read(FILE, &[("rate".into(), "1".into())]);
        assert!(unknown.is_err_and(|error| error.0.contains("--set rate")));
    }

    #[test]
    fn phases_start_where_the_previous_one_ends() {
        let phases = "phases:
  - { name: quiet, durationMinutes: 1, producerRate: 1000 }
  - { durationMinutes: 0.5, producerRate: 3000, isRamp: true }
  - { name: away, durationMinutes: 0.25, pausesConsumers: true }
";
        let (workload, _) = OmbWorkload::read(&format!("{FILE}{phases}"), &[]).expect("phases");
        assert_eq!(workload.duration(), Duration::from_secs(105));
        let actual = workload.phases().into_iter();
        let actual = actual.map(|p| (p.name, p.segment.from, p.segment.to, p.pauses_readers));
        let expected = [
            ("quiet".into(), 1000.0, 1000.0, false),
            ("2".into(), 1000.0, 3000.0, false),
            ("away".into(), 3000.0, 3000.0, true),
        ];
        assert_eq!(actual.collect::<Vec<_>>(), expected);
        for invalid in
            ["{ producerRate: 5 }", "{ durationMinutes: 1, producerRate: 0 }", "{ rate: 1 }"]
        {
            let file = format!("{FILE}phases:\n  - {invalid}\n");
            assert!(OmbWorkload::read(&file, &[]).is_err(), "{invalid}");
        }
    }

    #[test]
    fn unknown_keys_are_reported_and_invalid_values_rejected() {
        let (_, unknown_keys) =
            OmbWorkload::read(&format!("{FILE}producerStartRate: 10\n"), &[]).expect("x");
        assert_eq!(unknown_keys, ["producerStartRate"]);
        for (name, value) in [
            ("topics", "0"),
            ("producersPerTopic", "0"),
            ("randomBytesRatio", "2"),
            ("keyDistributor", "SOME"),
            ("messageSize", "many"),
            ("testDurationMinutes", "-1"),
        ] {
            let set = [(name.to_owned(), value.to_owned())];
            assert!(OmbWorkload::read(FILE, &set).is_err(), "{name}={value}");
        }
    }
}
