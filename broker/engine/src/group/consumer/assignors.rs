//! Assignors decide which member reads which partition. Each partition of a subscribed topic goes
//! to exactly one subscriber.
//!
//! | | |
//! |---|---|
//! | `uniform` | gives members equal numbers of partitions, and moves as few as possible |
//! | `range` | gives each member consecutive partitions, co-partitioned across topics with the same subscribers, as stream joins require |
//!
//! Where several members qualify, `uniform` prefers one in the rack of a replica (KIP-881), and
//! spreads each topic over the members.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

use protocol::ids::{PartitionIndex, TopicId};

use super::{PartitionSet, TopicIdPartition};
use crate::group::ids::{InstanceId, MemberId};

/// The number of members among which one in the rack of a replica is sought. Members choose their
/// racks, so an unlimited search could visit each member for each partition.
const RACK_SEARCH_MAX: usize = 256;

/// The number of partitions and subscribers that each phase of `uniform` may visit. The next
/// assignment continues from its result.
const STEPS_MAX: usize = 500_000;

/// The number of passes that each phase of `uniform` may make even in the largest group.
const PASSES_MIN: usize = 4;

/// A member that takes part in the assignment.
pub(super) struct Subscriber<'a> {
    pub(super) id: &'a MemberId,
    pub(super) instance_id: Option<&'a InstanceId>,
    pub(super) rack: Option<&'a str>,
    /// The topics that it subscribes to. All of them exist in the `TopicRacks`.
    pub(super) topics: &'a BTreeSet<TopicId>,
    /// Its previous target assignment.
    pub(super) before: Option<&'a PartitionSet>,
}

/// The subscribed topics. For each partition: the racks of its replicas.
pub(super) type TopicRacks = BTreeMap<TopicId, Vec<BTreeSet<Arc<str>>>>;

