//! The memory of a compaction.

use std::time::Duration;

use protocol::batch::{BatchBuilder, BatchOptions, Compression};
use protocol::ids::{Offset, TimestampMs};
use sapwood_tests::process::{Sapwood, forget_peak_bytes, peak_bytes, run_sapwood, wait};
use sapwood_tests::raw_client::{RawClient, one_record};

const BATCHES: usize = 100;
const RECORDS_PER_BATCH: usize = 20_000;

#[test]
fn the_key_map_of_a_large_log_stays_within_a_small_memory_budget() {
    let broker = Sapwood::start_with(|properties| {
        properties.set("client.memory.max.bytes", "8388608").set("log.cleaner.backoff.ms", "100");
    });
    let mut broker = broker.expect("a broker");
    let address = broker.address().to_string();
    run_sapwood(&address, "topic create prices -p 1").expect("the topic");

    let options = BatchOptions { compression: Compression::Zstd, ..BatchOptions::default() };
    let mut builder = BatchBuilder::new(options);
    let now = TimestampMs(wait::wall_ms());
    for _ in 0..RECORDS_PER_BATCH {
        builder.append(now, Some(b"key"), Some(b""), &[]);
    }
    let batch = builder.build(Offset::ZERO).expect("a batch").into_bytes();
    let mut request = one_record("prices", 60_000);
    request.topic_data[0].partition_data[0].records = Some(batch);
    let mut client = RawClient::connect(broker.address());
    let mut write = || {
        let response = client.call(9, &request);
        assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
    };
    for _ in 0..BATCHES {
        write();
    }

    forget_peak_bytes(broker.pid());
    let before = peak_bytes(broker.pid());
    let alter = "topic alter prices -c cleanup.policy=compact -c segment.ms=1 --yes";
    run_sapwood(&address, alter).expect("the topic is changed");
    wait::until_slowly("a compaction", Duration::from_secs(180), || {
        // A write rolls the segment, once the partition has the new settings.
        write();
        broker.child().output().contains("compacted a log").then_some(())
    })
    .expect("in time");

    // A map with a slot for each record would take 50 MiB.
    let growth_mib = (peak_bytes(broker.pid()) - before) >> 20;
    assert!(growth_mib < 35, "the compaction took {growth_mib} MiB");
}
