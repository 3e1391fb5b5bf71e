//! A partition: its log, this broker's role for it, and the requests that wait for it.
//!
//! The broker keeps each partition behind a lock, which a connection's task holds only to append or
//! to plan a read. An append is a copy in memory; requests wait for a sync, a cold read or a slow
//! replica without holding the lock.
//!
//! # Replication
//!
//! The protocol is Kafka's: a leader, a set of in-sync replicas (ISR) that the controller keeps,
//! and followers that fetch. Start with `produce` for an acknowledgement, `replicas` and `in_sync`
//! for the ISR, `follower` for truncation, `handover` for a planned change of leader, and
//! `deletion` for the log start. `tier` has the part of the log that is in an object store.
//!
//! # The offsets
//!
//! [`Offsets`] defines their order. With a single replica the high watermark is the log end: a
//! record is visible as soon as it is appended, as in Kafka. With `acks=all`, it is *acknowledged*
//! once it is synced, unless the topic sets `write.caching=true`. A power failure may lose records
//! that consumers have read but that were never acknowledged; the leader epoch, bumped at every
//! start, lets clients notice (KIP-320).

pub mod budget;
mod deferred;
mod deletion;
mod durability;
mod fetch;
mod fetch_state;
mod follower;
mod handover;
mod in_sync;
mod leader;
mod lease;
mod linked;
mod listing;
mod maintenance;
mod offsets;
mod pending;
mod produce;
mod recent_markers;
mod remote_reads;
mod replicas;
mod restored;
mod retention;
mod tier;
mod verification;
mod waiters;

use std::io;

use protocol::ErrorCode;
use protocol::batch::RecordBatch;
use protocol::ids::{LeaderEpoch, Offset, ProducerId, TimestampMs, TopicId, TopicPartition};
use storage::log::{Appended, LeaderAppend, Log, TruncateError};
use storage::producer::Origin;

use self::deferred::DeferredBatches;
use self::leader::PastLeadership;
use self::linked::Linked;
use self::recent_markers::RecentMarkers;
use crate::machine::{Instant, MarkerCursor, Producer};

pub use deletion::{Deletion, Offloaded};
pub use fetch::{Fetch, FetchLimits, FetchPass, Fetched, PartitionRequest, Reader};
pub use fetch_state::{FetchState, Interest};
pub use follower::{Following, LeaderOffsets, Truncation, TruncationError};
pub use handover::Eviction;
pub use in_sync::{IsrProposal, ProposalStatus};
pub use leader::{Leader, Leadership};
pub use lease::Lease;
pub use linked::{CopyError, CopyPosition, SourceRecords};
pub use listing::{ListedOffset, OffsetLookup, OffsetSpec};
pub use maintenance::LogMaintenance;
pub use offsets::Offsets;
pub use pending::PendingRecords;
pub use produce::{AcksAll, AwaitedAck, ProduceError, Produced};
pub use protocol::Isolation;
pub use remote_reads::RemotePlan;
pub use replicas::{LeaderPosition, Progress, Replicas, UnreachableNodes};
pub use retention::{
    DeletionReason, LocalRetention, OffloadReason, RetentionContext, RetentionPolicy,
};
pub use tier::{Seek, Tier, Upload};
pub use verification::{Comparison, UnverifiedReason, VerificationStep};
pub use waiters::{Waiter, WaiterId, Waiters, Watch};

/// The role of this broker for a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Role {
    /// The leader: producers append here and consumers read here.
    Leader(Leader),
    /// A follower: it copies the leader's log.
    Follower(Following),
    /// Not in service: the log or its log dir has failed, or the controller has not assigned a role
    /// yet.
    Offline(ErrorCode),
}

/// One partition on this broker.
#[derive(Debug)]
pub struct Partition<W: Waiter> {
    id: TopicPartition,
    topic_id: TopicId,
    log: Log,
    role: Role,
    /// Set if the leader copies its records from the source of a link.
    linked: Option<Linked>,
    /// Set if this broker leads, and the partition is uploaded to an object store.
    tier: Option<Box<Tier>>,
    high_watermark: Offset,
    /// The latest log start offset in a checkpoint.
    start_on_disk: Offset,
    /// The last [`LeaderOffsets::synced`] that this replica received from its leader.
    synced_by_all: Offset,
    waiters: Waiters<W>,
    /// The batches that idempotent producers must send again.
    deferred: DeferredBatches,
    recent_markers: RecentMarkers,
    /// The last leadership of this broker that has ended.
    past_leadership: Option<Box<PastLeadership>>,
    /// The replicas whose disks are under pressure.
    pressures: Vec<deletion::Pressure>,
    /// The producers that must not write, because a transaction from before an undelete still lacks
    /// its marker.
    blocked_producers: Vec<ProducerId>,
    /// The leader epoch with which the partition has last returned from the trash, if it has.
    restored_in: LeaderEpoch,
}

