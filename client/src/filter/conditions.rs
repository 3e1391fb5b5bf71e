//! Conditions on the JSON fields and the headers of records, such as
//! `log.level=error message~"timed out" header:source!=web`.

use std::cmp::Ordering;
use std::fmt;
use std::ops::Range;
use std::str::FromStr;

use regex::bytes::{Regex, RegexBuilder};

use super::json::Json;
use super::number::Number;
use super::text::RequiredLiteral;
use crate::consumer::Record;

/// The maximum number of conditions.
const CONDITIONS_MAX: usize = 20;
/// The limit for the memory of one `~` condition: once for its program, and once for the cache of
/// each thread.
const PATTERN_BYTES_MAX: usize = 256 << 10;
/// The operators, the longer ones first.
const OPERATORS: [&str; 8] = ["!=", "!~", ">=", "<=", "=", "~", ">", "<"];
/// The operators of other languages. Each would otherwise be read as a shorter one, whose value
/// begins with the rest.
const FOREIGN_OPERATORS: [&str; 7] = ["==", "!==", "=>", "=<", "=~", "~=", "<>"];
/// The characters with which operators begin.
const OPERATOR_STARTS: [char; 5] = ['!', '=', '~', '>', '<'];
/// The prefix of a name that means a header.
const HEADER: &str = "header:";

/// Conditions that a record must all meet.
///
/// Each is a name, an operator and a value, and spaces separate them. A name or value may be in
/// double quotes, within which a backslash escapes a quote or a backslash. The error of
/// [`str::parse`] says what is wrong.
#[derive(Clone, Debug, Default)]
pub struct Conditions(Vec<Condition>);

#[derive(Clone, Debug)]
struct Condition {
    /// The path of a field, or [`HEADER`] and the name of a header.
    name: String,
    operator: &'static str,
    operand: String,
    test: Test,
}

/// An operator without its negation, prepared for its operand.
#[derive(Clone, Debug)]
enum Test {
    /// Compares text, and the value of a JSON number too. Every match contains one of the literals.
    Equals(Vec<RequiredLiteral>),
    Contains(Regex),
    /// Compares a number with numbers, even those in strings, and any other operand with strings.
    Compares(fn(Ordering) -> bool),
}

impl Conditions {
    /// Adds the condition `name=value`, or `name!=value`, in place of an equal or opposite one.
    ///
    /// # Errors
    /// If there are too many conditions.
    pub fn require(&mut self, name: &str, is_equal: bool, value: &str) -> Result<(), String> {
        self.0.retain(|old| {
            !(matches!(old.test, Test::Equals(_)) && old.name == name && old.operand == value)
        });
        self.push(name.into(), if is_equal { "=" } else { "!=" }, value.into())
    }

    /// Returns the byte ranges in the text of a field that a condition looks for. `name` may be the
    /// last part of the field's path.
    pub fn marks(&self, name: &str, text: &str) -> Vec<Range<usize>> {
        let is_about = |condition: &&Condition| {
            let parent = condition.name.strip_suffix(name);
            !condition.is_negated()
                && parent.is_some_and(|parent| parent.is_empty() || parent.ends_with('.'))
        };
        let mut marks = Vec::new();
        for condition in self.0.iter().filter(is_about) {
            match &condition.test {
                Test::Contains(part) => {
                    marks.extend(part.find_iter(text.as_bytes()).map(|found| found.range()));
                }
                _ => {
                    if condition.passes(text.as_bytes(), false) {
                        marks.push(0..text.len());
                    }
                }
            }
        }
        marks.retain(|mark| !mark.is_empty());
        marks
    }

    pub(super) fn hold_for(&self, record: &Record) -> bool {
        let is_ruled_out =
            |condition: &Condition| !condition.is_negated() && !condition.may_pass(record);
        !self.0.iter().any(is_ruled_out)
            && self.0.iter().all(|condition| condition.holds_for(record))
    }

    fn push(
        &mut self,
        name: String,
        operator: &'static str,
        operand: String,
    ) -> Result<(), String> {
        if self.0.len() == CONDITIONS_MAX {
            return Err(format!("a filter has at most {CONDITIONS_MAX} conditions"));
        }
        let test = match operator {
            "=" | "!=" => Test::Equals(match Number::parse(operand.as_bytes()) {
                Some(number) => Vec::from(number.halves().map(|half| RequiredLiteral::of(&half))),
                None => vec![RequiredLiteral::of(&operand)],
            }),
            "~" | "!~" => Test::Contains(case_insensitive_regex(&operand)?),
            ">" => Test::Compares(Ordering::is_gt),
            ">=" => Test::Compares(Ordering::is_ge),
            "<" => Test::Compares(Ordering::is_lt),
            _ => Test::Compares(Ordering::is_le),
        };
        self.0.push(Condition { name, operator, operand, test });
        Ok(())
    }
}

impl FromStr for Conditions {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut conditions = Self::default();
        let mut rest = text.trim();
        while !rest.is_empty() {
            let invalid = format!(
                "{rest:?} is not a filter; write FIELD=VALUE, and put a value with spaces or operators in double quotes"
            );
            let (name, operator, operand) = take_condition(&mut rest).ok_or(invalid)?;
            conditions.push(name, operator, operand)?;
        }
        Ok(conditions)
    }
}

