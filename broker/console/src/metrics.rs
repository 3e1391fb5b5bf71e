//! Serves `/metrics`, in Prometheus' text format.

use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use server::link;
use server::telemetry::rows::DROPPED_SERIES;
use server::telemetry::{Compat, Page};
use tokio::task::JoinError;

use super::derived::Threads;
use super::observer::{ANSWER_WAIT, groups_with_lag};
use super::state::Console;
use super::{observe, transactions};

/// Handles `/metrics`.
pub(crate) async fn page(State(console): State<Console>) -> Response {
    let compat = console.compat.clone();
    match text(&console, &compat).await {
        Ok(text) => ([(header::CONTENT_TYPE, Page::CONTENT_TYPE)], text).into_response(),
        Err(error) => {
            let message = format!("cannot render the metrics: {error}\n");
            (StatusCode::INTERNAL_SERVER_ERROR, message).into_response()
        }
    }
}

/// Returns the page. While the broker recovers, the page contains only the process metrics.
pub(crate) async fn text(console: &Console, compat: &[Compat]) -> Result<String, JoinError> {
    let Some(broker) = console.broker() else {
        let mut page = Page::new(compat);
        observe::process(console, &mut page);
        return Ok(page.finish(&DROPPED_SERIES));
    };
    let groups = groups_with_lag(broker, ANSWER_WAIT).await;
    let transactions = transactions::coordinated(broker).await;
    let (broker, compat, console) = (broker.clone(), compat.to_vec(), console.clone());
    let threads = Threads::now();
    // This looks at every partition and at the file systems, which could block a thread that serves clients.
    let write = move || {
        broker.metrics().page(&compat, |page| {
            observe::process(&console, page);
            observe::broker(&broker, page);
            link::metrics::observe(&broker, page);
            observe::groups(&groups, page);
            observe::transactions(&broker, &transactions, page);
            console.derived.observe(&broker, threads, page);
        })
    };
    tokio::task::spawn_blocking(write).await
}
