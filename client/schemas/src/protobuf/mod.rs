//! Protobuf: source texts and descriptors, their comparison, and their values.

mod builtin;
mod change;
mod comparison;
mod definition_checks;
mod field;
mod file;
mod json;
mod linker;
mod options;
mod printer;
mod size;
#[cfg(test)]
mod tests;
mod value;
mod wire;

use serde_json::Value;

use self::linker::Linked;
use crate::model::{Form, Incompatibility, Invalid, Policy, Source, Steps};

/// A valid `.proto` file, with its imports.
#[derive(Debug)]
pub(crate) struct Schema(Linked);

impl Schema {
    /// Parses source text, or a `FileDescriptorProto` in base64.
    pub(crate) fn parse(source: &Source) -> Result<Self, Invalid> {
        let schema = Self(Linked::new(source)?);
        if source.is_stored {
            return Ok(schema);
        }
        // The registry stores a printed text, so that text must be valid too. A descriptor can say
        // more than the language allows, and full names can make a text much longer.
        let bytes = source.bytes() - source.text.len() + schema.text(Form::Normalized).len();
        size::limit(bytes, "bytes in its normalized text and its imports", Source::BYTES_MAX)?;
        let text = schema.text(Form::Stored).into();
        if text == source.text {
            return Ok(schema);
        }
        drop(schema);
        Linked::new(&Source { text, ..source.clone() }).map(Self)
    }

    /// Writes it in a form.
    pub(crate) fn text(&self, form: Form) -> String {
        match form {
            Form::Stored | Form::Resolved => printer::stored(&self.0),
            Form::Normalized => printer::normalized(&self.0),
            Form::Serialized => self.0.serialized(),
        }
    }

    /// Returns the reasons why this schema cannot read the data of `writer`.
    pub(crate) fn check_reading(
        &self,
        writer: &Self,
        _policy: Policy,
        steps: &mut Steps,
    ) -> Result<Vec<Incompatibility>, Invalid> {
        comparison::compare(&self.0.file, &writer.0.file, steps)
    }

    /// Decodes the indexes of a message, and then the message.
    pub(crate) fn decode(&self, payload: &[u8]) -> Result<Value, String> {
        value::decode(&self.0.file, payload)
    }

    /// Encodes the named message, or else the first, after its indexes.
    pub(crate) fn encode(&self, value: &Value, message: Option<&str>) -> Result<Vec<u8>, String> {
        value::encode(&self.0.file, value, message)
    }
}

/// Refuses a schema. The reason may quote the schema, so its length is limited.
fn malformed(reason: impl std::fmt::Display) -> Invalid {
    Invalid::Malformed(reason.to_string().chars().take(1000).collect())
}

/// Returns the full name of `name` in a package or a message.
fn join(scope: &str, name: &str) -> String {
    if scope.is_empty() { name.to_owned() } else { format!("{scope}.{name}") }
}

/// Returns the name of a message without its package.
fn local_name(message: &prost_reflect::MessageDescriptor) -> &str {
    let name = message.full_name();
    name.strip_prefix(message.package_name()).unwrap_or(name).trim_start_matches('.')
}
