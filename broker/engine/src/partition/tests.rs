//! Tests of role changes and readers.

use std::cell::Cell;
use std::path::Path;
use std::rc::Rc;

use protocol::batch::{BatchBuilder, BatchOptions};
use protocol::control::{EndTransactionMarker, Outcome};
use protocol::ids::{NodeId, PartitionIndex, ProducerEpoch, ProducerId, Sequence, TopicName};
use storage::disk::MemDisk;
use storage::files::{Budget, OpenFiles};
use storage::log::{LogConfig, OpenContext};

use super::*;

/// A stand-in for a parked request. True once it has been woken.
pub(super) type Woken = Rc<Cell<bool>>;

impl Waiter for Woken {
    fn wake(&self) {
        self.set(true);
    }
}

const ME: NodeId = NodeId(1);

/// Returns a partition led by this broker, with this many records, one per batch.
pub(super) fn led(records: i64) -> Partition<Woken> {
    let topic = TopicName::new("t").expect("a valid topic name");
    let id = TopicPartition { topic, partition: PartitionIndex(0) };
    let opening = OpenContext {
        topic_id: Some(TopicId::ZERO),
        clean_shutdown: false,
        recovery_point: Offset::ZERO,
        log_start_offset: Offset::ZERO,
        now: TimestampMs(0),
    };
    let files = OpenFiles::new(MemDisk::new().any(), Budget::default());
    let opened = Log::open(&files, Path::new("t-0"), LogConfig::default(), opening);
    let mut partition = Partition::new(id, TopicId::ZERO, opened.expect("a new log").0);
    partition.become_leader(Leadership::alone(ME, LeaderEpoch(1)), Instant::default());
    for _ in 0..records {
        append(&mut partition);
    }
    partition
}

fn append(partition: &mut Partition<Woken>) {
    let mut batch = BatchBuilder::new(BatchOptions::default());
    batch.append(TimestampMs(0), None, Some(b"x"), &[]);
    let batch = batch.build(Offset::ZERO).expect("a batch");
    let origin = Origin::Client { verified: false };
    partition.append(vec![batch], TimestampMs(0), origin).expect("appended");
}

pub(super) fn wanted(from: i64) -> PartitionRequest {
    let leader_epoch = LeaderEpoch::NONE;
    let last_fetched_epoch = LeaderEpoch::NONE;
    let bytes_max = 1 << 20;
    let synced = Offset::ZERO;
    PartitionRequest {
        from: Offset(from),
        bytes_max,
        leader_epoch,
        last_fetched_epoch,
        synced,
        start: None,
        start_on_disk: None,
    }
}

pub(super) const READER: Reader = Reader::Consumer(Isolation::ReadUncommitted);

fn pass(bytes_min: usize, bytes_max: usize) -> FetchPass {
    FetchPass::new(FetchLimits { bytes_min, bytes_max, reader: READER, followers_serve: false })
}

#[test]
fn a_reader_gets_its_whole_first_batch_and_nothing_beyond_its_limit() {
    let partition = led(3);
    let mut pass = pass(1, 1);
    let mut bytes = |wanted| {
        let fetched =
            pass.fetch_partition(&wanted, |fetch| partition.fetch(fetch)).expect("the leader");
        fetched.plan.map_or(0, |plan| plan.bytes_len())
    };
    let first = bytes(wanted(0));
    assert!(first > 1, "a batch is longer than a byte");
    assert_eq!(bytes(wanted(1)), 0, "the next fetch begins with another partition");
}

#[test]
fn a_reader_at_the_log_end_waits_for_more_records() {
    let mut partition = led(3);
    let mut at_end = pass(1, 1 << 20);
    let fetched =
        at_end.fetch_partition(&wanted(3), |fetch| partition.fetch(fetch)).expect("the leader");
    assert!(!at_end.is_enough());
    let woken = Woken::default();
    assert!(partition.park_reader(READER, &fetched.offsets, Rc::clone(&woken)).is_some());
    assert!(!woken.get());
    append(&mut partition);
    assert!(woken.get());
    let late = Woken::default();
    assert!(partition.park_reader(READER, &fetched.offsets, Rc::clone(&late)).is_none());
    assert!(late.get(), "the log grew between the fetch and the wait");
}

