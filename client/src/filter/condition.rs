//! A condition on one JSON field or header, such as `status=500,503` or `header:source!=web`.

use std::cmp::Ordering;
use std::ops::Range;

use jiff::Timestamp;

use super::candidate::{Candidate, RequiredLiteral};
use super::json::Json;
use super::number::Number;
use super::pattern::{Pattern, Scope};
use crate::consumer::Record;

/// The prefix of a name that means a header.
pub(super) const HEADER: &str = "header:";

/// Holds if any value of the field or header passes the test, or if none does and it is negated.
#[derive(Clone, Debug)]
pub(super) struct Condition {
    /// The condition as it was typed.
    pub(super) source: String,
    /// The path of a field or its last parts, or [`HEADER`] and the name of a header.
    pub(super) name: String,
    pub(super) is_negated: bool,
    pub(super) test: Test,
}

/// An operator without its negation, prepared for its operands.
#[derive(Clone, Debug)]
pub(super) enum Test {
    /// Passes any value but `null`.
    Exists,
    /// Passes a value that matches any of the operands.
    Matches(Scope, Vec<Operand>),
    /// Compares a number with numbers, even those in strings, and any other operand with strings:
    /// as instants if both are times with an offset, and otherwise as text.
    Compares(fn(Ordering) -> bool, Vec<u8>, Option<Timestamp>),
}

/// One value of a list.
#[derive(Clone, Debug)]
pub(super) struct Operand {
    text: String,
    pattern: Pattern,
    /// True if the text is a number that JSON numbers of any notation can equal.
    is_number: bool,
    /// Every match contains one of these.
    literals: Vec<RequiredLiteral>,
}

impl Condition {
    /// Returns whether [`Self::may_hold`] can rule out a record.
    pub(super) fn has_prefilter(&self) -> bool {
        !self.is_negated && matches!(self.test, Test::Matches(..))
    }

    /// Returns false if the condition certainly does not hold. This is much faster than finding the
    /// field.
    pub(super) fn may_hold(&self, candidate: &Candidate<'_>) -> bool {
        self.is_negated || self.may_pass(candidate)
    }

    pub(super) fn holds(&self, candidate: &Candidate<'_>) -> bool {
        let mut has_passed = false;
        if self.may_pass(candidate) {
            let mut buffer = Vec::new();
            self.for_each_value(candidate.record, &mut |text, is_string| {
                has_passed = has_passed || self.test.passes(text, is_string, &mut buffer);
            });
        }
        has_passed != self.is_negated
    }

    /// Calls `each` with every text that the name stands for, and with whether it is a string. If
    /// the record has no field with exactly that path, these are the fields whose paths end with
    /// it. Case does not matter.
    pub(super) fn for_each_value(&self, record: &Record, each: &mut dyn FnMut(&[u8], bool)) {
        if for_each_exact_value(&self.name, record, each) {
            return;
        }
        let Some(json) = record.value.as_deref().and_then(Json::document) else { return };
        json.for_each_field(&mut |path, value| {
            if ends_with_parts(path, self.name.as_bytes()) {
                value.for_each_element(&mut |element| each(&element.text(), element.is_string()));
            }
        });
    }

    /// Returns the byte ranges in the text of a field that the condition looks for. `name` may be
    /// the last part of the field's path.
    pub(super) fn marks(&self, name: &str, text: &str) -> Vec<Range<usize>> {
        let mut marks = Vec::new();
        let is_about_field = ends_with_parts(self.name.as_bytes(), name.as_bytes())
            || ends_with_parts(name.as_bytes(), self.name.as_bytes());
        if self.is_negated || !is_about_field {
            return marks;
        }
        if let Test::Matches(scope, operands) = &self.test {
            let blanked = scope.with_blank_escapes(text.as_bytes());
            for operand in operands {
                let mut found = operand.pattern.marks(text);
                if let Some(blanked) = blanked.as_ref().filter(|_| found.is_empty()) {
                    found = operand.pattern.marks(blanked);
                }
                marks.extend(found);
            }
        }
        if marks.is_empty() && self.test.passes(text.as_bytes(), false, &mut Vec::new()) {
            marks.push(0..text.len());
        }
        marks
    }

    /// Returns the first value that the condition looks for.
    pub(super) fn wanted(&self) -> Option<&str> {
        match &self.test {
            Test::Matches(_, operands) if !self.is_negated => Some(&operands.first()?.text),
            _ => None,
        }
    }

