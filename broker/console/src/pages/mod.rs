//! The web pages of the broker.
//!
//! Each request renders the whole page on the server. Pages work without JavaScript and load
//! nothing from other hosts. Two optional scripts convert times to the browser's zone, and stream
//! searches and new records. Pages with forms start from a [`context::PageContext`].

mod access;
mod admission;
mod broker;
mod brokers;
mod chart;
mod clients;
mod context;
mod controls;
mod deleted;
mod diagnosis;
mod download;
mod events;
mod findings;
mod form;
mod group;
mod groups;
mod highlight;
mod histogram;
mod layout;
mod new_topic;
mod no_match;
mod numbers;
mod overview;
mod paging;
mod pipelines;
mod queue;
mod ranges;
mod record_query;
mod record_row;
mod records;
mod replay;
mod reset;
mod restricted_user;
mod runbooks;
mod schema_text;
mod search_bar;
mod search_stream;
mod selection;
mod send;
mod settings;
mod store;
mod subject;
mod subjects;
mod tail;
mod times;
mod top_values;
mod topic;
mod topic_changes;
mod topics;
mod topology;
mod transactions;
mod viewer;
mod warnings;
mod widgets;
mod words;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, get, post};

pub(crate) use admission::admit;
pub(crate) use restricted_user::confine;

use super::auth::why_closed;
use super::state::Console;

/// The content security policy: it forbids external resources, inline scripts and styles, framing,
/// and submitting forms to other hosts.
const POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src 'self'; \
                      base-uri 'none'; form-action 'self'; frame-ancestors 'none'";

/// Returns the routes of all pages.
pub(crate) fn router(console: &Console) -> Router<Console> {
    Router::new()
        .route("/", get(overview::page))
        .route("/topics", get(topics::page))
        .route("/topics/{topic}", get(topic::page))
        .route("/topics/{topic}/download", get(download::stream))
        .route(restricted_user::HOME, get(restricted_user::page))
        .route("/topics/{topic}/search", get(search_stream::stream))
        .route("/topics/{topic}/tail", get(tail::stream))
        .route("/topics/{topic}/values", get(search_stream::values))
        .route("/brokers", get(brokers::page))
        .route("/brokers/{id}", get(broker::page))
        .route("/clients", get(clients::page))
        .route("/events", get(events::page))
        .route("/groups", get(groups::page))
        .route("/groups/{group}", get(group::page))
        .route("/schemas", get(subjects::page))
        .route("/schemas/{subject}", get(subject::page))
        .route("/transactions", get(transactions::page))
        .merge(forms())
        .route_layer(middleware::from_fn_with_state(console.clone(), form::with_result))
        .route_layer(middleware::from_fn_with_state(console.clone(), findings::with_banner))
        .route_layer(middleware::from_fn_with_state(console.clone(), require_open))
        // This page has no banner, so it is also served while the broker waits for a controller.
        .route("/runbooks", get(runbooks::page))
        .route("/forms.css", file("text/css; charset=utf-8", include_str!("forms.css")))
        .route("/style.css", file("text/css; charset=utf-8", include_str!("style.css")))
        .route("/records.css", file("text/css; charset=utf-8", include_str!("records.css")))
        .route("/records.js", file("text/javascript; charset=utf-8", include_str!("records.js")))
        .route("/times.js", file("text/javascript; charset=utf-8", include_str!("times.js")))
        .route("/icon.svg", file("image/svg+xml", include_str!("icon.svg")))
        .layer(middleware::map_response(add_security_headers))
}

/// Returns the routes of the pages with forms, and of the changes that they make.
fn forms() -> Router<Console> {
    Router::new()
        .route("/dismiss", post(pipelines::dismiss))
        .route("/deleted-topics", get(deleted::page).post(deleted::undelete))
        .route("/new-topic", get(new_topic::page).post(new_topic::create))
        .route("/topics/{topic}/records", get(records::page))
        .route("/topics/{topic}/records/{partition}/{offset}", get(records::one))
        .route("/topics/{topic}/send", get(send::page).post(send::send))
        .route("/topics/{topic}/settings", get(settings::of_topic).post(settings::change_topic))
        .route("/topics/{topic}/acls", get(access::of_topic))
        .route("/topics/{topic}/partitions", post(topic_changes::add_partitions))
        .route("/topics/{topic}/leader", post(topic_changes::move_leader))
        .route("/topics/{topic}/delete", post(topic_changes::delete))
        .route("/groups/{group}/reset", get(reset::page).post(reset::apply))
        .route("/groups/{group}/replay", post(replay::replay))
        .route("/groups/{group}/delete", post(group::delete))
        .route("/settings", get(settings::of_broker).post(settings::change_broker))
        .route("/access", get(access::page))
}

/// Refuses all pages that show the cluster if the console is closed.
async fn require_open(State(console): State<Console>, request: Request, next: Next) -> Response {
    match why_closed(&console) {
        Some(reason) => context::PageError(StatusCode::FORBIDDEN, reason.into()).into_response(),
        None => next.run(request).await,
    }
}

/// Serves an embedded file. Browsers revalidate it on each page load, so that a new version of the
/// broker takes effect at once.
fn file(content_type: &'static str, content: &'static str) -> MethodRouter<Console> {
    get(move || async move {
        ([(header::CONTENT_TYPE, content_type), (header::CACHE_CONTROL, "no-cache")], content)
    })
}

async fn add_security_headers(mut response: Response) -> Response {
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(POLICY));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    // With `no-referrer`, browsers would send `Origin: null` with the console's own forms.
    headers.insert(header::REFERRER_POLICY, HeaderValue::from_static("same-origin"));
    headers.entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}
