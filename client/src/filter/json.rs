//! The text of a JSON value, which is read in place.
//!
//! The reader follows quotes and brackets, and validates nothing else. It finds the fields before the damage in a truncated document,
//! and returns numbers as they were written.

use std::borrow::Cow;

use memchr::{memchr, memchr2};

/// The depth of the deepest field that can be found. Each level reads its part of the text again.
const DEPTH_MAX: usize = 16;

/// The text of one value.
#[derive(Clone, Copy, Debug)]
pub(super) struct Json<'a>(&'a [u8]);

impl<'a> Json<'a> {
    /// Returns `None` unless the bytes begin like an object or an array.
    pub(super) fn document(bytes: &'a [u8]) -> Option<Self> {
        let text = bytes.trim_ascii_start();
        matches!(text.first(), Some(b'{' | b'[')).then_some(Self(text))
    }

    /// Calls `each` with the value of a field, or with each element if it is an array.
    ///
    /// A dot in the path either separates two names, or belongs to one, as in the events of many loggers.
    pub(super) fn visit(self, path: &str, each: &mut dyn FnMut(Self)) {
        self.visit_within(path.as_bytes(), DEPTH_MAX, each);
    }

    /// Returns whether the field exists.
    fn visit_within(self, path: &[u8], depth: usize, each: &mut dyn FnMut(Self)) -> bool {
        let Some(depth) = depth.checked_sub(1) else { return false };
        if self.is_array() {
            return self.flattened().filter(|item| item.visit_within(path, depth, each)).count()
                > 0;
        }
        let mut items = self.items();
        while let Some((name, value)) = items.next().zip(items.next()) {
            match path.strip_prefix(&*name.text()) {
                Some([]) if value.is_array() => value.items().for_each(&mut *each),
                Some([]) => each(value),
                Some([b'.', rest @ ..]) if value.visit_within(rest, depth, each) => {}
                _ => continue,
            }
            return true;
        }
        false
    }

    /// Returns the content of a string without its escapes, and any other value as it was written.
    pub(super) fn text(self) -> Cow<'a, [u8]> {
        match self.0 {
            [b'"', content @ .., b'"'] if content.contains(&b'\\') => {
                let decoded = serde_json::from_slice::<String>(self.0);
                decoded.map_or(content.into(), |text| text.into_bytes().into())
            }
            [b'"', content @ .., b'"'] => content.into(),
            other => other.into(),
        }
    }

    /// Returns the names and strings at any depth.
    pub(super) fn strings(self) -> impl Iterator<Item = Self> {
        let mut rest = self.0;
        std::iter::from_fn(move || {
            rest = &rest[memchr(b'"', rest)?..];
            rest.split_off(..string_len(rest)?).map(Self)
        })
    }

    pub(super) fn is_string(self) -> bool {
        self.0.starts_with(b"\"")
    }

    fn is_array(self) -> bool {
        self.0.starts_with(b"[")
    }

    /// Returns the elements of an array, with those of inner arrays in their place. It reads the text once, however deep they are.
    fn flattened(self) -> impl Iterator<Item = Self> {
        let mut rest = self.0;
        let mut depth = 0_usize;
        std::iter::from_fn(move || {
            loop {
                match *rest.first()? {
                    b'[' => depth += 1,
                    b']' if depth == 1 => return None,
                    b']' => depth -= 1,
                    byte if is_separator(byte) => {}
                    _ => return rest.split_off(..value_len(rest)?).map(Self),
                }
                rest = &rest[1..];
            }
        })
    }

    /// Returns the elements of an array, or the names and values of an object in turn.
    fn items(self) -> impl Iterator<Item = Self> {
        let mut rest = match self.0 {
            [b'{' | b'[', content @ ..] => content,
            _ => &[],
        };
        std::iter::from_fn(move || {
            rest = &rest[rest.iter().position(|byte| !is_separator(*byte))?..];
            rest.split_off(..value_len(rest)?).map(Self)
        })
    }
}

fn is_separator(byte: u8) -> bool {
    matches!(byte, b',' | b':') || byte.is_ascii_whitespace()
}

/// Returns the length of the value with which the text begins; `None` if it has no value, or an incomplete one.
fn value_len(text: &[u8]) -> Option<usize> {
    match text.first()? {
        b'"' => string_len(text),
        b'{' | b'[' => container_len(text),
        b'}' | b']' => None,
        _ => text.iter().position(|byte| is_separator(*byte) || matches!(byte, b'}' | b']')),
    }
}

fn string_len(text: &[u8]) -> Option<usize> {
    let mut at = 1;
    loop {
        at += memchr2(b'"', b'\\', text.get(at..)?)?;
        if text[at] == b'"' {
            return Some(at + 1);
        }
        at += 2;
    }
}

fn container_len(text: &[u8]) -> Option<usize> {
    let mut depth = 1_usize;
    let mut at = 1;
    while depth > 0 {
        match text.get(at)? {
            b'"' => at += string_len(&text[at..])? - 1,
            b'{' | b'[' => depth += 1,
            b'}' | b']' => depth -= 1,
            _ => {}
        }
        at += 1;
    }
    Some(at)
}
