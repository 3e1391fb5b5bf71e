//! Planned changes of leader, and network partitions, under clients that write with `acks=1`.

use sapwood_tests::sim::PartialFailure::{Handovers, NetworkPartitions};
use sapwood_tests::sim::Scale::Partial;
use sapwood_tests::sim::check_seeds;

#[test]
fn planned_changes_lose_and_duplicate_nothing() {
    check_seeds("planned_changes", &(0..Handovers.cases()), Partial(Handovers));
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
