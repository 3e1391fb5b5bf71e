//! Fetch sessions: a client names its partitions once, and then only what changes (KIP-227).
//!
//! A full fetch with epoch 0 creates a session. Incremental fetches continue it, each with the next
//! epoch. It ends on a fetch with epoch −1, after [`IDLE_MAX`] without a fetch, or when the broker
//! stops. Its memory is reserved in its tenant's pool. A tenant loses sessions if it exceeds its
//! limit. A client that gets no session sends full fetches.
//!
//! Session ids are random, and a session belongs to the principal that created it. For everyone
//! else it does not exist.

mod session;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use engine::machine::Instant;
use engine::metadata::TopicRef;
use engine::partition::PartitionRequest;
use indexmap::IndexMap;
use parking_lot::Mutex;
use platform::Random;
use protocol::ErrorCode;
use protocol::ids::PartitionIndex;

pub(crate) use self::session::{FetchParameters, PassId, Report, SentState, Session};
use crate::logs::ready_list::ReadyList;
use crate::scheduling::MemoryPool;

/// The idle time after which a session ends. Kafka may evict one after the same time.
const IDLE_MAX: Duration = Duration::from_secs(120);

/// The number of separately locked parts of the cache.
const SHARDS: usize = 64;

/// The epoch of a fetch that wants no session, or ends its session.
const EPOCH_FINAL: i32 = -1;
/// The epoch of a full fetch that creates a session.
const EPOCH_INITIAL: i32 = 0;

/// A topic as the client names it: by name up to version 12, by id since then (KIP-516).
pub(crate) type TopicKey = TopicRef<Arc<str>>;

/// A partition within a session.
pub(crate) type Key = (TopicKey, PartitionIndex);

/// The session of a fetch, and how it determines the response.
#[derive(Debug)]
pub(crate) enum SessionState {
    /// No session: the response includes every partition.
    Sessionless(Vec<(Key, PartitionRequest)>),
    /// A new session: the response includes every partition, and the session's id.
    Created(i32, Arc<Mutex<Session>>),
    /// An existing session: the response includes what has changed.
    Continued(i32, Arc<Mutex<Session>>),
}

