//! The text of a JSON value, which is read in place.
//!
//! The reader follows quotes and brackets, and validates nothing else. It finds the fields before
//! the damage in a truncated document, and returns numbers as they were written.

use std::borrow::Cow;

use memchr::{memchr, memchr2};

/// The depth of the deepest field that can be found. Each level reads its part of the text again.
const DEPTH_MAX: usize = 16;
/// The length of the longest path that [`Json::for_each_field`] visits.
const PATH_BYTES_MAX: usize = 256;

/// The text of one value.
#[derive(Clone, Copy, Debug)]
pub(super) struct Json<'a>(&'a [u8]);

impl<'a> Json<'a> {
    /// Returns `None` unless the bytes begin like an object or an array.
    pub(super) fn document(bytes: &'a [u8]) -> Option<Self> {
        let text = bytes.trim_ascii_start();
        matches!(text.first(), Some(b'{' | b'[')).then_some(Self(text))
    }

    /// Calls `each` with the value of a field, or with each element if it is an array. Returns
    /// whether the field exists.
    ///
    /// A dot in the path either separates two names, or belongs to one, as in the events of many
    /// loggers. Case does not matter. The first field with the path counts, so the rest of the
    /// text is not read.
    pub(super) fn for_each_value(self, path: &str, each: &mut dyn FnMut(Self)) -> bool {
        self.for_each_value_within(path.as_bytes(), DEPTH_MAX, each)
    }

    /// Calls `each` with the path and the value of the fields at all depths.
    pub(super) fn for_each_field(self, each: &mut dyn FnMut(&[u8], Self)) {
        self.for_each_field_within(&mut Vec::new(), DEPTH_MAX, each);
    }

    /// Calls `each` with the elements of an array, or else with this value.
    pub(super) fn for_each_element(self, each: &mut dyn FnMut(Self)) {
        if self.is_array() {
            for item in self.items() {
                each(item);
            }
        } else {
            each(self);
        }
    }

    /// `path` is that of this value, with a dot after it unless it is empty.
    fn for_each_field_within(
        self,
        path: &mut Vec<u8>,
        depth: usize,
        each: &mut dyn FnMut(&[u8], Self),
    ) {
        let Some(depth) = depth.checked_sub(1) else { return };
        if self.is_array() {
            for item in self.flattened() {
                item.for_each_field_within(path, depth, each);
            }
            return;
        }
        let parent_length = path.len();
        let mut items = self.items();
        while let Some(name) = items.next() {
            let rest = Self(items.rest());
            let value = items.next();
            let name = name.text();
            if parent_length + name.len() <= PATH_BYTES_MAX {
                path.extend_from_slice(&name);
                if let Some(value) = value {
                    each(path, value);
                }
                path.push(b'.');
                // A value that is truncated still has its first fields.
                value.unwrap_or(rest).for_each_field_within(path, depth, each);
                path.truncate(parent_length);
            }
            if value.is_none() {
                break;
            }
        }
    }

    /// Returns whether the field exists. The text may go on after this value.
    fn for_each_value_within(self, path: &[u8], depth: usize, each: &mut dyn FnMut(Self)) -> bool {
        let Some(depth) = depth.checked_sub(1) else { return false };
        if self.is_array() {
            return self
                .flattened()
                .filter(|item| item.for_each_value_within(path, depth, each))
                .count()
                > 0;
        }
        let mut items = self.items();
        while let Some(name) = items.next() {
            let name = name.text();
            let inner = path
                .split_at_checked(name.len())
                .and_then(|(start, inner)| start.eq_ignore_ascii_case(&name).then_some(inner));
            // Entering a value needs no search for its end.
            if let Some([b'.', inner @ ..]) = inner
                && Self(items.rest()).for_each_value_within(inner, depth, each)
            {
                return true;
            }
            let Some(value) = items.next() else { break };
            if inner.is_some_and(<[u8]>::is_empty) {
                value.for_each_element(each);
                return true;
            }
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

    pub(super) fn is_object(self) -> bool {
        self.0.starts_with(b"{")
    }

    pub(super) fn has_escapes(self) -> bool {
        memchr(b'\\', self.0).is_some()
    }

    fn is_array(self) -> bool {
        self.0.starts_with(b"[")
    }

    /// Returns the elements of an array, with those of inner arrays in their place. It reads the
    /// text once, however deep they are.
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

    fn items(self) -> Items<'a> {
        match self.0 {
            [b'{' | b'[', content @ ..] => Items(content),
            _ => Items(&[]),
        }
    }
}

/// The elements of an array, or the alternating names and values of an object.
struct Items<'a>(&'a [u8]);

impl<'a> Items<'a> {
    /// Returns the text from the next item on.
    fn rest(&self) -> &'a [u8] {
        &self.0[self.0.iter().take_while(|byte| is_separator(**byte)).count()..]
    }
}

impl<'a> Iterator for Items<'a> {
    type Item = Json<'a>;

    fn next(&mut self) -> Option<Json<'a>> {
        self.0 = self.rest();
        self.0.split_off(..value_len(self.0)?).map(Json)
    }
}

fn is_separator(byte: u8) -> bool {
    matches!(byte, b',' | b':') || byte.is_ascii_whitespace()
}

/// Returns the length of the value with which the text begins; `None` if it has no value, or an
/// incomplete one that is not a string.
fn value_len(text: &[u8]) -> Option<usize> {
    match text.first()? {
        b'"' => string_len(text).or(Some(text.len())),
        b'{' | b'[' => container_len(text),
        b'}' | b']' => None,
        _ => text.iter().position(|byte| is_separator(*byte) || matches!(byte, b'}' | b']')),
    }
}

fn string_len(text: &[u8]) -> Option<usize> {
    let mut at = 1;
    loop {
        at += quote_or_backslash(text.get(at..)?)?;
        if text[at] == b'"' {
            return Some(at + 1);
        }
        at += 2;
    }
}

/// Returns the position of the first `"` or `\`. Most strings end too early for a call of `memchr2`
/// to be faster, so it first tests two words (Warren, "Hacker's Delight", 6-1).
#[inline]
fn quote_or_backslash(text: &[u8]) -> Option<usize> {
    const ONES: u64 = u64::MAX / 0xff;
    for (index, word) in text.as_chunks().0.iter().take(2).enumerate() {
        let equal = |byte: u8| {
            let difference = u64::from_le_bytes(*word) ^ (ONES * u64::from(byte));
            difference.wrapping_sub(ONES) & !difference & (ONES << 7)
        };
        let found = equal(b'"') | equal(b'\\');
        if found != 0 {
            return Some(index * 8 + found.trailing_zeros() as usize / 8);
        }
    }
    memchr2(b'"', b'\\', text)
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
