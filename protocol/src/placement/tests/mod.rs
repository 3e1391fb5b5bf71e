//! Tests of placement, with examples and with random clusters.

mod traffic;

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;
use crate::ids::{PartitionIndex, TopicName, TopicPartition};
use crate::traffic::Traffic;

const MB: u64 = 1 << 20;

/// Returns available brokers, numbered from 1. Each character names the rack of one broker, and `-`
/// stands for no rack.
fn brokers(racks: &str) -> Vec<Broker> {
    let broker = |(id, rack): (i32, char)| {
        let rack = (rack != '-').then(|| rack.to_string().into());
        Broker { id: NodeId(id), rack, state: State::Available, headroom: None }
    };
    (1..).zip(racks.chars()).map(broker).collect()
}

fn name(topic: usize) -> TopicName {
    TopicName::new(&format!("t{topic}")).expect("a valid name")
}

fn partition(topic: usize, index: i32, replicas: Vec<NodeId>, bytes: u64) -> Partition {
    let id = TopicPartition { topic: name(topic), partition: PartitionIndex(index) };
    Partition { id, replicas, bytes, traffic: Traffic::default() }
}

/// Returns a topic whose partitions have these replicas, and 10 MB each.
fn topic(replicas: &[&[i32]]) -> Vec<Partition> {
    let ids = |ids: &[i32]| ids.iter().copied().map(NodeId).collect();
    (0..).zip(replicas).map(|(index, one)| partition(0, index, ids(one), 10 * MB)).collect()
}

/// Returns topics with partitions of these sizes, as the controller would create them on these
/// brokers.
fn created(brokers: &[Broker], factor: usize, topics: &[Vec<u64>]) -> Vec<Partition> {
    let of_topic = |(topic, sizes): (usize, &Vec<u64>)| {
        let placed = (0..).zip(place(brokers, topic, sizes.len(), factor)).zip(sizes.clone());
        placed.map(move |((index, replicas), bytes)| partition(topic, index, replicas, bytes))
    };
    topics.iter().enumerate().flat_map(of_topic).collect()
}

fn targets(planner: &Planner) -> Vec<Vec<i32>> {
    planner.moves().iter().map(|one| one.replicas.iter().map(|id| id.get()).collect()).collect()
}

fn balanced(brokers: Vec<Broker>, partitions: Vec<Partition>) -> Planner {
    let mut planner = Planner::new(brokers, partitions);
    planner.balance();
    planner
}

fn each(planner: &Planner, quantity: impl Fn(&Load) -> u64) -> Vec<u64> {
    planner.loads().values().map(quantity).collect()
}

fn assert_bytes_within_a_tenth(planner: &Planner) {
    let bytes = each(planner, |load| load.bytes);
    let average = bytes.iter().sum::<u64>() / bytes.len() as u64;
    assert!(bytes.iter().all(|one| one.abs_diff(average) <= average / 10), "{bytes:?}");
}

#[test]
fn new_and_existing_partitions_avoid_full_brokers_and_spread_over_racks() {
    let mut brokers = brokers("aabbc");
    brokers[2].state = State::Full;
    for replicas in place(&brokers, 0, 20, 3) {
        assert!(replicas.contains(&NodeId(4)) && replicas.contains(&NodeId(5)), "{replicas:?}");
    }
    let mut planner = Planner::new(brokers, topic(&[&[2]]));
    planner.replicate(&name(0), 3).expect("there are enough brokers");
    assert_eq!(targets(&planner), [[2, 4, 5]]);
}

#[test]
fn surplus_replicas_on_dead_brokers_are_removed_first_and_then_the_last_ones() {
    let mut planner = Planner::new(brokers("---"), topic(&[&[2, 3, 1], &[9, 3, 1]]));
    planner.replicate(&name(0), 2).expect("nothing is added");
    assert_eq!(targets(&planner), [[2, 3], [3, 1]]);
}

#[test]
fn a_drained_broker_is_replaced_by_the_least_loaded_ones() {
    let mut planner = Planner::new(brokers("----"), topic(&[&[1, 2], &[2, 3], &[3, 2]]));
    planner.drain(NodeId(2)).expect("there are other brokers");
    assert_eq!(targets(&planner), [[1, 4], [1, 3], [3, 4]]);
}

