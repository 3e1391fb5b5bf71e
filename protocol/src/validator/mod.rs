//! The validator, which rejects message bodies whose declared lengths and counts are impossible.
//!
//! The codec reserves memory for as many elements as a peer declares, up to one for each remaining
//! byte, which can be a hundred times the frame (compare Kafka's CVE-2022-34917). So the
//! validator checks each body against its *schema* before the codec decodes it. It checks that
//! lengths and counts do not exceed the remaining data, that only nullable fields are null, that
//! text is UTF-8, and that tagged fields have their declared length. A body that passes can always
//! be decoded, so the codec's slow error path is never taken. The validator only reads lengths and
//! skips records: checking a one-megabyte produce request takes only a dozen steps.
//!
//! Even a valid count can be expensive: an empty struct in an array takes three bytes on the wire,
//! and a hundred in memory. So the validator also adds up the memory that decoding would allocate,
//! and rejects bodies that need more than 36 times their size. Together with the header, a frame
//! never needs more than 40 times its size. A test checks this with a counting allocator and
//! mutated frames of every API and version. Regular messages need far less, because their strings
//! are not empty.
//!
//! # Why it uses schemas
//!
//! The codec is generic over its input buffer, but a buffer cannot tell a count from any other
//! number, and the codec allocates memory as soon as it has read a count. A fork of its five
//! hundred generated files would cut us off from upstream maintenance. A list of schemas, which a
//! test compares with the codec, is small and has other uses too.

mod sanitized;
pub mod schema;
mod schemas;
mod translate;

#[cfg(test)]
mod counting;
#[cfg(test)]
mod sample;
#[cfg(test)]
mod tests;

use crate::ApiKey;
use crate::varint;
use sanitized::Sanitized;
use schema::{Element, Field, Kind, Schema};
pub(crate) use translate::translate;

/// The memory that decoding may allocate for each byte of a body.
const COST_PER_BYTE: usize = 36;
/// The memory that decoding may allocate regardless of the body's size. At least 12 bytes of a
/// frame precede the body, so this stays within the limit of 40 times the frame's size.
const COST_BASE: usize = 448;
/// The memory that decoding a request may allocate, whatever its size. The longest lists that a
/// broker accepts need less than half.
const REQUEST_COST_MAX: usize = 64 << 20;
/// The maximum length of a string, as in Kafka. Flexible versions could encode more, but older
/// versions and stored records cannot.
pub const STRING_BYTES_MAX: usize = i16::MAX as usize;
/// The size of the largest body whose invalid text is replaced. The copy may be three times as
/// large, and precedes all limits.
pub const REPLACED_BYTES_MAX: usize = 4 << 20;

/// The reason why a body is rejected before it is decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {problem}")]
pub struct ValidationError {
    /// The field, or the array that contains it.
    pub field: &'static str,
    /// The problem with the field.
    pub problem: ValidationProblem,
}

/// A problem with a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ValidationProblem {
    /// The codec does not support this version, or the version does not have this tagged field.
    #[error("unsupported version")]
    Version,
    /// The body ends within the field.
    #[error("it is truncated")]
    Truncated,
    /// The declared length is invalid, or exceeds the rest of the body.
    #[error("its length is {declared}, but only {left} bytes are left")]
    Length {
        /// The declared length.
        declared: i64,
        /// The number of remaining bytes.
        left: usize,
    },
    /// The field is null, but not nullable.
    #[error("it must not be null")]
    Null,
    /// The string has this many bytes, which is more than Kafka allows.
    #[error("it has {0} bytes, but the limit is {STRING_BYTES_MAX}")]
    TooLong(usize),
    /// The text is not UTF-8.
    #[error("it is not UTF-8")]
    Text,
    /// Decoding would need too much memory for the size of the body.
    #[error("decoding it would need too much memory")]
    TooExpensive,
    /// The length of a tagged field differs from the declared one.
    #[error("its length differs from the {0} bytes declared for its tag")]
    Tag(usize),
}

/// Returns the schema of a request, or `None` if the codec lacks the API.
pub fn request_schema(key: ApiKey) -> Option<&'static Schema> {
    schemas::of(key).map(|(request, _)| request)
}

/// Checks the body of a request. Returns the total number of elements in all its lists.
pub fn check(key: ApiKey, version: i16, body: &[u8]) -> Result<usize, ValidationError> {
    measure(key, version, body).map(|measure| measure.elements)
}

/// The size of a request, once it is decoded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Measure {
    /// The total number of elements in all lists.
    pub elements: usize,
    /// The memory that decoding allocates, in bytes.
    pub decoded_bytes: usize,
    /// The total length of all strings, in bytes.
    pub text_bytes: usize,
    /// The number of elements in the lists that are not inside another list.
    pub outer_elements: usize,
    /// The number of one-byte fields outside of all lists that are not zero. They are options, such
    /// as `include_synonyms`.
    pub options: usize,
}

