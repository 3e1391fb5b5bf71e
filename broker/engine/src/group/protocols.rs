//! The protocols of a group: finds those that all members support, and the one that most of them
//! prefer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::messages::Protocol;

/// The number of members that support each protocol. It is updated as members come and go, so that
/// a join need not check them all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Support(BTreeMap<Arc<str>, usize>);

impl Support {
    /// Adds a member with these protocols.
    pub(super) fn add(&mut self, protocols: &[Protocol]) {
        for name in names(protocols) {
            *self.0.entry(Arc::clone(name)).or_default() += 1;
        }
    }

    /// Removes a member with these protocols.
    pub(super) fn remove(&mut self, protocols: &[Protocol]) {
        for name in names(protocols) {
            let count = self.0.get_mut(name).expect("a removed protocol was added before");
            *count -= 1;
            if *count == 0 {
                self.0.remove(name);
            }
        }
    }

    /// Returns whether all `members` support `protocol`.
    pub(super) fn is_common(&self, protocol: &str, members: usize) -> bool {
        self.0.get(protocol).copied().unwrap_or(0) == members
    }

    /// Returns the protocol that most voters prefer, among those that all `members` support. Each
    /// voter picks the first such protocol in its list; a tie goes to the first in alphabetical
    /// order. Returns `None` if they have none in common.
    pub(super) fn elect<'a>(
        &self,
        voters: impl Iterator<Item = &'a [Protocol]>,
        members: usize,
    ) -> Option<Arc<str>> {
        let mut votes: BTreeMap<&Arc<str>, usize> = BTreeMap::new();
        for preferences in voters {
            let choice =
                preferences.iter().find(|protocol| self.is_common(&protocol.name, members))?;
            *votes.entry(&choice.name).or_default() += 1;
        }
        let most = votes.values().copied().max()?;
        votes.into_iter().find(|(_, count)| *count == most).map(|(name, _)| Arc::clone(name))
    }
}

/// Returns each name once: a client that lists a protocol twice counts only once.
fn names(protocols: &[Protocol]) -> BTreeSet<&Arc<str>> {
    protocols.iter().map(|protocol| &protocol.name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;

    fn preferences(names: &[&str]) -> Vec<Protocol> {
        names.iter().map(|&name| Protocol { name: name.into(), metadata: Bytes::new() }).collect()
    }

    fn elected(preference_lists: &[Vec<Protocol>]) -> Option<String> {
        let mut support = Support::default();
        for preferences in preference_lists.iter() {
            support.add(preferences);
        }
        let voters = preference_lists.iter().map(Vec::as_slice);
        support.elect(voters, preference_lists.len()).map(|name| name.to_string())
    }

    #[test]
    fn the_most_preferred_protocol_that_all_members_support_is_elected() {
        let three = [
            preferences(&["sticky", "range"]),
            preferences(&["roundrobin", "range", "sticky"]),
            preferences(&["range", "sticky"]),
        ];
        assert_eq!(elected(&three).as_deref(), Some("range"), "not all members support roundrobin");
    }

    #[test]
    fn members_without_a_common_protocol_elect_none() {
        assert_eq!(elected(&[preferences(&["range"]), preferences(&["sticky"])]), None);
    }

    #[test]
    fn a_protocol_named_twice_counts_once() {
        let two = [preferences(&["range", "range"]), preferences(&["sticky"])];
        assert_eq!(elected(&two), None);
    }

    #[test]
    fn removing_a_member_removes_its_support() {
        let mut support = Support::default();
        support.add(&preferences(&["range"]));
        support.add(&preferences(&["range", "sticky"]));
        assert!(support.is_common("range", 2) && !support.is_common("sticky", 2));
        support.remove(&preferences(&["range"]));
        assert!(support.is_common("sticky", 1));
    }
}
