//! The parts that all pages share.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use maud::{DOCTYPE, Markup, html};

/// Wraps `content` in the page layout. `here` is the path of the active menu entry.
pub(super) fn layout(title: &str, here: &str, content: &Markup) -> Markup {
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

/// Renders a table that scrolls sideways on narrow screens. `head` holds the header cells, and `body` the rows.
pub(super) fn scrolling_table(label: &str, head: &Markup, body: &Markup) -> Markup {
    html! {
        div.scroll tabindex="0" role="region" aria-label=(label) {
            table { thead { tr { (head) } } tbody { (body) } }
        }
    }
}

/// Returns the page that is shown before the broker serves clients.
pub(super) fn starting() -> Response {
    let content = html! {
        h1 { "The broker is starting" }
        p { "It is opening its log directories, and recovering logs that were not closed cleanly. Reload this page when the broker is ready." }
    };
    (StatusCode::SERVICE_UNAVAILABLE, layout("Starting", "/", &content)).into_response()
}

/// Returns the page for a name that does not exist.
pub(super) fn missing(what: &str, name: &str, list: &str) -> Response {
    let content = html! {
        h1 { "No such " (what) }
        p { "There is no " (what) " named " code { (name) } " here." }
        p { a href=(list) { "All " (what) "s" } }
    };
    (StatusCode::NOT_FOUND, layout("Not found", list, &content)).into_response()
}

/// Percent-encodes a name for use in a path.
pub(super) fn in_path(name: &str) -> String {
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
