//! JSON as text: its size, and the forms in which a registry stores it.

use serde_json::Value;

use crate::model::Invalid;

/// The maximum length of a name or a path in a message, in bytes.
const EXCERPT_BYTES_MAX: usize = 1000;

/// Parses a document. `serde_json` refuses more than 127 levels, which bounds each recursion over
/// it.
pub(super) fn parse(text: &str, name: &str) -> Result<Value, Invalid> {
    serde_json::from_str(text).map_err(|error| {
        if error.to_string().starts_with("recursion limit") {
            Invalid::TooLarge(format!(
                "{name} has more than 127 levels. Move its inner parts to definitions"
            ))
        } else {
            Invalid::Malformed(format!("{name} is not JSON: {error}"))
        }
    })
}

/// Returns an upper bound of the number of values in a text, without parsing it.
pub(super) fn count_values(text: &[u8]) -> usize {
    1 + outside_strings(text).filter(|(_, byte)| matches!(byte, b',' | b'[' | b'{')).count()
}

/// Returns a valid JSON text without its spaces, and the same with sorted keys.
///
/// Numbers keep their digits, which a float would round: an index stands for each one meanwhile.
pub(super) fn stored_and_normalized(text: &str) -> Result<(String, String), Invalid> {
    let mut numbers = Vec::new();
    let indexed = replace_numbers(text, |number| {
        numbers.push(number);
        (numbers.len() - 1).to_string()
    });
    let write = |document: &Value| {
        replace_numbers(&document.to_string(), |index| {
            numbers[index.parse::<usize>().expect("each number is an index")].to_owned()
        })
    };
    let mut document = parse(&indexed, "the schema")?;
    let stored = write(&document);
    document.sort_all_objects();
    Ok((stored, write(&document)))
}

/// Returns the start of a text that may be too long for a message.
pub(super) fn excerpt(text: &str) -> &str {
    &text[..text.floor_char_boundary(EXCERPT_BYTES_MAX)]
}

fn replace_numbers<'a>(text: &'a str, mut replace: impl FnMut(&'a str) -> String) -> String {
    let mut replaced = String::with_capacity(text.len());
    let mut copied = 0;
    for (start, byte) in outside_strings(text.as_bytes()) {
        if start >= copied && matches!(byte, b'-' | b'0'..=b'9') {
            let length =
                text[start..].bytes().take_while(|byte| b"0123456789+-.eE".contains(byte)).count();
            replaced.push_str(&text[copied..start]);
            copied = start + length;
            replaced.push_str(&replace(&text[start..copied]));
        }
    }
    replaced + &text[copied..]
}

/// Returns the bytes that are not in a string, with their positions.
fn outside_strings(text: &[u8]) -> impl Iterator<Item = (usize, u8)> {
    let mut is_in_string = false;
    let mut is_escaped = false;
    text.iter().copied().enumerate().filter(move |&(_, byte)| {
        if byte == b'"' && !is_escaped {
            is_in_string = !is_in_string;
        }
        is_escaped = byte == b'\\' && !is_escaped;
        !is_in_string
    })
}
