//! Replicas that lose their logs: whatever an operator does with brokers and disks, an empty log
//! never counts as a complete replica.

use std::fs;
use std::path::Path;
use std::time::Duration;

use protocol::ids::{NodeId, TopicName};
use sapwood_tests::fixtures::backup::copy;
use sapwood_tests::fixtures::cluster::{run_cli, succeeds_in_time};
use sapwood_tests::fixtures::replicas::{LOGS, add_log_dir, count, create, nodes, until, write};
use sapwood_tests::process::{Cluster, Properties, Sapwood, free_port, signal, wait};
use sapwood_tests::test_client::{TestClient, partitions_of};

const LIMIT: Duration = Duration::from_secs(60);

/// Previously, 3,780 of 4,000 acknowledged records were lost without any fault: a replica that was
/// removed and added again was considered in sync because of its old log.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_that_is_removed_and_added_again_starts_empty() {
    const PARTITIONS: i32 = 50;
    let cluster = Cluster::start(3).expect("three brokers");
    let client = TestClient::to(cluster.brokers[0].address());
    let topic = create(&client, PARTITIONS as usize, &[2, 3], 1).await;
    write(&client, &topic, PARTITIONS, 0..1_000).await;
    let admin = client.admin();
    let reassign = async |replicas: &[i32]| {
        let moves = partitions_of(&topic, PARTITIONS).map(|partition| (partition, nodes(replicas)));
        admin.reassign(&moves.collect::<Vec<_>>()).await.expect("the reassignment is accepted");
    };
    for pause in [0, 30, 100] {
        reassign(&[2]).await;
        tokio::time::sleep(Duration::from_millis(pause)).await;
        reassign(&[3]).await;
        until(&client, &topic, |leader, isr| leader == Some(NodeId(3)) && isr.len() == 1).await;
        assert_eq!(count(&client, &topic, PARTITIONS).await, 1_000, "after {pause} ms");
        reassign(&[2, 3]).await;
        until(&client, &topic, |_, isr| isr.len() == 2).await;
    }
}

fn holds_partitions(dir: &Path) -> bool {
    let entries = fs::read_dir(dir).expect("a log dir").map(|entry| entry.expect("an entry"));
    entries.into_iter().any(|entry| entry.file_name().to_string_lossy().starts_with(LOGS))
}

/// Previously, 351 of 400 records were lost: a broker with a replaced disk became leader, and the
/// good replica was truncated to nothing.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_empty_replica_on_a_replaced_disk_does_not_become_leader() {
    const PARTITIONS: i32 = 8;
    let mut cluster = Cluster::with_controllers(3).expect("three brokers");
    let client = TestClient::to(cluster.brokers[0].address());
    let [first, second] = add_log_dir(&mut cluster.brokers[1]);
    let topic = create(&client, PARTITIONS as usize, &[2, 3], 2).await;
    write(&client, &topic, PARTITIONS, 0..400).await;
    shrink_isr_to_broker_2(&mut cluster, &client, &topic).await;
    cluster.brokers[1].kill();
    // As docs/operating/disks.md describes for a disk that is permanently lost.
    assert!(holds_partitions(&first) && holds_partitions(&second));
    replace_disk(&mut cluster.brokers[1], &second);
    restart_both(&mut cluster, &client, &topic).await;
    assert_eq!(count(&client, &topic, PARTITIONS).await, 400);
}

