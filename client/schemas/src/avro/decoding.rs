//! Decodes values to plain JSON. Unions are unwrapped, bytes are hexadecimal, and the keys of maps
//! are sorted.

use std::collections::HashMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::{panic, thread};

use apache_avro::error::Details;
use apache_avro::reader::datum::GenericDatumReader;
use apache_avro::types::Value as Datum;
use apache_avro::util::{max_allocation_bytes, max_decode_recursion_depth};
use serde_json::{Number, Value};

use super::DEPTH_MAX;
use super::encoding::BranchProbe;
use super::layout::Layout;
use super::logical::Logical;
use super::types::{Body, Definition, Kind, Type, Types};

/// The maximum size of the decoded values. A few bytes can declare billions of nulls, or repeat a
/// long field name.
static OUTPUT_BYTES_MAX: AtomicUsize = AtomicUsize::new(2 << 20);
/// That limit in a process that serves only one user.
const LARGE_OUTPUT_BYTES_MAX: usize = 512 << 20;
/// The number of bytes that each value counts for, in addition to its text.
const VALUE_BYTES: usize = 64;
/// The maximum depth of the library's recursion on the caller's stack. A level takes 20 KB, or 35
/// KB without optimization.
const SHALLOW_DEPTH_MAX: usize = 24;
/// The size of the stack for deeper values. Only the part that is used takes memory.
const DEEP_STACK_BYTES: usize = 16 << 20;
const TOO_LARGE: &str = "the value is too large to show";
const MISMATCH: &str = "the decoded value does not match its schema";

/// Lets this process decode Avro values of up to 512 MiB, instead of the 2 MiB that suit a server.
/// Call it before the first value is decoded, because the library's limit is set only once.
pub fn allow_large_values() {
    OUTPUT_BYTES_MAX.store(LARGE_OUTPUT_BYTES_MAX, Ordering::Relaxed);
}

/// Calls `read`, and waits for it. It gets a thread with a large stack if the values can nest
/// deeply.
pub(super) fn run(
    types: &Types,
    layout: &Layout,
    read: impl FnOnce(Decoding<'_>) -> Result<Value, String> + Send,
) -> Result<Value, String> {
    let run = || read(Decoding::new(types, &layout.schema)?);
    if layout.depth <= SHALLOW_DEPTH_MAX {
        return run();
    }
    thread::scope(|scope| {
        let thread = thread::Builder::new().stack_size(DEEP_STACK_BYTES).spawn_scoped(scope, run);
        let thread = thread
            .map_err(|error| format!("cannot start a thread to decode the value: {error}"))?;
        thread.join().unwrap_or_else(|cause| panic::resume_unwind(cause))
    })
}

/// Decodes values that share one limit for their size.
pub(super) struct Decoding<'a> {
    types: &'a Types,
    reader: GenericDatumReader<'a>,
    branch_probe: BranchProbe<'a>,
    /// The number of bytes that may still be output.
    bytes_left: usize,
}

impl<'a> Decoding<'a> {
    fn new(types: &'a Types, layout: &'a apache_avro::Schema) -> Result<Self, String> {
        // These limits hold for the whole process. The library counts more bytes for a field than
        // we do, and a level for each use of a name.
        let bytes_left = OUTPUT_BYTES_MAX.load(Ordering::Relaxed);
        max_allocation_bytes(2 * bytes_left);
        max_decode_recursion_depth(2 * DEPTH_MAX);
        let reader = GenericDatumReader::builder(layout).build().map_err(explain)?;
        Ok(Self { types, reader, branch_probe: BranchProbe::new(types), bytes_left })
    }

    /// Reads a value from the front of `data`.
    pub(super) fn read(&mut self, data: &mut &[u8]) -> Result<Value, String> {
        let datum = self.reader.read_value(data).map_err(explain)?;
        self.value(&self.types.root, datum, 0)
    }

    fn value(&mut self, avro_type: &Type, datum: Datum, depth: usize) -> Result<Value, String> {
        if depth > DEPTH_MAX {
            return Err(too_deep());
        }
        self.count_bytes(VALUE_BYTES)?;
        match (&avro_type.kind, datum) {
            (Kind::Union(branches), Datum::Union(index, datum)) => {
                self.union(branches, index as usize, *datum, depth)
            }
            (Kind::Array(avro_type), Datum::Array(items)) => {
                items.into_iter().map(|item| self.value(avro_type, item, depth + 1)).collect()
            }
            (Kind::Map(avro_type), Datum::Map(entries)) => self.map(avro_type, entries, depth),
            (Kind::Named(id), datum) => self.named(&self.types[*id], datum, depth),
            (_, datum) => self.scalar(avro_type.logical, datum),
        }
    }