/// The reason why nothing was appended.
#[derive(Debug, thiserror::Error)]
pub enum AppendError {
    /// This broker is not the leader, or the partition is offline or linked.
    #[error("the partition returned {0}")]
    NotLeader(ErrorCode),
    /// The log rejected the records.
    #[error(transparent)]
    Log(#[from] storage::log::AppendError),
}

impl AppendError {
    /// Returns the error code for the client. Temporary failures map to codes that clients retry.
    pub fn code(&self) -> ErrorCode {
        use storage::log::AppendError as Log;
        match self {
            Self::NotLeader(code) => *code,
            Self::Log(Log::Producer(rejected)) => rejected.code(),
            Self::Log(Log::MessageTooLarge { .. }) => ErrorCode::MessageTooLarge,
            Self::Log(Log::RecordListTooLarge { .. }) => ErrorCode::RecordListTooLarge,
            Self::Log(Log::Corrupt(_) | Log::OutOfOrder { .. }) => ErrorCode::CorruptMessage,
            Self::Log(Log::NoSpace(_) | Log::Failed(_) | Log::Fenced) => {
                ErrorCode::KafkaStorageError
            }
        }
    }

    /// Returns whether the log dir has failed.
    pub fn is_disk_failure(&self) -> bool {
        matches!(self, Self::Log(storage::log::AppendError::Failed(_)))
    }
}

impl<W: Waiter> Partition<W> {
    /// Creates a partition from an open log. It is offline until it is given a role.
    pub fn new(id: TopicPartition, topic_id: TopicId, log: Log) -> Self {
        let high_watermark = log.start_offset();
        let role = Role::Offline(ErrorCode::NotLeaderOrFollower);
        Self {
            id,
            topic_id,
            role,
            linked: None,
            tier: None,
            high_watermark,
            start_on_disk: log.start_offset(),
            synced_by_all: Offset::ZERO,
            log,
            waiters: Waiters::new(),
            deferred: DeferredBatches::default(),
            recent_markers: RecentMarkers::default(),
            past_leadership: None,
            pressures: Vec::new(),
            blocked_producers: Vec::new(),
            restored_in: LeaderEpoch::NONE,
        }
    }

    /// Restores the high watermark from a checkpoint.
    #[must_use]
    pub fn with_high_watermark(mut self, high_watermark: Offset) -> Self {
        self.high_watermark =
            high_watermark.min(self.log.end_offset()).max(self.log.start_offset());
        self
    }

    /// Returns the topic and the partition index.
    pub fn id(&self) -> &TopicPartition {
        &self.id
    }

    /// Returns the topic id.
    pub fn topic_id(&self) -> TopicId {
        self.topic_id
    }

    /// Returns the log.
    pub fn log(&self) -> &Log {
        &self.log
    }

    /// Returns the log for maintenance: rolls, repairs, configuration. Call
    /// [`Partition::advance_and_wake`] afterwards.
    pub fn log_mut(&mut self) -> LogMaintenance<'_> {
        LogMaintenance(&mut self.log)
    }

    /// Returns the current offsets.
    pub fn offsets(&self) -> Offsets {
        let local_start = self.log.start_offset();
        Offsets {
            start: self.tier().map_or(local_start, |tier| tier.start(local_start)),
            local_start,
            last_stable: self.log.producers().last_stable_offset(self.high_watermark, local_start),
            high_watermark: self.high_watermark,
            end: self.log.end_offset(),
            durable: self.log.durable_offset(),
            flushed: self.log.flushed_offset(),
            synced: match &self.role {
                Role::Leader(leader) => leader.lowest_synced(self.log.durable_offset()),
                Role::Follower(_) | Role::Offline(_) => self.log.durable_offset(),
            },
        }
    }

    /// Returns the exclusive upper bound of the records that count as acknowledged for `acks=all`.
    pub fn acknowledged(&self) -> Offset {
        self.offsets().acknowledged(self.log.config().write_caching)
    }

