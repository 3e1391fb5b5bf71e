use protocol::ids::{NodeId, ProducerId, TimestampMs};
use storage::remote::{EpochRange, EpochRangeId, RemoteUpdate};
use uuid::Uuid;

use super::*;
use crate::metadata::{
    ClusterRecord, FeatureRecord, METADATA_VERSION, MissedMarker, MissedMarkerRecord,
    PartitionRecord, RemoteLogRecord, TopicRecord, TrashState, TrashStateRecord, samples,
};

const LOGS: (TopicId, PartitionIndex) = (TopicId(Uuid::from_u128(1)), PartitionIndex(0));
const EPOCH: LeaderEpoch = LeaderEpoch(0);
const NODE: NodeId = NodeId(3);
const SERIES: Uuid = Uuid::from_u128(9);

/// Every later release must read these bytes.
const GOLDEN: &str = "\
    5357423123d07ceb0001000000000000000000000000000000010000000000000000010000000000000028010000\
    000000000000000000ff000000000000000a000000000000005a0000000000000000000000005a00000000000000\
    6301000000000000000000000000000000090000000300000000000000050001125f5f636f6e73756d65725f6f66\
    6673657473000000000000000001016b017601000000000000000000000000000000090000000300000000000000\
    0600000046000000000000005000000009010000000000000007ffffffffffffffff00010401000163";

fn name(topic: &str) -> TopicName {
    TopicName::new(topic).expect("a valid name")
}

/// Returns a remote log with remote segments up to offset 90.
fn remote_segments_from(start: i64) -> RemoteUpdate {
    let epoch_range = EpochRange {
        id: EpochRangeId { epoch: EPOCH, number: 255 },
        first: Offset(10),
        end: Offset(90),
    };
    RemoteUpdate {
        epoch_range: Some((epoch_range, EPOCH)),
        ..RemoteUpdate::start_at(Offset(start))
    }
}

fn image(start: i64) -> Image {
    let (topic_id, partition) = LOGS;
    let mut records = Vec::new();
    for (id, topic) in
        (1..).zip(["logs", TopicName::CONSUMER_OFFSETS, TopicName::TRANSACTION_STATE])
    {
        let id = TopicId(Uuid::from_u128(id));
        records.push(TopicRecord { id, name: name(topic) }.into());
        records.push(PartitionRecord::new(id, partition, &[NODE], &[NODE]).into());
    }
    records.push(
        RemoteLogRecord { topic_id, partition, update: Some(remote_segments_from(start)) }.into(),
    );
    Image::default().apply(&records)
}

fn report() -> BrokerReport {
    let mut remote = RemoteLog::default();
    remote.apply(&remote_segments_from(40));
    let log = LogBackup {
        end: Offset(99),
        slice_sequence: Some(SliceSequence { series: SERIES, node: NODE, number: 5 }),
        ..LogBackup::of_remote_segments(
            (LOGS, EPOCH),
            Some(&remote),
            Offset::ZERO,
            Coverage::Complete,
        )
    };
    let coordinator = CoordinatorBackup {
        topic: name(TopicName::CONSUMER_OFFSETS),
        partition: PartitionIndex(0),
        leader_epoch: EPOCH,
        records: vec![CoordinatorRecord { key: "k".into(), value: "v".into() }],
    };
    BrokerReport {
        logs: vec![log],
        coordinators: vec![coordinator],
        idle_txn_coordinators: vec![(PartitionIndex(0), EPOCH)],
        awaiting_markers: Vec::new(),
        incremental_segments: vec![IncrementalSegmentName {
            series: SERIES,
            node: NODE,
            number: 6,
            directory_bytes: 70,
            bytes: 80,
            crc: 9,
        }],
    }
}

fn backup() -> Backup {
    let BrokerReport { logs, coordinators, incremental_segments, .. } = report();
    Backup {
        records: vec![ClusterRecord { cluster_id: "c".into() }.into()],
        logs,
        coordinators,
        incremental_segments,
        defaults: Some(RetentionDefaults { ms: 7, bytes: -1, compacts: false, deletes: true }),
    }
}

#[test]
fn the_layout_of_a_backup_does_not_change() {
    let bytes = backup().encode();
    assert_eq!(format!("{bytes:x}"), GOLDEN);
    assert_eq!(Backup::decode(&bytes), Ok(backup()));
}

#[test]
fn a_backup_that_is_truncated_or_damaged_anywhere_is_refused() {
    let bytes = backup().encode();
    for at in 0..bytes.len() {
        let mut damaged = bytes.to_vec();
        damaged[at] ^= 1;
        assert!(Backup::decode(&damaged).is_err(), "byte {at}");
        assert!(Backup::decode(&bytes[..at]).is_err(), "{at} bytes");
    }
}

