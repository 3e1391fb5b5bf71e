//! The rules for strings, numbers, enums and constants.

use std::collections::HashSet;

use serde_json::{Number, Value};

use super::bounds;
use super::check::Check;
use crate::json::facet::{Facet, Type};
use crate::json::text::excerpt;

impl Check<'_, '_> {
    /// Compares two strings. Like Confluent's registry, it ignores `format`.
    pub(super) fn strings(&mut self) {
        self.bounds(bounds::OF_STRINGS);
        match (self.reader.node.get("pattern").as_str(), self.writer.node.get("pattern").as_str()) {
            (Some(_), None) => self.keyword_added("pattern", "PATTERN_ADDED"),
            (Some(reader), Some(writer)) if reader != writer => {
                let description = "the {reader} schema has another pattern than the {writer} one. \
                     Keep the pattern";
                self.report("pattern", "PATTERN_CHANGED", description);
            }
            _ => {}
        }
    }

    /// Compares two numbers or integers.
    pub(super) fn numbers(&mut self) {
        self.bounds(bounds::OF_NUMBERS);
        match (
            self.reader.node.get("multipleOf").as_number(),
            self.writer.node.get("multipleOf").as_number(),
        ) {
            (Some(_), None) => self.keyword_added("multipleOf", "MULTIPLE_OF_ADDED"),
            (Some(reader), Some(writer)) if reader != writer && !is_multiple(writer, reader) => {
                let kind = if is_multiple(reader, writer) {
                    "MULTIPLE_OF_EXPANDED"
                } else {
                    "MULTIPLE_OF_CHANGED"
                };
                let description = format!(
                    "the {{reader}} schema needs multiples of {reader}, and the {{writer}} \
                     one of {writer}. Keep the factor"
                );
                self.report("multipleOf", kind, description);
            }
            _ => {}
        }
        if (self.reader.facet, self.writer.facet)
            == (Facet::Type(Type::Integer), Facet::Type(Type::Number))
        {
            let description = "the {reader} schema allows only integers, and the {writer} one any \
                 number. Keep the type";
            self.report("", "TYPE_NARROWED", description);
        }
    }

    /// Requires that the reader has all the writer's values.
    pub(super) fn enums(&mut self) {
        let readers: HashSet<_> = items(self.reader.node.get("enum")).collect();
        let writers = || items(self.writer.node.get("enum"));
        let Some(missing) = writers().find(|value| !readers.contains(value)) else { return };
        let kind = if readers.is_subset(&writers().collect()) {
            "ENUM_ARRAY_NARROWED"
        } else {
            "ENUM_ARRAY_CHANGED"
        };
        let description = format!(
            "the {{reader}} schema lacks the {{writer}} one's value {}. List it in both",
            excerpt(&missing.to_string())
        );
        self.report("enum", kind, description);
    }

    /// Requires that the constants are equal.
    pub(super) fn constants(&mut self) {
        if self.reader.node.get("const") != self.writer.node.get("const") {
            let description =
                "the {reader} schema has another constant than the {writer} one. Keep the constant";
            self.report("const", "ENUM_ARRAY_CHANGED", description);
        }
    }
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

/// Divides in decimal, because 0.3 is not a multiple of 0.1 in floats.
fn is_multiple(number: &Number, factor: &Number) -> bool {
    let (Some((digits, exponent)), Some((divisor @ 1.., factor_exponent))) =
        (decimal(number), decimal(factor))
    else {
        return false;
    };
    // The digits end in no zero, so they cannot make up for a smaller exponent.
    exponent >= factor_exponent
        && (factor_exponent..exponent).fold(digits % divisor, |rest, _| rest * 10 % divisor) == 0
}

/// Returns a number's significant digits, and the power of ten of the last one.
fn decimal(number: &Number) -> Option<(u128, i32)> {
    let text = format!("{:e}", number.as_f64()?.abs());
    let (mantissa, exponent) = text.split_once('e')?;
    let digits = mantissa.replace('.', "");
    Some((
        digits.parse().ok()?,
        exponent.parse::<i32>().ok()? + 1 - i32::try_from(digits.len()).ok()?,
    ))
}
