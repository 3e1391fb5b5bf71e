//! JSON Schema, drafts 4 to 2020-12.
//!
//! A schema and its imports become one [`Graph`], which hides the differences between the drafts.
//! The comparison and the validation of values both work on that graph.

mod comparison;
mod cycle;
mod digest;
mod draft;
mod facet;
mod graph;
mod node;
mod pattern;
mod resources;
#[cfg(test)]
mod tests;
mod text;
mod validator;
mod violation;
mod work_limit;

use std::sync::OnceLock;

use serde_json::Value;

use self::comparison::Comparison;
use self::graph::Graph;
use self::resources::Resources;
use self::validator::Validator;
use crate::model::{Form, Incompatibility, Invalid, Policy, Source, Steps};

/// The maximum number of JSON values in a schema and its imports. A value takes about 100 bytes.
const SCHEMA_VALUES_MAX: usize = 200_000;
/// The maximum number of JSON values in a record.
const RECORD_VALUES_MAX: usize = 500_000;

/// A valid JSON Schema.
#[derive(Debug)]
pub(crate) struct Schema {
    stored: String,
    normalized: String,
    graph: Graph,
    /// Compiled on first use, because a registry never validates values.
    validator: OnceLock<Result<Validator, String>>,
}

impl Schema {
    /// Parses a schema, and resolves its references among its imports.
    pub(crate) fn parse(source: &Source) -> Result<Self, Invalid> {
        let texts = source.imports.iter().map(|import| &import.text).chain([&source.text]);
        if texts.map(|text| text::count_values(text.as_bytes())).sum::<usize>() > SCHEMA_VALUES_MAX
        {
            return Err(Invalid::TooLarge(format!(
                "a schema and its references may have at most {SCHEMA_VALUES_MAX} JSON values"
            )));
        }
        let root = text::parse(&source.text, "the schema")?;
        let mut imports = Vec::new();
        for import in &source.imports {
            imports.push((
                &*import.name,
                text::parse(&import.text, &format!("the reference '{}'", import.name))?,
            ));
        }
        let graph = Graph::read(&Resources::index(&root, &imports)?, source.is_stored)?;
        let (stored, normalized) = text::stored_and_normalized(&source.text)?;
        Ok(Self { stored, normalized, graph, validator: OnceLock::new() })
    }

    /// Writes it without spaces. The normalized form also sorts the keys.
    pub(crate) fn text(&self, form: Form) -> String {
        match form {
            Form::Normalized => self.normalized.clone(),
            Form::Stored | Form::Resolved | Form::Serialized => self.stored.clone(),
        }
    }

    /// Returns the reasons why it cannot read the data of `writer`.
    pub(crate) fn check_reading(
        &self,
        writer: &Self,
        policy: Policy,
        steps: &mut Steps,
    ) -> Result<Vec<Incompatibility>, Invalid> {
        Comparison::new(&self.graph, &writer.graph, policy, steps).reasons()
    }

    /// Parses a payload. It does not validate it, so that a user can see a record that breaks its
    /// schema.
    pub(crate) fn decode(&self, payload: &[u8]) -> Result<Value, String> {
        if text::count_values(payload) > RECORD_VALUES_MAX {
            return Err(format!("the payload has more than {RECORD_VALUES_MAX} JSON values"));
        }
        serde_json::from_slice(payload).map_err(|error| format!("the payload is not JSON: {error}"))
    }

    /// Validates a value, and writes it without spaces.
    pub(crate) fn encode(&self, value: &Value) -> Result<Vec<u8>, String> {
        let validator = self.validator.get_or_init(|| Validator::compile(&self.graph));
        validator.as_ref().map_err(String::clone)?.validate(&self.graph, value)?;
        Ok(value.to_string().into_bytes())
    }
}
