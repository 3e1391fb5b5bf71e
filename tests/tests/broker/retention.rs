//! Retention as clients see it: files are deleted, the start offset moves, and consumers begin
//! there.

use bytes::Bytes;
use client::admin::NewTopic;
use client::producer::Record;
use protocol::ids::{PartitionIndex, TimestampMs, TopicName, TopicPartition};
use sapwood_tests::process::{Cluster, Sapwood, wait};
use sapwood_tests::test_client::{TestClient, partition, partitions_of};
use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);
const DAY_MS: i64 = 86_400_000;
/// The smallest segment size that Kafka accepts for a topic.
const SEGMENT_BYTES: u64 = 1 << 20;
const RECORD_BYTES: usize = 10_000;
/// Enough records for six segments.
const SIX_SEGMENTS: usize = 6 * SEGMENT_BYTES as usize / RECORD_BYTES;

/// A broker that constantly looks for old segments, and a partition with small segments.
struct Fixture {
    broker: Sapwood,
    client: TestClient,
    partition: TopicPartition,
}

impl Fixture {
    async fn with(settings: &[(&str, &str)]) -> Self {
        let broker = Sapwood::start_with(|properties| {
            properties.set("log.retention.check.interval.ms", "100");
        })
        .expect("a broker");
        let client = TestClient::to(broker.address());
        let mut topic = NewTopic::new("kept").partitions(1);
        topic = topic.config("segment.bytes", SEGMENT_BYTES.to_string());
        topic = topic.config("file.delete.delay.ms", "200");
        for (key, value) in settings {
            topic = topic.config(*key, *value);
        }
        let name = client.create(topic).await.expect("the topic");
        Self { broker, client, partition: partition(&name, 0) }
    }

    async fn write(&self, count: usize, label: &str, timestamp: i64) {
        let record = |number| {
            record(&self.partition.topic, &format!("{label} {number}"))
                .timestamp(TimestampMs(timestamp))
        };
        let written = self.client.write((0..count).map(record)).await;
        assert_eq!(written.expect("the records are acknowledged").len(), count);
    }

    async fn extent(&self) -> (i64, i64) {
        self.client.offset_bounds(&self.partition).await.expect("the offset bounds")
    }