#[test]
fn a_broker_cannot_be_drained_if_no_other_broker_has_free_space() {
    let drain = |headroom| {
        let mut brokers = brokers("---");
        brokers[2].headroom = Some(headroom);
        Planner::new(brokers, topic(&[&[1, 2], &[2, 1]])).drain(NodeId(2))
    };
    assert!(drain(20 * MB).is_ok() && drain(19 * MB).is_err());
}

#[test]
fn a_fourth_broker_gets_a_quarter_of_everything_and_nothing_else_moves() {
    let topics = [vec![0; 48], vec![22 * MB; 12], vec![MB; 4]];
    let planner = balanced(brokers("----"), created(&brokers("---"), 3, &topics));
    assert_eq!(each(&planner, |load| load.bytes), [201 * MB; 4]);
    assert_eq!(each(&planner, |load| load.replicas), [48; 4]);
    assert_eq!(each(&planner, |load| load.leaders), [16; 4]);
    assert_eq!(planner.moves().iter().map(Move::bytes).sum::<u64>(), 201 * MB);
}

#[test]
fn a_skewed_topic_is_balanced_by_exchanging_partitions() {
    let sizes = (0..16).map(|index| if index % 4 == 0 { 100 * MB } else { MB }).collect();
    let planner = balanced(brokers("----"), created(&brokers("----"), 1, &[sizes]));
    assert_eq!(each(&planner, |load| load.bytes), [103 * MB; 4]);
}

#[test]
fn one_huge_partition_does_not_drive_empty_ones_off_its_broker() {
    let mut topics = vec![vec![0]; 29];
    topics.push(vec![1000 * MB]);
    assert_eq!(balanced(brokers("---"), created(&brokers("---"), 1, &topics)).moves(), []);
}

#[test]
fn balancing_spreads_a_partition_over_a_new_rack() {
    let planner = balanced(brokers("aab"), topic(&[&[1, 2][..]; 4]));
    assert_eq!(each(&planner, |load| load.replicas), [2, 2, 4]);
}

#[test]
fn the_only_broker_with_a_rack_gets_no_more_than_its_share() {
    let planner = balanced(brokers("---a"), created(&brokers("---"), 2, &[vec![0; 12]]));
    assert_eq!(each(&planner, |load| load.replicas), [6; 4]);
}

/// Regression test: a broker that was down led the fewest partitions, so the planner made it the
/// preferred leader of more partitions.
#[test]
fn a_partition_with_a_replica_on_a_dead_broker_stays_as_it_is() {
    assert_eq!(balanced(brokers("--"), topic(&[&[1, 9][..]; 4])).moves(), []);
}

#[test]
fn twenty_thousand_partitions_are_balanced() {
    let topics: Vec<Vec<u64>> = (1..=400).map(|topic| vec![topic * MB; 50]).collect();
    let planner = balanced(brokers("abcabcabc"), created(&brokers("abcabc"), 3, &topics));
    assert_bytes_within_a_tenth(&planner);
    let copied: u64 = planner.moves().iter().map(Move::bytes).sum();
    let needed: u64 = each(&planner, |load| load.bytes)[6..].iter().sum();
    assert!(copied <= needed + needed / 20, "{copied} bytes for {needed}");
}

fn any_broker() -> impl Strategy<Value = (char, State, Option<u64>)> {
    let state =
        prop_oneof![8 => Just(State::Available), 1 => Just(State::Full), 1 => Just(State::Down)];
    (prop::char::range('a', 'c'), state, prop::option::weighted(0.2, 0..500 * MB))
}

