//! Times on pages (docs/decisions/console.md).
//!
//! The broker renders and parses times in UTC, with a label. `times.js` converts the elements of
//! this module to the browser's zone, and adds the offset to a time that the user enters. So the
//! broker needs no database of zones, and an address means the same in every browser.

use std::sync::LazyLock;

use client::time_spec::TimeSpec;
use jiff::Timestamp;
use maud::{Html, html};
use protocol::ids::TimestampMs;
use regex::Regex;

/// The format of a time in an attribute or a query. Its length is fixed, so it sorts as text.
const EXACT: &str = "%FT%T%.3fZ";
/// The format of a time that has no heading to name its zone.
const LABELLED: &str = "%F %H:%M\u{a0}UTC";

/// Renders a time with `strftime`'s notation. The script converts `%F`, `%T`, `%H:%M` and `UTC`.
pub(super) fn element(at: TimestampMs, format: &str) -> Html {
    html! { time datetime=(exact(at)) { (utc(at, format)) } }
}

/// Renders a time to the minute, with its zone.
pub(super) fn labelled(at: TimestampMs) -> Html {
    element(at, LABELLED)
}

/// Renders the timestamp of a record, which its producer may have left out or made up.
pub(super) fn of_record(at: TimestampMs) -> Html {
    let is_valid = at.get() >= 0 && Timestamp::from_millisecond(at.get()).is_ok();
    html! { @if is_valid { (element(at, "%F %T%.3f")) } @else { "no time" } }
}

/// Renders the heading of some times, with their zone.
pub(super) fn heading(label: &str) -> Html {
    html! { span data-zone { (label) " (UTC)" } }
}

/// Renders a field for a time, whose `type` is `kind`. `typed` is its text from the request.
pub(super) fn input(label: &str, name: &str, kind: &str, typed: &str, hint: &str) -> Html {
    let at = absolute(typed);
    // A `datetime-local` field would drop a value with an offset.
    let value = at.map_or_else(|| typed.to_owned(), |at| utc(at, "%FT%T%.f"));
    html! {
        label {
            (heading(label))
            input type=(kind) name=(name) value=(value) data-time=(at.map(exact).unwrap_or_default())
                step=[(kind != "text").then_some("any")] placeholder=(hint) autocomplete="off";
        }
    }
}

/// Returns the time that a text names, unless it is invalid or relative to the present.
pub(super) fn absolute(typed: &str) -> Option<TimestampMs> {
    match typed.trim().parse() {
        Ok(TimeSpec::At(at)) if Timestamp::from_millisecond(at.get()).is_ok() => Some(at),
        _ => None,
    }
}

/// Formats a time for an attribute or a query.
pub(super) fn exact(at: TimestampMs) -> String {
    utc(at, EXACT)
}

/// Formats a time for a sentence that is built as plain text. [`sentence`] renders it.
pub(super) fn in_words(at: TimestampMs) -> String {
    utc(at, LABELLED)
}

/// Renders plain text, with an element for each result of [`in_words`] in it.
pub(super) fn sentence(text: &str) -> Html {
    static TIME: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new("([0-9-]{10} [0-9:]{5})\u{a0}UTC").expect("the pattern is valid")
    });
    let mut parts = Vec::new();
    let mut done = 0;
    for found in TIME.captures_iter(text) {
        if let (Some(whole), Some(at)) = (found.get(0), absolute(&found[1])) {
            parts.push((&text[done..whole.start()], at));
            done = whole.end();
        }
    }
    html! { @for (before, at) in parts { (before) (labelled(at)) } (&text[done..]) }
}

fn utc(at: TimestampMs, format: &str) -> String {
    Timestamp::from_millisecond(at.get()).unwrap_or_default().strftime(format).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_in_a_sentence_becomes_an_element() {
        let text = format!("<down> since {}.", in_words(TimestampMs(1_700_000_000_123)));
        assert_eq!(
            sentence(&text).into_string(),
            "&lt;down&gt; since <time datetime=\"2023-11-14T22:13:00.000Z\">\
             2023-11-14 22:13\u{a0}UTC</time>."
        );
    }

    #[test]
    fn a_record_may_have_no_time() {
        let shown = |ms| of_record(TimestampMs(ms)).into_string();
        assert!(shown(1_700_000_000_123).contains(">2023-11-14 22:13:20.123<"));
        assert_eq!([shown(-1), shown(i64::MAX)], ["no time"; 2]);
    }
}