    /// Returns the leadership, or the error for a client that mistakes this broker for the leader.
    pub fn leader(&self) -> Result<&Leader, ErrorCode> {
        match &self.role {
            Role::Leader(leader) => Ok(leader),
            Role::Follower(_) => Err(ErrorCode::NotLeaderOrFollower),
            Role::Offline(code) => Err(*code),
        }
    }

    /// Returns whether this broker is the leader or a follower.
    pub fn is_in_service(&self) -> bool {
        !matches!(self.role, Role::Offline(_))
    }

    /// Makes this broker the leader. If it already leads in this epoch, only the replicas change. A
    /// lower epoch is ignored.
    pub fn become_leader(&mut self, leadership: Leadership, now: Instant) {
        if self.log.is_failed() {
            return;
        }
        let log_end = self.log.end_offset();
        match &mut self.role {
            Role::Leader(leader) if leadership.epoch < leader.epoch() => return,
            Role::Leader(leader) if leadership.epoch == leader.epoch() => {
                leader.change_replicas(leadership, now);
                // The offsets that the parked requests wait for may not be reached for a long time.
                if leader.is_high_watermark_stalled() {
                    self.waiters.release_all();
                }
            }
            Role::Leader(leader) => {
                let renewed = leader.renewed(leadership, log_end, now);
                self.change_role(Role::Leader(renewed));
            }
            Role::Follower(_) => {
                self.deferred.record_takeover();
                self.change_role(Role::Leader(Leader::new(leadership, log_end, now)));
            }
            Role::Offline(_) => {
                self.change_role(Role::Leader(Leader::new(leadership, log_end, now)))
            }
        }
        self.advance_and_wake();
    }

    /// Takes the partition offline. Parked requests wake up and fail with `code`.
    pub fn go_offline(&mut self, code: ErrorCode) {
        self.change_role(Role::Offline(code));
    }

    /// Changes the role and wakes all parked requests, which must check the partition again.
    fn change_role(&mut self, role: Role) {
        let offsets = self.offsets();
        if let Role::Leader(leader) = std::mem::replace(&mut self.role, role) {
            // A parked produce must still succeed if its records were acknowledged by now.
            self.past_leadership = Some(Box::new(PastLeadership { leader, offsets }));
        }
        if self.leader().is_err() {
            self.tier = None;
        }
        self.waiters.release_all();
    }

    /// Appends validated batches of a producer. The records are visible at once if this is the only
    /// replica.
    pub fn append(
        &mut self,
        batches: Vec<RecordBatch>,
        now: TimestampMs,
        origin: Origin,
    ) -> Result<Appended, AppendError> {
        let epoch = self.local_leader().map_err(AppendError::NotLeader)?.epoch();
        if matches!(origin, Origin::Markers { .. }) {
            for marker in batches.iter() {
                self.recent_markers.record(marker.header().producer_id);
            }
        }
        let appended = self.log.append_leader(batches, LeaderAppend { epoch, now, origin })?;
        self.advance_and_wake();
        Ok(appended)
    }

    /// Returns the current position in the sequence of transaction markers, for
    /// [`Partition::may_have_ended_since`].
    pub fn marker_cursor(&self) -> Result<MarkerCursor, ErrorCode> {
        Ok(self.recent_markers.cursor(self.leader()?.epoch()))
    }

    /// Returns whether this producer's transaction may have ended after the cursor `since` was
    /// taken.
    pub fn may_have_ended_since(&self, since: MarkerCursor, producer: ProducerId) -> bool {
        let same_leader = self.leader().is_ok_and(|leader| leader.epoch() == since.epoch);
        !same_leader || self.recent_markers.may_have_ended_since(since, producer)
    }

    /// Returns whether this producer has an open transaction here.
    pub fn has_open(&self, producer: Producer) -> bool {
        let known = self.log.producers().get(producer.id);
        known.is_some_and(|known| known.epoch == producer.epoch && known.open_since.is_some())
    }

    /// Returns the exclusive upper bound of what a reader sees.
    pub fn visible(&self, isolation: Isolation) -> Offset {
        self.offsets().visible(isolation)
    }

