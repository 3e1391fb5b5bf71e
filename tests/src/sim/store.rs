//! The object store: one bucket that all nodes share, and the ways in which it fails.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Bound::{Excluded, Unbounded};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use engine::metadata::backup::BACKUPS_PREFIX;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use platform::{Cursor, Object, Page, Store, StoreError, StoreErrorKind};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use storage::disk::MemDisk;
use storage::remote::REMOTE_SEGMENTS_PREFIX;
use tokio::time::{Instant, sleep};

use super::history::{Event, History};

/// The longest delay of a request or a response in a healthy store.
const LATENCY_MAX: Duration = Duration::from_millis(40);
/// The same in a slow store.
const SLOW_LATENCY_MAX: Duration = Duration::from_secs(3);
/// The duration of a request to a [high-latency](StoreFault::HighLatency) store.
const HIGH_LATENCY: Duration = Duration::from_millis(100);
/// The longest time between the failure of a request and its effect.
const LATENESS_MAX: Duration = Duration::from_secs(10);
/// The time that a broker waits for a store that does not respond.
const TIMEOUT: Duration = Duration::from_secs(30);

type Objects = BTreeMap<String, Bytes>;

/// A bucket, as one cluster uses it. Clones share their state.
#[derive(Clone)]
pub(super) struct Bucket {
    /// The number of that cluster, from 1.
    user: u32,
    history: History,
    state: Arc<Mutex<State>>,
}

struct State {
    objects: Objects,
    /// The first content that was sent for each key, whether or not it has arrived.
    sent: Objects,
    /// The same, in the order in which they were sent.
    uploads: Vec<Upload>,
    /// The users that have sent a PUT or a DELETE.
    writers: BTreeSet<u32>,
    closed: Option<Closed>,
    rng: SmallRng,
    /// The last fault, and its end.
    fault: Option<(StoreFault, Instant)>,
    requests: BTreeMap<&'static str, u32>,
    paging: Paging,
}

/// The way in which the store lists remote segments and incremental segments.
#[derive(Clone, Copy, Debug)]
pub(super) struct Paging {
    /// The number of objects in a page.
    pub(super) objects: usize,
    /// False if it ignores [`Cursor::After`].
    pub(super) seeks: bool,
}

/// An object that was sent to the store.
#[derive(Clone, Debug)]
pub(super) struct Upload {
    pub(super) key: String,
    pub(super) content: Bytes,
    pub(super) user: u32,
    /// The last two times at which its process had begun to list the backups, the later one first.
    pub(super) listed_at: [Option<Instant>; 2],
}

/// A kind of requests that can be held up before they take effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Gate {
    /// The listing of all remote segments, with which a garbage collection begins.
    ListingOfRemoteSegments,
    /// The PUT of a backup.
    Backup,
}

/// A gate that is closed for one user.
struct Closed {
    gate: Gate,
    user: u32,
    /// The number of requests that it lets through first.
    spared: u32,
    /// The number of requests that have reached it.
    arrived: u32,
}

/// A fault of the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StoreFault {
    /// Requests and responses take seconds.
    Slow,
    /// Each request takes 100 ms, and one in a hundred gets a 503.
    HighLatency,
    /// Every request is refused, as if a permission were missing.
    Refuses,
    /// Only GET requests are refused.
    RefusesReads,
    /// Half of the requests get a 503.
    Overloaded,
    /// Half of the requests take effect, and then fail.
    LosesResponses,
    /// Half of the requests fail, and take effect later.
    AppliesLate,
    /// No request gets a response.
    Unreachable,
    /// The bucket seems to have no backups and refuses all else, like a directory whose file system
    /// is not mounted.
    Unmounted,
}

/// All faults, with their names in the statistics.
pub(super) const STORE_FAULTS: [(&str, StoreFault); 7] = [
    ("slow store", StoreFault::Slow),
    ("refusing store", StoreFault::Refuses),
    ("overloaded store", StoreFault::Overloaded),
    ("lost responses", StoreFault::LosesResponses),
    ("late requests", StoreFault::AppliesLate),
    ("unreachable store", StoreFault::Unreachable),
    ("unmounted store", StoreFault::Unmounted),
];

