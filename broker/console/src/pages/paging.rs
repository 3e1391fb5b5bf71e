//! Splits a long list into pages.

use maud::{Html, html};

use super::numbers;

/// The number of rows on a page.
const ROWS: usize = 100;

/// Returns the rows of a page, and the links to the other pages. Pages are numbered from 1;
/// `wanted` may be any text. `address` is the URL to which a page number is appended.
pub(super) fn page<'a, T>(all: &'a [T], wanted: &str, address: &str) -> (&'a [T], Html) {
    let last = all.len().div_ceil(ROWS).max(1);
    let number = wanted.parse().unwrap_or(1).clamp(1, last);
    let rows = (number - 1) * ROWS..all.len().min(number * ROWS);
    let link = |to: usize, label: &str| html! { @if to != number && (1..=last).contains(&to) { a.button href={ (address) (to) } { (label) } } };
    let links = html! {
        @if last > 1 {
            div.bar role="navigation" aria-label="Pages of the list" {
                (link(1, "First")) (link(number - 1, "Previous")) (link(number + 1, "Next")) (link(last, "Last"))
                span.quiet { (numbers::whole(rows.start as u64 + 1)) " to " (numbers::whole(rows.end as u64)) " of " (numbers::whole(all.len() as u64)) }
            }
        }
    };
    (&all[rows], links)
}
