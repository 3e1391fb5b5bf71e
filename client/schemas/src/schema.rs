//! A schema in any format.

use serde_json::Value;

use crate::model::{Form, Format, Incompatibility, Invalid, Policy, Source, Steps};
use crate::{avro, json, protobuf};

/// A valid schema, with its references resolved.
///
/// Neither schemas nor values are trusted. Each method has limits for its time and its memory, and
/// needs less than 2 MiB of stack.
#[derive(Debug)]
pub struct Schema(Parsed);

#[derive(Debug)]
enum Parsed {
    Avro(Box<avro::Schema>),
    Json(Box<json::Schema>),
    Protobuf(Box<protobuf::Schema>),
}

impl Schema {
    /// Parses and validates a schema. It reads no file and no URL.
    pub fn parse(source: &Source) -> Result<Self, Invalid> {
        if source.bytes() > Source::BYTES_MAX || source.imports.len() > Source::IMPORTS_MAX {
            return Err(Invalid::TooLarge(format!(
                "a schema may have at most {} references, and {} bytes together with them",
                Source::IMPORTS_MAX,
                Source::BYTES_MAX
            )));
        }
        Ok(Self(match source.format {
            Format::Avro => Parsed::Avro(avro::Schema::parse(source)?.into()),
            Format::Json => Parsed::Json(json::Schema::parse(source)?.into()),
            Format::Protobuf => Parsed::Protobuf(protobuf::Schema::parse(source)?.into()),
        }))
    }

    /// Returns its format.
    pub fn format(&self) -> Format {
        match self.0 {
            Parsed::Avro(_) => Format::Avro,
            Parsed::Json(_) => Format::Json,
            Parsed::Protobuf(_) => Format::Protobuf,
        }
    }

    /// Writes it in a form. Parsing the stored or the normalized text, and writing it again, gives
    /// the same text.
    pub fn text(&self, form: Form) -> String {
        match &self.0 {
            Parsed::Avro(schema) => schema.text(form),
            Parsed::Json(schema) => schema.text(form),
            Parsed::Protobuf(schema) => schema.text(form),
        }
    }

    /// Returns the reasons why this schema cannot read the data of `writer`. Fails if that takes
    /// more than `steps`.
    pub fn check_reading(
        &self,
        writer: &Self,
        policy: Policy,
        steps: &mut Steps,
    ) -> Result<Vec<Incompatibility>, Invalid> {
        match (&self.0, &writer.0) {
            (Parsed::Avro(reader), Parsed::Avro(writer)) => {
                reader.check_reading(writer, policy, steps)
            }
            (Parsed::Json(reader), Parsed::Json(writer)) => {
                reader.check_reading(writer, policy, steps)
            }
            (Parsed::Protobuf(reader), Parsed::Protobuf(writer)) => {
                reader.check_reading(writer, policy, steps)
            }
            _ => Ok(vec![Incompatibility {
                kind: "SCHEMA_TYPE_CHANGED",
                path: "/".into(),
                description: format!(
                    "The {{reader}} schema is {}, and the {{writer}} one is {}",
                    self.format(),
                    writer.format()
                ),
            }]),
        }
    }

    /// Decodes the bytes after the schema's id to plain JSON. In Protobuf, they begin with the
    /// indexes of the message.
    pub fn decode(&self, payload: &[u8]) -> Result<Value, String> {
        match &self.0 {
            Parsed::Avro(schema) => schema.decode(payload),
            Parsed::Json(schema) => schema.decode(payload),
            Parsed::Protobuf(schema) => schema.decode(payload),
        }
    }

    /// Validates plain JSON, and returns the bytes after the schema's id. `message` names a
    /// Protobuf message other than the first.
    pub fn encode(&self, value: &Value, message: Option<&str>) -> Result<Vec<u8>, String> {
        match &self.0 {
            Parsed::Avro(schema) => schema.encode(value),
            Parsed::Json(schema) => schema.encode(value),
            Parsed::Protobuf(schema) => schema.encode(value, message),
        }
    }
}
