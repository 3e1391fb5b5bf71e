//! The parts that all pages share.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use maud::{DOCTYPE, Html, html};

tokio::task_local! {
    /// The banner of the page that is being rendered. It is empty while the cluster is healthy.
    pub(super) static BANNER: Html;
    /// The result of the form that has redirected to the page.
    pub(super) static RESULT: Html;
    /// Set while rendering for a restricted user, who must learn nothing about the cluster.
    pub(super) static RESTRICTED_USER: ();
}

/// Returns whether the page is rendered for a [restricted user](super::restricted_user).
pub(super) fn is_for_restricted_user() -> bool {
    RESTRICTED_USER.try_with(|()| ()).is_ok()
}

/// Wraps `content` in the page layout. `here` is the path of the active menu entry.
pub(super) fn layout(title: &str, here: &str, content: &Html) -> Html {
    let entry = |path: &str, name: &str| {
        html! { a href=(path) aria-current=[(here == path).then_some("page")] { (icon(path)) (name) } }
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
                link rel="stylesheet" href="/forms.css";
                link rel="stylesheet" href="/records.css";
                link rel="icon" href="/icon.svg" type="image/svg+xml";
                script src="/times.js" defer {}
            }
            body {
                header {
                    a.skip href="#content" { "Skip to content" }
                    nav aria-label="Pages" {
                        a.brand href="/" { img src="/icon.svg" alt="" width="24" height="24"; span { "Sapwood" } }
                        @if is_for_restricted_user() {
                            (entry("/topics", "Topics"))
                            (entry("/schemas", "Schemas"))
                        } @else {
                            (entry("/", "Overview"))
                            (entry("/topics", "Topics"))
                            (entry("/schemas", "Schemas"))
                            (entry("/groups", "Groups"))
                            (entry("/clients", "Clients"))
                            (entry("/transactions", "Transactions"))
                            (entry("/brokers", "Brokers"))
                            (entry("/events", "Events"))
                            (entry("/access", "Access"))
                            (entry("/settings", "Settings"))
                            (entry("/metrics", "Metrics"))
                        }
                    }
                }
                main id="content" { @if !is_for_restricted_user() { (BANNER.try_with(Html::clone).unwrap_or_default()) } (RESULT.try_with(Html::clone).unwrap_or_default()) (content) }
                footer { "Sapwood " (env!("CARGO_PKG_VERSION")) }
            }
        }
    }
}

/// Draws the icon of a menu entry.
fn icon(path: &str) -> Html {
    let path_data = match path {
        "/" => "M4 4h7v9H4zM15 4h5v5h-5zM15 13h5v7h-5zM4 17h7v3H4z",
        "/topics" => "M12 3l9 5-9 5-9-5zM3 12l9 5 9-5M3 16l9 5 9-5",
        "/groups" => {
            "M9 4a3.5 3.5 0 100 7 3.5 3.5 0 000-7zM3 20a6 6 0 0112 0M16 4.5a3.5 3.5 0 010 6M18 15a6 6 0 013 5"
        }
        "/schemas" => "M9 4C5 4 8 12 4 12c4 0 1 8 5 8M15 4c4 0 1 8 5 8-4 0-1 8-5 8",
        "/clients" => "M4 5h16v11H4zM9 20h6M12 16v4",
        "/transactions" => "M4 8h16l-4-4M20 16H4l4 4",
        "/brokers" => "M4 4h16v6H4zM4 14h16v6H4zM8 7h.01M8 17h.01",
        "/events" => "M12 3a9 9 0 100 18 9 9 0 000-18zM12 7v5l3 3",
        "/settings" => {
            "M4 7h9M17 7h3M4 17h3M11 17h9M15 5a2 2 0 100 4 2 2 0 000-4zM9 15a2 2 0 100 4 2 2 0 000-4z"
        }
        "/metrics" => "M3 12h4l3-8 4 16 3-8h4",
        _ => "M12 3l8 3v6c0 4-3 8-8 9-5-1-8-5-8-9V6z",
    };
    html! { svg viewBox="0 0 24 24" aria-hidden="true" { path d=(path_data) {} } }
}

/// Renders a table that scrolls sideways on narrow screens. `head` holds the header cells, and
/// `body` the rows.
pub(super) fn scrolling_table(label: &str, head: &Html, body: &Html) -> Html {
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
        p { "There is no " (what) " named " code { (name) } "." }
        p { a href=(list) { "All " (what) "s" } }
    };
    (StatusCode::NOT_FOUND, layout("Not found", list, &content)).into_response()
}

/// Percent-encodes a name for use in a path.
pub(super) fn percent_encode(name: &str) -> String {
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
        assert_eq!(percent_encode("apache_logs.v1-x"), "apache_logs.v1-x");
        assert_eq!(percent_encode("a/b ?ä"), "a%2Fb%20%3F%C3%A4");
    }
}
