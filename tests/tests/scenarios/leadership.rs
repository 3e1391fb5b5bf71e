//! The first start, planned changes of leader, stops and network partitions, under clients that
//! write with `acks=1`.

use sapwood_tests::sim::PartialFailure::{
    ClusterStops, CutLinks, Formation, Handovers, LostBroker, NetworkPartitions, SlowNodes,
};
use sapwood_tests::sim::Scale::Partial;
use sapwood_tests::sim::check_seeds;

#[test]
fn planned_changes_lose_and_duplicate_nothing() {
    check_seeds("planned_changes", &(0..Handovers.cases()), Partial(Handovers));
}

#[test]
fn slow_nodes_hold_up_no_handover() {
    check_seeds("slow_nodes", &(0..3), Partial(SlowNodes));
}

#[test]
fn stops_of_all_nodes_lose_nothing() {
    check_seeds("stops_of_all_nodes", &(0..2), Partial(ClusterStops));
}

#[test]
fn a_forming_cluster_replicates_every_topic() {
    check_seeds("a_forming_cluster", &(0..1), Partial(Formation));
}

#[test]
fn a_lost_broker_costs_no_line_with_the_defaults() {
    check_seeds("a_lost_broker", &(0..1), Partial(LostBroker));
}

#[test]
fn cut_links_leave_no_broker_fenced() {
    check_seeds("cut_links", &(0..1), Partial(CutLinks));
}

#[test]
fn network_partitions_keep_no_client_from_a_working_leader() {
    check_seeds(
        "network_partitions_keep",
        &(0..NetworkPartitions.cases()),
        Partial(NetworkPartitions),
    );
}

#[test]
#[ignore = "soak tier"]
fn five_thousand_seeds_pass_with_handovers_and_network_partitions() {
    check_seeds("planned_changes", &(0..2_500), Partial(Handovers));
    check_seeds("network_partitions_keep", &(0..2_500), Partial(NetworkPartitions));
}

#[test]
#[ignore = "soak tier"]
fn three_thousand_seeds_pass_with_starts_stops_and_lasting_faults() {
    check_seeds("slow_nodes", &(0..900), Partial(SlowNodes));
    check_seeds("stops_of_all_nodes", &(0..600), Partial(ClusterStops));
    check_seeds("a_forming_cluster", &(0..500), Partial(Formation));
    check_seeds("a_lost_broker", &(0..500), Partial(LostBroker));
    check_seeds("cut_links", &(0..500), Partial(CutLinks));
}
