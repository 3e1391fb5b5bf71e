//! Avro, with the stored texts and the compatibility rules of Java's library, which Confluent's
//! registry uses.
//!
//! `apache-avro` decodes the values. Its parser is not used: it drops properties that the stored
//! text must keep, refuses schemas that Java accepts, and copies a record for each alias and each
//! level of nesting.

mod attributes;
mod comparison;
mod container;
mod decoding;
mod defaults;
mod encoding;
mod jackson;
mod layout;
mod logical;
mod mismatch;
mod name;
mod parser;
mod scalar;
#[cfg(test)]
mod tests;
mod text;
mod types;

use std::sync::OnceLock;

use serde_json::Value;

use crate::model::{Form, Incompatibility, Invalid, Policy, Source, Steps};
pub use container::{decode_container, is_container};
pub use decoding::allow_large_values;
use layout::Layout;
use types::Types;

/// The maximum nesting of types and of values. A recursive schema can nest values without consuming
/// any input.
const DEPTH_MAX: usize = 100;

/// A valid Avro schema.
#[derive(Debug)]
pub(crate) struct Schema {
    types: Types,
    /// The schema for the library. Only decoding needs it.
    layout: OnceLock<Result<Layout, String>>,
}

impl Schema {
    pub(crate) fn parse(source: &Source) -> Result<Self, Invalid> {
        let types = parser::parse(source)?;
        text::check_depth(&types)?;
        if !source.is_stored {
            text::check_mentions(&types)?;
        }
        defaults::check(&types)?;
        Ok(Self { types, layout: OnceLock::new() })
    }

    pub(crate) fn text(&self, form: Form) -> String {
        jackson::write(&text::json(&self.types, form).expect("the parser has checked the depth"))
    }

    pub(crate) fn check_reading(
        &self,
        writer: &Self,
        _policy: Policy,
        steps: &mut Steps,
    ) -> Result<Vec<Incompatibility>, Invalid> {
        comparison::reasons(&self.types, &writer.types, steps)
    }

    pub(crate) fn decode(&self, mut payload: &[u8]) -> Result<Value, String> {
        let value =
            decoding::run(&self.types, self.layout()?, |mut decoding| decoding.read(&mut payload))?;
        match payload.len() {
            0 => Ok(value),
            left => Err(format!("{left} bytes remain after the last field of the schema")),
        }
    }

    pub(crate) fn encode(&self, value: &Value) -> Result<Vec<u8>, String> {
        encoding::encode(&self.types, value)
    }

    fn layout(&self) -> Result<&Layout, String> {
        self.layout.get_or_init(|| Layout::of(&self.types)).as_ref().map_err(String::clone)
    }
}
