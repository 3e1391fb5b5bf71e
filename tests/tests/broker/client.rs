//! Our own client against a real broker process: it must keep the guarantees that it gives to
//! applications.

use bytes::Bytes;
use client::admin::{ConfigChange, NewTopic, Resource};
use client::consumer::{Assignor, Consumer, ConsumerOptions};
use client::offsets::{CommittedOffset, Isolation, OffsetAt};
use client::producer::{Compression, Delivery, Producer, ProducerOptions, Record};
use protocol::ErrorCode;
use protocol::ids::{NodeId, Offset, TimestampMs, TopicName, TopicPartition};
use sapwood_tests::member::{EventLog, Member};
use sapwood_tests::peers::{stored_batches, stored_codecs};
use sapwood_tests::process::{Sapwood, wait};
use sapwood_tests::test_client::{TestClient, partition, partitions_of};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);
const PARTITIONS: i32 = 4;
const LZ4: u8 = 3;
/// The timeout of a poll whose only purpose is to let the consumer make progress.
const POLL_TIMEOUT: Duration = Duration::from_millis(50);

async fn until(what: &str, is_met: impl AsyncFnMut() -> bool) {
    wait::until_async(what, LIMIT, is_met).await.expect("the condition is met in time");
}

/// Starts a broker, and creates a topic of four partitions.
async fn begin() -> (Sapwood, TestClient, TopicName) {
    let broker = Sapwood::start().expect("a broker");
    let client = TestClient::to(broker.address());
    let topic = client.create(NewTopic::new("lines").partitions(PARTITIONS)).await;
    (broker, client, topic.expect("the topic"))
}

/// Records numbered from `first`, written to each partition in turn.
fn numbered(topic: &TopicName, first: usize, count: usize) -> impl Iterator<Item = Record> {
    let partitions: Vec<TopicPartition> = partitions_of(topic, PARTITIONS).collect();
    (first..first + count).map(move |number| {
        let topic_partition = &partitions[number % partitions.len()];
        Record::new(topic_partition.topic.clone(), number.to_string())
            .partition(topic_partition.partition)
    })
}

/// Sends numbered records until `stop` is set, and returns their deliveries.
async fn ship(
    producer: Producer,
    topic: TopicName,
    stop: Arc<AtomicBool>,
) -> Vec<(String, Delivery)> {
    let mut deliveries = Vec::new();
    while !stop.load(Ordering::Relaxed) {
        let number = deliveries.len().to_string();
        let key = format!("key {}", deliveries.len() % 16);
        let record = Record::new(topic.clone(), number.clone()).key(key);
        deliveries.push((number, producer.send(record).await.expect("send the record")));
        if deliveries.len() % 100 == 0 {
            // This pause limits the rate: high enough to produce several batches, but low enough
            // for a debug build of the broker.
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }
    producer.close().await;
    deliveries
}

/// Each crash is a `kill -9` while the producer writes.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_idempotent_producer_writes_once_and_in_order_despite_broker_crashes() {
    let (mut broker, client, topic) = begin().await;
    let options = ProducerOptions {
        compression: Compression::Lz4,
        linger: Duration::from_millis(2),
        ..ProducerOptions::default()
    };
    let producer = client.producer(options).expect("a producer");
    let stop = Arc::new(AtomicBool::new(false));
    let shipping = tokio::spawn(ship(producer, topic.clone(), Arc::clone(&stop)));
    for _ in 0..10 {
        let first = partition(&topic, 0);
        let (_, before) = client.offset_bounds(&first).await.expect("the offset bounds");
        until("more records to be written", async || {
            client.offset_bounds(&first).await.expect("the offset bounds").1 > before + 200
        })
        .await;
        broker.kill();
        broker.restart().expect("the broker recovers");
    }
    stop.store(true, Ordering::Relaxed);
    let deliveries = shipping.await.expect("the producer's task");
    let mut written: BTreeMap<TopicPartition, Vec<(String, Option<Offset>)>> = BTreeMap::new();
    for (number, delivery) in deliveries {
        let delivered = delivery.await.expect("the record is acknowledged");
        written.entry(delivered.partition).or_default().push((number, delivered.offset));
    }
    let read = client.read_all(&topic, PARTITIONS).await.expect("the topic is read");
    for (topic_partition, records) in read {
        let text = |value: &Option<Bytes>| {
            String::from_utf8_lossy(value.as_ref().expect("a value")).into_owned()
        };
        let found: Vec<String> = records.iter().map(|record| text(&record.value)).collect();
        let sent = written.remove(&topic_partition).unwrap_or_default();
        let numbers: Vec<String> = sent.iter().map(|(number, _)| number.clone()).collect();
        assert!(found == numbers, "{topic_partition}: records are lost, duplicated or reordered");
        for (record, (number, offset)) in records.iter().zip(&sent) {
            assert!(
                offset.is_none_or(|acked| acked == record.offset),
                "{topic_partition}: offset of {number}"
            );
        }
    }
    assert_eq!(stored_codecs(&broker.properties().log_dir(), "lines"), BTreeSet::from([LZ4]));
}

