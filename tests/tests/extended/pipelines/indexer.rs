//! `sapwood topic index` through faults, against a scripted sink.

use std::collections::BTreeSet;
use std::time::Duration;

use client::consumer::{Consumer, ConsumerOptions};
use client::offsets::OffsetAt;
use client::producer::{Compression, ProducerOptions, Record};
use protocol::ids::PartitionIndex;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use sapwood_tests::bulk_sink::{BulkSink, SinkBehavior};
use sapwood_tests::fixtures::indexing::{Indexing, await_output};
use sapwood_tests::process::{resident_bytes, signal};
use sapwood_tests::test_client::partitions_of;
use serde_json::Value;

use super::{LIMIT, Pipeline, name};

const PARTITIONS: i64 = 6;

fn is_bad(n: i64) -> bool {
    n % 97 == 0
}

/// Checks the indexer's invariant: each record before a committed offset is stored or a dead letter.
async fn assert_commits_are_safe(indexing: &Indexing) {
    // Read the offsets first, since the other two only grow.
    let committed = indexing.committed().await;
    let mut finished = BTreeSet::from_iter(indexing.sink.numbers());
    let dead_letters =
        indexing.pipeline.client().read_all(&name("dlq"), 1).await.expect("dead letters");
    for record in dead_letters.into_values().flatten() {
        let event: Value = serde_json::from_slice(&record.value.expect("a value")).expect("JSON");
        let n = event["n"].as_i64().expect("a number");
        assert!(is_bad(n), "event {n} is a dead letter without a reason");
        finished.insert(n);
    }
    for (partition, committed) in committed {
        for offset in 0..committed {
            let n = offset * PARTITIONS + partition;
            assert!(
                finished.contains(&n),
                "event {n} is lost: partition {partition} is at {committed}"
            );
        }
    }
}

#[tokio::test]
async fn no_offset_is_committed_before_its_records_are_finished() {
    let pipeline = Pipeline::start_with(|properties| {
        properties.set("group.min.session.timeout.ms", "1000");
    });
    let indexing = Indexing::of(pipeline, BulkSink::start().expect("a sink"), PARTITIONS);
    let arguments =
        "logs --dead-letters dlq -X session.timeout.ms=2000 -X heartbeat.interval.ms=200";
    let mut indexers = [indexing.spawn(arguments), indexing.spawn(arguments)];
    let behaviors = [
        SinkBehavior::Normal,
        SinkBehavior::RefusesEvery(1),
        SinkBehavior::RefusesEvery(3),
        SinkBehavior::LosesResponses,
        SinkBehavior::Status(200),
        SinkBehavior::Status(503),
        SinkBehavior::DropsAbove(2_000),
    ];
    let mut random = SmallRng::seed_from_u64(1);
    let mut written = 0;
    for step in 0..30 {
        indexing.sink.state().behavior = behaviors[random.random_range(0..behaviors.len())];
        indexing.write(written..written + 120, is_bad).await;
        written += 120;
        let indexer = &mut indexers[step % 2];
        // An indexer that has started during an outage has exited.
        if indexer.ended().is_some() {
            *indexer = indexing.spawn(arguments);
        } else if step % 5 == 0 {
            indexer.kill();
        } else if step % 7 == 0 {
            signal::terminate(indexer.pid());
        }
        tokio::time::sleep(Duration::from_millis(random.random_range(500..1_500))).await;
        assert_commits_are_safe(&indexing).await;
    }
    assert!(indexing.committed().await.values().sum::<i64>() > 0, "the checks were not empty");

    indexing.sink.state().behavior = SinkBehavior::Normal;
    let _last = indexing.spawn(arguments);
    indexing.await_committed(written).await;
    assert_commits_are_safe(&indexing).await;
    assert_eq!(indexing.sink.numbers(), Vec::from_iter((0..written).filter(|n| !is_bad(*n))));
}

