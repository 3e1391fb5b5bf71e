//! The rules for `allOf`, `anyOf`, `oneOf` and lists of types.

use std::collections::{HashMap, VecDeque};

use super::check::Check;
use super::part::{Branch, Pair};
use crate::json::facet::Combinator;
use crate::model::Invalid;

impl<'a> Check<'_, 'a> {
    /// Returns true if one branch suffices, in a pair where only one side has branches.
    pub(super) fn reads_through_branch(&mut self) -> bool {
        let reader = self.reader;
        let writer = self.writer;
        let readers = reader.branches();
        let writers = writer.branches();
        // All branches are queued at once. Otherwise, each failure would repeat this check.
        let mut is_found = false;
        if readers.len() == 1 || reader.combinator() != Some(Combinator::All) {
            for branch in readers.iter() {
                is_found |= self.reads(branch.part, writer);
            }
        }
        if writers.len() == 1 || writer.combinator() == Some(Combinator::All) {
            for branch in writers.iter() {
                is_found |= self.reads(reader, branch.part);
            }
        }
        is_found
    }

    /// Compares two parts with branches.
    pub(super) fn unions(&mut self, reader: Combinator, writer: Combinator) -> Result<(), Invalid> {
        let readers = self.reader.branches();
        let writers = self.writer.branches();
        let is_comparable = reader == writer
            || reader == Combinator::Any
            || (writers.len() == 1 && (readers.len() == 1 || reader == Combinator::One))
            || (readers.len() == 1 && writer == Combinator::All);
        if !is_comparable {
            let reader = self.reader.describe();
            let writer = self.writer.describe();
            let description = format!(
                "the {{reader}} schema has {reader}, and the {{writer}} one {writer}. \
                 Combine them in the same way"
            );
            self.report("", "COMBINED_TYPE_CHANGED", description);
            return Ok(());
        }
        if readers.len() > writers.len() && reader == Combinator::All {
            let description = "the {reader} schema combines more constraints than the {writer} \
                 one. Keep the same ones";
            self.report("", "PRODUCT_TYPE_EXTENDED", description);
        }
        if readers.len() < writers.len() && writer != Combinator::All {
            let description =
                "the {reader} schema has fewer alternatives than the {writer} one. Keep them all";
            self.report("", "SUM_TYPE_NARROWED", description);
        }
        let is_matched = if writers.len() <= readers.len() {
            self.match_all(&writers, &readers, |check, writer, reader| {
                check.reads(reader.part, writer.part)
            })?
        } else {
            self.match_all(&readers, &writers, |check, reader, writer| {
                check.reads(reader.part, writer.part)
            })?
        };
        if !is_matched {
            let description = "a branch of the {writer} schema has no compatible branch of its \
                 own in the {reader} one. Change each branch only in compatible \
                 ways";
            self.report("", "COMBINED_TYPE_SUBSCHEMAS_CHANGED", description);
        }
        Ok(())
    }

    /// Returns true if each branch in `smaller` can have its own partner in `larger`.
    fn match_all(
        &mut self,
        smaller: &[Branch<'a>],
        larger: &[Branch<'a>],
        fits: Fits<Self, Branch<'a>>,
    ) -> Result<bool, Invalid> {
        let mut matching =
            Matching { partners: vec![None; smaller.len()], owners: vec![None; larger.len()] };
        // Most branches do not change. Pairing those first keeps a large union linear.
        let identical: HashMap<_, _> =
            larger.iter().enumerate().map(|(index, branch)| (branch.fingerprint, index)).collect();
        for (index, &branch) in smaller.iter().enumerate() {
            if let Some(&same) = identical.get(&branch.fingerprint)
                && fits(self, branch, larger[same])
            {
                matching.join(index, same);
            }
        }
        for index in 0..smaller.len() {
            let candidates = |left_vertex: usize| {
                self.comparison.steps.take(larger.len())?;
                self.comparison.bytes_left.take(larger.len() * size_of::<Pair<'_>>())?;
                Ok((0..larger.len())
                    .filter(|&other| fits(self, smaller[left_vertex], larger[other]))
                    .collect())
            };
            if matching.partners[index].is_none() && !matching.extend(index, candidates)? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// Tells whether two branches can be partners.
type Fits<C, B> = fn(&mut C, B, B) -> bool;

/// A maximum matching in a bipartite graph (Kuhn's algorithm). The right vertices are the
/// candidates.
struct Matching {
    /// The candidate of each left vertex.
    partners: Vec<Option<usize>>,
    /// The left vertex of each candidate.
    owners: Vec<Option<usize>>,
}

impl Matching {
    /// Matches two vertices, and returns the left one's former partner.
    fn join(&mut self, left_vertex: usize, candidate: usize) -> Option<usize> {
        self.owners[candidate] = Some(left_vertex);
        self.partners[left_vertex].replace(candidate)
    }

    /// Finds a partner for one more left vertex, and moves others along an augmenting path if it
    /// must.
    fn extend(
        &mut self,
        start: usize,
        mut candidates: impl FnMut(usize) -> Result<Vec<usize>, Invalid>,
    ) -> Result<bool, Invalid> {
        let mut wanted_by = HashMap::new();
        let mut left_vertices = VecDeque::from([start]);
        while let Some(left_vertex) = left_vertices.pop_front() {
            for candidate in candidates(left_vertex)? {
                if *wanted_by.entry(candidate).or_insert(left_vertex) != left_vertex {
                    continue;
                }
                if let Some(owner) = self.owners[candidate] {
                    left_vertices.push_back(owner);
                    continue;
                }
                let mut freed = Some(candidate);
                while let Some(candidate) = freed {
                    freed = self.join(wanted_by[&candidate], candidate);
                }
                return Ok(true);
            }
        }
        Ok(false)
    }
}
