//! Tests of remote logs and backups.

use protocol::ids::{LeaderEpoch, Offset, TopicName};
use storage::remote::{EpochRange, EpochRangeId, Generation, RemoteUpdate};

use super::*;
use crate::metadata::{
    ConfigResource, LeaderChange, PartitionChangeRecord, REMOTE_VERSION, TopicRef,
};

/// The only partition of [`with_topic`].
pub(super) const KEY: (TopicId, PartitionIndex) = (TopicId(Uuid::from_u128(1)), PartitionIndex(0));

const TIERING: &str = "remote.storage.enable";

/// Returns a cluster that has enabled the feature, with the topic "t".
pub(super) fn with_topic() -> Harness {
    let mut harness = Harness::new(Options::default());
    harness
        .call(Bootstrap { cluster_id: None, fresh_cluster_id: "ours".into(), users: Vec::new() })
        .expect("bootstrapped");
    harness.call(registration(1, false)).expect("registered");
    assert_eq!(harness.create("t", 1, 1).id, KEY.0);
    set_level(&mut harness, 1).expect("enabled");
    harness
}

pub(super) fn epoch(harness: &Harness) -> LeaderEpoch {
    harness.partition("t", 0).leader_epoch
}

pub(super) fn begin_epoch(harness: &mut Harness) {
    let partition = harness.partition("t", 0);
    let epoch = LeaderEpoch(partition.leader_epoch.get() + 1);
    let leader = Some(LeaderChange { leader: partition.leader, epoch });
    let change = PartitionChangeRecord { leader, ..partition.next_change(KEY.0, KEY.1) };
    harness.controller.apply(&change.into());
}

pub(super) fn submit(harness: &mut Harness, proposal: RemoteProposal) {
    harness.call(UpdateRemoteLogs { proposals: vec![proposal] }).expect("the feature is enabled");
    assert_eq!(harness.controller.image().check(), Ok(()));
}

fn set_level(harness: &mut Harness, level: i16) -> Result<(), ApiError> {
    let update = FeatureUpdate { name: REMOTE_VERSION.into(), level, allow_downgrade: level == 0 };
    harness.call(UpdateFeatures { updates: vec![update], validate_only: false, known: Vec::new() })
}

/// Returns a proposal of the current leader.
fn proposal(harness: &Harness, start: i64, (first, end): (i64, i64)) -> RemoteProposal {
    let leader_epoch = epoch(harness);
    let id = EpochRangeId { epoch: leader_epoch, number: first as u64 };
    let epoch_range =
        Some((EpochRange { id, first: Offset(first), end: Offset(end) }, leader_epoch));
    let update = Some(RemoteUpdate { epoch_range, ..RemoteUpdate::start_at(Offset(start)) });
    RemoteProposal { partition: KEY, leader_epoch, update }
}

fn propose(harness: &mut Harness, start: i64, epoch_range: (i64, i64)) -> RemoteProposal {
    let proposal = proposal(harness, start, epoch_range);
    submit(harness, proposal);
    proposal
}

/// Returns the start and the end of the remote log, after checking that a snapshot has it too.
fn extent(harness: &Harness) -> Option<(i64, i64)> {
    let image = harness.controller.image();
    assert_eq!(Image::default().apply(&image.to_records()).remote(), image.remote());
    image.remote().log(KEY).map(|log| (log.start.get(), log.end().get()))
}

fn configure(harness: &mut Harness, keys: &[&str]) -> Result<(), ApiError> {
    let resource = ConfigResource::topic(&TopicName::new("t").expect("a valid topic name"));
    let values = keys.iter().map(|key| (Arc::from(*key), Some(Arc::from("true")))).collect();
    let request = AlterConfigs { resources: vec![(resource, values)], validate_only: false };
    harness.call(request).remove(0)
}

#[test]
fn repeated_late_and_fenced_proposals_write_no_record() {
    let mut harness = with_topic();
    let first = propose(&mut harness, 0, (0, 10));
    let second = propose(&mut harness, 5, (0, 20));
    let deposed = proposal(&harness, 25, (0, 30));
    let written = harness.log.len();
    submit(&mut harness, second);
    submit(&mut harness, first);
    begin_epoch(&mut harness);
    submit(&mut harness, deposed);
    submit(&mut harness, RemoteProposal { update: None, ..deposed });
    propose(&mut harness, 5, (10, 30));
    assert_eq!((extent(&harness), harness.log.len()), (Some((5, 20)), written));
    propose(&mut harness, 5, (20, 30));
    assert_eq!(extent(&harness), Some((5, 30)));
    propose(&mut harness, 30, (20, 30));
    assert_eq!(extent(&harness), Some((30, 30)));
}

