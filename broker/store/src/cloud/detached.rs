//! Runs a store's requests on threads of their own. On a network thread, their TLS, copies and
//! checksums would delay producers.

use std::num::NonZero;
use std::ops::Range;
use std::sync::Arc;
use std::thread::available_parallelism;

use bytes::Bytes;
use futures::future::BoxFuture;
use platform::{Cursor, Page, Store, StoreError, StoreErrorKind};
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::task::JoinSet;

use crate::OpenError;

/// The number of threads on a large machine. A small one keeps half of its processors free for
/// clients.
const THREADS_MAX: usize = 4;

/// A store with its own runtime.
#[derive(Debug)]
pub(crate) struct Detached {
    store: Arc<dyn Store>,
    handle: Handle,
    /// `None` only while the store is dropped.
    runtime: Option<Runtime>,
}

impl Detached {
    pub(crate) fn new(store: Arc<dyn Store>) -> Result<Self, OpenError> {
        let threads = (available_parallelism().map_or(1, NonZero::get) / 2).clamp(1, THREADS_MAX);
        let runtime = Builder::new_multi_thread()
            .worker_threads(threads)
            .thread_name("store")
            .enable_all()
            .build()
            .map_err(|error| {
                OpenError::new(format!("cannot start the store's threads: {error}"))
            })?;
        Ok(Self { store, handle: runtime.handle().clone(), runtime: Some(runtime) })
    }

    /// Runs a request. Dropping the future cancels it.
    fn run<T, F>(
        &self,
        key: &str,
        request: impl FnOnce(Arc<dyn Store>, String) -> F,
    ) -> BoxFuture<'_, Result<T, StoreError>>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, StoreError>> + Send + 'static,
    {
        let request = request(Arc::clone(&self.store), key.to_owned());
        Box::pin(async move {
            let mut task = JoinSet::new();
            task.spawn_on(request, &self.handle);
            task.join_next().await.expect("it has a task").unwrap_or_else(|panic| {
                let message = format!("a request to the store has failed: {panic}");
                Err(StoreError { kind: StoreErrorKind::Unavailable, message })
            })
        })
    }
}

impl Store for Detached {
    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>) -> BoxFuture<'a, Result<(), StoreError>> {
        self.run(key, |store, key| async move { store.put(&key, parts).await })
    }

    fn get<'a>(
        &'a self,
        key: &'a str,
        range: Range<u64>,
    ) -> BoxFuture<'a, Result<Bytes, StoreError>> {
        self.run(key, |store, key| async move { store.get(&key, range).await })
    }

    fn list<'a>(
        &'a self,
        prefix: &'a str,
        from: &'a Cursor,
    ) -> BoxFuture<'a, Result<Page, StoreError>> {
        let from = from.clone();
        self.run(prefix, |store, prefix| async move { store.list(&prefix, &from).await })
    }

    fn delete<'a>(&'a self, key: &'a str) -> BoxFuture<'a, Result<(), StoreError>> {
        self.run(key, |store, key| async move { store.delete(&key).await })
    }
}

impl Drop for Detached {
    /// A task may drop the store, and must not wait for the threads.
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
