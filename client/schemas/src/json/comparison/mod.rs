//! Finds the reasons why one schema cannot read the data of another, by Confluent's rules.
//!
//! Schemas are recursive, so a pair of subschemas counts as compatible until a [`Check`] finds an
//! incompatibility in it. The pairs that relied on it are then checked again. This needs no
//! recursion, and it ends, because a pair fails only once.

mod arrays;
mod bounds;
mod check;
mod content;
mod objects;
mod part;
mod scalars;
mod unions;

use std::collections::{HashMap, HashSet, VecDeque};

use self::check::{Cause, Check};
use self::part::{Pair, Part};
use super::graph::Graph;
use super::pattern::Pattern;
use super::text::excerpt;
use crate::model::{Incompatibility, Invalid, Policy, Steps};

const REASONS_MAX: usize = 100;
/// Limits the memory, whatever the steps allow.
const BYTES_MAX: usize = 64 << 20;
/// The memory that an assumption takes, with its share of the tables.
const ASSUMPTION_BYTES: usize = 160;

/// The state of the comparison of two schemas.
pub(super) struct Comparison<'a> {
    root: Pair<'a>,
    policy: Policy,
    steps: &'a mut Steps,
    bytes_left: Steps,
    failed: HashSet<Pair<'a>>,
    /// The pairs that count as compatible, each with those that rely on it.
    assumed: HashMap<Pair<'a>, Vec<Pair<'a>>>,
    /// New pairs join at the front, so that a repeated check sees many results at once.
    queue: VecDeque<Pair<'a>>,
    queued: HashSet<Pair<'a>>,
    patterns: HashMap<&'a str, Option<Pattern>>,
}

impl<'a> Comparison<'a> {
    /// Prepares the comparison of two schemas.
    pub(super) fn new(
        reader: &'a Graph,
        writer: &'a Graph,
        policy: Policy,
        steps: &'a mut Steps,
    ) -> Self {
        Self {
            root: Pair {
                reader: Part::whole(reader, Graph::ROOT),
                writer: Part::whole(writer, Graph::ROOT),
            },
            policy,
            steps,
            bytes_left: Steps::new(BYTES_MAX),
            failed: HashSet::new(),
            assumed: HashMap::new(),
            queue: VecDeque::new(),
            queued: HashSet::new(),
            patterns: HashMap::new(),
        }
    }

    /// Returns the reasons. An incompatibility in a definition appears once, under the first path
    /// that leads to it.
    pub(super) fn reasons(mut self) -> Result<Vec<Incompatibility>, Invalid> {
        let mut reasons = Vec::new();
        let mut seen = HashSet::new();
        let mut path = String::from("#");
        let mut stack = vec![(path.len(), String::new(), Cause::Nested(self.root))];
        while reasons.len() < REASONS_MAX
            && let Some((parent_length, segment, cause)) = stack.pop()
        {
            path.truncate(parent_length);
            if !segment.is_empty() {
                path.extend(["/", &segment]);
            }
            match cause {
                Cause::Direct { kind, description } => {
                    let path = if path == "#" { "#/" } else { excerpt(&path) };
                    reasons.push(Incompatibility {
                        kind,
                        path: path.into(),
                        description: format!("At {path}, {description}"),
                    });
                }
                Cause::Nested(pair) if seen.insert(pair) => {
                    let causes = self.final_causes(pair)?.into_iter().take(REASONS_MAX).rev();
                    stack.extend(causes.map(|(segment, cause)| (path.len(), segment, cause)));
                }
                Cause::Nested(_) => {}
            }
        }
        Ok(reasons)
    }

    /// Checks a pair until all its assumptions are verified or refuted.
    fn final_causes(&mut self, pair: Pair<'a>) -> Result<Vec<(String, Cause<'a>)>, Invalid> {
        loop {
            let outcome = Check::run(self, pair)?;
            for assumption in outcome.assumptions {
                self.assume(assumption)?;
            }
            if self.queue.is_empty() {
                return Ok(outcome.causes);
            }
            self.check_queued()?;
        }
    }

    fn check_queued(&mut self) -> Result<(), Invalid> {
        while let Some(pair) = self.queue.pop_front() {
            self.queued.remove(&pair);
            let outcome = Check::run(self, pair)?;
            if outcome.causes.is_empty() {
                for assumption in outcome.assumptions {
                    self.assume(assumption)?.push(pair);
                }
            } else {
                self.fail(pair);
            }
        }
        Ok(())
    }

    /// Queues a pair if it is new, and returns the pairs that rely on it.
    fn assume(&mut self, pair: Pair<'a>) -> Result<&mut Vec<Pair<'a>>, Invalid> {
        self.bytes_left.take(ASSUMPTION_BYTES)?;
        Ok(self.assumed.entry(pair).or_insert_with(|| {
            self.queued.insert(pair);
            self.queue.push_front(pair);
            Vec::with_capacity(1)
        }))
    }

    fn fail(&mut self, pair: Pair<'a>) {
        self.failed.insert(pair);
        for dependent in self.assumed.remove(&pair).unwrap_or_default() {
            if !self.failed.contains(&dependent) && self.queued.insert(dependent) {
                self.queue.push_back(dependent);
            }
        }
    }
}