    fn may_pass(&self, candidate: &Candidate<'_>) -> bool {
        match &self.test {
            Test::Matches(_, operands) if !self.name.starts_with(HEADER) => operands
                .iter()
                .flat_map(|operand| &operand.literals)
                .any(|literal| candidate.may_contain(literal)),
            _ => true,
        }
    }
}

impl Test {
    pub(super) fn compares(accepts: fn(Ordering) -> bool, operand: &str) -> Self {
        let mut prepared = Vec::new();
        Scope::Whole.prepare(operand.as_bytes(), &mut prepared);
        Self::Compares(accepts, prepared, instant(operand.as_bytes()))
    }

    /// Tests one value. The content of `buffer` does not matter: it only saves allocations.
    fn passes(&self, text: &[u8], is_string: bool, buffer: &mut Vec<u8>) -> bool {
        match self {
            Self::Exists => is_string || text != b"null",
            Self::Matches(scope, operands) => {
                // A string is compared as text, because the version `1.10` is not `1.1`.
                let number = if is_string { None } else { Number::parse(text) };
                let mut matches = |text: &[u8]| {
                    scope.prepare(text, buffer);
                    operands.iter().any(|operand| operand.matches(buffer, number))
                };
                // The `\n` in `C:\new` is not a line break, so try both readings.
                matches(text)
                    || scope.with_blank_escapes(text).is_some_and(|text| matches(text.as_bytes()))
            }
            Self::Compares(accepts, operand, time) => {
                if let Some(time) = time
                    && let Some(value) = instant(text)
                {
                    return accepts(value.cmp(time));
                }
                if let Some(operand) = Number::parse(operand) {
                    return Number::parse(text)
                        .is_some_and(|value| accepts(value.compare(operand)));
                }
                Scope::Whole.prepare(text, buffer);
                is_string && accepts(buffer.as_slice().cmp(operand.as_slice()))
            }
        }
    }
}

impl Operand {
    /// Joins the parts with wildcards.
    pub(super) fn new(parts: &[&str], scope: Scope) -> Self {
        let text = parts.join("*");
        let number = Number::parse(text.as_bytes()).filter(|_| scope != Scope::Anywhere);
        let literals = match number {
            Some(number) => Vec::from(number.halves().map(|half| RequiredLiteral::of(&half))),
            None => vec![RequiredLiteral::of(&text)],
        };
        let is_number = number.is_some();
        Self { text, pattern: Pattern::new(parts, scope), is_number, literals }
    }

    fn matches(&self, prepared: &[u8], number: Option<Number<'_>>) -> bool {
        if let Some(number) = number
            && self.is_number
            && let Some(own) = Number::parse(self.text.as_bytes())
        {
            return number.compare(own).is_eq();
        }
        self.pattern.matches(prepared)
    }
}

/// Returns up to `count_max` texts of a header (`header:NAME`), of the JSON field with exactly this
/// path, or of the elements of a field that is an array.
pub fn texts(name: &str, record: &Record, count_max: usize) -> Vec<String> {
    let mut texts = Vec::new();
    for_each_exact_value(name, record, &mut |text, _| {
        if texts.len() < count_max {
            texts.push(String::from_utf8_lossy(text).into_owned());
        }
    });
    texts
}

/// Calls `each` with every text of a field or header, and with whether it is a string. A header
/// always is. Returns false if the name is a path that the record does not have.
fn for_each_exact_value(name: &str, record: &Record, each: &mut dyn FnMut(&[u8], bool)) -> bool {
    if let Some(name) = name.strip_prefix(HEADER) {
        let is_named = |key: &[u8]| key.eq_ignore_ascii_case(name.as_bytes());
        let named = record.headers.iter().filter(|header| is_named(&header.key));
        for text in named.filter_map(|header| header.value.as_deref()) {
            each(text, true);
        }
        return true;
    }
    let Some(json) = record.value.as_deref().and_then(Json::document) else { return false };
    json.for_each_value(name, &mut |value| each(&value.text(), value.is_string()))
}

/// Reads a time that has an offset, as in RFC 3339.
fn instant(text: &[u8]) -> Option<Timestamp> {
    str::from_utf8(text).ok()?.parse().ok()
}

/// Returns whether `end` is the path or its last parts, in any case.
pub(super) fn ends_with_parts(path: &[u8], end: &[u8]) -> bool {
    let Some(start) = path.len().checked_sub(end.len()) else { return false };
    (start == 0 || path[start - 1] == b'.') && path[start..].eq_ignore_ascii_case(end)
}