    /// Returns `{"type": value}` if the plain value would be encoded as another branch.
    fn union(
        &mut self,
        branches: &[Type],
        index: usize,
        datum: Datum,
        depth: usize,
    ) -> Result<Value, String> {
        let branch = branches.get(index).ok_or(MISMATCH)?;
        let value = self.value(branch, datum, depth + 1)?;
        if !self.branch_probe.needs_name(branches, index, &value, depth) {
            return Ok(value);
        }
        let label = self.types.label(branch);
        self.count_bytes(label.len()).map(|()| Value::from_iter([(label, value)]))
    }

    fn map(
        &mut self,
        avro_type: &Type,
        entries: HashMap<String, Datum>,
        depth: usize,
    ) -> Result<Value, String> {
        let mut entries = Vec::from_iter(entries);
        entries.sort_by(|(left, _), (right, _)| left.cmp(right));
        entries.into_iter().map(|(key, datum)| self.entry(key, avro_type, datum, depth)).collect()
    }

    fn named(
        &mut self,
        avro_type: &Definition,
        datum: Datum,
        depth: usize,
    ) -> Result<Value, String> {
        match (&avro_type.body, datum) {
            (Body::Record(record), Datum::Record(data)) => {
                let fields = record.fields.iter().zip(data);
                fields
                    .map(|(field, (_, datum))| {
                        self.entry(field.name.clone(), &field.avro_type, datum, depth)
                    })
                    .collect()
            }
            (Body::Enum(choices), Datum::Enum(index, _)) => {
                let symbol = choices.symbols.get(index as usize).ok_or(MISMATCH)?;
                self.count_bytes(symbol.len()).map(|()| symbol.as_str().into())
            }
            (_, datum) => self.scalar(avro_type.logical, datum),
        }
    }

    fn entry(
        &mut self,
        key: String,
        avro_type: &Type,
        datum: Datum,
        depth: usize,
    ) -> Result<(String, Value), String> {
        self.count_bytes(key.len())?;
        Ok((key, self.value(avro_type, datum, depth + 1)?))
    }

    /// A value that does not fit its logical type is shown as its underlying type.
    fn scalar(&mut self, logical: Option<Logical>, datum: Datum) -> Result<Value, String> {
        let integer = |number: i64| {
            logical
                .and_then(|logical| logical.show_number(number))
                .map_or(number.into(), Value::String)
        };
        let value = match datum {
            Datum::Null => Value::Null,
            Datum::Boolean(boolean) => boolean.into(),
            Datum::Int(number) => integer(number.into()),
            Datum::Long(number) => integer(number),
            Datum::Float(number) => float(number.to_string()),
            Datum::Double(number) => float(number.to_string()),
            Datum::String(text) => text.into(),
            Datum::Bytes(bytes) | Datum::Fixed(_, bytes) => {
                let shown = logical.and_then(|logical| logical.show_bytes(&bytes));
                shown.unwrap_or_else(|| hex(&bytes)).into()
            }
            _ => return Err(MISMATCH.into()),
        };
        self.count_bytes(value.as_str().map_or(0, str::len)).map(|()| value)
    }

    fn count_bytes(&mut self, bytes: usize) -> Result<(), String> {
        self.bytes_left = self.bytes_left.checked_sub(bytes).ok_or(TOO_LARGE)?;
        Ok(())
    }
}

/// Converts the shortest text of a float to JSON. NaN and the infinities, which JSON lacks, stay
/// text.
fn float(text: String) -> Value {
    let integer = text.parse::<i64>().ok().filter(|_| text != "-0").map(Number::from);
    let number = integer.or_else(|| text.parse().ok().and_then(Number::from_f64));
    number.map_or(Value::String(text), Value::Number)
}

fn too_deep() -> String {
    format!("the value is nested more than {DEPTH_MAX} levels deep")
}

fn explain(error: apache_avro::Error) -> String {
    match error.into_details() {
        Details::DecodeRecursionLimit { .. } => too_deep(),
        Details::MemoryAllocation { .. } | Details::IntegerOverflow => TOO_LARGE.into(),
        Details::ReadBoolean(_)
        | Details::ReadBytes(_)
        | Details::ReadDouble(_)
        | Details::ReadFixed(..)
        | Details::ReadFloat(_)
        | Details::ReadString(_)
        | Details::ReadVariableIntegerBytes(_) => "the value ends too early".into(),
        Details::ConvertToUtf8(_) => "a string is not UTF-8".into(),
        Details::ConvertI64ToUsize(_, number) => format!("the length or index {number} is invalid"),
        Details::GetUnionVariant { index, num_variants } => {
            format!("{index} is not among the {num_variants} choices")
        }
        Details::GetEnumValue { index, nsymbols } => {
            format!("{index} is not among the {nsymbols} choices")
        }
        other => other.to_string(),
    }
}

fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    "0x".chars()
        .chain(digits.map(|digit| char::from(b"0123456789abcdef"[usize::from(digit)])))
        .collect()
}
