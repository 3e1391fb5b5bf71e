//! Generates `docs/reference/configuration.md` from the definitions.
//!
//! A test compares the committed document with this text, so that it cannot become outdated.
//! To regenerate it: `SAPWOOD_REGENERATE=1 cargo test -p sapwood-config document`.

use std::fmt::Write;

use super::definition::{Class, InheritedDefinition, KeyDefinition, Section, Update};
use super::definitions::SECTIONS;
use super::group::GROUP_DEFINITIONS;
use super::problem::Severity;
use super::removed::REMOVED;
use super::topic::TOPIC_DEFINITIONS;

const INTRODUCTION: &str = "\
# Configuration

*Generated from the tables in `broker/config/src/`: `definitions/`, `topic.rs` and `group.rs`. A test fails if this page
differs from them; `SAPWOOD_REGENERATE=1 cargo test -p sapwood-config document` regenerates it.*

Sapwood uses Kafka's configuration keys. None of them is required: without any configuration, the broker is a cluster of
one node that listens on port 9092 and stores its data in the user's data directory.

## Sources

Each source takes precedence over those before it:

1. the default;
2. the file, `sapwood server start --config server.properties`: a Java `.properties` file in UTF-8, with comments,
   escapes and continuation lines;
3. the environment: `KAFKA_LOG_DIRS` sets `log.dirs`, as in Kafka's container images (`__` stands for `_`, `___` for
   `-`). `SAPWOOD_LOG_DIRS` sets the same key and takes precedence;
4. the command line: `--override log.dirs=a,b`;
5. the dynamic default for all brokers, set with `kafka-configs.sh --entity-type brokers --entity-default`;
6. the dynamic value for one broker, set with `--entity-name`.

Some settings have several keys with different units (`log.retention.ms`, `.minutes`, `.hours`). If more than one is set,
the finest unit takes precedence, whatever its source.

