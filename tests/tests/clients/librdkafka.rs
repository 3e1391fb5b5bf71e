//! librdkafka's own test suite, run against our broker, with links to our binary in place of
//! Kafka's scripts.
//!
//! This skips tests of authentication and TLS, and those that need another program.

use sapwood_tests::peers::{Broker, Suite};
use sapwood_tests::process::Cluster;

/// Starts a broker with settings that the suite relies on. Without Kafka's default initial
/// rebalance delay, a new group with two members would rebalance twice.
fn broker(auto_create: bool) -> Broker {
    let broker = Broker::start_with(|properties| {
        properties
            .set("num.partitions", "4")
            .set("group.initial.rebalance.delay.ms", "3000")
            .set("auto.create.topics.enable", &auto_create.to_string());
    });
    broker.expect("a broker")
}

/// Returns whether the suite has run our `kafka-topics.sh` with this argument.
fn has_called(output: &str, word: &str) -> bool {
    let is_call =
        |line: &str| line.contains("Executing: ") && line.contains("/kafka/bin/kafka-topics.sh ");
    output.lines().any(|line| is_call(line) && line.contains(word))
}

#[test]
#[ignore = "soak tier"]
fn librdkafkas_suite_accepts_our_links_as_kafkas_scripts() {
    let suite = Suite::new().expect("the suite");
    let tests = ["0052_msg_timestamps", "0077_compaction"];
    let output =
        suite.run(&broker(true).bootstrap(), &tests, &["-Q"]).expect("topics with settings");
    assert!(has_called(&output, "--config message.timestamp.type=LogAppendTime"), "{output}");
    assert!(has_called(&output, "--config cleanup.policy=compact"), "{output}");

    let tests =
        ["0045_subscribe_update_topic_remove", "0045_subscribe_update_non_exist_and_partchange"];
    let output = suite.run(&broker(false).bootstrap(), &tests, &["-s", "noautocreate"]);
    let output = output.expect("topics are altered and deleted");
    assert!(
        has_called(&output, "--alter --topic ") && has_called(&output, "--delete --topic "),
        "{output}"
    );
}

#[test]
#[ignore = "soak tier"]
fn librdkafkas_suite_produces_and_consumes() {
    let tests = [
        "0001_multiobj",
        "0002_unkpart",
        "0005_order",
        "0008_reqacks",
        "0011_produce_batch",
        "0012_produce_consume",
        "0013_null_msgs",
        "0017_compression",
        "0022_consume_batch",
        "0029_assign_offset",
        "0030_offset_commit",
        "0031_get_offsets",
        "0034_offset_reset",
        "0036_partial_fetch",
        "0041_fetch_max_bytes",
        "0042_many_topics",
        "0044_partition_cnt",
        "0048_partitioner",
        "0054_offset_time",
        "0056_balanced_group_mt",
        "0063_clusterid",
        "0070_null_empty",
        "0073_headers",
        "0090_idempotence",
        "0099_commit_metadata",
    ];
    let suite = Suite::new().expect("the suite");
    suite.run(&broker(true).bootstrap(), &tests, &["-Q"]).expect("all pass");
}

#[test]
#[ignore = "soak tier"]
fn librdkafkas_suite_moves_partitions_between_members() {
    let tests = [
        "0018_cgrp_term",
        "0019_list_groups",
        "0045_subscribe_update",
        "0045_resubscribe_with_regex",
        "0050_subscribe_adds",
        "0102_static_group_rebalance",
    ];
    let suite = Suite::new().expect("the suite");
    suite.run(&broker(true).bootstrap(), &tests, &[]).expect("all pass");
}

#[test]
#[ignore = "soak tier"]
fn librdkafkas_suite_commits_and_aborts_transactions() {
    let suite = Suite::new().expect("the suite");
    let tests = ["0103_transactions", "0129_fetch_aborted_msgs"];
    // The suite's topics need three replicas.
    let cluster = Cluster::start(3).expect("three brokers");
    suite.run(&cluster.bootstrap(), &tests, &[]).expect("all pass");
}

/// Two tests are left out: 0171 needs zstd, and 0174 fails if the machine is too slow for its time
/// limit.
#[test]
#[ignore = "soak tier"]
fn librdkafkas_suite_works_in_share_groups() {
    let tests = [
        "0170_share_consumer_subscription",
        "0172_share_consumer_acknowledge",
        "0173_share_consumer_commit_async",
        "0175_share_consumer_groups",
        "0176_share_consumer_commit_sync",
        "0177_share_consumer_transactions",
        "0178_share_consumer_close",
        "0179_share_consumer_destroy",
        "0180_share_consumer_config",
        "0181_share_consumer_topic_delete",
        "0184_share_consumer_topic_recreate",
        "0185_share_consumer_max_poll_interval",
    ];
    let cluster = Cluster::start_with(3, |_, properties| {
        properties
            .set("num.partitions", "4")
            .set("group.share.min.record.lock.duration.ms", "1000");
    });
    let suite = Suite::new().expect("the suite");
    let cluster = cluster.expect("three brokers");
    suite.run(&cluster.bootstrap(), &tests, &[]).expect("all pass");
}

#[test]
#[ignore = "soak tier"]
fn librdkafkas_suite_moves_partitions_in_the_consumer_protocol() {
    let tests = [
        "0018_cgrp_term",
        "0030_offset_commit",
        "0033_regex_subscribe",
        "0050_subscribe_adds",
        "0056_balanced_group_mt",
        "0102_static_group_rebalance",
        "0122_buffer_cleaning_after_rebalance",
        "0130_store_offsets",
        "0137_barrier_batch_consume",
    ];
    let suite = Suite::new().expect("the suite").with_consumer_protocol();
    suite.run(&broker(true).bootstrap(), &tests, &[]).expect("all pass");
    let suite = suite.with_parts("x_incremental_rebalances");
    let tests = ["0113_cooperative_rebalance"];
    suite.run(&broker(true).bootstrap(), &tests, &[]).expect("members keep their partitions");
}
