//! Fetch sessions: a client names its partitions once, and then only what changes (KIP-227).
//!
//! A full fetch with epoch 0 creates a session. Incremental fetches continue it, each with the next epoch.
//! It ends on a fetch with epoch −1, after [`IDLE_MAX`] without a fetch, or when the broker stops. Its tenant pays for its size, and
//! loses sessions if it holds more than it may keep. A client that gets no session sends full fetches.
//!
//! Session ids are random, and a session belongs to the principal that created it. For everyone else it does not exist.

use std::collections::HashSet;
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use engine::machine::Instant;
use engine::metadata::TopicRef;
use engine::partition::PartitionRequest;
use indexmap::IndexMap;
use parking_lot::Mutex;
use platform::Random;
use protocol::ErrorCode;
use protocol::ids::{PartitionIndex, TopicName};

use crate::scheduling::{Account, Charge};
use crate::telemetry::choices::Holding;

/// The idle time after which a session ends. Kafka may evict one after the same time.
const IDLE_MAX: Duration = Duration::from_secs(120);

/// The maximum number of partitions in a session. Each request may add some, so there would be no limit otherwise.
const PARTITIONS_MAX: usize = 120_000;

/// The epoch of a fetch that wants no session, or ends its session.
const EPOCH_FINAL: i32 = -1;
/// The epoch of a full fetch that creates a session.
const EPOCH_INITIAL: i32 = 0;

/// A topic as the client names it: by name up to version 12, by id since then (KIP-516).
pub(crate) type TopicKey = TopicRef<Arc<str>>;

/// A partition within a session.
pub(crate) type Key = (TopicKey, PartitionIndex);

/// The last state of a partition that was sent to the client. An incremental response repeats it only when it changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SentState {
    pub(crate) high_watermark: i64,
    /// Only sent to followers.
    pub(crate) all_synced: i64,
    pub(crate) log_start_offset: i64,
    pub(crate) error_code: i16,
}

/// The partitions of one session.
#[derive(Debug)]
pub(crate) struct Session {
    /// The epoch that the next incremental fetch must have.
    next_epoch: i32,
    used_at: Instant,
    partitions: IndexMap<Key, (PartitionRequest, Option<SentState>)>,
    /// The index at which the next fetch starts to read, so that a busy partition cannot starve those after it.
    first: usize,
    /// The number of times that partitions were added after the session was created.
    additions: u64,
    /// The waker of a parked fetch, which would otherwise not notice newly added partitions.
    parked: Option<Waker>,
}

impl Session {
    /// Returns the partitions in the order in which this fetch reads them.
    pub(crate) fn wanted(&self) -> Vec<(Key, PartitionRequest)> {
        let ordered =
            self.partitions.iter().skip(self.first).chain(self.partitions.iter().take(self.first));
        ordered.map(|(key, (wanted, _))| (key.clone(), *wanted)).collect()
    }

    /// Records the partition state that is sent to the client. Returns whether an incremental response must include it.
    pub(crate) fn record_sent(
        &mut self,
        key: &Key,
        sent_state: SentState,
        has_records: bool,
    ) -> bool {
        let Some((index, _, (wanted, last))) = self.partitions.get_full_mut(key) else {
            return true;
        };
        // Resend the log start offset to a follower that has missed it. Such a follower either asks for deleted records, and would do so
        // forever, or its log still starts earlier, which may hold up a DeleteRecords request.
        let first = wanted.start.map_or(wanted.from, |start| start.min(wanted.from));
        let is_behind = first.get() < sent_state.log_start_offset;
        let must_send =
            has_records || sent_state.error_code != 0 || is_behind || *last != Some(sent_state);
        *last = Some(sent_state);
        if has_records {
            self.first = index + 1;
        }
        must_send
    }

    /// Returns the number of additions, for [`Session::park`].
    pub(crate) fn additions(&self) -> u64 {
        self.additions
    }

    /// Wakes a waiting fetch once partitions are added, that is, once the number of additions exceeds `seen`. This may have happened
    /// already, since the next request is read before this fetch starts to wait.
    pub(crate) fn park(&mut self, seen: u64, waker: Waker) {
        match self.additions == seen {
            true => self.parked = Some(waker),
            false => waker.wake(),
        }
    }

    /// Returns its memory, assuming the longest names.
    fn bytes(&self) -> usize {
        let entry = size_of::<(Key, PartitionRequest, Option<SentState>, [usize; 3])>();
        let is_by_name = matches!(self.partitions.first(), Some(((TopicKey::Name(_), _), _)));
        let name = if is_by_name { TopicName::LENGTH_MAX } else { 0 };
        size_of::<(Self, Slot)>() + self.partitions.capacity() * (entry + name)
    }

