//! Finds configuration keys that are declared as supported but never read.
//!
//! A row in the config table declares that the broker supports the key, so the code must read the
//! key's typed field somewhere. Keys that are not read yet are listed in a file beside this module,
//! and must be removed from the list once they are read.

use std::collections::BTreeSet;

use config::rows::SECTIONS;
use config::{Row, TOPIC_ROWS};

use super::rings::has_word;
use super::source::Source;

/// The supported keys whose fields are never read. Topic keys have the prefix `topic `.
pub fn unread(sources: &[Source]) -> BTreeSet<String> {
    let inside = |source: &&Source| source.path.starts_with("broker/");
    let outside = |source: &&Source| inside(source) && !source.path.starts_with("broker/config/");
    let broker: Vec<&Source> = sources.iter().filter(inside).collect();
    let users: Vec<&Source> = sources.iter().filter(outside).collect();
    let rows = SECTIONS.iter().flat_map(|section| section.rows);
    let mut unread: BTreeSet<String> =
        rows.filter(|row| !is_read(row, &broker)).map(|row| row.key.to_owned()).collect();
    let topics = TOPIC_ROWS.iter().filter(|topic| !is_read(&topic.row, &users));
    unread.extend(topics.map(|topic| format!("topic {}", topic.row.key)));
    unread
}

/// Returns whether the row's field is read. A row without a field counts as read.
fn is_read(row: &Row, sources: &[&Source]) -> bool {
    row.field.is_none_or(|field| {
        let read = format!(".{field}");
        sources.iter().any(|source| has_word(&source.code, &read))
    })
}

/// Parses the committed list: one key per line.
pub fn listed(text: &str) -> BTreeSet<String> {
    text.lines()
        .filter(|line| !line.starts_with('#') && !line.is_empty())
        .map(str::to_owned)
        .collect()
}

/// Formats the list as it is committed.
pub fn listing(unread: &BTreeSet<String>) -> String {
    let mut text = String::from(
        "# Keys that are marked as supported, but that the broker does not read yet.\n\
         # The list should become empty. To regenerate: SAPWOOD_REGENERATE=1 cargo test --workspace --test broker tidy::\n",
    );
    for key in unread {
        text.push_str(key);
        text.push('\n');
    }
    text
}
