//! The size of `/metrics` on a broker with many partitions and groups.

use std::net::SocketAddr;
use std::time::Duration;

use client::admin::NewTopic;
use client::producer::Record;
use protocol::StrBytes;
use protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use protocol::messages::{FindCoordinatorRequest, GroupId, OffsetCommitRequest, TopicName};
use sapwood_tests::fixtures::cluster::short_timeouts;
use sapwood_tests::fixtures::cluster_console::ConsoleCluster;
use sapwood_tests::metrics::Samples;
use sapwood_tests::process::{Sapwood, free_port, wait};
use sapwood_tests::raw_client::RawClient;
use sapwood_tests::test_client::TestClient;

const LIMIT: Duration = Duration::from_secs(60);

fn limited(key: &str, limit: &str) -> (Sapwood, SocketAddr) {
    let http = SocketAddr::from(([127, 0, 0, 1], free_port()));
    let broker = Sapwood::start_with(|properties| {
        properties.set("http.listener", &http.to_string()).set(key, limit);
        properties.set("metrics.recording.level", "DEBUG");
    });
    (broker.expect("a broker"), http)
}

fn sum(page: &Samples, metric: &str) -> f64 {
    page.of_metric(metric).map(|(_, value)| value).sum()
}

#[tokio::test]
async fn beyond_the_limit_a_page_lists_the_busiest_partitions_and_keeps_the_totals() {
    let (broker, http) = limited("metrics.partitions.max", "2");
    let client = TestClient::to(broker.address());
    for number in 1..=6 {
        let topic = client.create(NewTopic::new(format!("t{number}")).partitions(1)).await;
        let record = Record::new(topic.expect("a topic"), "x".repeat(10_000 << number));
        client.write([record]).await.expect("a record");
    }
    let page = Samples::of(http).expect("the page");
    let listed = Vec::from_iter(page.of_metric("sapwood_partition_leader").map(|(name, _)| name));
    let series = |topic| format!("sapwood_partition_leader{{topic=\"{topic}\",partition=\"0\"}}");
    assert_eq!(listed, [series("t5"), series("t6")]);
    for kind in ["partition", "topic"] {
        assert_eq!(page.get(&format!("sapwood_omitted_items{{kind=\"{kind}\"}}")), Some(4.0));
    }
    let records = "sapwood_topic_records_in_total";
    assert_eq!((page.of_metric(records).count(), sum(&page, records)), (3, 6.0));
    assert_eq!(
        sum(&page, "sapwood_partition_size_bytes"),
        sum(&page, "sapwood_topic_bytes_in_total")
    );
    assert_eq!(page.get("sapwood_leader_partitions"), Some(6.0));
}

#[tokio::test]
async fn beyond_the_limit_a_page_lists_the_groups_with_the_most_lag() {
    let (broker, http) = limited("metrics.group.offsets.max", "2");
    let client = TestClient::to(broker.address());
    let topic = client.create(NewTopic::new("logs").partitions(1)).await.expect("a topic");
    client.write((0..10).map(|_| Record::new(topic.clone(), "x"))).await.expect("records");
    let mut raw = RawClient::connect(broker.address());
    raw.call(0, &FindCoordinatorRequest::default().with_key(StrBytes::from_static_str("g0")));
    for offset in 0..5 {
        let partition = OffsetCommitRequestPartition::default().with_committed_offset(offset);
        let topic = OffsetCommitRequestTopic::default()
            .with_name(TopicName(StrBytes::from_static_str("logs")))
            .with_partitions(vec![partition]);
        let request = OffsetCommitRequest::default()
            .with_group_id(GroupId(StrBytes::from_string(format!("g{}", 4 - offset))))
            .with_generation_id_or_member_epoch(-1)
            .with_topics(vec![topic]);
        let commit =
            || (raw.call(8, &request).topics[0].partitions[0].error_code == 0).then_some(());
        wait::until("the commit", LIMIT, commit).expect("in time");
    }
    let page = Samples::of(http).expect("the page");
    let lags = Vec::from_iter(page.of_metric("sapwood_group_topic_lag"));
    let expected = [
        ("sapwood_group_topic_lag{group=\"(others)\",topic=\"(others)\"}", 21.0),
        ("sapwood_group_topic_lag{group=\"g3\",topic=\"logs\"}", 9.0),
        ("sapwood_group_topic_lag{group=\"g4\",topic=\"logs\"}", 10.0),
    ];
    assert_eq!(lags, expected);
    assert_eq!(page.get("sapwood_omitted_items{kind=\"group\"}"), Some(3.0));
    assert_eq!(page.get("sapwood_groups_coordinated"), Some(5.0));
}

#[test]
fn one_broker_lists_each_partition_even_without_a_leader() {
    let mut fixture = ConsoleCluster::start(|id, properties| {
        short_timeouts(id, properties);
        properties.set("metrics.recording.level", "DEBUG");
    });
    fixture.run("topic create shared --replica-assignment 2:1");
    fixture.run("topic create alone --replica-assignment 3 -c min.insync.replicas=1");
    fixture.cluster.brokers[2].kill();
    let leaders = |topic: &str| {
        let name = format!("sapwood_partition_leader{{topic=\"{topic}\",partition=\"0\"}}");
        [1, 2].map(|id| Samples::of(fixture.http(id)).expect("the page").get(&name))
    };
    let is_leaderless = || (leaders("alone") == [Some(-1.0), None]).then_some(());
    wait::until("the loss of the leader", LIMIT, is_leaderless)
        .unwrap_or_else(|timeout| panic!("{timeout:?}: {:?}", leaders("alone")));
    let is_listed_once = || (leaders("shared").iter().flatten().count() == 1).then_some(());
    wait::until("one broker to list the partition", LIMIT, is_listed_once).expect("in time");
}
