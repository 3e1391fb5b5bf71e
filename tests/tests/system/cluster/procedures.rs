//! The procedures of docs/operating/, followed step by step.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use protocol::ids::{NodeId, TopicName};
use protocol::messages::{InitProducerIdRequest, MetadataRequest};
use sapwood_tests::fixtures::backup::copy;
use sapwood_tests::fixtures::cluster::{run_cli, succeeds_in_time};
use sapwood_tests::fixtures::replicas::{count, create, until, write};
use sapwood_tests::process::{Cluster, CmdOutput, Sapwood, free_port, http, wait};
use sapwood_tests::raw_client::RawClient;
use sapwood_tests::test_client::TestClient;

use super::identity::{accept_loss_of, refuses};

const PARTITIONS: i32 = 3;
const LIMIT: Duration = Duration::from_secs(60);

/// Creates a topic on all three brokers, with 100 records.
async fn fill(cluster: &Cluster) -> (TestClient, TopicName) {
    let client = TestClient::to(cluster.brokers[0].address());
    let topic = create(&client, PARTITIONS as usize, &[1, 2, 3], 2).await;
    write(&client, &topic, PARTITIONS, 0..100).await;
    (client, topic)
}

/// The moved directory holds the only replica. If that replica counted as lost, the partition would
/// have no leader.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_moved_data_directory_keeps_its_replicas() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    let client = TestClient::to(cluster.brokers[0].address());
    let topic = create(&client, 1, &[2], 1).await;
    write(&client, &topic, 1, 0..100).await;
    let broker = &mut cluster.brokers[1];
    broker.stop().expect("a clean shutdown");
    let dir = broker.properties().log_dir();
    copy(&dir, &dir.with_extension("moved"));
    let moved = dir.with_extension("moved").display().to_string();
    let verified = CmdOutput::by_sapwood(&["log", "verify", &moved]).expect("sapwood runs");
    assert_eq!(verified.code, Some(0), "{verified:?}");
    broker.configure(|properties| {
        properties.set("log.dirs", &moved);
    });
    broker.restart().expect("the broker starts on the copy");
    until(&client, &topic, |leader, _| leader == Some(NodeId(2))).await;
    assert_eq!(count(&client, &topic, 1).await, 100);
}

/// Restarts each broker once the previous one reports ready, and writes while it is down.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rolling_restart_can_rely_on_the_readiness_probe() {
    let probes = [(); 3].map(|()| SocketAddr::from((Ipv4Addr::LOCALHOST, free_port())));
    let cluster = Cluster::start_with(3, |id, properties| {
        properties.set("http.listener", &probes[id - 1].to_string());
    });
    let mut cluster = cluster.expect("three brokers");
    let (client, topic) = fill(&cluster).await;
    for ((id, broker), probe) in (1..).zip(&mut cluster.brokers).zip(probes) {
        broker.stop().expect("a clean shutdown");
        write(&client, &topic, PARTITIONS, id * 100..id * 100 + 100).await;
        broker.restart().expect("the broker restarts");
        let is_ready = || http::get(probe, "/readyz").ok().filter(|answer| answer.status == 200);
        wait::until("the broker to be ready", LIMIT, is_ready).expect("in time");
    }
    assert_eq!(count(&client, &topic, PARTITIONS).await, 400);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_without_a_majority_recovers_when_one_controller_is_started() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    let (client, topic) = fill(&cluster).await;
    cluster.brokers[1..].iter_mut().for_each(Sapwood::kill);
    cluster.brokers[2].restart().expect("the broker restarts");
    write(&client, &topic, PARTITIONS, 100..200).await;
    assert_eq!(count(&client, &topic, PARTITIONS).await, 200);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: the controllers have to replace a voter"]
async fn a_node_that_loses_its_metadata_log_dir_keeps_its_only_replicas() {
    let mut cluster = Cluster::start_with(3, |_, properties| {
        let dir = properties.dir().join("metadata").display().to_string();
        properties.set("metadata.log.dir", &dir);
    })
    .expect("three brokers");
    let client = TestClient::to(cluster.brokers[0].address());
    let topic = create(&client, 1, &[3], 1).await;
    write(&client, &topic, 1, 0..100).await;
    let third = &mut cluster.brokers[2];
    third.kill();
    accept_loss_of(&third.properties().dir().join("metadata"), third);
    succeeds_in_time(&cluster, &["cluster", "health"]);
    assert_eq!(count(&client, &topic, 1).await, 100);
}

fn recover_quorum(broker: &Sapwood, flags: &[&str]) -> CmdOutput {
    let file = broker.properties().write().expect("the configuration").display().to_string();
    let words = [&["server", "recover-quorum", "--config", &file], flags].concat();
    CmdOutput::by_sapwood(&words).expect("the command runs")
}

fn refuses_recovery(broker: &Sapwood, reason: &str) {
    let output = recover_quorum(broker, &["--execute"]);
    assert!(output.code == Some(1) && output.err.contains(reason), "{output:?}");
}

