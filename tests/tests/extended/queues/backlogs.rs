//! Delays and expiry with tens of thousands of records.

use super::*;

/// The snapshot of this state is larger than `max.message.bytes`.
#[tokio::test]
#[ignore = "soak tier: needs an optimized broker for 180,000 records"]
async fn many_waiting_records_between_due_ones_stop_nothing_and_survive_a_crash() {
    let mut queue = Queue::start_with(&[("share.delivery.time.header", "at")], |it| {
        _ = it.set("share.coordinator.snapshot.update.records.per.snapshot", "10")
    })
    .await;
    let pair = [i64::MAX, 0].map(|at| Record::new(name(TOPIC), "").header("at", at.to_string()));
    for _ in 0..90 {
        queue.write_batch(pair.iter().cycle().take(2_000).cloned());
    }
    let mut ada = queue.join("ada");
    let mut accepted = 0;
    while accepted < 90_000 {
        let offsets = ada.acquire_offsets(2_000);
        accepted += offsets.len();
        let batches =
            offsets.into_iter().map(|at| batch(at..at + 1, &[AcknowledgeType::Accept as i8]));
        assert_eq!(ada.send_batches(batches.collect(), false), ErrorCode::None);
    }
    queue.broker.kill();
    queue.broker.restart().expect("it starts");
    queue.write(1);
    // The leader drops the window when its last member disconnects.
    let mut bob = queue.join("bob");
    assert_eq!(bob.acquire_offsets(9), [180_000]);
    assert_eq!(queue.describe().await.waiting, 90_000);
}

/// Regression: each expired record split a range, and the leader dropped a window with too many
/// ranges, along with its locks.
#[tokio::test]
async fn many_records_that_expire_between_waiting_ones_leave_the_locks_alone() {
    let settings =
        [("share.delivery.time.header", "at"), ("share.record.lock.duration.ms", "60000")];
    let queue = Queue::start(&settings).await;
    let at = |time: i64| Record::new(name(TOPIC), "").header("at", time.to_string());
    queue.write(1);
    let mut ada = queue.join("ada");
    assert_eq!(ada.acquire_offsets(1), [0]);
    queue.set(&[("share.record.ttl.ms", "60000")]).await.expect("it is valid");
    let pair = [at(i64::MAX), at(0).timestamp(TimestampMs(wait::wall_ms() - 120_000))];
    for _ in 0..40 {
        queue.write_batch(pair.iter().cycle().take(2_000).cloned());
    }
    queue.write(1);
    assert_eq!(ada.acquire_offsets(500), [80_001]);
    queue.await_count("abandoned_records", ",reason=\"expired\"", 40_000.0);
    ada.acknowledge(0..1, AcknowledgeType::Accept);
    assert_eq!(queue.progress().await, (Some(1), Some(40_001)));
}
