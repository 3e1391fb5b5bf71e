//! Assignors: the group leader uses one to assign partitions to members.
//!
//! They are pure functions of the members and partition counts. The range and round-robin assignors
//! follow Kafka's algorithms. The sticky assignor may produce a different assignment than Kafka's.

mod range;
mod round_robin;
mod sticky;

use std::collections::BTreeMap;

use protocol::ids::{PartitionIndex, TopicName, TopicPartition};

/// An assignment strategy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Assignor {
    /// Assigns consecutive partitions of each topic to each member, so partition 3 of two topics
    /// goes to the same member.
    Range,
    /// Assigns all partitions in round-robin order.
    RoundRobin,
    /// Balances the partitions with as few moves as possible, while members continue to consume
    /// (KIP-429).
    CooperativeSticky,
}

impl Assignor {
    /// Returns its name in the protocol.
    pub fn name(self) -> &'static str {
        match self {
            Self::Range => "range",
            Self::RoundRobin => "roundrobin",
            Self::CooperativeSticky => "cooperative-sticky",
        }
    }

    /// Returns the assignor with this name.
    pub fn from_name(name: &str) -> Option<Self> {
        let all = [Self::Range, Self::RoundRobin, Self::CooperativeSticky];
        all.into_iter().find(|assignor| assignor.name() == name)
    }

    /// Returns whether members keep their partitions during a rebalance.
    pub fn is_cooperative(self) -> bool {
        matches!(self, Self::CooperativeSticky)
    }

    /// Assigns the partitions of the topics, given their partition counts. Every member gets an
    /// entry.
    pub fn assign(
        self,
        members: &[Member],
        counts: &BTreeMap<TopicName, i32>,
    ) -> BTreeMap<String, Vec<TopicPartition>> {
        let mut sorted: Vec<&Member> = members.iter().collect();
        sorted.sort_by(|a, b| a.rank().cmp(&b.rank()));
        let mut assignment: Assignment =
            members.iter().map(|member| (member.id.clone(), Vec::new())).collect();
        match self {
            Self::Range => range::assign(&sorted, counts, &mut assignment),
            Self::RoundRobin => round_robin::assign(&sorted, counts, &mut assignment),
            Self::CooperativeSticky => sticky::assign(&sorted, counts, &mut assignment),
        }
        assignment
    }
}

/// A group member, as the leader sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member {
    /// The id that the coordinator assigned.
    pub id: String,
    /// The `group.instance.id` of a static member.
    pub instance: Option<String>,
    /// The topics that it subscribes to.
    pub topics: Vec<TopicName>,
    /// The partitions that it reports as owned.
    pub owned: Vec<TopicPartition>,
    /// The generation in which it received them; −1 if it does not report one.
    pub generation: i32,
}

impl Member {
    /// Sorts static members first, by their instance ids, so that a restart does not change the
    /// order.
    fn rank(&self) -> (bool, &str) {
        match &self.instance {
            Some(instance) => (false, instance),
            None => (true, &self.id),
        }
    }

    fn subscribes_to(&self, topic: &TopicName) -> bool {
        self.topics.contains(topic)
    }
}

type Assignment = BTreeMap<String, Vec<TopicPartition>>;

/// The partitions of a topic.
fn partitions(topic: &TopicName, count: i32) -> impl Iterator<Item = TopicPartition> + use<> {
    let topic = topic.clone();
    let name =
        move |index| TopicPartition { topic: topic.clone(), partition: PartitionIndex(index) };
    (0..count).map(name)
}

#[cfg(test)]
pub(super) mod testing {
    use super::*;

    pub(crate) fn topic(name: &str) -> TopicName {
        TopicName::new(name).expect("a valid name")
    }

    pub(crate) fn member(id: &str, topics: &[&str]) -> Member {
        let topics = topics.iter().map(|name| topic(name)).collect();
        Member { id: id.into(), topics, generation: -1, ..Member::default() }
    }

    pub(crate) fn counts(topics: &[(&str, i32)]) -> BTreeMap<TopicName, i32> {
        topics.iter().map(|(name, count)| (topic(name), *count)).collect()
    }

    /// Formats an assignment as `a: t-0 t-1; b: t-2`.
    pub(crate) fn shown(assignment: &BTreeMap<String, Vec<TopicPartition>>) -> String {
        let line = |(member, partitions): (&String, &Vec<TopicPartition>)| {
            let partitions: Vec<String> = partitions.iter().map(ToString::to_string).collect();
            format!("{member}: {}", partitions.join(" "))
        };
        assignment.iter().map(line).collect::<Vec<_>>().join("; ")
    }
}
