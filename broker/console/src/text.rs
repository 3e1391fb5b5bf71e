//! Formats bytes and JSON as text of a limited length.

use std::fmt::Write;

use serde::de::IgnoredAny;

pub(crate) fn as_text(data: &[u8]) -> Option<&str> {
    let is_binary = |c: char| c.is_control() && !matches!(c, '\n' | '\r' | '\t' | '\u{1b}');
    str::from_utf8(data).ok().filter(|text| !text.contains(is_binary))
}

/// Returns the beginning of text as it is, and that of binary data as hexadecimal digits.
pub(crate) fn readable(data: &[u8], chars_max: usize) -> String {
    if let Some(text) = as_text(data) {
        return truncate(text, chars_max);
    }
    let shown = chars_max / 16;
    let digits: String = data.iter().take(shown).map(|byte| format!("{byte:02x}")).collect();
    format!("0x{digits}{}", if data.len() > shown { "…" } else { "" })
}

pub(crate) fn truncate(text: &str, chars_max: usize) -> String {
    match text.char_indices().nth(chars_max) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// Formats data like `xxd`. Stops once the text is longer than `chars_max`.
pub(crate) fn hex_dump(data: &[u8], chars_max: usize) -> String {
    let mut text = String::new();
    for (line, bytes) in data.chunks(16).enumerate().take(chars_max / 50) {
        let digits: Vec<String> = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        let printable = |byte: &u8| if byte.is_ascii_graphic() { char::from(*byte) } else { '.' };
        let ascii: String = bytes.iter().map(printable).collect();
        let _ = writeln!(text, "{:04x}  {:47}  {ascii}", line * 16, digits.join(" "));
    }
    text
}

/// Like [`indent`], but fails if the data is not JSON.
pub(crate) fn indented(data: &[u8], chars_max: usize) -> serde_json::Result<String> {
    serde_json::from_slice::<IgnoredAny>(data)?;
    Ok(indent(&String::from_utf8_lossy(data), chars_max))
}

/// Indents valid JSON, and stops once the text is longer than `chars_max`. It copies the text
/// instead of parsing it, because a parser would round large numbers and drop repeated keys.
pub(crate) fn indent(json: &str, chars_max: usize) -> String {
    let mut text = String::new();
    let mut depth = 0;
    let mut is_quoted = false;
    let mut is_escaped = false;
    let mut last = ' ';
    for c in json.chars() {
        if text.len() > chars_max * 4 {
            break;
        }
        if is_quoted {
            is_quoted = is_escaped || c != '"';
            is_escaped = !is_escaped && c == '\\';
            text.push(c);
            continue;
        }
        if c.is_whitespace() {
            continue;
        }
        let has_opened = matches!(last, '{' | '[');
        let closes = matches!(c, '}' | ']');
        depth = depth + usize::from(has_opened) - usize::from(closes);
        if last == ',' || has_opened != closes {
            let _ = write!(text, "\n{:1$}", "", depth.min(64) * 2);
        }
        text.push(c);
        if c == ':' {
            text.push(' ');
        }
        is_quoted = c == '"';
        last = c;
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_shown_as_text_and_other_bytes_in_hexadecimal() {
        assert_eq!(readable("größer\n".as_bytes(), 64), "größer\n");
        assert_eq!(readable(&[0, 255], 64), "0x00ff");
        assert_eq!(readable(&[0x80; 5], 64), "0x80808080…");
        assert_eq!(truncate("äää", 2), "ää…");
    }

    #[test]
    fn indentation_changes_only_the_white_space_between_tokens() {
        let json = r#"{"a" :[1e400, {}],"a":"\\\"{, "}"#;
        let indented = "{\n  \"a\": [\n    1e400,\n    {}\n  ],\n  \"a\": \"\\\\\\\"{, \"\n}";
        assert_eq!(indent(json, 100), indented);
    }
}