#[test]
fn a_reader_does_not_wait_if_that_would_not_help() {
    let partition = led(3);
    let is_enough = |from, bytes_max| {
        let mut pass = pass(1 << 20, 1 << 20);
        let wanted = PartitionRequest { bytes_max, ..wanted(from) };
        let _ = pass.fetch_partition(&wanted, |fetch| partition.fetch(fetch));
        pass.is_enough()
    };
    assert!(!is_enough(0, 1 << 20), "there are too few bytes");
    assert!(is_enough(0, 1), "the limit excludes available records");
    assert!(is_enough(4, 1 << 20), "the offset does not exist");
    assert!(pass(1, 1).is_enough(), "no partition could wake the reader");
}

#[test]
fn a_reader_does_not_wait_if_the_batch_of_a_later_partition_does_not_fit() {
    let partition = led(1);
    let read = |pass: &mut FetchPass| {
        let fetched =
            pass.fetch_partition(&wanted(0), |fetch| partition.fetch(fetch)).expect("the leader");
        fetched.plan.map_or(0, |plan| plan.bytes_len())
    };
    let batch = read(&mut pass(1, 1));
    let mut pass = pass(batch + 1, batch + 1);
    assert_eq!((read(&mut pass), pass.is_enough()), (batch, false));
    assert_eq!((read(&mut pass), pass.is_enough()), (0, true));
}

/// Regression: the high watermark stayed beyond the log end, and the process panicked.
#[test]
fn truncation_lowers_the_high_watermark() {
    let mut partition = led(10);
    assert_eq!(partition.visible(Isolation::ReadUncommitted), Offset(10));
    partition.go_offline(ErrorCode::NotLeaderOrFollower);
    partition.truncate(Offset(4), |_| Ok(())).expect("truncated");
    assert_eq!(partition.visible(Isolation::ReadUncommitted), Offset(4));
    partition.become_leader(Leadership::alone(ME, LeaderEpoch(3)), Instant::default());
    assert_eq!(partition.offsets().end, Offset(4));
}

/// Regression: the last stable offset got stuck, so followers compacted nothing beyond it, and
/// their readers stalled.
#[test]
fn the_last_stable_offset_advances_on_followers_too() {
    let mut partition = led(0);
    partition.follow(NodeId(2), LeaderEpoch(2));
    let producer = ProducerId(7);
    let epoch = ProducerEpoch(0);
    let mut records = BatchBuilder::new(BatchOptions {
        producer_id: producer,
        producer_epoch: epoch,
        base_sequence: Sequence(0),
        transactional: true,
        leader_epoch: LeaderEpoch(2),
        ..BatchOptions::default()
    });
    records.append(TimestampMs(0), None, Some(b"x"), &[]);
    let records = records.build(Offset::ZERO).expect("a batch");
    let marker = EndTransactionMarker { outcome: Outcome::Commit, coordinator_epoch: 0 };
    let marker = marker.batch(producer, epoch, TimestampMs(0), LeaderEpoch(2), Offset(1));
    for (batch, stable) in [(records, 0), (marker, 0)] {
        let at = batch.header().base_offset;
        let reported = LeaderOffsets { start: Offset::ZERO, high_watermark: at, synced: at };
        let copied =
            partition.append_copied(LeaderEpoch(2), batch.into_bytes(), reported, TimestampMs(0));
        copied.expect("it follows");
        assert_eq!(partition.offsets().last_stable, Offset(stable));
    }
    let reported =
        LeaderOffsets { start: Offset::ZERO, high_watermark: Offset(2), synced: Offset(2) };
    let copied =
        partition.append_copied(LeaderEpoch(2), Default::default(), reported, TimestampMs(0));
    copied.expect("it follows");
    assert_eq!(partition.offsets().last_stable, Offset(2));
}

/// Epochs are learned from records, so an epoch without records leaves nothing to truncate.
#[test]
fn a_leader_epoch_without_records_is_not_stored() {
    let mut partition = led(2);
    partition.become_leader(Leadership::alone(ME, LeaderEpoch(2)), Instant::default());
    partition.go_offline(ErrorCode::NotLeaderOrFollower);
    partition.truncate(Offset(2), |_| unreachable!("nothing to truncate")).expect("a no-op");
    assert_eq!(partition.end_of_epoch(LeaderEpoch(2)), None);
    assert_eq!(partition.end_of_epoch(LeaderEpoch(1)), Some((LeaderEpoch(1), Offset(2))));
}