/// Replaces a log dir of a stopped broker with an empty one, and declares it lost.
fn replace_disk(broker: &mut Sapwood, dir: &Path) {
    let identity = fs::read_to_string(dir.join("meta.properties")).expect("the dir's identity");
    let id = identity.lines().find_map(|line| line.strip_prefix("directory.id=")).expect("an id");
    fs::remove_dir_all(dir).expect("remove the disk's data");
    broker.configure(|properties| {
        properties.set("log.dirs.lost", id);
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: the controllers have to replace a voter"]
async fn the_disk_with_the_metadata_log_can_be_replaced_too() {
    const PARTITIONS: i32 = 8;
    let mut cluster = Cluster::start(3).expect("three brokers");
    let client = TestClient::to(cluster.brokers[0].address());
    let [first, _] = add_log_dir(&mut cluster.brokers[1]);
    let topic = create(&client, PARTITIONS as usize, &[2, 3], 1).await;
    write(&client, &topic, PARTITIONS, 0..400).await;
    cluster.brokers[1].kill();
    until(&client, &topic, |_, isr| isr == nodes(&[3])).await;
    replace_disk(&mut cluster.brokers[1], &first);
    cluster.brokers[1].restart().expect("the broker restarts");
    until(&client, &topic, |_, isr| isr.len() == 2).await;
    succeeds_in_time(&cluster, &["cluster", "health", "--can-stop", "3"]);
    cluster.brokers[2].stop().expect("a clean shutdown");
    until(&client, &topic, |leader, _| leader == Some(NodeId(2))).await;
    assert_eq!(count(&client, &topic, PARTITIONS).await, 400);
}

/// Kills broker 3, which stays eligible, and returns when broker 2 is the only in-sync replica.
async fn shrink_isr_to_broker_2(cluster: &mut Cluster, client: &TestClient, topic: &TopicName) {
    cluster.brokers[2].kill();
    until(client, topic, |leader, isr| leader == Some(NodeId(2)) && isr == nodes(&[2])).await;
}

/// Starts broker 2 before broker 3, and returns when both are in sync.
async fn restart_both(cluster: &mut Cluster, client: &TestClient, topic: &TopicName) {
    cluster.brokers[1].restart().expect("the broker restarts");
    cluster.brokers[2].restart().expect("the broker restarts");
    until(client, topic, |leader, isr| leader.is_some() && isr.len() == 2).await;
}

/// Previously, a missing directory was noticed only if a periodic checkpoint had listed it, which
/// could take a minute after its creation.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_whose_new_directory_was_deleted_does_not_become_leader() {
    let mut cluster = Cluster::with_controllers(3).expect("three brokers");
    let client = TestClient::to(cluster.brokers[0].address());
    let topic = create(&client, 1, &[2, 3], 2).await;
    write(&client, &topic, 1, 0..100).await;
    shrink_isr_to_broker_2(&mut cluster, &client, &topic).await;
    cluster.brokers[1].kill();
    let subdir = cluster.brokers[1].properties().log_dir().join("logs-0");
    fs::remove_dir_all(subdir).expect("remove the partition's directory");
    restart_both(&mut cluster, &client, &topic).await;
    assert_eq!(count(&client, &topic, 1).await, 100);
}

/// Previously, the reassignment deleted the replica of broker 1 at once, although broker 3 had no
/// records.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reassignment_to_a_lagging_replica_survives_the_loss_of_one_copy() {
    let mut cluster = Cluster::with_controllers(3).expect("three brokers");
    let client = TestClient::to(cluster.brokers[0].address());
    let topic = create(&client, 2, &[1, 2, 3], 1).await;
    cluster.brokers[2].kill();
    until(&client, &topic, |_, isr| isr.len() == 2).await;
    write(&client, &topic, 2, 0..100).await;
    // The end of the second reassignment shows that the controller has heard from broker 2, and has
    // decided on the first one too.
    let moves = Vec::from_iter(partitions_of(&topic, 2).zip([nodes(&[2, 3]), nodes(&[2])]));
    client.admin().reassign(&moves).await.expect("the reassignments are accepted");
    let second = cluster.brokers[0].properties().log_dir().join("logs-1");
    let is_deleted = || (!second.exists()).then_some(());
    wait::until("the old replica to be deleted", LIMIT, is_deleted).expect("in time");
    cluster.brokers[1].kill();
    let subdir = cluster.brokers[1].properties().log_dir().join("logs-0");
    fs::remove_dir_all(subdir).expect("remove the partition's directory");
    cluster.brokers[1].restart().expect("the broker restarts");
    cluster.brokers[2].restart().expect("the broker restarts");
    until(&client, &topic, |leader, isr| leader.is_some() && !isr.contains(&NodeId(1))).await;
    assert_eq!(count(&client, &topic, 2).await, 100);
}

/// Previously, a broker that had just died counted as full, and kept its replica instead of a
/// healthy broker.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lower_replication_factor_removes_the_replica_of_a_broker_that_has_just_died() {
    let mut cluster = Cluster::with_controllers(3).expect("three brokers");
    let client = TestClient::to(cluster.brokers[0].address());
    let topic = create(&client, 1, &[1, 2, 3], 1).await;
    cluster.brokers[1].kill();
    until(&client, &topic, |_, isr| isr.len() == 2).await;
    assert_eq!(run_cli(&cluster, &["topic", "alter", LOGS, "--replicas", "2"]).code, Some(0));
    let admin = client.admin();
    let has_ended = async || admin.reassignments().await.is_ok_and(|all| all.is_empty());
    wait::until_async("the end of the move", LIMIT, has_ended).await.expect("in time");
    until(&client, &topic, |_, isr| isr.len() == 2).await;
}

