//! Tests the guarantees of records and images.

use proptest::prelude::*;
use protocol::ids::{LeaderEpoch, NodeId, PartitionIndex, ProducerId};

use super::codec::CodecError;
use super::samples::*;
use super::*;

fn encoded(records: &[Record]) -> Vec<u8> {
    let mut out = Vec::new();
    framing::encode(records, MetadataVersion::SECURITY, &mut out);
    out
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[test]
fn a_reassignment_is_written_at_the_end_of_a_record() {
    let reassignment = Reassignment { adding: [NodeId(3)].into(), removing: [NodeId(1)].into() };
    let record = PartitionChangeRecord {
        topic_id: id(1),
        partition: PartitionIndex(0),
        replicas: None,
        isr: None,
        leader: None,
        partition_epoch: 6,
        eligible: None,
        reassignment,
    };
    let written = encoded(&[record.clone().into()]);
    assert!(hex(&written).ends_with("000000060001000000030100000001"), "{}", hex(&written));
    assert_eq!(framing::decode(&written), Ok(vec![record.into()]));
}

/// Everything that a release has written must remain readable. From the first release on, lines may
/// be added here, but never changed.
#[test]
fn the_encoding_of_every_record_is_stable() {
    let id1 = "00000000000000000000000000000001";
    let golden = [
        "0401000163".to_owned(),
        "06020001660003".to_owned(),
        format!("140300{id1}0174"),
        format!("320500{id1}000000000200000001000000020100000001010000000100000004 00000005 00"),
        format!("280600{id1}00000000000101000000020100000000050000000 6 00"),
        "0a070002017401 6b010176".to_owned(),
        "400800000000010000000000000007000000000000000000000000000000080100000000000000000000000000000009 0105504c41494e01682384000001017201"
            .to_owned(),
        "110900000000010000000000000007 000101".to_owned(),
        "060a0000000001".to_owned(),
        "0a0b000000000000000009".to_owned(),
        "0a0c0000000000000003e8".to_owned(),
        "100d00 0175 02 01 0101 00001000 0102 0103".to_owned(),
        "120e00 02 04 0174 06557365723a75 012a 03 03 01".to_owned(),
        "130f00 00 01 01 0175 01 00 01 01 4090000000000000".to_owned(),
        "241000 0174 01 016f 0172 01 016e 0000000000000001 0000000000000002 0000000000000003".to_owned(),
        format!("120400{id1}"),
    ];
    let golden = golden.map(|line| line.replace(' ', ""));
    let written = one_of_each().into_iter().map(|record| hex(&encoded(&[record])));
    assert_eq!(written.collect::<Vec<_>>(), golden);
    assert_eq!(framing::decode(&encoded(&one_of_each())), Ok(one_of_each()));
}

#[test]
fn the_encoding_of_link_records_is_stable() {
    use protocol::link::{LinkSetting, LinkSpec, LinkState};

    let spec = LinkSpec {
        name: "l".into(),
        bootstrap: "b".into(),
        settings: vec![LinkSetting { key: "k".into(), value: "v".into() }],
        topics: vec!["t".into()],
        skip_quotas: true,
        replication_factor: Some(3),
        ..LinkSpec::default()
    };
    let link = Link { spec, source_cluster_id: "c".into() };
    let topic = LinkedTopic {
        link: "l".into(),
        source_id: id(1),
        state: LinkState::Switched,
        since: protocol::ids::TimestampMs(4),
        switch_offsets: vec![protocol::ids::Offset(5)],
        stopped: None,
    };
    let item = LinkedItem::Quota((QuotaEntity::Topic(EntityName::Default), QuotaKey::Produced));
    let records: [Record; 3] = [
        LinkRecord { name: "l".into(), link: Some(link.into()) }.into(),
        LinkedTopicRecord { topic_id: id(1), topic }.into(),
        LinkedItemRecord { item, link: Some("l".into()) }.into(),
    ];
    let id1 = "00000000000000000000000000000001";
    let golden = [
        "1d1100 016c 01 016c 0162 01016b0176 010174 00 00 00 00 01 010003 00 00 0163".to_owned(),
        format!("371200 {id1} 016c {id1} 01 0000000000000004 01 0000000000000005 00"),
        "091300 01 02 00 01 01016c".to_owned(),
    ];
    let written = records.clone().map(|record| hex(&encoded(&[record])));
    assert_eq!(written, golden.map(|line| line.replace(' ', "")));
    assert_eq!(framing::decode(&encoded(&records)), Ok(records.to_vec()));
}

#[test]
fn the_encoding_of_trash_records_is_stable() {
    use protocol::ids::{LeaderEpoch, NodeId, PartitionIndex, ProducerId, TimestampMs, TopicName};

    let deleted_at = TimestampMs(2);
    let restored_at = TimestampMs(3);
    let name = TopicName::new("t").expect("a name");
    let restored = Restored { former_name: name.clone(), partitions: 4, deleted_at, restored_at };
    let state = TrashState {
        deleted_by: "u".into(),
        corrected_deleted_at: None,
        dropped: vec![NodeId(5)],
        names: vec![name.clone()],
        epoch: LeaderEpoch(7),
        finished_epoch: LeaderEpoch(6),
        is_retention_paused: true,
    };
    let producer = ProducerId(8);
    let partitions = vec![PartitionIndex(1)];
    let marker = MissedMarker { producer, epoch: 9, bumps_epoch: true, commits: false, partitions };
    let records: [Record; 6] = [
        TrashTopicRecord { id: id(1), deleted_at }.into(),
        RestoreTopicRecord { id: id(1), name, restored_at }.into(),
        RestoredTopicRecord { id: id(1), restored }.into(),
        TrashStateRecord { id: id(1), state }.into(),
        MissedMarkerRecord { id: id(1), epoch: LeaderEpoch(7), marker }.into(),
        PurgedTopicRecord { number: 2, id: id(1) }.into(),
    ];
    let id1 = "00000000000000000000000000000001";
    let golden = [
        format!("1a1400 {id1} 0000000000000002"),
        format!("1c1500 {id1} 0174 0000000000000003"),
        format!("281600 {id1} 0174 00000004 0000000000000002 0000000000000003"),
        format!("261700 {id1} 0175 00 0100000005 010174 00000007 00000006 01"),
        format!("271800 {id1} 00000007 0000000000000008 0009 01 00 0100000001"),
        format!("1a1900 0000000000000002 {id1}"),
    ];
    assert_eq!(
        records.clone().map(|record| hex(&encoded(&[record]))),
        golden.map(|line| line.replace(' ', ""))
    );
    assert_eq!(framing::decode(&encoded(&records)), Ok(records.to_vec()));
}

#[test]
fn the_encoding_of_remote_records_is_stable() {
    use protocol::ids::{Offset, TimestampMs};
    use storage::remote::{EpochRange, EpochRangeId, Generation, RemoteUpdate};

    let epoch_range_id = EpochRangeId { epoch: LeaderEpoch(4), number: 5 };
    let epoch_range = EpochRange { id: epoch_range_id, first: Offset(6), end: Offset(7) };
    let generation = Some(Generation { number: 9, bytes: 10 });
    let update = Some(RemoteUpdate {
        start: Offset(3),
        epoch_range: Some((epoch_range, LeaderEpoch(8))),
        generation,
    });
    let topic_id = id(1);
    let partition = PartitionIndex(2);
    let remote_segments = DamagedItem::RemoteSegments(RemoteOffsetRange {
        partition: (topic_id, partition),
        epoch_range,
    });
    let records: [Record; 5] = [
        RemoteLogRecord { topic_id, partition, update }.into(),
        RemoteLogRecord { topic_id, partition, update: None }.into(),
        BackupRecord { series: id(1).0, backup_generation: 2, time: TimestampMs(3) }.into(),
        DamageRecord { item: remote_segments, is_damaged: true }.into(),
        DamageRecord { item: DamagedItem::Object("k".to_owned()), is_damaged: false }.into(),
    ];
    let id1 = "00000000000000000000000000000001";
    let epoch_range = "00000004 0000000000000005 0000000000000006 0000000000000007 00000008";
    let golden = [
        format!(
            "4d1a00 {id1} 00000002 01 0000000000000003 01 {epoch_range} 01 00000009 000000000000000a"
        ),
        format!("171a00 {id1} 00000002 00"),
        format!("221b00 {id1} 0000000000000002 0000000000000003"),
        format!(
            "341d00 00 {id1} 00000002 00000004 0000000000000005 0000000000000006 0000000000000007 01"
        ),
        "061d00 01 016b 00".to_owned(),
    ];
    let written = records.clone().map(|record| hex(&encoded(&[record])));
    assert_eq!(written, golden.map(|line| line.replace(' ', "")));
    assert_eq!(framing::decode(&encoded(&records)), Ok(records.to_vec()));
}

#[test]
fn the_encoding_of_a_handover_is_stable() {
    let record = Record::Handover(HandoverRecord {
        topic_id: id(1),
        partition: PartitionIndex(2),
        partition_epoch: 3,
        successor: Some(NodeId(4)),
    });
    let golden = "1f1c00 00000000000000000000000000000001 00000002 00000003 01 00000004";
    let bytes = encoded(std::slice::from_ref(&record));
    assert_eq!(hex(&bytes), golden.replace(' ', ""));
    assert_eq!(framing::decode(&bytes), Ok(vec![record]));
}

#[test]
fn records_of_a_newer_release_are_rejected_by_name() {
    let unknown_kind = [3, 200, 0, 1];
    assert_eq!(
        framing::decode(&unknown_kind),
        Err(CodecError::UnknownKind { kind: 200, version: 0 })
    );
    let mut newer = encoded(&one_of_each()[2..3]);
    newer[2] = 9;
    let refused = framing::decode(&newer).expect_err("version 9 is unknown");
    assert_eq!(refused, CodecError::UnknownVersion { what: "Topic", version: 9, known: 0 });
    assert_eq!(
        refused.to_string(),
        "Topic has version 9, but this release supports up to 0: it comes from a newer release. Run that release or a later one"
    );
}

#[test]
fn a_record_with_trailing_bytes_is_rejected() {
    let mut bytes = encoded(&[ProducerIdsRecord { next: ProducerId(1) }.into()]);
    bytes[0] += 1;
    bytes.push(0);
    assert_eq!(framing::decode(&bytes), Err(CodecError::Trailing { kind: 12, left: 1 }));
}

#[test]
fn a_corrupt_count_does_not_allocate_memory() {
    let mut bytes = encoded(&one_of_each()[3..4]);
    // The number of replicas, after length, kind, version, id and partition.
    bytes[23] = 0x7f;
    assert!(matches!(framing::decode(&bytes), Err(CodecError::Truncated { .. })));
    let length_of_an_exabyte = [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f];
    assert!(matches!(framing::decode(&length_of_an_exabyte), Err(CodecError::Truncated { .. })));
}

proptest! {
    #[test]
    fn decoding_arbitrary_bytes_never_panics(
        bytes in prop::collection::vec(any::<u8>(), 0..200),
        at in any::<prop::sample::Index>(),
        with in any::<u8>(),
    ) {
        let _ = framing::decode(&bytes);
        let mut mutated = encoded(&one_of_each());
        let at = at.index(mutated.len());
        mutated[at] = with;
        let _ = framing::decode(&mutated);
        let _ = framing::decode(&mutated[..at]);
    }
}

fn with_topics(count: u128) -> Image {
    let mut records = Vec::new();
    for number in 0..count {
        records.push(TopicRecord { id: id(number + 1), name: name(&format!("t{number}")) }.into());
        for partition in (0..2).map(PartitionIndex) {
            let replicas = [NodeId(1)];
            let record = PartitionRecord::new(id(number + 1), partition, &replicas, &replicas);
            records.push(record.into());
        }
    }
    Image::default().apply(&records)
}

#[test]
fn a_shared_image_does_not_change() {
    let before = with_topics(3);
    let kept = before.clone();
    let after = before.apply(&[RemoveTopicRecord { id: id(2) }.into()]);
    assert_eq!(before, kept);
    assert_eq!((before.topics().len(), after.topics().len()), (3, 2));
    assert_eq!((before.topics().partition_count(), after.topics().partition_count()), (6, 4));
    assert!(after.topics().by_id(id(2)).is_none() && after.topic("t1").is_none());
}

#[test]
fn removing_a_topic_removes_its_configuration() {
    let resource = ConfigResource::topic(&name("t1"));
    let set = ConfigRecord { resource: resource.clone(), key: "k".into(), value: Some("v".into()) };
    let image = with_topics(3).apply(&[set.into()]);
    assert_eq!(image.configs().value(&resource, "k").map(|value| &**value), Some("v"));
    let image = image.apply(&[RemoveTopicRecord { id: id(2) }.into()]);
    assert_eq!(image.configs().of(&resource), None);
}

#[test]
fn a_change_for_an_earlier_broker_epoch_has_no_effect() {
    let image = Image::default().apply(&one_of_each()[6..7]);
    let stale = BrokerChangeRecord {
        id: NodeId(1),
        epoch: 6,
        fenced: false,
        shutting_down: false,
        read_only: false,
    };
    assert_eq!(image.apply(&[stale.into()]), image);
}

#[test]
fn a_snapshot_remembers_the_epochs_of_removed_brokers() {
    let image = Image::default().apply(&one_of_each()[6..7]);
    let image = image.apply(&[RemoveBrokerRecord { id: NodeId(1) }.into()]);
    let rebuilt = Image::default().apply(&image.to_records());
    assert_eq!(rebuilt.brokers().last_epoch(), 7);
    assert_eq!(rebuilt, image);
}

#[test]
fn a_snapshot_has_one_record_per_item() {
    let image = with_topics(3);
    // Three topics with two partitions each, and nothing else.
    assert_eq!(image.to_records().len(), 3 + 6);
    let more = [lead(1, Some(NodeId(1)), 1), lead(1, None, 2), lead(1, Some(NodeId(1)), 3)];
    assert_eq!(image.apply(&more).to_records().len(), 3 + 6);
}

fn lead(number: u128, leader: Option<NodeId>, epoch: i32) -> Record {
    let record = PartitionChangeRecord {
        topic_id: id(number),
        partition: PartitionIndex(1),
        replicas: None,
        isr: None,
        leader: Some(LeaderChange { leader, epoch: LeaderEpoch(epoch) }),
        partition_epoch: epoch,
        eligible: None,
        reassignment: Reassignment::none(),
    };
    record.into()
}

#[test]
fn a_diff_contains_exactly_what_was_added_removed_and_changed() {
    let old = with_topics(1_000);
    assert!(Diff::between(&old, &old.clone()).is_empty());
    let new = old.apply(&[
        RemoveTopicRecord { id: id(5) }.into(),
        TopicRecord { id: id(5_000), name: name("t4") }.into(),
        RemoveTopicRecord { id: id(6) }.into(),
        TopicRecord { id: id(6_000), name: name("fresh") }.into(),
        lead(7, None, 1),
        ConfigRecord {
            resource: ConfigResource::all_brokers(),
            key: "k".into(),
            value: Some("v".into()),
        }
        .into(),
        FeatureRecord { name: "f".into(), level: 1 }.into(),
    ]);
    let diff = Diff::between(&old, &new);
    let expected = [
        TopicDiff::Added { name: name("fresh"), id: id(6_000) },
        TopicDiff::Removed { name: name("t4"), id: id(5) },
        TopicDiff::Added { name: name("t4"), id: id(5_000) },
        TopicDiff::Removed { name: name("t5"), id: id(6) },
        TopicDiff::Changed { name: name("t6"), id: id(7), partitions: vec![PartitionIndex(1)] },
    ];
    assert_eq!(diff.topics, expected);
    assert_eq!(diff.configs, [ConfigResource::all_brokers()]);
    assert!(diff.features && diff.brokers.is_empty());
    assert_eq!(Diff::between(&new, &new.apply(&[])), Diff::default());
}