/// Returns a batch of producer 7 with one record that has this sequence number.
fn numbered(sequence: i32) -> Vec<RecordBatch> {
    let producer_id = ProducerId(7);
    let producer_epoch = ProducerEpoch(0);
    let base_sequence = Sequence(sequence);
    let options =
        BatchOptions { producer_id, producer_epoch, base_sequence, ..BatchOptions::default() };
    let mut batch = BatchBuilder::new(options);
    batch.append(TimestampMs(0), None, Some(b"x"), &[]);
    vec![batch.build(Offset::ZERO).expect("a batch")]
}

fn produce(partition: &mut Partition<Woken>, sequence: i32, now: i64) -> Result<Offset, ErrorCode> {
    let origin = Origin::Client { verified: false };
    match partition.produce(numbered(sequence), TimestampMs(now), origin, None) {
        Ok(produced) => Ok(produced.appended.base_offset),
        Err(ProduceError::NotEnoughReplicas) => Err(ErrorCode::NotEnoughReplicas),
        Err(ProduceError::Append(error)) => Err(error.code()),
    }
}

/// Regression: librdkafka started a new epoch and resent records that were stored already.
#[test]
fn records_after_a_batch_rejected_for_lack_of_space_are_not_out_of_order() {
    let mut partition = led(0);
    assert_eq!(produce(&mut partition, 0, 0), Ok(Offset(0)));
    partition.defer(&numbered(1), TimestampMs(0));
    assert_eq!(produce(&mut partition, 2, 0), Err(ErrorCode::NotEnoughReplicas));
    assert_eq!(produce(&mut partition, 1, 0), Ok(Offset(1)));
    assert_eq!(produce(&mut partition, 2, 0), Ok(Offset(2)));
    let late = produce(&mut partition, 4, 0);
    assert_eq!(late, Err(ErrorCode::OutOfOrderSequenceNumber), "3 never arrived");
}

/// Regression: the second of two batches arrived just after this broker became the leader, and was
/// stored before the first.
#[test]
fn a_new_producer_must_resend_the_batch_that_was_rejected_without_a_leader() {
    let mut partition = led(0);
    partition.go_offline(ErrorCode::NotLeaderOrFollower);
    assert_eq!(produce(&mut partition, 0, 0), Err(ErrorCode::NotLeaderOrFollower));
    partition.become_leader(Leadership::alone(ME, LeaderEpoch(3)), Instant::default());
    assert_eq!(produce(&mut partition, 1, 1), Err(ErrorCode::NotEnoughReplicas));
    assert_eq!(produce(&mut partition, 0, 2), Ok(Offset(0)));
    assert_eq!(produce(&mut partition, 1, 3), Ok(Offset(1)));
}

/// Regression: while the old leader's rejection was still in flight, librdkafka started a new epoch
/// and resent stored records.
#[test]
fn a_missing_batch_may_still_arrive_after_a_change_of_leader() {
    let mut partition = led(0);
    assert_eq!(produce(&mut partition, 0, 0), Ok(Offset(0)));
    assert_eq!(produce(&mut partition, 2, 0), Err(ErrorCode::OutOfOrderSequenceNumber));
    partition.follow(NodeId(2), LeaderEpoch(8));
    partition.become_leader(Leadership::alone(ME, LeaderEpoch(9)), Instant::default());
    assert_eq!(produce(&mut partition, 2, 1), Err(ErrorCode::NotEnoughReplicas));
    assert_eq!(produce(&mut partition, 1, 2), Ok(Offset(1)));
    assert_eq!(produce(&mut partition, 2, 3), Ok(Offset(2)));
    let late = produce(&mut partition, 4, 60_001);
    assert_eq!(late, Err(ErrorCode::OutOfOrderSequenceNumber), "3 will not arrive any more");
}