/// Previously, an outdated copy of one disk was only detected if the broker had been restarted
/// since the copy was made.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_on_a_snapshot_of_a_running_broker_does_not_become_leader() {
    const PARTITIONS: i32 = 4;
    let mut cluster = Cluster::with_controllers(3).expect("three brokers");
    let client = TestClient::to(cluster.brokers[0].address());
    let [_, second] = add_log_dir(&mut cluster.brokers[1]);
    let topic = create(&client, PARTITIONS as usize, &[2, 3], 2).await;
    write(&client, &topic, PARTITIONS, 0..100).await;
    let snapshot = second.with_extension("snapshot");
    signal::freeze(cluster.brokers[1].pid());
    copy(&second, &snapshot);
    signal::thaw(cluster.brokers[1].pid());
    assert!(holds_partitions(&snapshot));
    write(&client, &topic, PARTITIONS, 100..200).await;
    shrink_isr_to_broker_2(&mut cluster, &client, &topic).await;
    cluster.brokers[1].stop().expect("the broker stops");
    fs::remove_dir_all(&second).expect("remove the disk's data");
    copy(&snapshot, &second);
    restart_both(&mut cluster, &client, &topic).await;
    assert_eq!(count(&client, &topic, PARTITIONS).await, 200);
}

/// This is the first remedy that docs/operating/troubleshooting.md recommends for a partition
/// without a leader.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_eligible_replica_leads_as_soon_as_its_broker_is_started() {
    let mut cluster = Cluster::with_controllers(3).expect("three brokers");
    let client = TestClient::to(cluster.brokers[0].address());
    let topic = create(&client, 1, &[2, 3], 2).await;
    write(&client, &topic, 1, 0..100).await;
    shrink_isr_to_broker_2(&mut cluster, &client, &topic).await;
    cluster.brokers[1].kill();
    until(&client, &topic, |leader, _| leader.is_none()).await;
    // Previously, the partition looked empty.
    let read = run_cli(&cluster, &["topic", "consume", LOGS, "-e", "--timeout", "2s"]);
    assert!(read.err.contains("the output is incomplete") && read.code != Some(0), "{read:?}");
    cluster.brokers[2].restart().expect("the broker restarts");
    until(&client, &topic, |leader, _| leader == Some(NodeId(3))).await;
    cluster.brokers[1].restart().expect("the broker restarts");
    until(&client, &topic, |_, isr| isr.len() == 2).await;
    assert_eq!(count(&client, &topic, 1).await, 100);
}