#[test]
fn a_topic_that_has_become_tiered_drops_its_compacted_copy() {
    let mut harness = with_topic();
    let plain = proposal(&harness, 0, (0, 10));
    let generation = Some(Generation { number: 1, bytes: 100 });
    let update = plain.update.map(|update| RemoteUpdate { generation, ..update });
    submit(&mut harness, RemoteProposal { update, ..plain });
    assert_eq!(extent(&harness), Some((0, 10)));
    configure(&mut harness, &[TIERING]).expect("enabled");
    submit(&mut harness, RemoteProposal { update: None, ..plain });
    assert_eq!(extent(&harness), None);
}

#[test]
fn a_removed_remote_log_stays_removed() {
    let mut harness = with_topic();
    let late = propose(&mut harness, 0, (0, 10));
    let removal = RemoteProposal { update: None, ..late };
    configure(&mut harness, &[TIERING]).expect("enabled");
    submit(&mut harness, removal);
    assert_eq!(extent(&harness), Some((0, 10)), "its leader may have offloaded since");

    let mut harness = with_topic();
    for proposal in [late, removal, late] {
        submit(&mut harness, proposal);
    }
    assert_eq!(extent(&harness), None);
}

#[test]
fn disabling_tiering_requires_delete_on_disable() {
    let mut harness = with_topic();
    configure(&mut harness, &[TIERING]).expect("enabled");
    let late = propose(&mut harness, 0, (0, 10));
    assert_eq!(code(configure(&mut harness, &[])), ErrorCode::InvalidConfig);
    assert_eq!(extent(&harness), Some((0, 10)));
    configure(&mut harness, &["remote.log.delete.on.disable"]).expect("disabled");
    submit(&mut harness, late);
    assert_eq!(extent(&harness), None);
}

#[test]
fn the_trash_keeps_a_remote_log_until_the_purge() {
    let mut harness = with_topic();
    propose(&mut harness, 0, (0, 10));
    let late = proposal(&harness, 0, (0, 20));
    let trash = |harness: &mut Harness, at| {
        let request = TrashTopics { topics: vec![TopicRef::Id(KEY.0)], at, by: "u".into() };
        harness.call(request).remove(0).expect("deleted");
        submit(harness, late);
    };
    trash(&mut harness, TimestampMs(10));
    assert_eq!(extent(&harness), Some((0, 10)));
    let restore = RestoreTopic { id: KEY.0, name: "t".into(), at: TimestampMs(20) };
    harness.call(restore).expect("undeleted");
    submit(&mut harness, late);
    assert_eq!(extent(&harness), Some((0, 10)));
    trash(&mut harness, TimestampMs(30));
    harness.call(PurgeTopics { topics: vec![(KEY.0, TimestampMs(30))] });
    submit(&mut harness, late);
    assert_eq!(extent(&harness), None);
}

#[test]
fn the_feature_is_required_and_stays_enabled_once_it_is_used() {
    let mut harness = with_topic();
    let backup = BeginBackup { series: Uuid::from_u128(1), time: TimestampMs(0) };
    set_level(&mut harness, 0).expect("it was not used");
    let proposals = vec![proposal(&harness, 0, (0, 10))];
    assert_eq!(code(harness.call(UpdateRemoteLogs { proposals })), ErrorCode::InvalidRequest);
    assert_eq!(code(harness.call(backup.clone())), ErrorCode::InvalidRequest);
    let removal = RemoteProposal { update: None, ..proposal(&harness, 0, (0, 10)) };
    submit(&mut harness, removal);
    assert!(epoch(&harness) > removal.leader_epoch);
    set_level(&mut harness, 1).expect("enabled");
    harness.call(backup).expect("begun");
    assert_eq!(code(set_level(&mut harness, 0)), ErrorCode::InvalidUpdateVersion);
}

#[test]
fn generations_ascend_across_own_and_claimed_series() {
    let mut harness = with_topic();
    let [own, foreign] = [1, 2].map(Uuid::from_u128);
    let time = TimestampMs(0);
    assert_eq!(harness.call(BeginBackup { series: own, time }).expect("begun"), 1);
    let backups = vec![(foreign, 7), (foreign, 5)];
    harness.call(ClaimBackups { backups, time }).expect("claimed");
    assert_eq!(harness.call(BeginBackup { series: own, time }).expect("begun"), 8);
    let image = Image::default().apply(&harness.controller.image().to_records());
    assert!(image.remote().has_begun(foreign, 7) && !image.remote().has_begun(foreign, 8));
}