/// Regression: a batch failed, but the next one was acknowledged, so librdkafka reported the first
/// as delivered without an offset. This happened when a leader had been frozen and its replicas
/// seemed unreachable, or when it lost the leadership between the two batches.
#[test]
fn after_a_failed_batch_an_idempotent_producer_gets_no_acknowledgement() {
    let mut partition = led(0);
    let replicas = vec![ME, NodeId(2)];
    let alone = Leadership::alone(ME, LeaderEpoch(2));
    let both = Leadership {
        assigned: replicas.clone(),
        original_replica_count: 2,
        in_sync: replicas,
        ..alone
    };
    partition.become_leader(both, Instant::default());
    let now = TimestampMs(0);
    let produce = |partition: &mut Partition<Woken>, sequence| {
        let unreachable = UnreachableNodes::default();
        let waiter = Woken::default();
        let all = AcksAll { min_insync_replicas: Some(1), unreachable, waiter };
        let origin = Origin::Client { verified: false };
        let produced = partition.produce(numbered(sequence), now, origin, Some(all));
        produced.map(|produced| produced.awaited)
    };
    let copied = |partition: &mut Partition<Woken>, end| {
        if let Some(task) = partition.unflushed() {
            drop(partition.flushed(task.run().expect("synced")));
        }
        let synced = Offset(end);
        let leader_epoch = LeaderEpoch(2);
        let request = PartitionRequest { synced, leader_epoch, ..wanted(end) };
        partition.update_follower(NodeId(2), 0, &request, Instant::default()).expect("the leader");
    };
    let mut append = |sequence| {
        produce(&mut partition, sequence).expect("appended").expect("it waits for a replica")
    };
    let [first, second] = [append(0), append(1)];
    let late = Some(ErrorCode::NotLeaderOrFollower);
    let refused = Some(Err(ErrorCode::NotLeaderOrFollower));
    assert_eq!(partition.produce_result(&first, late, now), refused);
    copied(&mut partition, 2);
    assert_eq!(partition.produce_result(&second, None, now), refused, "the first batch has failed");
    let behind = produce(&mut partition, 2);
    assert!(matches!(behind, Err(ProduceError::NotEnoughReplicas)), "{behind:?}");
    for sequence in 0..2 {
        let again = produce(&mut partition, sequence).expect("a duplicate");
        assert_eq!(again, None, "a stored batch is acknowledged");
    }
    let mut append = |sequence| {
        produce(&mut partition, sequence).expect("appended").expect("it waits for a replica")
    };
    let [third, fourth] = [append(2), append(3)];
    copied(&mut partition, 3);
    partition.follow(NodeId(2), LeaderEpoch(3));
    assert_eq!(partition.produce_result(&third, None, now), Some(Ok(())), "all replicas had it");
    assert_eq!(partition.produce_result(&fourth, None, now), refused);
}

/// Regression: a stored batch was resent just before this broker became the leader, and rejected.
/// The batch after it was acknowledged.
#[test]
fn nothing_is_acknowledged_after_a_rejected_duplicate_until_it_is_resent() {
    let mut partition = led(0);
    assert_eq!(produce(&mut partition, 0, 0), Ok(Offset(0)));
    partition.follow(NodeId(2), LeaderEpoch(2));
    assert_eq!(produce(&mut partition, 0, 0), Err(ErrorCode::NotLeaderOrFollower));
    partition.become_leader(Leadership::alone(ME, LeaderEpoch(3)), Instant::default());
    assert_eq!(produce(&mut partition, 1, 1), Err(ErrorCode::NotEnoughReplicas));
    assert_eq!(produce(&mut partition, 0, 2), Ok(Offset(0)), "with its offset");
    assert_eq!(produce(&mut partition, 1, 3), Ok(Offset(1)));

    partition.defer(&numbered(1), TimestampMs(4));
    assert_eq!(produce(&mut partition, 2, 5), Err(ErrorCode::NotEnoughReplicas));
    assert_eq!(produce(&mut partition, 2, 10_004), Ok(Offset(2)), "its producer has timed out");
}