#[tokio::test]
async fn an_indexer_stays_in_its_group_through_an_outage_and_fails_over() {
    let indexing = Indexing::start(PARTITIONS);
    let second = BulkSink::start().expect("a sink");
    let urls = format!("{},{}", indexing.sink.url(), second.url());
    let indexer = indexing.spawn(&format!(
        "logs --to {urls} -X max.poll.interval.ms=3000 -X heartbeat.interval.ms=200"
    ));
    indexing.write(0..6, |_| false).await;
    indexing.await_committed(6).await;
    let admin = indexing.pipeline.client().admin();
    let member =
        async || admin.describe_any_group("g").await.expect("a group").members[0].member_id.clone();
    let before = member().await;

    indexing.sink.state().behavior = SinkBehavior::Status(502);
    second.state().behavior = SinkBehavior::Status(401);
    indexing.write(6..60, |_| false).await;
    await_output(&indexer, "waiting for the engine");
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert_eq!(member().await, before);
    assert_eq!(indexing.committed().await.values().sum::<i64>(), 6);

    second.state().behavior = SinkBehavior::Normal;
    indexing.await_committed(60).await;
    assert_eq!(second.numbers(), Vec::from_iter(6..60));
}

#[tokio::test]
async fn requests_shrink_until_a_proxy_lets_them_through() {
    let indexing = Indexing::start(1);
    indexing.write(0..200, |_| false).await;
    indexing.sink.state().behavior = SinkBehavior::DropsAbove(5_000);
    indexing.exits(0, "logs -e");
    assert_eq!(indexing.sink.numbers(), Vec::from_iter(0..200));
}

#[tokio::test]
async fn records_that_compress_well_do_not_fill_the_memory() {
    let indexing = Indexing::start(1);
    let options = ProducerOptions { compression: Compression::Zstd, ..ProducerOptions::default() };
    let producer = indexing.pipeline.client().producer(options).expect("a producer");
    for _ in 0..150 {
        producer.write(Record::new(name("logs"), vec![b'a'; 900_000])).await.expect("a record");
    }
    indexing.sink.state().behavior = SinkBehavior::RefusesEvery(1);
    let indexer = indexing.spawn("logs");
    await_output(&indexer, "waiting for the engine");
    let resident = resident_bytes(indexer.pid());
    assert!(resident < 100_000_000, "the indexer has {resident} bytes");
}

#[tokio::test]
async fn an_idle_indexer_notices_new_partitions_and_a_dead_broker() {
    let mut indexing = Indexing::start(1);
    indexing.write(0..1, |_| false).await;
    let mut indexer = indexing.spawn("logs --timeout 2s");
    indexing.await_committed(1).await;
    indexing.pipeline.run("topic alter logs -p 2");
    let record = Record::new(name("logs"), "new").partition(PartitionIndex(1));
    indexing.pipeline.client().write([record]).await.expect("a record");
    indexing.await_committed(2).await;

    indexing.pipeline.0.kill();
    await_output(&indexer, "waiting for the brokers");
    assert!(indexer.stop(LIMIT).expect("it stops").success());
}

#[tokio::test]
async fn a_backlog_in_the_first_partitions_does_not_starve_the_last() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create a b -p 3");
    let partitions =
        Vec::from_iter(partitions_of(&name("a"), 3).chain(partitions_of(&name("b"), 3)));
    let mut records = Vec::new();
    for partition in &partitions {
        let record = Record::new(partition.topic.clone(), vec![b'x'; 20_000]);
        records.extend(std::iter::repeat_n(record.partition(partition.partition), 20));
    }
    pipeline.client().write(records).await.expect("records");

    // Each response has space for one record.
    let options = ConsumerOptions {
        reset: Some(OffsetAt::Start),
        fetch_bytes_max: 30_000,
        ..ConsumerOptions::default()
    };
    let mut consumer = Consumer::new(pipeline.client().cluster(), options);
    consumer.assign(partitions.clone());
    let mut served = BTreeSet::new();
    for _ in 0..2 * partitions.len() {
        for record in consumer.poll(LIMIT).await.expect("records") {
            served.insert(record.partition);
        }
    }
    assert_eq!(Vec::from_iter(served), partitions);
}