impl fmt::Display for Conditions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let written = |condition: &Condition| {
            quoted(&condition.name) + condition.operator + &quoted(&condition.operand)
        };
        f.write_str(&self.0.iter().map(written).collect::<Vec<_>>().join(" "))
    }
}

impl Condition {
    fn is_negated(&self) -> bool {
        self.operator.starts_with('!')
    }

    /// Returns false if no text of the record can pass the test. This is much faster than finding
    /// the field.
    fn may_pass(&self, record: &Record) -> bool {
        match &self.test {
            Test::Equals(literals) if !self.name.starts_with(HEADER) => record
                .value
                .as_deref()
                .is_some_and(|value| literals.iter().any(|literal| literal.may_be_in(value))),
            _ => true,
        }
    }

    /// Evaluates the condition on the values of the field or header. It holds if any value passes,
    /// or if none does and it is negated.
    fn holds_for(&self, record: &Record) -> bool {
        if self.is_negated() && !self.may_pass(record) {
            return true;
        }
        let mut has_passed = false;
        for_each_value(&self.name, record, &mut |text, is_string| {
            has_passed = has_passed || self.passes(text, is_string);
        });
        has_passed != self.is_negated()
    }

    /// Tests one value. A string equals only the same text, because the version `1.10` is not
    /// `1.1`.
    fn passes(&self, text: &[u8], is_string: bool) -> bool {
        let operand = self.operand.as_bytes();
        let as_numbers = || {
            let operand = Number::parse(operand)?;
            Some(Number::parse(text)?.compare(operand))
        };
        match &self.test {
            Test::Equals(_) => {
                text == operand || (!is_string && as_numbers() == Some(Ordering::Equal))
            }
            Test::Contains(part) => part.is_match(text),
            Test::Compares(accepts) => match Number::parse(operand) {
                Some(_) => as_numbers().is_some_and(accepts),
                None => is_string && accepts(text.cmp(operand)),
            },
        }
    }
}

/// Returns up to `count_max` texts of a header (`header:NAME`), of a JSON field, or of the elements
/// of a field that is an array.
pub fn texts(name: &str, record: &Record, count_max: usize) -> Vec<String> {
    let mut texts = Vec::new();
    for_each_value(name, record, &mut |text, _| {
        if texts.len() < count_max {
            texts.push(String::from_utf8_lossy(text).into_owned());
        }
    });
    texts
}

/// Calls `each` with every text of a field or header, and with whether it is a string. A header
/// always is.
fn for_each_value(name: &str, record: &Record, each: &mut dyn FnMut(&[u8], bool)) {
    if let Some(name) = name.strip_prefix(HEADER) {
        let named = record.headers.iter().filter(|header| header.key == name.as_bytes());
        for text in named.filter_map(|header| header.value.as_deref()) {
            each(text, true);
        }
    } else if let Some(json) = record.value.as_deref().and_then(Json::document) {
        json.for_each_value(name, &mut |value| each(&value.text(), value.is_string()));
    }
}

fn case_insensitive_regex(text: &str) -> Result<Regex, String> {
    let mut pattern = RegexBuilder::new(&regex::escape(text));
    pattern.case_insensitive(true).size_limit(PATTERN_BYTES_MAX).dfa_size_limit(PATTERN_BYTES_MAX);
    pattern.build().map_err(|_| "the text after ~ is too long; use a part of it".to_owned())
}

/// Takes a name, an operator and a value from the front of the text.
fn take_condition(text: &mut &str) -> Option<(String, &'static str, String)> {
    let name = take_word(text, |c| c.is_whitespace() || OPERATOR_STARTS.contains(&c))?;
    if FOREIGN_OPERATORS.into_iter().any(|operator| text.starts_with(operator)) {
        return None;
    }
    let operator = OPERATORS.into_iter().find(|operator| text.starts_with(operator))?;
    *text = text[operator.len()..].trim_start();
    let is_bare = !text.starts_with('"');
    let operand = take_word(text, char::is_whitespace)?;
    // Both `a=1,b=2` and `a='b'` would find nothing.
    if is_bare && (operand.starts_with('\'') || operand.contains(['=', '<', '>'])) {
        return None;
    }
    (!name.is_empty()).then_some((name, operator, operand))
}

/// Takes a word or a quoted text from the front of the text, with the spaces after it. Returns
/// `None` if a quote is not closed.
fn take_word(text: &mut &str, is_end: fn(char) -> bool) -> Option<String> {
    let Some(content) = text.strip_prefix('"') else {
        let (word, rest) = text.split_at(text.find(is_end).unwrap_or(text.len()));
        *text = rest.trim_start();
        return Some(word.to_owned());
    };
    let mut word = String::new();
    let mut chars = content.chars();
    loop {
        match chars.next()? {
            '"' => break,
            '\\' if chars.as_str().starts_with(['"', '\\']) => word.extend(chars.next()),
            other => word.push(other),
        }
    }
    *text = chars.as_str().trim_start();
    Some(word)
}

/// Writes a word so that [`take_word`] reads it back.
fn quoted(word: &str) -> String {
    let is_special =
        |c: char| c.is_whitespace() || matches!(c, '"' | '\'') || OPERATOR_STARTS.contains(&c);
    if word.is_empty() || word.contains(is_special) {
        format!("\"{}\"", word.replace('\\', "\\\\").replace('"', "\\\""))
    } else {
        word.to_owned()
    }
}
