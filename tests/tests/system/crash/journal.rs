//! The write-ahead journal on real file systems: power cuts during appends, checkpoints and
//! replays, and a disk that is too slow.

use std::collections::BTreeMap;
use std::process::Command;
use std::time::Duration;

use client::admin::NewTopic;
use client::producer::{ProducerOptions, Record};
use futures::StreamExt;
use protocol::ids::PartitionIndex;
use sapwood_tests::fixtures::doctor::doctor;
use sapwood_tests::process::loop_fs::LoopFs;
use sapwood_tests::process::{Properties, Sapwood, binary, wait, wait_until_serving};
use sapwood_tests::test_client::TestClient;

const LIMIT: Duration = Duration::from_secs(60);
const PARTITIONS: i32 = 50;

/// Returns a unique value. A few are large enough to bypass the journal.
fn value(number: usize) -> String {
    format!("{number:09} ").repeat(if number.is_multiple_of(997) { 9000 } else { 1 + number % 97 })
}

async fn survives_power_cuts(file_system: &str, cuts: usize) {
    let mut disk = LoopFs::mount_as(file_system, 2048).expect("a disk");
    let dir = tempfile::tempdir().expect("a directory");
    let mut properties = Properties::alone(dir.path());
    properties.use_disk(&disk.path());
    let mut broker = Sapwood::start_from(properties).expect("a broker");
    let topic = NewTopic::new("logs").partitions(PARTITIONS).config("segment.bytes", "1048576");
    let topic = TestClient::to(broker.address()).create(topic).await.expect("the topic");
    let mut numbers = 0_usize..;
    let mut acknowledged = BTreeMap::new();
    for cut in 0..cuts {
        let client = TestClient::to(broker.address());
        let producer = client.producer(ProducerOptions::default()).expect("a producer");
        let write = async |number: usize| {
            let index = PartitionIndex((number % PARTITIONS as usize) as i32);
            let record = Record::new(topic.clone(), value(number)).partition(index);
            let offset = producer.write(record).await.expect("it is acknowledged").offset;
            ((index, offset.expect("an offset")), number)
        };
        // More records are in flight when the power fails.
        let writes = futures::stream::iter(&mut numbers).map(write).buffer_unordered(100);
        for (position, number) in writes.take(100 + cut * 2741 % 6000).collect::<Vec<_>>().await {
            assert_eq!(acknowledged.insert(position, number), None, "{position:?} was lost");
        }
        disk.cut_power().expect("the file system shuts down");
        broker.kill();
        disk.power_on().expect("the file system is mounted again");
        if cut % 2 == 1 {
            cut_during_replay(&mut disk, &broker);
        }
        broker.restart().expect("the broker restarts");
        let output = broker.child().output();
        assert!(!output.contains("damaged"), "{output}");
    }
    let read = TestClient::to(broker.address()).read_all(&topic, PARTITIONS).await;
    for (topic_partition, records) in read.expect("the topic is read") {
        for record in records {
            let number = acknowledged.remove(&(topic_partition.partition, record.offset));
            assert!(
                number.is_none_or(|it| record.value == Some(value(it).into())),
                "{topic_partition} differs"
            );
        }
    }
    assert_eq!(acknowledged.len(), 0, "acknowledged records are missing");
    broker.stop().expect("a clean shutdown");
}

/// Starts the broker, and cuts the power as soon as it has changed the directory of a partition.
fn cut_during_replay(disk: &mut LoopFs, broker: &Sapwood) {
    let data = broker.properties().log_dir();
    let changed = |index| data.join(format!("logs-{index}")).metadata().ok()?.modified().ok();
    let last_change = || (0..PARTITIONS).filter_map(changed).max();
    let before = last_change();
    let began = wait::now();
    let command = Command::new(binary().expect("the binary"));
    let mut child = Sapwood::launch(broker.properties(), command).expect("the broker starts");
    while last_change() == before {
        assert!(began.elapsed() < LIMIT, "no replay: {}", child.output_tail());
        std::thread::yield_now();
    }
    disk.cut_power().expect("the file system shuts down");
    child.kill();
    disk.power_on().expect("the file system is mounted again");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_partitions_survive_power_cuts() {
    survives_power_cuts("ext4", 4).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "soak tier"]
async fn many_partitions_survive_a_hundred_power_cuts_on_ext4_and_xfs() {
    survives_power_cuts("ext4", 50).await;
    survives_power_cuts("xfs", 50).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_can_be_read_after_a_power_cut_on_a_full_disk() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut disk = LoopFs::mount(256).expect("a disk");
    let mut properties = Properties::alone(dir.path());
    properties.use_disk(&disk.path());
    let mut broker = Sapwood::start_from(properties).expect("a broker");
    let client = TestClient::to(broker.address());
    let topic = client.create(NewTopic::new("logs").partitions(PARTITIONS)).await.expect("a topic");
    let record = |at| Record::new(topic.clone(), "x".repeat(5000)).partition(PartitionIndex(at));
    for _ in 0..3 {
        client.write((0..PARTITIONS).map(record)).await.expect("the records are acknowledged");
    }
    for name in ["most", "rest"] {
        let mut filler = std::fs::File::create(disk.path().join(name)).expect("a file");
        std::io::copy(&mut std::io::repeat(1), &mut filler).expect_err("the disk fills");
        filler.sync_all().expect("the file is synced");
    }
    disk.cut_power().expect("the file system shuts down");
    broker.kill();
    disk.power_on().expect("the file system is mounted again");
    broker.restart().expect("the broker restarts");
    let read = TestClient::to(broker.address()).read_all(&topic, PARTITIONS).await;
    assert_eq!(
        read.expect("the topic is read").values().flatten().count(),
        3 * PARTITIONS as usize
    );
    broker.kill();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn doctor_warns_while_the_disk_limits_the_producers() {
    let dir = tempfile::tempdir().expect("a directory");
    let disk = LoopFs::mount(256).expect("a disk");
    let mut properties = Properties::alone(dir.path());
    properties.use_disk(&disk.path());
    let mut strace = Command::new("strace");
    strace.args(["-D", "-f", "-qq", "-o", "/dev/null", "-e", "trace=fdatasync"]);
    strace.args(["-e", "inject=fdatasync:delay_exit=100000"]).arg(binary().expect("the binary"));
    let _broker = Sapwood::launch(&properties, strace).expect("the broker under strace");
    wait_until_serving(properties.address(), LIMIT).expect("the broker serves");
    let at = properties.address().to_string();
    let client = TestClient::to(properties.address());
    let topic = client.create(NewTopic::new("logs").partitions(1)).await.expect("a topic");
    let is_warned = || doctor(&at).iter().any(|row| row.contains("the disk limits the producers"));
    assert!(!is_warned());
    let producer = client.producer(ProducerOptions::default()).expect("a producer");
    let load = tokio::spawn(async move {
        while producer.write(Record::new(topic.clone(), "x")).await.is_ok() {}
    });
    wait::until("the warning", LIMIT, || is_warned().then_some(())).expect("doctor warns");
    load.abort();
    wait::until("the end of the warning", LIMIT, || (!is_warned()).then_some(())).expect("it ends");
}
