//! JAAS: the format in which Java configures the credentials of a login.
//!
//! `org.apache.kafka.common.security.plain.PlainLoginModule required username="ada" password="secret";`

use std::collections::BTreeMap;
use std::fmt;

/// An invalid JAAS line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadJaas {
    /// The semicolon at the end is missing.
    #[error("it does not end with a semicolon")]
    MissingSemicolon,
    /// The login module or the flag after it is missing.
    #[error("it does not begin with a login module and `required`")]
    MissingModule,
    /// An option has no quoted value.
    #[error("one of its options is not name=\"value\"")]
    MissingValue,
}

/// A JAAS line.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Jaas {
    /// The class name of the login module.
    pub module: String,
    /// The options of the login module.
    pub options: BTreeMap<String, String>,
}

impl fmt::Debug for Jaas {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Jaas").field("module", &self.module).finish_non_exhaustive()
    }
}

impl Jaas {
    /// Parses a line.
    pub fn parse(line: &str) -> Result<Self, BadJaas> {
        let mut rest = line.trim();
        let module = word(&mut rest);
        let flag = word(&mut rest).to_ascii_lowercase();
        let flags = ["required", "requisite", "sufficient", "optional"];
        if module.is_empty() || !flags.contains(&flag.as_str()) {
            return Err(BadJaas::MissingModule);
        }
        let mut options = BTreeMap::new();
        loop {
            rest = skip_blanks(rest);
            if rest.starts_with(';') {
                return Ok(Self { module, options });
            }
            if rest.is_empty() {
                return Err(BadJaas::MissingSemicolon);
            }
            let name = word(&mut rest);
            rest = skip_blanks(skip_blanks(rest).strip_prefix('=').ok_or(BadJaas::MissingValue)?);
            let value = match rest.chars().next() {
                Some(quote @ ('"' | '\'')) => {
                    rest = &rest[1..];
                    quoted_text(&mut rest, quote).ok_or(BadJaas::MissingValue)?
                }
                _ => word(&mut rest),
            };
            options.insert(name, value);
        }
    }

    /// Returns the line that [`Jaas::parse`] reads as this value. It reveals the passwords.
    pub fn to_line(&self) -> String {
        let option = |(name, value): (&String, &String)| {
            format!(" {name}=\"{}\"", value.replace('\\', "\\\\").replace('"', "\\\""))
        };
        let options: Vec<String> = self.options.iter().map(option).collect();
        format!("{} required{};", self.module, options.concat())
    }

    /// Returns the value of an option.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.options.get(name).map(String::as_str)
    }
}

/// Returns the text after the blanks and comments at its start.
fn skip_blanks(mut text: &str) -> &str {
    loop {
        text = text.trim_start();
        let comment = if let Some(comment) = text.strip_prefix("/*") {
            comment.split_once("*/")
        } else if let Some(comment) = text.strip_prefix("//") {
            comment.split_once(['\n', '\r'])
        } else {
            return text;
        };
        text = comment.map_or("", |(_, after)| after);
    }
}

/// Reads up to the next blank, comment, `=` or `;`.
fn word(rest: &mut &str) -> String {
    let text = skip_blanks(rest);
    let end = text.find(|c: char| c.is_whitespace() || matches!(c, '=' | ';'));
    let word = &text[..end.unwrap_or(text.len())];
    // The slashes of a URL without quotation marks are no comment.
    let comment = [word.find("/*"), word.find("//").filter(|_| !word.contains("://"))];
    let end = comment.into_iter().flatten().min().or(end);
    let (word, after) = text.split_at(end.unwrap_or(text.len()));
    *rest = after;
    word.to_owned()
}

/// Reads up to the next quotation mark that is not escaped.
fn quoted_text(rest: &mut &str, quote: char) -> Option<String> {
    let mut text = String::new();
    loop {
        let (plain, after) = rest.split_at(rest.find([quote, '\\'])?);
        text.push_str(plain);
        *rest = &after[1..];
        if after.starts_with(quote) {
            return Some(text);
        }
        text.push(escaped(rest)?);
    }
}

/// Reads the part of an escape sequence after the backslash, by the rules of Java's
/// `StreamTokenizer`.
fn escaped(rest: &mut &str) -> Option<char> {
    let first = rest.chars().next()?;
    let longest = if first <= '3' { 3 } else { 2 };
    let digits = rest.chars().take(longest).take_while(|c| c.is_digit(8)).count();
    let (sequence, after) = rest.split_at(digits.max(first.len_utf8()));
    *rest = after;
    Some(match first {
        '0'..='7' => char::from(u8::from_str_radix(sequence, 8).ok()?),
        'a' => '\x07',
        'b' => '\x08',
        'f' => '\x0c',
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'v' => '\x0b',
        other => other,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_may_be_quoted_and_span_several_lines() {
        let line = "x.PlainLoginModule required\n username=\"a d\\\"a\"\tpassword=plain user_bob=\"b;=\" ;";
        let jaas = Jaas::parse(line).expect("a good line");
        assert_eq!(jaas.module, "x.PlainLoginModule");
        let options = [("username", "a d\"a"), ("password", "plain"), ("user_bob", "b;=")];
        for (name, value) in options.iter() {
            assert_eq!(jaas.get(name), Some(*value));
        }
    }

    #[test]
    fn single_quotation_marks_and_blanks_are_not_part_of_a_password() {
        let jaas = Jaas::parse(r#"x.Module required user_ada = 'h "ers' user_bob= "h'is";"#);
        let jaas = jaas.expect("a good line");
        assert_eq!(jaas.get("user_ada"), Some("h \"ers"));
        assert_eq!(jaas.get("user_bob"), Some("h'is"));
    }

    #[test]
    fn comments_are_skipped_except_in_quoted_text() {
        let line = "/* a */ x.Module/**/required // user_old=\"b\";\n /* user_eve=\"c\"; */ \
                    user_ada /* d */ = /* e */ \"/* f */ //\" user_bob=his// g\n; // h";
        let plain = r#"x.Module required user_ada="/* f */ //" user_bob="his";"#;
        assert_eq!(Jaas::parse(line).expect("a good line").to_line(), plain);
        assert_eq!(Jaas::parse("x.Module required /* ;"), Err(BadJaas::MissingSemicolon));
    }

    #[test]
    fn escape_sequences_mean_the_same_as_in_java() {
        let jaas = Jaas::parse(r#"x.Module required password="\t\1011\477\\n\"\é";"#);
        let jaas = jaas.expect("a good line");
        assert_eq!(jaas.get("password"), Some("\tA1'7\\n\"é"));
        assert_eq!(Jaas::parse(&jaas.to_line()), Ok(jaas));
    }

    #[test]
    fn an_invalid_line_says_what_is_missing() {
        let table = [
            ("", BadJaas::MissingModule),
            ("x.Module username=\"a\";", BadJaas::MissingModule),
            ("x.Module required username=\"a\"", BadJaas::MissingSemicolon),
            ("x.Module required username;", BadJaas::MissingValue),
            ("x.Module required username=\"a;", BadJaas::MissingValue),
        ];
        for (line, expected) in table {
            assert_eq!(Jaas::parse(line), Err(expected), "{line}");
        }
    }
}
