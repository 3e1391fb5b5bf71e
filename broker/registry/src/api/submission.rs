//! The body of a request that carries a schema.

use std::sync::Arc;

use schemas::Format;
use serde::Deserialize;

use super::failure::{Code, Outcome};
use crate::catalog::{Config, Content, Metadata, Reference, RuleSet, Version, or_default};

/// A schema as a client sends it.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Submission {
    schema: Option<Arc<str>>,
    schema_type: Option<String>,
    #[serde(deserialize_with = "or_default")]
    references: Vec<Reference>,
    metadata: Option<Box<Metadata>>,
    rule_set: Option<Box<RuleSet>>,
    /// The id for an import. Clients send 0 or -1 for none.
    pub(super) id: Option<i32>,
    /// The version that the schema must get. 0 stands for any, and -1 for the newest.
    #[serde(deserialize_with = "or_default")]
    pub(super) version: i32,
}

impl Submission {
    pub(super) fn has_schema(&self) -> bool {
        self.schema.as_ref().is_some_and(|text| !text.trim().is_empty())
    }

    /// Returns its content. Metadata or rules without a schema apply to that of the `latest`
    /// version.
    pub(super) fn into_content(self, latest: Option<&Version>) -> Outcome<Content> {
        require_valid_rules(self.rule_set.as_deref())?;
        let metadata = self.metadata;
        let rules = self.rule_set;
        let Some(text) = self.schema.filter(|text| !text.trim().is_empty()) else {
            return match latest.filter(|_| metadata.is_some() || rules.is_some()) {
                Some(latest) => Ok(Content { metadata, rules, ..latest.content.clone() }),
                None => Err(Code::InvalidSchema.because("Empty schema")),
            };
        };
        let format = match self.schema_type.as_deref() {
            None | Some("") => Format::Avro,
            Some(name) => Format::named(name).ok_or_else(|| {
                let reason = format!("Invalid schema type {name}. Use AVRO, JSON or PROTOBUF");
                Code::InvalidSchema.because(reason)
            })?,
        };
        Ok(Content { format, text, references: self.references, metadata, rules })
    }
}

pub(super) fn require_valid_rules(rules: Option<&RuleSet>) -> Outcome<()> {
    if rules.is_none_or(RuleSet::has_valid_names) {
        Ok(())
    } else {
        Err(Code::InvalidRules.because("Each rule needs a name of its own"))
    }
}

/// Returns a schema with the metadata and rules that it gets as a new version: its own, or else
/// those of the `latest` version, between the defaults and the overrides of the configuration.
pub(super) fn with_inherited(
    content: &Content,
    latest: Option<&Version>,
    config: &Config,
) -> Content {
    let latest = latest.map(|version| &version.content);
    let metadata = content.metadata.as_deref().or_else(|| latest?.metadata.as_deref());
    let metadata = [config.default_metadata.as_ref(), metadata, config.override_metadata.as_ref()];
    let rules = content.rules.as_deref().or_else(|| latest?.rules.as_deref());
    let rules = [config.default_rule_set.as_ref(), rules, config.override_rule_set.as_ref()];
    let mut metadata = metadata.into_iter().flatten().cloned().reduce(Metadata::merge);
    // The number of the latest version says nothing about this schema.
    if let Some(metadata) = &mut metadata
        && content.property(Metadata::VERSION).is_none()
    {
        metadata.properties.remove(Metadata::VERSION);
    }
    Content {
        metadata: metadata.map(Box::new),
        rules: rules.into_iter().flatten().cloned().reduce(RuleSet::merge).map(Box::new),
        ..content.clone()
    }
}
