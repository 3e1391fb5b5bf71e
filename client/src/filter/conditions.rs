//! Conditions on the words, the JSON fields and the headers of records, such as
//! `refused level=error status=500,503 header:source!=web`.

use std::fmt;
use std::ops::Range;
use std::str::FromStr;

use super::candidate::Candidate;
use super::condition::Condition;
use super::parser::{self, quoted};
use super::text::Text;

/// Conditions that a record must all meet, in the syntax of docs/reference/command-line.md. The
/// error of [`str::parse`] says what is wrong, and what to write instead.
#[derive(Clone, Debug, Default)]
pub struct Conditions {
    terms: Vec<Expression>,
    /// The indexes of the terms, first those with a prefilter.
    order: Vec<usize>,
}

/// A condition, or a combination of several. The parser limits its size and depth.
#[derive(Clone, Debug)]
pub(super) enum Expression {
    /// A word or phrase that the value must contain, and the form in which it was typed.
    Text(Text, String),
    Field(Condition),
    Not(Box<Self>),
    All(Vec<Self>),
    Any(Vec<Self>),
}

impl Conditions {
    /// Adds the condition `name=value`, or `name!=value`, in place of an equal or opposite one.
    ///
    /// # Errors
    /// If there are too many conditions.
    pub fn require(&mut self, name: &str, is_equal: bool, value: &str) -> Result<(), String> {
        let equal = format!("{}={}", quoted(name), quoted(value));
        let unequal = format!("{}!={}", quoted(name), quoted(value));
        let mut terms = Vec::from_iter(self.terms.iter().map(Expression::to_string));
        terms.retain(|term| *term != equal && *term != unequal);
        terms.push(if is_equal { equal } else { unequal });
        *self = terms.join(" ").parse()?;
        Ok(())
    }

    /// Returns the byte ranges in the text of a field that a condition looks for. `name` may be the
    /// last part of the field's path.
    pub fn marks(&self, name: &str, text: &str) -> Vec<Range<usize>> {
        let mut marks = Vec::new();
        for term in &self.terms {
            term.add_marks(name, text, &mut marks);
        }
        marks.retain(|mark| !mark.is_empty());
        marks
    }

    pub(super) fn cheapest_first(&self) -> impl Iterator<Item = &Expression> {
        self.order.iter().map(|index| &self.terms[*index])
    }

    /// Returns the conditions on fields and headers, at any depth.
    pub(super) fn on_fields(&self) -> Vec<&Condition> {
        self.terms.iter().flat_map(Expression::on_fields).collect()
    }
}

impl FromStr for Conditions {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let terms = parser::parse(text)?;
        let mut order = Vec::from_iter(0..terms.len());
        order.sort_by_key(|index| !terms[*index].has_prefilter());
        Ok(Self { terms, order })
    }
}

impl fmt::Display for Conditions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&joined(&self.terms, " "))
    }
}

impl Expression {
    /// The prefilter: returns false if the expression certainly does not hold.
    pub(super) fn may_hold(&self, candidate: &Candidate<'_>) -> bool {
        match self {
            Self::Text(text, _) => text.may_be_in_value(candidate),
            Self::Field(condition) => condition.may_hold(candidate),
            Self::Not(_) => true,
            Self::All(terms) => terms.iter().all(|term| term.may_hold(candidate)),
            Self::Any(terms) => terms.iter().any(|term| term.may_hold(candidate)),
        }
    }

    pub(super) fn holds(&self, candidate: &Candidate<'_>) -> bool {
        match self {
            Self::Text(text, _) => text.is_in_value(candidate),
            Self::Field(condition) => condition.holds(candidate),
            Self::Not(term) => !term.holds(candidate),
            Self::All(terms) => terms.iter().all(|term| term.holds(candidate)),
            Self::Any(terms) => terms.iter().any(|term| term.holds(candidate)),
        }
    }

    /// Returns the conditions on fields and headers, at any depth.
    pub(super) fn on_fields(&self) -> Vec<&Condition> {
        match self {
            Self::Text(..) => Vec::new(),
            Self::Field(condition) => vec![condition],
            Self::Not(term) => term.on_fields(),
            Self::All(terms) | Self::Any(terms) => terms.iter().flat_map(Self::on_fields).collect(),
        }
    }

    fn has_prefilter(&self) -> bool {
        match self {
            Self::Text(..) => true,
            Self::Field(condition) => condition.has_prefilter(),
            Self::Not(_) => false,
            Self::All(terms) => terms.iter().any(Self::has_prefilter),
            Self::Any(terms) => terms.iter().all(Self::has_prefilter),
        }
    }

    fn add_marks(&self, name: &str, text: &str, marks: &mut Vec<Range<usize>>) {
        match self {
            Self::Text(wanted, _) => marks.extend(wanted.marks(text)),
            Self::Field(condition) => marks.extend(condition.marks(name, text)),
            Self::Not(_) => {}
            Self::All(terms) | Self::Any(terms) => {
                for term in terms {
                    term.add_marks(name, text, marks);
                }
            }
        }
    }
}

/// Writes the expression so that it keeps its meaning beside any other.
impl fmt::Display for Expression {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(_, source) => f.write_str(source),
            Self::Field(condition) => f.write_str(&condition.source),
            Self::Not(term) => write!(f, "NOT {term}"),
            Self::All(terms) => write_enclosed(f, &joined(terms, " ")),
            Self::Any(terms) => write_enclosed(f, &joined(terms, " OR ")),
        }
    }
}

fn write_enclosed(f: &mut fmt::Formatter<'_>, text: &str) -> fmt::Result {
    // A last word such as `main(` would take the closing parenthesis for its own.
    let is_open = text.split_whitespace().next_back().is_some_and(|word| word.contains('('));
    write!(f, "({text}{})", if is_open { " " } else { "" })
}

fn joined(terms: &[Expression], separator: &str) -> String {
    Vec::from_iter(terms.iter().map(Expression::to_string)).join(separator)
}
