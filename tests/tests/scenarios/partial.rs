//! Partial failures: faults that last, and damaged files.

use sapwood_tests::sim::PartialFailure::{
    Budgets, Damage, FullDisks, History, Losses, SickNode, TieredFeatures, Undelete,
};
use sapwood_tests::sim::Scale::Partial;
use sapwood_tests::sim::judge;

#[test]
fn a_sick_node_does_not_stop_the_healthy_ones() {
    judge("sick_node", &(0..SickNode.cases() / 2), Partial(SickNode));
}

#[test]
fn a_damaged_file_costs_no_record() {
    judge("damaged_file", &(0..24), Partial(Damage));
}

#[test]
fn full_disks_drain_and_recover() {
    judge("full_disks", &(0..FullDisks.cases()), Partial(FullDisks));
}

#[test]
fn a_returning_broker_costs_no_record() {
    judge("returning_broker", &(0..History.cases()), Partial(History));
}

#[test]
fn budgets_bound_topics_and_disks() {
    judge("budgets_bound", &(0..Budgets.cases()), Partial(Budgets));
}

#[test]
fn a_deleted_topic_returns_whole() {
    judge("deleted_topic", &(0..2 * Undelete.cases()), Partial(Undelete));
}

#[test]
fn every_loss_has_a_reason() {
    judge("every_loss", &(0..2 * Losses.cases()), Partial(Losses));
}

#[test]
fn tiered_features_lose_no_record() {
    judge("tiered_features", &(0..TieredFeatures.cases()), Partial(TieredFeatures));
}

#[test]
#[ignore = "soak tier"]
fn every_case_passes_with_many_seeds() {
    judge("sick_node", &(0..1_000), Partial(SickNode));
    judge("damaged_file", &(0..8_000), Partial(Damage));
    judge("budgets_bound", &(0..100), Partial(Budgets));
    judge("deleted_topic", &(0..1_000), Partial(Undelete));
    judge("every_loss", &(0..5_000), Partial(Losses));
    judge("tiered_features", &(0..500), Partial(TieredFeatures));
    judge("full_disks", &(0..500), Partial(FullDisks));
    judge("returning_broker", &(0..500), Partial(History));
}