/// An assignment strategy. Returns the partitions of each subscriber, in the order of the
/// subscribers.
pub(super) type Assignor = fn(&[Subscriber<'_>], &TopicRacks) -> Vec<PartitionSet>;

/// All assignors, under Kafka's names.
pub(super) const ASSIGNORS: [(&str, Assignor); 2] = [("uniform", uniform), ("range", range)];

/// Returns the assignor with this name. Kafka's class names are accepted, too.
pub fn known_assignor(name: &str) -> Option<&'static str> {
    let class = name.strip_prefix("org.apache.kafka.coordinator.group.assignor.");
    let class = class.and_then(|class| class.strip_suffix("Assignor")).map(str::to_lowercase);
    let is_it = |known: &&str| *known == class.as_deref().unwrap_or(name);
    ASSIGNORS.iter().map(|(known, _)| *known).find(is_it)
}

fn uniform(subscribers: &[Subscriber<'_>], topic_racks: &TopicRacks) -> Vec<PartitionSet> {
    let mut balancer = Balancer::of(subscribers, retained_partitions(subscribers, topic_racks));
    let topics_by_subscribers = topics_by_subscribers(subscribers);
    let candidates: usize = topics_by_subscribers.iter().map(|(members, _)| members.len()).sum();
    let partitions: usize = topic_racks.values().map(Vec::len).sum();
    let passes = (STEPS_MAX / (candidates + partitions).max(1)).max(PASSES_MIN);
    // Members with the most partitions donate first, which avoids needless moves. If their
    // subscriptions differ, one pass may move only a few partitions.
    for from in [Donors::None, Donors::MostLoaded, Donors::Overloaded] {
        for _ in 0..passes {
            let mut has_moved = false;
            for (candidates, topics) in &topics_by_subscribers {
                balancer.set_candidates(candidates);
                for topic in topics {
                    has_moved |= balancer.assign_topic(*topic, &topic_racks[topic], from);
                }
            }
            // After the first pass, every partition has an owner.
            if !has_moved || from == Donors::None {
                break;
            }
        }
    }
    balancer.assignments
}

/// Returns the topics, grouped by their set of subscribers. In most groups, all members subscribe
/// to all topics.
fn topics_by_subscribers(subscribers: &[Subscriber<'_>]) -> Vec<(Vec<usize>, Vec<TopicId>)> {
    let subscriptions = members_by_subscription(subscribers);
    let mut wanted: BTreeMap<TopicId, Vec<usize>> = BTreeMap::new();
    for (topics, members) in &subscriptions {
        for topic in topics.iter() {
            wanted.entry(*topic).or_default().push(members[0]);
        }
    }
    // The first member represents all members with its subscription, which keeps comparisons short.
    let mut by_first_members: BTreeMap<Vec<usize>, Vec<TopicId>> = BTreeMap::new();
    for (topic, first_members) in wanted {
        by_first_members.entry(first_members).or_default().push(topic);
    }
    let peers: BTreeMap<usize, &Vec<usize>> =
        subscriptions.values().map(|members| (members[0], members)).collect();
    let candidates =
        |firsts: &[usize]| firsts.iter().flat_map(|first| peers[first].iter().copied()).collect();
    by_first_members.into_iter().map(|(firsts, topics)| (candidates(&firsts), topics)).collect()
}

/// Returns the members of each set of topics, in ascending order.
fn members_by_subscription<'a>(
    subscribers: &[Subscriber<'a>],
) -> BTreeMap<&'a BTreeSet<TopicId>, Vec<usize>> {
    // Members with the same subscription share one set. Comparing its address avoids comparing each
    // topic for each member.
    let mut by_address: BTreeMap<*const BTreeSet<TopicId>, Vec<usize>> = BTreeMap::new();
    for (at, subscriber) in subscribers.iter().enumerate() {
        by_address.entry(std::ptr::from_ref(subscriber.topics)).or_default().push(at);
    }
    let mut by_topics: BTreeMap<&BTreeSet<TopicId>, Vec<usize>> = BTreeMap::new();
    for members in by_address.into_values() {
        let topics = subscribers[members[0]].topics;
        by_topics.entry(topics).or_default().extend(members);
    }
    for members in by_topics.values_mut() {
        members.sort_unstable();
    }
    by_topics
}

/// Returns the partitions that each member keeps: its previous partitions, if they exist and it
/// still subscribes to them.
fn retained_partitions(
    subscribers: &[Subscriber<'_>],
    topic_racks: &TopicRacks,
) -> Vec<PartitionSet> {
    let mut taken = PartitionSet::new();
    let keeps = |subscriber: &Subscriber<'_>, (topic, index): &TopicIdPartition| {
        let partitions = topic_racks.get(topic).map_or(0, Vec::len);
        subscriber.topics.contains(topic)
            && usize::try_from(index.get()).is_ok_and(|at| at < partitions)
    };
    let assignments = subscribers.iter().map(|subscriber| {
        let before = subscriber.before.into_iter().flatten();
        before
            .filter(|partition| keeps(subscriber, partition) && taken.insert(**partition))
            .copied()
            .collect()
    });
    assignments.collect()
}

/// The members that may lose a partition. Each has at least two more partitions than some other
/// subscriber.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Donors {
    /// No member: only partitions without an owner are assigned.
    None,
    /// Only the members that have the most partitions of all subscribers.
    MostLoaded,
    /// All members that have at least two more partitions than some other subscriber.
    Overloaded,
}

/// An assignment in progress. It handles one topic at a time.
struct Balancer<'a> {
    subscribers: &'a [Subscriber<'a>],
    assignments: Vec<PartitionSet>,
    /// The owner of each partition.
    owners: BTreeMap<TopicIdPartition, usize>,
    /// The subscribers of the topic, sorted by rank, because in a large group the lowest rank is
    /// looked up thousands of times.
    candidates: BTreeSet<Rank>,
    /// The number of partitions of the topic that each subscriber has.
    topic_counts: Vec<usize>,
}

