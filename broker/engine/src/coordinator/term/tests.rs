use std::path::Path;

use protocol::control::{EndTransactionMarker, Outcome};
use protocol::ids::{
    NodeId, PartitionIndex, ProducerEpoch, ProducerId, TimestampMs, TopicId, TopicName,
};
use storage::disk::{Disk, MemDisk};
use storage::files::{Budget, OpenFiles};
use storage::log::{Log, LogConfig, OpenContext};

use super::*;
use crate::group::{
    CommitPartition, CommitTopic, Coordinator, DescribeGroup, EndStaged, Generation, GroupConfig,
    Input, MemberId, OffsetCommit, OffsetFetch, Output, Reply, Request, StageOffsets,
};
use crate::machine::{Producer, Ticket};

/// Does nothing: the test drives the coordinator directly.
struct NoopWaiter;

impl Waiter for NoopWaiter {
    fn wake(&self) {}
}

const ME: NodeId = NodeId(1);

/// A coordinator whose partition is stored on an in-memory disk, driven by hand.
struct Driver {
    disk: MemDisk,
    partition: Partition<NoopWaiter>,
    coordinator: CoordinatorTerm<Coordinator>,
    now: Now,
    tickets: u64,
}

impl Driver {
    fn new() -> Self {
        let disk = MemDisk::new();
        let topic = TopicName::new(TopicName::CONSUMER_OFFSETS).expect("a valid topic name");
        let id = TopicPartition { topic, partition: PartitionIndex(0) };
        disk.create_dir(Path::new("/log")).expect("the disk is new");
        let opening = OpenContext {
            topic_id: Some(TopicId::ZERO),
            clean_shutdown: false,
            recovery_point: Offset::ZERO,
            log_start_offset: Offset::ZERO,
            now: TimestampMs(0),
        };
        let files = OpenFiles::new(disk.any(), Budget::default());
        let opened = Log::open(&files, Path::new("/log"), LogConfig::default(), opening);
        let (log, _) = opened.expect("an empty log");
        let mut partition = Partition::new(id.clone(), TopicId::ZERO, log);
        partition.become_leader(
            crate::partition::Leadership::alone(ME, LeaderEpoch(0)),
            crate::machine::Instant::default(),
        );
        let coordinator = CoordinatorTerm::new(id, LeaderEpoch(0), GroupConfig::default());
        let now = Now {
            instant: crate::machine::Instant::default(),
            wall: TimestampMs(1_700_000_000_000),
        };
        Self { disk, partition, coordinator, now, tickets: 0 }
    }

    fn next(&mut self) -> (NextStep<Coordinator>, Vec<Output>) {
        let mut released = Vec::new();
        let next = self.coordinator.next(self.now, true, Some(&mut self.partition), &mut released);
        (next, released)
    }

    /// Runs the loader that the coordinator asks for.
    fn load(&mut self) {
        let (NextStep::Load(mut loader), _) = self.next() else { panic!("a load is due") };
        while let Some(plan) = loader.plan(&self.partition).expect("the partition is served") {
            loader.replay(plan.load()).expect("the records are readable");
        }
        self.coordinator.loaded(self.now, Ok(*loader));
    }

    fn call(&mut self, request: impl Into<Request>) -> Vec<Output> {
        self.tickets += 1;
        let input = Input::Request(Ticket(self.tickets), request.into());
        let mut released = Vec::new();
        self.coordinator.handle(self.now, input, Some(&mut self.partition), &mut released);
        released
    }

    fn sync(&mut self) {
        let task = self.partition.unflushed().expect("something was written");
        let flushed = task.run().expect("the disk works");
        drop(self.partition.flushed(flushed));
    }

    fn later(&mut self, wait: Duration) {
        self.now.instant = self.now.instant.after(wait);
    }

    /// Starts a new leader epoch of the same partition.
    fn lead_again(&mut self, epoch: i32) {
        let epoch = LeaderEpoch(epoch);
        self.partition.become_leader(
            crate::partition::Leadership::alone(ME, epoch),
            crate::machine::Instant::default(),
        );
        let partition = self.partition.id().clone();
        self.coordinator = CoordinatorTerm::new(partition, epoch, GroupConfig::default());
    }
}

fn commit(offset: i64) -> OffsetCommit {
    let position = CommitPartition {
        partition: PartitionIndex(0),
        offset: Offset(offset),
        leader_epoch: LeaderEpoch::NONE,
        metadata: "".into(),
    };
    let name = TopicName::new("logs").expect("a valid topic name");
    OffsetCommit {
        group: "g".into(),
        generation: Generation::NONE,
        member_id: MemberId::default(),
        instance_id: None,
        retention: None,
        knows_group_id_not_found: true,
        topics: vec![CommitTopic { name, id: TopicId::ZERO, partitions: vec![position] }],
    }
}

fn fetch() -> OffsetFetch {
    OffsetFetch { group: "g".into(), member: None, topics: None, require_stable: false }
}

/// Returns the errors of commits and fetches, and the fetched offsets.
fn outcomes(released: &[Output]) -> Vec<(ErrorCode, i64)> {
    let one = |output: &Output| match &output.reply {
        Reply::OffsetCommit(reply) | Reply::StageOffsets(reply) => {
            (reply.topics[0].partitions[0].1, -1)
        }
        Reply::OffsetFetch(reply) => {
            let first = reply.topics.first().and_then(|topic| topic.partitions.first());
            (reply.error, first.map_or(-1, |kept| kept.offset.get()))
        }
        other => panic!("unexpected reply {other:?}"),
    };
    released.iter().map(one).collect()
}

