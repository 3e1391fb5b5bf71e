//! The most frequent values of a field among the matches of a search.
//!
//! The sample is one long page of the search, so it has the limits and the reservation of a page.
//! The counts are exact for that sample.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use client::consumer::Record;
use client::filter;
use http_server::Allowance;
use maud::{Html, html};
use tokio::time::Instant;

use super::{numbers, words};
use crate::decode;
use crate::query::ClusterQuery;
use crate::search::{Found, PAGE_WORKERS};
use crate::text::truncate;

/// The maximum number of matches in the sample.
pub(super) const SAMPLE_MAX: usize = 5000;
/// The number of values that are listed.
const LISTED_MAX: usize = 10;
/// The number of elements of an array that are counted.
const ELEMENTS_MAX: usize = 10;
/// The number of characters by which values are told apart.
const VALUE_CHARS: usize = 200;
/// The memory for the counts. The sample ends early if its values are too many or too long for it.
const COUNTS_BYTES_MAX: usize = 2 << 20;
/// The memory for one count, besides the text of its value.
const ENTRY_BYTES: usize = 96;
/// The time after which the sample ends early. Decoding can make a record expensive.
const COUNT_TIME: Duration = Duration::from_secs(1);

/// The values of one field in a sample.
#[derive(Debug, Default)]
struct ValueCounts {
    /// The number of records that have each value.
    by_value: BTreeMap<String, usize>,
    /// The memory that `by_value` takes.
    bytes: usize,
    /// The number of records in the sample.
    records: usize,
    /// The number of those that have no value.
    missing: usize,
}

/// Renders the top values of a JSON field or a header (`header:NAME`) in the records of a page.
pub(super) async fn list(
    cluster_query: &ClusterQuery,
    user: &Allowance,
    field: &str,
    found: &Found,
    newest_first: bool,
) -> Html {
    let registered = decode::registered(cluster_query, user, &found.records).await;
    let records = found.records.clone();
    let field = field.to_owned();
    let allowance = user.clone();
    let count = move || {
        let reservation = allowance.reserve_for_step(COUNTS_BYTES_MAX);
        (ValueCounts::of(&field, &records, registered.as_ref()), reservation)
    };
    let Some((counts, _reservation)) = PAGE_WORKERS.run(user, count).await else {
        return html! { p.quiet { "The values could not be counted." } };
    };
    let size = numbers::whole(counts.records as u64);
    let matches = words::agree(counts.records, "match", "matches");
    let sample = if found.is_truncated || found.has_gaps {
        format!("In the {size} {matches} found so far")
    } else if found.remaining.is_empty() && counts.records == found.records.len() {
        format!("In all matches ({size})")
    } else {
        format!("In the {} {size} {matches}", if newest_first { "newest" } else { "oldest" })
    };
    counts.render(&sample)
}

impl ValueCounts {
    fn of(field: &str, records: &[Record], registered: Option<&schemas::Decoder>) -> Self {
        let deadline = Instant::now() + COUNT_TIME;
        let mut counts = Self::default();
        for record in records {
            let decoded = registered.and_then(|decoder| decoder.as_json(record));
            counts.add(filter::texts(field, decoded.as_ref().unwrap_or(record), ELEMENTS_MAX));
            if counts.bytes >= COUNTS_BYTES_MAX || Instant::now() >= deadline {
                break;
            }
        }
        counts
    }

    /// Counts the values of one record.
    fn add(&mut self, mut values: Vec<String>) {
        self.records += 1;
        if values.is_empty() {
            self.missing += 1;
        }
        for value in &mut values {
            *value = truncate(value, VALUE_CHARS);
        }
        // A count is a number of records, like the result of a filter for its value.
        values.sort_unstable();
        values.dedup();
        for value in values {
            if !self.by_value.contains_key(&value) {
                self.bytes += ENTRY_BYTES + value.len();
            }
            *self.by_value.entry(value).or_default() += 1;
        }
    }

    fn render(&self, sample: &str) -> Html {
        let mut top = Vec::from_iter(&self.by_value);
        top.sort_by_key(|(_, count)| Reverse(**count));
        top.truncate(LISTED_MAX);
        let others = self.by_value.len() - top.len();
        html! {
            p.quiet { (sample) }
            ol { @for (value, count) in top { (self.item(value, *count)) } }
            @if others > 0 { p.quiet { "and " (words::count(others, "other value")) } }
            @if self.missing > 0 { p.quiet { (numbers::whole(self.missing as u64)) " without this field" } }
        }
    }

    fn item(&self, value: &str, count: usize) -> Html {
        // A filter for a value that was cut off, or that a URL cannot carry, would match nothing.
        let is_lossy = |c: char| c.is_control() || c == char::REPLACEMENT_CHARACTER;
        let is_exact = !value.ends_with('…') && !value.contains(is_lossy);
        let shown = if value.is_empty() { "\"\"" } else { value };
        html! {
            li {
                button.data name="is" value=(value) disabled[!is_exact] title=(shown) { (shown) }
                meter max=(self.records) value=(count) aria-hidden="true" {}
                span.number { (numbers::whole(count as u64)) }
                button name="not" value=(value) disabled[!is_exact] title="Filter out this value" aria-label={ "Filter out " (shown) } { "−" }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_counts_once_for_each_value_and_long_values_take_bounded_memory() {
        let mut counts = ValueCounts::default();
        counts.add(vec!["a".into(), "b".into(), "a".into()]);
        counts.add(vec!["a".into(), "x".repeat(100_000)]);
        counts.add(Vec::new());
        assert_eq!(Vec::from_iter(counts.by_value.values().copied()), [2, 1, 1]);
        assert_eq!((counts.records, counts.missing), (3, 1));
        assert!(counts.bytes < 1000, "{}", counts.bytes);
    }
}