/// Checks the body of a request, and measures it.
pub fn measure(key: ApiKey, version: i16, body: &[u8]) -> Result<Measure, ValidationError> {
    let walked = walk(request_schema(key), key, version, body, None)?;
    let decoded_bytes = budget(body.len()) - walked.budget;
    if decoded_bytes > REQUEST_COST_MAX {
        return Err(ValidationError { field: "body", problem: ValidationProblem::TooExpensive });
    }
    Ok(Measure { decoded_bytes, ..walked.measure })
}

/// Returns the most memory that decoding allocates for a request of this many bytes.
pub fn decoded_bytes_max(len: usize) -> usize {
    budget(len).min(REQUEST_COST_MAX)
}

fn budget(len: usize) -> usize {
    COST_BASE.saturating_add(len.saturating_mul(COST_PER_BYTE))
}

/// Checks the body of a response. Returns the total number of elements in all its lists.
pub fn check_response(key: ApiKey, version: i16, body: &[u8]) -> Result<usize, ValidationError> {
    let schema = schemas::of(key).map(|(_, response)| response);
    walk(schema, key, version, body, None).map(|walked| walked.measure.elements)
}

/// Copies the body of a request, and replaces text that is not UTF-8 with U+FFFD, as Kafka does.
pub fn replace_text(key: ApiKey, version: i16, body: &[u8]) -> Result<Vec<u8>, ValidationError> {
    let walked = walk(request_schema(key), key, version, body, Some(Sanitized::new(body)))?;
    Ok(walked.sanitized.map(Sanitized::finish).unwrap_or_default())
}

fn walk<'a>(
    schema: Option<&Schema>,
    key: ApiKey,
    version: i16,
    body: &'a [u8],
    sanitized: Option<Sanitized<'a>>,
) -> Result<Walk<'a>, ValidationError> {
    let schema = schema.filter(|_| crate::versions::is_supported(key, version));
    let schema =
        schema.ok_or(ValidationError { field: "version", problem: ValidationProblem::Version })?;
    let mut walk = Walk {
        sanitized,
        rest: body,
        version,
        flexible: version >= schema.flexible_from,
        budget: budget(body.len()),
        measure: Measure::default(),
        depth: 0,
        field: "body",
    };
    match walk.fields(schema.fields) {
        Ok(()) => Ok(walk),
        Err(problem) => Err(ValidationError { field: walk.field, problem }),
    }
}

/// The state of a check.
struct Walk<'a> {
    rest: &'a [u8],
    version: i16,
    flexible: bool,
    /// The memory that decoding may still allocate.
    budget: usize,
    /// The counts so far, without the memory.
    measure: Measure,
    /// The number of lists around the current field.
    depth: usize,
    /// The current field, for errors.
    field: &'static str,
    /// A copy of the body in which invalid UTF-8 is replaced. If this is `None`, invalid UTF-8 is
    /// an error.
    sanitized: Option<Sanitized<'a>>,
}

type Step<T> = Result<T, ValidationProblem>;

