//! The loads of the members during an assignment. They find the least loaded member without
//! visiting the others.

use std::collections::{BTreeMap, BTreeSet};

use protocol::StrBytes;

/// The number of tasks of a member, and its index.
type Rank = (usize, usize);

/// The number of tasks of each member. Members and processes are identified by indexes.
pub(super) struct Loads {
    /// The process and the number of tasks of each member.
    members: Vec<(usize, usize)>,
    /// The members of each process.
    processes: Vec<BTreeSet<Rank>>,
    /// The first member of each process.
    lightest: BTreeSet<Rank>,
}

impl Loads {
    /// Takes the process id and the number of tasks of each member.
    pub(super) fn new<'a>(members: impl Iterator<Item = (&'a StrBytes, usize)>) -> Self {
        let mut indexes = BTreeMap::new();
        let members = Vec::from_iter(members.map(|(process, load)| {
            let next = indexes.len();
            (*indexes.entry(process).or_insert(next), load)
        }));
        let mut processes = vec![BTreeSet::new(); indexes.len()];
        for (at, (process, load)) in members.iter().enumerate() {
            processes[*process].insert((*load, at));
        }
        let lightest = processes.iter().filter_map(BTreeSet::first).copied().collect();
        Self { members, processes, lightest }
    }

    pub(super) fn process(&self, member: usize) -> usize {
        self.members[member].0
    }

    pub(super) fn load(&self, member: usize) -> usize {
        self.members[member].1
    }

    /// Returns the member with the fewest tasks outside these processes.
    pub(super) fn lightest(&self, taken: &BTreeSet<usize>) -> Option<usize> {
        self.lightest.iter().map(|(_, at)| *at).find(|at| !taken.contains(&self.process(*at)))
    }

    /// Counts one more task of a member.
    pub(super) fn add(&mut self, member: usize) {
        let (process, load) = &mut self.members[member];
        let ranks = &mut self.processes[*process];
        self.lightest.remove(ranks.first().expect("the process has this member"));
        ranks.remove(&(*load, member));
        *load += 1;
        ranks.insert((*load, member));
        self.lightest.extend(ranks.first());
    }
}
