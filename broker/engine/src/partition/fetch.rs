//! Fetches: which records a reader gets from its partitions, and whether it waits for more.
//!
//! A fetch names many partitions, and the minimum size of a response. Each pass ([`FetchPass`])
//! reads them in the reader's order and divides the allowed bytes among them; [`Partition::fetch`]
//! plans the read of one partition. If a pass finds too little, the reader waits on its partitions
//! ([`Partition::park_reader`]), or in its fetch session, and retries when one of them advances. It
//! is answered at once if waiting would not help:
//!
//! | the pass found | the reader does not wait because |
//! |---|---|
//! | at least `min_bytes` | it has what it asked for |
//! | a partition that fails, or whose log diverges from the reader's | it has to react to that |
//! | a read that was ended by a limit or the end of a segment | more records are available to the next fetch |
//! | no partition to wait on | nothing could wake it |

use protocol::ErrorCode;
use protocol::ids::{LeaderEpoch, NodeId, Offset};
use storage::log::{AbortedSearch, ReadLimits, ReadPlan};

use super::leader::check_epoch;
use super::{Isolation, Offsets, Partition, RemotePlan, Waiter, WaiterId, Watch};

/// The part of a fetch that concerns one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionRequest {
    /// The first offset. The batch that contains it is returned whole.
    pub from: Offset,
    /// The maximum number of bytes. A follower on a full disk asks for 0, and learns only the
    /// offsets.
    pub bytes_max: usize,
    /// The reader's leader epoch (KIP-320).
    pub leader_epoch: LeaderEpoch,
    /// The epoch of the reader's last record, if the reader asks whether its log has diverged
    /// (KIP-595).
    pub last_fetched_epoch: LeaderEpoch,
    /// The offset up to which a follower has synced its log; 0 for consumers.
    pub synced: Offset,
    /// The start of a follower's log. `None` for consumers.
    pub start: Option<Offset>,
    /// The follower's log start offset that would survive a crash.
    pub start_on_disk: Option<Offset>,
}

/// The reader of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reader {
    /// A consumer, which sees what its isolation level allows.
    Consumer(Isolation),
    /// A follower, which sees all records.
    Replica {
        /// The follower's node id.
        id: NodeId,
        /// The broker epoch of its process.
        broker_epoch: i64,
    },
}

/// The part of a fetch that concerns all its partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FetchLimits {
    /// The minimum number of bytes for a response before the timeout (`min_bytes`).
    pub bytes_min: usize,
    /// The maximum number of bytes. A larger first batch is returned anyway, so that the reader
    /// makes progress.
    pub bytes_max: usize,
    /// The reader.
    pub reader: Reader,
    /// True if this reader may also fetch from followers (KIP-392).
    pub followers_serve: bool,
}

impl FetchLimits {
    /// Returns `false` for a follower that asks for no records and fetches only to report its
    /// progress.
    fn asks_for_records(&self, wanted: &PartitionRequest) -> bool {
        self.bytes_max.min(wanted.bytes_max) > 0 || matches!(self.reader, Reader::Consumer(_))
    }

    /// Returns whether a partition with these offsets has records that the reader wants, whether or
    /// not they fit into this fetch.
    pub fn wants_records(&self, wanted: &PartitionRequest, offsets: &Offsets) -> bool {
        match self.reader {
            Reader::Consumer(isolation) => wanted.from < offsets.visible(isolation),
            Reader::Replica { .. } => wanted.from < offsets.end && wanted.bytes_max > 0,
        }
    }
}

/// The read of one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fetch {
    /// The wanted records, limited to the bytes that the reader may still receive.
    pub wanted: PartitionRequest,
    /// True if the first batch is returned even if it exceeds `wanted.bytes_max`.
    pub at_least_one: bool,
    /// The reader.
    pub reader: Reader,
    /// True if followers serve consumers too.
    pub followers_serve: bool,
}

/// The result of a fetch from one partition.
#[derive(Debug)]
pub struct Fetched {
    /// The planned read. `None` if there are no records at that offset yet, or the logs have
    /// diverged.
    pub plan: Option<ReadPlan>,
    /// The planned read from the store, instead of `plan`, if a consumer asks for records before
    /// the local start.
    pub remote: Option<Box<RemotePlan>>,
    /// The partition's offsets at the time of the fetch.
    pub offsets: Offsets,
    /// The point where the logs diverge: the largest epoch that both logs have, and its end offset
    /// in this broker's log.
    pub diverging: Option<(LeaderEpoch, Offset)>,
    /// True if requests wait for followers to sync the records.
    pub is_sync_awaited: bool,
    /// A replica closer to the reader, which the reader should fetch from instead (KIP-392).
    pub preferred_replica: Option<NodeId>,
    /// Finds the aborted transactions among the records, for `read_committed` readers.
    pub aborted: Option<AbortedSearch>,
}