impl Bucket {
    /// Creates an empty, healthy bucket.
    pub(super) fn new(seed: u64, history: History) -> Self {
        let state = State {
            objects: Objects::new(),
            sent: Objects::new(),
            uploads: Vec::new(),
            writers: BTreeSet::new(),
            closed: None,
            rng: SmallRng::seed_from_u64(seed.rotate_left(32)),
            fault: None,
            requests: BTreeMap::new(),
            paging: Paging { objects: 16, seeks: true },
        };
        Self { user: 1, history, state: Arc::new(Mutex::new(state)) }
    }

    /// Returns the same bucket for another cluster.
    pub(super) fn for_next_user(&self) -> Self {
        Self { user: self.user + 1, ..self.clone() }
    }

    pub(super) fn user(&self) -> u32 {
        self.user
    }

    /// Returns the store as the process with this incarnation of a disk sees it, until that process ends.
    pub(super) fn store_of(&self, incarnation: MemDisk) -> Arc<dyn Store> {
        Arc::new(Access { bucket: self.clone(), incarnation, listed_at: Mutex::default() })
    }

    /// Begins a fault, which replaces the current one.
    pub(super) fn fail(&self, fault: StoreFault, duration: Duration) {
        self.history.log_event(Event::Note(format!("the store: {fault:?} for {duration:.1?}")));
        self.state.lock().fault = Some((fault, Instant::now() + duration));
    }

    pub(super) fn set_paging(&self, paging: Paging) {
        self.state.lock().paging = paging;
    }

    /// Ends the current fault.
    pub(super) fn heal(&self) {
        self.history.log_event(Event::Note("the store is healthy".into()));
        self.state.lock().fault = None;
    }

    /// Holds up this user's requests of one kind, except the first `spared` ones.
    pub(super) fn close(&self, gate: Gate, spared: u32) {
        self.history.log_event(Event::Note(format!("the store blocks {gate:?}")));
        self.state.lock().closed = Some(Closed { gate, user: self.user, spared, arrived: 0 });
    }

    /// Lets the requests that are held up continue.
    pub(super) fn open(&self) {
        self.history.log_event(Event::Note("the store blocks nothing".into()));
        self.state.lock().closed = None;
    }

    pub(super) fn holds_a_request(&self) -> bool {
        self.state.lock().closed.as_ref().is_some_and(|it| it.arrived > it.spared)
    }

    /// Returns whether an object really is there.
    pub(super) fn has(&self, key: &str) -> bool {
        self.state.lock().objects.contains_key(key)
    }

    /// Returns the objects that all users have sent, except the first `skipped` ones.
    pub(super) fn uploads_from(&self, skipped: usize) -> Vec<Upload> {
        self.state.lock().uploads[skipped..].to_vec()
    }

    /// Returns whether this user has sent a PUT or a DELETE.
    pub(super) fn has_requested_changes(&self) -> bool {
        self.state.lock().writers.contains(&self.user)
    }

    /// Returns the objects that really are below a prefix, whatever the brokers see.
    pub(super) fn objects(&self, prefix: &str) -> Vec<(String, Bytes)> {
        let state = self.state.lock();
        below(&state.objects, prefix).map(|(key, bytes)| (key.clone(), bytes.clone())).collect()
    }

