//! A fetch session: its partitions, and which of them a fetch has to read.
//!
//! | a partition is | if | a fetch reads it |
//! |---|---|---|
//! | due | the client has named it, it has changed, or its last result must be repeated | always |
//! | in the backlog | its records were withheld, or did not fit | while the response has space |
//! | idle | the client knows all about it | not at all, until it puts itself on the [`ReadyList`] |
//!
//! Several fetches of a session may be in progress, and any of them may be abandoned. So a
//! partition stays due until a response has the result of its latest read.

use std::collections::BTreeSet;
use std::iter::Peekable;
use std::net::IpAddr;
use std::sync::{Arc, Weak};

use engine::metadata::{Acls, Links};
use engine::partition::{Lease, PartitionRequest, Reader};
use indexmap::IndexMap;
use protocol::ErrorCode;
use protocol::ids::{NodeId, TopicName};

use super::{Cached, Key, SessionRequest, TopicKey};
use crate::logs::hosted::HostedPartition;
use crate::logs::ready_list::{Changes, ReadyList, Subscription};
use crate::scheduling::{MemoryPool, Reservation};
use crate::telemetry::choices::MemoryCategory;

/// The maximum number of partitions in a session. Each request may add some, so there would be no
/// limit otherwise.
pub(super) const PARTITIONS_MAX: usize = 120_000;

/// The memory of a partition's subscriptions, and of its entries in the ready list and among the
/// due partitions.
const TRACKING_BYTES: usize = 112;

/// The partitions of one session. The slot of a partition is its index.
#[derive(Debug)]
pub(crate) struct Session {
    /// The epoch that the next incremental fetch must have.
    next_epoch: i32,
    /// The number of incremental fetches so far.
    fetches: u64,
    partitions: IndexMap<Key, Entry>,
    due: BTreeSet<usize>,
    /// Has no slot that is due.
    backlog: BTreeSet<usize>,
    ready: Arc<ReadyList>,
    /// The slot at which the next fetch starts to read, so that a busy partition cannot starve
    /// those after it.
    first: usize,
    /// The number of passes so far.
    passes: u64,
    /// The parameters of the last pass.
    parameters: Option<FetchParameters>,
    reservation: Reservation,
}

#[derive(Debug)]
struct Entry {
    wanted: PartitionRequest,
    sent: Option<SentState>,
    /// The number of the fetch that has added it, or named its leader epoch. A follower ignores it
    /// in the responses to earlier ones.
    since: u64,
    /// The number of the pass that has last read it, or 0 if it has become due since.
    read_in: u64,
    hosted: Weak<HostedPartition>,
}

/// The last state of a partition that was sent to the client. An incremental response repeats it
/// only when it changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SentState {
    pub(crate) high_watermark: i64,
    pub(crate) last_stable_offset: i64,
    /// Only sent to followers.
    pub(crate) all_synced: i64,
    pub(crate) log_start_offset: i64,
    pub(crate) error_code: i16,
}

/// The result of a read, as far as the session depends on it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Report {
    /// The number of the fetch whose response gets the result.
    pub(crate) fetch: u64,
    pub(crate) state: SentState,
    /// True if the result has records, a divergence or a redirect.
    pub(crate) has_update: bool,
    /// True if the partition has records that the client wants.
    pub(crate) is_wanted: bool,
}

/// Everything outside an idle partition that its result depends on. A change makes all partitions
/// due.
#[derive(Debug, PartialEq)]
pub(crate) struct FetchParameters {
    pub(crate) reader: Reader,
    pub(crate) followers_serve: bool,
    pub(crate) rack_peers: Vec<NodeId>,
    pub(crate) lease: Lease,
    pub(crate) permissions: Option<(Acls, IpAddr)>,
    /// `None` if there are none, and for followers.
    pub(crate) links: Option<Links>,
}

/// Identifies a pass over the partitions of a session.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PassId {
    number: u64,
    /// The number of wakes before it, for [`ReadyList::woken`].
    pub(crate) wakes: u64,
}