/// Two members share the partitions and read each record once between them. When one leaves, the
/// other takes over its partitions.
async fn two_members_share(assignor: Assignor) -> (EventLog, EventLog) {
    let (_broker, client, topic) = begin().await;
    let options = ConsumerOptions { assignors: vec![assignor], ..Member::options("readers") };
    let first = Member::join(&client, &topic, options.clone());
    until("the first member to get all partitions", async || first.events().assignment_size() == 4)
        .await;
    let second = Member::join(&client, &topic, options);
    let one = first.events().clone();
    let two = second.events().clone();
    until("equal shares", async || (one.assignment_size(), two.assignment_size()) == (2, 2)).await;
    client.write(numbered(&topic, 0, 400)).await.expect("records are written");
    until("all records", async || one.count() + two.count() >= 400).await;
    assert!(one.count() > 0 && two.count() > 0, "both members must read");
    second.close().await.expect("the second member leaves");
    until("the first member to get all partitions again", async || one.assignment_size() == 4)
        .await;
    client.write(numbered(&topic, 400, 400)).await.expect("records are written");
    until("the first member to read the rest", async || one.count() + two.count() >= 800).await;
    first.close().await.expect("the first member leaves");
    let mut seen = BTreeSet::new();
    for events in [&one, &two] {
        events.inspect(|entries| {
            for record in &entries.read {
                let position = (record.partition.clone(), record.offset);
                assert!(seen.insert(position), "{record:?} was read twice");
            }
        });
    }
    let committed = client.admin().committed_offsets("readers").await.expect("the offsets");
    let committed: i64 = committed.values().flatten().map(|at| at.offset.get()).sum();
    assert_eq!((seen.len(), committed), (800, 800));
    (one, two)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_members_share_a_topic_and_each_record_is_read_once() {
    two_members_share(Assignor::Range).await;
    two_members_share(Assignor::RoundRobin).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cooperative_member_keeps_the_partitions_that_are_not_revoked() {
    let (first, second) = two_members_share(Assignor::CooperativeSticky).await;
    let revoked: BTreeSet<TopicPartition> =
        first.inspect(|entries| entries.revoked.iter().cloned().collect());
    assert_eq!(first.inspect(|entries| entries.revoked.len()), 2, "two are revoked, each once");
    let read = second.inspect(|entries| {
        entries.read.iter().map(|record| record.partition.clone()).collect::<BTreeSet<_>>()
    });
    assert_eq!(read, revoked, "the second member reads the revoked partitions");
}

/// Creates a consumer that the test polls manually. Its auto-commit interval is so long that it
/// never elapses.
fn manual_consumer(
    client: &TestClient,
    topic: &TopicName,
    change: ConsumerOptions,
) -> (Consumer, EventLog) {
    let options = ConsumerOptions {
        assignors: vec![Assignor::CooperativeSticky],
        auto_commit: Some(Duration::from_secs(3600)),
        ..change
    };
    let mut consumer = Consumer::new(client.cluster(), options);
    let events = EventLog::default();
    consumer.listen(events.clone());
    consumer.subscribe([topic.clone()]).expect("the consumer has a group");
    (consumer, events)
}

/// Polls the consumer until a condition is met.
async fn polled_until(
    what: &str,
    consumer: &mut Consumer,
    events: &EventLog,
    is_met: impl Fn() -> bool,
) {
    let started = wait::now();
    while !is_met() {
        assert!(started.elapsed() < LIMIT, "timed out waiting for {what}");
        events.add_records(consumer.poll(POLL_TIMEOUT).await.expect("the poll succeeds"));
    }
}

/// The sum of the group's committed offsets.
async fn committed(client: &TestClient) -> i64 {
    let committed = client.admin().committed_offsets("readers").await.expect("the offsets");
    committed.values().flatten().map(|at| at.offset.get()).sum()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_record_is_skipped_if_a_member_closes_during_a_rebalance() {
    let (_broker, client, topic) = begin().await;
    let options = || Member::options("readers");
    let (mut slow, slow_events) = manual_consumer(&client, &topic, options());
    polled_until("all partitions", &mut slow, &slow_events, || slow_events.assignment_size() == 4)
        .await;
    let (mut leaver, leaver_events) = manual_consumer(&client, &topic, options());
    until("equal shares", async || {
        poll_once(&mut slow, &slow_events).await;
        poll_once(&mut leaver, &leaver_events).await;
        (slow_events.assignment_size(), leaver_events.assignment_size()) == (2, 2)
    })
    .await;
    // A third member joins. The leaving member notices and rejoins, and both must wait for the slow
    // member.
    let third = Member::join(
        &client,
        &topic,
        ConsumerOptions { assignors: vec![Assignor::CooperativeSticky], ..options() },
    );
    let admin = client.admin();
    until("the group to rebalance", async || {
        poll_once(&mut leaver, &leaver_events).await;
        let described = admin.describe_groups(&["readers"]).await.expect("the group is described");
        matches!(&described[..], [(_, Ok(group))] if group.state == "PreparingRebalance")
    })
    .await;
    let began = wait::now();
    while began.elapsed() < 4 * options().heartbeat_interval {
        poll_once(&mut leaver, &leaver_events).await;
    }
    client.write(numbered(&topic, 0, 40)).await.expect("records are written");
    polled_until("20 records", &mut leaver, &leaver_events, || leaver_events.count() == 20).await;
    // Now the rebalance completes. The leaving member is not polled, so it cannot have noticed.
    let assignment_count = slow_events.inspect(|entries| entries.assignment_count);
    polled_until("a new generation", &mut slow, &slow_events, || {
        slow_events.inspect(|entries| entries.assignment_count) > assignment_count
    })
    .await;
    leaver.close().await.expect("a member can close during a rebalance");
    slow.close().await.expect("the other member closes too");
    // Between two generations the coordinator accepted no commits, so the third member reads those
    // records again.
    until("the third member to read the rest", async || committed(&client).await == 40).await;
    let mut read = BTreeSet::new();
    for events in [&slow_events, &leaver_events, third.events()] {
        events.inspect(|seen| read.extend(seen.read.iter().map(|record| record.value.clone())));
    }
    assert_eq!(read.len(), 40, "every record must be read");
    third.close().await.expect("the third member leaves");
}

async fn poll_once(consumer: &mut Consumer, events: &EventLog) {
    events.add_records(consumer.poll(POLL_TIMEOUT).await.expect("the poll succeeds"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_evicted_member_closes_without_an_error_and_commits_nothing() {
    let (_broker, client, topic) = begin().await;
    client.write(numbered(&topic, 0, 40)).await.expect("records are written");
    let short_timeouts =
        ConsumerOptions { poll_interval_max: Duration::from_secs(1), ..Member::options("readers") };
    let (mut idle_member, idle_events) = manual_consumer(&client, &topic, short_timeouts);
    polled_until("all records to be read", &mut idle_member, &idle_events, || {
        idle_events.count() == 40
    })
    .await;
    // The consumer is not polled any more, so its group continues without it.
    let options = ConsumerOptions {
        assignors: vec![Assignor::CooperativeSticky],
        ..Member::options("readers")
    };
    let second_member = Member::join(&client, &topic, options);
    until("the second member to get all partitions", async || {
        second_member.events().assignment_size() == 4
    })
    .await;
    until("the second member to read the records again", async || {
        second_member.events().count() == 40
    })
    .await;
    client.write(numbered(&topic, 40, 40)).await.expect("records are written");
    until("the second member to read new records", async || second_member.events().count() == 80)
        .await;
    until("the second member to commit", async || committed(&client).await == 80).await;
    idle_member.close().await.expect("an evicted member can close");
    assert_eq!(committed(&client).await, 80, "the evicted member must not commit");
    second_member.close().await.expect("the second member leaves");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restarted_static_member_keeps_its_partitions_without_a_rebalance() {
    let (_broker, client, topic) = begin().await;
    let named = |instance: &str| ConsumerOptions {
        instance: Some(instance.to_owned()),
        ..Member::options("readers")
    };
    let staying = Member::join(&client, &topic, named("stays"));
    let restarting = Member::join(&client, &topic, named("goes"));
    let assignment_sizes = |restarting: &Member| {
        (staying.events().assignment_size(), restarting.events().assignment_size())
    };
    until("equal shares", async || assignment_sizes(&restarting) == (2, 2)).await;
    client.write(numbered(&topic, 0, 100)).await.expect("records are written");
    until("all records", async || staying.events().count() + restarting.events().count() == 100)
        .await;
    let (assignment_count, revoked) =
        staying.events().inspect(|seen| (seen.assignment_count, seen.revoked.clone()));
    let (had, read) = restarting.events().inspect(|seen| (seen.assigned.clone(), seen.read.len()));
    restarting.close().await.expect("the static member closes");
    client.write(numbered(&topic, 100, 100)).await.expect("records are written");
    let back = Member::join(&client, &topic, named("goes"));
    until("the static member to return", async || back.events().assignment_size() == 2).await;
    assert_eq!(back.events().inspect(|seen| seen.assigned.clone()), had);
    until("all records", async || staying.events().count() + read + back.events().count() == 200)
        .await;
    assert_eq!(
        staying.events().inspect(|seen| (seen.assignment_count, seen.revoked.clone())),
        (assignment_count, revoked)
    );
    back.close().await.expect("the member closes");
    staying.close().await.expect("the member closes");
}

/// Removes the last batch of a partition, like a power cut before it was synced.
fn lose_last_batch(broker: &Sapwood, topic_partition: &TopicPartition) {
    let subdir = format!("{}-{}", topic_partition.topic, topic_partition.partition.get());
    let segment = broker.properties().log_dir().join(subdir).join("00000000000000000000.log");
    sapwood_tests::process::revoke_journal_entries(&segment);
    let bytes = std::fs::read(&segment).expect("read the segment");
    let last = stored_batches(&bytes).pop().expect("a batch");
    let file = std::fs::File::options().write(true).open(segment).expect("open the segment");
    file.set_len(last.start as u64).expect("truncate the segment");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_that_replace_lost_ones_are_read() {
    let (mut broker, client, topic) = begin().await;
    let topic_partition = partition(&topic, 0);
    let record = |text: &str| {
        Record::new(topic.clone(), text.to_owned()).partition(topic_partition.partition)
    };
    client.write([record("kept")]).await.expect("records are written");
    client.write([record("lost"), record("lost")]).await.expect("records are written");
    let options = ConsumerOptions { reset: Some(OffsetAt::Start), ..ConsumerOptions::default() };
    let mut consumer = Consumer::new(client.cluster(), options);
    let events = EventLog::default();
    consumer.assign([topic_partition.clone()]);
    polled_until("all records", &mut consumer, &events, || events.count() == 3).await;
    broker.kill();
    lose_last_batch(&broker, &topic_partition);
    broker.restart().expect("the broker recovers");
    client.write((0..5).map(|_| record("new"))).await.expect("records are written");
    polled_until("the new records to be read", &mut consumer, &events, || events.count() == 8)
        .await;
    let offsets =
        events.inspect(|entries| entries.read.iter().map(|r| r.offset.get()).collect::<Vec<_>>());
    assert_eq!(offsets, [0, 1, 2, 1, 2, 3, 4, 5]);
}

#[tokio::test]
async fn the_admin_client_describes_and_changes_a_cluster() {
    let (broker, client, topic) = begin().await;
    let admin = client.admin();
    let first = partition(&topic, 0);
    let again = admin.create_topics(&[NewTopic::new("lines")], false).await.expect("an answer");
    let refusal = again[0].1.as_ref().expect_err("the topic exists already");
    assert_eq!(refusal.code(), Some(ErrorCode::TopicAlreadyExists));
    let validated = admin.create_topics(&[NewTopic::new("asked")], true).await.expect("an answer");
    assert_eq!(validated[0].1.as_ref().map(|created| created.partitions), Ok(Some(3)));

    let resource = Resource::Topic("lines".into());
    let change = [("retention.ms".to_owned(), ConfigChange::Set("3600000".into()))];
    admin.alter_configs(&resource, &change, false).await.expect("the topic is altered");
    let wrong = [("retention.ms".to_owned(), ConfigChange::Set("soon".into()))];
    let refusal = admin.alter_configs(&resource, &wrong, false).await.expect_err("not a number");
    assert_eq!(refusal.code(), Some(ErrorCode::InvalidConfig));
    let described = admin.describe_configs(&[resource]).await.expect("an answer");
    let entries = described[0].1.as_ref().expect("the topic is described");
    let retention = entries.iter().find(|entry| entry.name == "retention.ms").expect("an entry");
    assert_eq!(retention.value.as_deref(), Some("3600000"));

    let base = TimestampMs(wait::wall_ms() - 1000);
    let record = |number: i64| {
        let record = Record::new(topic.clone(), number.to_string());
        record.partition(first.partition).timestamp(TimestampMs(base.get() + number))
    };
    client.write((0..100).map(record)).await.expect("records are written");
    let wanted = OffsetAt::Timestamp(TimestampMs(base.get() + 50));
    let wanted = BTreeMap::from([(first.clone(), wanted)]);
    let listed = admin.list_offsets(&wanted, Isolation::ReadUncommitted).await.expect("an answer");
    assert_eq!(listed[&first].as_ref().map(|found| found.offset), Ok(Some(Offset(50))));
    let deleted = admin.delete_records(&BTreeMap::from([(first.clone(), Some(Offset(30)))])).await;
    assert_eq!(deleted, Ok(vec![(first.clone(), Ok(Offset(30)))]));
    assert_eq!(client.offset_bounds(&first).await.expect("the offset bounds"), (30, 100));
    admin.create_partitions(&topic, 6).await.expect("partitions are added");
    let view = client.cluster().require(std::slice::from_ref(&topic)).await.expect("the topic");
    assert_eq!(view.topics[&topic].partitions.len(), 6);

    // Clients commit −2 for partitions that they have not read. Brokers store it, although it is
    // not a valid offset.
    let read = CommittedOffset::at(Offset(42));
    let unread = CommittedOffset::at(Offset(-2));
    let second = partition(&topic, 1);
    let offsets = BTreeMap::from([(first.clone(), read.clone()), (second.clone(), unread)]);
    admin.commit_offsets("kept", &offsets).await.expect("the group's offsets are set");
    let kept = BTreeMap::from([(first.clone(), Some(read)), (second, None)]);
    assert_eq!(admin.committed_offsets("kept").await, Ok(kept));
    let groups = admin.list_groups().await.expect("an answer");
    assert_eq!(groups.iter().map(|group| group.group.as_str()).collect::<Vec<_>>(), ["kept"]);
    let deleted_offsets = admin.delete_offsets("kept", std::slice::from_ref(&first)).await;
    assert_eq!(deleted_offsets, Ok(vec![(first.clone(), Ok(()))]));
    let dirs = admin.log_dirs().await.expect("an answer");
    let (node, dirs) = &dirs[0];
    let dir = dirs.as_ref().expect("the broker answers")[0].as_ref().expect("an online dir");
    assert_eq!(
        (*node, dir.path.as_str()),
        (NodeId(1), broker.properties().log_dir().to_str().expect("text"))
    );
    assert!(
        dir.partitions.iter().any(|replica| replica.partition == first && replica.size_bytes > 0)
    );

    let gone = admin.delete_topics(std::slice::from_ref(&topic)).await;
    assert_eq!(gone, Ok(vec![("lines".to_owned(), Ok(()))]));
    let refusal = client.cluster().require(&[topic]).await.expect_err("the topic is deleted");
    assert_eq!(refusal.code(), Some(ErrorCode::UnknownTopicOrPartition));
}
