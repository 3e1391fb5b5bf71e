//! The tools of Kafka's own system tests, which `sapwood bench` replaces.
//!
//! They keep their links, so that a caller learns which command to use instead.

use std::process::ExitCode;

/// A script that only names its replacement.
pub(super) struct Replaced {
    /// The name without the file extension.
    pub(super) name: &'static str,
    /// The class name for `kafka-run-class`.
    pub(super) class: &'static str,
    replacement: &'static str,
}

pub(super) const REPLACED: &[Replaced] = &[
    Replaced {
        name: "kafka-verifiable-producer",
        class: "org.apache.kafka.tools.VerifiableProducer",
        replacement: "sapwood bench produce -t TOPIC --verify",
    },
    Replaced {
        name: "kafka-verifiable-consumer",
        class: "org.apache.kafka.tools.VerifiableConsumer",
        replacement: "sapwood bench consume -t TOPIC --verify",
    },
    Replaced {
        name: "kafka-e2e-latency",
        class: "org.apache.kafka.tools.EndToEndLatency",
        replacement: "sapwood bench e2e -t TOPIC",
    },
    Replaced {
        name: "kafka-share-consumer-perf-test",
        class: "org.apache.kafka.tools.ShareConsumerPerformance",
        replacement: "sapwood bench queue -t TOPIC",
    },
];

impl Replaced {
    /// Prints the command to use instead, and fails.
    pub(super) fn refuse(&self) -> ExitCode {
        eprintln!("error: Sapwood does not implement {}.sh", self.name);
        eprintln!("  try: {}", self.replacement);
        ExitCode::FAILURE
    }
}
