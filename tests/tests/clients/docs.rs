//! The examples in the documentation work.

use sapwood_tests::examples::{Handling, Runner};
use sapwood_tests::fixtures::docs::examples;
use sapwood_tests::peers::Broker;

/// Runs the examples that `chosen` selects, and reports all failures together.
fn run_all(chosen: impl Fn(&Handling) -> Option<&str>) {
    let broker = Broker::start().expect("a broker");
    let runner = Runner::against(broker.address()).expect("a runner");
    let examples = examples();
    let picked = examples.iter().filter_map(|each| chosen(&each.handling).map(|how| (each, how)));
    let run = picked.map(|(example, how)| runner.run(example, how));
    let failed: Vec<String> =
        run.filter_map(Result::err).map(|error| format!("{error:#}")).collect();
    assert!(failed.is_empty(), "{}", failed.join("\n\n"));
}

#[test]
fn the_examples_of_readme_and_docs_run() {
    run_all(|handling| match handling {
        Handling::Runs(how) => Some(how),
        _ => None,
    });
}

#[test]
#[ignore = "soak tier"]
fn the_examples_for_other_clients_run() {
    run_all(|handling| match handling {
        Handling::RunsSlowly(how) => Some(how),
        _ => None,
    });
}
