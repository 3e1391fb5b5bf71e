//! This broker's copy of `_schemas`. It is loaded on first use, and follows the leader only when a
//! request needs that.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use futures::future::try_join;
use protocol::extension::SchemaCursor;
use server::Broker;
use server::schemas::SchemaLogError;
use tokio::sync::OwnedMutexGuard;
use tokio::time::Instant;

use crate::catalog::Catalog;
use crate::part::{DecodedPart, Leadership};

/// The age of a copy at which a lookup by id starts a pull, for which it does not wait.
const REFRESH_AGE: Duration = Duration::from_secs(1);
/// The age at which it waits for one, because ids can be deleted or imported again.
const AGE_MAX: Duration = Duration::from_secs(60);

/// The state of the registry at a position in its log.
#[derive(Clone, Debug, Default)]
pub(crate) struct Snapshot {
    pub(crate) catalog: Catalog,
    pub(crate) cursor: SchemaCursor,
    pub(crate) leadership: Leadership,
}

/// This broker's copy of the catalog.
#[derive(Debug, Default)]
pub(crate) struct Replica {
    /// The result of the last pull that has succeeded.
    current: ArcSwapOption<Snapshot>,
    last_pull: ArcSwapOption<Pull>,
    /// One pull runs at a time.
    pull_lock: Arc<tokio::sync::Mutex<()>>,
}

/// A pull that has ended.
#[derive(Debug)]
struct Pull {
    began: Instant,
    outcome: Result<Arc<Snapshot>, SchemaLogError>,
}

impl Replica {
    /// Returns the copy, however old it is.
    pub(crate) fn current(&self) -> Option<Arc<Snapshot>> {
        self.current.load_full()
    }

    /// Returns the copy at once, unless it has not been compared with the leader's for a while.
    pub(crate) fn recent(self: &Arc<Self>, broker: &Arc<Broker>) -> Option<Arc<Snapshot>> {
        let age = self.last_pull.load().as_ref()?.began.elapsed();
        if age >= REFRESH_AGE
            && let Ok(guard) = Arc::clone(&self.pull_lock).try_lock_owned()
        {
            tokio::spawn(Arc::clone(self).run_pull(Arc::clone(broker), guard));
        }
        self.current().filter(|_| age < AGE_MAX)
    }

    /// Returns a copy with every change that was acknowledged before this call. Callers that wait
    /// together share a pull.
    pub(crate) async fn pull(
        self: &Arc<Self>,
        broker: &Arc<Broker>,
    ) -> Result<Arc<Snapshot>, SchemaLogError> {
        let asked = Instant::now();
        let guard = Arc::clone(&self.pull_lock).lock_owned().await;
        if let Some(pull) = self.last_pull.load_full().filter(|pull| pull.began > asked) {
            return pull.outcome.clone();
        }
        // A long load completes even if its caller is cancelled.
        let pulled = tokio::spawn(Arc::clone(self).run_pull(Arc::clone(broker), guard)).await;
        pulled.map_err(|panic| SchemaLogError::Unavailable(panic.to_string()))?
    }

    async fn run_pull(
        self: Arc<Self>,
        broker: Arc<Broker>,
        _guard: OwnedMutexGuard<()>,
    ) -> Result<Arc<Snapshot>, SchemaLogError> {
        let began = Instant::now();
        let outcome = catch_up(&broker, self.current().as_deref().cloned()).await.map(Arc::new);
        if let Ok(snapshot) = &outcome {
            self.current.store(Some(Arc::clone(snapshot)));
        }
        self.last_pull.store(Some(Arc::new(Pull { began, outcome: outcome.clone() })));
        outcome
    }
}

/// Extends a snapshot to the end of the log, or loads a new one.
async fn catch_up(broker: &Arc<Broker>, old: Option<Snapshot>) -> Result<Snapshot, SchemaLogError> {
    let mut is_loading = old.is_none();
    let mut snapshot = old.unwrap_or_default();
    let mut part = read(broker, snapshot.cursor).await?;
    loop {
        if part.restarts {
            snapshot = Snapshot::default();
            is_loading = true;
        }
        if part.has_gap && !is_loading {
            // Compaction has removed records that this copy has never seen. One of them may have
            // been a deletion.
            snapshot = Snapshot::default();
            is_loading = true;
            part = read(broker, snapshot.cursor).await?;
            continue;
        }
        let next = part.next;
        let is_complete = part.is_complete;
        let extended = run(broker, !part.records.is_empty(), move || snapshot.extended(part));
        if is_complete {
            return extended.await;
        }
        (snapshot, part) = try_join(extended, read(broker, next)).await?;
    }
}

async fn read(broker: &Arc<Broker>, after: SchemaCursor) -> Result<DecodedPart, SchemaLogError> {
    let part = broker.schema_log().read(after).await?;
    run(broker, !part.batches.is_empty(), move || DecodedPart::decode(after, &part)).await
}

/// Runs work on a worker if it may be long. Most pulls find nothing new.
async fn run<T: Send + 'static>(
    broker: &Broker,
    is_long: bool,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, SchemaLogError> {
    if !is_long {
        return Ok(work());
    }
    let done = broker.platform().workers.run(work).await;
    done.map_err(|panic| SchemaLogError::Unavailable(panic.to_string()))
}

impl Snapshot {
    fn extended(mut self, part: DecodedPart) -> Self {
        for record in part.records {
            self.catalog.apply_parsed(record);
        }
        if let Some(offset) = part.unreadable {
            self.catalog.record_unreadable(offset);
        }
        Self { catalog: self.catalog, cursor: part.next, leadership: part.leadership }
    }
}
