//! The versions of JSON Schema, and their keywords.

use std::sync::LazyLock;

use boon::{Compiler, SchemaIndex, Schemas};
use serde_json::Value;

use super::violation;

/// A version of JSON Schema.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Draft {
    V4,
    V6,
    #[default]
    V7,
    V2019,
    V2020,
}

/// The way in which a keyword holds subschemas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Layout {
    One,
    List,
    Named,
}

const METASCHEMA_URLS: [(Draft, &str); 5] = [
    (Draft::V4, "json-schema.org/draft-04/schema"),
    (Draft::V6, "json-schema.org/draft-06/schema"),
    (Draft::V7, "json-schema.org/draft-07/schema"),
    (Draft::V2019, "json-schema.org/draft/2019-09/schema"),
    (Draft::V2020, "json-schema.org/draft/2020-12/schema"),
];

/// The compiled metaschemas, in the order of the drafts.
static METASCHEMAS: LazyLock<(Schemas, [SchemaIndex; 5])> = LazyLock::new(|| {
    let mut compiler = Compiler::new();
    let mut schemas = Schemas::new();
    let indexes = METASCHEMA_URLS.map(|(draft, url)| {
        let scheme = if draft.is_modern() { "https" } else { "http" };
        compiler
            .compile(&format!("{scheme}://{url}"), &mut schemas)
            .expect("boon embeds the metaschemas")
    });
    (schemas, indexes)
});

impl Draft {
    /// Returns the draft whose metaschema has this URL.
    pub(super) fn at(url: &str) -> Option<Self> {
        let (_, address) = url.trim_end_matches('#').split_once("://")?;
        METASCHEMA_URLS.iter().find(|(_, known)| *known == address).map(|(draft, _)| *draft)
    }

    /// Returns the draft that a document names in `$schema`, if it is a known one.
    pub(super) fn declared_by(document: &Value) -> Option<Self> {
        Self::at(document.get("$schema")?.as_str()?)
    }

    /// Returns true from 2019-09 on, in which the keywords beside a `$ref` are no longer ignored.
    pub(super) fn is_modern(self) -> bool {
        self >= Self::V2019
    }

    /// Returns the keyword that gives a schema its URL.
    pub(super) fn id_keyword(self) -> &'static str {
        if self == Self::V4 { "id" } else { "$id" }
    }

    /// Returns false if the keyword came with a later draft.
    pub(super) fn supports(self, keyword: &str) -> bool {
        self >= match keyword {
            "const" | "contains" | "propertyNames" => Self::V6,
            "if" | "then" | "else" => Self::V7,
            "dependentRequired" | "dependentSchemas" | "maxContains" | "minContains" => Self::V2019,
            "unevaluatedItems" | "unevaluatedProperties" | "$recursiveRef" => Self::V2019,
            "prefixItems" | "$dynamicRef" => Self::V2019,
            _ => Self::V4,
        }
    }

    /// Validates keywords against the draft's metaschema.
    pub(super) fn validate(self, keywords: &Value) -> Result<(), String> {
        let (schemas, indexes) = &*METASCHEMAS;
        schemas
            .validate(keywords, indexes[self as usize])
            .map_err(|error| violation::describe(&error))
    }
}

impl Layout {
    /// Returns the layout of a keyword that applies subschemas to a value.
    pub(super) fn of(keyword: &str) -> Option<Self> {
        match keyword {
            "not" | "if" | "then" | "else" => Some(Self::One),
            "items" | "additionalItems" | "unevaluatedItems" | "contains" => Some(Self::One),
            "additionalProperties" | "unevaluatedProperties" | "propertyNames" => Some(Self::One),
            "allOf" | "anyOf" | "oneOf" | "prefixItems" => Some(Self::List),
            "properties" | "patternProperties" | "dependencies" | "dependentSchemas" => {
                Some(Self::Named)
            }
            _ => None,
        }
    }

    /// Returns the subschemas in a keyword's value with their names, or `None` if it has another
    /// layout.
    pub(super) fn split(self, value: &Value) -> Option<Vec<(&str, &Value)>> {
        Some(match self {
            Self::One => vec![("", value)],
            Self::List => value.as_array()?.iter().map(|item| ("", item)).collect(),
            Self::Named => {
                value.as_object()?.iter().map(|(name, item)| (name.as_str(), item)).collect()
            }
        })
    }
}