impl Walk<'_> {
    fn fields(&mut self, fields: &'static [Field]) -> Step<()> {
        for field in fields {
            let is_inline = field.exists_in(self.version) && field.tag_in(self.version).is_none();
            if is_inline {
                self.field = field.name;
                self.value(field)?;
            }
        }
        if self.flexible { self.tags(fields) } else { Ok(()) }
    }

    fn value(&mut self, field: &Field) -> Step<()> {
        let nullable = field.is_nullable_in(self.version);
        match field.kind {
            Kind::Fixed(1) if self.depth == 0 => {
                let [option] = self.take::<1>()?;
                self.measure.options += usize::from(option != 0);
                Ok(())
            }
            Kind::Fixed(len) => self.skip(len),
            Kind::String => self.string(nullable),
            Kind::Bytes => {
                let len = self.bytes_len()?;
                self.skip_field(len, nullable)
            }
            Kind::Inline(fields) => self.inline(fields, nullable),
            Kind::Array(element) => self.array(element, nullable),
        }
    }

    fn string(&mut self, nullable: bool) -> Step<()> {
        let left = self.rest.len();
        let len = if self.flexible {
            self.compact_len()?
        } else {
            i64::from(i16::from_be_bytes(self.take()?))
        };
        let Some(len) = self.length(len, nullable)? else { return Ok(()) };
        if len > STRING_BYTES_MAX {
            return Err(ValidationProblem::TooLong(len));
        }
        self.measure.text_bytes += len;
        let text = self.rest.get(..len).ok_or(ValidationProblem::Truncated)?;
        if std::str::from_utf8(text).is_err() {
            let sanitized = self.sanitized.as_mut().ok_or(ValidationProblem::Text)?;
            sanitized.replace(left, text, self.rest.len() - len, self.flexible)?;
        }
        self.skip(len)
    }

    fn inline(&mut self, fields: &'static [Field], nullable: bool) -> Step<()> {
        if nullable {
            // The codec treats any value except 1 as null; Java treats only negative values as
            // null. Accept only values that both agree on.
            match self.take()? {
                [1] => {}
                [0xff] => return Ok(()),
                [other] => {
                    let declared = i64::from(other);
                    let left = self.rest.len();
                    return Err(ValidationProblem::Length { declared, left });
                }
            }
        }
        self.fields(fields)
    }

    fn array(&mut self, element: Element, nullable: bool) -> Step<()> {
        let declared = self.bytes_len()?;
        let Some(count) = self.length(declared, nullable)? else { return Ok(()) };
        self.reserve_memory(count.saturating_mul(element.size()))?;
        self.measure.elements += count;
        if self.depth == 0 {
            self.measure.outer_elements += count;
        }
        match element {
            Element::Fixed(len) => {
                let left = self.rest.len();
                let len = count.checked_mul(len).filter(|len| *len <= left);
                self.skip(len.ok_or(ValidationProblem::Length { declared, left })?)
            }
            Element::String => (0..count).try_for_each(|_| self.string(false)),
            Element::Struct { fields, .. } => {
                self.depth += 1;
                (0..count).try_for_each(|_| self.fields(fields))?;
                self.depth -= 1;
                Ok(())
            }
        }
    }

    /// Checks the tagged fields at the end of a struct. The codec ignores the declared length of
    /// known fields, so the validator must verify that length.
    fn tags(&mut self, fields: &'static [Field]) -> Step<()> {
        let mut unknown = 0usize;
        for _ in 0..self.varint()? {
            let tag = self.varint()?;
            let len_at = self.rest.len();
            let len = self.varint()?;
            let left = self.rest.len();
            let declared = i64::from(len);
            let len = usize::try_from(len).ok().filter(|len| *len <= left);
            let len = len.ok_or(ValidationProblem::Length { declared, left })?;
            match fields.iter().find(|field| field.has_tag(tag)) {
                Some(field) => {
                    let before = self
                        .sanitized
                        .as_mut()
                        .map(|sanitized| sanitized.begin_tagged(len_at, left));
                    self.tagged(field, len)?;
                    if let Some((sanitized, before)) = self.sanitized.as_mut().zip(before) {
                        sanitized.end_tagged(before, self.rest.len());
                    }
                }
                None => {
                    unknown += 1;
                    self.skip(len)?;
                }
            }
        }
        self.reserve_memory(map_size(unknown))
    }

    fn tagged(&mut self, field: &Field, len: usize) -> Step<()> {
        self.field = field.name;
        if !field.exists_in(self.version) || field.tag_in(self.version).is_none() {
            return Err(ValidationProblem::Version);
        }
        let left = self.rest.len() - len;
        self.value(field)?;
        if self.rest.len() == left { Ok(()) } else { Err(ValidationProblem::Tag(len)) }
    }

    /// Reads a length in bytes or a number of elements; −1 means null.
    fn bytes_len(&mut self) -> Step<i64> {
        if self.flexible {
            self.compact_len()
        } else {
            Ok(i64::from(i32::from_be_bytes(self.take()?)))
        }
    }

    /// Reads a compact length. It is stored as the length plus one, so that 0 means null.
    fn compact_len(&mut self) -> Step<i64> {
        self.varint().map(|len| i64::from(len) - 1)
    }

    /// Checks a declared length against the remaining data. Returns `None` for null. This also
    /// works for counts, because each element has at least one byte.
    fn length(&self, declared: i64, nullable: bool) -> Step<Option<usize>> {
        let left = self.rest.len();
        match usize::try_from(declared) {
            Ok(len) if len <= left => Ok(Some(len)),
            Err(_) if declared == -1 && nullable => Ok(None),
            Err(_) if declared == -1 => Err(ValidationProblem::Null),
            _ => Err(ValidationProblem::Length { declared, left }),
        }
    }

    fn skip_field(&mut self, declared: i64, nullable: bool) -> Step<()> {
        match self.length(declared, nullable)? {
            Some(len) => self.skip(len),
            None => Ok(()),
        }
    }

    fn skip(&mut self, len: usize) -> Step<()> {
        self.rest = self.rest.get(len..).ok_or(ValidationProblem::Truncated)?;
        Ok(())
    }

    fn take<const N: usize>(&mut self) -> Step<[u8; N]> {
        let (taken, rest) = self.rest.split_first_chunk().ok_or(ValidationProblem::Truncated)?;
        self.rest = rest;
        Ok(*taken)
    }

    fn varint(&mut self) -> Step<u32> {
        varint::read_u32(&mut self.rest).map_err(|_| ValidationProblem::Truncated)
    }

    fn reserve_memory(&mut self, cost: usize) -> Step<()> {
        self.budget = self.budget.checked_sub(cost).ok_or(ValidationProblem::TooExpensive)?;
        Ok(())
    }
}

/// Returns the maximum size of a `BTreeMap` with this many tagged fields. Its nodes hold up to
/// eleven fields and are at least half full. A leaf takes 408 bytes, and other nodes take 504.
const fn map_size(fields: usize) -> usize {
    match fields {
        0 => 0,
        1..=11 => 408,
        _ => 408 * (fields / 6 + 1) + 504 * (fields / 36 + 2),
    }
}
