//! A migration from Apache Kafka under heavy load. Run it with `--nocapture` to see its
//! measurements.

use std::process::Command;

use sapwood_tests::peers::{CONFLUENT_KAFKA, KafkaCluster, Peer};
use sapwood_tests::process::{Child, Cluster, run_checked, wait};
use tempfile::TempDir;

use super::migration::{LIMIT, Migration, TOPIC, json};

/// The records per second. Each has 100 bytes.
const RATE: u64 = 20_000;

#[test]
#[ignore = "slow: starts Apache Kafka"]
fn every_record_of_a_fast_producer_is_stored_once_at_its_offset() {
    let kafka = KafkaCluster::start("4.3.1", 1).expect("Apache Kafka");
    let migration = Migration::between(kafka, Cluster::start(1).expect("Sapwood"));
    let mut writer = Writer::start(&migration.source, 0);
    writer.write_for_seconds(4);
    let started = wait::now();
    migration.link(&format!("--source {}", migration.source));
    let lag = || json(&migration.target, "link describe kafka")?["lag"].as_u64();
    wait::until_slowly("a small lag", LIMIT, || lag().filter(|lag| *lag < RATE)).expect("in time");
    println!("catching up took {:?}", wait::now() - started);
    writer.write_for_seconds(2);
    let copied = writer.stop();
    migration.switch("switch");

    let mut writer = Writer::start(&migration.target, copied);
    writer.write_for_seconds(2);
    let count = writer.stop();
    for (bootstrap, count) in [(&migration.source, copied), (&migration.target, count)] {
        run_checked("the check", &mut steady("check", bootstrap, &[count]), LIMIT)
            .expect(bootstrap);
    }
    println!("{copied} of {count} records were copied");
}

/// An idempotent producer, which checks the offset of each acknowledged record.
struct Writer {
    child: Child,
    _dir: TempDir,
}

impl Writer {
    /// Starts writing to a topic that has `first` records.
    fn start(bootstrap: &str, first: u64) -> Self {
        let dir = TempDir::new().expect("a directory");
        let mut command = steady("write", bootstrap, &[first, RATE]);
        let child = Child::start("the producer", &mut command, &dir.path().join("log"));
        Self { child: child.expect("librdkafka"), _dir: dir }
    }

    /// Waits until this duration's worth of further records has been acknowledged.
    fn write_for_seconds(&mut self, seconds: u64) {
        let mut goal = None;
        let written = wait::until_slowly("more records", LIMIT, || {
            assert!(self.child.ended().is_none(), "{}", self.child.output_tail());
            let count = self.acknowledged()?;
            (count >= *goal.get_or_insert(count + seconds * RATE)).then_some(())
        });
        assert!(written.is_ok(), "{}", self.child.output_tail());
    }

    /// Stops the producer, and returns the number of records in the topic.
    fn stop(mut self) -> u64 {
        let status = self.child.stop(LIMIT).expect("the producer stops");
        assert!(status.success(), "{}", self.child.output_tail());
        println!("{}", self.child.output().lines().last().unwrap_or_default());
        self.acknowledged().expect("a count")
    }

    fn acknowledged(&self) -> Option<u64> {
        let output = self.child.output();
        let mut lines = output.split_inclusive('\n').rev();
        lines.find_map(|line| line.strip_prefix("acknowledged ")?.strip_suffix('\n')?.parse().ok())
    }
}

fn steady(verb: &str, bootstrap: &str, numbers: &[u64]) -> Command {
    let peer = Peer::python("confluent-kafka", "steady.py", &[CONFLUENT_KAFKA]);
    let mut command = peer.expect("librdkafka").into_command();
    command.args([verb, bootstrap, TOPIC]).args(numbers.iter().map(u64::to_string));
    command
}
