//! Disks that are full, and disks that fail.

use client::admin::NewTopic;
use client::producer::{Acks, ProducerOptions, Record};
use protocol::ids::{NodeId, PartitionIndex};
use sapwood_tests::peers::Endurance;
use sapwood_tests::process::loop_fs::{LoopFs, ballast};
use sapwood_tests::process::{Cluster, Properties, Sapwood, wait_until_serving};
use sapwood_tests::test_client::TestClient;
use std::path::PathBuf;
use std::process::Command;
use std::sync::OnceLock;
use std::time::Duration;
use tokio::task::JoinSet;

const LIMIT: Duration = Duration::from_secs(60);

#[test]
fn a_full_disk_stops_only_writes_and_only_until_space_is_freed() {
    let disk = LoopFs::mount(192).expect("a disk");
    let dir = tempfile::tempdir().expect("a directory");
    let mut properties = Properties::alone(dir.path());
    properties.use_disk(&disk.path());
    let mut broker = Sapwood::start_from(properties).expect("a broker");
    let endurance = Endurance::new(broker.address(), "full").expect("the client");
    let full = endurance.dir().join("full");
    std::os::unix::fs::symlink(disk.path(), full).expect("link the disk for the client");
    ballast(&disk.path().join("ballast"), 96).expect("fill half of the disk");
    endurance
        .run("full_disk")
        .unwrap_or_else(|error| panic!("{error:#}\n{}", broker.child().output_tail()));
    broker.stop().expect("a clean shutdown of the same process");
}

/// Previously, each thread that hit the failure deadlocked, until no threads were left.
#[tokio::test]
async fn a_failed_write_takes_only_its_log_dir_offline() {
    let disk = LoopFs::mount(192).expect("a disk");
    let data = disk.path().join("data");
    let broker = Sapwood::start_with(|properties| {
        let healthy = properties.dir().join("healthy").display().to_string();
        properties.set("log.dirs", &format!("{healthy},{}", data.display()));
    })
    .expect("a broker with two disks");
    let client = TestClient::to(broker.address());
    let topic = client.create(NewTopic::new("halves").partitions(2)).await.expect("the topic");
    let to = |index| Record::new(topic.clone(), "x").partition(PartitionIndex(index));
    client.write([to(0), to(1)]).await.expect("both disks work");
    let failing = i32::from(data.join("halves-1").exists());
    disk.cut_power().expect("one disk fails");
    let options = ProducerOptions {
        acks: Acks::Leader,
        idempotent: false,
        delivery_timeout: Duration::from_secs(2),
        ..ProducerOptions::default()
    };
    // More concurrent requests than the broker has threads, each on its own connection.
    let refused: JoinSet<_> = (0..16)
        .map(|_| {
            let producer = TestClient::to(broker.address()).producer(options.clone());
            let producer = producer.expect("a producer");
            let record = to(failing);
            async move { producer.write(record).await.expect_err("the write fails") }
        })
        .collect();
    let refused = refused.join_all().await;
    assert!(refused.iter().all(client::Error::is_retriable), "{refused:?}");
    client.write([to(1 - failing)]).await.expect("the other disk works");
}

/// The path of the log directory that fails. Broker 1 has this log directory and a healthy one.
static FAILING: OnceLock<PathBuf> = OnceLock::new();

fn on_two_disks(id: usize, properties: &mut Properties) {
    if let Some(failing) = FAILING.get().filter(|_| id == 1) {
        let healthy = properties.dir().join("healthy").display().to_string();
        properties.set("log.dirs", &format!("{healthy},{}", failing.display()));
    }
}

/// Previously, such partitions returned KAFKA_STORAGE_ERROR until the broker was restarted.
#[tokio::test]
async fn partitions_on_a_failed_disk_are_led_by_another_broker() {
    let disk = LoopFs::mount(192).expect("a disk");
    let data = FAILING.get_or_init(|| disk.path().join("data"));
    let cluster = Cluster::start_with(3, on_two_disks).expect("three brokers");
    let client = TestClient::to(cluster.brokers[1].address());
    let assignment = vec![[1, 2, 3].map(NodeId).to_vec(); 4];
    let topic = NewTopic { assignment, ..NewTopic::new("spread") };
    let topic = client.create(topic).await.expect("the topic");
    let one_each =
        || (0..4).map(|index| Record::new(topic.clone(), "x").partition(PartitionIndex(index)));
    client.write(one_each()).await.expect("both disks work");
    let on_failing_disk =
        (0..4).filter(|index| data.join(format!("spread-{index}")).exists()).count();
    assert!(
        (1..4).contains(&on_failing_disk),
        "{on_failing_disk} partitions are on the disk that fails"
    );
    disk.cut_power().expect("the disk fails");
    client.write(one_each()).await.expect("other brokers take over");
}

#[test]
fn after_a_failed_sync_nothing_is_acknowledged_and_nothing_acknowledged_is_lost() {
    Command::new("strace").arg("-V").output().expect("this test needs strace");
    let dir = tempfile::tempdir().expect("a directory");
    let properties = Properties::alone(dir.path());
    let endurance = Endurance::new(properties.address(), "failing").expect("the client");
    let mut strace = Command::new("strace");
    // Let the first 200 syncs succeed: they create the log directory, its metadata and the topics.
    let syncs = "fsync,fdatasync,msync,syncfs,sync_file_range";
    // With -D, the broker is the direct child process, and strace runs beside it.
    strace.args(["-D", "-f", "-qq", "-o"]).arg(dir.path().join("strace.log"));
    strace.args([
        "-e",
        &format!("trace={syncs}"),
        "-e",
        &format!("inject={syncs}:error=EIO:when=200+"),
    ]);
    strace.arg(sapwood_tests::process::binary().expect("the binary"));
    let mut failing = Sapwood::launch(&properties, strace).expect("the broker under strace");
    wait_until_serving(properties.address(), LIMIT).expect("the broker serves");
    endurance.run("refused").unwrap_or_else(|error| panic!("{error:#}\n{}", failing.output_tail()));
    failing.stop(LIMIT).ok();
    drop(failing);
    let mut broker = Sapwood::start_from(properties).expect("a broker on the repaired disk");
    endurance.verify().expect("no acknowledged record is lost");
    broker.stop().expect("a clean shutdown");
}
