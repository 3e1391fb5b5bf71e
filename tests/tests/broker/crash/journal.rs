//! The write-ahead journal, as an operator sees it: after a crash, and after a clean shutdown.

use std::fs;
use std::ops::Range;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use client::admin::NewTopic;
use client::producer::Record;
use protocol::ids::{PartitionIndex, TimestampMs, TopicName};
use sapwood_tests::process::{CmdOutput, Sapwood, wait};
use sapwood_tests::test_client::TestClient;
use storage::journal::DIR_NAME;

const PARTITIONS: i32 = 20;

/// Returns a broker that was killed with one record in each partition.
async fn killed() -> (Sapwood, TopicName) {
    fill_and_kill(Sapwood::start().expect("a broker")).await
}

async fn fill_and_kill(mut broker: Sapwood) -> (Sapwood, TopicName) {
    let client = TestClient::to(broker.address());
    let topic = client.create(NewTopic::new("logs").partitions(PARTITIONS)).await.expect("a topic");
    let record = |index| Record::new(topic.clone(), "x").partition(PartitionIndex(index));
    client.write((0..PARTITIONS).map(record)).await.expect("the records are acknowledged");
    broker.kill();
    (broker, topic)
}

async fn assert_complete(broker: &Sapwood, topic: &TopicName) {
    let read = TestClient::to(broker.address()).read_all(topic, PARTITIONS).await;
    assert_eq!(read.expect("the topic is read").values().flatten().count(), PARTITIONS as usize);
}

#[tokio::test]
async fn offline_commands_know_of_the_journal_until_a_clean_shutdown_removes_it() {
    let (mut broker, topic) = killed().await;
    let dir = broker.properties().log_dir();
    let [data, config] =
        [&dir, &broker.properties().write().expect("the file")].map(|it| it.display().to_string());
    let run = |words: &[&str]| CmdOutput::by_sapwood(words).expect("it runs");
    let release =
        || run(&["server", "release", "--config", &config, "--kafka", "4.3", "--dry-run"]);
    let is_warned = || run(&["log", "verify", &data]).err.contains("only in its journal");
    let refusal = release();
    assert!(refusal.code == Some(1) && refusal.err.contains("in its journal"), "{refusal:?}");
    assert!(is_warned());

    broker.restart().expect("the broker recovers");
    assert_complete(&broker, &topic).await;
    TestClient::to(broker.address()).write([Record::new(topic, "y")]).await.expect("it is written");
    assert!(dir.join(DIR_NAME).exists() && !is_warned());
    broker.stop().expect("a clean shutdown");
    assert!(!dir.join(DIR_NAME).exists() && !is_warned());
    assert_eq!(release().code, Some(0));
}

#[tokio::test]
async fn a_single_broker_reports_a_missing_journal_and_serves_what_it_has() {
    let (mut broker, topic) = killed().await;
    fs::remove_dir_all(broker.properties().log_dir().join(DIR_NAME)).expect("the journal exists");
    broker.restart().expect("the broker starts");
    assert_complete(&broker, &topic).await;
    assert!(broker.child().output().contains("the journal is damaged"));
}

#[tokio::test]
async fn a_renamed_journal_is_refused_with_a_remedy() {
    let (mut broker, topic) = killed().await;
    let file = broker.properties().log_dir().join("meta.properties");
    let text = fs::read_to_string(&file).expect("the file");
    fs::write(&file, text.replace("1+journal", "1")).expect("the file");
    let refusal = format!("{:#}", broker.restart().expect_err("the broker refuses"));
    assert!(
        text.lines().filter(|it| it.contains("journal")).all(|it| refusal.contains(it)),
        "{refusal}"
    );
    fs::write(&file, text).expect("the file");
    broker.restart().expect("the broker starts");
    assert_complete(&broker, &topic).await;
}