/// Broker 2 has records that broker 3 lacks, but comes back with an empty disk. Previously, an
/// unclean election still chose it, and the records of broker 3 were destroyed as well.
async fn elect_after_losing_the_last_complete_copy(unregister: bool) {
    let mut cluster = Cluster::with_controllers(3).expect("three brokers");
    let client = TestClient::to(cluster.brokers[0].address());
    let topic = create(&client, 1, &[2, 3], 1).await;
    write(&client, &topic, 1, 0..100).await;
    cluster.brokers[2].kill();
    until(&client, &topic, |_, isr| isr == nodes(&[2])).await;
    write(&client, &topic, 1, 0..150).await;
    cluster.brokers[1].kill();
    until(&client, &topic, |leader, _| leader.is_none()).await;
    if unregister {
        client.admin().unregister_broker(NodeId(2)).await.expect("the broker was registered");
    }
    let disk = cluster.brokers[1].properties().log_dir();
    fs::remove_dir_all(&disk).expect("remove the disk's data");
    cluster.brokers[1].restart().expect("the broker restarts with an empty disk");
    cluster.brokers[2].restart().expect("the broker restarts");
    until(&client, &topic, |leader, _| leader.is_none()).await;

    let shown = run_cli(&cluster, &["topic", "elect", LOGS, "--unclean", "--dry-run"]);
    let line = |broker: &str| {
        let words = |line: &str| line.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
        let mut lines = shown.out.lines().map(words);
        lines.find(|words| words.get(1).is_some_and(|word| word == broker)).unwrap_or_default()
    };
    assert!(line("3").join(" ").contains("would lead 0 100"), "{shown:?}");
    assert!(!line("2").join(" ").contains("would lead"), "{shown:?}");
    succeeds_in_time(&cluster, &["topic", "elect", LOGS, "--unclean", "--yes"]);
    until(&client, &topic, |leader, isr| leader == Some(NodeId(3)) && isr.len() == 2).await;
    assert_eq!(count(&client, &topic, 1).await, 100);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unclean_election_chooses_the_replica_with_the_most_records() {
    elect_after_losing_the_last_complete_copy(false).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unregistered_broker_that_lost_its_disk_does_not_become_leader() {
    elect_after_losing_the_last_complete_copy(true).await;
}

/// Previously, with `min.insync.replicas=1`, the partition had no leader, although the two brokers
/// that were back had all records.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn any_replica_can_lead_after_all_brokers_were_killed_at_once() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    let client = TestClient::to(cluster.brokers[0].address());
    let topic = create(&client, 12, &[1, 2, 3], 1).await;
    write(&client, &topic, 12, 0..400).await;
    for broker in cluster.brokers.iter_mut() {
        broker.kill();
    }
    std::thread::scope(|scope| {
        for broker in &mut cluster.brokers[..2] {
            scope.spawn(|| broker.restart().expect("the broker restarts"));
        }
    });
    until(&client, &topic, |leader, _| leader.is_some_and(|id| id != NodeId(3))).await;
    assert_eq!(count(&client, &topic, 12).await, 400);
}

/// Previously, an unreachable broker led its share of the partitions, and writes to them hung.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_broker_that_the_others_cannot_reach_does_not_lead() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    let client = TestClient::to(cluster.brokers[0].address());
    let advertise = |address: String| {
        move |properties: &mut Properties| {
            properties.set("advertised.listeners", &format!("PLAINTEXT://{address}"));
        }
    };
    let right = cluster.brokers[2].address();
    let wrong = format!("127.0.0.1:{}", free_port());
    cluster.brokers[2].stop().expect("a clean shutdown");
    cluster.brokers[2].restart_with(advertise(wrong)).expect("the broker restarts");
    let topic = create(&client, 1, &[3, 1, 2], 2).await;
    until(&client, &topic, |leader, in_sync| leader == Some(NodeId(1)) && in_sync.len() == 2).await;
    write(&client, &topic, 1, 0..100).await;

    cluster.brokers[2].stop().expect("a clean shutdown");
    cluster.brokers[2].restart_with(advertise(right.to_string())).expect("the broker restarts");
    until(&client, &topic, |_, in_sync| in_sync.len() == 3).await;
}
