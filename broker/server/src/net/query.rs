//! The query of a connection: a request that only reads, and whose response may be far larger than
//! itself.
//!
//! The size of that response is known only once it is built. If the tenant has no headroom for it
//! then, the connection drops it, waits for that much headroom, and handles the request again. A
//! query therefore runs alone on its connection, so that no later request overtakes it.

use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures::future::BoxFuture;

use crate::scheduling::{MemoryPool, QueryPermit};

/// The query in progress, or the wait for its permit.
#[derive(Default)]
pub(super) struct Query {
    /// The frame and its cost, until the response is complete.
    request: Option<(Bytes, usize)>,
    queued: Option<BoxFuture<'static, QueryPermit>>,
    permit: Option<QueryPermit>,
}

impl Query {
    /// Waits until the tenant may start another query.
    pub(super) fn poll_permit(
        &mut self,
        memory_pool: MemoryPool,
        cx: &mut Context<'_>,
    ) -> Poll<()> {
        let queued = self.queued.get_or_insert_with(|| Box::pin(memory_pool.query_permit()));
        self.permit = Some(ready!(queued.as_mut().poll(cx)));
        self.queued = None;
        Poll::Ready(())
    }

    /// Gives up the permit, or the wait for it.
    pub(super) fn release_permit(&mut self) {
        self.queued = None;
        self.permit = None;
    }

    pub(super) fn begin(&mut self, request: Bytes, cost: usize) {
        self.request = Some((request, cost));
    }

    /// Ends the query in progress, and returns its frame and its cost.
    pub(super) fn finish(&mut self) -> Option<(Bytes, usize)> {
        let request = self.request.take()?;
        self.permit = None;
        Some(request)
    }

    pub(super) fn is_queued(&self) -> bool {
        self.queued.is_some()
    }

    pub(super) fn is_running(&self) -> bool {
        self.request.is_some()
    }
}
