//! Checks plain JSON against a schema, and encodes it.
//!
//! It writes the bytes itself, because `apache-avro` writes maps in a random order. Equal keys of
//! records must have equal bytes.

use std::{fmt, mem};

use protocol::varint;
use serde_json::{Map, Value};

use super::DEPTH_MAX;
use super::logical::Logical;
use super::scalar;
use super::types::{Body, Definition, Kind, Record, Type, Types, list};

/// The maximum work for a value, in bytes. Defaults can expand without end, and each branch of a
/// union is another attempt.
const WORK_BYTES_MAX: usize = 64 << 20;
/// The number of bytes that each value counts for, in addition to its text.
const VALUE_BYTES: usize = 16;

pub(super) fn encode(types: &Types, value: &Value) -> Result<Vec<u8>, String> {
    let mut encoding =
        Encoding { types, out: Vec::new(), bytes_left: WORK_BYTES_MAX, is_default: false };
    encoding.value(&types.root, value, 0).map_err(|failure| failure.to_string())?;
    Ok(encoding.out)
}

/// Finds the values that need the name of their union's branch. All its calls share one limit.
pub(super) struct BranchProbe<'a>(Encoding<'a>);

impl<'a> BranchProbe<'a> {
    pub(super) fn new(types: &'a Types) -> Self {
        Self(Encoding { types, out: Vec::new(), bytes_left: WORK_BYTES_MAX / 4, is_default: false })
    }

    /// Returns whether a branch other than `own` would accept a plain value, or the limit is
    /// reached.
    pub(super) fn needs_name(
        &mut self,
        branches: &[Type],
        own: usize,
        value: &Value,
        depth: usize,
    ) -> bool {
        if value.is_null() {
            return false;
        }
        let Self(encoding) = self;
        let types = encoding.types;
        let rank = |index: usize| (branch_rank(types, &branches[index]), index);
        let mut earlier = (0..branches.len())
            .filter(|&index| branches[index].kind != Kind::Null && rank(index) < rank(own));
        encoding.out.clear();
        encoding.count_bytes(branches.len()).is_err()
            || earlier.any(|index| {
                let written = encoding.value(&branches[index], value, depth + 1);
                !matches!(written, Err(Failure::Mismatch { .. }))
            })
    }
}

struct Encoding<'a> {
    types: &'a Types,
    out: Vec<u8>,
    /// The work that is left, in bytes.
    bytes_left: usize,
    /// True within a field's default, which has Avro's own notation.
    is_default: bool,
}

enum Failure {
    /// A part of the value does not fit its type. The path begins at that part.
    Mismatch {
        path: Vec<String>,
        reason: String,
    },
    TooDeep,
    TooLarge,
}

