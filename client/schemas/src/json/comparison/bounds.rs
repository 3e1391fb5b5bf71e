//! The keywords that set an upper or a lower limit.

use std::cmp::Ordering;

use serde_json::Number;

use super::check::Check;
use crate::json::node::Node;

/// A limit, with Confluent's names for its incompatibilities.
pub(super) struct Bound {
    keyword: &'static str,
    /// The order of a reader's limit that is tighter than the writer's.
    tighter: Ordering,
    added: &'static str,
    tightened: &'static str,
}

pub(super) const OF_STRINGS: &[Bound] = &[
    Bound::upper("maxLength", "MAX_LENGTH_ADDED", "MAX_LENGTH_DECREASED"),
    Bound::lower("minLength", "MIN_LENGTH_ADDED", "MIN_LENGTH_INCREASED"),
];
pub(super) const OF_NUMBERS: &[Bound] = &[
    Bound::upper("maximum", "MAXIMUM_ADDED", "MAXIMUM_DECREASED"),
    Bound::lower("minimum", "MINIMUM_ADDED", "MINIMUM_INCREASED"),
    Bound::upper("exclusiveMaximum", "EXCLUSIVE_MAXIMUM_ADDED", "EXCLUSIVE_MAXIMUM_DECREASED"),
    Bound::lower("exclusiveMinimum", "EXCLUSIVE_MINIMUM_ADDED", "EXCLUSIVE_MINIMUM_INCREASED"),
];
pub(super) const OF_ARRAYS: &[Bound] = &[
    Bound::upper("maxItems", "MAX_ITEMS_ADDED", "MAX_ITEMS_DECREASED"),
    Bound::lower("minItems", "MIN_ITEMS_ADDED", "MIN_ITEMS_INCREASED"),
    Bound::upper("maxContains", "MAX_CONTAINS_ADDED", "MAX_CONTAINS_DECREASED"),
    Bound::lower("minContains", "MIN_CONTAINS_ADDED", "MIN_CONTAINS_INCREASED"),
];
pub(super) const OF_OBJECTS: &[Bound] = &[
    Bound::upper("maxProperties", "MAX_PROPERTIES_ADDED", "MAX_PROPERTIES_DECREASED"),
    Bound::lower("minProperties", "MIN_PROPERTIES_ADDED", "MIN_PROPERTIES_INCREASED"),
];

impl Bound {
    const fn upper(keyword: &'static str, added: &'static str, tightened: &'static str) -> Self {
        Self { keyword, tighter: Ordering::Less, added, tightened }
    }

    const fn lower(keyword: &'static str, added: &'static str, tightened: &'static str) -> Self {
        Self { keyword, tighter: Ordering::Greater, added, tightened }
    }

    fn value_in(&self, node: &Node) -> Option<Number> {
        let stated = node.get(self.keyword).as_number().cloned();
        match self.keyword {
            "minContains" | "maxContains" if node.one("contains").is_none() => None,
            "minContains" if node.draft.is_modern() => stated.or_else(|| Some(1.into())),
            _ => stated,
        }
    }
}

impl Check<'_, '_> {
    /// Requires that the reader's limits are no tighter than the writer's.
    pub(super) fn bounds(&mut self, bounds: &[Bound]) {
        for bound in bounds {
            let keyword = bound.keyword;
            match (bound.value_in(self.reader.node), bound.value_in(self.writer.node)) {
                (Some(_), None) => self.keyword_added(keyword, bound.added),
                (Some(reader), Some(writer))
                    if reader.as_f64().partial_cmp(&writer.as_f64()) == Some(bound.tighter) =>
                {
                    let description = format!(
                        "the {{reader}} schema's limit of {reader} is tighter than the \
                         {{writer}} one's, {writer}. Keep the limit"
                    );
                    self.report(keyword, bound.tightened, description);
                }
                _ => {}
            }
        }
    }

    /// Reports a constraint that only the reader has.
    pub(super) fn keyword_added(&mut self, keyword: &str, kind: &'static str) {
        let description = format!(
            "only the {{reader}} schema has '{keyword}', so it may refuse the {{writer}} \
             one's data. Use the keyword in both or in neither"
        );
        self.report(keyword, kind, description);
    }
}