impl Session {
    /// Creates a session in which all partitions are due. Returns `None` if the tenant cannot keep
    /// it.
    pub(super) fn new(
        wanted: &[(Key, PartitionRequest)],
        ready: Arc<ReadyList>,
        memory_pool: &MemoryPool,
    ) -> Option<Self> {
        let entries = wanted.iter().map(|(key, wanted)| (key.clone(), Entry::new(*wanted, 0)));
        let partitions: IndexMap<Key, Entry> = entries.collect();
        let reservation = memory_pool.try_retain(MemoryCategory::Sessions, bytes(&partitions))?;
        Some(Self {
            next_epoch: 1,
            fetches: 0,
            due: (0..partitions.len()).collect(),
            partitions,
            backlog: BTreeSet::new(),
            ready,
            first: 0,
            passes: 0,
            parameters: None,
            reservation,
        })
    }

    /// Returns the number of its partitions.
    pub(crate) fn partitions(&self) -> usize {
        self.partitions.len()
    }

    /// Returns the number of its latest fetch.
    pub(crate) fn latest_fetch(&self) -> u64 {
        self.fetches
    }

    pub(crate) fn ready(&self) -> Arc<ReadyList> {
        Arc::clone(&self.ready)
    }

    /// Applies an incremental fetch. Returns `false` if the session must end, because it cannot be
    /// kept.
    pub(super) fn update(&mut self, request: SessionRequest) -> Result<bool, ErrorCode> {
        if self.next_epoch != request.epoch {
            return Err(ErrorCode::InvalidFetchSessionEpoch);
        }
        // A response has either names or ids, so it could not identify the partitions that the
        // other kind of request has added.
        let is_by_id = self.partitions.first().map(|(key, _)| matches!(key.0, TopicKey::Id(_)));
        if is_by_id.is_some_and(|is_by_id| is_by_id != request.uses_topic_ids) {
            return Err(ErrorCode::FetchSessionTopicIdError);
        }
        // The epoch wraps to 1, since 0 creates a session.
        self.next_epoch = request.epoch.checked_add(1).unwrap_or(1);
        self.fetches += 1;
        let known = self.partitions.len();
        for (key, wanted) in request.wanted {
            self.add_or_update(key, wanted);
        }
        // A waiting fetch would miss the records of a slot that has no subscription yet.
        if self.partitions.len() > known || !request.forgotten.is_empty() {
            self.ready.wake();
        }
        for key in request.forgotten.iter() {
            self.forget(key);
        }
        Ok(request.may_keep
            && self.partitions.len() <= PARTITIONS_MAX
            && self.reservation.try_resize(bytes(&self.partitions)))
    }

    fn add_or_update(&mut self, key: Key, wanted: PartitionRequest) {
        let since = self.fetches;
        let is_follower = self.is_of_follower();
        let map_entry = self.partitions.entry(key);
        let slot = map_entry.index();
        let entry = map_entry.or_insert_with(|| Entry::new(wanted, since));
        // Resend the state in a new leader epoch, and after a truncation: a follower ignores the
        // responses to its earlier fetches.
        let has_truncated = wanted.start.is_some() && wanted.from < entry.wanted.from;
        // Likewise after an error that is not repeated.
        let has_failed = entry.sent.is_some_and(|sent| is_about_leadership(sent.error_code));
        if has_truncated
            || entry.wanted.leader_epoch != wanted.leader_epoch
            || (has_failed && is_follower)
        {
            (entry.sent, entry.since) = (None, since);
        }
        entry.wanted = wanted;
        self.make_due(slot);
    }

    /// Removes a partition. The last one takes its slot.
    fn forget(&mut self, key: &Key) {
        let Some((slot, _, entry)) = self.partitions.swap_remove_full(key) else { return };
        self.ready.unsubscribe(slot, &entry.hosted);
        let last = self.partitions.len();
        self.due.remove(&last);
        self.backlog.remove(&last);
        if let Some((_, moved)) = self.partitions.get_index(slot) {
            self.ready.unsubscribe(last, &moved.hosted);
            self.make_due(slot);
        }
    }

    fn is_of_follower(&self) -> bool {
        matches!(self.parameters, Some(FetchParameters { reader: Reader::Replica { .. }, .. }))
    }

    fn make_due(&mut self, slot: usize) {
        if let Some((_, entry)) = self.partitions.get_index_mut(slot) {
            entry.read_in = 0;
            self.backlog.remove(&slot);
            self.due.insert(slot);
        }
    }

