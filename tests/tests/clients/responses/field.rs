//! A field of a decoded response, parsed from its debug text so that one comparison serves all
//! messages.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use sapwood_tests::process::wait;

/// Fields that identify an element of a list. The elements of other lists are matched by position.
const KEYS: &[&str] = &[
    "name",
    "topic",
    "topic_name",
    "api_key",
    "partition",
    "partition_id",
    "partition_index",
    "index",
    "group_id",
    "transactional_id",
    "resource_name",
    "key",
    "user",
    "mechanism",
];
/// Fields whose values differ from run to run. Only their presence is compared.
const GENERATED: &[&str] = &[
    "cluster_id",
    "hmac",
    "leader",
    "log_dir",
    "member_id",
    "port",
    "producer_id",
    "replica_directory_id",
    "token_id",
    "topic_id",
    "total_bytes",
    "usable_bytes",
];
/// The values that stand for "none".
const BLANK: &[&str] = &["null", "-1", "\"\"", "b\"\"", "00000000-0000-0000-0000-000000000000"];
const HOUR_MS: i64 = 3_600_000;

/// A value, or the parts of a struct or list by their path segments, such as `.name` and `[0]`.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Field {
    Value(String),
    Parts(BTreeMap<String, Self>),
}

impl Field {
    pub(crate) fn of(response: &impl Debug) -> Self {
        let text = format!("{response:#?}");
        let mut lines = text.lines().map(|line| line.trim().trim_end_matches(','));
        Self::parse("", lines.next().expect("a first line"), &mut lines)
    }

    /// Parses the field that begins with `head`, and consumes its remaining lines.
    fn parse(name: &str, head: &str, lines: &mut dyn Iterator<Item = &str>) -> Self {
        if !head.ends_with(['{', '[', '(']) {
            return match head {
                "[]" | "{}" => Self::Parts(BTreeMap::new()),
                "None" => Self::Value("null".into()),
                _ => Self::Value(comparable(name, head)),
            };
        }
        let mut parts = BTreeMap::new();
        while let Some(line) = lines.next().filter(|line| !matches!(*line, "}" | "]" | ")")) {
            if head.ends_with('{') {
                let (name, head) = line.split_once(": ").expect("a named field");
                parts.insert(format!(".{name}"), Self::parse(name, head, lines));
                continue;
            }
            let element = Self::parse(name, line, lines);
            if head.ends_with('(') {
                // `Some` or a newtype.
                lines.next();
                return element;
            }
            let key = element.key().map(|key| format!("[{key}]"));
            let key = key.filter(|key| !parts.contains_key(key));
            parts.insert(key.unwrap_or_else(|| format!("[#{}]", parts.len())), element);
        }
        Self::Parts(parts)
    }

    fn key(&self) -> Option<&str> {
        let Self::Parts(parts) = self else { return None };
        KEYS.iter().find_map(|key| match parts.get(&format!(".{key}"))? {
            Self::Value(value) if !BLANK.contains(&&**value) => Some(value.trim_matches('"')),
            _ => None,
        })
    }

    /// Returns the error codes other than 0, at any depth.
    pub(crate) fn errors(&self) -> Vec<i16> {
        let Self::Parts(parts) = self else { return Vec::new() };
        let errors = parts.iter().flat_map(|(name, part)| match part {
            Self::Value(code) if name.ends_with("error_code") => {
                vec![code.parse().expect("an error code")]
            }
            _ => part.errors(),
        });
        errors.filter(|code| *code != 0).collect()
    }

    /// Returns the path and both values of each field that differs.
    pub(crate) fn differences(ours: Option<&Self>, theirs: Option<&Self>) -> Vec<[String; 3]> {
        let (Some(Self::Parts(ours)), Some(Self::Parts(theirs))) = (ours, theirs) else {
            let differs = ours != theirs;
            return Vec::from_iter(differs.then(|| [String::new(), shown(ours), shown(theirs)]));
        };
        let names: BTreeSet<_> = ours.keys().chain(theirs.keys()).collect();
        let below = names.into_iter().flat_map(|name| {
            let found = Self::differences(ours.get(name), theirs.get(name)).into_iter();
            found.map(move |[path, ours, theirs]| [format!("{name}{path}"), ours, theirs])
        });
        below.collect()
    }
}

/// Replaces a value that cannot be equal on two brokers with a description.
fn comparable(name: &str, value: &str) -> String {
    let from_now = value.parse::<i64>().map(|time| time.saturating_sub(wait::wall_ms()));
    match from_now {
        _ if BLANK.contains(&value) => value.into(),
        _ if GENERATED.contains(&name) || (name == "session_id" && value != "0") => {
            "generated".into()
        }
        _ if name.ends_with("error_message")
            || ["documentation", "status_detail"].contains(&name) =>
        {
            "text".into()
        }
        Ok(ms) if (-HOUR_MS..1000 * HOUR_MS).contains(&ms) => {
            format!("in {} hours", (ms + HOUR_MS / 2) / HOUR_MS)
        }
        _ => value.into(),
    }
}

fn shown(field: Option<&Field>) -> String {
    match field {
        None => "absent".into(),
        Some(Field::Value(value)) => value.clone(),
        Some(Field::Parts(parts)) if parts.is_empty() => "empty".into(),
        Some(Field::Parts(_)) => "present".into(),
    }
}

#[test]
fn null_differs_from_empty_and_unknown_tags_count() {
    use protocol::messages::{MetadataRequest, metadata_request::MetadataRequestTopic};
    let null = new!(MetadataRequest { topics: None });
    let empty = new!(MetadataRequest { topics: Some(Vec::new()) });
    let named = new!(MetadataRequestTopic { name: Some(crate::responses::session::topic("t")) });
    let one = |topic| new!(MetadataRequest { topics: Some(vec![topic]) });
    let tagged = one(named.clone().with_unknown_tagged_field(7, "x".into()));
    let compare = |a, b| Field::differences(Some(&Field::of(a)), Some(&Field::of(b)));
    assert_eq!(compare(&null, &empty), [[".topics", "null", "empty"]]);
    let plain = one(named);
    assert_eq!(
        compare(&plain, &tagged),
        [[".topics[t].unknown_tagged_fields.7", "absent", "b\"x\""]]
    );
}
