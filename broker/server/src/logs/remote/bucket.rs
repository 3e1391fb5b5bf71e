//! The bucket: this broker's only way to the object store.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use engine::metadata::REMOTE_VERSION;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use platform::{Cursor, Page, Store, StoreError, StoreErrorKind};
use raft::RaftHost;
use tokio::time::Instant;

use crate::context::NodeContext;
use crate::telemetry::{Counter, Metrics};

/// The shortest time between two warnings about failed requests.
const WARNING_INTERVAL: Duration = Duration::from_secs(30);

/// A [`Store`] whose requests are counted, and whose failures are logged. Each call makes one
/// attempt.
#[derive(Debug)]
pub(crate) struct Bucket {
    store: Arc<dyn Store>,
    controller: Arc<RaftHost>,
    metrics: Arc<Metrics>,
    is_read_only: bool,
    is_confirmed: AtomicBool,
    warned_at: Mutex<Option<Instant>>,
}

impl Bucket {
    pub(crate) fn new(store: Arc<dyn Store>, node: &NodeContext) -> Self {
        Self {
            store,
            controller: Arc::clone(&node.controller),
            metrics: Arc::clone(&node.metrics),
            is_read_only: node.settings.load().broker().remote.store_read_only,
            is_confirmed: AtomicBool::new(false),
            warned_at: Mutex::new(None),
        }
    }

    /// Returns whether a backup of this cluster was last seen and read there, so that listings can
    /// be trusted. Otherwise the URL may be wrong, the directory not mounted, or a permission
    /// missing.
    pub(crate) fn is_confirmed(&self) -> bool {
        self.is_confirmed.load(Ordering::Relaxed)
    }

    /// Records the result of a check for a backup of this cluster.
    pub(crate) fn set_confirmed(&self, is_confirmed: bool) {
        self.is_confirmed.store(is_confirmed, Ordering::Relaxed);
    }

    /// Returns whether this broker may upload remote segments.
    pub(crate) fn accepts_uploads(&self) -> bool {
        self.is_confirmed()
            && !self.is_read_only
            && self.controller.peek_image().features().level(REMOTE_VERSION) > 0
    }

    /// Returns whether `remote.store.read.only` is true, as in a rehearsal of a restore.
    pub(crate) fn is_read_only(&self) -> bool {
        self.is_read_only
    }

    /// Fails if the store is read-only.
    pub(crate) fn check_writable(&self) -> Result<(), StoreError> {
        if self.is_read_only {
            let message = "cannot change the store, because remote.store.read.only is true".into();
            return Err(StoreError { kind: StoreErrorKind::Refused, message });
        }
        Ok(())
    }

    async fn send<T>(
        &self,
        request: BoxFuture<'_, Result<T, StoreError>>,
        requests: &Counter,
        errors: &Counter,
    ) -> Result<T, StoreError> {
        requests.increment();
        let began = Instant::now();
        let result = request.await;
        self.metrics.totals.remote_request_seconds.record(began.elapsed());
        // Only the caller knows whether an absent object is damage, or has just expired.
        if let Err(error) = &result
            && error.kind != StoreErrorKind::NotFound
        {
            errors.increment();
            self.warn(error);
        }
        result
    }

    fn warn(&self, error: &StoreError) {
        let mut warned_at = self.warned_at.lock();
        if warned_at.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
            *warned_at = Some(Instant::now());
            drop(warned_at);
            tracing::warn!(%error, "a request to the object store failed");
        }
    }
}

impl Store for Bucket {
    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async move {
            self.check_writable()?;
            let totals = &self.metrics.totals;
            let bytes: usize = parts.iter().map(Bytes::len).sum();
            let request = self.store.put(key, parts);
            self.send(request, &totals.remote_copy_requests, &totals.remote_copy_errors).await?;
            totals.remote_copy_bytes.add(bytes as u64);
            Ok(())
        })
    }

    fn get<'a>(
        &'a self,
        key: &'a str,
        range: Range<u64>,
    ) -> BoxFuture<'a, Result<Bytes, StoreError>> {
        Box::pin(async move {
            let totals = &self.metrics.totals;
            let request = self.store.get(key, range);
            let bytes = self
                .send(request, &totals.remote_fetch_requests, &totals.remote_fetch_errors)
                .await?;
            totals.remote_fetch_bytes.add(bytes.len() as u64);
            Ok(bytes)
        })
    }

    fn list<'a>(
        &'a self,
        prefix: &'a str,
        from: &'a Cursor,
    ) -> BoxFuture<'a, Result<Page, StoreError>> {
        let totals = &self.metrics.totals;
        Box::pin(self.send(
            self.store.list(prefix, from),
            &totals.remote_list_requests,
            &totals.remote_list_errors,
        ))
    }

    fn delete<'a>(&'a self, key: &'a str) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async move {
            self.check_writable()?;
            let totals = &self.metrics.totals;
            self.send(
                self.store.delete(key),
                &totals.remote_delete_requests,
                &totals.remote_delete_errors,
            )
            .await
        })
    }
}
