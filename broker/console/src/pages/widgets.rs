//! Small parts that several pages use.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use client::health::Condition;
use maud::{Html, ToHtml, html};

use super::layout::layout;
use super::numbers;
use crate::report::Disk;

/// Renders the heading of a page, after a link to the list that leads to it.
pub(super) fn title(path: &str, list: &str, name: &str) -> Html {
    html! { div.trail { a href=(path) { (list) } h1 { (name) } } }
}

/// Renders a tile for a `dl.tiles`.
pub(super) fn tile(name: &str, value: impl ToHtml) -> Html {
    html! { div { dt { (name) } dd { (value) } } }
}

/// Renders a short label. `tone` is `good`, `degraded`, `critical` or `planned`.
pub(super) fn badge(tone: &str, text: &str) -> Html {
    html! { span class={ "badge " (tone) } { (text) } }
}

/// Renders the condition of a partition, or the worst condition in a topic.
pub(super) fn health(condition: Option<Condition>) -> Html {
    match condition {
        None => badge("good", "healthy"),
        Some(Condition::Offline) => badge("critical", "offline"),
        Some(Condition::Full) => badge("critical", "disk full"),
        Some(Condition::Stalled) => badge("critical", "writes stalled"),
        Some(Condition::BelowMinIsr) => badge("critical", "below min ISR"),
        Some(Condition::UnderReplicated) => badge("degraded", "under-replicated"),
        Some(Condition::Moving) => badge("planned", "moving"),
    }
}

/// Renders how full a file system is.
pub(super) fn fullness(disk: Option<Disk>) -> Html {
    let Some(disk) = disk.filter(|disk| disk.total_bytes > 0) else { return html! { "–" } };
    let percent = (100.0 * (1.0 - disk.free_bytes as f64 / disk.total_bytes as f64)).round();
    html! {
        meter min="0" max="100" low="80" high="90" optimum="0" value=(percent) aria-hidden="true" {}
        " " (percent) "\u{a0}%"
    }
}

/// Formats a size that may be unknown.
pub(super) fn size(bytes: Option<u64>) -> String {
    or_dash(bytes.map(|bytes| numbers::bytes(bytes as f64)))
}

/// Returns the text, or a dash if it is unknown.
pub(super) fn or_dash(text: Option<String>) -> String {
    text.unwrap_or_else(|| "–".to_owned())
}

/// Returns the page that is shown if this broker cannot snapshot the cluster in time.
pub(super) fn overloaded() -> Response {
    let content = html! {
        h1 { "The broker is overloaded" }
        p { "It could not collect the state of the cluster in time. Reload this page, or open the console of another broker." }
    };
    (StatusCode::SERVICE_UNAVAILABLE, layout("Overloaded", "/", &content)).into_response()
}
