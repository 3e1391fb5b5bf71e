//! Members that take a few records at a time from a large batch.

use bytes::Bytes;
use protocol::batch::{self, Compression, Header};
use sapwood_tests::metrics::Samples;
use sapwood_tests::process::read_bytes;

use super::*;

/// The number of records in the batch.
const RECORDS: i64 = 4_000;

fn job(offset: i64) -> batch::Record {
    batch::Record {
        offset: Offset(offset),
        timestamp: TimestampMs(1_000_000 + offset % 7),
        key: Some(format!("key-{offset}").into()),
        value: Some(format!("job-{offset}").into()),
        headers: vec![Header {
            key: Bytes::from("number"),
            value: Some(offset.to_string().into()),
        }],
    }
}

/// Writes one batch of jobs, and returns its size.
fn write_jobs(queue: &Queue, compression: Compression) -> u64 {
    let mut batch = BatchBuilder::new(BatchOptions { compression, ..BatchOptions::default() });
    for job in (0..RECORDS).map(job) {
        batch.append(job.timestamp, job.key.as_deref(), job.value.as_deref(), &job.headers);
    }
    let size = batch.clone().build(Offset::ZERO).expect("a batch").size_in_bytes();
    queue.write_built(batch);
    size as u64
}

/// Starts a queue that keeps the jobs, although their timestamps are old.
async fn start(settings: &[(&str, &str)]) -> Queue {
    Queue::start_with(settings, |properties| _ = properties.set("log.retention.ms", "-1")).await
}

/// Asserts that the next fetch acquires these jobs, and that its response has no others.
#[track_caller]
fn assert_takes(worker: &mut Worker, offsets: Range<i64>) {
    let response = worker.fetch((offsets.end - offsets.start) as i32, 30_000);
    assert_eq!(acquired(&response), counted(offsets.clone(), 1));
    let mut records = Vec::new();
    for bytes in results(&response).filter_map(|result| result.records.clone()) {
        for batch in batch::batches(bytes) {
            let batch = batch.expect("a whole batch");
            batch.verify_crc().expect("it is intact");
            records.extend(batch.records().expect("records").map(|read| read.expect("a record")));
        }
    }
    assert_eq!(records, Vec::from_iter(offsets.map(job)));
}

#[tokio::test]
async fn each_fetch_gets_exactly_its_records() {
    let cases: [(&[_], _); 3] = [
        (&[], Compression::None),
        (&[("share.redelivery.backoff.ms", "600000")], Compression::Lz4),
        (&[("share.key.order", "true")], Compression::Zstd),
    ];
    for (settings, compression) in cases {
        let queue = start(settings).await;
        write_jobs(&queue, compression);
        let mut ada = queue.join("ada");
        let mut next = 0;
        // Some of these fetches cross the end of a read-ahead, and one is too large for any.
        for count in [1, 1, 60, 60, 60, 60, 60, 7, 300, 1, 2] {
            assert_takes(&mut ada, next..next + count);
            ada.acknowledge(next..next + count, AcknowledgeType::Accept);
            next += count;
        }
        queue.run("topic trim jobs --offset 700 --yes");
        assert_takes(&mut ada, 700..701);
    }
}

/// Regression: each fetch read, decompressed and walked the batch.
#[tokio::test]
async fn a_batch_is_read_once_for_many_fetches_unless_its_topic_is_compacted() {
    const FETCHES: i64 = 100;
    let queue = start(&[]).await;
    // A log this small is read with system calls, which can be counted, and not through a map.
    let batch_bytes = write_jobs(&queue, Compression::Zstd);
    let mut ada = queue.join("ada");
    let mut count_reads = |offsets: Range<i64>| {
        let before = read_bytes(queue.broker.pid());
        for offset in offsets {
            assert_takes(&mut ada, offset..offset + 1);
        }
        (read_bytes(queue.broker.pid()) - before) / batch_bytes
    };
    count_reads(0..1);

    let began = wait::now();
    let reads = count_reads(1..FETCHES);
    // A read-ahead lasts one second, and the search for a batch reads a part of it too.
    let reads_max = 3 * ((wait::now() - began).as_secs() + 2);
    assert!(reads <= reads_max, "{reads} reads of the batch");

    queue.run("topic config set jobs cleanup.policy=compact");
    let reads = count_reads(FETCHES..2 * FETCHES);
    assert!(reads >= FETCHES as u64, "{reads} reads of the batch");
}

#[tokio::test]
async fn a_read_ahead_is_charged_until_it_expires() {
    let queue = start(&[]).await;
    queue.write_batch(std::iter::repeat_n(Record::new(name(TOPIC), vec![b'x'; 1_000]), 500));
    let mut ada = queue.join("ada");
    let is_charged = || {
        let samples = Samples::of(queue.http).expect("the page");
        let bytes = samples.get("sapwood_memory_pool_bytes{category=\"windows\"}");
        bytes.expect("the metric") > 32_000.0
    };
    let take_one = || {
        let offset = ada.acquire_offsets(1)[0];
        ada.acknowledge(offset..offset + 1, AcknowledgeType::Accept);
        is_charged().then_some(())
    };
    wait::until("the charge", LIMIT, take_one).expect("a fetch reads ahead");
    wait::until("the expiry", LIMIT, || (!is_charged()).then_some(())).expect("it is dropped");
}