Values in the file, the environment and the command line can refer to
[secrets in other files or variables](../operating/broker.md#configuration-providers).

## Support

- **Supported**: the broker uses the key. These keys have a section of their own below.
- **Accepted, no effect**: files written for Kafka may contain the key, but Sapwood has nothing that it could control. A
  value other than the default is noted in the log. Clients that request the configuration see the key.
- **Refused**: the broker does not start, because ignoring the key would be less safe than intended, or would leave out a
  requested feature. The default value is always accepted.
- **Unknown**: the broker does not start, and suggests similar keys. With `--lenient`, this is only a warning, as it
  always is in Kafka. Unknown `KAFKA_*` variables are always warnings, because many programs use this prefix.
- **Removed** from Kafka: the key is accepted with a warning. If the broker would behave differently from what the file
  says, it refuses the key and names the replacement.

All problems are reported at once, each with its reason and a remedy.

Keys that are marked *at run time* can be changed with `kafka-configs.sh` while the broker runs, for one broker or for
all. All other keys require a restart.
";

const TOPICS: &str = "
## Topic keys

Set with `kafka-topics.sh --config` or `kafka-configs.sh --entity-type topics`. If a topic does not set a key, the
broker's value applies.
";

const GROUPS: &str = "
## Group keys

Set with `sapwood group config set` or `kafka-configs.sh --entity-type groups`, even before the group exists. The
broker's [`group.*.min.*` and `group.*.max.*` keys](#share-groups-and-streams-groups) limit their values.
";

const REMOVED_KEYS: &str = "
## Removed keys

| key | result | reason | remedy |
|---|---|---|---|
";

/// Returns the whole document.
pub fn document() -> String {
    let mut text = INTRODUCTION.to_owned();
    for (introduction, owner, definitions) in
        [(TOPICS, "topic", TOPIC_DEFINITIONS), (GROUPS, "group", GROUP_DEFINITIONS)]
    {
        text.push_str(introduction);
        let (supported, others): (Vec<_>, Vec<_>) = definitions
            .iter()
            .partition(|inherited| inherited.definition.class == Class::Supported);
        for inherited in supported {
            inherited_paragraph(&mut text, owner, inherited);
        }
        rest(&mut text, &others.iter().map(|inherited| inherited.definition).collect::<Vec<_>>());
    }
    for section in SECTIONS {
        append_section(&mut text, section);
    }
    text.push_str(REMOVED_KEYS);
    for removed in REMOVED {
        let treatment = if removed.severity == Severity::Error { "refused" } else { "warning" };
        let _ = writeln!(
            text,
            "| `{}` | {treatment} | {} | {} |",
            removed.key, removed.reason, removed.remedy
        );
    }
    text
}

fn append_section(text: &mut String, section: &Section) {
    let _ = write!(text, "\n## {}\n\n{}\n", section.title, section.about.trim());
    let (supported, others): (Vec<KeyDefinition>, Vec<KeyDefinition>) =
        section.definitions.iter().partition(|definition| definition.class == Class::Supported);
    for definition in &supported {
        let _ = write!(
            text,
            "\n### `{}`\n\n{}\n\n{}\n",
            definition.key,
            facts(definition),
            definition.doc.trim()
        );
    }
    rest(text, &others);
}

/// Appends the section of a key that a topic or a group may set. `owner` says which of the two.
fn inherited_paragraph(text: &mut String, owner: &str, inherited: &InheritedDefinition) {
    let definition = &inherited.definition;
    let default = match inherited.broker_key {
        Some(key) => format!("default: the broker's `{key}`"),
        None => default_of(definition),
    };
    let _ = write!(
        text,
        "\n### `{}` ({owner})\n\n{}; {default}{}\n\n{}\n",
        definition.key,
        definition.kind.name(),
        range(definition),
        definition.doc.trim()
    );
}

/// Appends the keys of a section that have no effect or are refused, as tables.
fn rest(text: &mut String, definitions: &[KeyDefinition]) {
    let no_effect = definitions.iter().filter_map(|definition| match definition.class {
        Class::NoEffect(reason) => Some((definition, reason)),
        _ => None,
    });
    table(text, "Accepted, no effect", no_effect.collect());
    let refused = definitions.iter().filter_map(|definition| match definition.class {
        Class::Refused(reason) => Some((definition, reason)),
        _ => None,
    });
    table(text, "Refused", refused.collect());
}

fn table(text: &mut String, title: &str, definitions: Vec<(&KeyDefinition, &str)>) {
    if definitions.is_empty() {
        return;
    }
    let _ = write!(text, "\n**{title}**\n\n| key | meaning in Kafka | why |\n|---|---|---|\n");
    for (definition, reason) in definitions {
        let doc = definition.doc.trim().replace('\n', " ").replace('|', "\\|");
        let _ = writeln!(text, "| `{}` | {doc} | {reason} |", definition.key);
    }
}

fn default_of(definition: &KeyDefinition) -> String {
    match definition.default {
        None => "not set by default".to_owned(),
        Some("") => "empty by default".to_owned(),
        Some(text) => format!("default `{text}`"),
    }
}

/// Returns the type, default, range and update mode in one line.
fn facts(definition: &KeyDefinition) -> String {
    let update = match definition.update {
        Update::ReadOnly => "",
        Update::PerBroker => "; at run time, for one broker",
        Update::ClusterWide => "; at run time",
    };
    let topic = TOPIC_DEFINITIONS.iter().find(|topic| topic.broker_key == Some(definition.key));
    let topic =
        topic.map(|topic| format!("; topic key `{}`", topic.definition.key)).unwrap_or_default();
    format!(
        "{}; {}{}{update}{topic}",
        definition.kind.name(),
        default_of(definition),
        range(definition)
    )
}

fn range(definition: &KeyDefinition) -> String {
    match definition.check.describe() {
        words if words.is_empty() => words,
        words => format!("; {words}"),
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn the_committed_document_is_up_to_date() {
        let path =
            Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/configuration.md");
        if std::env::var_os("SAPWOOD_REGENERATE").is_some() {
            std::fs::write(&path, document()).expect("the document is writable");
        }
        let committed = std::fs::read_to_string(&path).expect("the document exists");
        assert!(
            committed == document(),
            "docs/reference/configuration.md is out of date; its first lines say how to regenerate it"
        );
    }
}
