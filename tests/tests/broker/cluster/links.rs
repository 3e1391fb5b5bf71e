//! Links whose source is another Sapwood cluster. The tests with Apache Kafka as the source are in
//! `clients/link`.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use client::ErrorCode;
use client::admin::{
    Committed, CommittedOffset, ConfigChange, LinkAction, LinkChange, LinkSpec, NewTopic, Resource,
};
use client::cluster::TopicSelection;
use client::offsets::Isolation;
use client::producer::{ProducerOptions, Record};
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicName};
use sapwood_tests::fixtures::cluster::succeeds_in_time;
use sapwood_tests::metrics::Samples;
use sapwood_tests::process::{Cluster, CmdOutput, Sapwood, free_port, run_sapwood, wait};
use sapwood_tests::test_client::{TestClient, partition};

const LIMIT: Duration = Duration::from_secs(60);

fn spec(source: &Sapwood) -> LinkSpec {
    LinkSpec { name: "old".into(), bootstrap: source.address().to_string(), ..LinkSpec::default() }
}

async fn link(target: &TestClient, source: &Sapwood) {
    target.admin().create_link(spec(source)).await.expect("the link is created");
}

async fn write(client: &TestClient, topic: &TopicName, count: usize) {
    let record =
        |number: usize| Record::new(topic.clone(), number.to_string()).partition(PartitionIndex(0));
    client.write((0..count).map(record)).await.expect("the records are written");
}

/// Waits until partition 0 has this start and this end.
async fn await_offset_bounds(client: &TestClient, topic: &TopicName, bounds: (i64, i64)) {
    let has_it = async || {
        client.offset_bounds(&partition(topic, 0)).await.is_ok_and(|found| found == bounds)
    };
    wait::until_async("the copy to catch up", LIMIT, has_it).await.expect("the copy catches up");
}

/// Returns the offset, the leader epoch and the value of each record in partition 0.
async fn content(
    client: &TestClient,
    topic: &TopicName,
) -> Vec<(Offset, LeaderEpoch, Option<Vec<u8>>)> {
    let records =
        client.read_all(topic, 1).await.expect("the topic is readable").into_values().flatten();
    records
        .map(|record| (record.offset, record.leader_epoch, record.value.map(Vec::from)))
        .collect()
}

/// Waits until a copy has stopped.
async fn await_stop(client: &TestClient) {
    let has_stopped = async || {
        let links = client.admin().describe_links(None).await.unwrap_or_default();
        links.iter().flat_map(|link| &link.topics).any(|topic| topic.stopped.is_some())
    };
    wait::until_async("the copy to stop", LIMIT, has_stopped).await.expect("the copy stops");
}

/// Returns the id of the broker that leads partition 0, according to `broker`.
async fn leader(broker: &Sapwood, topic: &TopicName) -> Option<usize> {
    let cluster = TestClient::to(broker.address()).cluster();
    let view = cluster.refresh(TopicSelection::one(topic)).await.expect("metadata");
    usize::try_from(view.partition(&partition(topic, 0))?.leader?.get()).ok()
}

async fn has_event(client: &TestClient, text: &str) -> bool {
    let links = client.admin().describe_links(Some("old")).await.unwrap_or_default();
    links.iter().flat_map(|link| &link.events).any(|event| event.contains(text))
}

#[tokio::test]
async fn a_copy_has_the_ids_and_offsets_of_its_source_and_accepts_records_once_the_link_ends() {
    let old = Sapwood::start().expect("a source");
    let new = Sapwood::start().expect("a broker");
    let source = TestClient::to(old.address());
    let target = TestClient::to(new.address());
    let topic = source.create(NewTopic::new("orders").partitions(1)).await.expect("a topic");
    write(&source, &topic, 10).await;
    source.create(NewTopic::new("__zookeeper").partitions(1)).await.expect("an internal topic");
    let before = BTreeMap::from([(partition(&topic, 0), Some(Offset(4)))]);
    source.admin().delete_records(&before).await.expect("the records are deleted");
    link(&target, &old).await;
    await_offset_bounds(&target, &topic, (4, 10)).await;
    assert_eq!(content(&target, &topic).await, content(&source, &topic).await);
    let theirs = source.cluster().refresh(TopicSelection::All).await.expect("metadata");
    let ours = target.cluster().refresh(TopicSelection::All).await.expect("metadata");
    assert!(ours.topics.keys().eq([&topic]), "internal topics are not copied");
    let theirs = &theirs.topics[&topic];
    let ours = &ours.topics[&topic];
    assert_eq!(ours.id, theirs.id);
    assert!(ours.partitions[0].leader_epoch > theirs.partitions[0].leader_epoch);

    let producer = target.producer(ProducerOptions::default()).expect("a producer");
    let refused =
        producer.write(Record::new(topic.clone(), "x")).await.expect_err("the topic is a copy");
    assert_eq!(refused.code(), Some(ErrorCode::PolicyViolation));
    assert!(refused.to_string().contains("belongs to link \"old\""), "{refused}");

    let finish = LinkChange {
        link: "old".into(),
        action: LinkAction::Finish,
        force: true,
        ..LinkChange::default()
    };
    target.admin().change_link(finish).await.expect("the link ends");
    let written = target.write([Record::new(topic.clone(), "x")]).await;
    written.expect("a local producer is not mistaken for one of the source's");
    await_offset_bounds(&target, &topic, (4, 11)).await;
}

