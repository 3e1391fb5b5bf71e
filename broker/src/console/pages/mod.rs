//! The web pages of the broker.
//!
//! Each request renders the whole page on the server. Pages work without JavaScript and load nothing from other hosts. There is
//! one optional script, which updates a topic's newest records. All pages are read-only.

mod broker;
mod brokers;
mod chart;
mod diagnosis;
mod events;
mod findings;
mod group;
mod groups;
mod layout;
mod numbers;
mod overview;
mod tail;
mod topic;
mod topics;
mod transactions;
mod viewer;
mod warnings;
mod widgets;
mod words;

use axum::Router;
use axum::http::{HeaderValue, header};
use axum::middleware;
use axum::response::Response;
use axum::routing::{MethodRouter, get};

use super::state::Console;

/// The content security policy: it forbids external resources, inline scripts and styles, framing, and submitting forms to other hosts.
const POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src 'self'; \
                      base-uri 'none'; form-action 'self'; frame-ancestors 'none'";

/// Returns the routes of all pages.
pub(super) fn router(console: &Console) -> Router<Console> {
    Router::new()
        .route("/", get(overview::page))
        .route("/topics", get(topics::page))
        .route("/topics/{topic}", get(topic::page))
        .route("/topics/{topic}/tail", get(tail::stream))
        .route("/brokers", get(brokers::page))
        .route("/brokers/{id}", get(broker::page))
        .route("/events", get(events::page))
        .route("/groups", get(groups::page))
        .route("/groups/{group}", get(group::page))
        .route("/transactions", get(transactions::page))
        .route_layer(middleware::from_fn_with_state(console.clone(), findings::with_banner))
        .route("/style.css", file("text/css; charset=utf-8", include_str!("style.css")))
        .route("/tail.js", file("text/javascript; charset=utf-8", include_str!("tail.js")))
        .route("/icon.svg", file("image/svg+xml", include_str!("icon.svg")))
        .layer(middleware::map_response(add_security_headers))
}

/// Serves an embedded file. Browsers revalidate it on each visit, so that a new version of the broker takes effect at once.
fn file(content_type: &'static str, content: &'static str) -> MethodRouter<Console> {
    get(move || async move {
        ([(header::CONTENT_TYPE, content_type), (header::CACHE_CONTROL, "no-cache")], content)
    })
}

async fn add_security_headers(mut response: Response) -> Response {
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(POLICY));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(header::REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    headers.entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}