    fn replace(
        &mut self,
        wanted: impl IntoIterator<Item = (Key, PartitionRequest)>,
        forgotten: &[Key],
    ) {
        let known = self.partitions.len();
        for (key, wanted) in wanted {
            self.partitions
                .entry(key)
                .and_modify(|(known, sent_state)| {
                    // Resend the state in a new leader epoch: a follower ignores responses to fetches from an earlier one.
                    *sent_state =
                        sent_state.take().filter(|_| known.leader_epoch == wanted.leader_epoch);
                    *known = wanted;
                })
                .or_insert((wanted, None));
        }
        if self.partitions.len() > known {
            self.additions += 1;
            self.parked.take().into_iter().for_each(Waker::wake);
        }
        if !forgotten.is_empty() {
            // Remove them in one pass: each separate removal would shift all later partitions.
            let forgotten: HashSet<&Key> = forgotten.iter().collect();
            self.partitions.retain(|key, _| !forgotten.contains(key));
        }
        if self.first >= self.partitions.len() {
            self.first = 0;
        }
    }
}

/// The session of a fetch, and how it determines the response.
#[derive(Debug)]
pub(crate) enum Opened {
    /// No session: the response includes every partition.
    Sessionless(Vec<(Key, PartitionRequest)>),
    /// A new session: the response includes every partition, and the session's id.
    Created(i32, Arc<Mutex<Session>>),
    /// An existing session: the response includes what has changed.
    Continued(i32, Arc<Mutex<Session>>),
}

impl Opened {
    /// Returns the number of partitions that the fetch reads.
    pub(crate) fn partitions(&self) -> usize {
        match self {
            Self::Sessionless(wanted) => wanted.len(),
            Self::Created(_, session) | Self::Continued(_, session) => {
                session.lock().partitions.len()
            }
        }
    }
}

/// The part of a fetch request that concerns its session.
#[derive(Debug)]
pub(crate) struct SessionRequest {
    pub(crate) id: i32,
    pub(crate) epoch: i32,
    pub(crate) wanted: Vec<(Key, PartitionRequest)>,
    pub(crate) forgotten: Vec<Key>,
    pub(crate) principal: Arc<str>,
    /// True if the request names topics by their ids.
    pub(crate) uses_topic_ids: bool,
    /// False if the requested partitions must not be cached in a session. The client then gets no session, or loses its current one.
    pub(crate) may_keep: bool,
    /// True for a follower.
    pub(crate) is_replica: bool,
}

/// All fetch sessions of the broker.
#[derive(Debug)]
pub(crate) struct Sessions {
    ids: Random,
    slots: Mutex<IndexMap<i32, Slot>>,
}

#[derive(Debug)]
struct Slot {
    principal: Arc<str>,
    is_replica: bool,
    session: Arc<Mutex<Session>>,
    charge: Charge,
}

impl Sessions {
    /// Creates an empty cache.
    pub(crate) fn new(ids: Random) -> Self {
        Self { ids, slots: Mutex::default() }
    }

    /// Ends the idle sessions, and those that their tenants can no longer keep.
    pub(crate) fn sweep(&self, now: Instant) {
        let mut slots = self.slots.lock();
        slots.retain(|_, slot| {
            now.since(slot.session.lock().used_at) < IDLE_MAX && slot.charge.account().can_keep(0)
        });
        slots.shrink_to_fit();
    }