/// Regression test: a restore panicked when it wrote such records, and with a later feature it
/// created a node that could not start.
#[test]
fn a_backup_is_restored_only_at_a_known_level_that_allows_its_records() {
    for (level, is_valid) in [(0, false), (29, false), (32, false), (33, true), (i16::MAX, false)] {
        let feature = FeatureRecord { name: METADATA_VERSION.into(), level };
        let backup = Backup { records: vec![feature.into(), samples::acl()], ..backup() };
        assert_eq!(backup.check().is_ok(), is_valid, "level {level}");
    }
}

/// Regression test: the deletion of this topic took the Raft log with it.
#[test]
fn a_backup_has_no_topic_with_the_name_of_the_metadata_log() {
    let (id, partition) = LOGS;
    for (topic, is_valid) in [("logs", true), ("__cluster_metadata", false)] {
        let records = vec![
            TopicRecord { id, name: name(topic) }.into(),
            PartitionRecord::new(id, partition, &[NODE], &[NODE]).into(),
        ];
        assert_eq!(Backup { records, ..backup() }.check().is_ok(), is_valid, "{topic}");
    }
}

#[test]
fn only_the_exact_key_of_a_backup_parses() {
    let key = "backups/a_b/00000000000000000012_0000000000000000000000000000000f_70_consistent";
    let name = BackupName::parse(key).expect("it is a backup");
    assert_eq!(
        (name.backup_generation, name.time, name.kind),
        (12, TimestampMs(70), BackupKind::Consistent)
    );
    for other in [format!("{key}.bak"), key.replace("/00", "/0"), key.replace("a_b/", "")] {
        assert_eq!(BackupName::parse(&other), None, "{other}");
    }
}

#[test]
fn a_backup_is_consistent_only_if_every_leader_has_reported_in_its_epoch() {
    let kind = |report| Assembly::new(&image(40), vec![report], |_| true).kind();
    assert_eq!(kind(report()), BackupKind::Consistent);
    let inconsistencies: [fn(&mut BrokerReport); 6] = [
        |it| it.logs.clear(),
        |it| it.coordinators.clear(),
        |it| it.idle_txn_coordinators.clear(),
        |it| it.logs[0].leader_epoch = LeaderEpoch(-1),
        |it| it.coordinators[0].leader_epoch = LeaderEpoch(-1),
        |it| it.idle_txn_coordinators[0].1 = LeaderEpoch(-1),
    ];
    for (number, inconsistency) in inconsistencies.into_iter().enumerate() {
        let mut report = report();
        inconsistency(&mut report);
        assert_eq!(kind(report), BackupKind::Inconsistent, "{number}");
    }
}

#[test]
fn an_old_transaction_of_an_undeleted_topic_is_an_inconsistency_only_once_it_has_committed() {
    let (id, partition) = LOGS;
    let producer = ProducerId(8);
    let undeleted =
        image(40).apply(&[TrashStateRecord { id, state: TrashState::default() }.into()]);
    let ended = |commits| {
        let partitions = vec![partition];
        let marker = MissedMarker { producer, epoch: 0, bumps_epoch: false, commits, partitions };
        undeleted.apply(&[MissedMarkerRecord { id, epoch: LeaderEpoch(1), marker }.into()])
    };
    let kind = |image: &Image, awaiting_markers| {
        Assembly::new(image, vec![BrokerReport { awaiting_markers, ..report() }], |_| true).kind()
    };
    assert_eq!(kind(&undeleted, vec![(LOGS, producer)]), BackupKind::Consistent);
    assert_eq!(kind(&ended(false), vec![(LOGS, producer)]), BackupKind::Consistent);
    assert_eq!(kind(&ended(true), vec![(LOGS, producer)]), BackupKind::Inconsistent);
    assert_eq!(kind(&ended(true), Vec::new()), BackupKind::Consistent);
}

#[test]
fn the_previous_backup_fills_the_gaps_without_restoring_deleted_records() {
    let filled = Assembly::new(&image(60), Vec::new(), |_| true).finish(&backup());
    assert_eq!(
        (&filled.coordinators, &filled.incremental_segments),
        (&backup().coordinators, &backup().incremental_segments)
    );
    let log = &filled.logs[0];
    assert_eq!(
        (log.remote.start, log.end, log.coverage),
        (Offset(60), Offset(99), Coverage::Behind)
    );
}

#[test]
fn a_topic_without_a_backup_needs_no_leader_and_keeps_no_incremental_segment() {
    let report = BrokerReport { logs: Vec::new(), ..report() };
    let assembly = Assembly::new(&image(40), vec![report], |_| false);
    assert_eq!(assembly.kind(), BackupKind::Consistent);
    let filled = assembly.finish(&backup());
    assert_eq!((filled.logs[0].end, filled.incremental_segments), (Offset(90), Vec::new()));
}
