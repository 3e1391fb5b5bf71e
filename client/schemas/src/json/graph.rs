//! A schema with its references resolved.

use std::collections::HashMap;
use std::ops::Index;

use serde_json::{Map, Value, json};

use super::draft::{Draft, Layout};
use super::facet::{Facet, Type};
use super::node::{Child, Node, NodeId, strings};
use super::resources::{Location, Resources};
use super::text::{count_values, excerpt};
use super::{cycle, digest, pattern};
use crate::model::Invalid;

const NODES_MAX: usize = 50_000;
/// References into nested constants could otherwise copy the same values a hundred times.
const WEIGHT_MAX: usize = 500_000;
/// One step handles this many bytes of keywords.
const BYTES_PER_STEP: usize = 16;

/// The subschemas that a schema uses, directly or through references. They may form cycles.
#[derive(Debug)]
pub(super) struct Graph(Vec<Node>);

impl Graph {
    /// The schema itself.
    pub(super) const ROOT: NodeId = NodeId(0);

    /// Reads the subschemas one by one, so that a chain of references needs no stack.
    ///
    /// Keywords and cycles are checked, unless a registry has stored the schema before.
    pub(super) fn read(resources: &Resources<'_>, is_stored: bool) -> Result<Self, Invalid> {
        let mut reader =
            Reader { resources, is_stored, locations: Vec::new(), ids: HashMap::new() };
        reader.id_of(resources.root());
        let mut nodes = Vec::new();
        let mut weight = 0;
        while let Some(&location) = reader.locations.get(nodes.len()) {
            if reader.locations.len() > NODES_MAX || weight > WEIGHT_MAX {
                return Err(Invalid::TooLarge(format!(
                    "a schema may use at most {NODES_MAX} subschemas, with about \
                     {WEIGHT_MAX} values in their keywords"
                )));
            }
            let node = reader.read(location).map_err(|reason| {
                let text = location.value.to_string();
                Invalid::Malformed(format!("{reason}, in the schema {}", excerpt(&text)))
            })?;
            weight += node.weight;
            nodes.push(node);
        }
        if !is_stored {
            cycle::check(&nodes)?;
        }
        Ok(Self(nodes))
    }

    /// Returns all nodes, in the order of their ids.
    pub(super) fn nodes(&self) -> &[Node] {
        &self.0
    }
}

impl Index<NodeId> for Graph {
    type Output = Node;

    fn index(&self, id: NodeId) -> &Node {
        &self.0[id.0]
    }
}

struct Reader<'a> {
    resources: &'a Resources<'a>,
    is_stored: bool,
    /// The subschemas found so far, in the order of their ids.
    locations: Vec<Location<'a>>,
    ids: HashMap<*const Value, NodeId>,
}

impl<'a> Reader<'a> {
    fn id_of(&mut self, location: Location<'a>) -> NodeId {
        *self.ids.entry(location.value).or_insert_with(|| {
            self.locations.push(location);
            NodeId(self.locations.len() - 1)
        })
    }

    fn read(&mut self, location: Location<'a>) -> Result<Node, String> {
        let mut node = Node { draft: self.resources.draft(location), weight: 1, ..Node::default() };
        match location.value {
            Value::Object(keywords) => self.read_keywords(&mut node, location, keywords)?,
            Value::Bool(literal) => {
                node.literal = Some(*literal);
                if !literal {
                    node.facets.push(Facet::Nothing);
                }
            }
            _ => return Err("an object or a boolean is expected".into()),
        }
        Ok(node)
    }

