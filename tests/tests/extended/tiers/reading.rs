//! Clients read the history as they read the local log.

use std::time::Duration;

use client::offsets::Isolation;
use client::producer::Record;
use client::share::{AcknowledgeType, ShareConsumer, ShareOptions};
use protocol::ErrorCode;
use sapwood_tests::fixtures::tiers::{
    EARLIEST, EARLIEST_LOCAL, EARLIEST_PENDING_UPLOAD, LATEST, LATEST_TIERED, MAX_TIMESTAMP,
    TempStore,
};
use sapwood_tests::process::wait;

use super::log::{Log, value_of};
use super::{END, HISTORY, LIMIT, Tiered};

#[tokio::test]
async fn a_topic_many_times_its_local_log_is_read_in_order_before_and_after_a_crash() {
    let folder = TempStore::create();
    let mut tiered = Tiered::start(&folder);
    let local_limits = "-c segment.bytes=1048576 -c local.retention.bytes=1048576";
    tiered.log.create(&format!("-p 1 -c remote.storage.enable=true {local_limits}"));
    // The crash finds some remote segments committed, and probably others that are only uploaded.
    tiered.log.write(0..HISTORY);
    let has_history = || (tiered.log.offset(EARLIEST_LOCAL) > 0).then_some(());
    wait::until("a history", LIMIT, has_history).expect("records leave the disk");
    tiered.log.write(HISTORY..2 * HISTORY);
    tiered.log.assert_has(0..2 * HISTORY).await;
    tiered.log.write(2 * HISTORY..3 * HISTORY);
    tiered.crash_and_restart();

    // The limit and one segment hold fewer than 2,100 records.
    let is_short = || (3 * HISTORY - tiered.log.offset(EARLIEST_LOCAL) < 2_100).then_some(());
    wait::until("a short tail", LIMIT, is_short).expect("the uploads go on");
    tiered.log.assert_has(0..3 * HISTORY).await;
}

#[test]
fn list_offsets_knows_both_tiers() {
    let folder = TempStore::create();
    let mut tiered = Tiered::with_history(&folder);
    assert_eq!(tiered.log.offset(MAX_TIMESTAMP), HISTORY - 1, "only the store has records");
    tiered.log.write(HISTORY..END);
    let check = |log: &Log| {
        for (timestamp, offset) in [
            (LATEST, END),
            (EARLIEST, 0),
            (MAX_TIMESTAMP, END - 1),
            (EARLIEST_LOCAL, HISTORY),
            (LATEST_TIERED, HISTORY - 1),
            (EARLIEST_PENDING_UPLOAD, HISTORY),
            (0, 0),
            (log.time_of(END), -1),
        ] {
            assert_eq!(log.offset(timestamp), offset, "{timestamp}");
        }
        for offset in [0, 255, 256, 1_001, HISTORY - 1, HISTORY, END - 1] {
            let time = log.time_of(offset);
            assert_eq!(log.offset(time), offset);
            assert_eq!(log.offset(time + 1), if offset + 1 < END { offset + 1 } else { -1 });
        }
    };
    check(&tiered.log);
    tiered.crash_and_restart();
    check(&tiered.log);
}

#[tokio::test]
async fn read_committed_skips_aborted_transactions_that_span_remote_segments_and_stops_at_open_ones()
 {
    const MARKERS_END: i64 = 1_029;
    const OPEN: i64 = 3_077;
    const LAST_MARKER: i64 = 4_102;
    let folder = TempStore::create();
    let mut tiered = Tiered::start(&folder);
    let log = &tiered.log;
    let client = tiered.log.client();
    log.create("-p 1 -c remote.storage.enable=true -c segment.bytes=1048576");
    let record = |offset| Record::new(Log::topic(), value_of(offset));
    let aborted = client.leave_open("aborted", record(0)).await.expect("a transaction");
    let committed = client.leave_open("committed", record(1)).await.expect("a transaction");
    log.write(2..1_026);
    aborted.write(record(1_026)).await.expect("a record");
    aborted.abort_transaction().await.expect("it is aborted");
    committed.commit_transaction().await.expect("it is committed");
    log.await_offset(LATEST, MARKERS_END);
    log.write(MARKERS_END..OPEN);
    let open = client.leave_open("open", record(OPEN)).await.expect("a transaction");
    log.write(OPEN + 1..LAST_MARKER);

    log.run("topic alter logs -c local.retention.ms=1");
    log.await_offset(EARLIEST_PENDING_UPLOAD, OPEN);
    let is_remote = || (log.offset(EARLIEST_LOCAL) >= MARKERS_END).then_some(());
    wait::until("the ended transactions to leave the disk", LIMIT, is_remote).expect("in time");
    // The first remote segment has a record of the aborted transaction, but not its marker. The one
    // with offset 600 has neither.
    for (offset, aborted) in [(0, vec![0]), (600, Vec::new())] {
        let (code, fetched) = log.fetch(offset);
        let firsts = fetched.aborted_transactions.iter().flatten().map(|it| it.first_offset);
        assert_eq!((code, fetched.last_stable_offset), (ErrorCode::None, OPEN));
        assert_eq!(Vec::from_iter(firsts), aborted);
    }
    assert_eq!(
        folder.remote_segments().last().map(|remote_segment| remote_segment.end.get()),
        Some(OPEN)
    );

    open.abort_transaction().await.expect("it is aborted");
    log.await_offset(EARLIEST_LOCAL, LAST_MARKER + 1);
    tiered.crash_and_restart();
    let visible = (1..1_026).chain(MARKERS_END..OPEN).chain(OPEN + 1..LAST_MARKER);
    tiered.log.assert_reads(Isolation::ReadCommitted, visible).await;
}

#[tokio::test]
async fn a_share_group_gets_each_record_of_the_history_once() {
    let folder = TempStore::create();
    let tiered = Tiered::with_local_retention(&folder);
    tiered.log.run("group config set workers share.auto.offset.reset=earliest");
    let cluster = tiered.log.client().cluster();
    let options = ShareOptions::in_group("workers");
    let mut consumer = ShareConsumer::new(&cluster, options, vec![Log::topic()]);
    let mut next = 0;
    let began = wait::now();
    while next < END {
        assert!(began.elapsed() < LIMIT, "the group is stuck at {next}");
        for delivery in consumer.poll(Duration::from_secs(1)).await.expect("records") {
            assert_eq!((delivery.record.offset.get(), delivery.count), (next, 1));
            assert_eq!(delivery.record.value.as_deref(), Some(value_of(next).as_bytes()));
            consumer.acknowledge(&delivery, AcknowledgeType::Accept);
            next += 1;
        }
    }
}
