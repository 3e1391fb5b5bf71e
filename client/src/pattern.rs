//! Regular expressions in the syntax of RE2 or Java, as Kafka's users write them.
//!
//! In both syntaxes, `\Q…\E` quotes literal text, and `\w`, `\d`, `\s` and `\b` match only ASCII.
//! The regex crate differs, so patterns are translated first.
//!
//! Any client can send a pattern to a broker. The limits here keep its compilation to a few
//! milliseconds.

use regex::{Error, Regex, RegexBuilder};
use regex_syntax::ast::{self, Ast, ClassSetItem, Flag};

/// The maximum length of a pattern, in bytes.
const LENGTH_MAX: usize = 8 << 10;

/// The maximum size of a compiled pattern, and of its cache, in bytes. `.{1,249}` needs half of it.
const COMPILED_BYTES_MAX: usize = 512 << 10;

/// The maximum depth of the syntax tree.
const DEPTH_MAX: u32 = 50;

/// The maximum number of classes such as `\pL`. Each is expanded to hundreds of ranges before the
/// compiled size is known.
const UNICODE_CLASSES_MAX: usize = 16;

/// Compiles an expression that may match anywhere in a string. Fails if the expression exceeds a
/// limit.
pub fn anywhere(pattern: &str) -> Result<Regex, Error> {
    limited(&checked(pattern)?)
}

/// Compiles an expression that must match the whole text: `log` does not match `catalogue`. Fails
/// if the expression exceeds a limit.
pub fn whole(pattern: &str) -> Result<Regex, Error> {
    limited(&anchored(&checked(pattern)?))
}

/// Like [`whole`], but without the limits, for a pattern from this program's own user.
pub fn trusted(pattern: &str) -> Result<Regex, Error> {
    Regex::new(&anchored(&translated(pattern)))
}

fn anchored(pattern: &str) -> String {
    format!("^(?:{pattern})$")
}

fn limited(pattern: &str) -> Result<Regex, Error> {
    let mut builder = RegexBuilder::new(pattern);
    builder.size_limit(COMPILED_BYTES_MAX).dfa_size_limit(COMPILED_BYTES_MAX);
    builder.nest_limit(DEPTH_MAX).build()
}

/// Translates a pattern, and rejects it if compiling it would take too much work before the size
/// limit takes effect.
fn checked(pattern: &str) -> Result<String, Error> {
    if pattern.len() > LENGTH_MAX {
        return Err(Error::Syntax(format!("the pattern is longer than {LENGTH_MAX} bytes")));
    }
    let pattern = translated(pattern);
    let tree = ast::parse::Parser::new().parse(&pattern);
    let tree = tree.map_err(|error| Error::Syntax(error.to_string()))?;
    ast::visit(&tree, Classes::default()).map_err(Error::Syntax)?;
    Ok(pattern)
}

/// The character classes of a pattern.
#[derive(Default)]
struct Classes {
    unicode: usize,
    /// True if a class may contain a very large number of characters. Case folding visits each of
    /// them, up to a million.
    has_wide: bool,
    ignores_case: bool,
}

impl ast::Visitor for Classes {
    type Output = ();
    type Err = String;

    fn visit_pre(&mut self, node: &Ast) -> Result<(), String> {
        self.unicode += usize::from(matches!(node, Ast::ClassUnicode(_) | Ast::ClassPerl(_)));
        let flags = match node {
            Ast::Flags(set) => Some(&set.flags),
            Ast::Group(group) => group.flags(),
            _ => None,
        };
        self.ignores_case |=
            flags.is_some_and(|flags| flags.flag_state(Flag::CaseInsensitive) == Some(true));
        Ok(())
    }

    fn visit_class_set_item_pre(&mut self, item: &ClassSetItem) -> Result<(), String> {
        match item {
            ClassSetItem::Unicode(_) | ClassSetItem::Perl(_) => self.unicode += 1,
            ClassSetItem::Range(range) => self.has_wide |= !range.end.c.is_ascii(),
            ClassSetItem::Ascii(class) => self.has_wide |= class.negated,
            ClassSetItem::Bracketed(class) => self.has_wide |= class.negated,
            _ => {}
        }
        Ok(())
    }

