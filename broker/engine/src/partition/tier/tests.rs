//! Tests of a leader that uploads.

use protocol::ids::{LeaderEpoch, NodeId, Offset, TimestampMs};
use storage::remote::{RemoteLog, RemoteSegment};

use crate::machine::Instant;
use crate::partition::tests::{Woken, led, trim};
use crate::partition::{
    DeletionReason, Leadership, LocalRetention, OffloadReason, Offloaded, Partition,
    RetentionContext, RetentionPolicy,
};

/// The size of a batch in [`led`].
const BATCH_BYTES: u64 = 69;

fn synced(records: i64) -> Partition<Woken> {
    let mut partition = led(records);
    if let Some(task) = partition.unflushed() {
        drop(partition.flushed(task.run().expect("synced")));
    }
    partition
}

fn upload(partition: &mut Partition<Woken>, end: i64) -> RemoteSegment {
    let next = partition.next_upload().expect("records are waiting");
    let end = Offset(end);
    let epoch_range =
        partition.begin_upload(&next, end, next.from.get() as u64).expect("it is current");
    let bytes = (end.get() - next.from.get()) as u64 * BATCH_BYTES;
    let last_epoch = LeaderEpoch(1);
    let max_timestamp = TimestampMs(0);
    let remote_segment =
        RemoteSegment { epoch_range, first: next.from, end, last_epoch, max_timestamp, bytes };
    partition.finish_upload(remote_segment);
    remote_segment
}

fn commit(partition: &mut Partition<Woken>) -> RemoteLog {
    let mut log = partition.tier().expect("it uploads").log().clone();
    let update = log.admit(partition.remote_update().expect("it proposes a change"));
    log.apply(&update);
    let epoch = partition.leader().expect("it leads").epoch();
    assert!(partition.follow_remote(epoch, &log));
    log
}

fn tiered() -> RetentionContext {
    let policy = RetentionPolicy {
        deletes: true,
        local_retention: Some(LocalRetention::default()),
        ..RetentionPolicy::default()
    };
    RetentionContext { policy, ..RetentionContext::default() }
}

/// Returns the new local start.
fn offload(partition: &mut Partition<Woken>, before: i64) -> i64 {
    partition.offload(OffloadReason::Before(Offset(before)), &tiered(), Offset(i64::MAX));
    partition.offsets().local_start.get()
}

fn list(
    partition: &mut Partition<Woken>,
    epoch: LeaderEpoch,
    as_of: Offset,
    remote_segments: Vec<RemoteSegment>,
) {
    partition.record_remote_segments(epoch, remote_segments);
    partition.finish_listing(epoch, as_of);
}

fn lead(partition: &mut Partition<Woken>, epoch: i32, remote: &RemoteLog) {
    partition.continue_remote(remote, |_| Ok(())).expect("the disk works");
    partition.become_leader(Leadership::alone(NodeId(1), LeaderEpoch(epoch)), Instant::default());
    partition.take_over_remote(Some(remote));
}

#[test]
fn a_leader_offloads_only_remote_segments_that_are_committed_and_known() {
    let mut partition = synced(10);
    let remote_segments = vec![upload(&mut partition, 4), upload(&mut partition, 8)];
    assert_eq!(offload(&mut partition, 2), 0, "nothing is committed");
    let remote = commit(&mut partition);
    assert_eq!(offload(&mut partition, 2), 2);
    assert_eq!(offload(&mut partition, 9), 2, "a part of a segment frees no space");
    assert!(partition.next_upload().is_some_and(|next| next.is_awaited));

    lead(&mut partition, 2, &remote);
    assert_eq!(offload(&mut partition, 4), 2, "the remote segments are not listed");
    list(&mut partition, LeaderEpoch(2), remote.end(), remote_segments[1..].to_vec());
    assert_eq!(offload(&mut partition, 8), 2, "a remote segment is missing");
    list(&mut partition, LeaderEpoch(2), remote.end(), remote_segments);
    assert_eq!(offload(&mut partition, 8), 8);
    assert_eq!(partition.segment_boundaries(), Ok([0, 8, 10].map(Offset).to_vec()));
}

