//! Tests of the simulation itself: it must fail for each mutation of the product.

use std::fs;
use std::path::Path;
use std::process::Command;

use sapwood_tests::process::{target_dir, workspace};
use sapwood_tests::sim::{By, SWITCH, mutations};

/// Builds the product once with all mutations, and switches them on one by one. `SAPWOOD_MUTATION=n`
/// selects one.
#[test]
#[ignore = "soak tier"]
fn every_mutation_is_detected() {
    let home = target_dir().join("mutations");
    let tree = home.join("tree");
    copy_sources(&tree);
    for (number, mutation) in mutations().enumerate() {
        let file = tree.join(mutation.file);
        let source = fs::read_to_string(&file).expect("the file was copied");
        let mutated = source.replace(&mutation.text(), &mutation.switched(number));
        fs::write(&file, mutated).expect("the copy is writable");
    }
    let wanted = std::env::var(SWITCH)
        .ok()
        .map(|one| one.parse::<usize>().expect("SAPWOOD_MUTATION must be a number"));
    let mut missed = Vec::new();
    for (number, mutation) in mutations().enumerate() {
        if wanted.is_none_or(|wanted| wanted == number) {
            match first_failing_seed(&tree, &home, number, mutation.by) {
                // A row of the table in docs/internals/testing.md.
                Some(seed) => {
                    let simulation = test_of(mutation.by).replace('_', " ");
                    println!(
                        "| {number} | {} | {simulation} | {} |",
                        mutation.description,
                        seed + 1
                    );
                }
                None => missed.push(mutation.description),
            }
        }
    }
    assert!(missed.is_empty(), "the simulation did not find: {missed:#?}");
}

fn copy_sources(tree: &Path) {
    let _ = fs::remove_dir_all(tree);
    fs::create_dir_all(tree).expect("the target folder is writable");
    for entry in fs::read_dir(workspace()).expect("the workspace is readable") {
        let entry = entry.expect("the entry is readable");
        if entry.file_name() == "target" || entry.file_name() == ".git" {
            continue;
        }
        // Keep the modification times, so that unchanged files are not compiled again.
        let copied = Command::new("cp").arg("-a").arg(entry.path()).arg(tree).status();
        assert!(copied.expect("cp can be run").success(), "cannot copy {}", entry.path().display());
    }
}

/// Returns the filter that selects the test of a simulation.
fn test_of(by: By) -> &'static str {
    match by {
        By::Broker => "one_broker",
        By::Cluster => "clusters",
        By::Replicas => "replicas",
        By::Journal => "a_journal_loses",
        By::Copies => "mixed_copies",
        By::Careless => "a_careless",
        By::Budgets => "budgets_bound",
        By::Undelete => "deleted_topic",
        By::Losses => "every_loss",
        By::Tiers => "tiered_logs",
        By::TieredFeatures => "tiered_features",
        By::Backups => "consistent_backups",
        By::Registry => "registered_schemas",
        By::Queues => "queues_hand_out_work",
        By::Handovers => "planned_changes",
        By::SlowNodes => "slow_nodes",
        By::ClusterStops => "stops_of_all_nodes",
        By::Formation => "a_forming_cluster",
        By::LostBroker => "a_lost_broker",
        By::CutLinks => "cut_links",
        By::NetworkPartitions => "network_partitions_keep",
        By::DamagedObjects => "damaged_objects",
    }
}

/// Runs the simulation that should notice the mutation, until a seed fails. That seed must pass
/// without the mutation.
fn first_failing_seed(tree: &Path, home: &Path, number: usize, by: By) -> Option<u64> {
    let test = test_of(by);
    let [package, target] = match by {
        By::Journal | By::Copies => ["-psapwood-storage", "log"],
        By::Broker | By::Cluster | By::Replicas => ["--workspace", "sim"],
        By::Careless
        | By::Budgets
        | By::Undelete
        | By::Losses
        | By::Tiers
        | By::TieredFeatures
        | By::Backups
        | By::Registry
        | By::Queues
        | By::Handovers
        | By::SlowNodes
        | By::ClusterStops
        | By::Formation
        | By::LostBroker
        | By::CutLinks
        | By::NetworkPartitions
        | By::DamagedObjects => ["--workspace", "scenarios"],
    };
    let failing = |seeds: &str, switch: &str| {
        let output = Command::new(env!("CARGO"))
            .args(["test", "--profile", "sim", "--locked", package, "--test", target, test])
            .current_dir(tree)
            .env("CARGO_TARGET_DIR", home.join("build"))
            .env("SAPWOOD_ALL_CASES", "1")
            .envs([("SAPWOOD_SEEDS", seeds), ("SAPWOOD_REPORTS", "1"), (SWITCH, switch)])
            .output()
            .expect("cargo can be run");
        let printed =
            String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
        assert!(printed.contains("running 1 test"), "the simulation did not run:\n{printed}");
        let seed = |line: &str| line.strip_prefix("seed ")?.split_once(':')?.0.parse::<u64>().ok();
        let first = printed.lines().filter_map(seed).min();
        assert_eq!(first.is_none(), output.status.success(), "{printed}");
        first
    };
    let seeds = if by == By::Replicas { "0..200000" } else { "0..10000" };
    let seed = failing(seeds, &number.to_string())?;
    assert_eq!(
        failing(&seed.to_string(), "none"),
        None,
        "the seed fails without mutation {number}"
    );
    Some(seed)
}
