//! A limit on the work of a validation.

use serde_json::{Map, Value};

use super::graph::Graph;
use super::node::{Node, NodeId};
use super::validator::Patterns;

/// The steps for one value. They bound the memory too, because boon keeps an error for each visit.
const STEPS: usize = 1_000_000;
/// The maximum number of subschemas that apply inside each other. Unoptimized, boon needs 13 KB of
/// stack for each.
const DEPTH_MAX: usize = 100;

/// Visits every subschema that boon may apply to a value, before boon does.
///
/// boon has no limits, and unions with references can make its work exponential.
pub(super) struct WorkLimit<'a> {
    graph: &'a Graph,
    patterns: &'a Patterns,
    steps_left: usize,
}

impl<'a> WorkLimit<'a> {
    /// Fails if the validation of a value could be too deep or too slow.
    pub(super) fn check(
        graph: &'a Graph,
        patterns: &'a Patterns,
        value: &Value,
    ) -> Result<(), &'static str> {
        Self { graph, patterns, steps_left: STEPS }.visit(Graph::ROOT, value, 0)
    }

    fn take(&mut self, steps: usize) -> Result<(), &'static str> {
        let reason = "the validation of the value is too costly. Send a smaller value, or simplify \
             the schema's unions";
        self.steps_left = self.steps_left.checked_sub(steps).ok_or(reason)?;
        Ok(())
    }

    fn visit(&mut self, id: NodeId, value: &Value, depth: usize) -> Result<(), &'static str> {
        if depth == DEPTH_MAX {
            return Err("the validation of the value is too deep. Flatten the value, or the \
                 schema's references");
        }
        let node = &self.graph[id];
        self.take(2 + node.weight / 8 + depth / 4)?;
        for keyword in
            ["$ref", "allOf", "anyOf", "oneOf", "not", "if", "then", "else", "dependentSchemas"]
        {
            for child in node.all(keyword) {
                self.visit(child.node, value, depth + 1)?;
            }
        }
        match value {
            Value::Object(properties) => self.visit_properties(node, properties, depth + 1),
            Value::Array(items) => self.visit_items(node, items, depth + 1),
            Value::String(text) => {
                self.take(text.len() / if node.get("format").is_null() { 256 } else { 16 })?;
                node.get("pattern")
                    .as_str()
                    .map_or(Ok(()), |pattern| self.search(pattern, text).map(drop))
            }
            _ => Ok(()),
        }
    }

    fn visit_properties(
        &mut self,
        node: &Node,
        properties: &Map<String, Value>,
        depth: usize,
    ) -> Result<(), &'static str> {
        self.take(properties.keys().map(|name| 32 + name.len()).sum::<usize>() / 256)?;
        for (name, value) in properties {
            let mut subschemas = Vec::from_iter(node.named("properties", name));
            for child in node.all("patternProperties") {
                if self.search(&child.name, name)? {
                    subschemas.push(child.node);
                }
            }
            if subschemas.is_empty() {
                subschemas.extend(
                    node.one("additionalProperties").or_else(|| node.one("unevaluatedProperties")),
                );
            }
            for id in subschemas {
                self.visit(id, value, depth)?;
            }
            if let Some(id) = node.one("propertyNames") {
                self.visit(id, &name.as_str().into(), depth)?;
            }
        }
        Ok(())
    }

    fn visit_items(
        &mut self,
        node: &Node,
        items: &[Value],
        depth: usize,
    ) -> Result<(), &'static str> {
        self.take(items.len() / 16)?;
        if node.get("uniqueItems") == true {
            self.take(items.iter().map(|item| 1 + item.to_string().len() / 64).sum())?;
        }
        for (child, item) in node.all("prefixItems").iter().zip(items) {
            self.visit(child.node, item, depth)?;
        }
        for keyword in ["items", "additionalItems", "unevaluatedItems", "contains"] {
            if let Some(id) = node.one(keyword) {
                items.iter().try_for_each(|item| self.visit(id, item, depth))?;
            }
        }
        Ok(())
    }

    fn search(&mut self, pattern: &str, text: &str) -> Result<bool, &'static str> {
        self.take(1 + pattern.len() / 256)?;
        let Some(pattern) = self.patterns.get(pattern) else { return Ok(false) };
        self.take(pattern.steps_for(text))?;
        Ok(pattern.regex.is_match(text))
    }
}
