//! The items that fill a request: resources, such as topics or groups, and their parts, such as
//! partitions.

use std::collections::BTreeMap;

use protocol::StrBytes;
use protocol::messages::{GroupId, TopicName};
use uuid::Uuid;

/// The composition of the items.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Many different resources. Only the first ones exist.
    Resources,
    /// One existing resource, repeated.
    OneResource,
    /// One resource with many different parts.
    Parts,
    /// One resource with one part, which is repeated.
    OnePart,
    /// Resources with very long names.
    LongNames,
}

impl Kind {
    pub(crate) const ALL: [Self; 5] =
        [Self::Resources, Self::OneResource, Self::Parts, Self::OnePart, Self::LongNames];
}

/// The resources that a request names, and the parts of each.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Items<'a> {
    pub(crate) kind: Kind,
    pub(crate) size: usize,
    /// The existing topics.
    pub(crate) ids: &'a BTreeMap<String, Uuid>,
}

const LONG: usize = 30_000;

impl Items<'_> {
    /// Creates one item for each resource.
    pub(crate) fn resources<T>(&self, resource: impl Fn(StrBytes) -> T) -> Vec<T> {
        let count = match self.kind {
            Kind::Parts | Kind::OnePart => 1,
            Kind::Resources | Kind::OneResource | Kind::LongNames => self.size,
        };
        (0..count).map(|number| resource(self.name(number))).collect()
    }

    /// Like [`Items::resources`], for topics.
    pub(crate) fn topics<T>(&self, topic: impl Fn(TopicName) -> T) -> Vec<T> {
        self.resources(|name| topic(TopicName(name)))
    }

    /// The id of an existing topic, for versions that identify topics by id.
    pub(crate) fn id(&self, name: &str) -> Uuid {
        self.ids.get(name).copied().unwrap_or(Uuid::from_u128(name.len() as u128))
    }

    /// Like [`Items::resources`], for groups.
    pub(crate) fn groups<T>(&self, group: impl Fn(GroupId) -> T) -> Vec<T> {
        self.resources(|name| group(GroupId(name)))
    }

    /// Creates one item for each part of a resource.
    pub(crate) fn parts<T>(&self, part: impl Fn(i32) -> T) -> Vec<T> {
        let parts = match self.kind {
            Kind::Parts | Kind::OnePart => self.size,
            Kind::Resources | Kind::OneResource | Kind::LongNames => 1,
        };
        let number = |number: usize| match self.kind {
            Kind::OnePart => 0,
            _ => i32::try_from(number).expect("a megabyte has fewer items"),
        };
        (0..parts).map(|at| part(number(at))).collect()
    }

    /// Returns a long comma-separated list for `Kind::LongNames`, and otherwise a name that is
    /// unique to `number`.
    pub(crate) fn text(&self, number: i32) -> StrBytes {
        match self.kind {
            Kind::LongNames => StrBytes::from_string("a,b,".repeat(LONG / 4)),
            _ => StrBytes::from_string(format!("k{number}")),
        }
    }

    /// The name of a resource. The topics `t0` to `t99` and the group `t0` exist.
    fn name(&self, number: usize) -> StrBytes {
        StrBytes::from_string(match self.kind {
            Kind::Resources | Kind::Parts => format!("t{number}"),
            Kind::OneResource | Kind::OnePart => "t0".to_owned(),
            Kind::LongNames => format!("{number}{}", "x".repeat(LONG)),
        })
    }
}