/// Previously, the broker refused the copy, and its advice brought the old values back.
#[tokio::test]
async fn a_copy_over_an_earlier_copy_has_the_values_of_the_later_one() {
    let broker = Sapwood::start_with(|properties| {
        properties
            .set("log.cleaner.backoff.ms", "100")
            .set("log.cleaner.min.cleanable.ratio", "0.01");
    });
    let mut broker = broker.expect("a broker");
    let client = TestClient::to(broker.address());
    let topic = NewTopic::new("settings").partitions(1).config("cleanup.policy", "compact");
    let topic = client.create(topic.config("segment.ms", "600000")).await.expect("a topic");
    let write = async |value: &'static str, keys: Range<i32>, later_ms: i64| {
        let timestamp = Some(TimestampMs(wait::wall_ms() + later_ms));
        for key in keys {
            let record = Record::new(topic.clone(), value).key(key.to_string());
            client.write([Record { timestamp, ..record }]).await.expect("it is written");
        }
    };
    let values = async |broker: &Sapwood| {
        let read = TestClient::to(broker.address()).read_all(&topic, 1).await.expect("it is read");
        read.into_values().flatten().filter_map(|record| record.value).collect::<Vec<_>>()
    };
    let dir = broker.properties().log_dir();
    let copy = broker.properties().dir().join("copy");
    let cp =
        || Command::new("cp").arg("-a").arg(dir.join(".")).arg(&copy).status().expect("cp runs");
    write("old", 0..20, 0).await;
    cp();
    write("new", 0..20, 0).await;
    // A record with a much later timestamp begins a new segment.
    write("end", 20..21, 1_200_000).await;
    let is_compacted = async || values(&broker).await.len() == 21;
    wait::until_async("the compaction", Duration::from_secs(60), is_compacted)
        .await
        .expect("in time");
    let expected = values(&broker).await;
    broker.stop().expect("a clean shutdown");
    assert!(cp().success());

    broker.configure(|properties| _ = properties.set("log.dirs", &copy.display().to_string()));
    broker.restart().expect("the broker starts on the copy");
    assert_eq!(values(&broker).await, expected);
}

/// Returns a killed broker whose partitions were all moved from one log dir in `root` to the other,
/// and the segments whose records only the journal of the first one has.
async fn moved_after_a_crash(root: &Path) -> (Sapwood, TopicName, Vec<PathBuf>) {
    let [from, to] = ["a", "b"].map(|name| root.join(name));
    let broker = Sapwood::start_with(|properties| {
        properties.set("log.dirs", &format!("{},{}", from.display(), to.display()));
    });
    let (broker, topic) = fill_and_kill(broker.expect("a broker")).await;
    let mut segments = Vec::new();
    for name in (0..PARTITIONS).map(|index| format!("logs-{index}")) {
        // Only a checkpoint writes the epochs. Until then, a power cut may empty the segment.
        if from.join(&name).exists() && !from.join(&name).join("leader-epoch-checkpoint").exists() {
            fs::rename(from.join(&name), to.join(&name)).expect("the directory");
            let segment = to.join(&name).join("00000000000000000000.log");
            fs::write(&segment, "").expect("the segment");
            segments.push(segment);
        }
    }
    (broker, topic, segments)
}

#[tokio::test]
async fn partitions_that_are_moved_by_hand_after_a_crash_keep_their_records() {
    let root = tempfile::tempdir().expect("a directory");
    let (mut broker, topic, _) = moved_after_a_crash(root.path()).await;
    broker.restart().expect("the broker starts");
    assert_complete(&broker, &topic).await;
}

/// Regression: the journal was discarded, because the logs that needed it were in another log dir.
#[tokio::test]
async fn moved_partitions_keep_their_records_if_they_cannot_be_opened_at_first() {
    let root = tempfile::tempdir().expect("a directory");
    let (mut broker, topic, segments) = moved_after_a_crash(root.path()).await;
    // Unlike a missing permission, a dangling link also keeps root from opening a file.
    for segment in &segments {
        fs::remove_file(segment).expect("the segment");
        symlink(root.path().join("unmounted/segment"), segment).expect("the link");
    }
    broker.restart().expect("the broker starts");
    broker.stop().expect("a clean shutdown");

    for segment in &segments {
        fs::remove_file(segment).expect("the link");
        fs::write(segment, "").expect("the segment");
    }
    broker.restart().expect("the broker starts");
    assert_complete(&broker, &topic).await;
}
