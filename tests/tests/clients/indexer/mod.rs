//! `sapwood topic index` with a real OpenSearch.

mod case;
mod guide;
mod proxy;
mod rejections;
mod soak;
mod stored;
mod topic;
mod waits;

use std::thread;
use std::time::Duration;

use sapwood_tests::fixtures::pipeline::Pipeline;
use sapwood_tests::peers::OpenSearch;

use case::Case;

const LIMIT: Duration = Duration::from_secs(120);
/// The size of the largest request that OpenSearch accepts here, after decompression.
const REQUEST_BYTES_MAX: usize = 512 << 10;

/// A name for the topic, the group and the index, and the function that uses them.
type NamedCase = (&'static str, fn(&Case));

const CONCURRENT_CASES: &[NamedCase] = &[
    ("repeated", stored::a_repeated_id_counts_as_stored),
    ("rollover", stored::a_record_that_is_repeated_after_a_rollover_is_stored_twice),
    ("line-breaks", stored::line_breaks_in_a_value_inject_no_action),
    ("mapping", rejections::a_mapping_conflict_is_a_dead_letter_until_it_is_repaired),
    ("malformed", rejections::malformed_documents_are_dead_letters),
    ("fields", rejections::too_many_fields_make_a_dead_letter),
    ("grok", rejections::a_line_that_the_pipeline_cannot_parse_is_a_dead_letter),
    ("processors", rejections::each_failure_of_a_processor_is_a_dead_letter),
    ("together", rejections::a_record_that_fails_its_whole_request_is_the_only_dead_letter),
    ("large", rejections::a_large_request_is_split_and_a_large_record_is_a_dead_letter),
    ("stopped", rejections::a_rejected_record_stops_its_partition_without_dead_letters),
    ("killed", waits::a_kill_during_a_block_loses_nothing),
    ("full-disk", waits::it_waits_for_a_full_disk),
    ("write-block", waits::it_waits_for_a_write_block),
    ("closed", waits::it_waits_for_a_closed_index),
    ("absent", waits::it_waits_for_a_missing_index),
    ("invalid", waits::it_waits_with_an_invalid_index_name),
    ("alias", waits::it_waits_for_the_write_index_of_an_alias),
    ("no-pipeline", waits::it_does_not_start_without_its_pipeline),
    ("deleted-pipeline", waits::it_waits_for_a_deleted_pipeline),
    ("default-pipeline", waits::it_waits_for_the_default_pipeline_of_an_index),
    ("http-errors", waits::it_waits_after_http_errors_and_broken_connections),
    ("next-address", waits::it_tries_the_next_address),
];

/// The cases that run alone. The guide's requests have the default timeout, and the limit of shards
/// applies to the whole cluster.
const EXCLUSIVE_CASES: &[NamedCase] = &[
    ("guide", guide::the_guide_leads_from_a_file_to_a_search),
    ("shards", waits::it_waits_at_the_shard_limit),
];

/// OpenSearch is expensive to start, so all cases share one.
#[test]
#[ignore = "slow: starts OpenSearch"]
fn the_indexer_acts_on_each_response_of_opensearch() {
    let size_limit = format!("http.max_content_length: {REQUEST_BYTES_MAX}b");
    let settings = [size_limit.as_str(), "action.auto_create_index: -absent,+*"];
    let engine = OpenSearch::start(&settings).expect("OpenSearch");
    let broker = Pipeline::start();
    let mut failed = run_at_once(CONCURRENT_CASES, &broker, &engine);
    for case in EXCLUSIVE_CASES {
        failed.extend(run_at_once(&[*case], &broker, &engine));
    }
    assert!(failed.is_empty(), "these cases have failed: {failed:?}");
}

/// Runs each case on a thread with its name, and returns the names of those that have failed.
fn run_at_once(cases: &[NamedCase], broker: &Pipeline, engine: &OpenSearch) -> Vec<&'static str> {
    thread::scope(|scope| {
        let mut threads = Vec::new();
        for &(name, run) in cases {
            let builder = thread::Builder::new().name(name.to_owned());
            let thread = builder.spawn_scoped(scope, move || run(&Case::new(name, broker, engine)));
            threads.push((name, thread.expect("a thread")));
        }
        let mut failed = Vec::new();
        for (name, thread) in threads {
            if thread.join().is_err() {
                failed.push(name);
            }
        }
        failed
    })
}
