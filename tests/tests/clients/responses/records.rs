//! The requests that write, read and delete records.

use bytes::Bytes;
use protocol::ApiKey;
use protocol::batch::{BatchBuilder, BatchOptions, Compression};
use protocol::ids::{Offset, TimestampMs};
use protocol::messages::*;
use uuid::Uuid;

use super::session::{Session, TIMEOUT_MS, text, topic, when};
use super::topics::{UNKNOWN_ID, create, creation};

/// A topic's name and id.
pub(crate) type Topic = (&'static str, Uuid);

const UNKNOWN: Topic = ("unknown", UNKNOWN_ID);
/// A message set in format v0, with the value `x`.
const MESSAGE_SET: &[u8] =
    b"\0\0\0\0\0\0\0\0\0\0\0\x0f\x35\xb4\x92\xf2\0\0\xff\xff\xff\xff\0\0\0\x01x";

pub(crate) fn all(session: &mut Session) {
    let records = ("records", create(session, "records"));
    session.prepare(9, &produce(9, records, batch(BatchOptions::default())));
    write(session, records);
    read(session, records);
    read_zstd(session);
    offsets(session);
    session.every("", |_| {
        use describe_log_dirs_request::DescribableLogDirTopic;
        let one = new!(DescribableLogDirTopic { topic: topic("records"), partitions: vec![0, 1] });
        new!(DescribeLogDirsRequest { topics: Some(vec![one]) })
    });
    for (case, offset) in [("", 1), ("out of range", 1000)] {
        session.every(case, |_| {
            use delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
            let partitions = vec![new!(DeleteRecordsPartition { offset })];
            let topics = vec![new!(DeleteRecordsTopic { name: topic("records"), partitions })];
            new!(DeleteRecordsRequest { topics, timeout_ms: TIMEOUT_MS })
        });
    }
}

pub(crate) fn batch(options: BatchOptions) -> Bytes {
    let mut batch = BatchBuilder::new(options);
    batch.append(TimestampMs(1000), Some(b"key"), Some(b"value"), &[]);
    batch.build(Offset::ZERO).expect("a batch").into_bytes()
}

pub(crate) fn produce(version: i16, (name, id): Topic, records: Bytes) -> ProduceRequest {
    let records = Some(if version >= 3 { records } else { Bytes::from_static(MESSAGE_SET) });
    let one = new!(produce_request::TopicProduceData {
        name: when(version < 13, topic(name)),
        topic_id: when(version >= 13, id),
        partition_data: vec![new!(produce_request::PartitionProduceData { records })],
    });
    new!(ProduceRequest { acks: -1, timeout_ms: TIMEOUT_MS, topic_data: vec![one] })
}

pub(crate) fn fetch(version: i16, (name, id): Topic, fetch_offset: i64) -> FetchRequest {
    let partition = new!(fetch_request::FetchPartition { fetch_offset, partition_max_bytes: 9999 });
    let one = new!(fetch_request::FetchTopic {
        topic: when(version < 13, topic(name)),
        topic_id: when(version >= 13, id),
        partitions: vec![partition],
    });
    new!(FetchRequest { topics: vec![one] })
}

fn write(session: &mut Session, records: Topic) {
    let plain = batch(BatchOptions::default());
    session.every("", |version| produce(version, records, plain.clone()));
    session.every("unknown topic", |version| produce(version, UNKNOWN, plain.clone()));
    session.every("illegal acks", |version| produce(version, records, plain.clone()).with_acks(2));
    let other = ("other", create(session, "other"));
    let zstd = batch(BatchOptions { compression: Compression::Zstd, ..BatchOptions::default() });
    session.every("zstd", |version| produce(version, other, zstd.clone()));
    let mut future = BatchBuilder::new(BatchOptions::default());
    future.append(TimestampMs(1 << 60), None, None, &[]);
    let future = future.build(Offset::ZERO).expect("a batch").into_bytes();
    session.every("invalid record", |version| produce(version, other, future.clone()));
}

fn read(session: &mut Session, records: Topic) {
    for version in session.versions(ApiKey::Fetch) {
        let mut response = session.prepare(version, &fetch(version, records, 0));
        if let (..4, Some(set)) = (version, &mut response.responses[0].partitions[0].records) {
            set.truncate(without_padding(set));
        }
        session.record(ApiKey::Fetch, "", version, &response);
    }
    session.every("no records", |version| {
        let mut request = fetch(version, records, 0);
        request.topics[0].partitions[0].partition = 1;
        request.with_isolation_level(when(version >= 4, 1))
    });
    session.every("out of range", |version| fetch(version, records, 1000));
    session.every("unknown topic", |version| fetch(version, UNKNOWN, 0));
    for version in session.versions(ApiKey::Fetch).filter(|version| *version >= 7) {
        let first = fetch(version, records, 0).with_session_epoch(0);
        let session_id = session.check("new session", version, &first).session_id;
        let next = new!(FetchRequest { session_id, session_epoch: 1 });
        session.check("in a session", version, &next);
        session.check("wrong session epoch", version, &next);
        let other = if version >= 13 { 12 } else { 13 };
        let session_id =
            session.prepare(other, &fetch(other, records, 0).with_session_epoch(0)).session_id;
        session.check("session of another version", version, &next.with_session_id(session_id));
        let mut ahead = fetch(version, records, 0);
        ahead.topics[0].partitions[0].current_leader_epoch = if version >= 9 { 7 } else { -1 };
        session.check("unknown leader epoch", version, &ahead);
    }
}

/// Returns the length of the complete messages. Kafka pads a converted message set with a partial
/// message, which consumers ignore.
fn without_padding(set: &[u8]) -> usize {
    let size = set.get(8..12).map(|size| size.try_into().expect("four bytes"));
    let end = size.map(|size| 12 + u32::from_be_bytes(size) as usize);
    end.and_then(|end| Some(end + without_padding(set.get(end..)?))).unwrap_or(0)
}

/// Consumers support zstd since version 10 (KIP-110).
fn read_zstd(session: &mut Session) {
    let mut request = creation("zstd");
    let name = text("compression.type");
    let value = Some(text("zstd"));
    request.topics[0]
        .configs
        .push(new!(create_topics_request::CreatableTopicConfig { name, value }));
    let zstd = ("zstd", session.prepare(7, &request).topics[0].topic_id);
    session.settle();
    session.every("zstd", |version| fetch(version, zstd, 0));
}

fn offsets(session: &mut Session) {
    // Versions that predate a special timestamp get it too.
    let times =
        [("", -1), ("earliest", -2), ("newest", -3), ("earliest local", -4), ("tiered", -5)];
    let more = [("pending upload", -6), ("by time", 500), ("after the end", 1 << 60)];
    let list = |version, name, timestamp| {
        use list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
        // In version 0, this field holds the maximum number of offsets.
        let current_leader_epoch = if version == 0 { 1 } else { -1 };
        let partitions = vec![new!(ListOffsetsPartition { timestamp, current_leader_epoch })];
        let topics = vec![new!(ListOffsetsTopic { name: topic(name), partitions })];
        new!(ListOffsetsRequest { replica_id: BrokerId(-1), topics })
    };
    for (case, timestamp) in times.into_iter().chain(more) {
        session.every(case, |version| list(version, "records", timestamp));
    }
    session.every("unknown topic", |version| list(version, "unknown", -1));
    let cases =
        [("", "records", 0), ("later epoch", "records", 7), ("unknown topic", "unknown", 0)];
    for (case, name, leader_epoch) in cases {
        session.every(case, |_| {
            use offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
            let partitions = vec![new!(OffsetForLeaderPartition { leader_epoch })];
            let topics = vec![new!(OffsetForLeaderTopic { topic: topic(name), partitions })];
            new!(OffsetForLeaderEpochRequest { topics })
        });
    }
}