#[test]
fn a_commit_is_answered_once_it_is_on_disk_and_survives_a_change_of_leader() {
    let mut driver = Driver::new();
    let loading = (ErrorCode::CoordinatorLoadInProgress, -1);
    assert_eq!(outcomes(&driver.call(commit(5))), [loading]);
    driver.load();
    assert_eq!(outcomes(&driver.call(commit(5))), []);
    assert_eq!(driver.coordinator.waits_for(), Some(Offset(1)));
    driver.sync();
    assert_eq!(outcomes(&driver.next().1), [(ErrorCode::None, -1)]);

    driver.lead_again(1);
    driver.load();
    assert_eq!(outcomes(&driver.call(fetch())), [(ErrorCode::None, 5)]);
}

/// Regression: a client timed out and aborted. Its offsets arrived after the marker, and began a
/// transaction that never ended: readers of committed offsets waited forever.
#[test]
fn offsets_are_not_staged_in_a_transaction_that_may_have_ended_since_it_was_verified() {
    let mut driver = Driver::new();
    driver.load();
    let producer = Producer { id: ProducerId(7), epoch: ProducerEpoch(0) };
    let verified_at = driver.partition.marker_cursor().ok();
    let stage = |verified_at| StageOffsets { producer, verified_at, commit: commit(5) };
    let marker = EndTransactionMarker { outcome: Outcome::Abort, coordinator_epoch: 0 };
    driver.call(EndStaged { producer, marker, bumps_epoch: false });
    let refused = [(ErrorCode::CoordinatorLoadInProgress, -1)];
    assert_eq!(outcomes(&driver.call(stage(verified_at))), refused);
    assert!(!driver.partition.has_open(producer));

    let verified_at = driver.partition.marker_cursor().ok();
    assert_eq!(outcomes(&driver.call(stage(verified_at))), [], "it waits for the disk");
    assert!(driver.partition.has_open(producer));
}

/// The last records of the log may exist on only one replica, so an offset loaded from them could
/// still be lost.
#[test]
fn loaded_offsets_are_returned_only_once_they_are_acknowledged() {
    let mut driver = Driver::new();
    driver.load();
    driver.call(commit(5));
    driver.lead_again(1);
    driver.load();
    assert!(!driver.coordinator.is_available(&driver.partition));
    assert_eq!(outcomes(&driver.call(fetch())), [(ErrorCode::CoordinatorLoadInProgress, -1)]);
    assert_eq!(driver.coordinator.waits_for(), Some(Offset(1)));
    driver.sync();
    assert!(driver.coordinator.is_available(&driver.partition));
    assert_eq!(outcomes(&driver.call(fetch())), [(ErrorCode::None, 5)]);
}

#[test]
fn pending_requests_fail_when_leadership_is_lost_or_the_disk_is_too_slow() {
    let mut driver = Driver::new();
    driver.load();
    driver.call(commit(5));
    driver.later(GroupConfig::default().commit_timeout);
    assert_eq!(outcomes(&driver.next().1), [(ErrorCode::CoordinatorNotAvailable, -1)]);

    driver.call(commit(6));
    driver.partition.become_leader(
        crate::partition::Leadership::alone(ME, LeaderEpoch(1)),
        crate::machine::Instant::default(),
    );
    let (next, released) = driver.next();
    assert!(matches!(next, NextStep::End));
    assert_eq!(outcomes(&released), [(ErrorCode::NotCoordinator, -1)]);
    assert_eq!(outcomes(&driver.call(commit(7))), [(ErrorCode::NotCoordinator, -1)]);
}

#[test]
fn a_coordinator_that_cannot_write_fails_pending_requests_and_reloads_its_log() {
    let mut driver = Driver::new();
    driver.load();
    driver.call(commit(5));
    driver.disk.set_capacity(Some(0));
    let mut large = commit(6);
    large.topics[0].partitions[0].metadata = "m".repeat(4000).into();
    let mut released = Vec::new();
    for _ in 0..1000 {
        released = driver.call(large.clone());
        if !released.is_empty() {
            break;
        }
    }
    let not_available = (ErrorCode::CoordinatorNotAvailable, -1);
    assert!(
        released.len() > 1 && outcomes(&released).iter().all(|outcome| *outcome == not_available),
        "{released:?}"
    );
    assert!(matches!(driver.next().0, NextStep::Wait(Some(_))), "it pauses before it tries again");

    driver.disk.set_capacity(None);
    driver.later(RETRY_BACKOFF);
    driver.load();
    driver.sync();
    assert_eq!(outcomes(&driver.call(fetch())), [(ErrorCode::None, 6)]);
}

#[test]
fn a_coordinator_that_resigned_while_loading_does_not_become_active() {
    let mut driver = Driver::new();
    let (NextStep::Load(loader), _) = driver.next() else { panic!("a load is due") };
    driver.coordinator.resign(&mut Vec::new());
    driver.coordinator.loaded(driver.now, Ok(*loader));
    let released = driver.call(DescribeGroup { group: "g".into() });
    let Some(Reply::DescribeGroup(group)) = released.first().map(|output| &output.reply) else {
        panic!("{released:?}")
    };
    assert_eq!(group.error, ErrorCode::NotCoordinator);
}

/// Regression: the loader waited in a busy loop for the records that a truncation had removed.
#[test]
fn a_load_ends_when_the_leader_epoch_does() {
    for leads_again in [false, true] {
        let mut driver = Driver::new();
        driver.load();
        driver.call(commit(5));
        driver.lead_again(1);
        let (NextStep::Load(mut loader), _) = driver.next() else { panic!("a load is due") };

        driver.partition.follow(NodeId(2), LeaderEpoch(2));
        driver.partition.truncate(Offset::ZERO, |_| Ok(())).expect("the disk works");
        if leads_again {
            driver.lead_again(3);
        }
        assert!(loader.plan(&driver.partition).is_err(), "leads again: {leads_again}");
    }
}
