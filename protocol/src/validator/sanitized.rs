//! Copies a request and replaces each sequence of bytes that is not UTF-8 with U+FFFD.
//!
//! Kafka decodes text this way. Strings here are UTF-8 and share the frame's memory, so the rare
//! request with invalid text is copied. The lengths of the text and of the tagged fields around it
//! are adjusted, because replacements can be longer.

use super::ValidationProblem;
use crate::varint;

/// Builds the copy. A position is given as the number of bytes after it, because the validator only
/// tracks the remaining bytes.
pub(super) struct Sanitized<'a> {
    body: &'a [u8],
    /// The end of the part that has been copied or replaced.
    done: usize,
    out: Vec<u8>,
}

impl<'a> Sanitized<'a> {
    pub(super) fn new(body: &'a [u8]) -> Self {
        Self { body, done: 0, out: Vec::with_capacity(body.len()) }
    }

    /// Replaces a string and its length field. The length field starts at position `left`.
    pub(super) fn replace(
        &mut self,
        left: usize,
        text: &[u8],
        left_after: usize,
        flexible: bool,
    ) -> Result<(), ValidationProblem> {
        self.copy_to(left);
        let text = String::from_utf8_lossy(text);
        if flexible {
            let len = u32::try_from(text.len() + 1).map_err(|_| ValidationProblem::Text)?;
            varint::write_u32(&mut self.out, len);
        } else {
            let len = i16::try_from(text.len()).map_err(|_| ValidationProblem::Text)?;
            self.out.extend_from_slice(&len.to_be_bytes());
        }
        self.out.extend_from_slice(text.as_bytes());
        self.done = self.body.len() - left_after;
        Ok(())
    }

    /// Begins a tagged field, whose length field lies between the positions `left` and
    /// `left_after`. Returns the output so far.
    pub(super) fn begin_tagged(&mut self, left: usize, left_after: usize) -> Vec<u8> {
        self.copy_to(left);
        self.done = self.body.len() - left_after;
        std::mem::take(&mut self.out)
    }

    /// Ends a tagged field at position `left`, and writes the field's length before it.
    pub(super) fn end_tagged(&mut self, mut before: Vec<u8>, left: usize) {
        self.copy_to(left);
        let len = u32::try_from(self.out.len()).expect("three times a frame's length fits");
        varint::write_u32(&mut before, len);
        before.append(&mut self.out);
        self.out = before;
    }

    /// Returns the whole copy, including data after the known fields that a newer client may have
    /// sent.
    pub(super) fn finish(mut self) -> Vec<u8> {
        self.copy_to(0);
        self.out
    }

    fn copy_to(&mut self, left: usize) {
        let up_to = self.body.len() - left;
        self.out.extend_from_slice(self.body.get(self.done..up_to).unwrap_or_default());
        self.done = up_to;
    }
}