    /// Waits until the start and end offsets satisfy `is_reached`, and returns them.
    async fn await_start(&self, is_reached: impl Fn(i64, i64) -> bool) -> (i64, i64) {
        let started = wait::now();
        loop {
            let (start, end) = self.extent().await;
            if is_reached(start, end) {
                return (start, end);
            }
            assert!(started.elapsed() < LIMIT, "the log is still {start}..{end}");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// Reads all records from the beginning, and returns their offsets and their values without
    /// padding.
    async fn read(&self) -> Vec<(i64, String)> {
        let read = self.client.read_all(&self.partition.topic, 1).await.expect("the topic is read");
        let shown = |record: &client::consumer::Record| {
            let value = record.value.as_ref().expect("every record has a value");
            let text = String::from_utf8_lossy(value);
            (record.offset.get(), text.trim_end_matches('.').to_owned())
        };
        read[&self.partition].iter().map(shown).collect()
    }

    fn dir(&self) -> PathBuf {
        self.broker.properties().log_dir().join(self.partition.to_string())
    }

    /// Waits until the files of segments before the start offset are removed, including their
    /// indexes.
    fn await_files_from(&self, start: i64) {
        let gone = wait::until("old segments to be deleted", LIMIT, || {
            let files = fs::read_dir(self.dir()).expect("the partition's directory").flatten();
            let names: BTreeSet<String> =
                files.map(|file| file.file_name().to_string_lossy().into_owned()).collect();
            let is_old = |name: &String| {
                let base = name.get(..20).and_then(|digits| digits.parse::<i64>().ok());
                base.is_some_and(|base| base < start) && !name.ends_with(".snapshot")
            };
            (!names.iter().any(is_old)).then_some(names)
        });
        let names = gone.expect("old segments are deleted");
        let first = format!("{start:020}.log");
        assert!(names.contains(&first), "{first} is missing: {names:?}");
        assert!(!names.iter().any(|name| name.ends_with(".deleted")), "{names:?}");
    }
}

fn record(topic: &TopicName, label: &str) -> Record {
    Record::new(topic.clone(), Bytes::from(format!("{label:.<RECORD_BYTES$}")))
}

#[tokio::test]
async fn a_log_above_retention_bytes_loses_only_its_oldest_segments() {
    let mut kept = Fixture::with(&[("retention.bytes", "2097152")]).await;
    kept.write(SIX_SEGMENTS, "line", wait::wall_ms()).await;
    let max_bytes = 2 * SEGMENT_BYTES as i64 + SEGMENT_BYTES as i64;
    let fits = |start: i64, end: i64| (end - start) * (RECORD_BYTES as i64) < max_bytes;
    let (start, end) = kept.await_start(fits).await;
    assert_eq!(end, SIX_SEGMENTS as i64);
    let held = (end - start) * RECORD_BYTES as i64;
    assert!(held >= 1 << 21, "less than retention.bytes is left: {held}");
    kept.await_files_from(start);
    let expected: Vec<(i64, String)> =
        (start..end).map(|offset| (offset, format!("line {offset}"))).collect();
    assert_eq!(kept.read().await, expected);
    kept.broker.kill();
    kept.broker.restart().expect("the broker recovers");
    assert_eq!(kept.extent().await, (start, end), "deleted records must not reappear");
    assert_eq!(kept.read().await, expected);
}

#[tokio::test]
async fn segments_with_only_old_records_are_deleted() {
    let day = DAY_MS.to_string();
    let kept = Fixture::with(&[("retention.ms", &day)]).await;
    let now = wait::wall_ms();
    // A segment's age is that of its newest record, so a segment with both old and new records is
    // kept.
    kept.write(SIX_SEGMENTS, "old", now - 2 * DAY_MS).await;
    kept.write(20, "new", now).await;
    let newest = SIX_SEGMENTS as i64;
    let a_segment = SEGMENT_BYTES as i64 / RECORD_BYTES as i64;
    let (start, end) = kept.await_start(|start, _| start > newest - a_segment).await;
    assert!(start <= newest, "new records were deleted: the log starts at {start}");
    assert_eq!(end, newest + 20);
    kept.await_files_from(start);
    let read = kept.read().await;
    let new: Vec<&str> =
        read.iter().map(|(_, label)| label.as_str()).skip((newest - start) as usize).collect();
    assert_eq!(new, (0..20).map(|number| format!("new {number}")).collect::<Vec<_>>());
    assert_eq!(read.first().map(|(offset, _)| *offset), Some(start));
}

#[tokio::test]
async fn a_log_with_only_old_records_becomes_empty_and_keeps_its_end_offset() {
    let mut kept = Fixture::with(&[("retention.ms", "60000")]).await;
    kept.write(150, "old", wait::wall_ms() - DAY_MS).await;
    kept.await_start(|start, end| start == end && end == 150).await;
    kept.await_files_from(150);
    assert_eq!(kept.read().await, []);
    kept.write(3, "new", wait::wall_ms()).await;
    kept.broker.kill();
    kept.broker.restart().expect("the broker recovers");
    let new = (0..3).map(|number| (150 + number, format!("new {number}"))).collect::<Vec<_>>();
    assert_eq!(kept.read().await, new);
    assert_eq!(kept.extent().await, (150, 153));
}

/// Previously, `retention.bytes=0` deleted nothing: all records were in the newest segment, which
/// was kept whatever its size.
#[tokio::test]
async fn a_topic_with_retention_bytes_of_zero_becomes_empty() {
    let kept = Fixture::with(&[("retention.bytes", "0")]).await;
    kept.write(3, "line", wait::wall_ms()).await;
    kept.await_start(|start, end| start == end && end == 3).await;
    assert_eq!(kept.read().await, []);
}

/// Previously, a follower deleted records by its own settings and clock, and once it became the
/// leader, the other replicas deleted them too.
#[tokio::test]
async fn followers_delete_only_what_their_leader_deletes() {
    const EAGER: usize = 2;
    const PARTITIONS: i32 = 6;
    let cluster = Cluster::start_with(3, |id, properties| {
        properties.set("log.retention.check.interval.ms", "100");
        if id == EAGER {
            properties.set("log.retention.ms", "1000");
        }
    });
    let cluster = cluster.expect("three brokers");
    let client = TestClient::to(cluster.brokers[0].address());
    let topic = client.create(NewTopic::new("kept").partitions(PARTITIONS)).await.expect("kept");
    let old = TimestampMs(wait::wall_ms() - 60_000);
    let of_each = (0..PARTITIONS)
        .map(|at| record(&topic, "old").partition(PartitionIndex(at)).timestamp(old));
    client.write(of_each).await.expect("the records are acknowledged");

    let mut deleted = Vec::new();
    let mut kept = Vec::new();
    for partition in partitions_of(&topic, PARTITIONS) {
        let leader = client.cluster().leader_of(&partition).await.expect("it has a leader");
        let is_eager = usize::try_from(leader.get()) == Ok(EAGER);
        if is_eager { &mut deleted } else { &mut kept }.push(partition);
    }
    assert!(!deleted.is_empty() && !kept.is_empty(), "leaders must be spread over the brokers");
    let copies = |partition: &TopicPartition| {
        let has_record = |broker: &&Sapwood| {
            let dir = broker.properties().log_dir().join(partition.to_string());
            dir.join("00000000000000000000.log").exists()
        };
        cluster.brokers.iter().filter(has_record).count()
    };
    let all_deleted = || deleted.iter().all(|partition| copies(partition) == 0).then_some(());
    wait::until("all replicas to delete what their leader deletes", LIMIT, all_deleted)
        .expect("followers learn the log start offset");
    tokio::time::sleep(Duration::from_millis(500)).await;
    for partition in kept {
        assert_eq!(copies(&partition), 3, "{partition}");
    }
}
