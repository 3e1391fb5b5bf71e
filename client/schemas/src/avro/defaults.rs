//! Checks the defaults in new types, as Confluent's registry does unless
//! `schema.validate.new.schemas` is off.

use serde_json::Value;

use super::DEPTH_MAX;
use super::scalar::describe;
use super::types::{Body, Definition, Field, Kind, Record, Type, Types};
use crate::model::Invalid;

/// The maximum number of values to check. Unions and the defaults of nested records multiply them.
const VALUES_MAX: usize = 2_000_000;

pub(super) fn check(types: &Types) -> Result<(), Invalid> {
    let mut check = Check { types, values: 0 };
    types
        .definitions
        .iter()
        .filter(|definition| definition.is_new)
        .try_for_each(|definition| check.definition(definition))
}

struct Check<'a> {
    types: &'a Types,
    values: usize,
}

impl Check<'_> {
    fn definition(&mut self, definition: &Definition) -> Result<(), Invalid> {
        match &definition.body {
            Body::Record(record) => {
                record.fields.iter().try_for_each(|field| self.field(definition, field))
            }
            Body::Enum(choices) => match &choices.default {
                Some(default) if !choices.has(default) => Err(Invalid::Malformed(format!(
                    "the default \"{default:.40}\" of the enum \"{}\" is not one of its symbols",
                    definition.name
                ))),
                _ => Ok(()),
            },
            Body::Fixed(_) => Ok(()),
        }
    }

    fn field(&mut self, record: &Definition, field: &Field) -> Result<(), Invalid> {
        let Some(default) = &field.default else { return Ok(()) };
        let is_special = matches!(field.avro_type.kind, Kind::Float | Kind::Double)
            && matches!(default.as_str(), Some("NaN" | "Infinity" | "-Infinity"));
        if is_special || self.fits(&field.avro_type, default, 0)? {
            return Ok(());
        }
        Err(Invalid::Malformed(format!(
            "the default of the field \"{}.{}\" is {}, which does not fit its type {}. Change the \
             default or the type",
            record.name,
            field.name,
            describe(default),
            self.types.describe(&field.avro_type)
        )))
    }

    /// Like Java, it accepts any string for an enum or a fixed type, and any branch of a union.
    fn fits(&mut self, avro_type: &Type, value: &Value, depth: usize) -> Result<bool, Invalid> {
        self.values += 1;
        if self.values > VALUES_MAX || depth > DEPTH_MAX {
            let reason = "the defaults in the schema are too large or too deep. Simplify them";
            return Err(Invalid::TooLarge(reason.into()));
        }
        Ok(match (&avro_type.kind, value) {
            (Kind::Null, Value::Null)
            | (Kind::Boolean, Value::Bool(_))
            | (Kind::Float | Kind::Double, Value::Number(_))
            | (Kind::Bytes | Kind::String, Value::String(_)) => true,
            (Kind::Int, _) => value.as_i64().is_some_and(|number| i32::try_from(number).is_ok()),
            (Kind::Long, _) => value.is_i64(),
            (Kind::Array(avro_type), Value::Array(items)) => {
                self.all_fit(avro_type, items.iter(), depth)?
            }
            (Kind::Map(avro_type), Value::Object(entries)) => {
                self.all_fit(avro_type, entries.values(), depth)?
            }
            (Kind::Union(branches), _) => self.fits_any(branches, value, depth)?,
            (Kind::Named(id), _) => match &self.types[*id].body {
                Body::Record(record) => {
                    value.is_object() && self.fits_record(record, value, depth)?
                }
                Body::Enum(_) | Body::Fixed(_) => value.is_string(),
            },
            _ => false,
        })
    }

    fn all_fit<'v>(
        &mut self,
        avro_type: &Type,
        values: impl Iterator<Item = &'v Value>,
        depth: usize,
    ) -> Result<bool, Invalid> {
        for value in values {
            if !self.fits(avro_type, value, depth + 1)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn fits_any(
        &mut self,
        branches: &[Type],
        value: &Value,
        depth: usize,
    ) -> Result<bool, Invalid> {
        for branch in branches {
            if self.fits(branch, value, depth + 1)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn fits_record(
        &mut self,
        record: &Record,
        value: &Value,
        depth: usize,
    ) -> Result<bool, Invalid> {
        for field in &record.fields {
            // Looking up a long name takes as long as checking several values.
            self.values += field.name.len() / 64;
            match value.get(&field.name).or(field.default.as_ref()) {
                Some(value) if self.fits(&field.avro_type, value, depth + 1)? => {}
                _ => return Ok(false),
            }
        }
        Ok(true)
    }
}