/// One pass over all partitions of a fetch.
#[derive(Clone, Copy, Debug)]
pub struct FetchPass {
    limits: FetchLimits,
    /// The bytes found so far.
    bytes: usize,
    /// True if a partition can wake the reader.
    may_wait: bool,
    /// True if the reader should be answered at once.
    is_urgent: bool,
    /// True if a batch has not fitted into the rest of the response.
    has_overflowed: bool,
}

impl FetchPass {
    /// Creates a pass that has not read any partition yet.
    pub fn new(limits: FetchLimits) -> Self {
        Self { limits, bytes: 0, may_wait: false, is_urgent: false, has_overflowed: false }
    }

    /// Records that the reader also has partitions that the pass skips. They can wake it.
    pub fn record_skipped_partitions(&mut self) {
        self.may_wait = true;
    }

    /// Returns whether the response has space for the records of another partition.
    pub fn has_space(&self) -> bool {
        let gets_first_batch = self.bytes == 0 && matches!(self.limits.reader, Reader::Consumer(_));
        !self.has_overflowed && (self.bytes < self.limits.bytes_max || gets_first_batch)
    }

    /// Calls `fetch` to plan the read of the next partition, and counts its result.
    pub fn fetch_partition(
        &mut self,
        wanted: &PartitionRequest,
        fetch: impl FnOnce(&Fetch) -> Result<Fetched, ErrorCode>,
    ) -> Result<Fetched, ErrorCode> {
        let left = self.limits.bytes_max.saturating_sub(self.bytes);
        let fetched = fetch(&Fetch {
            wanted: PartitionRequest { bytes_max: wanted.bytes_max.min(left), ..*wanted },
            at_least_one: self.bytes == 0 && self.limits.asks_for_records(wanted),
            reader: self.limits.reader,
            followers_serve: self.limits.followers_serve,
        });
        match &fetched {
            Ok(Fetched { plan, diverging, preferred_replica, .. }) => {
                self.may_wait = true;
                self.bytes += plan.as_ref().map_or(0, ReadPlan::bytes_len);
                // The partition has records, but its next batch does not fit behind those of
                // others.
                let is_full =
                    self.bytes > 0 && plan.as_ref().is_some_and(|plan| plan.bytes_len() == 0);
                self.has_overflowed |= is_full && left < wanted.bytes_max;
                self.is_urgent |= is_full
                    || preferred_replica.is_some()
                    || diverging.is_some()
                    || plan.as_ref().is_some_and(ReadPlan::has_more);
            }
            Err(_) => self.is_urgent = true,
        }
        fetched
    }

    /// Counts the bytes that a [remote plan](Fetched::remote) has yielded. They are 0 if its first
    /// batch does not fit.
    pub fn record_remote(&mut self, bytes: usize) {
        self.bytes += bytes;
        // More records follow the remote-only ones.
        self.is_urgent |= self.bytes > 0;
    }

    /// Returns whether the pass has found no records.
    pub fn is_empty(&self) -> bool {
        self.bytes == 0
    }

    /// Returns whether to answer the reader now instead of waiting for more.
    pub fn is_enough(&self) -> bool {
        self.is_urgent || !self.may_wait || self.bytes >= self.limits.bytes_min
    }
}