#[test]
fn records_stay_on_the_disk_until_their_remote_segments_are_confirmed() {
    let mut partition = synced(10);
    upload(&mut partition, 4);
    upload(&mut partition, 8);
    commit(&mut partition);
    let mut offload = |confirmed| {
        partition.offload(OffloadReason::Before(Offset(6)), &tiered(), Offset(confirmed))
    };
    assert_eq!(
        offload(4),
        Offloaded { removed: Offset(0)..Offset(0), unconfirmed: Offset(0)..Offset(6) }
    );
    assert_eq!(
        offload(8),
        Offloaded { removed: Offset(0)..Offset(6), unconfirmed: Offset(6)..Offset(6) }
    );
}

#[test]
fn the_repair_of_the_local_part_of_a_remote_segment_hides_that_part() {
    let mut partition = synced(10);
    let damaged = upload(&mut partition, 4);
    let next = upload(&mut partition, 8);
    commit(&mut partition);
    let repair = RemoteSegment { first: Offset(2), ..damaged };
    partition.record_remote_segments(damaged.epoch_range.epoch, vec![repair]);
    partition.record_remote_segments(damaged.epoch_range.epoch, vec![damaged, next]);
    let tier = partition.tier().expect("it uploads");
    assert_eq!(
        [1, 2, 3, 4].map(|offset| tier.find(Offset(offset))),
        [damaged, repair, repair, next].map(Some)
    );
}

#[test]
fn retention_counts_each_record_once_and_waits_for_the_listing() {
    let mut partition = synced(8);
    let remote_segments = Vec::from_iter([2, 4, 8].map(|end| upload(&mut partition, end)));
    let remote = commit(&mut partition);
    // The only segment counts as empty once the local start lies within it.
    for (before, counted) in [(0, 8), (2, 2), (3, 2), (4, 4), (8, 8)] {
        offload(&mut partition, before);
        assert_eq!(partition.size_bytes(), counted * BATCH_BYTES, "from {before}");
    }
    let mut context = tiered();
    context.policy.retention_bytes = Some(5 * BATCH_BYTES as i64);
    lead(&mut partition, 2, &remote);
    assert_eq!(partition.deletable(DeletionReason::Size, &context), Ok(Offset(0)));
    list(&mut partition, LeaderEpoch(2), remote.end(), remote_segments);
    assert_eq!(partition.deletable(DeletionReason::Size, &context), Ok(Offset(2)));
}

#[test]
fn a_deletion_takes_effect_once_the_metadata_has_it() {
    let mut partition = synced(10);
    upload(&mut partition, 4);
    let deletion = trim(&mut partition, 6).expect("allowed");
    assert_eq!(partition.offsets().start, Offset(0));
    assert_eq!(partition.tier().map(|tier| tier.potential_end()), Some(Offset(6)));
    assert_eq!(partition.deletion_outcome(&deletion), None);
    commit(&mut partition);
    partition.start_written(Offset(6));
    assert_eq!(partition.deletion_outcome(&deletion), Some(Ok(Offset(6))));
    assert!(partition.tier().is_some_and(|tier| tier.uploaded.is_empty()));
}

/// Without a first backup, the feature is disabled, and the controller refuses all proposals.
#[test]
fn a_deletion_needs_no_proposal_before_the_first_upload() {
    let mut partition = synced(10);
    assert_eq!(offload(&mut partition, 5), 0);
    trim(&mut partition, 3).expect("allowed");
    assert_eq!((partition.offsets().start, partition.remote_update()), (Offset(3), None));
}

#[test]
fn a_leader_that_has_missed_an_epoch_continues_the_remote_log() {
    let mut other = synced(10);
    upload(&mut other, 10);
    let remote = commit(&mut other);
    let mut partition = synced(4);
    lead(&mut partition, 3, &remote);
    let offsets = partition.offsets();
    assert_eq!([offsets.start, offsets.local_start, offsets.end], [0, 10, 10].map(Offset));
}

/// Returns the leader of a compacted log whose first full copy is committed.
fn copied(records: i64) -> (Partition<Woken>, RemoteSegment, RemoteLog) {
    let mut partition = synced(records);
    partition.plan_full_copy();
    let remote_segment = upload(&mut partition, records);
    let remote = commit(&mut partition);
    (partition, remote_segment, remote)
}

