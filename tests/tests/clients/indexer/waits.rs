//! Failures that are not the fault of a record. The indexer must wait, and drop nothing.

use std::time::Duration;

use sapwood_tests::fixtures::pipeline::assert_has;
use sapwood_tests::process::{free_port, wait};
use serde_json::{Value, json};

use super::LIMIT;
use super::case::{Case, event};
use super::proxy::{Mode, Proxy};
use super::rejections::{conflicting_event, create_index_with_numeric_status, grok};

/// The block that OpenSearch sets when a disk is nearly full.
const FULL_DISK: &str = "index.blocks.read_only_allow_delete";

/// Starts an indexer with these further options, and calls `fail`. The indexer must then wait after
/// `result`, and report its error. After `repair`, the same process must store all records.
fn assert_recovers(case: &Case, options: &str, result: &str, fail: impl Fn(), repair: impl Fn()) {
    let mut indexer = case.start(&(case.arguments() + options));
    fail();
    case.write((0..3).map(event));
    case.assert_waits(&mut indexer, result, 0);
    let (_, error) = result.split_once(' ').expect("a status and an error");
    let is_reported = || indexer.output().contains(error).then_some(());
    wait::until_slowly("a warning", LIMIT, is_reported).expect(error);
    repair();
    case.await_commit(&mut indexer);
    assert_eq!(case.numbers(), [0, 1, 2]);
    assert!(case.dead_letters().is_empty());
}

/// Like [`assert_recovers`], for a setting of the index that blocks writes.
fn assert_outlasts_block(case: &Case, block: &str, result: &str) {
    case.put("/{}", &json!({}));
    let set = |is_blocked: bool| case.put("/{}/_settings", &json!({block: is_blocked}));
    assert_recovers(case, "", result, || set(true), || set(false));
}

/// In this scenario, an indexer that commits before the engine has stored loses all 2,000 events.
pub(super) fn a_kill_during_a_block_loses_nothing(case: &Case) {
    create_index_with_numeric_status(case);
    case.put("/{}/_settings", &json!({FULL_DISK: true}));
    let is_bad = |number: &i64| number % 100 == 50;
    let value = |number| if is_bad(&number) { conflicting_event(number) } else { event(number) };
    case.write((0..2_000).map(value));
    // The successor takes the place of the killed member at once.
    let arguments = case.arguments() + " -X group.instance.id=only";
    let mut indexer = case.start(&arguments);
    // The block outlasts the five seconds after which Kafka's clients commit by default.
    wait::pause(Duration::from_secs(5));
    case.assert_waits(&mut indexer, "429 cluster_block_exception", 0);
    indexer.kill();

    case.put("/{}/_settings", &json!({FULL_DISK: false}));
    case.run_to_end(&arguments);
    let (bad, good): (Vec<i64>, Vec<i64>) = (0..2_000).partition(is_bad);
    assert_eq!((good.len(), bad.len()), (1_980, 20));
    assert_eq!(case.numbers(), good);
    assert_eq!(case.dead_letter_offsets(), Vec::from_iter(bad.iter().map(|bad| *bad as usize)));
    assert_eq!(case.committed(), 2_000);
}

pub(super) fn it_waits_for_a_full_disk(case: &Case) {
    assert_outlasts_block(case, FULL_DISK, "429 cluster_block_exception");
}

pub(super) fn it_waits_for_a_write_block(case: &Case) {
    assert_outlasts_block(case, "index.blocks.write", "403 cluster_block_exception");
}

pub(super) fn it_waits_for_a_closed_index(case: &Case) {
    case.put("/{}", &json!({}));
    let close = || case.call("POST", "/{}/_close");
    let open = || case.call("POST", "/{}/_open");
    assert_recovers(case, "", "400 index_closed_exception", close, open);
}

/// OpenSearch is configured not to create this index automatically.
pub(super) fn it_waits_for_a_missing_index(case: &Case) {
    let create = || case.put("/{}", &json!({}));
    assert_recovers(case, "", "404 index_not_found_exception", || (), create);
}

pub(super) fn it_waits_at_the_shard_limit(case: &Case) {
    let set = |limit: Value| {
        case.put(
            "/_cluster/settings",
            &json!({"transient": {"cluster.max_shards_per_node": limit}}),
        );
    };
    assert_recovers(case, "", "400 validation_exception", || set(json!(1)), || set(Value::Null));
}

