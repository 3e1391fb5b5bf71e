//! Crashes, full disks, damaged replicas, deleted topics and lost state.

use std::collections::BTreeSet;

use client::admin::LinkSpec;
use client::cluster::TopicSelection;
use client::share::{ShareConsumer, ShareOptions};
use sapwood_tests::fixtures::cluster::{run_cli, short_timeouts};
use sapwood_tests::fixtures::log_files::overwrite;
use sapwood_tests::fixtures::replicas::nodes;
use sapwood_tests::process::Cluster;
use sapwood_tests::raw_client::one_record;

use super::*;

#[tokio::test]
async fn acknowledgements_and_delivery_counts_survive_pruning_and_a_crash() {
    let mut queue = Queue::start_with(&[], |it| {
        _ = it.set("share.coordinator.state.topic.prune.interval.ms", "200")
    })
    .await;
    queue.write(6);
    let mut ada = queue.join("ada");
    ada.take(6);
    for (at, it) in [
        (0..1, AcknowledgeType::Accept),
        (1..2, AcknowledgeType::Release),
        (3..5, AcknowledgeType::Accept),
    ] {
        ada.acknowledge(at, it);
    }
    let is_pruned = async || {
        let states = Vec::from_iter(
            (0..4).map(|index| partition(&name(TopicName::SHARE_GROUP_STATE), index)),
        );
        let extents = queue.client().admin().offset_bounds(&states).await.expect("the offsets");
        extents.values().any(|extent| {
            extent.start > Some(Offset::ZERO) && extent.start.map(Offset::next) == extent.end
        })
    };
    wait::until_async("one snapshot", LIMIT, is_pruned).await.expect("the state topic is pruned");
    ada.acknowledge(5..6, AcknowledgeType::Reject);
    queue.broker.kill();
    queue.broker.restart().expect("it starts");
    assert_eq!(queue.join("bob").take(9), [(1, 2), (2, 1)]);
}

#[tokio::test]
async fn a_full_disk_accepts_acknowledgements_and_keeps_dead_letters_waiting() {
    let queue = Queue::start(&[("errors.deadletterqueue.topic.name", DEAD_LETTERS)]).await;
    queue.create_dead_letter_topic().await;
    queue.write(2);
    let mut ada = queue.join("ada");
    queue.run("cluster config set storage.min.free.bytes=1000000000000000000 --broker 1");
    let mut producer = RawClient::connect(queue.broker.address());
    let is_full = || {
        let response = producer.call(9, &one_record(TOPIC, 30_000));
        (code(response.responses[0].partition_responses[0].error_code)
            == ErrorCode::KafkaStorageError)
            .then_some(())
    };
    wait::until("a full disk", LIMIT, is_full).expect("the broker notices");
    ada.take(2);
    ada.acknowledge(0..1, AcknowledgeType::Accept);
    ada.acknowledge(1..2, AcknowledgeType::Reject);
    let is_explained =
        async || queue.describe().await.blockers.iter().any(|reason| reason.contains("is full"));
    wait::until_async("the reason", LIMIT, is_explained).await.expect("the leader gives it");
    queue.run("cluster config set storage.min.free.bytes=0 --broker 1");
    queue.dead_letters(1).await;
}

/// Each gap inside a batch became a dead letter.
#[tokio::test]
async fn compacted_records_do_not_become_dead_letters() {
    let settings =
        [("errors.deadletterqueue.topic.name", DEAD_LETTERS), ("share.delivery.count.limit", "2")];
    let queue = Queue::start_with(&settings, |properties| {
        properties.set("log.cleaner.backoff.ms", "100");
        properties.set("log.retention.check.interval.ms", "200");
    })
    .await;
    queue.create_dead_letter_topic().await;
    let keys = ["a", "x", "b", "x", "x", "c"];
    queue.write_batch(keys.map(|key| Record::new(name(TOPIC), "job").key(key)));
    queue.run("topic alter jobs -y -c cleanup.policy=compact -c max.compaction.lag.ms=1");
    let is_compacted = || (queue.run("topic consume jobs -e -f %o") == "0245").then_some(());
    wait::until_slowly("the compaction", LIMIT, is_compacted).expect("the cleaner runs");

    // Like a worker that crashes, this one reports no gaps.
    let mut worker = queue.join("ada");
    let is_finished = async || {
        for (offset, _) in acquired(&worker.fetch(10, 100)) {
            worker.acknowledge(offset..offset + 1, AcknowledgeType::Release);
        }
        queue.progress().await.0 == Some(6)
    };
    wait::until_async("the end of the batch", LIMIT, is_finished).await.expect("it is archived");
    assert_eq!(queue.dead_letters(4).await.len(), 4);
}

