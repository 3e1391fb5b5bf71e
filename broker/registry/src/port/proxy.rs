//! Forwards requests to a cluster, with the proxy's own credentials.

use axum::extract::Request;
use client::admin::Admin;
use client::{Cluster, ClusterOptions};
use http_server::HttpConnection;
use parking_lot::Mutex;
use protocol::extension::{CallRegistry, RegistryReply};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::read_call;
use super::refusal::Refusal;

/// The maximum number of requests that are forwarded at once.
const FORWARDED_MAX: usize = 32;

/// The clients of a cluster. Each request has one to itself, because a broker answers the requests
/// of a connection in order.
#[derive(Debug)]
pub(super) struct Proxy {
    options: ClusterOptions,
    idle: Mutex<Vec<Admin>>,
    permits: Semaphore,
}

impl Proxy {
    pub(super) fn new(options: ClusterOptions) -> Self {
        Self { options, idle: Mutex::default(), permits: Semaphore::new(FORWARDED_MAX) }
    }

    pub(super) async fn answer(
        &self,
        from: &HttpConnection,
        request: Request,
    ) -> Result<RegistryReply, Refusal> {
        from.admit();
        let call = read_call(request, |_| true).await?;
        let limit = self.options.operation_timeout;
        let timed_out = |_| format!("No broker has responded within {limit:?}. Try again");
        let reply = timeout(limit, self.forward(&call)).await.map_err(timed_out);
        reply.and_then(|reply| reply).map_err(Refusal::NotForwarded)
    }

    /// Makes one attempt, because a change must not be repeated.
    async fn forward(&self, call: &CallRegistry) -> Result<RegistryReply, String> {
        let _permit = self.permits.acquire().await.expect("the semaphore is never closed");
        let idle = self.idle.lock().pop();
        let admin = idle.unwrap_or_else(|| Admin::new(Cluster::lazily(self.options.clone())));
        let reply = admin.ask_any(call, "forward the request to a broker").await;
        self.idle.lock().push(admin);
        reply.map_err(|error| error.to_string())
    }
}
