//! Formats counts and lists for use in sentences.

pub(super) use client::wording::{agree, list};
use protocol::ids::TopicPartition;

use super::numbers;

/// The text for an empty list on a page that did not get all its answers.
pub(super) const NONE_FOUND: &str = "None were found, but this page is incomplete.";

/// The maximum number of topics, and of partitions in each, that a sentence names.
const TOPICS_MAX: usize = 4;
const PARTITIONS_MAX: usize = 6;

/// Formats a count with its noun: "1 broker", "2 brokers".
pub(super) fn count(number: usize, noun: &str) -> String {
    format!("{} {noun}{}", numbers::whole(number as u64), agree(number, "", "s"))
}

/// Names the first of `total` partitions: "orders-0, -1, logs-3 and 7 more". Returns `None` if
/// there is none to name.
pub(super) fn partitions<'a>(
    known: impl IntoIterator<Item = &'a TopicPartition>,
    total: usize,
) -> Option<String> {
    let known: Vec<_> = known.into_iter().collect();
    let mut names = Vec::new();
    for topic in known.chunk_by(|a, b| a.topic == b.topic).take(TOPICS_MAX) {
        names.push(topic[0].to_string());
        names.extend(
            topic.iter().take(PARTITIONS_MAX).skip(1).map(|id| format!("-{}", id.partition)),
        );
    }
    match total.saturating_sub(names.len()) {
        _ if names.is_empty() => None,
        0 => Some(names.join(", ")),
        more => Some(format!("{} and {} more", names.join(", "), numbers::whole(more as u64))),
    }
}
