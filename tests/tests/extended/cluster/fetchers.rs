//! The fetchers of a follower, as its leader's metrics show them.

use std::net::SocketAddr;
use std::time::Duration;

use protocol::ids::TopicName;
use sapwood_tests::fixtures::cluster::{run_cli, succeeds_in_time};
use sapwood_tests::fixtures::replicas::{LOGS, count, create, until, write};
use sapwood_tests::metrics::Samples;
use sapwood_tests::process::{Cluster, free_port, wait};
use sapwood_tests::test_client::TestClient;

const LIMIT: Duration = Duration::from_secs(60);
const PARTITIONS: i32 = 24;
const CONNECTIONS: &str = "sapwood_connections{listener=\"PLAINTEXT\"}";
const FETCHES: &str = "sapwood_requests_total{api=\"Fetch\"}";

/// Starts two brokers with one fetcher each, and creates a topic that broker 1 leads.
async fn start(replicas: &[i32]) -> (Cluster, TestClient, TopicName) {
    let cluster = Cluster::start_with(2, |_, properties| {
        properties.set("http.listener", &format!("127.0.0.1:{}", free_port()));
        properties.set("num.replica.fetchers", "1");
    });
    let cluster = cluster.expect("two brokers");
    let client = TestClient::to(cluster.brokers[0].address());
    let topic = create(&client, PARTITIONS as usize, replicas, 1).await;
    (cluster, client, topic)
}

/// Returns a sample of the metrics of the broker with this id, or 0 if it has none.
fn sample(cluster: &Cluster, id: usize, name: &str) -> f64 {
    let http = cluster.brokers[id - 1].properties().get("http.listener").parse::<SocketAddr>();
    Samples::of(http.expect("an address")).expect("the page").get(name).unwrap_or(0.0)
}

fn set(cluster: &Cluster, setting: &str) {
    succeeds_in_time(cluster, &["cluster", "config", "set", setting]);
}

#[tokio::test]
async fn the_number_of_fetchers_changes_at_run_time() {
    let (cluster, client, topic) = start(&[1, 2]).await;
    let has_many = || sample(&cluster, 1, CONNECTIONS) >= f64::from(PARTITIONS);
    write(&client, &topic, PARTITIONS, 0..100).await;
    assert!(!has_many());

    set(&cluster, "num.replica.fetchers=1000");
    wait::until("a fetcher for each partition", LIMIT, || has_many().then_some(()))
        .expect("in time");
    write(&client, &topic, PARTITIONS, 100..200).await;

    set(&cluster, "num.replica.fetchers=2");
    wait::until("the other fetchers to stop", LIMIT, || (!has_many()).then_some(()))
        .expect("in time");
    write(&client, &topic, PARTITIONS, 200..300).await;
    until(&client, &topic, |_, isr| isr.len() == 2).await;
    assert_eq!(count(&client, &topic, PARTITIONS).await, 300);
}

/// A leader responds at once if a session has no partitions. Previously, the follower then fetched
/// again at once.
#[tokio::test]
async fn a_fetcher_whose_partitions_are_all_paused_does_not_spin() {
    let (cluster, client, topic) = start(&[1]).await;
    write(&client, &topic, PARTITIONS, 0..100).await;
    set(&cluster, "cluster.moves.paused=true");
    let altered = run_cli(&cluster, &["topic", "alter", LOGS, "--replicas", "2"]);
    assert_eq!(altered.code, Some(0), "{altered:?}");
    let fetches = || sample(&cluster, 1, FETCHES);
    wait::until("the follower to fetch", LIMIT, || (fetches() > 0.0).then_some(()))
        .expect("in time");
    let began = wait::now();
    wait::pause(Duration::from_secs(3));
    let sent = fetches();
    let seconds = began.elapsed().as_secs_f64();
    // At worst, each partition is added, paused and checked again by fetches of its own.
    assert!(sent < f64::from(PARTITIONS) * (8.0 + 2.0 * seconds), "{sent} fetches in {seconds} s");

    set(&cluster, "cluster.moves.paused=false");
    until(&client, &topic, |_, isr| isr.len() == 2).await;
}
