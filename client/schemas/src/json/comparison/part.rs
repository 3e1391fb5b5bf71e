//! The units that the comparison pairs.

use std::collections::HashSet;
use std::hash::{Hash, Hasher};
use std::ptr;

use crate::json::facet::{Combinator, Facet, Type};
use crate::json::graph::Graph;
use crate::json::node::{Node, NodeId, strings};

/// A subschema, or one facet of it.
#[derive(Clone, Copy)]
pub(super) struct Part<'a> {
    pub(super) graph: &'a Graph,
    pub(super) node: &'a Node,
    pub(super) facet: Facet,
}

/// A part that must accept the values of another.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Pair<'a> {
    pub(super) reader: Part<'a>,
    pub(super) writer: Part<'a>,
}

/// A branch of a part that combines others.
#[derive(Clone, Copy)]
pub(super) struct Branch<'a> {
    pub(super) part: Part<'a>,
    /// Equal for branches with the same text, and for the same facet of two nodes.
    pub(super) fingerprint: (u64, Facet),
}

impl<'a> Part<'a> {
    /// Returns a whole subschema.
    pub(super) fn whole(graph: &'a Graph, id: NodeId) -> Self {
        let node = &graph[id];
        let facet = match node.facets[..] {
            [] => Facet::Anything,
            [only] => only,
            _ => Facet::Whole,
        };
        Self { graph, node, facet }
    }

    /// Returns another subschema of its graph.
    pub(super) fn at(self, id: NodeId) -> Self {
        Self::whole(self.graph, id)
    }

    /// Returns its only subschema under a keyword.
    pub(super) fn child(self, keyword: &str) -> Option<Self> {
        self.node.one(keyword).map(|id| self.at(id))
    }

    /// Returns its subschema with a name under a keyword.
    pub(super) fn named(self, keyword: &str, name: &str) -> Option<Self> {
        self.node.named(keyword, name).map(|id| self.at(id))
    }

    /// Returns its target, if it is a reference.
    pub(super) fn target(self) -> Option<Self> {
        if self.facet == Facet::Reference { self.child("$ref") } else { None }
    }

    /// Returns the way in which it combines its branches, if it has any.
    pub(super) fn combinator(self) -> Option<Combinator> {
        match self.facet {
            Facet::Branches(combinator) => Some(combinator),
            Facet::Types => Some(Combinator::Any),
            Facet::Whole => Some(Combinator::All),
            _ => None,
        }
    }

    /// Returns its distinct branches.
    pub(super) fn branches(self) -> Vec<Branch<'a>> {
        let of_facet = |facet| Branch { part: Self { facet, ..self }, fingerprint: (0, facet) };
        let mut branches: Vec<_> = match self.facet {
            Facet::Whole => self.node.facets.iter().copied().map(of_facet).collect(),
            Facet::Types => strings(self.node.get("type"))
                .filter_map(Type::named)
                .map(Facet::Type)
                .map(of_facet)
                .collect(),
            Facet::Branches(combinator) => {
                let children = self.node.all(combinator.keyword()).iter();
                children
                    .map(|child| Branch {
                        part: self.at(child.node),
                        fingerprint: (child.digest, Facet::Whole),
                    })
                    .collect()
            }
            _ => Vec::new(),
        };
        let mut seen = HashSet::new();
        branches.retain(|branch| seen.insert(branch.fingerprint));
        branches
    }

    /// Names it for a message.
    pub(super) fn describe(self) -> String {
        match self.facet {
            Facet::Anything => "any value".into(),
            Facet::Nothing => "no value".into(),
            Facet::Reference => "a reference".into(),
            Facet::Type(name) => format!("the type {name:?}").to_lowercase(),
            Facet::Enum => "an enum".into(),
            Facet::Const => "a constant".into(),
            Facet::Not => "a 'not'".into(),
            Facet::Condition => "an 'if'".into(),
            Facet::Branches(combinator) => format!("the branches of '{}'", combinator.keyword()),
            Facet::Types => "a list of types".into(),
            Facet::Whole => "several constraints together".into(),
        }
    }
}

impl PartialEq for Part<'_> {
    fn eq(&self, other: &Self) -> bool {
        ptr::eq(self.node, other.node) && self.facet == other.facet
    }
}

impl Eq for Part<'_> {}

impl Hash for Part<'_> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (ptr::from_ref(self.node), self.facet).hash(state);
    }
}
