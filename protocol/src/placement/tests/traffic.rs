//! Tests of the balancing of traffic.

use super::*;

/// Returns the partitions as they are after a plan.
fn applied(planner: &Planner, mut partitions: Vec<Partition>) -> Vec<Partition> {
    for one in planner.moves() {
        let old = partitions.iter_mut().find(|old| old.id == one.partition.id);
        old.expect("it exists").replicas = one.replicas;
    }
    partitions
}

/// Returns a topic of 16 equal partitions on four brokers. Those that broker 1 leads have this
/// traffic.
fn skewed(factor: usize, bytes_in: u64, bytes_out: u64) -> Vec<Partition> {
    let mut partitions = created(&brokers("----"), factor, &[vec![100 * MB; 16]]);
    for hot in partitions.iter_mut().filter(|one| one.replicas[0] == NodeId(1)) {
        hot.traffic = Traffic { bytes_in, bytes_out };
    }
    partitions
}

fn copied(planner: &Planner) -> u64 {
    planner.moves().iter().map(Move::bytes).sum()
}

#[test]
fn hot_leaders_are_spread_without_copying() {
    let planner = balanced(brokers("----"), skewed(3, 0, 10 * MB));
    assert_eq!(each(&planner, |load| load.traffic), [10 * MB; 4]);
    assert_eq!((each(&planner, |load| load.leaders), copied(&planner)), (vec![4; 4], 0));
}

#[test]
fn many_warm_leaders_are_spread_too() {
    let mut partitions = created(&brokers("----"), 3, &[vec![MB; 2_000]]);
    for warm in partitions.iter_mut().filter(|one| one.replicas[0] == NodeId(1)) {
        warm.traffic.bytes_out = MB;
    }
    let traffic = each(&balanced(brokers("----"), partitions), |load| load.traffic);
    assert!(traffic.iter().all(|one| one.abs_diff(125 * MB) <= 13 * MB), "{traffic:?}");
}

#[test]
fn hot_replicas_are_exchanged_for_cold_ones_if_that_is_worth_a_copy() {
    let planner = balanced(brokers("----"), skewed(1, 10 * MB, 0));
    assert_eq!(each(&planner, |load| load.traffic), [10 * MB; 4]);
    assert_eq!(
        (each(&planner, |load| load.bytes), copied(&planner)),
        (vec![400 * MB; 4], 600 * MB)
    );
    assert_eq!(balanced(brokers("----"), skewed(1, MB / 2, 0)).moves(), []);
}

#[test]
fn only_a_clear_excess_of_traffic_is_a_reason_to_balance_automatically() {
    let overloaded = |bytes_out| {
        let imbalance = Planner::new(brokers("----"), skewed(3, 0, bytes_out)).balance();
        assert!(!imbalance.is_significant);
        Vec::from_iter(imbalance.overloaded)
    };
    assert_eq!([10 * MB, MB / 50].map(overloaded), [vec![NodeId(1)], vec![]]);
}

/// Gives the partitions these rates in turn.
fn with_traffic(mut partitions: Vec<Partition>, rates: &[(u64, u64)]) -> Vec<Partition> {
    for (one, &(bytes_in, bytes_out)) in partitions.iter_mut().zip(rates.iter().cycle()) {
        one.traffic = Traffic { bytes_in, bytes_out };
    }
    partitions
}

fn any_rates() -> impl Strategy<Value = Vec<(u64, u64)>> {
    let rate = || prop_oneof![4 => Just(0), 4 => 0..MB, 1 => 0..20 * MB];
    prop::collection::vec((rate(), rate()), 1..100)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, failure_persistence: None, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn a_plan_is_safe_and_is_not_undone_whether_the_traffic_lasts_or_ends(
        drawn in prop::collection::vec(any_broker(), 3..8), topics in any_topics(), factor in 1..4usize, rates in any_rates(),
    ) {
        let before = with_traffic(created(&brokers("---"), factor, &topics), &rates);
        let mut brokers = brokers(&drawn.iter().map(|(rack, ..)| *rack).collect::<String>());
        for (broker, (_, state, _)) in brokers.iter_mut().zip(drawn) {
broker.state = state;
}
        let broker = |id: &NodeId| &brokers[id.get() as usize - 1];
        let racks = |ids: &[NodeId]| ids.iter().map(|id| &broker(id).rack).collect::<BTreeSet<_>>().len();
        let planner = balanced(brokers.clone(), before.clone());
        for one in planner.moves() {
            prop_assert_eq!(one.replicas.iter().collect::<BTreeSet<_>>().len(), factor);
            prop_assert!(racks(&one.replicas) >= racks(&one.partition.replicas));
            prop_assert!(one.added().all(|id| broker(&id).state == State::Available));
        }
        let after = applied(&planner, before);
        prop_assert_eq!(balanced(brokers.clone(), after.clone()).moves(), []);
        prop_assert_eq!(balanced(brokers.clone(), with_traffic(after, &[(0, 0)])).moves(), []);
    }

    #[test]
    fn a_grown_cluster_ends_with_even_bytes_and_traffic_and_tolerates_noise(
        topics in prop::collection::vec(prop::collection::vec(MB..100 * MB, 6..24), 4..10), factor in 1..4usize,
        rates in any_rates(), noise in prop::collection::vec(90..=110u64, 1..50),
    ) {
        let grown = brokers("----");
        let cold = created(&brokers("---"), factor, &topics);
        let hot = with_traffic(cold.clone(), &rates);
        let planner = balanced(grown.clone(), hot.clone());
        assert_bytes_within_a_tenth(&planner);
        let without_traffic = Planner::new(grown.clone(), applied(&balanced(grown.clone(), cold), hot.clone()));
        let peak = |planner| each(planner, |load| load.traffic).into_iter().max();
        prop_assert!(peak(&planner) <= peak(&without_traffic));

        let mut after = applied(&planner, hot);
        for (Partition { traffic, .. }, percent) in after.iter_mut().zip(noise.iter().cycle()) {
            *traffic = Traffic { bytes_in: traffic.bytes_in * percent / 100, bytes_out: traffic.bytes_out * percent / 100 };
        }
        prop_assert_eq!(Planner::new(grown, after).balance(), Imbalance { is_significant: false, overloaded: BTreeSet::new() });
    }
}