#[tokio::test]
#[ignore = "slow: waits until offsets have been copied several times"]
async fn group_offsets_follow_the_source() {
    let old = Sapwood::start().expect("a source");
    let new = Sapwood::start().expect("a broker");
    let source = TestClient::to(old.address());
    let target = TestClient::to(new.address());
    let topic = source.create(NewTopic::new("orders").partitions(1)).await.expect("a topic");
    write(&source, &topic, 10).await;
    let topic_partition = partition(&topic, 0);
    for (group, offset) in [("behind", 7), ("ahead", 12)] {
        let offsets =
            Committed::from([(topic_partition.clone(), CommittedOffset::at(Offset(offset)))]);
        source.admin().commit_offsets(group, &offsets).await.expect("the offset is committed");
    }
    link(&target, &old).await;
    let committed = async |group: &str| {
        let offsets = target.admin().committed_offsets(group).await.unwrap_or_default();
        offsets.get(&topic_partition).cloned().flatten().map(|committed| committed.offset.get())
    };
    let is_copied = async || committed("behind").await == Some(7);
    wait::until_async("the offset", LIMIT, is_copied).await.expect("the offset is copied");
    assert_eq!(committed("ahead").await, None, "an offset waits for its record");
    write(&source, &topic, 2).await;
    let is_copied = async || committed("ahead").await == Some(12);
    wait::until_async("the later offset", LIMIT, is_copied).await.expect("the offset is copied");
}

#[tokio::test]
#[ignore = "slow: restarts brokers on both sides, and waits until settings are copied"]
async fn a_replicated_copy_survives_restarts_and_stops_when_its_source_is_recreated() {
    let mut old = Sapwood::start().expect("a source");
    let mut new = Cluster::start(3).expect("three brokers");
    let source = TestClient::to(old.address());
    let target = TestClient::to(new.brokers[0].address());
    let topic = source.create(NewTopic::new("orders").partitions(1)).await.expect("a topic");
    let replicated = LinkSpec { replication_factor: Some(3), ..spec(&old) };
    target.admin().create_link(replicated).await.expect("the link is created");
    for (iteration, end) in [10, 20, 30].into_iter().enumerate() {
        new.brokers[iteration].kill();
        old.stop().expect("a clean shutdown");
        old.restart().expect("the source restarts");
        write(&source, &topic, 10).await;
        new.brokers[iteration].restart().expect("the broker restarts");
        await_offset_bounds(&target, &topic, (0, end)).await;
    }
    let copied = content(&target, &topic).await;
    assert_eq!(copied, content(&source, &topic).await);

    source.admin().delete_topics(std::slice::from_ref(&topic)).await.expect("the topic is deleted");
    source.create(NewTopic::new("orders").partitions(1)).await.expect("another topic");
    write(&TestClient::to(old.address()), &topic, 40).await;
    await_stop(&target).await;
    assert_eq!(content(&target, &topic).await, copied);
}

