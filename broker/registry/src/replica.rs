//! This broker's copy of `_schemas`. It is loaded on first use, and follows the leader only when a request needs that.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use bytes::Bytes;
use protocol::batch::{BatchBuilder, BatchError, BatchOptions, Header, Record, RecordBatch};
use protocol::extension::{SchemaCursor, SchemaLogPart};
use protocol::ids::{Offset, TimestampMs};
use server::Broker;
use server::schemas::SchemaLogError;
use tokio::sync::OwnedMutexGuard;
use tokio::time::Instant;

use crate::catalog::Catalog;
use crate::record::Entry;

/// The header with the principal that pays for a record.
const OWNER: &str = "sapwood.owner";

/// The age of a copy at which a lookup by id starts a pull, for which it does not wait.
const REFRESH_AGE: Duration = Duration::from_secs(1);
/// The age at which it waits for one, because ids can be deleted or imported again.
const AGE_MAX: Duration = Duration::from_secs(60);

/// The state of the registry at a position in its log.
#[derive(Clone, Debug, Default)]
pub(crate) struct Snapshot {
    pub(crate) catalog: Catalog,
    pub(crate) cursor: SchemaCursor,
    /// See [`SchemaLogPart::losses`].
    pub(crate) losses: i64,
}

/// The copy.
#[derive(Debug, Default)]
pub(crate) struct Replica {
    /// The result of the last pull that has succeeded.
    current: ArcSwapOption<Snapshot>,
    last_pull: ArcSwapOption<Pull>,
    /// One pull runs at a time.
    turn: Arc<tokio::sync::Mutex<()>>,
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
            && let Ok(turn) = Arc::clone(&self.turn).try_lock_owned()
        {
            tokio::spawn(Arc::clone(self).run_pull(Arc::clone(broker), turn));
        }
        self.current().filter(|_| age < AGE_MAX)
    }

    /// Returns a copy with every change that was acknowledged before this call. Callers that wait together share a pull.
    pub(crate) async fn pull(
        self: &Arc<Self>,
        broker: &Arc<Broker>,
    ) -> Result<Arc<Snapshot>, SchemaLogError> {
        let asked = Instant::now();
        let turn = Arc::clone(&self.turn).lock_owned().await;
        if let Some(pull) = self.last_pull.load_full().filter(|pull| pull.began > asked) {
            return pull.outcome.clone();
        }
        // A long load completes even if its caller leaves.
        let pulled = tokio::spawn(Arc::clone(self).run_pull(Arc::clone(broker), turn)).await;
        pulled.map_err(|panic| SchemaLogError::Unavailable(panic.to_string()))?
    }

    async fn run_pull(
        self: Arc<Self>,
        broker: Arc<Broker>,
        _turn: OwnedMutexGuard<()>,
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
    loop {
        let part = broker.read_schema_log(snapshot.cursor).await?;
        if part.restarts {
            (snapshot, is_loading) = (Snapshot::default(), true);
        }
        let (is_complete, is_empty) = (part.is_complete, part.batches.is_empty());
        let extend = move || (snapshot.extend(&part), snapshot);
        let has_gap;
        (has_gap, snapshot) = if is_empty {
            extend()
        } else {
            let extended = broker.platform().workers.run(extend).await;
            extended.map_err(|panic| SchemaLogError::Unavailable(panic.to_string()))?
        };
        if has_gap && !is_loading {
            // Compaction has removed records that this copy has never seen. One of them may have been a deletion.
            (snapshot, is_loading) = (Snapshot::default(), true);
        } else if is_complete {
            return Ok(snapshot);
        }
    }
}

impl Snapshot {
    /// Applies the records after the cursor. Returns whether any offset had no record.
    fn extend(&mut self, part: &SchemaLogPart) -> bool {
        let (from, mut offsets) = (self.cursor.offset, 0);
        let mut rest = part.batches.clone();
        while !rest.is_empty() {
            let Ok(batch) = RecordBatch::take(&mut rest) else {
                self.catalog.note_unreadable(part.next.offset - 1);
                break;
            };
            let Ok(records) = intact_records(&batch) else {
                let offset = batch.header().base_offset.get();
                self.catalog.note_unreadable(offset.min(part.next.offset - 1).max(from));
                continue;
            };
            for record in records.into_iter().filter(|record| record.offset.get() >= from) {
                offsets += 1;
                if !batch.header().is_control() {
                    self.apply(record);
                }
            }
        }
        (self.cursor, self.losses) = (part.next, part.losses);
        offsets < part.next.offset - from
    }

    fn apply(&mut self, record: Record) {
        let Record { offset, key, value, headers, .. } = record;
        let owner = headers.iter().find(|header| header.key == OWNER);
        let owner =
            owner.and_then(|header| Some(String::from_utf8_lossy(header.value.as_ref()?).into()));
        match key {
            Some(key) => self.catalog.apply(offset.get(), &Entry { key, value, owner }),
            None => self.catalog.note_unreadable(offset.get()),
        }
    }
}

fn intact_records(batch: &RecordBatch) -> Result<Vec<Record>, BatchError> {
    batch.verify_crc()?;
    batch.records()?.collect()
}

/// Encodes the entries of a change as one batch. There must be at least one.
pub(crate) fn batch_of(entries: &[Entry], now: TimestampMs) -> Bytes {
    let mut batch = BatchBuilder::new(BatchOptions::default());
    for Entry { key, value, owner } in entries {
        let owner = owner.as_ref().map(|owner| Header::new(OWNER, Some(owner.to_string())));
        batch.append(now, Some(key), value.as_deref(), owner.as_slice());
    }
    batch.build(Offset::ZERO).expect("a change has a record").into_bytes()
}
