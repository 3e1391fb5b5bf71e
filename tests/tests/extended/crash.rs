//! Recovery of a large log.

use client::admin::NewTopic;
use client::producer::Record;
use protocol::ids::PartitionIndex;
use sapwood_tests::process::{Sapwood, wait};
use sapwood_tests::test_client::TestClient;

#[tokio::test]
async fn two_hundred_megabytes_in_eight_partitions_survive_a_crash() {
    const PARTITIONS: i32 = 8;
    const RECORD_BYTES: usize = 64 << 10;
    const RECORDS: usize = (200 << 20) / RECORD_BYTES;
    let mut broker = Sapwood::start().expect("a broker");
    let client = TestClient::to(broker.address());
    let topic = NewTopic::new("heavy").partitions(PARTITIONS);
    let topic = client.create(topic).await.expect("the topic");
    let record = |number: usize| {
        let index = i32::try_from(number).expect("a few thousand") % PARTITIONS;
        let byte = u8::try_from(number % 251).expect("below 251");
        Record::new(topic.clone(), vec![byte; RECORD_BYTES]).partition(PartitionIndex(index))
    };
    client.write((0..RECORDS).map(record)).await.expect("200 MB are acknowledged");
    broker.kill();
    let started = wait::now();
    broker.restart().expect("the broker recovers");
    println!("8 partitions with 200 MB are available {:?} after a crash", started.elapsed());
    let read = client.read_all(&topic, PARTITIONS).await.expect("the topic is read");
    for (topic_partition, records) in read {
        let found = records.iter().map(|record| record.value.clone());
        let index = usize::try_from(topic_partition.partition.get()).expect("not negative");
        let wanted =
            (index..RECORDS).step_by(PARTITIONS as usize).map(|number| record(number).value);
        assert!(
            found.eq(wanted),
            "{topic_partition} does not have the acknowledged records in order"
        );
    }
}