impl SessionState {
    /// Returns the number of partitions that the fetch may read.
    pub(crate) fn partitions(&self) -> usize {
        match self {
            Self::Sessionless(wanted) => wanted.len(),
            Self::Created(_, session) | Self::Continued(_, session) => session.lock().partitions(),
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
    /// False if the requested partitions must not be cached in a session. The client then gets no
    /// session, or loses its current one.
    pub(crate) may_keep: bool,
    /// True for a follower.
    pub(crate) is_replica: bool,
}

/// All fetch sessions of the broker. A shard is never locked while a session is locked or dropped,
/// since both can take long.
#[derive(Debug)]
pub(crate) struct Sessions {
    ids: Random,
    /// The number of ready lists so far.
    lists: AtomicU64,
    shards: Vec<Shard>,
}

type Shard = Mutex<IndexMap<i32, Cached>>;

#[derive(Debug)]
struct Cached {
    principal: Arc<str>,
    is_replica: bool,
    memory_pool: MemoryPool,
    used_at: Instant,
    session: Arc<Mutex<Session>>,
}

impl Sessions {
    /// Creates an empty cache.
    pub(crate) fn new(ids: Random) -> Self {
        let shards = std::iter::repeat_with(Shard::default).take(SHARDS).collect();
        Self { ids, lists: AtomicU64::new(0), shards }
    }

    /// Ends the idle sessions, and those that their tenants can no longer keep.
    pub(crate) fn evict_expired(&self, now: Instant) {
        let is_over = |cached: &Cached| {
            now.since(cached.used_at) >= IDLE_MAX || !cached.memory_pool.can_retain(0)
        };
        for shard in &self.shards {
            let ids: Vec<i32> = shard.lock().keys().copied().collect();
            // One at a time, because each one that ends frees headroom for the others of its
            // tenant.
            for id in ids {
                let must_end = shard.lock().get(&id).is_some_and(is_over);
                if must_end {
                    self.end(id);
                }
            }
            shard.lock().shrink_to_fit();
        }
    }

    /// Finds, creates or ends the session that a fetch names.
    pub(crate) fn open(
        &self,
        now: Instant,
        memory_pool: &MemoryPool,
        request: SessionRequest,
    ) -> Result<SessionState, ErrorCode> {
        let id = request.id;
        if request.epoch == EPOCH_FINAL || request.epoch == EPOCH_INITIAL {
            if id != 0 && self.find(now, &request).is_some() {
                self.end(id);
            }
            let created = self.create(now, memory_pool, &request);
            return Ok(created.unwrap_or(SessionState::Sessionless(request.wanted)));
        }
        let session = self.find(now, &request).ok_or(ErrorCode::FetchSessionIdNotFound)?;
        let is_kept = session.lock().update(request)?;
        if !is_kept {
            self.end(id);
            return Err(ErrorCode::FetchSessionIdNotFound);
        }
        Ok(SessionState::Continued(id, session))
    }

    fn shard(&self, id: i32) -> &Shard {
        &self.shards[id.unsigned_abs() as usize % SHARDS]
    }

    /// Returns the session that a request names, if the client owns it, and records its use.
    fn find(&self, now: Instant, request: &SessionRequest) -> Option<Arc<Mutex<Session>>> {
        let mut shard = self.shard(request.id).lock();
        let own = shard.get_mut(&request.id).filter(|cached| {
            cached.principal == request.principal && cached.is_replica == request.is_replica
        })?;
        own.used_at = now;
        Some(Arc::clone(&own.session))
    }

    /// Creates a session, if the client wants one and may have it.
    fn create(
        &self,
        now: Instant,
        memory_pool: &MemoryPool,
        request: &SessionRequest,
    ) -> Option<SessionState> {
        if request.epoch != EPOCH_INITIAL || !request.may_keep || request.wanted.is_empty() {
            return None;
        }
        let ready = ReadyList::new(self.lists.fetch_add(1, Ordering::Relaxed));
        let session = Arc::new(Mutex::new(Session::new(&request.wanted, ready, memory_pool)?));
        let cached = Cached {
            principal: Arc::clone(&request.principal),
            is_replica: request.is_replica,
            memory_pool: memory_pool.clone(),
            used_at: now,
            session: Arc::clone(&session),
        };
        loop {
            let id = (self.ids.seed() >> 33) as i32;
            let mut shard = self.shard(id).lock();
            if id != 0 && !shard.contains_key(&id) {
                shard.insert(id, cached);
                return Some(SessionState::Created(id, session));
            }
        }
    }

    fn end(&self, id: i32) {
        let ended = self.shard(id).lock().swap_remove(&id);
        drop(ended);
    }

    #[cfg(test)]
    fn len(&self) -> usize {
        self.shards.iter().map(|shard| shard.lock().len()).sum()
    }
}

#[cfg(test)]
mod tests {
    use engine::partition::{Isolation, Reader};
    use futures::FutureExt;
    use protocol::ids::{LeaderEpoch, Offset};

    use super::session::PARTITIONS_MAX;
    use super::*;
    use crate::scheduling::{MemoryPools, Tenant};
    use crate::telemetry::choices::MemoryCategory;

    const STATE: SentState = SentState {
        high_watermark: 1,
        last_stable_offset: 1,
        all_synced: 1,
        log_start_offset: 0,
        error_code: 0,
    };
    const IDLE: Report =
        Report { fetch: u64::MAX, state: STATE, has_update: false, is_wanted: false };

    fn memory_pool(budget: usize) -> MemoryPool {
        MemoryPools::new(budget, Arc::default()).of(&Tenant::Principal("User:ada".into()))
    }

    fn ada() -> MemoryPool {
        memory_pool(1 << 30)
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

    fn session_request(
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
            session_request(0, EPOCH_INITIAL, vec![wanted(0, 5), wanted(1, 7)], vec![]),
        ) {
            Ok(SessionState::Created(id, session)) => (id, session),
            other => panic!("expected a new session, got {other:?}"),
        }
    }

    /// Returns the partitions that a pass reads, if the response has space for all or for none.
    fn pass(session: &Mutex<Session>, has_space: bool) -> (Vec<(Key, PartitionRequest)>, PassId) {
        let parameters = FetchParameters {
            reader: Reader::Consumer(Isolation::ReadUncommitted),
            followers_serve: false,
            rack_peers: Vec::new(),
            lease: engine::partition::Lease::Confirmed,
            permissions: None,
            links: None,
        };
        let mut read = Vec::new();
        let id = session.lock().pass(parameters, has_space, |key, wanted, _| {
            read.push((key.clone(), *wanted));
            has_space
        });
        (read, id)
    }

    #[test]
    fn an_incremental_fetch_changes_adds_and_forgets_partitions() {
        let sessions = Sessions::new(Random::seeded(1));
        let (id, _) = create(&sessions, Instant::default());
        let changes =
            session_request(id, 1, vec![wanted(0, 6), wanted(2, 0)], vec![wanted(1, 0).0]);
        let Ok(SessionState::Continued(_, session)) =
            sessions.open(Instant::default(), &ada(), changes)
        else {
            panic!("the session is known");
        };
        assert_eq!(pass(&session, true).0, [wanted(0, 6), wanted(2, 0)]);
    }

    /// A new partition had to wait for a parked fetch that did not include it, which delayed its
    /// replication by half a second.
    #[test]
    fn a_waiting_fetch_wakes_for_partitions_that_were_added_before_it_parked() {
        let sessions = Sessions::new(Random::seeded(1));
        let (id, session) = create(&sessions, Instant::default());
        let ready = session.lock().ready();
        let seen = pass(&session, true).1.wakes;
        let added = sessions.open(
            Instant::default(),
            &ada(),
            session_request(id, 1, vec![wanted(2, 0)], vec![]),
        );
        added.expect("the session is known");
        assert!(ready.woken(seen).now_or_never().is_some());

        let seen = pass(&session, true).1.wakes;
        let moved = sessions.open(
            Instant::default(),
            &ada(),
            session_request(id, 2, vec![wanted(2, 9)], vec![]),
        );
        moved.expect("the session is known");
        assert!(ready.woken(seen).now_or_never().is_none(), "no partition was added");
    }

    #[test]
    fn unknown_sessions_and_wrong_epochs_have_their_own_errors() {
        let sessions = Sessions::new(Random::seeded(1));
        let (id, _) = create(&sessions, Instant::default());
        let open = |id, epoch| {
            sessions
                .open(Instant::default(), &ada(), session_request(id, epoch, vec![], vec![]))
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
        let grown = sessions.open(Instant::default(), &ada(), session_request(id, 1, more, vec![]));
        assert_eq!((grown.err(), sessions.len()), (Some(ErrorCode::FetchSessionIdNotFound), 0));
    }

    #[test]
    fn a_session_ends_when_its_tenant_cannot_keep_it() {
        let sessions = Sessions::new(Random::seeded(1));
        let small_pool = memory_pool(100_000);
        let open = |id, epoch, count: i32| {
            let all = (0..count).map(|partition| wanted(partition, 0)).collect();
            sessions.open(Instant::default(), &small_pool, session_request(id, epoch, all, vec![]))
        };
        assert!(matches!(open(0, EPOCH_INITIAL, 1000), Ok(SessionState::Sessionless(_))));
        let Ok(SessionState::Created(id, _)) = open(0, EPOCH_INITIAL, 1) else {
            panic!("the cache has space")
        };
        assert_eq!(open(id, 1, 1000).err(), Some(ErrorCode::FetchSessionIdNotFound));
        assert_eq!(small_pool.held(MemoryCategory::Sessions), 0);
    }

    #[test]
    fn eviction_ends_only_idle_sessions() {
        let sessions = Sessions::new(Random::seeded(1));
        create(&sessions, Instant::default());
        let (recent, _) = create(&sessions, Instant(Duration::from_secs(1)));
        sessions.evict_expired(Instant(IDLE_MAX));
        assert_eq!(sessions.len(), 1);
        assert!(
            sessions
                .open(Instant(IDLE_MAX), &ada(), session_request(recent, 1, vec![], vec![]))
                .is_ok()
        );
    }

    #[test]
    fn the_next_fetch_starts_after_the_last_partition_read() {
        let sessions = Sessions::new(Random::seeded(1));
        let (_, session) = create(&sessions, Instant::default());
        let key = wanted(0, 0).0;
        let served = Report { has_update: true, ..IDLE };
        let (_, id) = pass(&session, true);
        assert!(session.lock().record_sent(&key, id, served));
        session.lock().rotate(&key);
        let (read, id) = pass(&session, true);
        assert_eq!(read, [wanted(1, 7), wanted(0, 5)]);
        assert!(!session.lock().record_sent(&key, id, IDLE), "unchanged state is not repeated");
    }

    #[test]
    fn a_pass_skips_idle_partitions_and_reads_the_backlog_only_while_there_is_space() {
        let sessions = Sessions::new(Random::seeded(1));
        let (_, session) = create(&sessions, Instant::default());
        let (_, id) = pass(&session, true);
        session.lock().record_sent(&wanted(0, 0).0, id, IDLE);
        session.lock().record_sent(&wanted(1, 0).0, id, Report { is_wanted: true, ..IDLE });
        assert!(pass(&session, false).0.is_empty());
        assert_eq!(pass(&session, true).0, [wanted(1, 7)]);
    }

    #[test]
    fn the_response_to_an_overtaken_fetch_leaves_its_partitions_due() {
        let sessions = Sessions::new(Random::seeded(1));
        let (_, session) = create(&sessions, Instant::default());
        let (_, earlier) = pass(&session, true);
        let (_, later) = pass(&session, true);
        session.lock().record_sent(&wanted(0, 0).0, earlier, IDLE);
        session.lock().record_sent(&wanted(1, 0).0, later, IDLE);
        assert_eq!(pass(&session, true).0, [wanted(0, 5)]);
    }

    /// Regression: the response to a follower's parked fetch carried the high watermark of a
    /// partition that a later fetch had added, and the follower ignored it.
    #[test]
    fn the_response_to_an_earlier_fetch_does_not_count_for_a_new_partition() {
        let sessions = Sessions::new(Random::seeded(1));
        let (id, session) = create(&sessions, Instant::default());
        let added = sessions.open(
            Instant::default(),
            &ada(),
            session_request(id, 1, vec![wanted(2, 0)], vec![]),
        );
        added.expect("the session is known");
        let key = wanted(2, 0).0;
        let is_sent = |fetch: u64, high_watermark: i64| {
            let (read, id) = pass(&session, true);
            let report = Report { fetch, state: SentState { high_watermark, ..STATE }, ..IDLE };
            read.contains(&wanted(2, 0)) && session.lock().record_sent(&key, id, report)
        };
        assert!(is_sent(0, 2));
        assert!(is_sent(1, 2), "the state is repeated");
        assert!(!is_sent(1, 2));
    }

    /// A follower ignores the response to a fetch with an earlier leader epoch. Without a resend,
    /// its high watermark would stay stale.
    #[test]
    fn a_partition_is_repeated_in_a_new_leader_epoch() {
        let sessions = Sessions::new(Random::seeded(1));
        let (id, session) = create(&sessions, Instant::default());
        let (key, before) = wanted(0, 5);
        let is_sent = || {
            let (_, id) = pass(&session, true);
            session.lock().record_sent(&key, id, IDLE)
        };
        assert!(is_sent());
        let after = (key.clone(), PartitionRequest { leader_epoch: LeaderEpoch(1), ..before });
        let named =
            sessions.open(Instant::default(), &ada(), session_request(id, 1, vec![after], vec![]));
        named.expect("the session is known");
        assert!(is_sent());
    }
}