fn any_topics() -> impl Strategy<Value = Vec<Vec<u64>>> {
    let size = prop_oneof![Just(0), 0..MB, 0..50 * MB, 0..400 * MB];
    prop::collection::vec(prop::collection::vec(size, 1..16), 0..8)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 500, failure_persistence: None, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn every_plan_is_safe_and_complete(
        drawn in prop::collection::vec(any_broker(), 3..8), topics in any_topics(), factor in 1..4usize,
    ) {
        let before = created(&brokers("---"), factor, &topics);
        let mut brokers = brokers(&drawn.iter().map(|(rack, ..)| *rack).collect::<String>());
        for (broker, (_, state, headroom)) in brokers.iter_mut().zip(drawn) {
            broker.state = state;
            broker.headroom = headroom;
        }
        let broker = |id: &NodeId| &brokers[id.get() as usize - 1];
        let racks = |ids: &[NodeId]| ids.iter().map(|id| &broker(id).rack).collect::<BTreeSet<_>>().len();
        let mut after = before.clone();
        let mut incoming = BTreeMap::<NodeId, u64>::new();
        for one in balanced(brokers.clone(), before).moves() {
            prop_assert_eq!(one.replicas.iter().collect::<BTreeSet<_>>().len(), factor);
            prop_assert!(racks(&one.replicas) >= racks(&one.partition.replicas));
            for id in one.added() {
                let bytes = incoming.entry(id).or_default();
                *bytes += one.partition.bytes;
                prop_assert!(broker(&id).state == State::Available && broker(&id).headroom.is_none_or(|headroom| *bytes <= headroom));
            }
            after.iter_mut().find(|old| old.id == one.partition.id).expect("it exists").replicas = one.replicas;
        }
        if brokers.iter().all(|broker| broker.headroom.is_none()) {
            prop_assert_eq!(balanced(brokers, after).moves(), []);
        }
    }

    #[test]
    fn a_grown_cluster_ends_within_a_tenth_of_equal_bytes(
        topics in prop::collection::vec(prop::collection::vec(MB..100 * MB, 6..24), 4..10), factor in 1..4usize, added in 1..3usize,
    ) {
        assert_bytes_within_a_tenth(&balanced(brokers(&"-".repeat(3 + added)), created(&brokers("---"), factor, &topics)));
    }
}

#[test]
fn a_cordoned_broker_gets_no_replicas() {
    let mut all = brokers("----");
    let partitions = created(&all[..2], 1, &[vec![10 * MB; 12]]);
    all[3].state = State::Cordoned;
    let mut planner = balanced(all, partitions);
    assert_eq!(each(&planner, |load| load.replicas), [4, 4, 4, 0]);
    planner.drain(NodeId(1)).expect("two brokers are available");
    assert_eq!(each(&planner, |load| load.replicas), [0, 6, 6, 0]);
}

#[test]
fn a_new_broker_is_significant_but_a_small_imbalance_is_not() {
    let is_significant = |counts: [usize; 2]| {
        let replicas = [vec![&[1][..]; counts[0]], vec![&[2][..]; counts[1]]].concat();
        let mut planner = Planner::new(brokers("--"), topic(&replicas));
        let imbalance = planner.balance();
        assert!(!planner.moves().is_empty());
        imbalance.is_significant
    };
    assert_eq!([[100, 0], [58, 42], [54, 46]].map(is_significant), [true, true, false]);
}

/// Returns a disk with replicas of these sizes, in MB.
fn disk(number: usize, capacity: u64, headroom: u64, sizes: &[u64]) -> Disk {
    let replica = |(index, size): (i32, &u64)| (partition(number, index, vec![], 0).id, size * MB);
    let replicas = (0..).zip(sizes).map(replica).collect();
    Disk { path: number.to_string(), capacity, headroom: headroom * MB, replicas }
}

#[test]
fn a_new_disk_gets_a_share_that_matches_its_capacity_and_free_space() {
    let moved = |capacity, headroom| {
        let disks = [disk(0, 100, 999, &[10; 12]), disk(1, capacity, headroom, &[])];
        balance_disks(&disks).len()
    };
    assert_eq!([moved(100, 999), moved(300, 999), moved(100, 25)], [6, 9, 2]);
}

#[test]
fn a_drained_disk_fills_the_emptiest_disks_that_have_free_space() {
    let targets = |headroom| {
        let others = [disk(1, 100, 20, &[20]), disk(2, 100, headroom, &[])];
        let moves = drain_disks(&[disk(0, 100, 0, &[10; 4])], &others).ok()?;
        Some(moves.into_iter().map(|one| one.to).collect::<String>())
    };
    assert_eq!([99, 20, 19].map(targets), [Some("2212".into()), Some("2211".into()), None]);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn balanced_disks_need_no_further_moves(
        shapes in prop::collection::vec((1..4u64, prop::collection::vec(0..200u64, 0..20)), 1..5),
    ) {
        let each = shapes.iter().enumerate();
        let mut disks: Vec<_> = each.map(|(at, (size, sizes))| disk(at, *size, 1 << 30, sizes)).collect();
        for one in balance_disks(&disks) {
            for disk in &mut disks {
                disk.replicas.retain(|(id, _)| *id != one.partition);
                if disk.path == one.to {
disk.replicas.push((one.partition.clone(), one.bytes));
}
            }
        }
        prop_assert_eq!(balance_disks(&disks), []);
    }
}
