//! Kafka's rules of delivery, and the places where Sapwood improves on them.

use std::collections::BTreeSet;

use client::producer::ProducerOptions;
use client::share::{ShareConsumer, ShareOptions};
use protocol::ids::PartitionIndex;

use super::*;

#[tokio::test]
async fn members_share_a_partition_and_each_acknowledgement_has_its_effect() {
    let queue = Queue::start(&[]).await;
    queue.write(10);
    let mut ada = queue.join("ada");
    let mut bob = queue.join("bob");
    assert_eq!((ada.take(4), bob.take(4)), (counted(0..4, 1), counted(4..8, 1)));
    assert_eq!(
        bob.try_acknowledge(3..5, AcknowledgeType::Accept),
        ErrorCode::InvalidRecordState,
        "offset 3 is not his"
    );
    ada.acknowledge(0..2, AcknowledgeType::Accept);
    ada.acknowledge(2..3, AcknowledgeType::Release);
    ada.acknowledge(3..4, AcknowledgeType::Reject);
    assert_eq!(queue.progress().await, (Some(2), Some(7)));
    assert_eq!(bob.take(9), [(2, 2), (8, 1), (9, 1)]);
    let state = queue.describe().await;
    assert_eq!(
        (state.start, state.holder.as_deref(), state.deliveries, state.held, state.sessions),
        (2, Some("bob"), 2, 7, 2)
    );
    drop(bob);
    assert_eq!(
        ada.take(9),
        [vec![(2, 3)], counted(4..10, 2)].concat(),
        "a closed connection releases its records"
    );
    queue.await_count("acknowledged_records", ",type=\"accept\"", 2.0);
}

#[tokio::test]
async fn the_first_heartbeat_has_the_partitions_and_the_start_of_an_idle_group_is_stored() {
    let queue = Queue::start(&[("share.auto.offset.reset", "latest")]).await;
    queue.write(5);
    let mut ada = Worker {
        client: RawClient::connect(queue.broker.address()),
        member: "ada",
        topic: queue.id,
        epoch: 0,
    };
    queue
        .client()
        .cluster()
        .coordinator_of(client::cluster::CoordinatorType::Group, GROUP)
        .await
        .expect("a coordinator");
    let first = ada.heartbeat(0);
    assert!(
        first.assignment.is_some_and(|it| it.topic_partitions.len() == 1)
            || first.heartbeat_interval_ms == 100
    );
    ada.join();
    ada.assert_idle();
    wait::until_async("the start", LIMIT, async || queue.progress().await.0 == Some(5))
        .await
        .expect("it is stored");
    ada.leave();
    queue.write(3);
    assert_eq!(queue.join("bob").take(9), counted(5..8, 1));
}

#[tokio::test]
async fn a_group_can_start_at_an_age() {
    let queue = Queue::start(&[("share.auto.offset.reset", "by_duration:PT1H")]).await;
    let aged = |minutes: i64| {
        Record::new(name(TOPIC), "job").timestamp(TimestampMs(wait::wall_ms() - minutes * 60_000))
    };
    queue.write_batch([aged(120), aged(90), aged(30), aged(0)]);
    assert_eq!(queue.join("ada").acquire_offsets(9), [2, 3]);
}

#[tokio::test]
async fn one_slow_record_does_not_stall_its_partition() {
    let queue = Queue::start(&[("share.partition.max.record.locks", "100")]).await;
    queue.write(1_000);
    let mut slow = queue.join("slow");
    let mut quick = queue.join("quick");
    assert_eq!(slow.acquire_offsets(1), [0]);
    for first in (1..991).step_by(99) {
        assert_eq!(quick.take(500), counted(first..first + 99, 1));
        slow.assert_idle();
        assert!(
            queue.describe().await.blockers[0].contains("share.partition.max.record.locks=100")
        );
        quick.acknowledge(first..first + 99, AcknowledgeType::Accept);
    }
    assert_eq!(queue.progress().await, (Some(0), Some(10)));
}

#[tokio::test]
async fn a_lock_expires_and_a_record_is_given_up_at_the_limit() {
    let mut queue = Queue::start(&[
        ("share.record.lock.duration.ms", "1000"),
        ("share.delivery.count.limit", "2"),
    ])
    .await;
    queue.write(1);
    let mut ada = queue.join("ada");
    let mut bob = queue.join("bob");
    let asked_at = wait::now();
    assert_eq!((ada.take(1), bob.take(1)), (vec![(0, 1)], vec![(0, 2)]));
    assert!(asked_at.elapsed() >= Duration::from_secs(1));
    assert_eq!(ada.try_acknowledge(0..1, AcknowledgeType::Renew), ErrorCode::InvalidRecordState);
    queue.await_count("abandoned_records", ",reason=\"delivery_limit\"", 1.0);
    queue.await_count("lock_timeouts", "", 2.0);
    ada.assert_idle();
    assert!(
        queue.broker.child().output().contains("gives up on records that no member has accepted")
    );
}

#[tokio::test]
async fn a_poison_record_affects_no_other_record() {
    let queue = Queue::start(&[]).await;
    queue.write(40);
    let mut ada = queue.join("ada");
    let mut accepted = 0;
    while queue.progress().await.1 != Some(0) {
        let offsets = ada.acquire_offsets(500);
        let acknowledge_type =
            if offsets.contains(&17) { AcknowledgeType::Release } else { AcknowledgeType::Accept };
        accepted += if acknowledge_type == AcknowledgeType::Accept { offsets.len() } else { 0 };
        for offset in offsets {
            ada.acknowledge(offset..offset + 1, acknowledge_type);
        }
    }
    assert_eq!(accepted, 39);
}