impl Encoding<'_> {
    fn value(&mut self, avro_type: &Type, value: &Value, depth: usize) -> Result<(), Failure> {
        if depth > DEPTH_MAX {
            return Err(Failure::TooDeep);
        }
        self.count_bytes(VALUE_BYTES + value.as_str().map_or(0, str::len))?;
        match (&avro_type.kind, value) {
            (Kind::Union(branches), _) => self.union(avro_type, branches, value, depth),
            (Kind::Array(avro_type), Value::Array(items)) => self.array(avro_type, items, depth),
            (Kind::Map(avro_type), Value::Object(entries)) => self.map(avro_type, entries, depth),
            (Kind::Named(id), _) => self.named(avro_type, &self.types[*id], value, depth),
            _ => self.primitive(avro_type, value).ok_or_else(|| self.mismatch(avro_type, value)),
        }
    }

    fn primitive(&mut self, avro_type: &Type, value: &Value) -> Option<()> {
        let out = &mut self.out;
        match avro_type.kind {
            Kind::Null => value.as_null()?,
            Kind::Boolean => out.push(value.as_bool()?.into()),
            Kind::Int => {
                varint::write_i32(out, scalar::integer(value, avro_type.logical)?.try_into().ok()?)
            }
            Kind::Long => varint::write_i64(out, scalar::integer(value, avro_type.logical)?),
            Kind::Float => out.extend(scalar::float(value)?.to_le_bytes()),
            Kind::Double => out.extend(scalar::double(value)?.to_le_bytes()),
            Kind::String => self.write_bytes(value.as_str()?.as_bytes()),
            Kind::Bytes => self
                .bytes(value, avro_type.logical, None)
                .map(|content| self.write_bytes(&content))?,
            _ => return None,
        }
        Some(())
    }

    fn named(
        &mut self,
        avro_type: &Type,
        definition: &Definition,
        value: &Value,
        depth: usize,
    ) -> Result<(), Failure> {
        match (&definition.body, value) {
            (Body::Record(record), Value::Object(entries)) => {
                self.record(record, entries, depth)?
            }
            (Body::Enum(choices), Value::String(symbol)) if choices.has(symbol) => {
                self.write_count(choices.positions[symbol]);
            }
            (Body::Fixed(size), _) => {
                self.count_bytes(*size)?;
                let bytes = self.bytes(value, definition.logical, Some(*size));
                let bytes = bytes
                    .filter(|content| content.len() == *size)
                    .ok_or_else(|| self.mismatch(avro_type, value))?;
                self.out.extend(bytes);
            }
            _ => return Err(self.mismatch(avro_type, value)),
        }
        Ok(())
    }

    fn record(
        &mut self,
        record: &Record,
        entries: &Map<String, Value>,
        depth: usize,
    ) -> Result<(), Failure> {
        for key in entries.keys() {
            self.count_bytes(VALUE_BYTES + key.len())?;
            if !self.is_default && !record.positions.contains_key(key) {
                let known = list(record.fields.iter().map(|field| field.name.as_str()));
                return Err(self
                    .fail(format!("the schema has no such field. Use {known}"))
                    .under(key));
            }
        }
        for field in &record.fields {
            self.count_bytes(field.name.len())?;
            let written = match (entries.get(&field.name), &field.default) {
                (Some(value), _) => self.value(&field.avro_type, value, depth + 1),
                (None, Some(default)) => self.default(&field.avro_type, default, depth + 1),
                (None, None) => Err(self.fail("the field is missing, and has no default".into())),
            };
            written.map_err(|failure| failure.under(&field.name))?;
        }
        Ok(())
    }

    fn default(&mut self, avro_type: &Type, default: &Value, depth: usize) -> Result<(), Failure> {
        let was_default = mem::replace(&mut self.is_default, true);
        let written = self.value(avro_type, default, depth);
        self.is_default = was_default;
        written
    }

    fn array(&mut self, avro_type: &Type, items: &[Value], depth: usize) -> Result<(), Failure> {
        self.begin_block(items.len());
        for (index, item) in items.iter().enumerate() {
            self.value(avro_type, item, depth + 1)
                .map_err(|failure| failure.under(&index.to_string()))?;
        }
        self.write_count(0);
        Ok(())
    }

    fn map(
        &mut self,
        avro_type: &Type,
        entries: &Map<String, Value>,
        depth: usize,
    ) -> Result<(), Failure> {
        self.begin_block(entries.len());
        for (key, value) in entries {
            self.count_bytes(key.len())?;
            self.write_bytes(key.as_bytes());
            self.value(avro_type, value, depth + 1).map_err(|failure| failure.under(key))?;
        }
        self.write_count(0);
        Ok(())
    }

    /// Writes the first branch that accepts the plain value, or else the one that `{"type": value}`
    /// names.
    fn union(
        &mut self,
        avro_type: &Type,
        branches: &[Type],
        value: &Value,
        depth: usize,
    ) -> Result<(), Failure> {
        self.count_bytes(branches.len() * VALUE_BYTES)?;
        let mut attempts: Vec<_> = (0..branches.len()).map(|index| (index, value)).collect();
        attempts.retain(|(index, _)| value.is_null() == (branches[*index].kind == Kind::Null));
        if !self.is_default {
            attempts.sort_by_key(|(index, _)| branch_rank(self.types, &branches[*index]));
        }
        let wrapped = self.unwrap_branch(branches, value);
        let is_branch_clear = wrapped.is_some() || attempts.len() == 1;
        let start = self.out.len();
        let mut last = None;
        for (index, value) in attempts.into_iter().chain(wrapped) {
            self.write_count(index);
            match self.value(&branches[index], value, depth + 1) {
                Err(failure @ Failure::Mismatch { .. }) => last = Some(failure),
                done => return done,
            }
            self.out.truncate(start);
        }
        Err(last.filter(|_| is_branch_clear).unwrap_or_else(|| self.mismatch(avro_type, value)))
    }

    /// Returns the branch and the content of `{"type": value}`. A type may be named without its
    /// namespace.
    fn unwrap_branch<'v>(&self, branches: &[Type], value: &'v Value) -> Option<(usize, &'v Value)> {
        let (key, inner) = value.as_object().filter(|object| object.len() == 1)?.iter().next()?;
        let labels = || branches.iter().map(|branch| self.types.label(branch));
        let is_short =
            |label: &str| label.strip_suffix(key).is_some_and(|prefix| prefix.ends_with('.'));
        let index =
            labels().position(|label| label == key).or_else(|| labels().position(is_short))?;
        Some((index, inner))
    }

    fn bytes(
        &self,
        value: &Value,
        logical: Option<Logical>,
        size: Option<usize>,
    ) -> Option<Vec<u8>> {
        if self.is_default {
            scalar::code_points(value)
        } else {
            scalar::bytes(value, logical, size)
        }
    }

    /// An empty array or map has only the zero that ends it.
    fn begin_block(&mut self, count: usize) {
        if count > 0 {
            self.write_count(count);
        }
    }

    fn write_count(&mut self, count: usize) {
        varint::write_i64(&mut self.out, count as i64);
    }

    fn write_bytes(&mut self, bytes: &[u8]) {
        self.write_count(bytes.len());
        self.out.extend(bytes);
    }

    fn mismatch(&mut self, avro_type: &Type, value: &Value) -> Failure {
        self.fail(format!(
            "expected {}, but found {}",
            expectation(self.types, avro_type),
            scalar::describe(value)
        ))
    }

    /// Counts a message as work, because a union may discard many.
    fn fail(&mut self, reason: String) -> Failure {
        self.count_bytes(reason.len())
            .err()
            .unwrap_or(Failure::Mismatch { path: Vec::new(), reason })
    }

    fn count_bytes(&mut self, bytes: usize) -> Result<(), Failure> {
        self.bytes_left = self.bytes_left.checked_sub(bytes).ok_or(Failure::TooLarge)?;
        Ok(())
    }
}

