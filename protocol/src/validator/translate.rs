//! Translates a body between two versions of its schema.
//!
//! The codec lacks the versions that Kafka 4.0 has dropped. They differ from the codec's oldest
//! version only in which fields exist, so a translation copies the common fields, omits the fields
//! that the target lacks, and adds defaults for those that the source lacks. None of these versions
//! is flexible.

use super::schema::{Element, Field, Kind};
use super::schemas;
use crate::ApiKey;

/// Translates the body at the front of `body`, and advances `body` past it. Returns `None` if the
/// body does not match the schema.
pub(crate) fn translate(
    key: ApiKey,
    is_request: bool,
    (from, to): (i16, i16),
    body: &mut &[u8],
) -> Option<Vec<u8>> {
    let (request, response) = schemas::of(key)?;
    let schema = if is_request { request } else { response };
    assert!(from.max(to) < schema.flexible_from, "flexible versions are not translated");
    let out = Vec::with_capacity(body.len() + body.len() / 16 + 16);
    let mut translation = Translation { rest: body, out, from, to };
    translation.fields(schema.fields)?;
    *body = translation.rest;
    Some(translation.out)
}

struct Translation<'a> {
    rest: &'a [u8],
    out: Vec<u8>,
    from: i16,
    to: i16,
}

impl Translation<'_> {
    fn fields(&mut self, fields: &[Field]) -> Option<()> {
        for field in fields {
            let start = self.out.len();
            match (field.exists_in(self.from), field.exists_in(self.to)) {
                (true, true) => self.value(field.kind)?,
                (true, false) => {
                    self.value(field.kind)?;
                    self.out.truncate(start);
                }
                (false, true) => {
                    let len = match field.kind {
                        Kind::Fixed(len) => len,
                        Kind::String => 2,
                        Kind::Bytes | Kind::Array(_) => 4,
                        Kind::Inline(_) => return None,
                    };
                    self.out.extend_from_slice(field.default.get(..len)?);
                }
                (false, false) => {}
            }
        }
        Some(())
    }

    fn value(&mut self, kind: Kind) -> Option<()> {
        match kind {
            Kind::Fixed(len) => self.copy(len),
            Kind::String => {
                let len = i16::from_be_bytes(*self.rest.first_chunk()?);
                self.copy(2 + usize::try_from(len).unwrap_or(0))
            }
            Kind::Bytes => self.count().and_then(|len| self.copy(len)),
            Kind::Inline(fields) => self.fields(fields),
            Kind::Array(element) => (0..self.count()?).try_for_each(|_| match element {
                Element::Fixed(len) => self.copy(len),
                Element::String => self.value(Kind::String),
                Element::Struct { fields, .. } => self.fields(fields),
            }),
        }
    }

    /// Copies a length or count of four bytes, and returns it. Null counts as 0.
    fn count(&mut self) -> Option<usize> {
        let count = i32::from_be_bytes(*self.rest.first_chunk()?);
        self.copy(4).map(|()| usize::try_from(count).unwrap_or(0))
    }

    fn copy(&mut self, len: usize) -> Option<()> {
        let (copied, rest) = self.rest.split_at_checked(len)?;
        self.out.extend_from_slice(copied);
        self.rest = rest;
        Some(())
    }
}
