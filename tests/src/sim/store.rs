//! The object store: one bucket that all nodes of a cluster share, and the ways in which it fails.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use platform::{Object, Store, StoreError, StoreErrorKind};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use storage::disk::MemDisk;
use tokio::time::{Instant, sleep};

use super::history::{Event, History};

/// The longest delay of a request or a response in a healthy store.
const LATENCY_MAX: Duration = Duration::from_millis(40);
/// The same in a slow store.
const SLOW_LATENCY_MAX: Duration = Duration::from_secs(3);
/// The longest time between the failure of a request and its effect.
const LATENESS_MAX: Duration = Duration::from_secs(10);
/// The time that a broker waits for a store that is away.
const TIMEOUT: Duration = Duration::from_secs(30);

type Objects = BTreeMap<String, Bytes>;

/// A bucket. Clones share their state.
#[derive(Clone)]
pub(super) struct Bucket {
    history: History,
    state: Arc<Mutex<State>>,
}

struct State {
    objects: Objects,
    /// The first content that was sent for each key, whether or not it has arrived.
    sent: Objects,
    rng: SmallRng,
    /// The last fault, and its end.
    fault: Option<(StoreFault, Instant)>,
    requests: BTreeMap<&'static str, u32>,
}

/// A fault of the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StoreFault {
    /// Requests and responses take seconds.
    Slow,
    /// Every request is refused, as if a permission were missing.
    Refuses,
    /// Only GET requests are refused.
    RefusesReads,
    /// Half of the requests get a 503.
    Overloaded,
    /// Half of the requests take effect, and then fail.
    LosesResponses,
    /// Half of the requests fail, and take effect later.
    Late,
    /// No request gets a response.
    Away,
    /// The bucket seems to have no backups and refuses all else, like a folder whose file system is not mounted.
    Unmounted,
}

/// All faults, with their names in the statistics.
pub(super) const STORE_FAULTS: [(&str, StoreFault); 7] = [
    ("slow store", StoreFault::Slow),
    ("refusing store", StoreFault::Refuses),
    ("overloaded store", StoreFault::Overloaded),
    ("lost responses", StoreFault::LosesResponses),
    ("late requests", StoreFault::Late),
    ("absent store", StoreFault::Away),
    ("unmounted store", StoreFault::Unmounted),
];

impl Bucket {
    /// Creates an empty, healthy bucket.
    pub(super) fn new(seed: u64, history: History) -> Self {
        let state = State {
            objects: Objects::new(),
            sent: Objects::new(),
            rng: SmallRng::seed_from_u64(seed.rotate_left(32)),
            fault: None,
            requests: BTreeMap::new(),
        };
        Self { history, state: Arc::new(Mutex::new(state)) }
    }

    /// Returns the store as the process with this life of a disk sees it, until that process ends.
    pub(super) fn store_of(&self, life: MemDisk) -> Arc<dyn Store> {
        Arc::new(Access { bucket: self.clone(), life })
    }

    /// Begins a fault, which replaces the current one.
    pub(super) fn fail(&self, fault: StoreFault, lasts: Duration) {
        self.history.note(Event::Struck(format!("the store: {fault:?} for {lasts:.1?}")));
        self.state.lock().fault = Some((fault, Instant::now() + lasts));
    }

    /// Ends the current fault.
    pub(super) fn heal(&self) {
        self.history.note(Event::Struck("the store is healthy".into()));
        self.state.lock().fault = None;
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

    /// Counts a request, and draws the fault that it meets.
    fn admit(&self, kind: &'static str) -> Option<StoreFault> {
        use StoreFault::{Late, LosesResponses, Overloaded};
        let mut state = self.state.lock();
        *state.requests.entry(kind).or_default() += 1;
        let (fault, _) = state.fault.filter(|(_, end)| Instant::now() < *end)?;
        let is_spared = matches!(fault, Overloaded | LosesResponses | Late) && state.rng.random();
        (!is_spared).then_some(fault)
    }

    async fn delay(&self, most: Duration) {
        let time = self.state.lock().rng.random_range(Duration::from_millis(1)..most);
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
    life: MemDisk,
}

const GET: &str = "GET requests";
const PUT: &str = "PUT requests";

impl Access {
    /// Carries out a request. One that was sent before its process ended still takes effect.
    async fn request<T: Send + 'static>(
        &self,
        (kind, key): (&'static str, &str),
        effect: impl FnOnce(&mut Objects) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, StoreError> {
        use StoreErrorKind::{Refused, Unavailable};
        let bucket = &self.bucket;
        if !self.life.is_powered() {
            sleep(LATENCY_MAX).await;
            return Err(error(Unavailable, "this process has ended"));
        }
        let fault = bucket.admit(kind);
        let latency = if fault == Some(StoreFault::Slow) { SLOW_LATENCY_MAX } else { LATENCY_MAX };
        bucket.delay(latency).await;
        let result = match fault {
            None | Some(StoreFault::Slow) => bucket.apply(effect),
            Some(StoreFault::RefusesReads) if kind != GET => bucket.apply(effect),
            Some(StoreFault::Refuses | StoreFault::RefusesReads) => {
                Err(error(Refused, "403 Forbidden"))
            }
            Some(StoreFault::Overloaded) => Err(error(Unavailable, "503 Slow Down")),
            Some(StoreFault::LosesResponses) => {
                bucket.apply(effect).and(Err(error(Unavailable, "the connection was reset")))
            }
            Some(StoreFault::Late) => {
                let bucket = bucket.clone();
                tokio::spawn(async move {
                    bucket.delay(LATENESS_MAX).await;
                    drop(bucket.apply(effect));
                });
                Err(error(Unavailable, "504 Gateway Timeout"))
            }
            Some(StoreFault::Away) => {
                bucket.delay(TIMEOUT).await;
                Err(error(Unavailable, "the store does not respond"))
            }
            Some(StoreFault::Unmounted) if kind != PUT && key.starts_with("backups/") => {
                effect(&mut Objects::new())
            }
            Some(StoreFault::Unmounted) => Err(error(Refused, "the folder has no backup")),
        };
        bucket.delay(latency).await;
        result
    }
}

impl Store for Access {
    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>) -> BoxFuture<'a, Result<(), StoreError>> {
        let (owned, content) = (key.to_owned(), Bytes::from(parts.concat()));
        let mut state = self.bucket.state.lock();
        if *state.sent.entry(owned.clone()).or_insert_with(|| content.clone()) != content {
            self.bucket.history.note(Event::Broken(format!("{key} stands for two contents")));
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

    fn list<'a>(&'a self, prefix: &'a str) -> BoxFuture<'a, Result<Vec<Object>, StoreError>> {
        let owned = prefix.to_owned();
        Box::pin(self.request(("LIST requests", prefix), move |objects| {
            let mut listed: Vec<_> = below(objects, &owned)
                .map(|(key, content)| Object { key: key.clone(), bytes: content.len() as u64 })
                .collect();
            // A store promises no order.
            listed.reverse();
            Ok(listed)
        }))
    }

    fn delete<'a>(&'a self, key: &'a str) -> BoxFuture<'a, Result<(), StoreError>> {
        let owned = key.to_owned();
        Box::pin(self.request(("DELETE requests", key), move |objects| {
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