/// A subscriber's number of partitions in total, its number of partitions of the topic, and its
/// index.
type Rank = (usize, usize, usize);

impl<'a> Balancer<'a> {
    fn of(subscribers: &'a [Subscriber<'a>], assignments: Vec<PartitionSet>) -> Self {
        let owned = |(at, assignment): (usize, &PartitionSet)| {
            assignment.iter().map(move |partition| (*partition, at)).collect::<Vec<_>>()
        };
        let owners = assignments.iter().enumerate().flat_map(owned).collect();
        let topic_counts = vec![0; subscribers.len()];
        Self { subscribers, assignments, owners, candidates: BTreeSet::new(), topic_counts }
    }

    fn rank(&self, at: usize) -> Rank {
        (self.assignments[at].len(), self.topic_counts[at], at)
    }

    /// Sets the subscribers of the next topics.
    fn set_candidates(&mut self, candidates: &[usize]) {
        self.candidates = candidates.iter().map(|at| self.rank(*at)).collect();
    }

    /// Changes a subscriber's partitions, and updates its rank.
    fn change(&mut self, at: usize, change: impl FnOnce(&mut PartitionSet, &mut usize)) {
        self.candidates.remove(&self.rank(at));
        change(&mut self.assignments[at], &mut self.topic_counts[at]);
        self.candidates.insert(self.rank(at));
    }

    /// Returns the lowest and the highest number of partitions that a subscriber has.
    fn extremes(&self) -> (usize, usize) {
        let has = |rank: Option<&Rank>| rank.expect("the topic has a subscriber").0;
        (has(self.candidates.first()), has(self.candidates.last()))
    }

    /// Assigns the partitions of a topic. Returns whether any of them has a new owner.
    fn assign_topic(&mut self, topic: TopicId, racks: &[BTreeSet<Arc<str>>], from: Donors) -> bool {
        let (least, most) = self.extremes();
        if from != Donors::None && most < least + 2 {
            return false;
        }
        for owner in self.owners_of(topic) {
            self.change(owner, |_, topic_count| *topic_count += 1);
        }
        let mut partitions: Vec<_> = (0..).map(PartitionIndex).zip(racks).collect();
        if from != Donors::None {
            // In this order the donors alternate, so one pass balances them.
            let loads = self.loads_at_donation(topic);
            partitions.sort_by_cached_key(|(index, _)| Reverse((loads.get(index), *index)));
        }
        let mut has_moved = false;
        for (index, racks) in partitions {
            has_moved |= self.assign_partition((topic, index), racks, from);
        }
        for owner in self.owners_of(topic) {
            self.change(owner, |_, topic_count| *topic_count = 0);
        }
        has_moved
    }

    /// Returns for each partition of a topic how many partitions its owner would have when it gives
    /// this one away. An owner keeps its first ones, as in Kafka.
    fn loads_at_donation(&self, topic: TopicId) -> BTreeMap<PartitionIndex, usize> {
        let mut left = BTreeMap::new();
        let loads = self.owners.range(partitions_of(topic)).rev().map(|((_, index), owner)| {
            let load = left.entry(*owner).or_insert_with(|| self.assignments[*owner].len());
            *load -= 1;
            (*index, *load + 1)
        });
        loads.collect()
    }

    fn owners_of(&self, topic: TopicId) -> Vec<usize> {
        self.owners.range(partitions_of(topic)).map(|(_, owner)| *owner).collect()
    }

    fn assign_partition(
        &mut self,
        partition: TopicIdPartition,
        racks: &BTreeSet<Arc<str>>,
        from: Donors,
    ) -> bool {
        let (least, most) = self.extremes();
        let owner = self.owners.get(&partition).copied();
        let keeps = |owner: usize| {
            let has = self.assignments[owner].len();
            match from {
                Donors::None => true,
                _ if has < least + 2 => true,
                Donors::MostLoaded => has < most,
                Donors::Overloaded => false,
            }
        };
        if owner.is_some_and(keeps) {
            return false;
        }
        let next = self.next(least, racks);
        if let Some(owner) = owner {
            self.change(owner, |assignment, topic_count| {
                assignment.remove(&partition);
                *topic_count -= 1;
            });
        }
        self.change(next, |assignment, topic_count| {
            assignment.insert(partition);
            *topic_count += 1;
        });
        self.owners.insert(partition, next);
        true
    }

    /// Returns a member with the fewest partitions: preferably in the rack of a replica, then with
    /// the fewest partitions of the topic.
    fn next(&self, least: usize, racks: &BTreeSet<Arc<str>>) -> usize {
        let is_in_replica_rack =
            |at: usize| self.subscribers[at].rack.is_none_or(|rack| racks.contains(rack));
        let mut least_loaded = self.candidates.range((least, 0, 0)..(least + 1, 0, 0));
        let in_replica_rack =
            least_loaded.clone().take(RACK_SEARCH_MAX).find(|(.., at)| is_in_replica_rack(*at));
        in_replica_rack.or_else(|| least_loaded.next()).expect("the topic has a subscriber").2
    }
}

