//! Checks that we read what Kafka wrote, and that we write the same bytes. The samples are in
//! `golden`.

use std::time::Duration;

use protocol::ids::{LeaderEpoch, Offset, TimestampMs, TopicId};

use super::*;
use crate::group::ids::Generation;

const BROKER: &str = include_str!("golden/broker.txt");
const CONSUMER: &str = include_str!("golden/consumer.txt");
const LAYOUTS: &str = include_str!("golden/layouts.txt");

/// The records of a golden file, by name.
fn golden(file: &'static str) -> impl Iterator<Item = (&'static str, Encoded)> {
    let lines = file.lines().filter(|line| !line.starts_with('#'));
    lines.map(|line| {
        let mut fields = line.split(" | ");
        let mut field = || fields.next().expect("a line has three fields");
        let name = field();
        let key = field();
        let value = field();
        (name, Encoded { key: unhex(key), value: (value != "-").then(|| unhex(value)) })
    })
}

fn unhex(text: &str) -> Bytes {
    let byte = |at| u8::from_str_radix(&text[at..at + 2], 16).expect("hexadecimal");
    (0..text.len()).step_by(2).map(byte).collect()
}

fn decode(bytes: Encoded) -> Record {
    Record::decode(bytes.key, bytes.value).expect("Kafka wrote it").expect("a supported kind")
}

fn layout(name: &str) -> Encoded {
    golden(LAYOUTS).find(|(known, _)| *known == name).expect("a known name").1
}

fn committed_offset(layout_name: &str) -> CommittedOffset {
    match decode(layout(layout_name)) {
        Record::Offset { value: Some(value), .. } => value,
        other => panic!("{other:?}"),
    }
}

fn metadata(layout_name: &str) -> GroupMetadata {
    match decode(layout(layout_name)) {
        Record::Group { value: Some(value), .. } => value,
        other => panic!("{other:?}"),
    }
}

#[test]
fn records_of_a_kafka_broker_are_read_and_rewritten_byte_for_byte() {
    for (name, bytes) in golden(BROKER).chain(golden(CONSUMER)) {
        assert_eq!(decode(bytes.clone()).encode(), bytes, "{name}");
    }
}

#[test]
fn records_of_a_kafka_broker_have_the_expected_values() {
    let records: Vec<_> = golden(BROKER).map(|(_, bytes)| decode(bytes)).collect();
    let Record::Group { group, value: Some(stable) } = &records[1] else {
        panic!("{:?}", records[1])
    };
    assert_eq!((group.as_str(), stable.generation), ("logstash", Generation(1)));
    let member = stable.members.first().expect("one member");
    assert_eq!(member.instance_id.as_deref(), Some("shipper-1"));
    assert_eq!(Some(&member.member_id), stable.leader.as_ref());
    assert_eq!((&*member.client_id, &*member.client_host), ("logstash-0", "/127.0.0.1"));
    assert_eq!(member.session_timeout, Duration::from_secs(45));
    let Record::Offset { topic, value: Some(commit), .. } = &records[2] else {
        panic!("{:?}", records[2])
    };
    assert_eq!(
        (topic.as_str(), commit.offset, commit.leader_epoch),
        ("apache_logs", Offset(20), LeaderEpoch(0))
    );
    assert_eq!(commit.topic_id.to_string(), "ncY70lLSSj25S38zmlVKtw");
    let tombstones = records.iter().filter(|record| {
        matches!(record, Record::Offset { value: None, .. } | Record::Group { value: None, .. })
    });
    assert_eq!(tombstones.count(), 3);
}

#[test]
fn every_layout_of_an_offset_commit_is_read() {
    for number in 0..=4 {
        let commit = committed_offset(&format!("offset commit, layout {number}"));
        assert_eq!((commit.offset, &*commit.metadata), (Offset(42), "grüße"), "layout {number}");
        assert_eq!(commit.committed, TimestampMs(1_700_000_000_000), "layout {number}");
        let epoch = if number >= 3 { LeaderEpoch(7) } else { LeaderEpoch::NONE };
        assert_eq!(commit.leader_epoch, epoch, "layout {number}");
        let expires = if number == 1 { TimestampMs(1_700_000_005_000) } else { TimestampMs::NONE };
        assert_eq!(commit.expires, expires, "layout {number}");
        assert_eq!(commit.topic_id == TopicId::ZERO, number < 4, "layout {number}");
    }
}

