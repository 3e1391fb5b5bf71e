//! The routes of the HTTP port.

use axum::routing::get;
use axum::{Router, middleware};

use super::state::Console;
use super::{guard, health, metrics, pages};

impl Console {
    pub(crate) fn router(self) -> Router {
        Router::new()
            .route("/metrics", get(metrics::page))
            .merge(pages::router(&self))
            .layer(middleware::from_fn_with_state(self.clone(), pages::admit))
            .layer(middleware::from_fn(pages::confine))
            .layer(middleware::from_fn_with_state(self.clone(), guard::require_login))
            .route("/healthz", get(health::live))
            .route("/readyz", get(health::ready))
            .route("/startupz", get(health::started))
            .layer(middleware::from_fn_with_state(self.clone(), guard::require_known_host))
            .with_state(self)
    }

    /// Returns the routes of `metrics.listener`: those of Prometheus' JMX exporter.
    pub(crate) fn metrics_router(self) -> Router {
        Router::new()
            .route("/", get(metrics::page))
            .route("/metrics", get(metrics::page))
            .route("/-/healthy", get(health::live))
            .with_state(self)
    }
}
