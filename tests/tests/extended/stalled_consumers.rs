//! Consumers that fetch a backlog from the disk, and never read the response.

use std::fs::File;
use std::io::Write;
use std::net::TcpStream;
use std::time::Duration;

use client::admin::NewTopic;
use client::producer::Record;
use protocol::StrBytes;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::{FetchRequest, TopicName};
use rustix::fs::{Advice, fadvise};
use sapwood_tests::process::{Sapwood, resident_bytes};
use sapwood_tests::raw_client::frame;
use sapwood_tests::test_client::{TestClient, partition};

const RECORDS: usize = 80;
const RECORD_BYTES: usize = 500_000;
const FETCH_BYTES: i32 = 50 << 20;

fn fetch_everything() -> Vec<u8> {
    let topic = FetchTopic::default()
        .with_topic(TopicName(StrBytes::from_static_str("cold")))
        .with_partitions(vec![FetchPartition::default().with_partition_max_bytes(FETCH_BYTES)]);
    frame(11, &FetchRequest::default().with_max_bytes(FETCH_BYTES).with_topics(vec![topic]))
}

/// Previously, responses had no budget, and these took more than a gigabyte.
#[tokio::test]
async fn unread_responses_take_limited_memory_and_do_not_stop_other_consumers() {
    let broker = Sapwood::start_with(|properties| {
        properties.set("client.memory.max.bytes", "268435456");
    });
    let mut broker = broker.expect("a broker");
    let client = TestClient::to(broker.address());
    let topic = client.create(NewTopic::new("cold").partitions(1)).await.expect("a topic");
    let records = (0..RECORDS).map(|_| Record::new(topic.clone(), vec![b'x'; RECORD_BYTES]));
    client.write(records).await.expect("the records are acknowledged");
    broker.stop().expect("a clean shutdown");
    broker.restart().expect("the broker restarts");
    let client = TestClient::to(broker.address());
    client.offset_bounds(&partition(&topic, 0)).await.expect("the partition has a leader");
    let segment = broker.properties().log_dir().join("cold-0/00000000000000000000.log");
    let segment = File::open(segment).expect("the segment");
    let evict = || fadvise(&segment, 0, None, Advice::DontNeed).expect("the cache is dropped");

    let before = resident_bytes(broker.pid());
    let check_memory = || {
        let grown = resident_bytes(broker.pid()).saturating_sub(before) >> 20;
        assert!(grown < 400, "the broker has grown by {grown} MB");
    };
    let connect = |_| TcpStream::connect(broker.address()).expect("a connection");
    let mut stalled: Vec<TcpStream> = (0..30).map(connect).collect();
    for stream in &mut stalled {
        // Each fetch brings the records back into the page cache.
        evict();
        stream.write_all(&fetch_everything()).expect("the request is sent");
        tokio::time::sleep(Duration::from_millis(150)).await;
        check_memory();
    }

    evict();
    let read = client.read_all(&topic, 1).await.expect("another consumer reads");
    assert_eq!(read.values().flatten().count(), RECORDS);
    check_memory();
}
