//! Backoff, delays, expiry and key order.

use protocol::batch::Compression;
use sapwood_tests::process::peak_bytes;

use super::*;

fn keyed(key: &'static str) -> Record {
    Record::new(name(TOPIC), vec![b'x'; 100]).key(key)
}

#[tokio::test]
async fn a_backoff_grows_while_other_records_flow() {
    let queue = Queue::start(&[
        ("share.redelivery.backoff.ms", "200"),
        ("share.redelivery.backoff.max.ms", "500"),
    ])
    .await;
    queue.create_dead_letter_topic().await;
    queue.set(&[("errors.deadletterqueue.topic.name", DEAD_LETTERS)]).await.expect("it is allowed");
    queue.write(1);
    let mut ada = queue.join("ada");
    ada.take(1);
    for (count, backoff) in (2..).zip([200, 400, 500, 500]) {
        let released_at = wait::now();
        ada.acknowledge(0..1, AcknowledgeType::Release);
        // A member that reconnects does not start the backoff again, and does not cut it short.
        ada = queue.join("ada");
        assert_eq!(ada.take(1), [(0, count)]);
        assert!(released_at.elapsed() >= Duration::from_millis(backoff));
    }
    ada.acknowledge(0..1, AcknowledgeType::Release);
    assert_eq!(
        header(&queue.dead_letters(1).await[0], "__dlq.errors.message"),
        "Offset delivery count exceeded the threshold."
    );
    queue
        .set(&[("share.redelivery.backoff.ms", "600000"), ("share.redelivery.backoff.max.ms", "0")])
        .await
        .expect("it is valid");
    queue.write(2);
    assert_eq!(ada.acquire_offsets(1), [1]);
    ada.acknowledge(1..2, AcknowledgeType::Release);
    assert_eq!((ada.acquire_offsets(9), queue.describe().await.waiting), (vec![2], 1));
}

#[tokio::test]
async fn due_records_overtake_waiting_ones() {
    let queue = Queue::start(&[("share.delivery.time.header", "at")]).await;
    let soon = wait::wall_ms() + 1_500;
    let at = |time: i64| Record::new(name(TOPIC), "job").header("at", time.to_string());
    queue.write_batch([
        at(i64::MAX),
        at(soon),
        at(0),
        Record::new(name(TOPIC), "job").header("at", "noon"),
    ]);
    let mut ada = queue.join("ada");
    let mut offsets = Vec::new();
    while offsets.len() < 3 {
        offsets.extend(ada.acquire_offsets(9));
        assert!(!offsets.contains(&1) || wait::wall_ms() >= soon);
    }
    offsets.sort_unstable();
    assert_eq!((offsets, queue.describe().await.waiting), (vec![1, 2, 3], 1));
    queue.await_count("malformed_time_headers", "", 1.0);
    queue.await_count("capped_delays", "", 1.0);
    queue.set(&[("share.delivery.delay.max.ms", "1000")]).await.expect("it is valid");
    assert_eq!(ada.acquire_offsets(9), [0]);
}

#[tokio::test]
async fn a_group_reads_no_further_than_it_can_track() {
    let queue = Queue::start(&[
        ("share.delivery.delay.ms", "600000"),
        ("share.partition.max.waiting.records", "100"),
    ])
    .await;
    for _ in 0..5 {
        queue.write(50);
    }
    let mut ada = queue.join("ada");
    ada.assert_idle();
    let is_full = async || {
        ada.assert_idle();
        queue.describe().await.blockers.iter().any(|reason| reason.contains("waiting.records=100"))
    };
    wait::until_async("the limit", LIMIT, is_full).await.expect("it is reached");
    assert_eq!(queue.describe().await.waiting, 100);
}

#[tokio::test]
async fn a_batch_is_not_decompressed_into_memory() {
    let queue = Queue::start(&[("share.key.order", "true")]).await;
    let mut bomb = BatchBuilder::new(BatchOptions {
        compression: Compression::Zstd,
        ..BatchOptions::default()
    });
    for key in 0..20 {
        bomb.append(TimestampMs(wait::wall_ms()), Some(&[key]), Some(&vec![0; 20 << 20]), &[]);
    }
    queue.write_built(bomb);
    assert_eq!(queue.join("ada").take(20).len(), 20);
    let peak = peak_bytes(queue.broker.pid());
    assert!(peak < 300 << 20, "{peak}");
}

#[tokio::test]
async fn an_old_backlog_expires_and_is_counted() {
    let queue = Queue::start(&[("share.record.ttl.ms", "60000")]).await;
    let old = Record::new(name(TOPIC), "job").timestamp(TimestampMs(wait::wall_ms() - 120_000));
    for _ in 0..30 {
        queue.write_batch(std::iter::repeat_n(old.clone(), 1_000));
    }
    queue.write(1);
    assert_eq!(queue.join("ada").acquire_offsets(500), [30_000]);
    queue.await_count("abandoned_records", ",reason=\"expired\"", 30_000.0);
}

#[tokio::test]
async fn a_stuck_key_blocks_only_itself_and_a_batch_is_not_sent_again_and_again() {
    let queue = Queue::start(&[("share.key.order", "true")]).await;
    queue.write_batch(
        [keyed("stuck"), keyed("stuck")].into_iter().chain(std::iter::repeat_n(keyed("busy"), 200)),
    );
    let mut ada = queue.join("ada");
    let mut bob = queue.join("bob");
    let mut bytes = 0;
    assert_eq!(ada.acquire_offsets(1), [0]);
    for offset in 2..202 {
        let response = bob.fetch(500, 30_000);
        bytes +=
            results(&response).flat_map(|it| &it.records).map(bytes::Bytes::len).sum::<usize>();
        assert_eq!(acquired(&response), [(offset, 1)]);
        bob.acknowledge(offset..offset + 1, AcknowledgeType::Accept);
    }
    assert!(bytes < 5 * 200 * 100, "{bytes}");
    ada.acknowledge(0..1, AcknowledgeType::Release);
    assert_eq!((bob.take(9), queue.describe().await.blocked), (vec![(0, 2)], 1));
}
