//! `sapwood server release`, and `kafka-dump-log --cluster-metadata-decoder`, which shows its
//! result.

use std::fs;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use protocol::ids::TopicName;
use sapwood_tests::fixtures::cluster::quorum;
use sapwood_tests::fixtures::replicas::{count, create, until, write};
use sapwood_tests::peers::KafkaRelease;
use sapwood_tests::process::{
    Child, Cluster, CmdOutput, Properties, Sapwood, run_sapwood, sapwood_command, wait, workspace,
};
use sapwood_tests::test_client::TestClient;

const LIMIT: Duration = Duration::from_secs(180);
const PARTITIONS: i32 = 3;

fn release(broker: &Sapwood, flags: &[&str]) -> CmdOutput {
    let file = broker.properties().write().expect("the configuration").display().to_string();
    let words = [&["server", "release", "--config", &file], flags].concat();
    CmdOutput::by_sapwood(&words).expect("the command runs")
}

fn refuses(broker: &Sapwood, kafka: &str, reason: &str) {
    let output = release(broker, &["--kafka", kafka]);
    assert!(output.code != Some(0) && output.err.contains(reason), "{output:?}");
}

/// Releases a stopped node, and returns the path of its snapshot.
fn released(broker: &Sapwood, kafka: &str) -> PathBuf {
    let output = release(broker, &["--kafka", kafka]);
    assert_eq!(output.code, Some(0), "{output:?}");
    let path = output.out.lines().find_map(|line| line.strip_prefix("snapshot"));
    path.expect("the path of the snapshot").trim().into()
}

fn dump(dir: &Path, files: &str) -> String {
    let mut command = sapwood_command().expect("the binary");
    command.arg0("kafka-dump-log.sh").current_dir(dir);
    let output = CmdOutput::by(command.args(["--cluster-metadata-decoder", "--files", files]));
    let output = output.expect("the command runs");
    assert_eq!(output.code, Some(0), "{output:?}");
    output.out
}

