//! A broker among the simulated replicas: its disk, its replica, and the in-memory state of its
//! process.

use std::collections::BTreeMap;
use std::path::Path;
use std::task::Waker;

use engine::machine::Instant;
use engine::metadata::Image;
use engine::partition::{IsrProposal, Partition};
use engine::reconcile::{Action, Local, LocalPartition, Origin, Role, plan};
use protocol::ErrorCode;
use protocol::batch::batches;
use protocol::ids::{LeaderEpoch, NodeId, Offset, TimestampMs, TopicPartition};
use storage::disk::MemDisk;
use storage::files::{Budget, OpenFiles};
use storage::log::{Log, LogConfig, OpenContext, ReadLimits};

use super::control::{PARTITION, TOPIC, TOPIC_ID};
use super::offset;
use crate::sim::topics::topic;

pub(super) type Replica = Partition<Waker>;

/// The role of a replica that was just opened.
const IDLE: Role = Role::Idle { epoch: LeaderEpoch::NONE };

/// A simulated broker.
pub(super) struct Node {
    id: NodeId,
    disk: MemDisk,
    /// The replica, if the disk has one. After a crash it is recovered at once, so that it can be
    /// checked while the broker is down.
    pub(super) replica: Option<Replica>,
    role: Role,
    /// The running process.
    pub(super) process: Option<Process>,
    /// True from the loss of the disk until the broker reports the loss to the controller.
    pub(super) has_unreported_loss: bool,
    /// The number of synced records that were compared with the acknowledged ones.
    verified: usize,
}

/// The state that a crash erases.
pub(super) struct Process {
    /// Identifies the process.
    pub(super) serial: u64,
    pub(super) broker_epoch: i64,
    /// The index of the newest metadata image that the process has received.
    pub(super) image: usize,
    /// The request number of the fetch that is in flight.
    pub(super) fetch: Option<u64>,
    /// The ISR change proposals that are in flight, by request number.
    pub(super) sent: BTreeMap<u64, IsrProposal>,
    /// The proposals to send again.
    pub(super) to_retry: Vec<IsrProposal>,
}

impl Process {
    pub(super) fn new(serial: u64, broker_epoch: i64, image: usize) -> Self {
        Self {
            serial,
            broker_epoch,
            image,
            fetch: None,
            sent: BTreeMap::new(),
            to_retry: Vec::new(),
        }
    }
}

impl Node {
    /// Creates a broker with an empty disk. It does not run yet.
    pub(super) fn new(id: NodeId) -> Self {
        Self {
            id,
            disk: MemDisk::new(),
            replica: None,
            role: IDLE,
            process: None,
            has_unreported_loss: false,
            verified: 0,
        }
    }

    /// Returns the process and the replica, if both exist.
    pub(super) fn serving(&mut self) -> Option<(&mut Process, &mut Replica)> {
        self.process.as_mut().zip(self.replica.as_mut())
    }

    /// Cuts the power. The seed determines which unsynced data survives.
    pub(super) fn crash(&mut self, seed: u64) {
        let had_replica = self.replica.take().is_some();
        self.disk.crash(seed);
        self.process = None;
        if had_replica {
            self.open_replica();
        }
    }

    /// Carries out the reconciler's plan for an image.
    pub(super) fn reconcile(&mut self, image: &Image, now: Instant) {
        let mut local = Local::default();
        if self.replica.is_some() {
            let local_partition =
                LocalPartition { topic_id: TOPIC_ID, role: self.role, origin: Origin::Assigned };
            local
                .topics
                .entry(topic(TOPIC))
                .or_default()
                .partitions
                .insert(PARTITION, local_partition);
        }
        for action in plan(self.id, &local, image) {
            match (action, &mut self.replica) {
                (Action::Create { .. }, _) => self.open_replica(),
                (Action::Delete { .. }, _) => (self.replica, self.disk) = (None, MemDisk::new()),
                (Action::Suspend { epoch, .. }, Some(replica)) => {
                    replica.go_offline(ErrorCode::LeaderNotAvailable);
                    self.role = Role::Idle { epoch };
                }
                (Action::Follow { leader, epoch, .. }, Some(replica)) => {
                    replica.follow(leader, epoch);
                    self.role = Role::Follower { leader, epoch };
                }
                (Action::Lead { leadership, .. }, Some(replica)) => {
                    replica.become_leader(leadership.clone(), now);
                    let epoch = leadership.epoch;
                    let partition_epoch = leadership.partition_epoch;
                    self.role = Role::Leader { epoch, partition_epoch };
                }
                _ => {}
            }
        }
    }

    fn open_replica(&mut self) {
        let open_context = OpenContext {
            topic_id: Some(TOPIC_ID),
            clean_shutdown: false,
            recovery_point: Offset::ZERO,
            log_start_offset: Offset::ZERO,
            now: TimestampMs(0),
        };
        let config = LogConfig { segment_bytes: 2_000, ..LogConfig::default() };
        let files = OpenFiles::new(self.disk.any(), Budget::default());
        let (log, _) =
            Log::open(&files, Path::new(TOPIC), config, open_context).expect("the log opens");
        let id = TopicPartition { topic: topic(TOPIC), partition: PARTITION };
        (self.replica, self.role) = (Some(Partition::new(id, TOPIC_ID, log)), IDLE);
        self.forget_verified();
    }

    /// Returns the offset up to which this broker, as the leader, acknowledges records.
    pub(super) fn acknowledged(&self) -> Offset {
        let leader = self.replica.as_ref().filter(|replica| replica.leader().is_ok());
        leader.map_or(Offset::ZERO, Replica::acknowledged)
    }

    /// Returns the numbers of the records that this broker has acknowledged, beginning at an
    /// offset.
    pub(super) fn acknowledged_records(&self, from: Offset) -> Vec<u64> {
        self.records(from, self.acknowledged())
    }

    /// Returns the numbers of the records that are on disk, beginning at an offset.
    pub(super) fn synced_records(&self, from: Offset) -> Vec<u64> {
        let log = self.replica.as_ref().map(Replica::log);
        self.records(from, log.map_or(Offset::ZERO, Log::flushed_offset))
    }

    /// Returns the offset up to which the disk has the acknowledged records.
    pub(super) fn verify(&mut self, acknowledged: &[u64]) -> Offset {
        if self.replica.is_none() {
            return Offset::ZERO;
        }
        if self.verified < acknowledged.len() {
            let synced = self.synced_records(offset(self.verified));
            let pairs = synced.iter().zip(&acknowledged[self.verified..]);
            self.verified += pairs.take_while(|(has, wanted)| has == wanted).count();
        }
        offset(self.verified)
    }

    /// Makes the next check read the whole log, because records may have been removed.
    pub(super) fn forget_verified(&mut self) {
        self.verified = 0;
    }

    fn records(&self, mut from: Offset, up_to: Offset) -> Vec<u64> {
        let mut numbers = Vec::new();
        while let Some(replica) = self.replica.as_ref().filter(|_| from < up_to) {
            let limits = ReadLimits { max_bytes: usize::MAX, up_to, at_least_one: true };
            let plan = replica.log().read(from, limits).expect("the offset is in the log");
            for batch in batches(plan.load().expect("the disk works").concat().into()) {
                // Each batch has one record, with its number as the timestamp.
                let batch = batch.expect("a whole batch");
                numbers.push(batch.header().max_timestamp.get().unsigned_abs());
                from = batch.header().next_offset();
            }
        }
        numbers
    }
}
