//! The web pages of the broker.
//!
//! Each request renders the whole page on the server. Pages work without scripts and load nothing from other hosts. The only
//! script updates a topic's newest records. All pages are read-only.

mod brokers;
mod chart;
mod files;
mod group;
mod groups;
mod numbers;
mod overview;
mod tail;
mod topic;
mod topics;
mod transactions;

use axum::Router;
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use maud::{DOCTYPE, Markup, html};

use super::Console;

/// The content security policy: nothing from other hosts, nothing inline, no frames around the page, no forms to other hosts.
const POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src 'self'; \
                      base-uri 'none'; form-action 'self'; frame-ancestors 'none'";

/// Returns the routes of all pages.
pub(super) fn router() -> Router<Console> {
    Router::new()
        .route("/", get(overview::page))
        .route("/topics", get(topics::page))
        .route("/topics/{topic}", get(topic::page))
        .route("/topics/{topic}/tail", get(tail::stream))
        .route("/brokers", get(brokers::page))
        .route("/groups", get(groups::page))
        .route("/groups/{group}", get(group::page))
        .route("/transactions", get(transactions::page))
        .route("/style.css", get(files::style))
        .route("/tail.js", get(files::script))
        .route("/icon.svg", get(files::icon))
        .layer(middleware::map_response(guarded))
}

async fn guarded(mut response: Response) -> Response {
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(POLICY));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(header::REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    headers.entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}

/// Wraps `content` in the page layout. `here` is the path of the active menu entry.
fn layout(title: &str, here: &str, content: &Markup) -> Markup {
    let entry = |path: &str, name: &str| {
        html! { a href=(path) aria-current=[(here == path).then_some("page")] { (name) } }
    };
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (title) " · Sapwood" }
                link rel="stylesheet" href="/style.css";
                link rel="icon" href="/icon.svg" type="image/svg+xml";
            }
            body {
                header {
                    a.skip href="#content" { "Skip to content" }
                    nav aria-label="Pages" {
                        a.brand href="/" { img src="/icon.svg" alt="" width="24" height="24"; "Sapwood" }
                        (entry("/", "Overview"))
                        (entry("/topics", "Topics"))
                        (entry("/groups", "Groups"))
                        (entry("/transactions", "Transactions"))
                        (entry("/brokers", "Brokers"))
                        a href="/metrics" { "Metrics" }
                    }
                }
                main id="content" { (content) }
                footer { "Sapwood " (env!("CARGO_PKG_VERSION")) ". This console is read-only." }
            }
        }
    }
}

/// Returns the page that is shown before the broker serves clients.
fn starting() -> Response {
    let content = html! {
        h1 { "The broker is starting" }
        p { "It is opening its log directories, and recovering logs that were not closed cleanly. Reload this page when the broker is ready." }
    };
    (StatusCode::SERVICE_UNAVAILABLE, layout("Starting", "/", &content)).into_response()
}

/// Returns the page for a name that does not exist.
fn missing(what: &str, name: &str, list: &str) -> Response {
    let content = html! {
        h1 { "No such " (what) }
        p { "There is no " (what) " named " code { (name) } " here." }
        p { a href=(list) { "All " (what) "s" } }
    };
    (StatusCode::NOT_FOUND, layout("Not found", list, &content)).into_response()
}

/// Percent-encodes a name for use in a path.
fn in_path(name: &str) -> String {
    let mut path = String::with_capacity(name.len());
    for byte in name.bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'.' | b'_' | b'-' | b'~' => {
                path.push(byte as char)
            }
            _ => path.push_str(&format!("%{byte:02X}")),
        }
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_escaped_as_a_single_path_segment() {
        assert_eq!(in_path("apache_logs.v1-x"), "apache_logs.v1-x");
        assert_eq!(in_path("a/b ?ä"), "a%2Fb%20%3F%C3%A4");
    }
}
