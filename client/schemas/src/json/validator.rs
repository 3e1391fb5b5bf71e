//! The validation of values, with boon.
//!
//! boon never sees a user's text. It gets the graph as one document of draft 2020-12, so it has no
//! reason to load anything, and it follows exactly the references that [`WorkLimit`] has counted.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::fmt;

use boon::{Compiler, SchemaIndex, Schemas, SchemeUrlLoader};
use serde_json::{Map, Value, json};

use super::draft::Layout;
use super::graph::Graph;
use super::node::{Child, Node, NodeId, strings};
use super::pattern::Pattern;
use super::violation;
use super::work_limit::WorkLimit;
use crate::model::Steps;

const URL: &str = "schema://registry/values";
/// boon's compilation is quadratic in the number of subschemas.
const NODES_MAX: usize = 10_000;
/// The steps for the compilation of all patterns.
const PATTERN_STEPS: usize = 500_000;
/// A deeper subschema becomes a definition, because boon's check of the document recurses.
const DEPTH_MAX: usize = 8;

/// The patterns that can be evaluated, by their text in the schema.
pub(super) type Patterns = HashMap<String, Pattern>;

/// A compiled schema.
pub(super) struct Validator {
    schemas: Schemas,
    root: SchemaIndex,
    patterns: Patterns,
}

impl Validator {
    /// Compiles a graph.
    pub(super) fn compile(graph: &Graph) -> Result<Self, String> {
        if graph.nodes().len() > NODES_MAX {
            return Err(format!(
                "values cannot be validated against more than {NODES_MAX} subschemas"
            ));
        }
        let patterns = compile_patterns(graph)?;
        let mut compiler = Compiler::new();
        let mut schemas = Schemas::new();
        // The default loader reads files. This one knows no scheme.
        compiler.use_loader(Box::new(SchemeUrlLoader::new()));
        compiler.set_default_draft(boon::Draft::V2020_12);
        compiler.enable_format_assertions();
        let explain = |error| format!("values cannot be validated against this schema: {error:#}");
        compiler.add_resource(URL, Document::write(graph, &patterns)).map_err(explain)?;
        let root = compiler.compile(URL, &mut schemas).map_err(explain)?;
        Ok(Self { schemas, root, patterns })
    }

    /// Validates a value against the graph from which it was compiled.
    pub(super) fn validate(&self, graph: &Graph, value: &Value) -> Result<(), String> {
        WorkLimit::check(graph, &self.patterns, value)?;
        let result = self.schemas.validate(value, self.root);
        result.map_err(|error| {
            format!("the value does not match the schema {}", violation::describe(&error))
        })
    }
}

impl fmt::Debug for Validator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Validator").finish_non_exhaustive()
    }
}

/// Each use of a pattern costs steps, because boon compiles each one.
fn compile_patterns(graph: &Graph) -> Result<Patterns, String> {
    let mut steps = Steps::new(PATTERN_STEPS);
    let mut patterns = Patterns::new();
    for node in graph.nodes() {
        for text in node
            .all("patternProperties")
            .iter()
            .map(|child| &*child.name)
            .chain(node.get("pattern").as_str())
        {
            let pattern = Pattern::compile(text, &mut steps).map_err(|_| {
                "values cannot be validated against so many large patterns. Simplify the \
                     schema"
            })?;
            patterns.extend(pattern.map(|pattern| (text.to_owned(), pattern)));
        }
    }
    Ok(patterns)
}

/// Writes a graph for boon. It leaves out the keywords that boon cannot evaluate correctly.
struct Document<'a> {
    graph: &'a Graph,
    patterns: &'a Patterns,
    definitions: HashSet<NodeId>,
    unwritten: Vec<NodeId>,
}