    /// Returns the number of requests of each kind.
    pub(super) fn requests(&self) -> BTreeMap<&'static str, u32> {
        self.state.lock().requests.clone()
    }

    /// Counts a request, and draws the fault that affects it.
    fn admit(&self, kind: &'static str) -> Option<StoreFault> {
        use StoreFault::{AppliesLate, LosesResponses, Overloaded};
        let mut state = self.state.lock();
        *state.requests.entry(kind).or_default() += 1;
        if matches!(kind, PUT | DELETE) {
            state.writers.insert(self.user);
        }
        let (fault, _) = state.fault.filter(|(_, end)| Instant::now() < *end)?;
        let is_spared =
            matches!(fault, Overloaded | LosesResponses | AppliesLate) && state.rng.random();
        (!is_spared).then_some(fault)
    }

    /// Records that a request has reached its gate, and returns whether it must wait there.
    fn is_held_up(&self, kind: &str, key: &str) -> bool {
        let gate = match kind {
            LIST if key == REMOTE_SEGMENTS_PREFIX => Gate::ListingOfRemoteSegments,
            PUT if key.starts_with(BACKUPS_PREFIX) => Gate::Backup,
            _ => return false,
        };
        let mut state = self.state.lock();
        let closed = state.closed.as_mut().filter(|it| (it.gate, it.user) == (gate, self.user));
        let Some(closed) = closed else { return false };
        closed.arrived += 1;
        closed.arrived > closed.spared
    }

    async fn delay(&self, max: Duration) {
        let time = self.state.lock().rng.random_range(Duration::from_millis(1)..max);
        sleep(time).await;
    }

    /// Changes the objects at once, without a request.
    pub(super) fn apply<T>(&self, effect: impl FnOnce(&mut Objects) -> T) -> T {
        effect(&mut self.state.lock().objects)
    }
}

impl fmt::Debug for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Bucket").finish_non_exhaustive()
    }
}

/// The access of one process to a bucket.
#[derive(Debug)]
struct Access {
    bucket: Bucket,
    incarnation: MemDisk,
    /// The beginnings of its last two listings of the backups.
    listed_at: Mutex<[Option<Instant>; 2]>,
}

const GET: &str = "GET requests";
const PUT: &str = "PUT requests";
const LIST: &str = "LIST requests";
const DELETE: &str = "DELETE requests";

