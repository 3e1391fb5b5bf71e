//! Share sessions: the partitions that a member reads from this broker, and the order of its
//! requests.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use platform::watch;
use protocol::ErrorCode;
use protocol::ids::{PartitionIndex, TopicId};

use super::partition::Attachment;
use super::processing_time::ProcessingTime;
use crate::scheduling::{MemoryPool, Reservation};
use crate::telemetry::choices::MemoryCategory;

/// The memory of a session without its group id and its partitions.
const SESSION_BYTES: usize = 1 << 10;
/// The memory of a partition in a session, with its attachment.
const SUBSCRIPTION_BYTES: usize = 192;

/// The principal, the group and the member. So no user can disturb the session of another.
pub(crate) type SessionKey = [Arc<str>; 3];

/// The topic id and the index of a partition.
pub(crate) type PartitionKey = (TopicId, PartitionIndex);

/// All share sessions of this broker.
#[derive(Debug, Default)]
pub(crate) struct Sessions {
    all: Mutex<BTreeMap<SessionKey, Arc<Session>>>,
    opened: AtomicU64,
}

/// The session of one member.
#[derive(Debug)]
pub(crate) struct Session {
    key: SessionKey,
    /// The member id, `#`, and a number: the locks of a member's earlier session are not its own.
    pub(crate) holder: Arc<str>,
    pub(crate) state: Mutex<SessionState>,
    pub(crate) has_ended: watch::Sender<bool>,
}

/// The part of a session that changes.
#[derive(Debug)]
pub(crate) struct SessionState {
    /// The epoch of the last request.
    epoch: i32,
    /// The number of fetches so far, which decides the partition that the next one reads first.
    pub(crate) fetches: usize,
    pub(crate) processing_time: ProcessingTime,
    pub(crate) partitions: BTreeMap<PartitionKey, Subscription>,
    reservation: Reservation,
}

/// A partition of a session.
#[derive(Debug, Default)]
pub(crate) struct Subscription {
    /// False if the member has forgotten it. It may still acknowledge the records that it holds.
    pub(crate) is_fetched: bool,
    pub(crate) attachment: Option<Arc<Attachment>>,
}

/// Ends a session when its connection closes.
#[derive(Debug)]
pub(crate) struct SessionGuard(Arc<Sessions>, pub(crate) Arc<Session>);

impl Drop for SessionGuard {
    fn drop(&mut self) {
        self.0.end(&self.1);
    }
}

impl Session {
    pub(crate) fn group(&self) -> &Arc<str> {
        &self.key[1]
    }

    /// Returns the memory pool in which it and the share-partitions that it creates are reserved.
    pub(crate) fn memory_pool(&self) -> MemoryPool {
        self.state.lock().reservation.memory_pool().clone()
    }

    /// Returns whether its member holds a record, which the end of the session would release.
    pub(crate) fn holds_records(&self) -> bool {
        let state = self.state.lock();
        let mut attachments = state.partitions.values().flat_map(|partition| &partition.attachment);
        attachments.any(|it| it.share.with_window(|it| it.is_held_by(&self.holder)) == Some(true))
    }

    /// Reserves memory for its partitions. Returns `false` if its tenant has no headroom for them,
    /// and the session must end.
    pub(crate) fn reserve_for_partitions(&self) -> bool {
        let mut state = self.state.lock();
        let bytes = own_bytes(&self.key) + state.partitions.len() * SUBSCRIPTION_BYTES;
        let fits = state.reservation.try_resize(bytes);
        if !fits {
            state.reservation.memory_pool().record_session_refusal();
        }
        fits
    }
}

fn own_bytes(key: &SessionKey) -> usize {
    SESSION_BYTES + key[1].len()
}

impl Sessions {
    pub(super) fn len(&self) -> usize {
        self.all.lock().len()
    }

    /// Opens a session, which replaces the member's earlier one. At the limit, a principal that has
    /// more than half of all sessions gives one up to another principal. Fails if there is no
    /// headroom, or if the tenant cannot keep the session.
    pub(crate) fn open(
        self: &Arc<Self>,
        key: SessionKey,
        limit: usize,
        memory_pool: &MemoryPool,
    ) -> Result<SessionGuard, ErrorCode> {
        let mut all = self.all.lock();
        let mut replaced = all.remove(&key);
        if replaced.is_none() && !memory_pool.can_retain(own_bytes(&key)) {
            memory_pool.record_session_refusal();
            return Err(ErrorCode::ShareSessionLimitReached);
        }
        if replaced.is_none() && all.len() >= limit {
            // The sessions are ordered by principal, so a majority includes the middle one.
            let middle = all.keys().nth(all.len() / 2).filter(|middle| middle[0] != key[0]);
            let is_majority = |middle: &&SessionKey| {
                all.keys().filter(|it| it[0] == middle[0]).count() > limit.div_ceil(2)
            };
            let evicted =
                middle.filter(is_majority).cloned().ok_or(ErrorCode::ShareSessionLimitReached)?;
            replaced = all.remove(&evicted);
        }
        let reservation = memory_pool.reserve(MemoryCategory::Sessions, own_bytes(&key));
        let holder = format!("{}#{}", key[2], self.opened.fetch_add(1, Ordering::Relaxed)).into();
        let session = Arc::new(Session {
            key: key.clone(),
            holder,
            state: Mutex::new(SessionState {
                epoch: 0,
                fetches: 0,
                processing_time: ProcessingTime::default(),
                partitions: BTreeMap::new(),
                reservation,
            }),
            has_ended: watch::Sender::new(false),
        });
        all.insert(key, Arc::clone(&session));
        drop(all);
        replaced.inspect(|session| self.end(session));
        Ok(SessionGuard(Arc::clone(self), session))
    }

    /// Returns the session of a request with the next epoch, or with −1 for the last request.
    pub(crate) fn resume(&self, key: &SessionKey, epoch: i32) -> Result<Arc<Session>, ErrorCode> {
        let session = self.all.lock().get(key).cloned().ok_or(ErrorCode::ShareSessionNotFound)?;
        let mut state = session.state.lock();
        if epoch != -1 && epoch != state.epoch.checked_add(1).unwrap_or(1) {
            return Err(ErrorCode::InvalidShareSessionEpoch);
        }
        state.epoch = epoch;
        drop(state);
        Ok(session)
    }

    /// Ends a session. Its records are released once its last fetch has ended.
    pub(crate) fn end(&self, session: &Arc<Session>) {
        let mut all = self.all.lock();
        if all.get(&session.key).is_some_and(|known| Arc::ptr_eq(known, session)) {
            all.remove(&session.key);
        }
        drop(all);
        session.has_ended.send_replace(true);
        let mut state = session.state.lock();
        state.partitions.clear();
        state.reservation.resize(own_bytes(&session.key));
    }
}
