//! Reads `.properties` files as Java does.
//!
//! Users reuse files written for Java, so the full grammar is supported: comments with `#` and `!`,
//! keys that end at the first `=`, `:` or blank, escapes with a backslash, and continued lines.
//! There are two differences from Java. First, files are read as UTF-8, which is what editors
//! write. Only a file that is not valid UTF-8 is read as ISO-8859-1, the encoding that Java uses.
//! Second, a single backslash at the end of the file is ignored, whereas Java reads it as an empty
//! key.
//!
//! Use [`parse`] for line numbers, and [`Properties`] to look up keys.

mod providers;
#[cfg(test)]
mod round_trip;
mod values;

pub use providers::{ProviderError, Providers, Variable};
pub use values::Properties;

/// A key with its value, and the line on which it begins.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Property {
    /// The unescaped key.
    pub key: String,
    /// The unescaped value, including trailing blanks.
    pub value: String,
    /// The number of its first line, counted from 1.
    pub line: usize,
}

/// A line with an invalid escape.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: \\u must be followed by four hexadecimal digits")]
pub struct MalformedEscape {
    /// The number of its first line, counted from 1.
    pub line: usize,
}

/// Decodes a file, and removes the byte-order mark that some editors write.
pub fn decode(bytes: &[u8]) -> String {
    let bytes = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes);
    match std::str::from_utf8(bytes) {
        Ok(text) => text.to_owned(),
        Err(_) => bytes.iter().map(|byte| char::from(*byte)).collect(),
    }
}

/// Parses a whole file. A repeated key is returned each time; the last one wins.
pub fn parse(text: &str) -> Result<Vec<Property>, MalformedEscape> {
    // Some editors begin a file with a byte-order mark.
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    logical_lines(text).map(|(line, text)| property(line, &text)).collect()
}

/// Joins continued lines, and skips comments and blank lines.
fn logical_lines(text: &str) -> impl Iterator<Item = (usize, String)> {
    let mut lines = natural_lines(text).enumerate().peekable();
    std::iter::from_fn(move || {
        let mut begin = 0;
        let mut joined = String::new();
        while let Some((at, line)) = lines.next() {
            let line = line.trim_start_matches(is_blank);
            // Skip comments until the logical line has content, even if the previous line was only
            // a backslash.
            if joined.is_empty() {
                if line.is_empty() || line.starts_with(['#', '!']) {
                    continue;
                }
                begin = at + 1;
            }
            joined.push_str(line);
            if !is_continued(&joined) {
                return Some((begin, joined));
            }
            joined.pop();
            if lines.peek().is_none() && !joined.is_empty() {
                return Some((begin, joined));
            }
        }
        None
    })
}

/// Splits the text at `\n`, `\r\n` or `\r`.
fn natural_lines(text: &str) -> impl Iterator<Item = &str> {
    text.split('\n').flat_map(|line| line.strip_suffix('\r').unwrap_or(line).split('\r'))
}

/// Returns whether the line ends with an odd number of backslashes. An even number consists only of
/// escaped backslashes.
fn is_continued(line: &str) -> bool {
    line.bytes().rev().take_while(|byte| *byte == b'\\').count() % 2 == 1
}

fn is_blank(c: char) -> bool {
    matches!(c, ' ' | '\t' | '\u{c}')
}

fn property(line: usize, text: &str) -> Result<Property, MalformedEscape> {
    let end = key_length(text);
    let (key, rest) = text.split_at(end);
    let rest = rest.trim_start_matches(is_blank);
    let value = rest.strip_prefix(['=', ':']).unwrap_or(rest).trim_start_matches(is_blank);
    let unescaped = |text| unescape(text).ok_or(MalformedEscape { line });
    Ok(Property { key: unescaped(key)?, value: unescaped(value)?, line })
}

/// Returns the length of the key in bytes.
fn key_length(text: &str) -> usize {
    let mut escaped = false;
    for (at, c) in text.char_indices() {
        if !escaped && (matches!(c, '=' | ':') || is_blank(c)) {
            return at;
        }
        escaped = c == '\\' && !escaped;
    }
    text.len()
}