    /// Calls `read` for each partition that a fetch must read, in the session's order. `read` must
    /// renew the subscription unless it fails, and returns whether the response still has space.
    pub(crate) fn pass(
        &mut self,
        parameters: FetchParameters,
        mut has_space: bool,
        mut read: impl FnMut(&Key, &PartitionRequest, Subscription<'_>) -> bool,
    ) -> PassId {
        let Changes { slots, wakes } = self.ready.take();
        for slot in slots {
            self.make_due(slot);
        }
        if self.parameters.as_ref().is_some_and(|known| *known != parameters) {
            for slot in 0..self.partitions.len() {
                self.make_due(slot);
            }
        }
        self.parameters = Some(parameters);
        self.passes += 1;
        let first = self.first;
        let position = |slot: &usize| slot.wrapping_sub(first);
        let mut due = rotated(&self.due, first);
        let mut backlog = rotated(&self.backlog, first);
        loop {
            let next_due = due.peek().map_or(usize::MAX, position);
            let waiting = backlog.next_if(|slot| has_space && position(slot) <= next_due);
            let Some(slot) = waiting.or_else(|| due.next()) else { break };
            let (key, entry) = self.partitions.get_index_mut(slot).expect("the slot is in use");
            entry.read_in = self.passes;
            let subscription = Subscription { list: &self.ready, slot, hosted: &mut entry.hosted };
            has_space = read(key, &entry.wanted, subscription);
        }
        PassId { number: self.passes, wakes }
    }

    /// Records the result of a pass that goes into a response. Returns whether an incremental
    /// response must include it.
    pub(crate) fn record_sent(&mut self, key: &Key, pass: PassId, report: Report) -> bool {
        let is_follower = self.is_of_follower();
        let Some((slot, _, entry)) = self.partitions.get_full_mut(key) else { return true };
        let Report { fetch, state, has_update, is_wanted } = report;
        if fetch < entry.since {
            self.make_due(slot);
            return true;
        }
        // Resend the log start offset to a follower that has missed it. Such a follower either asks
        // for deleted records, and would do so forever, or its log still starts earlier, which may
        // hold up a DeleteRecords request.
        let PartitionRequest { start, from, .. } = entry.wanted;
        let is_behind = start.map_or(from, |start| start.min(from)).get() < state.log_start_offset;
        // A follower removes a partition after one error, and adds it again later. Its many fetches
        // in flight would each repeat the errors of all partitions whose leader has just changed.
        let repeats_error =
            state.error_code != 0 && !(is_follower && is_about_leadership(state.error_code));
        // The client gets such a result until it changes its request.
        let is_repeated = has_update || repeats_error || is_behind;
        let has_changed = entry.sent.replace(state) != Some(state);
        if is_repeated || entry.read_in != pass.number {
            self.make_due(slot);
        } else {
            self.due.remove(&slot);
            if is_wanted {
                self.backlog.insert(slot);
            } else {
                self.backlog.remove(&slot);
            }
        }
        is_repeated || has_changed
    }

    /// Lets the next fetch start to read after this partition.
    pub(crate) fn rotate(&mut self, served: &Key) {
        if let Some(slot) = self.partitions.get_index_of(served) {
            self.first = slot + 1;
        }
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        for (slot, entry) in self.partitions.values().enumerate() {
            self.ready.unsubscribe(slot, &entry.hosted);
        }
    }
}

impl Entry {
    fn new(wanted: PartitionRequest, since: u64) -> Self {
        Self { wanted, sent: None, since, read_in: 0, hosted: Weak::new() }
    }
}

/// Returns whether an error says that the two brokers disagree about the leader or its epoch.
fn is_about_leadership(code: i16) -> bool {
    matches!(
        ErrorCode::from_code(code),
        Some(
            ErrorCode::NotLeaderOrFollower
                | ErrorCode::FencedLeaderEpoch
                | ErrorCode::UnknownLeaderEpoch
        )
    )
}

/// Returns the slots from `first` on, and then those before it.
fn rotated(slots: &BTreeSet<usize>, first: usize) -> Peekable<impl Iterator<Item = usize>> {
    slots.range(first..).chain(slots.range(..first)).copied().peekable()
}

/// Returns the memory of a session, assuming the longest names.
fn bytes(partitions: &IndexMap<Key, Entry>) -> usize {
    let entry = size_of::<(Key, Entry, [usize; 3])>();
    let is_by_name = matches!(partitions.first(), Some(((TopicKey::Name(_), _), _)));
    let name = if is_by_name { TopicName::LENGTH_MAX } else { 0 };
    size_of::<(Session, Cached, ReadyList)>()
        + partitions.capacity() * (entry + name)
        + partitions.len() * TRACKING_BYTES
}