    /// Finds, creates or ends the session that a fetch names.
    pub(crate) fn open(
        &self,
        now: Instant,
        account: &Account,
        opening: SessionRequest,
    ) -> Result<Opened, ErrorCode> {
        let SessionRequest {
            id, epoch, wanted, forgotten, principal, may_keep, is_replica, ..
        } = opening;
        let mut slots = self.slots.lock();
        let own = slots
            .get(&id)
            .filter(|slot| slot.principal == principal && slot.is_replica == is_replica);
        let own = own.map(|slot| Arc::clone(&slot.session));
        if epoch == EPOCH_FINAL || epoch == EPOCH_INITIAL {
            if own.is_some() {
                slots.swap_remove(&id);
            }
            let wants_session = epoch == EPOCH_INITIAL && may_keep && !wanted.is_empty();
            if !wants_session {
                return Ok(Opened::Sessionless(wanted));
            }
            let session = Session::new(now, wanted.clone());
            let charge = account.try_keep(Holding::Sessions, session.bytes());
            let Some(charge) = charge else { return Ok(Opened::Sessionless(wanted)) };
            let mut ids = std::iter::repeat_with(|| (self.ids.seed() >> 33) as i32);
            let id = ids.find(|id| *id != 0 && !slots.contains_key(id)).expect("the ids never end");
            let session = Arc::new(Mutex::new(session));
            slots.insert(id, Slot { principal, is_replica, session: Arc::clone(&session), charge });
            return Ok(Opened::Created(id, session));
        }
        drop(slots);
        let session = own.ok_or(ErrorCode::FetchSessionIdNotFound)?;
        let mut known = session.lock();
        if known.next_epoch != epoch {
            return Err(ErrorCode::InvalidFetchSessionEpoch);
        }
        // A response has either names or ids, so it could not identify the partitions that the other kind of request has added.
        let is_by_id = known.partitions.first().map(|(key, _)| matches!(key.0, TopicKey::Id(_)));
        if is_by_id.is_some_and(|is_by_id| is_by_id != opening.uses_topic_ids) {
            return Err(ErrorCode::FetchSessionTopicIdError);
        }
        known.next_epoch = next_epoch(epoch);
        known.used_at = now;
        let before = known.bytes();
        known.replace(wanted, &forgotten);
        let bytes = known.bytes();
        let is_too_large = known.partitions.len() > PARTITIONS_MAX;
        drop(known);
        let is_paid = bytes == before
            || self.slots.lock().get_mut(&id).is_some_and(|slot| slot.charge.try_resize(bytes));
        if is_too_large || !may_keep || !is_paid {
            self.slots.lock().swap_remove(&id);
            return Err(ErrorCode::FetchSessionIdNotFound);
        }
        Ok(Opened::Continued(id, session))
    }

    #[cfg(test)]
    fn len(&self) -> usize {
        self.slots.lock().len()
    }
}

impl Session {
    fn new(now: Instant, wanted: Vec<(Key, PartitionRequest)>) -> Self {
        let partitions = wanted.into_iter().map(|(key, wanted)| (key, (wanted, None))).collect();
        Self { next_epoch: 1, used_at: now, partitions, first: 0, additions: 0, parked: None }
    }
}

