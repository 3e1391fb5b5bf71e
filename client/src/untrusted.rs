//! Names that clients choose, made safe for terminals and shells.
//!
//! A group id, a client id or a user name can be any text. A terminal would obey its control
//! characters, and a shell would run it.

use std::fmt::Display;

/// Returns the text with its control characters escaped as in JSON, such as `\u001b`.
pub fn printable(text: impl Display) -> String {
    escape(&text.to_string(), is_control)
}

/// Like [`printable`], but keeps line feeds and tabs.
pub fn printable_lines(text: impl Display) -> String {
    escape(&text.to_string(), |c| is_control(c) && !matches!(c, '\n' | '\t'))
}

/// Returns JSON text with the same meaning, but without the control characters that JSON allows in
/// strings. Outside strings, the text must have no others than line feeds and tabs.
pub fn printable_json(json: String) -> String {
    // Most text is ASCII, and skips the slow path.
    if json.bytes().all(|byte| byte < 0x7f) { json } else { printable_lines(json) }
}

/// Returns whether a character controls the terminal, or reverses the direction of the text around
/// it.
fn is_control(c: char) -> bool {
    c.is_control() || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

fn escape(text: &str, is_unsafe: fn(char) -> bool) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        if is_unsafe(c) {
            escaped += &format!("\\u{:04x}", u32::from(c));
        } else {
            escaped.push(c)
        }
    }
    escaped
}

/// Returns whether no character of the word means anything to a shell.
pub fn is_plain_word(word: &str) -> bool {
    let is_plain = |c: char| c.is_alphanumeric() || "-_./:,=@+%".contains(c);
    !word.is_empty() && word.chars().all(is_plain)
}

/// Returns the text as one word for sh, bash, zsh and fish, in quotes if it needs them.
pub fn shell_word(text: &str) -> String {
    if is_plain_word(text) {
        text.to_owned()
    } else {
        // Backslashes stand outside the quotes, because fish interprets them inside.
        let quoted = |part: &str| format!("'{}'", part.replace('\'', r"'\''"));
        Vec::from_iter(printable(text).split('\\').map(quoted)).join(r"\\")
    }
}

/// Returns a command line for a user to copy, whose `name` is read neither by the shell nor as an
/// option.
pub fn command_line(command: &str, name: &str, options: &str) -> String {
    let word = shell_word(name);
    let words = if name.starts_with('-') {
        [command, options, "--", &word]
    } else {
        [command, &word, options, ""]
    };
    Vec::from_iter(words.into_iter().filter(|word| !word.is_empty())).join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_of_both_ranges_are_escaped() {
        assert_eq!(printable("ä\x1b[2J\u{9b}\u{202e}\n"), r"ä\u001b[2J\u009b\u202e\u000a");
        assert_eq!(printable_lines("a\tb\r\n"), "a\tb\\u000d\n");
    }

    #[test]
    fn a_name_stays_one_argument() {
        let line = |name| command_line("lag", name, "--watch");
        assert_eq!(line("web-1"), "lag web-1 --watch");
        assert_eq!(line("-y"), "lag --watch -- -y");
        assert_eq!(line(r"$(x) \'"), r"lag '$(x) '\\''\''' --watch");
    }
}
