//! The runbooks, to which the alerts link. The page is `docs/runbooks.md`, so operators need no other web site.
//!
//! Only the Markdown that this file uses is supported: headings, paragraphs, code, emphasis and links.

use std::sync::LazyLock;

use maud::{Markup, html};
use regex::{Captures, Regex};

use super::layout::layout;

const RUNBOOKS: &str = include_str!("../../../../docs/runbooks.md");

/// Matches the next piece of a paragraph.
static SPAN: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r"(?sx) `(?<code>.+?)` | \*\*(?<strong>.+?)\*\* | \*(?<em>.+?)\*
        | \[(?<label>[^\]]+)\]\((?<target>.+?)\) | .[^`*\[]*";
    Regex::new(pattern).expect("the pattern is valid")
});

pub(super) async fn page() -> Markup {
    let content = html! { article { @for text in RUNBOOKS.split("\n\n") { (block(text)) } } };
    layout("Runbooks", "/runbooks", &content)
}

fn block(text: &str) -> Markup {
    html! {
        @match text.split_once(' ') {
            Some(("#", title)) => h1 { (title) },
            Some(("##", title)) => h2 { (title) },
            Some(("###", alert)) => h3 id=(alert.to_lowercase()) { (alert) },
            _ => p { @for found in SPAN.captures_iter(text) { (span(&found)) } },
        }
    }
}

fn span(found: &Captures<'_>) -> Markup {
    let part = |name: &str| found.name(name).map(|part| part.as_str());
    html! {
        @if let Some(code) = part("code") { code { (code) } }
        @else if let Some(text) = part("strong") { strong { (text) } }
        @else if let Some(text) = part("em") { em { (text) } }
        @else if let Some((label, target)) = part("label").zip(part("target")) {
            // The broker does not serve the other pages of the documentation.
            @if target.starts_with('#') { a href=(target) { (label) } }
            @else { (label) " " small { "(docs/" (target) ")" } }
        }
        @else { (&found[0]) }
    }
}