fn partitions_of(topic: TopicId) -> RangeInclusive<TopicIdPartition> {
    (topic, PartitionIndex(0))..=(topic, PartitionIndex(i32::MAX))
}

fn range(subscribers: &[Subscriber<'_>], topic_racks: &TopicRacks) -> Vec<PartitionSet> {
    let mut assignments = vec![PartitionSet::new(); subscribers.len()];
    for (mut candidates, topics) in topics_by_subscribers(subscribers) {
        // Static members are sorted by instance id, so they get the same partitions after a
        // restart.
        candidates.sort_by_key(|at| {
            (
                subscribers[*at].instance_id.is_none(),
                subscribers[*at].instance_id,
                subscribers[*at].id,
            )
        });
        for topic in topics {
            assign_ranges(&candidates, topic, topic_racks[&topic].len(), &mut assignments);
        }
    }
    assignments
}

/// Gives each member a range of consecutive partitions.
fn assign_ranges(
    candidates: &[usize],
    topic: TopicId,
    partitions: usize,
    assignments: &mut [PartitionSet],
) {
    let mut indexes = (0..).map(PartitionIndex).take(partitions);
    for (at, candidate) in candidates.iter().enumerate().take(partitions) {
        let more = usize::from(at < partitions % candidates.len());
        let run = indexes.by_ref().take(partitions / candidates.len() + more);
        assignments[*candidate].extend(run.map(|index| (topic, index)));
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use uuid::Uuid;

    use super::*;

    fn topic(number: u8) -> TopicId {
        TopicId(Uuid::from_u128(u128::from(number) + 1))
    }

    /// Topics with these numbers of partitions. All replicas of a partition are in one rack.
    fn topic_racks(topics: &[u8]) -> TopicRacks {
        let racks = |partition: u8| BTreeSet::from([["a", "b"][usize::from(partition % 2)].into()]);
        let topics = topics.iter().zip(0..);
        topics.map(|(count, number)| (topic(number), (0..*count).map(racks).collect())).collect()
    }

    /// Regression: each partition visited each member, which takes minutes at this size.
    #[test]
    fn a_huge_group_in_a_rack_without_replicas_is_balanced() {
        let ids = Vec::from_iter((0..40_000).map(|number| MemberId::new(&number.to_string())));
        let topics = BTreeSet::from([topic(0)]);
        let subscribers = Vec::from_iter(ids.iter().map(|id| Subscriber {
            id,
            instance_id: None,
            rack: Some("nowhere"),
            topics: &topics,
            before: None,
        }));
        let racks = TopicRacks::from([(topic(0), vec![BTreeSet::new(); 80_000])]);
        assert!(uniform(&subscribers, &racks).iter().all(|assignment| assignment.len() == 2));
    }

    /// Regression: each pass over all partitions moved only a few of them.
    #[test]
    fn two_members_with_long_ranges_are_balanced_with_a_third() {
        let racks = TopicRacks::from([(topic(0), vec![BTreeSet::new(); 48_000])]);
        let before = run_assignor(range, &[1, 1], &racks, &[]);
        let after = run_assignor(uniform, &[1, 1, 1], &racks, &before);
        let sizes = Vec::from_iter(after.iter().map(PartitionSet::len));
        assert_eq!(sizes, [16_000; 3]);
    }

    #[test]
    fn one_pass_balances_members_with_long_ranges() {
        let racks = vec![BTreeSet::new(); 600];
        let assignments = run_assignor(range, &[1, 1, 0], &[(topic(0), racks.clone())].into(), &[]);
        let id = MemberId::new("member");
        let topics = BTreeSet::from([topic(0)]);
        let subscribers = [(); 3].map(|()| Subscriber {
            id: &id,
            instance_id: None,
            rack: None,
            topics: &topics,
            before: None,
        });
        let mut balancer = Balancer::of(&subscribers, assignments);
        balancer.set_candidates(&[0, 1, 2]);
        balancer.assign_topic(topic(0), &racks, Donors::MostLoaded);
        assert_eq!(balancer.extremes(), (200, 200));
    }

    /// Regression: each topic visited each member.
    #[test]
    fn a_huge_group_shares_one_subscription_to_many_topics() {
        let ids = Vec::from_iter((0..20_000).map(|number| MemberId::new(&number.to_string())));
        let topics = BTreeSet::from_iter((1..=40_000).map(|id| TopicId(Uuid::from_u128(id))));
        let subscribers = Vec::from_iter(ids.iter().map(|id| Subscriber {
            id,
            instance_id: None,
            rack: None,
            topics: &topics,
            before: None,
        }));
        let racks: TopicRacks = topics.iter().map(|id| (*id, vec![BTreeSet::new()])).collect();
        for (name, assignor) in ASSIGNORS {
            let assigned: usize =
                assignor(&subscribers, &racks).iter().map(PartitionSet::len).sum();
            assert_eq!(assigned, topics.len(), "{name}");
        }
    }

    /// Runs the assignor for members that subscribe to the topics whose bits are set.
    fn run_assignor(
        assignor: Assignor,
        subscription_bits: &[u8],
        topic_racks: &TopicRacks,
        before: &[PartitionSet],
    ) -> Vec<PartitionSet> {
        let ids: Vec<MemberId> =
            (0..subscription_bits.len()).map(|at| at.to_string().into()).collect();
        let topics = |subscription_bits: &u8| {
            (0..3).filter(|bit| subscription_bits & (1 << bit) != 0).map(topic).collect()
        };
        let topics: Vec<BTreeSet<TopicId>> = subscription_bits.iter().map(topics).collect();
        let subscribers =
            ids.iter().zip(&topics).enumerate().map(|(at, (id, topics))| Subscriber {
                id,
                instance_id: None,
                rack: [None, Some("a"), Some("b")][at % 3],
                topics,
                before: before.get(at),
            });
        assignor(&subscribers.collect::<Vec<_>>(), topic_racks)
    }

    proptest! {
        #[test]
        fn every_partition_is_assigned_to_exactly_one_subscriber(
            subscription_bits in prop::collection::vec(0u8..8, 1..7),
            topics in prop::collection::vec(0u8..12, 3),
            fewer in 0usize..3,
        ) {
            let topic_racks = topic_racks(&topics);
            for (name, assignor) in ASSIGNORS {
                let before = run_assignor(assignor, &subscription_bits[fewer.min(subscription_bits.len() - 1)..], &topic_racks, &[]);
                let assignments = run_assignor(assignor, &subscription_bits, &topic_racks, &before);
                let mut given = PartitionSet::new();
                for (assignment, subscription_bits) in assignments.iter().zip(&subscription_bits) {
                    for partition in assignment {
                        prop_assert!(given.insert(*partition), "{name}: {partition:?} is assigned twice");
                        prop_assert!((0..3).any(|bit| subscription_bits & (1 << bit) != 0 && topic(bit) == partition.0));
                    }
                }
                let is_wanted = |bit: &usize| subscription_bits.iter().any(|subscription_bits| subscription_bits & (1 << bit) != 0);
                let wanted: usize = (0..3).filter(is_wanted).map(|bit| usize::from(topics[bit])).sum();
                prop_assert_eq!(given.len(), wanted, "{}", name);
            }
        }

        #[test]
        fn equal_subscribers_are_balanced_and_few_partitions_move(members in 1usize..9, count in 0u8..40, joins in 0usize..4) {
            let topic_racks = topic_racks(&[count, 3, 0]);
            let before = run_assignor(uniform, &vec![3; members], &topic_racks, &[]);
            let after = run_assignor(uniform, &vec![3; members + joins], &topic_racks, &before);
            for assignments in [&before, &after] {
                let sizes = || assignments.iter().map(PartitionSet::len);
                prop_assert!(sizes().max() <= sizes().min().map(|least| least + 1));
            }
            let moved: usize = after.iter().skip(members).map(PartitionSet::len).sum();
            let stayed: usize = before.iter().zip(&after).map(|(one, other)| one.intersection(other).count()).sum();
            prop_assert_eq!(moved + stayed, usize::from(count) + 3);
        }
    }

    /// librdkafka's own tests rely on this behavior.
    #[test]
    fn a_member_that_loses_partitions_keeps_the_first_ones() {
        let topic_racks = topic_racks(&[6]);
        let mut assignments = Vec::new();
        for expected in [
            &[&[0, 1, 2, 3, 4, 5][..]][..],
            &[&[0, 1, 2], &[3, 4, 5]],
            &[&[0, 1], &[3, 4], &[2, 5]],
        ] {
            assignments =
                run_assignor(uniform, &vec![1; expected.len()], &topic_racks, &assignments);
            let numbers = |assignment: &PartitionSet| {
                assignment.iter().map(|partition| partition.1.get()).collect::<Vec<_>>()
            };
            assert_eq!(assignments.iter().map(numbers).collect::<Vec<_>>(), expected);
        }
    }

    #[test]
    fn an_assignor_is_known_by_its_name_and_by_kafkas_class() {
        let class = "org.apache.kafka.coordinator.group.assignor.RangeAssignor";
        let names = ["uniform", class, "com.example.Own"];
        assert_eq!(names.map(known_assignor), [Some("uniform"), Some("range"), None]);
    }

    #[test]
    fn a_range_has_the_same_partition_numbers_in_each_topic() {
        let numbers = |assignment: &PartitionSet, topic_number: u8| {
            assignment
                .iter()
                .filter(|partition| partition.0 == topic(topic_number))
                .map(|partition| partition.1.get())
                .collect::<Vec<_>>()
        };
        let assignments = run_assignor(range, &[3, 3, 3], &topic_racks(&[7, 7, 0]), &[]);
        assert_eq!(numbers(&assignments[0], 0), [0, 1, 2]);
        assert_eq!(numbers(&assignments[2], 0), [5, 6]);
        assert!(
            assignments.iter().all(|assignment| numbers(assignment, 0) == numbers(assignment, 1))
        );
    }

    #[test]
    fn among_equal_assignments_partitions_stay_in_their_rack() {
        let assignments = run_assignor(uniform, &[0, 1, 1], &topic_racks(&[8, 0, 0]), &[]);
        assert!(assignments[1].iter().all(|(_, index)| index.get() % 2 == 0), "{assignments:?}");
    }
}