#[tokio::test]
#[ignore = "slow: changes the link several times"]
async fn an_update_changes_the_rate_and_the_topics_of_a_link() {
    let old = Sapwood::start().expect("a source");
    let new = Sapwood::start().expect("a broker");
    let source = TestClient::to(old.address());
    let target = TestClient::to(new.address());
    let topic = source.create(NewTopic::new("orders").partitions(1)).await.expect("a topic");
    let large = || [Record::new(topic.clone(), vec![0_u8; 10_000])];
    for _ in 0..3 {
        source.write(large()).await.expect("a batch is written");
    }
    let update = async |spec: LinkSpec| target.admin().update_link(spec).await.expect("an update");
    let throttled = LinkSpec { bytes_per_second_max: Some(1), ..spec(&old) };
    target.admin().create_link(throttled).await.expect("the link is created");
    await_offset_bounds(&target, &topic, (0, 1)).await;
    source.write(large()).await.expect("a batch is written");
    assert_eq!(
        content(&target, &topic).await.len(),
        1,
        "the first batch has used the rate of hours"
    );
    update(spec(&old)).await;
    await_offset_bounds(&target, &topic, (0, 4)).await;

    let without = LinkSpec { exclude_topics: vec!["orders".into()], ..spec(&old) };
    update(without.clone()).await;
    await_stop(&target).await;
    write(&source, &topic, 1).await;
    update(spec(&old)).await;
    await_offset_bounds(&target, &topic, (0, 5)).await;

    update(without).await;
    await_stop(&target).await;
    let deleted = target.admin().delete_topics(std::slice::from_ref(&topic)).await;
    assert!(deleted.expect("a response").iter().all(|(_, outcome)| outcome.is_ok()));
    write(&source, &topic, 1).await;
    update(spec(&old)).await;
    await_offset_bounds(&target, &topic, (0, 6)).await;
    assert_eq!(content(&target, &topic).await, content(&source, &topic).await);
}

/// Regression test: a broker kept using its block of producer ids from before the link, once the
/// link had ended.
#[tokio::test]
#[ignore = "slow: starts two brokers for one rare case"]
async fn a_new_producer_is_not_mistaken_for_one_in_a_copied_log() {
    let old = Sapwood::start().expect("a source");
    let new = Sapwood::start().expect("a broker");
    let source = TestClient::to(old.address());
    let target = TestClient::to(new.address());
    let local = target.create(NewTopic::new("local").partitions(1)).await.expect("a topic");
    write(&target, &local, 1).await;
    let topic = source.create(NewTopic::new("orders").partitions(1)).await.expect("a topic");
    for _ in 0..2 {
        write(&source, &topic, 1).await;
    }
    link(&target, &old).await;
    await_offset_bounds(&target, &topic, (0, 2)).await;
    run_sapwood(&new.address().to_string(), "link finish old --force --yes").expect("the end");
    write(&target, &topic, 1).await;
    await_offset_bounds(&target, &topic, (0, 3)).await;
}

#[tokio::test]
#[ignore = "slow: waits for compaction"]
async fn a_copy_keeps_the_gaps_of_compaction_and_hides_aborted_records() {
    let old = Sapwood::start_with(|properties| {
        properties
            .set("log.cleaner.backoff.ms", "100")
            .set("log.cleaner.min.cleanable.ratio", "0.01");
    });
    let old = old.expect("a source");
    let mut new = Sapwood::start().expect("a broker");
    let source = TestClient::to(old.address());
    let target = TestClient::to(new.address());
    let compacted = NewTopic::new("orders").partitions(1).config("cleanup.policy", "compact");
    let topic = source.create(compacted.config("segment.ms", "100")).await.expect("a topic");
    let record = |key: &'static str| Record::new(topic.clone(), "value").key(key);
    for keys in [["a", "b", "c"], ["b", "d", "d"], ["b", "b", "b"], ["e", "b", "f"]] {
        let ancient = keys.map(|key| record(key).timestamp(TimestampMs(1)));
        source.write(ancient).await.expect("the records are written");
    }
    source.write([record("z")]).await.expect("a recent record begins a new segment");
    let has_gaps = async || content(&source, &topic).await.len() == 7;
    wait::until_async("compaction", LIMIT, has_gaps).await.expect("one record per key is left");
    let pause = [("min.compaction.lag.ms".to_owned(), ConfigChange::Set("3600000".into()))];
    let resource = Resource::Topic(topic.to_string());
    source.admin().alter_configs(&resource, &pause, false).await.expect("compaction is paused");
    let aborted = source.leave_open("aborted", record("g")).await.expect("a transaction");
    aborted.abort_transaction().await.expect("the transaction is aborted");
    await_offset_bounds(&source, &topic, (0, 15)).await;

    link(&target, &old).await;
    await_offset_bounds(&target, &topic, (0, 15)).await;
    new.kill();
    new.restart().expect("the broker restarts");
    source.write([record("h")]).await.expect("a record is written");
    await_offset_bounds(&target, &topic, (0, 16)).await;
    assert_eq!(content(&target, &topic).await, content(&source, &topic).await);
    let committed = target.read_as(&topic, 1, Isolation::ReadCommitted).await.expect("records");
    let offsets: Vec<i64> = committed.into_values().flatten().map(|one| one.offset.get()).collect();
    assert_eq!(offsets, [0, 2, 5, 9, 10, 11, 12, 15]);
}