/// `dump.txt` is the output of Kafka's own tool.
#[test]
fn kafka_dump_log_prints_cluster_metadata_like_kafkas_own_tool() {
    let dir = workspace().join("broker/src/migration/kraft/testdata/kafka-4.4");
    let expected = fs::read_to_string(dir.join("dump.txt")).expect("the expected output");
    for part in expected.split("Dumping ").skip(1) {
        let file = part.lines().next().expect("a file name");
        assert_eq!(dump(&dir, file), format!("Dumping {part}"));
    }
    let earlier = dump(&dir, "../kafka-3.3/00000000000000000000.log");
    assert!(earlier.contains(r#""key":"producer_byte_rate","value":1.0E7,"#), "{earlier}");
}

#[test]
fn a_stopped_node_is_released_with_its_metadata() {
    let mut broker = Sapwood::start().expect("a broker");
    let create = "topic create orders -c retention.ms=7000 -c write.caching=true";
    run_sapwood(&broker.address().to_string(), create).expect("a topic");
    refuses(&broker, "4.4", "stop all nodes first");
    broker.stop().expect("a clean shutdown");
    refuses(&broker, "9.9", "unknown release of Kafka");
    refuses(&broker, "3.5", "supported: 3.6 and later");
    refuses(&broker, "3.8", "has only static quorums");
    let log_dir = broker.properties().log_dir();
    fs::create_dir(log_dir.join("lost+found")).expect("a directory");
    refuses(&broker, "4.4", "lost+found is not a partition");
    fs::remove_dir(log_dir.join("lost+found")).expect("the directory is empty");
    let swap = log_dir.join("orders-0/00000000000000000000.log.swap");
    fs::create_dir_all(log_dir.join("orders-0")).expect("the partition");
    fs::write(&swap, "").expect("a file");
    refuses(&broker, "4.4", "orders-0 has an interrupted compaction");
    fs::remove_file(swap).expect("the file");

    let dry = release(&broker, &["--kafka", "4.4", "--dry-run"]);
    assert!(dry.code == Some(0) && dry.out.contains("write.caching of topic orders"), "{dry:?}");
    assert!(log_dir.join("sapwood-log-dirs").exists());

    let snapshot = dump(&log_dir, &released(&broker, "4.4").display().to_string());
    for expected in [
        r#"{"name":"metadata.version","featureLevel":33}"#,
        r#""resourceName":"orders","name":"retention.ms","value":"7000""#,
        r#"KRaftVoters {"version":0,"voters":[{"voterId":1,"#,
        "SnapshotFooter",
    ] {
        assert!(snapshot.contains(expected), "{expected} is not in {snapshot}");
    }
    assert!(!snapshot.contains("write.caching"), "{snapshot}");
    refuses(&broker, "4.4", "already belongs to Apache Kafka");
    let error = broker.restart().expect_err("the directory is Kafka's");
    assert!(format!("{error:?}").contains("belongs to Apache Kafka"), "{error:?}");
}

#[test]
fn a_node_is_not_released_without_one_of_its_log_dirs() {
    let mut broker = Sapwood::start_with(|node| {
        let both = format!("{0}/data,{0}/second", node.dir().display());
        node.set("log.dirs", &both);
    })
    .expect("a broker");
    broker.stop().expect("a clean shutdown");
    broker.configure(|node| {
        let first = format!("{}/data", node.dir().display());
        node.set("log.dirs", &first);
    });
    refuses(&broker, "4.4", "second is not in log.dirs");
}

/// Creates a topic while the first broker is down, so that its metadata is outdated. Then stops and
/// releases all nodes. Returns the topic, and the nodes with their snapshots, sorted by the names
/// of the snapshots.
async fn release_cluster(
    cluster: &mut Cluster,
    kafka: &str,
) -> (TopicName, Vec<(Properties, PathBuf)>) {
    let client = TestClient::to(cluster.brokers[1].address());
    cluster.brokers[0].stop().expect("a clean shutdown");
    let topic = create(&client, PARTITIONS as usize, &[1, 2, 3], 2).await;
    write(&client, &topic, PARTITIONS, 0..100).await;
    for broker in &mut cluster.brokers[1..] {
        broker.stop().expect("a clean shutdown");
    }
    let release = |broker: &Sapwood| (broker.properties().clone(), released(broker, kafka));
    let mut nodes: Vec<_> = cluster.brokers.iter().map(release).collect();
    nodes.sort_by(|(_, one), (_, other)| one.file_name().cmp(&other.file_name()));
    (topic, nodes)
}

/// Waits until a node of Kafka lists itself as a broker.
fn await_listed(node: &Properties, kafka: &Child) {
    let listed = wait::until_slowly("Apache Kafka to serve", LIMIT, || {
        let ids = run_sapwood(&node.address().to_string(), "cluster brokers -o name --timeout 2s");
        ids.ok()?.lines().any(|id| id == node.get("node.id")).then_some(())
    });
    assert!(listed.is_ok(), "{}", kafka.output_tail());
}

async fn assert_continues(node: &Properties, topic: &TopicName) {
    let client = TestClient::to(node.address());
    until(&client, topic, |leader, isr| leader.is_some() && isr.len() == 3).await;
    write(&client, topic, PARTITIONS, 100..200).await;
    assert_eq!(count(&client, topic, PARTITIONS).await, 200);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs four nodes of Kafka 4.3"]
async fn kafka_brings_the_outdated_nodes_of_a_released_cluster_up_to_date() {
    let kafka = KafkaRelease::install("4.3.1").expect("Kafka's jars");
    let mut cluster = Cluster::of_one().expect("a broker");
    for roles in ["broker,controller", "broker,controller", "broker"] {
        cluster.join(roles).expect("the node joins");
    }
    let votes = || (quorum(&cluster) == (3, 1)).then_some(());
    wait::until_slowly("three controllers to vote", LIMIT, votes).expect("a dynamic quorum");
    let (topic, nodes) = release_cluster(&mut cluster, "4.3").await;
    let [(observer, _), (outdated, _), (middle, _), (latest, _)] = &nodes[..] else {
        panic!("four nodes")
    };
    assert_eq!([observer, outdated].map(|node| node.get("node.id")), ["4", "1"]);

    let mut running = Vec::new();
    for pair in [[outdated, latest], [middle, observer]] {
        let started = pair.map(|node| kafka.launch(node).expect("Java"));
        for (node, child) in pair.iter().zip(&started) {
            await_listed(node, child);
        }
        running.extend(started);
    }
    assert_continues(observer, &topic).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs three nodes of Kafka 3.9"]
async fn a_controller_that_is_ahead_of_kafkas_leader_exits_until_its_snapshot_is_deleted() {
    let kafka = KafkaRelease::install("3.9.1").expect("Kafka's jars");
    let mut cluster = Cluster::start(3).expect("three brokers");
    let (topic, nodes) = release_cluster(&mut cluster, "3.9").await;
    let [(outdated, _), (middle, _), (latest, snapshot)] = &nodes[..] else {
        panic!("three nodes")
    };
    // A higher offset stands for an uncommitted entry.
    let name = snapshot.file_name().and_then(|name| name.to_str()).expect("a file name");
    let (offset, epoch) = name.split_once('-').expect("an offset and an epoch");
    let higher = offset.parse::<u64>().expect("a number") + 1;
    let ahead = [format!("{higher:020}-{epoch}"), format!("{higher:020}.log")];
    let ahead = ahead.map(|name| snapshot.with_file_name(name));
    fs::rename(snapshot, &ahead[0]).expect("the snapshot");
    fs::rename(snapshot.with_file_name(format!("{offset}.log")), &ahead[1]).expect("the segment");

    let majority = [outdated, middle].map(|node| kafka.launch(node).expect("Java"));
    await_listed(outdated, &majority[0]);
    let mut late = kafka.launch(latest).expect("Java");
    late.wait(LIMIT).expect("the controller exits");
    assert!(late.output().contains("below the current high watermark"), "{}", late.output_tail());

    for entry in fs::read_dir(ahead[0].parent().expect("a directory")).expect("the metadata log") {
        let entry = entry.expect("an entry");
        if entry.file_name().to_string_lossy().starts_with('0') {
            fs::remove_file(entry.path()).expect("a file");
        }
    }
    let late = kafka.launch(latest).expect("Java");
    await_listed(latest, &late);
    assert_continues(latest, &topic).await;
}