/// Regression: the response was sent before the other replicas had deleted the records, and the
/// next leader brought them back.
#[test]
fn a_deletion_is_complete_once_all_in_sync_replicas_have_stored_the_new_log_start() {
    let mut partition = led(4);
    let replicas = vec![ME, NodeId(2)];
    let alone = Leadership::alone(ME, LeaderEpoch(2));
    let leadership = |partition_epoch, in_sync: &[NodeId]| {
        let assigned = replicas.clone();
        let in_sync = in_sync.to_vec();
        Leadership {
            partition_epoch,
            assigned,
            original_replica_count: 2,
            in_sync,
            ..alone.clone()
        }
    };
    partition.become_leader(leadership(1, &replicas), Instant::default());
    let fetch = |partition: &mut Partition<Woken>, start, start_on_disk| {
        let start = Some(Offset(start));
        let start_on_disk = Some(Offset(start_on_disk));
        let leader_epoch = LeaderEpoch(2);
        let wanted = PartitionRequest { start, start_on_disk, leader_epoch, ..wanted(4) };
        partition.update_follower(NodeId(2), 0, &wanted, Instant::default()).expect("the leader");
    };
    fetch(&mut partition, 0, 0);
    let deletion = trim(&mut partition, 3).expect("deleted");
    fetch(&mut partition, 3, 0);
    partition.start_written(Offset(3));
    let waits = Woken::default();
    partition.park_deletion(&deletion, waits.clone());
    assert_eq!(partition.deletion_outcome(&deletion), None, "the follower may crash");
    fetch(&mut partition, 3, 3);
    assert!(waits.get());
    assert_eq!(partition.deletion_outcome(&deletion), Some(Ok(Offset(3))));

    let deletion = trim(&mut partition, 4).expect("deleted");
    partition.start_written(Offset(4));
    assert_eq!(partition.deletion_outcome(&deletion), None);
    partition.become_leader(leadership(2, &[ME]), Instant::default());
    assert_eq!(partition.deletion_outcome(&deletion), Some(Ok(Offset(4))), "2 is out of sync");
    partition.become_leader(Leadership::alone(ME, LeaderEpoch(3)), Instant::default());
    let outcome = partition.deletion_outcome(&deletion);
    assert_eq!(outcome, Some(Ok(Offset(4))), "no other broker has led");
    partition.follow(NodeId(2), LeaderEpoch(4));
    partition.become_leader(Leadership::alone(ME, LeaderEpoch(5)), Instant::default());
    let lost = Some(Err(ErrorCode::NotLeaderOrFollower));
    assert_eq!(partition.deletion_outcome(&deletion), lost);
}

/// Regression: a follower that stopped between copying and syncing left producers waiting for as
/// long as it was stopped.
#[test]
fn a_produce_times_out_if_a_follower_does_not_sync_but_not_due_to_the_local_disk() {
    let mut partition = led(0);
    let replicas = vec![ME, NodeId(2)];
    let alone = Leadership::alone(ME, LeaderEpoch(2));
    let both = Leadership {
        assigned: replicas.clone(),
        original_replica_count: 2,
        in_sync: replicas,
        ..alone
    };
    partition.become_leader(both, Instant::default());
    let mut batch = BatchBuilder::new(BatchOptions::default());
    batch.append(TimestampMs(0), None, Some(b"x"), &[]);
    let batch = batch.build(Offset::ZERO).expect("a batch");
    let unreachable = UnreachableNodes::default();
    let waiter = Woken::default();
    let all = AcksAll { min_insync_replicas: Some(1), unreachable, waiter };
    let origin = Origin::Client { verified: false };
    let produced = partition.produce(vec![batch], TimestampMs(0), origin, Some(all));
    let awaited = produced.expect("appended").awaited.expect("it waits for the replicas");
    let mut result_after_timeout = |from, synced| {
        let request = PartitionRequest {
            synced: Offset(synced),
            leader_epoch: LeaderEpoch(2),
            ..wanted(from)
        };
        partition.update_follower(NodeId(2), 0, &request, Instant::default()).expect("the leader");
        partition.produce_result(&awaited, Some(ErrorCode::RequestTimedOut), TimestampMs(0))
    };
    assert_eq!(result_after_timeout(0, 0), Some(Err(ErrorCode::RequestTimedOut)));
    assert_eq!(result_after_timeout(1, 0), Some(Err(ErrorCode::RequestTimedOut)));
    assert_eq!(result_after_timeout(1, 1), None, "this broker has not synced it yet");
}

/// Deletes the records before an offset, as a request does.
pub(super) fn trim<W: Waiter>(
    partition: &mut Partition<W>,
    before: i64,
) -> Result<Deletion, ErrorCode> {
    let policy = RetentionPolicy { deletes: true, ..RetentionPolicy::default() };
    let context = RetentionContext { policy, ..RetentionContext::default() };
    partition.delete(DeletionReason::Request(Offset(before)), &context)?;
    partition.deletion(Offset(before))
}
