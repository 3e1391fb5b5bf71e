//! Text in which the matches of a search are marked.

use std::ops::Range;

use client::filter::Filter;
use maud::{Html, html};

/// The maximum number of marks in one text.
const MARKS_MAX: usize = 50;

/// Renders a text with marks. They may overlap, and be in any order.
pub(super) fn marked(text: &str, mut marks: Vec<Range<usize>>) -> Html {
    marks.sort_by_key(|mark| mark.start);
    let mut parts = Vec::new();
    let mut done = 0;
    for mark in marks.into_iter().take(MARKS_MAX) {
        let start = mark.start.max(done);
        if let Some(inside) = text.get(start..mark.end).filter(|inside| !inside.is_empty()) {
            parts.push((&text[done..start], inside));
            done = mark.end;
        }
    }
    html! { @for (before, inside) in parts { (before) mark { (inside) } } (&text[done..]) }
}

/// Renders indented JSON with marks, and with its names and values highlighted. The text may be
/// truncated at any point.
pub(super) fn json(text: &str, filter: &Filter) -> Html {
    let mut in_text = filter.value.marks(text);
    in_text.truncate(MARKS_MAX);
    let mut name = "";
    let mut at = 0;
    let tokens = std::iter::from_fn(|| {
        let (class, token) = token(&text[at..])?;
        let here = at..at + token.len();
        at = here.end;
        let clip = |offset: usize| offset.clamp(here.start, here.end) - here.start;
        let mut marks: Vec<_> =
            in_text.iter().map(|mark| clip(mark.start)..clip(mark.end)).collect();
        let quoted = token.strip_prefix('"').map(|rest| rest.strip_suffix('"').unwrap_or(rest));
        let content = quoted.unwrap_or(token);
        if class == Some("member") {
            name = content;
        } else if class.is_some() {
            let shift = usize::from(quoted.is_some());
            let in_field = filter.conditions.marks(name, content).into_iter();
            marks.extend(in_field.map(|mark| mark.start + shift..mark.end + shift));
        }
        marks.retain(|mark| !mark.is_empty());
        Some((class, marked(token, marks)))
    });
    html! {
        @for (class, token) in tokens {
            @if let Some(class) = class { span class=(class) { (token) } } @else { (token) }
        }
    }
}

/// Returns the token with which the text begins, and its class. Punctuation and spaces have none.
fn token(text: &str) -> Option<(Option<&'static str>, &str)> {
    let is_separator = |c: char| c.is_whitespace() || "{}[]:,…".contains(c);
    let first = text.chars().next()?;
    if first != '"' {
        let end =
            text.find(|c| c == '"' || is_separator(c) != is_separator(first)).unwrap_or(text.len());
        return Some(((!is_separator(first)).then_some("literal"), &text[..end]));
    }
    let mut is_escaped = false;
    let length = text[1..].bytes().position(|byte| {
        let closes = byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        closes
    });
    let (string, rest) = text.split_at(length.map_or(text.len(), |length| length + 2));
    Some((Some(if rest.starts_with(':') { "member" } else { "string" }), string))
}
