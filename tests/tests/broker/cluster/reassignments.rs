//! Reassignments of many partitions at once, while clients write.

use std::time::Duration;

use client::admin::ReplicationFactor;
use protocol::ids::{NodeId, TopicName};
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use sapwood_tests::fixtures::replicas::{count, create, nodes, until, write};
use sapwood_tests::process::{Cluster, wait};
use sapwood_tests::test_client::{TestClient, partitions_of};
use tokio::sync::watch;

const PARTITIONS: i32 = 1_000;
const ITERATIONS: usize = 15;
/// The number of records written at a time.
const BATCH: usize = 5_000;

/// Writes batches until it is told to stop, and returns their number. Every record must be
/// acknowledged.
async fn write_until(stop: watch::Receiver<bool>, client: TestClient, topic: TopicName) -> usize {
    let mut batches = 0;
    while !*stop.borrow() {
        write(&client, &topic, PARTITIONS, batches * BATCH..(batches + 1) * BATCH).await;
        batches += 1;
    }
    batches
}

/// Reassigns all partitions to these two brokers, and returns how long it took.
async fn reassign_all_to(replicas: [i32; 2], client: &TestClient, topic: &TopicName) -> Duration {
    let began = wait::now();
    let replicas = nodes(&replicas);
    let moves =
        partitions_of(topic, PARTITIONS).map(|topic_partition| (topic_partition, replicas.clone()));
    client.admin().reassign(&moves.collect::<Vec<_>>()).await.expect("it succeeds");
    until(client, topic, |leader, isr| {
        isr.len() == 2 && replicas.iter().all(|id| isr.contains(id)) && leader.is_some()
    })
    .await;
    began.elapsed()
}

/// Prints how long undisturbed reassignments take. To compare releases, run it with
/// `SAPWOOD_BINARY` set to another build.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "soak tier"]
async fn a_thousand_partitions_lose_nothing_while_reassignments_are_cancelled_and_restarted() {
    let cluster = Cluster::start(4).expect("four brokers");
    let client = TestClient::to(cluster.brokers[0].address());
    let topic = create(&client, PARTITIONS as usize, &[1, 2], 1).await;
    let stop = watch::Sender::new(false);
    let writing = tokio::spawn(write_until(stop.subscribe(), client.clone(), topic.clone()));
    let mut rng = StdRng::seed_from_u64(27);
    let mut brokers = nodes(&[1, 2, 3, 4]);
    for _ in 0..ITERATIONS {
        let mut targets = Vec::new();
        for topic_partition in partitions_of(&topic, PARTITIONS) {
            if rng.random_bool(0.3) {
                continue;
            }
            brokers.shuffle(&mut rng);
            let replicas: Vec<NodeId> = brokers[..rng.random_range(1..=3)].to_vec();
            targets.push((topic_partition, rng.random_bool(0.7).then_some(replicas)));
        }
        let change = client.admin().reassign_each(&targets, ReplicationFactor::MayChange).await;
        change.expect("the controller answers");
        tokio::time::sleep(Duration::from_millis(rng.random_range(0..2_000))).await;
    }
    stop.send_replace(true);
    let written = BATCH * writing.await.expect("every record is acknowledged");
    for replicas in [[1, 2], [3, 4], [1, 2]] {
        let took = reassign_all_to(replicas, &client, &topic).await;
        println!("{PARTITIONS} partitions with {written} records were moved in {took:?}");
    }
    assert_eq!(count(&client, &topic, PARTITIONS).await, written);
}