/// Regression: each partition added its own last delivery to a response, so one crash ended them
/// all.
#[tokio::test]
async fn the_last_delivery_of_a_record_is_alone_in_its_response() {
    const PARTITIONS: i32 = 4;
    for limit in [2, 5] {
        let queue = Queue::start(&[("share.delivery.count.limit", &limit.to_string())]).await;
        queue.run(&format!("topic add-partitions {TOPIC} --to {PARTITIONS}"));
        let write = async |index| {
            let job = Record::new(name(TOPIC), "job").partition(PartitionIndex(index));
            queue.client().write([job.clone(), job]).await.expect("records");
        };
        for index in 1..PARTITIONS {
            write(index).await;
        }
        let mut ada = queue.join("ada");
        let mut last_deliveries = 0;
        let mut partitions = Vec::from_iter((0..PARTITIONS).map(|partition_index| {
            AcknowledgePartition { partition_index, acknowledgement_batches: Vec::new() }
        }));
        let began = wait::now();
        while last_deliveries < 2 * (PARTITIONS - 1) {
            assert!(began.elapsed() < LIMIT, "a last delivery starves");
            // Partition 0 always has new records.
            write(0).await;
            let mut request = ada.request(500, 100);
            request.topics[0].partitions.clone_from(&partitions);
            let response = ada.client.call(2, &request);
            let records = acquired(&response);
            if records.iter().any(|(_, count)| *count == limit) {
                assert_eq!(records.len(), 1, "with a limit of {limit}: {records:?}");
                last_deliveries += 1;
            }
            for partition in partitions.iter_mut() {
                partition.acknowledgement_batches.clear();
            }
            for result in results(&response) {
                let index = result.partition_index as usize;
                let acknowledge_type =
                    if index == 0 { AcknowledgeType::Accept } else { AcknowledgeType::Release };
                let ranges = result.acquired_records.iter();
                partitions[index].acknowledgement_batches = ranges
                    .map(|it| batch(it.first_offset..it.last_offset + 1, &[acknowledge_type as i8]))
                    .collect();
            }
        }
    }
}

#[tokio::test]
async fn only_committed_records_are_delivered_if_the_group_wants_that() {
    let queue = Queue::start(&[("share.isolation.level", "read_committed")]).await;
    let open = async |id| {
        queue.client().leave_open(id, Record::new(name(TOPIC), id)).await.expect("a transaction")
    };
    let aborted = open("aborted").await;
    let committed = open("committed").await;
    queue.write(1);
    let mut ada = queue.join("ada");
    ada.assert_idle();
    committed.commit_transaction().await.expect("it commits");
    aborted.abort_transaction().await.expect("it aborts");
    assert_eq!(ada.acquire_offsets(9), [1, 2]);
    ada.acknowledge(1..3, AcknowledgeType::Accept);
    ada.assert_idle();
    assert_eq!(queue.progress().await, (Some(5), Some(0)));
}

#[tokio::test]
async fn deleted_records_are_counted_and_skipped() {
    let queue = Queue::start(&[]).await;
    for _ in 0..3 {
        queue.write(10);
    }
    let mut ada = queue.join("ada");
    ada.take(2);
    queue.run("topic trim jobs --offset 20 --yes");
    assert_eq!(ada.take(3), counted(20..23, 1));
    ada.acknowledge(0..2, AcknowledgeType::Accept);
    queue.await_count("abandoned_records", ",reason=\"deleted\"", 18.0);
}

/// The limit of locks lets only one member work at a time. The others wait in turn.
#[tokio::test(flavor = "multi_thread")]
async fn every_member_gets_work_and_every_record_is_accepted_once() {
    let queue = Queue::start(&[("share.partition.max.record.locks", "100")]).await;
    queue.client().admin().create_partitions(&name(TOPIC), 3).await.expect("more partitions");
    let (sender, mut accepted) = tokio::sync::mpsc::unbounded_channel();
    let mut members = tokio::task::JoinSet::new();
    for member in 0..12 {
        let options = ShareOptions { is_exact: true, ..ShareOptions::in_group(GROUP) };
        let mut consumer =
            ShareConsumer::new(&queue.client().cluster(), options, vec![name(TOPIC)]);
        let sender = sender.clone();
        members.spawn(async move {
            loop {
                for delivery in consumer.poll(LIMIT).await.expect("records") {
                    consumer.acknowledge(&delivery, AcknowledgeType::Accept);
                    drop(sender.send((member, delivery.record.partition, delivery.record.offset)));
                }
            }
        });
    }
    let producer = queue.client().producer(ProducerOptions::default()).expect("a producer");
    let began = wait::now();
    let mut busy = BTreeSet::new();
    let mut seen = BTreeSet::new();
    while busy.len() < 12 {
        assert!(began.elapsed() < LIMIT, "only {busy:?} get records");
        for number in 0..3_000 {
            drop(
                producer
                    .send(Record::new(name(TOPIC), "job").key(number.to_string()))
                    .await
                    .expect("buffer space"),
            );
        }
        for _ in 0..3_000 {
            let (member, partition, offset) = tokio::time::timeout(LIMIT, accepted.recv())
                .await
                .ok()
                .flatten()
                .expect("a record");
            assert!(seen.insert((partition, offset)));
            busy.insert(member);
        }
    }
}