fn new_producer_id(broker: &Sapwood) -> i64 {
    let request = InitProducerIdRequest::default().with_transactional_id(None);
    let init_producer_id = || {
        let answer = RawClient::connect(broker.address()).call(4, &request);
        (answer.error_code == 0).then_some(answer.producer_id.0)
    };
    wait::until("a producer id", LIMIT, init_producer_id).expect("the broker has a block of ids")
}

/// The survivor misses the last changes, among them the allocation of producer ids.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: the lost brokers have to be fenced and replaced"]
async fn a_lost_quorum_is_recovered_from_one_survivor() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    let (_, topic) = fill(&cluster).await;
    refuses_recovery(&cluster.brokers[0], "stop all nodes first");
    cluster.brokers[0].kill();
    refuses_recovery(&cluster.brokers[0], "a controller is running at");
    let used = cluster.brokers[1..].iter().map(new_producer_id).max();
    cluster.brokers[1..].iter_mut().for_each(Sapwood::kill);
    let wipe = |broker: &Sapwood| fs::remove_dir_all(broker.properties().log_dir());
    wipe(&cluster.brokers[1]).expect("remove the disk's data");
    refuses_recovery(&cluster.brokers[1], "has no metadata log");
    for (flags, expected) in [
        (&[][..], "nothing was changed"),
        (&["--execute"][..], "is now the only voter"),
        (&["--execute"][..], "is already the only voter"),
    ] {
        let output = recover_quorum(&cluster.brokers[0], flags);
        assert!(output.code == Some(0) && output.out.contains(expected), "{output:?}");
    }
    cluster.brokers[0].restart().expect("the survivor starts");
    assert!(Some(new_producer_id(&cluster.brokers[0])) > used);
    let all = MetadataRequest::default().with_topics(None);
    let topics = RawClient::connect(cluster.brokers[0].address()).call(12, &all).topics;
    let epochs = topics.iter().flat_map(|topic| &topic.partitions).map(|one| one.leader_epoch);
    assert!(epochs.min() >= Some(100_000), "the lost nodes may have used these epochs: {topics:?}");

    let refusal = refuses(&mut cluster.brokers[2]);
    assert!(refusal.contains("node 1 has recovered the quorum without this disk"), "{refusal}");
    wipe(&cluster.brokers[2]).expect("remove the disk's data");
    for new in cluster.brokers[1..].iter_mut() {
        new.restart().expect("the broker starts");
    }
    succeeds_in_time(&cluster, &["cluster", "health"]);
    succeeds_in_time(&cluster, &["cluster", "health", "--can-stop", "1"]);
    // The replacements have the votes and the records to do without the survivor.
    cluster.brokers[0].kill();
    let client = TestClient::to(cluster.brokers[1].address());
    write(&client, &topic, PARTITIONS, 100..200).await;
    assert_eq!(count(&client, &topic, PARTITIONS).await, 200);
}

/// A broker-only node may be ahead of the surviving controller.
#[test]
fn a_quorum_is_not_recovered_if_a_broker_could_survive_too() {
    let mut cluster = Cluster::of_one().expect("a controller");
    cluster.join("broker").expect("a broker");
    cluster.brokers.iter_mut().for_each(Sapwood::kill);
    refuses_recovery(&cluster.brokers[1], "all voters can be recovered");
    let output = recover_quorum(&cluster.brokers[0], &["--execute"]);
    assert!(output.code == Some(0) && output.out.contains("nothing was changed"), "{output:?}");
}

#[test]
fn a_second_broker_with_the_same_node_id_is_refused_until_it_has_its_own() {
    let mut cluster = Cluster::with_controllers(2).expect("two brokers");
    let second = &mut cluster.brokers[1];
    second.stop().expect("a clean shutdown");
    let renumber = |broker: &mut Sapwood, id: &str| {
        fs::remove_dir_all(broker.properties().log_dir()).expect("remove the disk's data");
        broker.configure(|properties| {
            properties.set("node.id", id);
        });
    };
    renumber(second, "1");
    second.restart_without_waiting().expect("sapwood starts");
    let is_refused =
        || second.child().output_tail().contains("node.id 1 is already in use").then_some(());
    wait::until("the broker to be refused", LIMIT, is_refused).expect("in time");
    second.kill();
    renumber(second, "3");
    second.restart().expect("the broker joins");
    let created = run_cli(&cluster, &["topic", "create", "orders", "-r", "2"]);
    assert_eq!(created.code, Some(0), "{created:?}");
}

/// The request used to go to an arbitrary broker, which rejected it if it asked for the loggers of
/// another broker.
#[test]
fn the_loggers_of_each_broker_can_be_listed() {
    let cluster = Cluster::start(3).expect("three brokers");
    for id in ["1", "2", "3"] {
        succeeds_in_time(&cluster, &["cluster", "health", "--can-stop", id]);
        let listed = run_cli(&cluster, &["cluster", "config", "list", "--broker", id, "--loggers"]);
        assert_eq!(listed.code, Some(0), "{listed:?}");
    }
}