#[tokio::test]
async fn the_copy_of_a_link_gets_no_dead_letters() {
    let source = Sapwood::start().expect("a source");
    let queue = Queue::start(&[("errors.deadletterqueue.topic.name", DEAD_LETTERS)]).await;
    let dead_letter_topic =
        NewTopic::new(DEAD_LETTERS).config("errors.deadletterqueue.group.enable", "true");
    TestClient::to(source.address()).create(dead_letter_topic).await.expect("a topic");
    let link = LinkSpec {
        name: "old".into(),
        bootstrap: source.address().to_string(),
        ..LinkSpec::default()
    };
    queue.client().admin().create_link(link).await.expect("a link");
    queue.write(1);
    let mut ada = queue.join("ada");
    ada.take(1);
    ada.acknowledge(0..1, AcknowledgeType::Reject);
    let is_explained = async || {
        queue
            .describe()
            .await
            .blockers
            .iter()
            .any(|reason| reason.contains("is the copy of a link"))
    };
    wait::until_async("the reason", LIMIT, is_explained).await.expect("the leader gives it");
    assert_eq!(queue.describe().await.archiving, 1);
}

#[tokio::test]
async fn a_group_continues_in_an_undeleted_topic() {
    let queue = Queue::start_with(&[], |it| {
        _ = it.set("share.coordinator.state.topic.prune.interval.ms", "50")
    })
    .await;
    queue.write(4);
    let mut ada = queue.join("ada");
    ada.take(3);
    ada.acknowledge(0..2, AcknowledgeType::Accept);
    queue.run("topic delete jobs --yes");
    let is_gone = || {
        results(&ada.fetch(1, 100))
            .any(|it| code(it.error_code) == ErrorCode::UnknownTopicId)
            .then_some(())
    };
    wait::until("the error", LIMIT, is_gone).expect("the topic is unknown");
    ada.heartbeat(0);
    queue.run("topic undelete jobs");
    queue.client().write([Record::new(name(TOPIC), "job")]).await.expect("it is served again");
    assert_eq!(queue.join("bob").acquire_offsets(9), [2, 3, 4]);
}

/// An unclean election can lose share state, or records that the state marks as accepted.
#[tokio::test]
async fn lost_state_and_lost_records_cause_no_record_to_be_skipped() {
    for lost in [TopicName::SHARE_GROUP_STATE, TOPIC] {
        let mut queue = Queue::start(&[]).await;
        queue.write(5);
        let mut ada = queue.join("ada");
        ada.take(5);
        ada.acknowledge(0..5, AcknowledgeType::Accept);
        queue.set(&[("share.auto.offset.reset", "latest")]).await.expect("it is valid");
        queue.broker.stop().expect("it stops");
        for entry in
            std::fs::read_dir(queue.broker.properties().log_dir()).expect("the log dir").flatten()
        {
            if entry.file_name().to_string_lossy().starts_with(lost) {
                std::fs::remove_dir_all(entry.path()).expect("it is removed");
            }
        }
        queue.broker.restart().expect("it starts");
        drop(queue.client().admin().elect_leaders(client::admin::Election::Unclean, None).await);
        queue.client().write([Record::new(name(TOPIC), "job")]).await.expect("it is written");
        assert_eq!(queue.join("bob").acquire_offsets(1), [0], "{lost}");
    }
}

/// Creates the topic with this layout, writes records with the values 0, 1, 2 and so on, and
/// returns a member that starts at the first.
async fn fill(cluster: &Cluster, layout: &str, count: usize) -> (TestClient, ShareConsumer) {
    let run = |words: &str| run_sapwood(&cluster.bootstrap(), words).expect(words);
    run(&format!("topic create {TOPIC} {layout}"));
    run(&format!("group config set {GROUP} share.auto.offset.reset=earliest"));
    let client = TestClient::to(cluster.brokers[0].address());
    let record =
        |number: usize| Record::new(name(TOPIC), number.to_string()).key(number.to_string());
    client.write((0..count).map(record)).await.expect("records");
    let options = ShareOptions { records_max: 50, is_exact: true, ..ShareOptions::in_group(GROUP) };
    let consumer = ShareConsumer::new(&client.cluster(), options, vec![name(TOPIC)]);
    (client, consumer)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "soak tier: needs an optimized broker for 100,000 deliveries"]