impl<'a> Document<'a> {
    fn write(graph: &'a Graph, patterns: &'a Patterns) -> Value {
        let targets =
            graph.nodes().iter().flat_map(|node| node.all("$ref")).map(|child| child.node);
        let definitions: HashSet<_> = targets.chain([Graph::ROOT]).collect();
        let mut document =
            Self { graph, patterns, unwritten: definitions.iter().copied().collect(), definitions };
        let mut written = Map::new();
        while let Some(id) = document.unwritten.pop() {
            written.insert(id.0.to_string(), document.node(id, 0));
        }
        json!({"$ref": pointer(Graph::ROOT), "$defs": written})
    }

    fn node(&mut self, id: NodeId, depth: usize) -> Value {
        let node = &self.graph[id];
        if let Some(literal) = node.literal {
            return literal.into();
        }
        let mut schema: Value =
            node.assertions.keys().filter_map(|keyword| self.assertion(node, keyword)).collect();
        for children in node.children.chunk_by(|a, b| a.keyword == b.keyword) {
            let Some(keyword) = self.keyword(node, &children[0].keyword) else { continue };
            schema[keyword] = match Layout::of(keyword) {
                None => pointer(children[0].node).into(),
                Some(Layout::One) => self.child(children[0].node, depth),
                Some(Layout::List) => {
                    children.iter().map(|child| self.child(child.node, depth)).collect()
                }
                Some(Layout::Named) => children
                    .iter()
                    .filter_map(|child| Some((self.name(child)?, self.child(child.node, depth))))
                    .collect(),
            };
        }
        schema
    }

    fn child(&mut self, id: NodeId, depth: usize) -> Value {
        if depth == DEPTH_MAX && self.definitions.insert(id) {
            self.unwritten.push(id);
        }
        if self.definitions.contains(&id) {
            json!({"$ref": pointer(id)})
        } else {
            self.node(id, depth + 1)
        }
    }

    fn name(&self, child: &Child) -> Option<String> {
        if &*child.keyword != "patternProperties" {
            return Some(child.name.to_string());
        }
        self.patterns.get(&*child.name).map(|pattern| pattern.regex.to_string())
    }

    /// Returns the name in draft 2020-12 of a keyword with subschemas, if it has an effect.
    fn keyword(&self, node: &Node, keyword: &'a str) -> Option<&'a str> {
        match keyword {
            "additionalItems" => {
                (node.draft.is_modern() || node.one("prefixItems").is_some()).then_some("items")
            }
            // Any property may be one that a skipped pattern allows.
            "additionalProperties" | "unevaluatedProperties" => {
                let mut patterns = node.all("patternProperties").iter();
                patterns.all(|child| self.patterns.contains_key(&*child.name)).then_some(keyword)
            }
            _ => Some(keyword),
        }
    }

    /// Returns an assertion as draft 2020-12 has it.
    fn assertion(&self, node: &Node, keyword: &'a str) -> Option<(&'a str, Value)> {
        let value = node.get(keyword);
        Some(match keyword {
            "minimum" if node.get("exclusiveMinimum") == true => {
                ("exclusiveMinimum", value.clone())
            }
            "maximum" if node.get("exclusiveMaximum") == true => {
                ("exclusiveMaximum", value.clone())
            }
            "exclusiveMinimum" | "exclusiveMaximum" if value.is_boolean() => return None,
            // boon divides floats, and finds that 19.99 is not a multiple of 0.01.
            "multipleOf" if value.as_f64()?.fract() != 0.0 => return None,
            // A format is only an annotation in the modern drafts. boon's check of a `regex` is
            // quadratic.
            "format" if node.draft.is_modern() || value == "regex" => return None,
            "pattern" => (keyword, self.patterns.get(value.as_str()?)?.regex.as_str().into()),
            "required" => (keyword, strings(value).collect::<BTreeSet<_>>().into_iter().collect()),
            _ => (keyword, value.clone()),
        })
    }
}

fn pointer(id: NodeId) -> String {
    format!("#/$defs/{}", id.0)
}