    fn finish(self) -> Result<(), String> {
        if self.unicode > UNICODE_CLASSES_MAX {
            return Err(format!("the pattern has more than {UNICODE_CLASSES_MAX} Unicode classes"));
        }
        if self.ignores_case && (self.has_wide || self.unicode > 0) {
            return Err("(?i) cannot be combined with Unicode classes, ranges beyond ASCII, or a negation inside a class".into());
        }
        Ok(())
    }
}

/// Translates a pattern to the syntax of the regex crate.
fn translated(pattern: &str) -> String {
    let mut written = String::with_capacity(pattern.len());
    let mut rest = pattern;
    while let Some(at) = rest.find('\\') {
        let (before, escape) = rest.split_at(at);
        written.push_str(before);
        rest = match escape.strip_prefix(r"\Q") {
            Some(quoted) => {
                let (text, after) = quoted.split_once(r"\E").unwrap_or((quoted, ""));
                written.push_str(&regex::escape(text));
                after
            }
            None => {
                // Copy an escaped character, so that `\\Q` is not taken for a quote.
                let pair: usize = escape.chars().take(2).map(char::len_utf8).sum();
                written.push_str(in_ascii(&escape[..pair]));
                &escape[pair..]
            }
        };
    }
    written + rest
}

/// Returns the ASCII form of an escape sequence that the regex crate would apply to all of Unicode.
fn in_ascii(escape: &str) -> &str {
    match escape {
        r"\w" => "[[:word:]]",
        r"\W" => "[^[:word:]]",
        r"\d" => "[[:digit:]]",
        r"\D" => "[^[:digit:]]",
        r"\s" => "[[:space:]]",
        r"\S" => "[^[:space:]]",
        r"\b" => r"(?-u:\b)",
        r"\B" => r"(?-u:\B)",
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_text_matches_literally() {
        let matches = |pattern: &str, text: &str| whole(pattern).expect("legal").is_match(text);
        assert!(matches(r"\Qorders.\E.*", "orders.eu") && !matches(r"\Qorders.\E.*", "orders-eu"));
        assert!(matches(r"a\Q+b", "a+b"), "the closing \\E is optional");
        assert!(matches(r"\\Qa*", r"\Qaa"), "the backslash itself is escaped");
        assert!(matches(r"\d\Q\d\E", r"7\d"));
        assert!(whole("log").expect("legal").find("catalogue").is_none());
        assert!(anywhere("log").expect("legal").is_match("catalogue"));
        assert!(whole(r"a\").is_err() && whole(r"\E").is_err());
    }

    #[test]
    fn ordinary_patterns_are_accepted() {
        let names: Vec<String> = (0..100).map(|team| format!("team{team}.orders.eu")).collect();
        for (pattern, text) in [
            (r"\w{1,249}", "a_1"),
            (r"[\w.-]{1,249}", "a.b-c"),
            (r".{1,249}", "ü"),
            (r"(?i)LOGS\.[^.]+\W\w+\b", "logs.a-b"),
            (r"\p{L}+[\s\S]\B\D", "ü--"),
            (&names.join("|"), "team99.orders.eu"),
        ] {
            assert!(whole(pattern).expect(pattern).is_match(text), "{pattern}");
        }
        assert!(!whole(r"\w|\d").expect("legal").is_match("٣"), "the classes match only ASCII");
    }

    #[test]
    fn costly_patterns_are_rejected() {
        for pattern in [
            "(.{1,50}){1,20}",
            r"\pL{100}",
            r"(?i)\p{Any}",
            r"(?i:[\x00-\x{10FFFF}])",
            r"(?i)[\Wa]",
            "(?i)[[:^alpha:]a]",
            &format!("[{}]", r"\pL".repeat(UNICODE_CLASSES_MAX + 1)),
            &format!("{}a{}", "[".repeat(100), "]".repeat(100)),
            &"a".repeat(LENGTH_MAX + 1),
        ] {
            assert!(whole(pattern).is_err() && anywhere(pattern).is_err(), "{pattern}");
        }
        assert!(whole("a)|(b").is_err(), "it would escape from the anchors");
        assert!(trusted(&"a".repeat(LENGTH_MAX + 1)).is_ok());
    }
}
