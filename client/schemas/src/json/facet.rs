//! The independent constraints of a subschema.

use serde_json::{Map, Value};

use super::draft::Draft;
use super::node::strings;

/// A group of keywords that the comparison treats as a schema of its own.
///
/// Confluent's results depend on this division: `{"type": "string", "enum": ["a"]}` counts as an
/// `allOf` with two branches, and a list of types as an `anyOf`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Facet {
    Anything,
    Nothing,
    Reference,
    Type(Type),
    Enum,
    Const,
    Not,
    Condition,
    /// The branches of a keyword.
    Branches(Combinator),
    /// The types in a list.
    Types,
    /// All facets of a node that has several.
    Whole,
}

/// A type of JSON values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Type {
    Null,
    Boolean,
    Integer,
    Number,
    String,
    Array,
    Object,
}

/// A keyword that combines subschemas.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Combinator {
    All,
    Any,
    One,
}

impl Facet {
    /// Returns the facets of a schema with these keywords.
    pub(super) fn all_of(keywords: &Map<String, Value>, draft: Draft) -> Vec<Self> {
        let declared = keywords.get("type").unwrap_or(&Value::Null);
        let types: Vec<_> =
            strings(declared).chain(declared.as_str()).filter_map(Type::named).collect();
        let mut facets = Vec::new();
        for (keyword, value) in keywords.iter().filter(|(keyword, _)| draft.supports(keyword)) {
            let facet = match keyword.as_str() {
                "$ref" | "$recursiveRef" | "$dynamicRef" => Some(Self::Reference),
                "type" if value.is_array() => Some(Self::Types),
                "type" => types.first().copied().map(Self::Type),
                "enum" => Some(Self::Enum),
                "const" => Some(Self::Const),
                "not" => Some(Self::Not),
                "if" | "then" | "else" => Some(Self::Condition),
                "allOf" => Some(Self::Branches(Combinator::All)),
                "anyOf" => Some(Self::Branches(Combinator::Any)),
                "oneOf" => Some(Self::Branches(Combinator::One)),
                "format" if draft.is_modern() => None,
                _ => Type::constrained_by(keyword)
                    .filter(|implied| !types.iter().any(|declared| declared.widened() == *implied))
                    .map(Self::Type),
            };
            facets.extend(facet.filter(|facet| !facets.contains(facet)));
        }
        facets
    }
}

impl Type {
    /// Returns the type with this name.
    pub(super) fn named(name: &str) -> Option<Self> {
        Some(match name {
            "null" => Self::Null,
            "boolean" => Self::Boolean,
            "integer" => Self::Integer,
            "number" => Self::Number,
            "string" => Self::String,
            "array" => Self::Array,
            "object" => Self::Object,
            _ => return None,
        })
    }

    /// Returns the only type to which a keyword applies.
    pub(super) fn constrained_by(keyword: &str) -> Option<Self> {
        Some(match keyword {
            "minimum" | "maximum" | "exclusiveMinimum" | "exclusiveMaximum" | "multipleOf" => {
                Self::Number
            }
            "minLength" | "maxLength" | "pattern" | "format" => Self::String,
            "items" | "prefixItems" | "additionalItems" | "unevaluatedItems" | "uniqueItems" => {
                Self::Array
            }
            "minItems" | "maxItems" | "contains" | "minContains" | "maxContains" => Self::Array,
            "properties"
            | "patternProperties"
            | "additionalProperties"
            | "unevaluatedProperties" => Self::Object,
            "required" | "minProperties" | "maxProperties" | "propertyNames" => Self::Object,
            "dependencies" | "dependentRequired" | "dependentSchemas" => Self::Object,
            _ => return None,
        })
    }

    /// Returns `Number` for `Integer`, and any other type as it is.
    pub(super) fn widened(self) -> Self {
        if self == Self::Integer { Self::Number } else { self }
    }
}

impl Combinator {
    /// Returns its keyword.
    pub(super) fn keyword(self) -> &'static str {
        match self {
            Self::All => "allOf",
            Self::Any => "anyOf",
            Self::One => "oneOf",
        }
    }
}