    fn read_keywords(
        &mut self,
        node: &mut Node,
        location: Location<'a>,
        keywords: &'a Map<String, Value>,
    ) -> Result<(), String> {
        let draft = node.draft;
        node.has_default = keywords.contains_key("default");
        node.is_connect_bytes = location.value["connect.type"] == "bytes";
        if let Some(reference) = keywords.get("$ref").filter(|_| !draft.is_modern()) {
            node.facets.push(Facet::Reference);
            return self.read_reference(node, location, reference);
        }
        node.facets = Facet::all_of(keywords, draft);
        for (keyword, value) in keywords.iter().filter(|(keyword, _)| draft.supports(keyword)) {
            match keyword.as_str() {
                "$ref" | "$recursiveRef" | "$dynamicRef" => {
                    self.read_reference(node, location, value)?
                }
                "type" | "enum" | "const" => {
                    _ = node.assertions.insert(keyword.clone(), value.clone())
                }
                "additionalItems" if draft.is_modern() && !location.value["items"].is_array() => {}
                _ if Layout::of(keyword).is_some() => {
                    self.read_children(node, location, keyword, value)?
                }
                _ if Type::constrained_by(keyword).is_some() => {
                    _ = node.assertions.insert(keyword.clone(), value.clone())
                }
                _ => {}
            }
        }
        node.children.sort_by(|a, b| order(a).cmp(&order(b)));
        node.weight +=
            node.children.iter().map(|child| 1 + child.name.len() / BYTES_PER_STEP).sum::<usize>();
        node.weight += node.assertions.values().map(weight).sum::<usize>();
        if self.is_stored { Ok(()) } else { validate(node) }
    }

    fn read_reference(
        &mut self,
        node: &mut Node,
        location: Location<'a>,
        reference: &Value,
    ) -> Result<(), String> {
        let reference = reference.as_str().ok_or("a reference must be a string")?;
        let target = self.resources.resolve(location, reference).ok_or_else(|| {
            format!(
                "'{}' is neither a part of the schema nor one of its references",
                excerpt(reference)
            )
        })?;
        node.children.push(Child {
            keyword: "$ref".into(),
            name: "".into(),
            node: self.id_of(target),
            digest: 0,
        });
        Ok(())
    }

    fn read_children(
        &mut self,
        node: &mut Node,
        location: Location<'a>,
        keyword: &str,
        value: &'a Value,
    ) -> Result<(), String> {
        let shared = shared_keyword(keyword, location.value, node.draft);
        let subschemas = Layout::of(shared).and_then(|layout| layout.split(value));
        for (name, subschema) in
            subschemas.ok_or_else(|| format!("'{keyword}' has the wrong type"))?
        {
            if keyword == "dependencies" && subschema.is_array() {
                let lists = node.assertions.entry("dependentRequired").or_insert_with(|| json!({}));
                lists
                    .as_object_mut()
                    .ok_or("'dependentRequired' has the wrong type")?
                    .insert(name.into(), subschema.clone());
                continue;
            }
            let is_branch = matches!(keyword, "allOf" | "anyOf" | "oneOf");
            let digest = if is_branch { digest::of(subschema) } else { 0 };
            let id = self.id_of(self.resources.inside(location, subschema));
            node.children.push(Child {
                keyword: shared.into(),
                name: name.into(),
                node: id,
                digest,
            });
        }
        Ok(())
    }
}

/// Returns the keyword under which a [`Node`] keeps the subschemas of `keyword`.
fn shared_keyword<'a>(keyword: &'a str, schema: &Value, draft: Draft) -> &'a str {
    let follows_tuple = || schema["items"].is_boolean() || schema.get("prefixItems").is_some();
    match keyword {
        "dependencies" => "dependentSchemas",
        "items" if schema["items"].is_array() => "prefixItems",
        "items" if draft.is_modern() && follows_tuple() => "additionalItems",
        _ => keyword,
    }
}

fn weight(assertion: &Value) -> usize {
    let text = assertion.to_string();
    count_values(text.as_bytes()) + text.len() / BYTES_PER_STEP
}

/// Patterns keep their order, because the comparison takes the first one that matches.
fn order(child: &Child) -> (&str, &str) {
    (&child.keyword, if &*child.keyword == "patternProperties" { "" } else { &child.name })
}

/// Validates a node's own keywords. It allows empty lists, duplicates and Java's patterns, as
/// Confluent's registry does.
fn validate(node: &Node) -> Result<(), String> {
    let patterns = node.all("patternProperties").iter().map(|child| &*child.name);
    patterns.chain(node.get("pattern").as_str()).try_for_each(pattern::check_syntax)?;
    let is_valid = |keyword: &str, value: &Value| match keyword {
        "pattern" => value.is_string(),
        "enum" => value.is_array(),
        "required" => value.as_array().is_some_and(|names| names.len() == strings(value).count()),
        _ => false,
    };
    let others = node.assertions.iter().filter(|(keyword, value)| !is_valid(keyword, value));
    node.draft.validate(&others.map(|(keyword, value)| (keyword, value.clone())).collect())
}