/// Unescapes a string. Returns `None` if `\u` is not followed by four hexadecimal digits.
fn unescape(text: &str) -> Option<String> {
    let mut units: Vec<u16> = Vec::with_capacity(text.len());
    let push = |c: char, units: &mut Vec<u16>| units.extend_from_slice(c.encode_utf16(&mut [0; 2]));
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        if c != '\\' {
            push(c, &mut units);
            continue;
        }
        match chars.next() {
            Some('t') => push('\t', &mut units),
            Some('n') => push('\n', &mut units),
            Some('r') => push('\r', &mut units),
            Some('f') => push('\u{c}', &mut units),
            Some('u') => units.push(code_unit(chars.by_ref().take(4))?),
            Some(other) => push(other, &mut units),
            None => {}
        }
    }
    Some(String::from_utf16_lossy(&units))
}

fn code_unit(digits: impl Iterator<Item = char>) -> Option<u16> {
    let digits: Vec<u32> = digits.map(|c| c.to_digit(16)).collect::<Option<_>>()?;
    let unit = digits.iter().fold(0, |unit, digit| unit * 16 + digit);
    (digits.len() == 4).then(|| u16::try_from(unit).ok()).flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pairs(text: &str) -> Vec<(String, String)> {
        let properties = parse(text).expect("well formed");
        properties.into_iter().map(|property| (property.key, property.value)).collect()
    }

    fn pair(text: &str) -> (String, String) {
        let mut all = pairs(text);
        assert_eq!(all.len(), 1, "{text:?}");
        all.remove(0)
    }

    #[test]
    fn a_key_ends_at_the_first_separator_that_is_not_escaped() {
        for text in ["a=b", "a:b", "a b", "a = b", "  a\t:  b", "a\u{c}b"] {
            assert_eq!(pair(text), ("a".into(), "b".into()), "{text:?}");
        }
        assert_eq!(pair("a==b"), ("a".into(), "=b".into()));
        assert_eq!(pair("a\\=b\\:c\\ d=e"), ("a=b:c d".into(), "e".into()));
        assert_eq!(pair("listeners=A://:9092"), ("listeners".into(), "A://:9092".into()));
        assert_eq!(pair("alone"), ("alone".into(), String::new()));
    }

    #[test]
    fn a_byte_order_mark_is_ignored() {
        assert_eq!(pair("\u{feff}a=b"), ("a".into(), "b".into()));
        assert_eq!(pair("\u{feff}# x\na=b"), ("a".into(), "b".into()));
    }

    #[test]
    fn blanks_at_the_end_of_a_value_are_kept() {
        assert_eq!(pair("a=b "), ("a".into(), "b ".into()));
    }

    #[test]
    fn comments_and_blank_lines_are_ignored() {
        assert_eq!(pairs("# x=y\n\n   ! z\n \t\n"), []);
        assert_eq!(pair("a=b # not a comment"), ("a".into(), "b # not a comment".into()));
    }

    #[test]
    fn an_odd_number_of_backslashes_continues_a_line() {
        assert_eq!(pair("a=b,\\\n   c"), ("a".into(), "b,c".into()));
        assert_eq!(pair("a=b\\\r\n\tc"), ("a".into(), "bc".into()));
        assert_eq!(pairs("a=b\\\\\nc=d").len(), 2);
        assert_eq!(pair("a=b\\\n#c"), ("a".into(), "b#c".into()));
        assert_eq!(pair("a=b\\"), ("a".into(), "b".into()));
        assert_eq!(pairs("a=b\\\n\nc=d").len(), 2);
    }

    #[test]
    fn a_comment_may_follow_a_line_with_only_a_backslash() {
        assert_eq!(pair("\\\n#x\na=b"), ("a".into(), "b".into()));
        assert_eq!(pair("\\\n\n  a=b"), ("a".into(), "b".into()));
        assert_eq!(pairs("\\\n"), []);
    }

    #[test]
    fn escapes_are_decoded() {
        assert_eq!(pair(r"a=\t\n\q\\x"), ("a".into(), "\t\nq\\x".into()));
        assert_eq!(pair(r"a=\u00e9\uD83D\uDE00"), ("a".into(), "é😀".into()));
        assert_eq!(parse("x=1\na=\\u12g4"), Err(MalformedEscape { line: 2 }));
        assert_eq!(parse("a=\\u12"), Err(MalformedEscape { line: 1 }));
    }

    #[test]
    fn each_property_records_its_first_line_number() {
        let properties = parse("# one\na=\\\nb\n\nc=d").expect("well formed");
        assert_eq!(properties.iter().map(|property| property.line).collect::<Vec<_>>(), [2, 5]);
    }

    #[test]
    fn invalid_utf_8_is_decoded_as_latin_1() {
        assert_eq!(decode("é".as_bytes()), "é");
        assert_eq!(decode(&[b'a', 0xe9]), "aé");
    }
}
