//! The routes of the HTTP port.

use std::sync::Arc;

use axum::extract::{Extension, Request};
use axum::middleware::Next;
use axum::response::Response;
use axum::routing::get;
use axum::{Router, middleware};
use http_server::HttpConnection;
use server::scheduling::TenantLimiter;

use super::state::Console;
use super::{auth, health, metrics, pages};

/// Limits the requests that begin in one pass of the scheduler.
static REQUEST_LIMITER: TenantLimiter = TenantLimiter::new(2, 1);

impl Console {
    pub(crate) fn router(self) -> Router {
        Router::new()
            .route("/metrics", get(metrics::page))
            .merge(pages::router(&self))
            .layer(middleware::from_fn_with_state(self.clone(), pages::admit))
            .layer(middleware::from_fn(pages::confine))
            .layer(middleware::from_fn_with_state(self.clone(), auth::require_login))
            .layer(middleware::from_fn(schedule_fairly))
            .route("/healthz", get(health::live))
            .route("/readyz", get(health::ready))
            .route("/startupz", get(health::started))
            .layer(middleware::from_fn_with_state(self.clone(), auth::require_known_host))
            .with_state(self)
    }

    /// Returns the routes of `metrics.listener`: those of Prometheus' JMX exporter.
    pub(crate) fn metrics_router(self) -> Router {
        Router::new()
            .route("/", get(metrics::page))
            .route("/metrics", get(metrics::page))
            .layer(middleware::from_fn(schedule_fairly))
            .route("/-/healthy", get(health::live))
            .with_state(self)
    }
}

/// Lets requests begin one by one, round-robin among tenants. The others sleep meanwhile, so a
/// health check never queues behind them.
async fn schedule_fairly(
    Extension(from): Extension<Arc<HttpConnection>>,
    request: Request,
    next: Next,
) -> Response {
    let permit = REQUEST_LIMITER.acquire(&from.tenant()).await;
    platform::wakes::yield_now().await;
    drop(permit);
    next.run(request).await
}
