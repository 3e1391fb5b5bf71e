//! Links whose source is another Sapwood cluster. The tests with Apache Kafka as the source are in `compat`.

use std::collections::BTreeMap;
use std::time::Duration;

use client::ErrorCode;
use client::admin::{
    Committed, CommittedOffset, ConfigChange, LinkAction, LinkChange, LinkSpec, NewTopic, Resource,
};
use client::cluster::Wanted;
use client::producer::{ProducerOptions, Record};
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicName};
use sapwood_tests::process::{Cluster, Sapwood, wait};
use sapwood_tests::test_client::{TestClient, partition};

const LIMIT: Duration = Duration::from_secs(60);

async fn link(here: &TestClient, source: &Sapwood) {
    let spec = LinkSpec {
        name: "old".into(),
        bootstrap: source.address().to_string(),
        ..LinkSpec::default()
    };
    here.admin().create_link(spec).await.expect("the link is created");
}

async fn write(client: &TestClient, topic: &TopicName, count: usize) {
    let record =
        |number: usize| Record::new(topic.clone(), number.to_string()).partition(PartitionIndex(0));
    client.write((0..count).map(record)).await.expect("the records are written");
}

/// Waits until partition 0 has this start and this end.
async fn await_extent(client: &TestClient, topic: &TopicName, extent: (i64, i64)) {
    let has_it =
        async || client.extent(&partition(topic, 0)).await.is_ok_and(|found| found == extent);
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

async fn has_event(client: &TestClient, text: &str) -> bool {
    let links = client.admin().describe_links(Some("old")).await.unwrap_or_default();
    links.iter().flat_map(|link| &link.events).any(|event| event.contains(text))
}

#[tokio::test]
async fn a_copy_has_the_ids_and_offsets_of_its_source_and_accepts_records_once_the_link_ends() {
    let (old, new) = (Sapwood::start().expect("a source"), Sapwood::start().expect("a broker"));
    let (source, here) = (TestClient::to(old.address()), TestClient::to(new.address()));
    let topic = source.create(NewTopic::new("orders").partitions(1)).await.expect("a topic");
    write(&source, &topic, 10).await;
    let before = BTreeMap::from([(partition(&topic, 0), Some(Offset(4)))]);
    source.admin().delete_records(&before).await.expect("the records are deleted");
    link(&here, &old).await;
    await_extent(&here, &topic, (4, 10)).await;
    assert_eq!(content(&here, &topic).await, content(&source, &topic).await);
    let theirs = source.cluster().refresh(Wanted::All).await.expect("metadata");
    let ours = here.cluster().refresh(Wanted::All).await.expect("metadata");
    let (theirs, ours) = (&theirs.topics[&topic], &ours.topics[&topic]);
    assert_eq!(ours.id, theirs.id);
    assert!(ours.partitions[0].leader_epoch > theirs.partitions[0].leader_epoch);

    let producer = here.producer(ProducerOptions::default()).expect("a producer");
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
    here.admin().change_link(finish).await.expect("the link ends");
    let written = here.write([Record::new(topic.clone(), "x")]).await;
    written.expect("a local producer is not mistaken for one of the source's");
    await_extent(&here, &topic, (4, 11)).await;
}

#[tokio::test]
#[ignore = "slow: waits for several rounds of copying offsets and settings"]
async fn group_offsets_follow_the_source_and_local_changes_are_reverted() {
    let (old, new) = (Sapwood::start().expect("a source"), Sapwood::start().expect("a broker"));
    let (source, here) = (TestClient::to(old.address()), TestClient::to(new.address()));
    let topic = source.create(NewTopic::new("orders").partitions(1)).await.expect("a topic");
    write(&source, &topic, 10).await;
    let of = partition(&topic, 0);
    for (group, offset) in [("behind", 7), ("ahead", 12)] {
        let offsets = Committed::from([(of.clone(), CommittedOffset::at(Offset(offset)))]);
        source.admin().commit_offsets(group, &offsets).await.expect("the offset is committed");
    }
    link(&here, &old).await;
    let committed = async |group: &str| {
        let offsets = here.admin().committed_offsets(group).await.unwrap_or_default();
        offsets.get(&of).cloned().flatten().map(|committed| committed.offset.get())
    };
    let is_copied = async || committed("behind").await == Some(7);
    wait::until_async("the offset", LIMIT, is_copied).await.expect("the offset is copied");
    assert_eq!(committed("ahead").await, None, "an offset waits for its record");
    write(&source, &topic, 2).await;
    let is_copied = async || committed("ahead").await == Some(12);
    wait::until_async("the later offset", LIMIT, is_copied).await.expect("the offset is copied");

    let change = [("retention.ms".to_owned(), ConfigChange::Set("1000000".into()))];
    let resource = Resource::Topic(topic.to_string());
    here.admin().alter_configs(&resource, &change, false).await.expect("the change is accepted");
    let is_reverted = async || has_event(&here, "reverted a change to the configuration").await;
    wait::until_async("the revert", LIMIT, is_reverted).await.expect("the change is reverted");
}

#[tokio::test]
#[ignore = "slow: restarts brokers on both sides, and waits for a round of copying settings"]
async fn a_replicated_copy_survives_restarts_and_stops_when_its_source_is_recreated() {
    let mut old = Sapwood::start().expect("a source");
    let mut new = Cluster::start(3).expect("three brokers");
    let (source, here) = (TestClient::to(old.address()), TestClient::to(new.brokers[0].address()));
    let topic = source.create(NewTopic::new("orders").partitions(1)).await.expect("a topic");
    let bootstrap = old.address().to_string();
    let spec = LinkSpec {
        name: "old".into(),
        bootstrap,
        replication_factor: Some(3),
        ..LinkSpec::default()
    };
    here.admin().create_link(spec).await.expect("the link is created");
    for (turn, end) in [10, 20, 30].into_iter().enumerate() {
        new.brokers[turn].kill();
        old.stop().expect("a clean shutdown");
        old.restart().expect("the source restarts");
        write(&source, &topic, 10).await;
        new.brokers[turn].restart().expect("the broker restarts");
        await_extent(&here, &topic, (0, end)).await;
    }
    let copied = content(&here, &topic).await;
    assert_eq!(copied, content(&source, &topic).await);

    source.admin().delete_topics(std::slice::from_ref(&topic)).await.expect("the topic is deleted");
    source.create(NewTopic::new("orders").partitions(1)).await.expect("another topic");
    write(&TestClient::to(old.address()), &topic, 40).await;
    let has_stopped = async || {
        let links = here.admin().describe_links(None).await.unwrap_or_default();
        links.iter().flat_map(|link| &link.topics).any(|topic| topic.stopped.is_some())
    };
    wait::until_async("the copy to stop", LIMIT, has_stopped).await.expect("the copy stops");
    assert_eq!(content(&here, &topic).await, copied);
}