impl Access {
    /// Carries out a request. One that was sent before its process ended still takes effect.
    async fn request<T: Send + 'static>(
        &self,
        (kind, key): (&'static str, &str),
        effect: impl FnOnce(&mut Objects) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, StoreError> {
        use StoreErrorKind::{Refused, Unavailable};
        let bucket = &self.bucket;
        if !self.incarnation.is_powered() {
            sleep(LATENCY_MAX).await;
            return Err(error(Unavailable, "this process has ended"));
        }
        if bucket.is_held_up(kind, key) {
            while bucket.holds_a_request() {
                sleep(LATENCY_MAX).await;
            }
        }
        let fault = bucket.admit(kind);
        let latency = if fault == Some(StoreFault::Slow) { SLOW_LATENCY_MAX } else { LATENCY_MAX };
        if fault == Some(StoreFault::HighLatency) {
            sleep(HIGH_LATENCY).await;
            let fails = bucket.state.lock().rng.random_ratio(1, 100);
            return if fails {
                Err(error(Unavailable, "503 Slow Down"))
            } else {
                bucket.apply(effect)
            };
        }
        bucket.delay(latency).await;
        let result = match fault {
            None | Some(StoreFault::Slow | StoreFault::HighLatency) => bucket.apply(effect),
            Some(StoreFault::RefusesReads) if kind != GET => bucket.apply(effect),
            Some(StoreFault::Refuses | StoreFault::RefusesReads) => {
                Err(error(Refused, "403 Forbidden"))
            }
            Some(StoreFault::Overloaded) => Err(error(Unavailable, "503 Slow Down")),
            Some(StoreFault::LosesResponses) => {
                bucket.apply(effect).and(Err(error(Unavailable, "the connection was reset")))
            }
            Some(StoreFault::AppliesLate) => {
                let bucket = bucket.clone();
                tokio::spawn(async move {
                    bucket.delay(LATENESS_MAX).await;
                    drop(bucket.apply(effect));
                });
                Err(error(Unavailable, "504 Gateway Timeout"))
            }
            Some(StoreFault::Unreachable) => {
                bucket.delay(TIMEOUT).await;
                Err(error(Unavailable, "the store does not respond"))
            }
            Some(StoreFault::Unmounted) if kind != PUT && key.starts_with(BACKUPS_PREFIX) => {
                effect(&mut Objects::new())
            }
            Some(StoreFault::Unmounted) => Err(error(Refused, "the directory has no backup")),
        };
        bucket.delay(latency).await;
        result
    }
}

impl Store for Access {
    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>) -> BoxFuture<'a, Result<(), StoreError>> {
        let owned = key.to_owned();
        let content = Bytes::from(parts.concat());
        let mut state = self.bucket.state.lock();
        if !state.sent.contains_key(key) {
            let user = self.bucket.user;
            let listed_at = *self.listed_at.lock();
            state.uploads.push(Upload {
                key: owned.clone(),
                content: content.clone(),
                user,
                listed_at,
            });
        }
        if *state.sent.entry(owned.clone()).or_insert_with(|| content.clone()) != content {
            self.bucket.history.log_event(Event::Violation(format!(
                "{key} was written with two different contents"
            )));
        }
        drop(state);
        Box::pin(self.request((PUT, key), move |objects| {
            objects.insert(owned, content);
            Ok(())
        }))
    }

    fn get<'a>(
        &'a self,
        key: &'a str,
        range: Range<u64>,
    ) -> BoxFuture<'a, Result<Bytes, StoreError>> {
        let owned = key.to_owned();
        Box::pin(self.request((GET, key), move |objects| {
            let missing = || error(StoreErrorKind::NotFound, "404 Not Found");
            let content = objects.get(&owned).ok_or_else(missing)?;
            let within = |position: u64| position.min(content.len() as u64) as usize;
            Ok(content.slice(within(range.start)..within(range.end)))
        }))
    }

    fn list<'a>(
        &'a self,
        prefix: &'a str,
        from: &'a Cursor,
    ) -> BoxFuture<'a, Result<Page, StoreError>> {
        if prefix == BACKUPS_PREFIX {
            let mut listed_at = self.listed_at.lock();
            *listed_at = [Some(Instant::now()), listed_at[0]];
        }
        let paging = self.bucket.state.lock().paging;
        let limit = if prefix == BACKUPS_PREFIX { usize::MAX } else { paging.objects };
        let after = match from {
            Cursor::Token(key) => key.clone(),
            Cursor::After(key) if paging.seeks => key.clone(),
            Cursor::Start | Cursor::After(_) => prefix.to_owned(),
        };
        // Only its first page counts as the beginning of a garbage collection.
        let request_key = if *from == Cursor::Start { prefix.to_owned() } else { after.clone() };
        let owned = prefix.to_owned();
        let list = move |objects: &mut Objects| {
            let mut later = objects
                .range::<str, _>((Excluded(after.as_str()), Unbounded))
                .take_while(|(key, _)| key.starts_with(&owned));
            let page = later.by_ref().take(limit);
            let objects =
                Vec::from_iter(page.map(|(key, content)| Object {
                    key: key.clone(),
                    bytes: content.len() as u64,
                }));
            let next = objects
                .last()
                .filter(|_| later.next().is_some())
                .map(|last| Cursor::Token(last.key.clone()));
            Ok(Page { objects, next })
        };
        Box::pin(async move { self.request((LIST, &request_key), list).await })
    }

    fn delete<'a>(&'a self, key: &'a str) -> BoxFuture<'a, Result<(), StoreError>> {
        let owned = key.to_owned();
        Box::pin(self.request((DELETE, key), move |objects| {
            objects.remove(&owned);
            Ok(())
        }))
    }
}

fn below<'a>(
    objects: &'a Objects,
    prefix: &'a str,
) -> impl Iterator<Item = (&'a String, &'a Bytes)> {
    objects.range(prefix.to_owned()..).take_while(move |(key, _)| key.starts_with(prefix))
}

fn error(kind: StoreErrorKind, message: &str) -> StoreError {
    StoreError { kind, message: message.to_owned() }
}
