//! Planned changes of leader, and cuts of the network, under clients that write with `acks=1`.

use sapwood_tests::sim::PartialFailure::{Cuts, Handovers};
use sapwood_tests::sim::Scale::Partial;
use sapwood_tests::sim::judge;

#[test]
fn planned_changes_lose_and_double_nothing() {
    judge("planned_changes", &(0..Handovers.cases()), Partial(Handovers));
}

#[test]
fn cuts_keep_no_client_from_a_working_leader() {
    judge("cuts_keep", &(0..Cuts.cases()), Partial(Cuts));
}

#[test]
#[ignore = "soak tier"]
fn five_thousand_seeds_pass_with_handovers_and_cuts() {
    judge("planned_changes", &(0..2_500), Partial(Handovers));
    judge("cuts_keep", &(0..2_500), Partial(Cuts));
}
