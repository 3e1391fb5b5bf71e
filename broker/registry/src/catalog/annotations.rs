//! The metadata and the rules of a schema. The registry stores them, and only clients execute
//! rules.

use std::collections::{BTreeMap, BTreeSet};

use md5::{Digest, Md5};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::or_default;

/// The memory that an object or an array takes, however few items it has.
const CONTAINER_BYTES: usize = 512;

/// The memory that a name or a value takes in its container.
const NODE_BYTES: usize = 128;

/// The tags of a schema's fields, and its free-form properties.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default)]
pub(crate) struct Metadata {
    #[serde(deserialize_with = "or_default", skip_serializing_if = "BTreeMap::is_empty")]
    tags: BTreeMap<String, BTreeSet<String>>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) properties: BTreeMap<String, String>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "BTreeSet::is_empty")]
    sensitive: BTreeSet<String>,
    #[serde(flatten)]
    other: Map<String, Value>,
}

impl Metadata {
    /// The property in which a schema names its own version.
    pub(crate) const VERSION: &str = "confluent:version";

    /// Adds the entries of `newer`, which replace those with the same names.
    pub(crate) fn merge(mut self, newer: Self) -> Self {
        self.tags.extend(newer.tags);
        self.properties.extend(newer.properties);
        self.sensitive.extend(newer.sensitive);
        self.other.extend(newer.other);
        self
    }

    /// Returns whether both are equal, apart from the version's number.
    pub(super) fn eq_ignoring_version(&self, other: &Self) -> bool {
        self.unnumbered_properties().eq(other.unnumbered_properties())
            && self.tags == other.tags
            && self.sensitive == other.sensitive
            && self.other == other.other
    }

    fn unnumbered_properties(&self) -> impl Iterator<Item = (&String, &String)> {
        self.properties.iter().filter(|(name, _)| name.as_str() != Self::VERSION)
    }

    pub(super) fn digest(&self, md5: &mut Md5) {
        for (path, tags) in &self.tags {
            md5.update(path);
            for tag in tags.iter() {
                md5.update(tag);
            }
        }
        digest_pairs(&self.properties, md5);
        for name in self.sensitive.iter() {
            md5.update(name);
        }
    }
}

/// The rules of a schema, by the phase in which a client executes them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct RuleSet {
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    migration_rules: Vec<Rule>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    domain_rules: Vec<Rule>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    encoding_rules: Vec<Rule>,
    #[serde(skip_serializing_if = "Option::is_none")]
    enable_at: Option<String>,
    #[serde(flatten)]
    other: Map<String, Value>,
}

impl RuleSet {
    /// Adds the rules of `newer`, which replace those with the same names.
    pub(crate) fn merge(mut self, newer: Self) -> Self {
        merge_rules(&mut self.migration_rules, newer.migration_rules);
        merge_rules(&mut self.domain_rules, newer.domain_rules);
        merge_rules(&mut self.encoding_rules, newer.encoding_rules);
        self.enable_at = newer.enable_at.or(self.enable_at);
        self.other.extend(newer.other);
        self
    }

    /// Returns whether each rule has a name that is unique in its phase.
    pub(crate) fn has_valid_names(&self) -> bool {
        self.phases().into_iter().all(|rules| {
            let mut names = BTreeSet::new();
            rules.iter().all(|rule| !rule.name.is_empty() && names.insert(&rule.name))
        })
    }

    pub(super) fn digest(&self, md5: &mut Md5) {
        for rule in self.phases().into_iter().flatten() {
            rule.digest(md5);
        }
        if let Some(enable_at) = &self.enable_at {
            md5.update(enable_at);
        }
    }

    fn phases(&self) -> [&[Rule]; 3] {
        [&self.migration_rules, &self.domain_rules, &self.encoding_rules]
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
struct Rule {
    #[serde(deserialize_with = "or_default")]
    name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    doc: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    kind: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    mode: Option<String>,
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    executor: Option<String>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "BTreeSet::is_empty")]
    tags: BTreeSet<String>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "BTreeMap::is_empty")]
    params: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    expr: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    on_success: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    on_failure: Option<String>,
    #[serde(deserialize_with = "or_default")]
    disabled: bool,
    #[serde(flatten)]
    other: Map<String, Value>,
}

impl Rule {
    fn digest(&self, md5: &mut Md5) {
        md5.update(&self.name);
        let head = [&self.doc, &self.kind, &self.mode, &self.executor];
        for text in head.into_iter().flatten().chain(&self.tags) {
            md5.update(text);
        }
        digest_pairs(&self.params, md5);
        let tail = [&self.expr, &self.on_success, &self.on_failure];
        for text in tail.into_iter().flatten() {
            md5.update(text);
        }
        if self.disabled {
            md5.update([1]);
        }
    }
}

/// Estimates the memory that JSON takes as a tree. Punctuation within strings counts too.
pub(super) fn tree_bytes(json: &[u8]) -> usize {
    let sizes = json.iter().map(|byte| match byte {
        b'{' | b'[' => CONTAINER_BYTES,
        b',' | b':' => NODE_BYTES,
        _ => 1,
    });
    sizes.sum()
}

fn merge_rules(rules: &mut Vec<Rule>, newer: Vec<Rule>) {
    let replaced: BTreeSet<&String> = newer.iter().map(|rule| &rule.name).collect();
    rules.retain(|rule| !replaced.contains(&rule.name));
    rules.extend(newer);
}

fn digest_pairs(pairs: &BTreeMap<String, String>, md5: &mut Md5) {
    for (name, value) in pairs {
        md5.update(name);
        md5.update(value);
    }
}
