//! Filters, which select records by their text, their JSON fields, their headers and their time.
//! The commands and the web console share them.
//!
//! A filter may see every record of a large topic, so it builds no tree of a JSON value. As a
//! prefilter, it looks for a literal that every match contains. Only a value with that literal is
//! parsed, and only as far as the field. The time is linear in the size of the record, whatever the
//! record and the filter are.

mod candidate;
mod condition;
mod conditions;
mod explanation;
mod json;
mod number;
mod parser;
mod pattern;
mod sample;
mod text;
mod time_range;

use std::ops::Range;

pub use condition::texts;
pub use conditions::Conditions;
pub use explanation::Explanation;
pub use text::Text;
pub use time_range::TimeRange;

use crate::consumer::Record;
use candidate::Candidate;
use conditions::Expression;

/// The conditions that a record must all meet. The default filter accepts every record.
#[derive(Clone, Debug, Default)]
pub struct Filter {
    /// The text that the key must contain.
    pub key: Text,
    /// The text that the value must contain. The spaces and escapes of JSON do not matter.
    pub value: Text,
    /// The conditions on words, JSON fields and headers.
    pub conditions: Conditions,
    /// The timestamps to accept.
    pub times: TimeRange,
}

/// One of the tests of a record's content that must all pass.
#[derive(Clone, Copy, Debug)]
enum Clause<'a> {
    Key(&'a Text),
    Value(&'a Text),
    Term(&'a Expression),
}

impl Filter {
    /// Returns whether a record passes all tests.
    pub fn matches(&self, record: &Record) -> bool {
        let candidate = Candidate::new(record);
        self.times.contains(record.timestamp)
            && self.clauses().all(|clause| clause.may_hold(&candidate))
            && self.clauses().all(|clause| clause.holds(&candidate))
    }

    /// Returns the byte ranges in the text of a field that the filter looks for. They are in no
    /// order, and may overlap. A value without fields has the empty name.
    pub fn marks_in_field(&self, name: &str, text: &str) -> Vec<Range<usize>> {
        [self.value.marks(text), self.conditions.marks(name, text)].concat()
    }

    /// Returns the clauses, the cheaper ones first.
    fn clauses(&self) -> impl Iterator<Item = Clause<'_>> {
        let key = (!self.key.is_empty()).then_some(Clause::Key(&self.key));
        let value = (!self.value.is_empty()).then_some(Clause::Value(&self.value));
        key.into_iter().chain(value).chain(self.conditions.cheapest_first().map(Clause::Term))
    }
}

impl Clause<'_> {
    /// The prefilter: returns false if the clause certainly does not hold.
    fn may_hold(self, candidate: &Candidate<'_>) -> bool {
        match self {
            Self::Key(_) => true,
            Self::Value(text) => text.may_be_in_value(candidate),
            Self::Term(term) => term.may_hold(candidate),
        }
    }

    fn holds(self, candidate: &Candidate<'_>) -> bool {
        match self {
            Self::Key(text) => text.is_in(candidate.record.key.as_deref().unwrap_or_default()),
            Self::Value(text) => text.is_in_value(candidate),
            Self::Term(term) => term.holds(candidate),
        }
    }
}

#[cfg(test)]
mod tests;
