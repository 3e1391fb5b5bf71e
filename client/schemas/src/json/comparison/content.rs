//! Content models: the rules for the properties or the items that a schema does not list.

use super::check::Check;
use super::part::Part;

/// The treatment of unlisted properties or items.
#[derive(Clone, Copy)]
pub(super) enum Content<'a> {
    /// They may have any value.
    Open,
    /// They must match this schema.
    Partial(Part<'a>),
    /// They are refused.
    Closed,
}

/// The keywords of a content model, with Confluent's names for their incompatibilities.
pub(super) struct Keywords {
    additional: Keyword,
    unevaluated: Keyword,
    is_lenient: bool,
}

struct Keyword {
    name: &'static str,
    closed: &'static str,
    narrowed: &'static str,
}

pub(super) const OF_OBJECTS: Keywords = Keywords {
    additional: Keyword {
        name: "additionalProperties",
        closed: "ADDITIONAL_PROPERTIES_REMOVED",
        narrowed: "ADDITIONAL_PROPERTIES_NARROWED",
    },
    unevaluated: Keyword {
        name: "unevaluatedProperties",
        closed: "UNEVALUATED_PROPERTIES_REMOVED",
        narrowed: "UNEVALUATED_PROPERTIES_NARROWED",
    },
    is_lenient: true,
};
pub(super) const OF_ARRAYS: Keywords = Keywords {
    additional: Keyword {
        name: "additionalItems",
        closed: "ADDITIONAL_ITEMS_REMOVED",
        narrowed: "ADDITIONAL_ITEMS_NARROWED",
    },
    unevaluated: Keyword {
        name: "unevaluatedItems",
        closed: "UNEVALUATED_ITEMS_REMOVED",
        narrowed: "UNEVALUATED_ITEMS_NARROWED",
    },
    is_lenient: false,
};

impl Keywords {
    /// Returns the content model of an object or an array, apart from its patterns.
    pub(super) fn content<'a>(&self, part: Part<'a>) -> Content<'a> {
        match self.additional(part) {
            Content::Open => self.unevaluated(part),
            content => content,
        }
    }

    /// Here, Confluent's registry takes `{}` for a schema, and only `true` for an open model.
    fn additional<'a>(&self, part: Part<'a>) -> Content<'a> {
        Content::of(
            part.child(self.additional.name).filter(|child| child.node.literal != Some(true)),
        )
    }

    fn unevaluated<'a>(&self, part: Part<'a>) -> Content<'a> {
        Content::of(part.child(self.unevaluated.name).filter(|child| !child.node.is_empty()))
    }
}

impl<'a> Content<'a> {
    fn of(schema: Option<Part<'a>>) -> Self {
        match schema {
            None => Self::Open,
            Some(part) if part.node.is_false() => Self::Closed,
            Some(part) => Self::Partial(part),
        }
    }
}

impl Check<'_, '_> {
    /// Requires that the reader's content model is as open as the writer's.
    pub(super) fn content_models(&mut self, keywords: &Keywords) {
        let reader = self.reader;
        let writer = self.writer;
        for (keyword, models) in [
            (&keywords.additional, (keywords.additional(reader), keywords.additional(writer))),
            (&keywords.unevaluated, (keywords.unevaluated(reader), keywords.unevaluated(writer))),
        ] {
            let kind = match models {
                (Content::Open, _) | (_, Content::Closed) => continue,
                (Content::Partial(reader), Content::Partial(writer)) => {
                    self.descend(keyword.name, reader, writer);
                    continue;
                }
                (Content::Closed, _) => keyword.closed,
                (Content::Partial(_), Content::Open) => keyword.narrowed,
            };
            let description = "the {reader} schema refuses unlisted content that the {writer} one \
                 allows. Keep the keyword as it was";
            if keywords.is_lenient {
                self.report_if_strict(keyword.name, kind, description);
            } else {
                self.report(keyword.name, kind, description);
            }
        }
    }
}