    /// Returns the largest known epoch that is not above `epoch`, and its end offset (KIP-101,
    /// KIP-279). A leader's own epoch ends at the log end even if it has no records yet; in that
    /// case, the previous epoch ends there too. Later epochs are unknown.
    pub fn end_of_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)> {
        let log_end = self.log.end_offset();
        let leader_epoch = self.leader().ok().map(Leader::epoch);
        if let Some(leader_epoch) = leader_epoch {
            if epoch == leader_epoch {
                return Some((epoch, log_end));
            }
            if epoch > leader_epoch {
                return None;
            }
        }
        let epochs = self.log.epochs();
        if let Some(found) = epochs.end_offset_for(epoch, log_end) {
            return Some((found.epoch, found.end_offset));
        }
        if leader_epoch.is_none() || epoch == LeaderEpoch::NONE {
            return None;
        }
        // Nothing was written after `epoch`. If the result were "unknown", the reader would assume
        // that the log was truncated.
        let last_epoch = epochs.latest().map_or(epoch, |last| last.epoch);
        Some((last_epoch, log_end))
    }

    /// Returns the offsets at which a reader may start, in order: the log start, the start of each
    /// segment, and the high watermark.
    pub fn segment_boundaries(&self) -> Result<Vec<Offset>, ErrorCode> {
        self.leader()?;
        let Offsets { start, local_start, high_watermark, .. } = self.offsets();
        let mut boundaries = Vec::new();
        if start < local_start {
            boundaries.push(start);
        }
        for segment in self.log.segments() {
            let boundary = segment.base_offset.max(local_start);
            if boundary >= high_watermark {
                break;
            }
            boundaries.push(boundary);
        }
        boundaries.push(high_watermark);
        Ok(boundaries)
    }

    /// Truncates the log to `offset`, because the leader has other records there. Returns the new
    /// log end offset. Blocks. For `lower_checkpoints` see [`Log::truncate_to`].
    ///
    /// # Panics
    /// If this broker is the leader: a leader never truncates its log.
    pub fn truncate(
        &mut self,
        offset: Offset,
        lower_checkpoints: impl FnOnce(Offset) -> io::Result<()>,
    ) -> Result<Offset, TruncateError> {
        assert!(self.leader().is_err(), "a leader never truncates its log");
        let truncated = self.log.truncate_to(offset, lower_checkpoints);
        self.clamp_offsets_to_log();
        truncated
    }

    /// Closes the log cleanly. The partition is offline afterwards, even if that failed.
    pub fn close(&mut self) -> Result<Offset, storage::log::CloseError> {
        self.go_offline(ErrorCode::NotLeaderOrFollower);
        self.log.close()
    }

    /// Parks `waiter`, the handle that wakes a waiting request, until the watched offset is at
    /// least `reaches`.
    pub fn park(&mut self, watch: Watch, reaches: Offset, waiter: W) -> WaiterId {
        self.waiters.park(watch, reaches, waiter)
    }

    /// Returns whether a waiter is still parked.
    pub fn has_parked(&self, id: WaiterId) -> bool {
        self.waiters.has(id)
    }

    /// Removes a parked waiter.
    pub fn unpark(&mut self, id: WaiterId) {
        self.waiters.unpark(id);
    }

    /// Advances the high watermark, checks the order of the offsets, and wakes the waiters whose
    /// offset is reached. Must be called after every change of the log.
    pub fn advance_and_wake(&mut self) {
        for waiter in &self.advance() {
            waiter.wake();
        }
    }

    /// Like [`Self::advance_and_wake`], but returns the waiters instead of waking them.
    fn advance(&mut self) -> Vec<W> {
        // A follower gets its high watermark from the leader.
        if let Role::Leader(leader) = &self.role {
            let high_watermark = leader.high_watermark(self.high_watermark, self.log.end_offset());
            assert!(high_watermark >= self.high_watermark, "a leader lowers its high watermark");
            self.high_watermark = high_watermark.max(self.log.start_offset());
        }
        // A transaction holds back the last stable offset until its marker is replicated.
        self.log.producers_mut().advance_high_watermark(self.high_watermark);
        let offsets = self.offsets();
        offsets.check();

        let acknowledged = offsets.acknowledged(self.log.config().write_caching);
        if let Role::Leader(leader) = &mut self.role {
            // The current value falls if a follower loses its disk, but acknowledgements stand.
            leader.acknowledged = leader.acknowledged.max(acknowledged);
        }

        if self.waiters.is_empty() {
            return Vec::new();
        }
        let mut released = self.waiters.release(Watch::Visible, offsets.high_watermark);
        released.extend(self.waiters.release(Watch::Acknowledged, acknowledged));
        released.extend(self.waiters.release(Watch::Appended, offsets.end));
        released.extend(self.waiters.release(Watch::Deleted, self.low_watermark()));
        released
    }
}

#[cfg(test)]
mod tests;
