//! The check of one pair, which uses the current results for the pairs inside it.

use super::Comparison;
use super::part::{Pair, Part};
use crate::json::facet::{Facet, Type};
use crate::model::{Invalid, Policy};

/// The check of one pair. The other files of this module add the rules for each type.
pub(super) struct Check<'c, 'a> {
    pub(super) comparison: &'c mut Comparison<'a>,
    pub(super) reader: Part<'a>,
    pub(super) writer: Part<'a>,
    outcome: Outcome<'a>,
}

/// The result of a check.
#[derive(Default)]
pub(super) struct Outcome<'a> {
    /// The causes, each with its path from the pair.
    pub(super) causes: Vec<(String, Cause<'a>)>,
    /// The pairs that it assumed to be compatible.
    pub(super) assumptions: Vec<Pair<'a>>,
}

/// A reason why a pair is incompatible.
pub(super) enum Cause<'a> {
    /// An incompatibility of the pair itself, with Confluent's name for it.
    Direct { kind: &'static str, description: String },
    /// An incompatible pair inside it.
    Nested(Pair<'a>),
}

impl<'c, 'a> Check<'c, 'a> {
    /// Checks a pair.
    pub(super) fn run(
        comparison: &'c mut Comparison<'a>,
        pair: Pair<'a>,
    ) -> Result<Outcome<'a>, Invalid> {
        let Pair { reader, writer } = pair;
        comparison.steps.take(reader.node.weight + writer.node.weight)?;
        let mut check = Self { comparison, reader, writer, outcome: Outcome::default() };
        match (reader.target(), writer.target()) {
            (None, None) => check.facets()?,
            (to_reader, to_writer) => {
                _ = check.descend("", to_reader.unwrap_or(reader), to_writer.unwrap_or(writer))
            }
        }
        Ok(check.outcome)
    }

    /// Returns true unless the pair is known to be incompatible.
    pub(super) fn reads(&mut self, reader: Part<'a>, writer: Part<'a>) -> bool {
        let pair = Pair { reader, writer };
        let has_failed = self.comparison.failed.contains(&pair);
        if !has_failed {
            self.outcome.assumptions.push(pair);
        }
        !has_failed
    }

    /// Requires that an inner pair is compatible, and returns whether it is.
    pub(super) fn descend(&mut self, path: &str, reader: Part<'a>, writer: Part<'a>) -> bool {
        let is_compatible = self.reads(reader, writer);
        if !is_compatible {
            self.outcome.causes.push((path.into(), Cause::Nested(Pair { reader, writer })));
        }
        is_compatible
    }

    /// Reports an incompatibility.
    pub(super) fn report(
        &mut self,
        path: &str,
        kind: &'static str,
        description: impl Into<String>,
    ) {
        self.outcome
            .causes
            .push((path.into(), Cause::Direct { kind, description: description.into() }));
    }

    /// Reports an incompatibility that the lenient policy allows.
    pub(super) fn report_if_strict(&mut self, path: &str, kind: &'static str, description: &str) {
        if self.comparison.policy == Policy::Strict {
            self.report(path, kind, description);
        }
    }

    fn facets(&mut self) -> Result<(), Invalid> {
        match (self.reader.combinator(), self.writer.combinator()) {
            (Some(reader), Some(writer)) => return self.unions(reader, writer),
            (None, None) => {}
            _ if self.reads_through_branch() => return Ok(()),
            _ => {}
        }
        match (self.reader.facet, self.writer.facet) {
            (Facet::Type(reader), Facet::Type(writer)) if reader.widened() == writer.widened() => {
                match reader {
                    Type::Object => self.objects()?,
                    Type::Array => self.arrays(),
                    Type::String => self.strings(),
                    Type::Integer | Type::Number => self.numbers(),
                    Type::Null | Type::Boolean => {}
                }
            }
            (Facet::Enum, Facet::Enum) => self.enums(),
            (Facet::Const, Facet::Const) => self.constants(),
            (Facet::Not, Facet::Not) => self.negations(),
            // Confluent's registry does not look into conditions.
            (Facet::Condition, Facet::Condition) | (Facet::Anything, _) | (_, Facet::Nothing) => {}
            _ if self.reader.node.is_connect_bytes && self.writer.node.is_connect_bytes => {}
            _ => self.type_changed(),
        }
        Ok(())
    }

    fn negations(&mut self) {
        // The reader may exclude only values that the writer excludes, so the roles are swapped.
        if let (Some(reader), Some(writer)) = (self.reader.child("not"), self.writer.child("not"))
            && !self.reads(writer, reader)
        {
            let description = "the {reader} schema excludes values that the {writer} one allows. \
                 Exclude the same values";
            self.report("not", "NOT_TYPE_EXTENDED", description);
        }
    }

    fn type_changed(&mut self) {
        let reader = self.reader.describe();
        let writer = self.writer.describe();
        let description = format!(
            "the {{reader}} schema has {reader}, which does not cover {writer} in the \
             {{writer}} one. Keep the type, or use another property"
        );
        self.report("", "TYPE_CHANGED", description);
    }
}