/// Returns the next epoch. It wraps to 1, since 0 creates a session.
fn next_epoch(epoch: i32) -> i32 {
    if epoch == i32::MAX { 1 } else { epoch + 1 }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use protocol::ids::{LeaderEpoch, Offset};

    use super::*;
    use crate::logs::signal::Signal;
    use crate::scheduling::{Accounts, Tenant};

    fn account(budget: usize) -> Account {
        Accounts::new(budget, Arc::default()).of(&Tenant::Principal("User:ada".into()))
    }

    fn ada() -> Account {
        account(1 << 30)
    }

    fn wanted(partition: i32, offset: i64) -> (Key, PartitionRequest) {
        let wanted = PartitionRequest {
            from: Offset(offset),
            bytes_max: 1 << 20,
            leader_epoch: LeaderEpoch::NONE,
            last_fetched_epoch: LeaderEpoch::NONE,
            synced: Offset::ZERO,
            start: None,
            start_on_disk: None,
        };
        ((TopicKey::Name("logs".into()), PartitionIndex(partition)), wanted)
    }

    fn opening(
        id: i32,
        epoch: i32,
        wanted: Vec<(Key, PartitionRequest)>,
        forgotten: Vec<Key>,
    ) -> SessionRequest {
        SessionRequest {
            id,
            epoch,
            wanted,
            forgotten,
            principal: "User:ada".into(),
            uses_topic_ids: false,
            may_keep: true,
            is_replica: false,
        }
    }

    fn create(sessions: &Sessions, now: Instant) -> (i32, Arc<Mutex<Session>>) {
        match sessions.open(
            now,
            &ada(),
            opening(0, EPOCH_INITIAL, vec![wanted(0, 5), wanted(1, 7)], vec![]),
        ) {
            Ok(Opened::Created(id, session)) => (id, session),
            other => panic!("expected a new session, got {other:?}"),
        }
    }

    #[test]
    fn an_incremental_fetch_changes_adds_and_forgets_partitions() {
        let sessions = Sessions::new(Random::seeded(1));
        let (id, _) = create(&sessions, Instant::default());
        let changes = opening(id, 1, vec![wanted(0, 6), wanted(2, 0)], vec![wanted(1, 0).0]);
        let Ok(Opened::Continued(_, session)) = sessions.open(Instant::default(), &ada(), changes)
        else {
            panic!("the session is known");
        };
        assert_eq!(session.lock().wanted(), [wanted(0, 6), wanted(2, 0)]);
    }

    /// A new partition had to wait for a parked fetch that did not include it, which delayed its replication by half a second.
    #[test]
    fn a_waiting_fetch_wakes_for_partitions_that_were_added_before_it_parked() {
        let sessions = Sessions::new(Random::seeded(1));
        let (id, session) = create(&sessions, Instant::default());
        let seen = session.lock().additions();
        let added =
            sessions.open(Instant::default(), &ada(), opening(id, 1, vec![wanted(2, 0)], vec![]));
        added.expect("the session is known");
        let signal = Signal::after(1);
        session.lock().park(seen, signal.waker());
        assert!(signal.fired().now_or_never().is_some());

        let seen = session.lock().additions();
        let signal = Signal::after(1);
        session.lock().park(seen, signal.waker());
        let moved =
            sessions.open(Instant::default(), &ada(), opening(id, 2, vec![wanted(2, 9)], vec![]));
        moved.expect("the session is known");
        assert!(signal.fired().now_or_never().is_none(), "no partition was added");
    }

    #[test]
    fn unknown_sessions_and_wrong_epochs_have_their_own_errors() {
        let sessions = Sessions::new(Random::seeded(1));
        let (id, _) = create(&sessions, Instant::default());
        let open = |id, epoch| {
            sessions
                .open(Instant::default(), &ada(), opening(id, epoch, vec![], vec![]))
                .map(|_| ())
        };
        assert_eq!(open(id + 1, 1), Err(ErrorCode::FetchSessionIdNotFound));
        assert_eq!(open(id, 2), Err(ErrorCode::InvalidFetchSessionEpoch));
        assert_eq!(open(id, 1), Ok(()));
        assert_eq!(open(id, EPOCH_FINAL), Ok(()));
        assert_eq!(open(id, 2), Err(ErrorCode::FetchSessionIdNotFound));
    }

    #[test]
    fn a_session_ends_when_it_grows_beyond_the_limit() {
        let sessions = Sessions::new(Random::seeded(1));
        let (id, _) = create(&sessions, Instant::default());
        let more = (0..=PARTITIONS_MAX as i32).map(|partition| wanted(partition, 0)).collect();
        let grown = sessions.open(Instant::default(), &ada(), opening(id, 1, more, vec![]));
        assert_eq!((grown.err(), sessions.len()), (Some(ErrorCode::FetchSessionIdNotFound), 0));
    }

    #[test]
    fn a_session_ends_when_its_tenant_cannot_keep_it() {
        let (sessions, poor) = (Sessions::new(Random::seeded(1)), account(100_000));
        let open = |id, epoch, count: i32| {
            let all = (0..count).map(|partition| wanted(partition, 0)).collect();
            sessions.open(Instant::default(), &poor, opening(id, epoch, all, vec![]))
        };
        assert!(matches!(open(0, EPOCH_INITIAL, 1000), Ok(Opened::Sessionless(_))));
        let Ok(Opened::Created(id, _)) = open(0, EPOCH_INITIAL, 1) else { panic!("it has room") };
        assert_eq!(open(id, 1, 1000).err(), Some(ErrorCode::FetchSessionIdNotFound));
        assert_eq!(poor.held(Holding::Sessions), 0);
    }

    #[test]
    fn a_sweep_ends_only_idle_sessions() {
        let sessions = Sessions::new(Random::seeded(1));
        create(&sessions, Instant::default());
        let (recent, _) = create(&sessions, Instant(Duration::from_secs(1)));
        sessions.sweep(Instant(IDLE_MAX));
        assert_eq!(sessions.len(), 1);
        assert!(
            sessions.open(Instant(IDLE_MAX), &ada(), opening(recent, 1, vec![], vec![])).is_ok()
        );
    }

    #[test]
    fn the_next_fetch_starts_after_the_last_partition_read() {
        let sessions = Sessions::new(Random::seeded(1));
        let (_, session) = create(&sessions, Instant::default());
        let sent_state =
            SentState { high_watermark: 1, all_synced: 1, log_start_offset: 0, error_code: 0 };
        let mut session = session.lock();
        assert!(session.record_sent(&wanted(0, 0).0, sent_state, true));
        assert_eq!(session.wanted(), [wanted(1, 7), wanted(0, 5)]);
        assert!(
            !session.record_sent(&wanted(0, 0).0, sent_state, false),
            "unchanged state is not repeated"
        );
    }

    /// A follower ignores the response to a fetch with an earlier leader epoch. Without a resend, its high watermark would stay stale.
    #[test]
    fn a_partition_is_repeated_in_a_new_leader_epoch() {
        let sent_state =
            SentState { high_watermark: 1, all_synced: 1, log_start_offset: 0, error_code: 0 };
        let (key, before) = wanted(0, 5);
        let mut session = Session::new(Instant::default(), vec![(key.clone(), before)]);
        assert!(session.record_sent(&key, sent_state, false));
        session.replace(
            [(key.clone(), PartitionRequest { leader_epoch: LeaderEpoch(1), ..before })],
            &[],
        );
        assert!(session.record_sent(&key, sent_state, false));
    }
}
