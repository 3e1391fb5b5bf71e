//! A subschema, in terms that all drafts share.

use serde_json::{Map, Value};

use super::draft::Draft;
use super::facet::Facet;

/// The position of a node in its graph.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct NodeId(pub(super) usize);

/// A subschema.
///
/// Whatever its draft, a tuple is in `prefixItems`, the items after it are in `additionalItems`,
/// `dependencies` are in `dependentRequired` and `dependentSchemas`, and a reference is in `$ref`.
#[derive(Debug, Default)]
pub(super) struct Node {
    pub(super) draft: Draft,
    /// Set for the schemas `true` and `false`.
    pub(super) literal: Option<bool>,
    /// The keywords that constrain a value without a subschema.
    pub(super) assertions: Map<String, Value>,
    /// The subschemas, sorted by keyword. Those of `properties` and `dependentSchemas` are sorted
    /// by name.
    pub(super) children: Vec<Child>,
    pub(super) facets: Vec<Facet>,
    pub(super) has_default: bool,
    /// True if Kafka Connect marked it as bytes, whose JSON type differs between converters.
    pub(super) is_connect_bytes: bool,
    /// The steps that one pass over its keywords takes.
    pub(super) weight: usize,
}

/// A subschema of a node.
#[derive(Debug)]
pub(super) struct Child {
    pub(super) keyword: Box<str>,
    /// The property or the pattern, if the keyword has them.
    pub(super) name: Box<str>,
    pub(super) node: NodeId,
    /// A hash of the text, for a branch of `allOf`, `anyOf` or `oneOf`.
    pub(super) digest: u64,
}

impl Node {
    /// Returns the subschemas under a keyword.
    pub(super) fn all(&self, keyword: &str) -> &[Child] {
        let start = self.children.partition_point(|child| &*child.keyword < keyword);
        let end = self.children.partition_point(|child| &*child.keyword <= keyword);
        &self.children[start..end]
    }

    /// Returns the only subschema under a keyword.
    pub(super) fn one(&self, keyword: &str) -> Option<NodeId> {
        self.all(keyword).first().map(|child| child.node)
    }

    /// Returns a subschema of `properties` or `dependentSchemas`.
    pub(super) fn named(&self, keyword: &str, name: &str) -> Option<NodeId> {
        let children = self.all(keyword);
        children
            .binary_search_by_key(&name, |child| &child.name)
            .ok()
            .map(|index| children[index].node)
    }

    /// Returns an assertion, or null.
    pub(super) fn get(&self, keyword: &str) -> &Value {
        self.assertions.get(keyword).unwrap_or(&Value::Null)
    }

    /// Returns true if it has no constraints.
    pub(super) fn is_empty(&self) -> bool {
        self.facets.is_empty()
    }

    /// Returns true for the schema `false`.
    pub(super) fn is_false(&self) -> bool {
        self.literal == Some(false)
    }
}

/// Returns the strings in an array.
pub(super) fn strings(array: &Value) -> impl Iterator<Item = &str> {
    array.as_array().into_iter().flatten().filter_map(Value::as_str)
}