impl<W: Waiter> Partition<W> {
    /// Plans a read.
    pub fn fetch(&self, fetch: &Fetch) -> Result<Fetched, ErrorCode> {
        let Fetch { wanted, at_least_one, reader, followers_serve } = fetch;
        match self.following() {
            // A follower serves other replicas too: they repair their logs from it.
            Some(following) if *followers_serve || matches!(reader, Reader::Replica { .. }) => {
                check_epoch(following.epoch, wanted.leader_epoch)?;
            }
            _ => self.leader()?.check_epoch(wanted.leader_epoch)?,
        }
        let offsets = self.offsets();
        let is_sync_awaited = self.is_sync_awaited();
        let without_records = |diverging| Fetched {
            plan: None,
            remote: None,
            offsets,
            diverging,
            is_sync_awaited,
            preferred_replica: None,
            aborted: None,
        };
        let diverging = match reader {
            Reader::Replica { id, .. } => self.follower_divergence(*id, wanted),
            Reader::Consumer(_) => self.divergence(wanted),
        };
        if diverging.is_some() {
            return Ok(without_records(diverging));
        }
        let up_to = match reader {
            Reader::Consumer(isolation) => offsets.visible(*isolation),
            // A follower below the local start must restart its log there.
            Reader::Replica { .. } if wanted.from < offsets.local_start => {
                return Ok(without_records(None));
            }
            Reader::Replica { .. } if self.following().is_some() => offsets.high_watermark,
            Reader::Replica { .. } => offsets.end,
        };
        // A consumer that has read further at the source of a link waits for the copy. An error
        // would reset its position.
        let may_be_ahead = || matches!(reader, Reader::Consumer(_)) && self.is_linked();
        if wanted.from < offsets.start || (wanted.from > offsets.end && !may_be_ahead()) {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        if wanted.from >= up_to || (wanted.bytes_max == 0 && !*at_least_one) {
            return Ok(without_records(None));
        }
        let limits = ReadLimits { max_bytes: wanted.bytes_max, up_to, at_least_one: *at_least_one };
        let wants_aborted = *reader == Reader::Consumer(Isolation::ReadCommitted);
        if let Some(plan) = self.plan_remote(wanted.from) {
            let limits = ReadLimits { up_to: offsets.local_start, ..limits };
            let remote = Some(Box::new(RemotePlan { limits, wants_aborted, ..plan }));
            return Ok(Fetched { remote, ..without_records(None) });
        }
        let plan = self.log().read(wanted.from, limits).map_err(|_| ErrorCode::OffsetOutOfRange)?;
        let aborted = wants_aborted.then(|| self.log().aborted_from(wanted.from));
        Ok(Fetched { plan: Some(plan), aborted, ..without_records(None) })
    }

    /// Redirects a consumer to one of the `near` replicas, if one of them has the wanted offset.
    pub fn redirect(&self, near: &[NodeId], wanted: &PartitionRequest) -> Option<Fetched> {
        let replicas = self.leader().ok()?.replicas();
        let offsets = self.offsets();
        let preferred_replica = replicas.readable_at(near, wanted.from)?;
        // Only the leader reads from the store.
        if wanted.from < offsets.local_start {
            return None;
        }
        Some(Fetched {
            plan: None,
            remote: None,
            offsets,
            diverging: None,
            is_sync_awaited: false,
            preferred_replica: Some(preferred_replica),
            aborted: None,
        })
    }

    /// Returns whether requests wait for the replicas to sync their records.
    fn is_sync_awaited(&self) -> bool {
        !self.log.config().write_caching && self.waiters.is_watched(Watch::Acknowledged)
    }

    /// If the reader's log diverges from ours before `wanted.from`, returns the largest epoch that
    /// both logs have, and its end offset in our log (KIP-320, KIP-595).
    pub(super) fn divergence(&self, wanted: &PartitionRequest) -> Option<(LeaderEpoch, Offset)> {
        if wanted.last_fetched_epoch == LeaderEpoch::NONE {
            return None;
        }
        let (epoch, end) = self.end_of_epoch(wanted.last_fetched_epoch)?;
        (epoch < wanted.last_fetched_epoch || end < wanted.from).then_some((epoch, end))
    }

    /// Like [`Self::divergence`]. An empty log has no epoch to compare, but it lacks records if it
    /// starts after the leader's. A complete follower has merely learned of a deletion before this
    /// leader. Any other must restart its log at the leader's log start.
    pub(super) fn follower_divergence(
        &self,
        id: NodeId,
        wanted: &PartitionRequest,
    ) -> Option<(LeaderEpoch, Offset)> {
        let start = self.log.start_offset();
        let skips_records = wanted.start == Some(wanted.from)
            && wanted.from > start
            && self.leader().is_ok_and(|leader| !leader.is_complete(id));
        if skips_records { Some((LeaderEpoch(0), start)) } else { self.divergence(wanted) }
    }

    /// Parks a reader until the partition advances beyond `seen`. Returns `None`, and wakes the
    /// waiter at once, if it already has, or if the partition is offline.
    pub fn park_reader(&mut self, reader: Reader, seen: &Offsets, waiter: W) -> Option<WaiterId> {
        let bound = |offsets: &Offsets| match reader {
            Reader::Consumer(_) => offsets.high_watermark,
            Reader::Replica { .. } => offsets.end,
        };
        let reaches = bound(seen).next();
        if !self.is_in_service() || bound(&self.offsets()) >= reaches {
            waiter.wake();
            return None;
        }
        let watch = match reader {
            Reader::Consumer(_) => Watch::Visible,
            Reader::Replica { .. } => Watch::Appended,
        };
        Some(self.park(watch, reaches, waiter))
    }
}
