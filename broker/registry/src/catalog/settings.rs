//! The configurations and the modes of subjects, of contexts and of the whole registry.

use schemas::Policy;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{Catalog, Metadata, RuleSet, subject};

/// The value of a `CONFIG` record. An absent field is inherited.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Config {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) alias: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) normalize: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) validate_new_schemas: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) compatibility_level: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) compatibility_policy: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) compatibility_group: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) default_metadata: Option<Metadata>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) override_metadata: Option<Metadata>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) default_rule_set: Option<RuleSet>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) override_rule_set: Option<RuleSet>,
    /// The fields that have only one possible value here, and those that another registry has
    /// stored.
    #[serde(flatten)]
    pub(super) other: Map<String, Value>,
}

impl Config {
    pub(crate) fn level(&self) -> Level {
        self.compatibility_level.as_deref().and_then(Level::named).unwrap_or(Level::Backward)
    }

    pub(crate) fn policy(&self) -> Policy {
        match self.compatibility_policy.as_deref() {
            Some("LENIENT") => Policy::Lenient,
            _ => Policy::Strict,
        }
    }

    /// Fills the absent fields from a wider scope. An alias is not inherited.
    fn inherit(mut self, wider: Self) -> Self {
        for (name, value) in wider.other {
            self.other.entry(name).or_insert(value);
        }
        Self {
            alias: self.alias,
            normalize: self.normalize.or(wider.normalize),
            validate_new_schemas: self.validate_new_schemas.or(wider.validate_new_schemas),
            compatibility_level: self.compatibility_level.or(wider.compatibility_level),
            compatibility_policy: self.compatibility_policy.or(wider.compatibility_policy),
            compatibility_group: self.compatibility_group.or(wider.compatibility_group),
            default_metadata: self.default_metadata.or(wider.default_metadata),
            override_metadata: self.override_metadata.or(wider.override_metadata),
            default_rule_set: self.default_rule_set.or(wider.default_rule_set),
            override_rule_set: self.override_rule_set.or(wider.override_rule_set),
            other: self.other,
        }
    }
}

/// A compatibility level.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Level {
    None,
    Backward,
    BackwardTransitive,
    Forward,
    ForwardTransitive,
    Full,
    FullTransitive,
}

impl Level {
    const ALL: [Self; 7] = [
        Self::None,
        Self::Backward,
        Self::BackwardTransitive,
        Self::Forward,
        Self::ForwardTransitive,
        Self::Full,
        Self::FullTransitive,
    ];

    pub(crate) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|level| level.name().eq_ignore_ascii_case(name))
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::None => "NONE",
            Self::Backward => "BACKWARD",
            Self::BackwardTransitive => "BACKWARD_TRANSITIVE",
            Self::Forward => "FORWARD",
            Self::ForwardTransitive => "FORWARD_TRANSITIVE",
            Self::Full => "FULL",
            Self::FullTransitive => "FULL_TRANSITIVE",
        }
    }

    /// Returns whether a new schema must read the data of old ones.
    pub(crate) fn is_backward(self) -> bool {
        !matches!(self, Self::None | Self::Forward | Self::ForwardTransitive)
    }

    /// Returns whether old schemas must read the data of a new one.
    pub(crate) fn is_forward(self) -> bool {
        !matches!(self, Self::None | Self::Backward | Self::BackwardTransitive)
    }

    /// Returns whether all old versions count, and not only the latest.
    pub(crate) fn is_transitive(self) -> bool {
        matches!(self, Self::BackwardTransitive | Self::ForwardTransitive | Self::FullTransitive)
    }
}

/// The changes that a subject allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    ReadWrite,
    ReadOnly,
    /// Read-only, regardless of the modes of narrower scopes.
    ReadOnlyOverride,
    /// The client sets ids and versions.
    Import,
}

impl Mode {
    const ALL: [Self; 4] = [Self::ReadWrite, Self::ReadOnly, Self::ReadOnlyOverride, Self::Import];

    pub(crate) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|mode| mode.name().eq_ignore_ascii_case(name))
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::ReadWrite => "READWRITE",
            Self::ReadOnly => "READONLY",
            Self::ReadOnlyOverride => "READONLY_OVERRIDE",
            Self::Import => "IMPORT",
        }
    }
}

impl Catalog {
    /// Returns the configuration that a subject or a context has itself.
    pub(crate) fn own_config(&self, scope: &str) -> Option<&Config> {
        self.configs.get(scope).map(|config| &**config)
    }

    /// Returns the subject for which a subject is an alias.
    pub(crate) fn alias_target(&self, named: &str) -> Option<String> {
        let alias = self.own_config(named)?.alias.as_deref().filter(|alias| !alias.is_empty())?;
        Some(subject::qualify(subject::split(named).0, alias))
    }

    /// Returns the configuration that applies to a subject or a context.
    pub(crate) fn config(&self, scope: &str) -> Config {
        let configs = scopes(scope).into_iter().filter_map(|scope| self.own_config(scope));
        let mut config = configs.cloned().reduce(Config::inherit).unwrap_or_default();
        config.compatibility_level = Some(config.level().name().into());
        config
    }

    /// Returns the mode that a subject or a context has itself.
    pub(crate) fn own_mode(&self, scope: &str) -> Option<Mode> {
        self.modes.get(scope).copied()
    }

    /// Returns the mode that applies to a subject or a context.
    pub(crate) fn mode(&self, scope: &str) -> Mode {
        let modes = scopes(scope).map(|scope| self.own_mode(scope));
        if modes.contains(&Some(Mode::ReadOnlyOverride)) {
            return Mode::ReadOnlyOverride;
        }
        modes.into_iter().flatten().next().unwrap_or(Mode::ReadWrite)
    }

    /// Returns the subjects and contexts that have their own mode.
    pub(crate) fn scopes_with_mode(&self) -> impl Iterator<Item = &str> {
        self.modes.iter().map(|(scope, _)| &**scope)
    }
}

/// Returns the scopes whose settings apply to `scope`, the narrowest first.
fn scopes(scope: &str) -> [&str; 4] {
    [scope, subject::split(scope).0, "", subject::GLOBAL_CONTEXT]
}
