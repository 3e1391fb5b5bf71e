//! `sapwood server release`, and `kafka-dump-log --cluster-metadata-decoder`, which shows its result.

use std::fs;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use sapwood_tests::peers::apache;
use sapwood_tests::process::{
    Child, Cluster, CmdOutput, Sapwood, run_sapwood, sapwood_command, wait, workspace,
};
use sapwood_tests::test_client::TestClient;

use super::replicas::{count, create, write};

const LIMIT: Duration = Duration::from_secs(180);
const PARTITIONS: i32 = 3;

fn release(broker: &Sapwood, flags: &[&str]) -> CmdOutput {
    let file = broker.properties().write().expect("the configuration").display().to_string();
    let words = [&["server", "release", "--config", &file], flags].concat();
    CmdOutput::by_sapwood(&words).expect("the command runs")
}

fn refuses(broker: &Sapwood, kafka: &str, why: &str) {
    let output = release(broker, &["--kafka", kafka]);
    assert!(output.code != Some(0) && output.err.contains(why), "{output:?}");
}

/// Releases a stopped node, and returns the path of its snapshot.
fn released(broker: &Sapwood) -> PathBuf {
    let output = release(broker, &["--kafka", "4.4"]);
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
    let dir = workspace().join("broker/src/kraft/testdata/kafka-4.4");
    let expected = fs::read_to_string(dir.join("dump.txt")).expect("the expected output");
    for part in expected.split("Dumping ").skip(1) {
        let file = part.lines().next().expect("a file name");
        assert_eq!(dump(&dir, file), format!("Dumping {part}"));
    }
}

#[test]
fn a_stopped_node_is_released_with_its_metadata() {
    let mut broker = Sapwood::start().expect("a broker");
    let create = "topic create orders -c retention.ms=7000 -c write.caching=true";
    run_sapwood(&broker.address().to_string(), create).expect("a topic");
    refuses(&broker, "4.4", "stop all nodes first");
    broker.stop().expect("a clean shutdown");
    refuses(&broker, "9.9", "unknown release of Kafka");
    refuses(&broker, "3.8", "supported: 3.9 and later");
    let log_dir = broker.properties().log_dir();
    fs::create_dir(log_dir.join("lost+found")).expect("a directory");
    refuses(&broker, "4.4", "lost+found is not a partition");
    fs::remove_dir(log_dir.join("lost+found")).expect("the directory is empty");

    let dry = release(&broker, &["--kafka", "4.4", "--dry-run"]);
    assert!(dry.code == Some(0) && dry.out.contains("write.caching of topic orders"), "{dry:?}");
    assert!(log_dir.join("sapwood-log-dirs").exists());

    let snapshot = dump(&log_dir, &released(&broker).display().to_string());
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

fn start_kafka(broker: &Sapwood) -> Child {
    let properties = broker.properties();
    let mut java = apache::tool("kafka.Kafka").expect("Kafka's jars");
    java.env("JAVA_TOOL_OPTIONS", "-Xmx512M").arg(properties.write().expect("the configuration"));
    Child::start("Apache Kafka", &mut java, &properties.dir().join("kafka.log")).expect("Java")
}

/// The nodes stop one after another, so their metadata logs end at different entries.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: starts three nodes of Apache Kafka"]
async fn apache_kafka_serves_the_records_of_a_released_cluster() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    let (address, bootstrap) = (cluster.brokers[0].address(), cluster.bootstrap());
    let client = TestClient::to(address);
    let topic = create(&client, PARTITIONS as usize, &[1, 2, 3], 2).await;
    write(&client, &topic, PARTITIONS, 0..100).await;
    for broker in &mut cluster.brokers {
        broker.stop().expect("a clean shutdown");
    }

    let snapshots: Vec<PathBuf> = cluster.brokers.iter().map(released).collect();
    let last = snapshots.iter().max_by_key(|path| path.file_name()).expect("three snapshots");
    let name = last.file_name().expect("a file name");
    for other in snapshots.iter().filter(|path| !path.ends_with(name)) {
        fs::copy(last, other.with_file_name(name)).expect("the snapshot is copied");
    }

    let kafka: Vec<Child> = cluster.brokers.iter().map(start_kafka).collect();
    let offsets = format!("topic offsets {topic}");
    let served =
        wait::until("Kafka to elect leaders", LIMIT, || run_sapwood(&bootstrap, &offsets).ok());
    assert!(served.is_ok(), "{:?}", kafka.iter().map(Child::output_tail).collect::<Vec<_>>());
    let client = TestClient::to(address);
    write(&client, &topic, PARTITIONS, 100..200).await;
    assert_eq!(count(&client, &topic, PARTITIONS).await, 200);
}