/// The error has the same type as that of a line which a pipeline cannot parse.
pub(super) fn it_waits_for_the_write_index_of_an_alias(case: &Case) {
    case.put("/{}-1", &json!({"aliases": {case.name: {"is_write_index": false}}}));
    let add = || case.put("/{}-2", &json!({"aliases": {case.name: {"is_write_index": true}}}));
    assert_recovers(case, "", "400 illegal_argument_exception", || (), add);
}

pub(super) fn it_waits_for_a_deleted_pipeline(case: &Case) {
    let create = || case.put("/_ingest/pipeline/{}", &json!({"processors": []}));
    let delete = || case.call("DELETE", "/_ingest/pipeline/{}");
    create();
    let options = format!(" --pipeline {}", case.name);
    assert_recovers(case, &options, "400 illegal_argument_exception", delete, create);
}

/// The indexer does not know the name of this pipeline.
pub(super) fn it_waits_for_the_default_pipeline_of_an_index(case: &Case) {
    case.put("/{}", &json!({"settings": {"index.default_pipeline": case.name}}));
    let create = || case.put("/_ingest/pipeline/{}", &json!({"processors": []}));
    assert_recovers(case, "", "400 illegal_argument_exception", || (), create);
}

pub(super) fn it_does_not_start_without_its_pipeline(case: &Case) {
    case.write(["line 0"]);
    let arguments = case.arguments() + " --pipeline misspelled";
    let mut indexer = case.spawn(&arguments);
    assert!(!indexer.wait(LIMIT).expect("it ends").success());
    assert_has(&indexer.output(), "misspelled");
    assert_eq!(case.committed(), 0);
    assert!(case.dead_letters().is_empty());

    case.put("/_ingest/pipeline/misspelled", &grok("line %{INT:n:int}"));
    case.run_to_end(&arguments);
    assert_eq!(case.numbers(), [0]);
}

pub(super) fn it_waits_with_an_invalid_index_name(case: &Case) {
    case.write((0..3).map(event));
    let mut indexer = case.start(&case.arguments().replace("--index ", "--index UPPERCASE-"));
    case.assert_waits(&mut indexer, "400 invalid_index_name_exception", 0);
    indexer.stop(LIMIT).expect("it stops");
    assert_eq!(case.committed(), 0);
    case.run_to_end(&case.arguments());
    assert_eq!(case.numbers(), [0, 1, 2]);
}

/// After a dropped response, the retry finds its record already stored.
pub(super) fn it_waits_after_http_errors_and_broken_connections(case: &Case) {
    let faults = [
        (Mode::Refuse(401), "HTTP 401"),
        (Mode::Refuse(403), "HTTP 403"),
        (Mode::Refuse(503), "HTTP 503"),
        (Mode::DropResponse, "dropped"),
    ];
    let mut indexer = case.start(&case.arguments());
    for (number, (mode, result)) in (0..).zip(faults) {
        case.proxy.set_mode(mode);
        case.write([event(number)]);
        case.assert_waits(&mut indexer, result, number);
        case.proxy.set_mode(Mode::Forward);
        case.await_commit(&mut indexer);
    }
    case.assert_result("409 version_conflict_engine_exception");
    assert_eq!(case.numbers(), [0, 1, 2, 3]);
}

/// Nothing listens at the first address. The other two fail in turn.
pub(super) fn it_tries_the_next_address(case: &Case) {
    let other = Proxy::to(case.engine.address());
    let urls = format!("http://127.0.0.1:{},{},{}", free_port(), case.proxy.url(), other.url());
    let mut indexer = case.start(&case.arguments_to(&urls));
    let faults = [(&case.proxy, 503), (&other, 401), (&case.proxy, 403)];
    for (number, (failing, status)) in (0..).zip(faults) {
        failing.set_mode(Mode::Refuse(status));
        case.write([event(number)]);
        case.await_commit(&mut indexer);
        failing.set_mode(Mode::Forward);
    }
    assert_eq!(case.numbers(), [0, 1, 2]);
    assert!(case.dead_letters().is_empty());
}