#[test]
fn every_layout_of_group_metadata_is_read() {
    for number in 0..=4 {
        let group = metadata(&format!("group metadata, layout {number}"));
        assert_eq!((group.generation, group.leader.as_deref()), (Generation(3), Some("a-1")));
        let since = if number >= 2 { TimestampMs(1_700_000_000_000) } else { TimestampMs::NONE };
        assert_eq!(group.since, since, "layout {number}");
        let ids: Vec<_> = group.members.iter().map(|member| member.member_id.as_str()).collect();
        assert_eq!(ids, ["a-1", "b-2"]);
        let second = group.members.last().expect("two members");
        assert_eq!(second.instance_id.is_some(), number >= 3, "layout {number}");
        let wait = if number >= 1 { 300 } else { 45 };
        assert_eq!(second.rebalance_timeout, Duration::from_secs(wait), "layout {number}");
        assert_eq!((&second.subscription[..], &second.assignment[..]), (&[0, 1][..], &[2][..]));
    }
}

#[test]
fn records_are_encoded_as_by_kafka() {
    for name in [
        "offset commit, layout 1",
        "offset commit, layout 3",
        "offset commit, layout 4",
        "group metadata, layout 3",
    ] {
        assert_eq!(decode(layout(name)).encode(), layout(name), "{name}");
    }
}

#[test]
fn size_max_is_an_upper_bound() {
    for (name, bytes) in
        golden(LAYOUTS).chain(golden(BROKER)).filter(|(name, _)| !name.starts_with("consumer"))
    {
        let size = bytes.key.len() + bytes.value.as_ref().map_or(0, Bytes::len);
        assert!(decode(bytes).size_max() >= size + 20, "{name}");
    }
}

#[test]
fn the_oldest_key_of_an_offset_commit_is_read() {
    let mut bytes = layout("offset commit, layout 0");
    bytes.key = [&[0, 0], &bytes.key[2..]].concat().into();
    assert_eq!(decode(bytes), decode(layout("offset commit, layout 0")));
}

#[test]
fn records_of_unsupported_kinds_are_skipped() {
    // No release of Kafka has this kind.
    let key = Bytes::from_static(&[0, 99, 0, 1, b'g']);
    assert_eq!(Record::decode(key, None), Ok(None));
}

#[test]
fn an_unknown_version_is_an_error_that_names_it() {
    let mut bytes = layout("offset commit, layout 3");
    bytes.value = Some(Bytes::from_static(&[0, 9, 1, 2, 3]));
    let error = Record::decode(bytes.key, bytes.value).expect_err("version 9 is unknown");
    assert_eq!(error.to_string(), "the record's offset commit has version 9; supported: 0 to 4");
}

#[test]
fn a_truncated_or_corrupt_record_never_causes_a_panic() {
    for (name, bytes) in golden(LAYOUTS).chain(golden(BROKER)) {
        let Some(value) = bytes.value else { continue };
        let is_consumer_protocol = name.starts_with("consumer");
        for length in 0..value.len() {
            let result = Record::decode(bytes.key.clone(), Some(value.slice(..length)));
            assert!(is_consumer_protocol || result.is_err(), "{name} truncated to {length}");
        }
        for at in 0..value.len() {
            let mut corrupt = value.to_vec();
            corrupt[at] ^= 0x7f;
            let _ = Record::decode(bytes.key.clone(), Some(corrupt.into()));
        }
        for length in 0..bytes.key.len() {
            assert!(
                Record::decode(bytes.key.slice(..length), None).is_err() || is_consumer_protocol,
                "{name}'s key truncated to {length}"
            );
        }
    }
}

#[test]
fn a_member_of_the_consumer_protocol_is_read_as_kafka_wrote_it() {
    let entry = |name| match decode(golden(CONSUMER).find(|row| row.0 == name).expect("a name").1) {
        Record::Consumer { entry, .. } => *entry,
        other => panic!("{other:?}"),
    };
    let ConsumerEntry::Member(_, Some(member)) = entry("member") else { panic!("it is a member") };
    assert_eq!((member.rack.as_deref(), member.pattern.as_deref()), (Some("r"), Some("l.*")));
    let ConsumerEntry::Current(_, Some(current)) = entry("current") else { panic!("it exists") };
    assert_eq!((current.epoch, current.previous, current.state), (5, 4, MemberState::Revoking));
    assert_eq!(current.assigned.into_values().collect::<Vec<_>>(), [3, 5]);
}