#[test]
fn a_full_copy_counts_only_once_it_has_reached_the_end_of_the_log() {
    let mut partition = synced(10);
    partition.plan_full_copy();
    assert!(
        partition.next_upload().is_some_and(|next| !next.is_awaited),
        "incremental segments are cheaper"
    );
    upload(&mut partition, 4);
    assert!(partition.next_upload().is_some_and(|next| next.is_awaited && next.is_compacted));
    assert_eq!((partition.remote_update(), partition.backed_up_to(None)), (None, Offset(0)));
    upload(&mut partition, 10);
    let remote = commit(&mut partition);
    assert_eq!((remote.is_compacted, remote.generation.bytes), (true, 10 * BATCH_BYTES));
    assert_eq!(
        (partition.remote_update(), partition.backed_up_to(Some(&remote))),
        (None, Offset(10))
    );
}

#[test]
fn the_cleaner_expedites_a_remote_segment_only_for_tombstones_that_expire_within_a_day() {
    let mut partition = synced(10);
    partition.plan_full_copy();
    for (delete_retention_ms, is_awaited) in [(86_400_000, false), (86_399_999, true)] {
        partition.await_upload(Offset(5), delete_retention_ms);
        assert_eq!(partition.next_upload().map(|next| next.is_awaited), Some(is_awaited));
    }
}

#[test]
fn a_compacted_log_has_no_remote_only_records() {
    let (mut partition, remote_segment, remote) = copied(10);
    list(&mut partition, remote_segment.epoch_range.epoch, remote.end(), vec![remote_segment]);
    assert_eq!(offload(&mut partition, 4), 0);
    trim(&mut partition, 6).expect("allowed");
    assert_eq!(partition.offsets().start, Offset(6));
    assert_eq!(commit(&mut partition).start, Offset(6));
}

#[test]
fn a_new_leader_continues_the_remote_segments_of_a_compacted_log() {
    let (_, _, old) = copied(6);
    let mut partition = synced(10);
    lead(&mut partition, 2, &old);
    partition.plan_full_copy();
    assert_eq!(upload(&mut partition, 8).first, Offset(6));
    let remote = commit(&mut partition);
    assert_eq!((remote.epoch_ranges.len(), remote.generation.bytes), (2, 8 * BATCH_BYTES));
}

/// After an unclean election, its start would hide the first records of this log from the backup.
#[test]
fn no_log_continues_a_compacted_one_whose_remote_segments_have_expired() {
    let (mut other, ..) = copied(6);
    trim(&mut other, 6).expect("allowed");
    assert!(synced(10).diverges_from(&commit(&mut other)));
}

#[test]
fn obsolete_remote_segments_are_replaced_and_become_garbage() {
    let (mut partition, replaced, mut old) = copied(10);
    old.generation.bytes = 1 << 20;
    assert!(partition.follow_remote(replaced.epoch_range.epoch, &old));
    partition.plan_full_copy();
    assert_eq!(partition.backed_up_to(Some(&old)), Offset(0));
    let remote_segment = upload(&mut partition, 4);
    assert_eq!(partition.backed_up_to(Some(&old)), Offset(4));
    assert!(old.may_still_commit(&remote_segment), "the garbage collection keeps the copy");

    upload(&mut partition, 10);
    let remote = commit(&mut partition);
    assert!(
        remote.contains(&remote_segment)
            && !remote.contains(&replaced)
            && !remote.may_still_commit(&replaced)
    );
    partition.plan_full_copy();
    assert_eq!(partition.next_upload(), None);
}

#[test]
fn a_leader_that_lacks_uploaded_records_keeps_its_compacted_log() {
    let (mut other, ..) = copied(10);
    trim(&mut other, 6).expect("allowed");
    let mut remote = commit(&mut other);
    let mut partition = synced(4);
    assert_eq!(partition.backed_up_to(Some(&remote)), Offset(0));
    lead(&mut partition, 3, &remote);
    assert!(!partition.follow_remote(LeaderEpoch(3), &remote));
    assert_eq!([partition.offsets().start, partition.offsets().end], [0, 4].map(Offset));

    assert!(remote.may_still_commit(&upload(&mut partition, 4)));
    remote.apply(&remote.admit(partition.remote_update().expect("the copy is complete")));
    assert_eq!([remote.start, remote.end()], [0, 4].map(Offset));
    assert!(partition.follow_remote(LeaderEpoch(3), &remote));
    assert_eq!(partition.remote_update(), None);
}
