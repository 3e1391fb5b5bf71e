//! Finds configuration keys that are declared as supported but never read.
//!
//! A definition in the config table declares that the broker supports the key, so the code must
//! read the key's typed field somewhere. Keys that are not read yet are listed in a file beside
//! this module, and must be removed from the list once they are read.

use std::collections::BTreeSet;

use config::definitions::SECTIONS;
use config::{KeyDefinition, TOPIC_DEFINITIONS};

use super::rings::has_word;
use super::source::Source;

/// The supported keys whose fields are never read. Topic keys have the prefix `topic `.
pub fn unread(sources: &[Source]) -> BTreeSet<String> {
    let inside = |source: &&Source| source.path.starts_with("broker/");
    let outside = |source: &&Source| inside(source) && !source.path.starts_with("broker/config/");
    let broker: Vec<&Source> = sources.iter().filter(inside).collect();
    let users: Vec<&Source> = sources.iter().filter(outside).collect();
    let definitions = SECTIONS.iter().flat_map(|section| section.definitions);
    let mut unread: BTreeSet<String> = definitions
        .filter(|definition| !is_read(definition, &broker))
        .map(|definition| definition.key.to_owned())
        .collect();
    let topics = TOPIC_DEFINITIONS.iter().filter(|topic| !is_read(&topic.definition, &users));
    unread.extend(topics.map(|topic| format!("topic {}", topic.definition.key)));
    unread
}

/// Returns whether the definition's field is read. A definition without a field counts as read.
fn is_read(definition: &KeyDefinition, sources: &[&Source]) -> bool {
    definition.field.is_none_or(|field| {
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