/// Ranks the branches of a union. Types that would round a number, or take a string as bytes, come
/// last.
fn branch_rank(types: &Types, branch: &Type) -> u8 {
    match branch.kind {
        Kind::Double => 1,
        Kind::Float => 2,
        Kind::Bytes => 3,
        Kind::Named(id) if matches!(types[id].body, Body::Fixed(_)) => 3,
        _ => 0,
    }
}

/// Describes the values of a type.
fn expectation(types: &Types, avro_type: &Type) -> String {
    let Kind::Named(id) = avro_type.kind else {
        return avro_type
            .logical
            .and_then(Logical::example)
            .unwrap_or_else(|| types.describe(avro_type));
    };
    types[id].logical.and_then(Logical::example).unwrap_or_else(|| match &types[id].body {
        Body::Enum(choices) => {
            format!("one of {}", list(choices.symbols.iter().map(String::as_str)))
        }
        Body::Fixed(size) => format!("{size} bytes, in hexadecimal after 0x"),
        Body::Record(_) => types.describe(avro_type),
    })
}

impl Failure {
    /// Adds the field, the key or the index under which it happened.
    fn under(mut self, key: &str) -> Self {
        if let Self::Mismatch { path, .. } = &mut self {
            path.push(format!("{key:.200}"));
        }
        self
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Mismatch { path, reason } if path.is_empty() => f.write_str(reason),
            Self::Mismatch { path, reason } => {
                let path: Vec<_> = path.iter().rev().map(String::as_str).collect();
                write!(f, "at /{}: {reason}", path.join("/"))
            }
            Self::TooDeep => write!(f, "the value is nested more than {DEPTH_MAX} levels deep"),
            Self::TooLarge => {
                f.write_str("the value is too large to encode, with its defaults and unions")
            }
        }
    }
}
