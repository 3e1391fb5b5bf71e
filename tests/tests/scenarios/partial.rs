//! Partial failures: faults that last, and damaged files.

use sapwood_tests::sim::PartialFailure::{
    Budgets, Damage, FullDisks, GrayFailure, History, Losses, TieredFeatures, Undelete,
};
use sapwood_tests::sim::Scale::Partial;
use sapwood_tests::sim::check_seeds;

#[test]
fn a_gray_failure_does_not_stop_the_healthy_nodes() {
    check_seeds("gray_failure", &(0..GrayFailure.cases() / 2), Partial(GrayFailure));
}

#[test]
fn a_damaged_file_costs_no_record() {
    check_seeds("damaged_file", &(0..24), Partial(Damage));
}

#[test]
fn full_disks_drain_and_recover() {
    check_seeds("full_disks", &(0..FullDisks.cases()), Partial(FullDisks));
}

#[test]
fn a_returning_broker_costs_no_record() {
    check_seeds("returning_broker", &(0..History.cases()), Partial(History));
}

#[test]
fn budgets_bound_topics_and_disks() {
    check_seeds("budgets_bound", &(0..Budgets.cases()), Partial(Budgets));
}

#[test]
fn an_undeleted_topic_is_complete() {
    check_seeds("deleted_topic", &(0..2 * Undelete.cases()), Partial(Undelete));
}

#[test]
fn every_loss_has_a_reason() {
    check_seeds("every_loss", &(0..2 * Losses.cases()), Partial(Losses));
}

#[test]
fn tiered_features_lose_no_record() {
    check_seeds("tiered_features", &(0..TieredFeatures.cases()), Partial(TieredFeatures));
}

#[test]
#[ignore = "soak tier"]
fn every_case_passes_with_many_seeds() {
    check_seeds("gray_failure", &(0..1_000), Partial(GrayFailure));
    check_seeds("damaged_file", &(0..8_000), Partial(Damage));
    check_seeds("budgets_bound", &(0..100), Partial(Budgets));
    check_seeds("deleted_topic", &(0..1_000), Partial(Undelete));
    check_seeds("every_loss", &(0..5_000), Partial(Losses));
    check_seeds("tiered_features", &(0..500), Partial(TieredFeatures));
    check_seeds("full_disks", &(0..500), Partial(FullDisks));
    check_seeds("returning_broker", &(0..500), Partial(History));
}
