//! The size of a schema, measured before the libraries see it.

use crate::model::Invalid;

/// The maximum number of parts in a dotted name. Each part of an option's name is a level of
/// nesting.
pub(super) const NAME_PARTS_MAX: usize = 32;
const DEPTH_MAX: usize = 40;
/// A field has five tokens, and the libraries need about 3 kB for it.
const TOKENS_MAX: usize = 120_000;
/// The library finds an extension by a linear search.
const EXTENSIONS_MAX: usize = 1000;

/// Counts the parts of a schema and of its imports.
#[derive(Debug, Default)]
pub(super) struct Size {
    tokens: usize,
    extensions: usize,
}

impl Size {
    /// Counts tokens, or the values in a descriptor.
    pub(super) fn add_tokens(&mut self, count: usize) -> Result<(), Invalid> {
        self.tokens += count;
        limit(self.tokens, "tokens together with its imports", TOKENS_MAX)
    }

    /// Counts extension fields.
    pub(super) fn add_extensions(&mut self, count: usize) -> Result<(), Invalid> {
        self.extensions += count;
        limit(self.extensions, "extensions together with its imports", EXTENSIONS_MAX)
    }

    /// Counts the tokens of a source text, and limits its nesting.
    pub(super) fn add_text(&mut self, text: &str) -> Result<(), Invalid> {
        let mut depth = 0_usize;
        let mut dots = 0;
        let mut rest = text.trim_ascii_start().as_bytes();
        while !rest.is_empty() {
            let (token, after) = rest.split_at(token_length(rest));
            rest = after.trim_ascii_start();
            match token {
                [b'#', ..] | [b'/', b'/' | b'*', ..] => continue,
                b"{" | b"[" | b"<" => (depth, dots) = (depth + 1, 0),
                b"}" | b"]" | b">" => (depth, dots) = (depth.saturating_sub(1), 0),
                b"=" | b";" | b"," | b":" => dots = 0,
                [b'"' | b'\'', ..] => {}
                word => dots += word.iter().filter(|byte| **byte == b'.').count(),
            }
            limit(depth, "levels of nesting", DEPTH_MAX)?;
            limit(dots, "parts in a name", NAME_PARTS_MAX)?;
            self.add_tokens(1)?;
        }
        Ok(())
    }
}

/// Returns the length of the comment, string, dotted word or symbol with which `text` begins.
fn token_length(text: &[u8]) -> usize {
    let length = match text {
        [b'#', ..] | [b'/', b'/', ..] => text.iter().position(|byte| *byte == b'\n'),
        [b'/', b'*', rest @ ..] => rest.windows(2).position(|pair| pair == b"*/").map(|at| at + 4),
        [quote @ (b'"' | b'\''), rest @ ..] => closing_quote(rest, *quote).map(|at| at + 2),
        _ => text.iter().position(|byte| !byte.is_ascii_alphanumeric() && !b"_.".contains(byte)),
    };
    length.unwrap_or(text.len()).max(1)
}

fn closing_quote(text: &[u8], quote: u8) -> Option<usize> {
    let mut is_escaped = false;
    text.iter().position(|&byte| {
        let is_end = byte == b'\n' || (byte == quote && !is_escaped);
        is_escaped = byte == b'\\' && !is_escaped;
        is_end
    })
}

/// Fails if a schema has more than `max` of these things.
pub(super) fn limit(count: usize, things: &str, max: usize) -> Result<(), Invalid> {
    if count > max {
        return Err(Invalid::TooLarge(format!(
            "a Protobuf schema may have at most {max} {things}. Simplify it"
        )));
    }
    Ok(())
}