async fn a_damaged_leader_delivers_only_intact_records() {
    let cluster = Cluster::start_with(3, |_, it| _ = it.set("log.segment.bytes", "1048576"))
        .expect("a cluster");
    let (_, mut consumer) = fill(&cluster, "--replica-assignment 1:2:3", 100_000).await;
    let segment = cluster.brokers[0].properties().log_dir().join("jobs-0/00000000000000000000.log");
    overwrite(&segment, 500_000, b"damage");
    let mut seen = BTreeSet::new();
    let began = wait::now();
    while seen.len() < 100_000 {
        assert!(began.elapsed() < 2 * LIMIT, "{} records", seen.len());
        for delivery in consumer.poll(Duration::from_secs(1)).await.expect("records") {
            let number = delivery.record.offset.to_string();
            assert_eq!(delivery.record.value.as_deref(), Some(number.as_bytes()));
            seen.insert(delivery.record.offset);
            consumer.acknowledge(&delivery, AcknowledgeType::Accept);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_confirmed_and_no_delivery_is_counted_while_the_state_is_offline() {
    let mut cluster = Cluster::start_with(3, |id, properties| {
        short_timeouts(id, properties);
        properties
            .set("share.coordinator.state.topic.num.partitions", "1")
            .set("share.coordinator.state.topic.replication.factor", "1");
    })
    .expect("a cluster");
    let (client, mut consumer) = fill(&cluster, "--replica-assignment 1", 100).await;
    let first = consumer.poll(LIMIT).await.expect("records");
    let state = name(TopicName::SHARE_GROUP_STATE);
    client.admin().reassign(&[(partition(&state, 0), nodes(&[2]))]).await.expect("it begins");
    let has_moved = async || {
        let view = client.cluster().refresh(TopicSelection::one(&state)).await.expect("metadata");
        view.partition(&partition(&state, 0)).is_some_and(|it| it.replicas == nodes(&[2]))
    };
    wait::until_async("the state to move", LIMIT, has_moved).await.expect("it moves");
    cluster.brokers[1].kill();
    for delivery in first.iter() {
        consumer.acknowledge(delivery, AcknowledgeType::Accept);
    }
    consumer.commit().await.expect_err("the outcome is unknown");
    assert!(consumer.poll(Duration::from_secs(1)).await.expect("no error").is_empty());
    let described = run_cli(&cluster, &["group", "describe", GROUP]);
    assert!(
        described.code != Some(0) && described.out.contains("__share_group_state is not available"),
        "{described:?}"
    );
    cluster.brokers[1].restart().expect("it starts");
    let rest = consumer.poll(LIMIT).await.expect("records");
    assert_eq!(
        Vec::from_iter(rest.iter().map(|it| (it.record.offset.get(), it.count))),
        counted(50..100, 1)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn no_record_is_skipped_or_repeated_while_each_broker_is_killed() {
    let mut cluster = Cluster::start_with(3, short_timeouts).expect("a cluster");
    let (_, mut consumer) = fill(&cluster, "-p 3 -r 3", 4_000).await;
    let mut seen = BTreeSet::new();
    let mut confirmed = BTreeSet::new();
    for (round, wanted) in [1_000, 2_000, 3_000, 4_000].into_iter().enumerate() {
        let began = wait::now();
        while seen.len() < wanted {
            assert!(began.elapsed() < LIMIT, "{} records in round {round}", seen.len());
            let polled = consumer.poll(Duration::from_secs(1)).await.expect("records");
            let positions = Vec::from_iter(
                polled.iter().map(|it| (it.record.partition.clone(), it.record.offset)),
            );
            assert!(positions.iter().all(|position| !confirmed.contains(position)));
            for delivery in polled.iter() {
                consumer.acknowledge(delivery, AcknowledgeType::Accept);
            }
            seen.extend(positions.clone());
            confirmed.extend(consumer.commit().await.map(|()| positions).unwrap_or_default());
        }
        if let Some(broker) = cluster.brokers.get_mut(round) {
            broker.kill();
            broker.restart().expect("it starts");
        }
    }
}