#[tokio::test]
#[ignore = "slow: two clusters of three brokers"]
async fn every_replica_of_a_copy_is_truncated_after_an_unclean_election_at_the_source() {
    let pages = [(); 3].map(|()| SocketAddr::from((Ipv4Addr::LOCALHOST, free_port())));
    let mut old = Cluster::start(3).expect("three brokers");
    let new = Cluster::start_with(3, |id, properties| {
        properties.set("http.listener", &pages[id - 1].to_string());
    });
    let mut new = new.expect("three brokers");
    let source = TestClient::to(old.brokers[2].address());
    let target = TestClient::to(new.brokers[0].address());
    let create = "topic create orders --replica-assignment 1:2 -c min.insync.replicas=1";
    run_sapwood(&old.bootstrap(), create).expect("a topic");
    let topic = TopicName::new("orders").expect("a valid topic name");
    let replicated = LinkSpec { replication_factor: Some(3), ..spec(&old.brokers[2]) };
    target.admin().create_link(replicated).await.expect("the link is created");
    write(&source, &topic, 10).await;
    old.brokers[1].kill();
    write(&source, &topic, 5).await;
    await_offset_bounds(&target, &topic, (0, 15)).await;

    old.brokers[0].kill();
    old.brokers[1].restart().expect("the broker restarts");
    let has_no_leader = async || leader(&old.brokers[2], &topic).await.is_none();
    wait::until_async("the loss of the leader", LIMIT, has_no_leader).await.expect("in time");
    succeeds_in_time(&old, &["topic", "elect", "orders", "--unclean", "--yes"]);
    write(&source, &topic, 8).await;
    await_offset_bounds(&target, &topic, (0, 18)).await;
    let expected = content(&source, &topic).await;
    assert_eq!(content(&target, &topic).await, expected);
    assert!(has_event(&target, "truncated orders-0 from offset 15 to 10").await);
    let truncated = pages.iter().map(|http| {
        let page = Samples::of(*http).expect("the metrics");
        page.get("sapwood_link_truncated_records_total{link=\"old\"}").expect("the counter")
    });
    assert_eq!(truncated.sum::<f64>(), 5.0);

    let first = leader(&new.brokers[0], &topic).await.expect("the copy has a leader");
    new.brokers[first - 1].kill();
    let target = TestClient::to(new.brokers[first % 3].address());
    write(&source, &topic, 1).await;
    await_offset_bounds(&target, &topic, (0, 19)).await;
    assert_eq!(content(&target, &topic).await[..18], expected);
}

/// Regression: both commands ignored a transaction for the first quarter of an hour.
#[tokio::test]
async fn a_transaction_that_hangs_after_the_loss_of_the_source_is_found_at_once() {
    let mut old = Sapwood::start().expect("a source");
    let new = Sapwood::start().expect("a broker");
    let source = TestClient::to(old.address());
    let target = TestClient::to(new.address());
    let topic = source.create(NewTopic::new("orders").partitions(1)).await.expect("a topic");
    let _open =
        source.leave_open("t", Record::new(topic.clone(), "x")).await.expect("a transaction");
    link(&target, &old).await;
    await_offset_bounds(&target, &topic, (0, 1)).await;
    let run = |broker: &Sapwood, words: &str| {
        let address = broker.address().to_string();
        let line = Vec::from_iter(words.split(' ').chain(["-b", &address]));
        CmdOutput::by_sapwood(&line).expect("sapwood runs").out
    };
    let abort = "txn abort orders:0 --start-offset 0";
    let reports = |broker: &Sapwood| {
        [
            run(broker, "txn find-hanging").contains(abort),
            run(broker, "doctor").contains("are blocked"),
        ]
    };
    assert_eq!([&old, &new].map(reports), [[false; 2]; 2], "the source will end it");

    old.kill();
    assert!(run(&new, "link finish old --force -y").contains("finished"));
    assert_eq!(reports(&new), [true; 2]);
    run(&new, &format!("{abort} -y"));
    assert_eq!(reports(&new), [false; 2]);
    write(&target, &topic, 1).await;
    let read = target.read_as(&topic, 1, Isolation::ReadCommitted).await.expect("records");
    assert!(read.into_values().flatten().map(|record| record.offset).eq([Offset(2)]));
}
