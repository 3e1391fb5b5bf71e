//! Stops of all nodes at once, as by `docker compose down`, with `min.acks=1` and distant replicas
//! (docs/decisions/handovers.md).

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use sapwood_tests::fixtures::cluster::{await_all_brokers, leader_and_isr, succeeds_in_time};
use sapwood_tests::process::{
    Cluster, NewCluster, Properties, Relay, Sapwood, free_port, run_sapwood, signal, wait,
    wait_until_serving,
};

use super::writers::{Ack, Writers};

const LIMIT: Duration = Duration::from_secs(60);
/// The time that a byte takes from one replica to another.
const DISTANCE: Duration = Duration::from_millis(20);
/// Each broker leads one topic.
const TOPICS: [&str; 3] = ["one", "two", "three"];
const ASSIGNMENTS: [&str; 3] = ["1:2:3", "2:3:1", "3:1:2"];

#[test]
fn stops_of_the_whole_cluster_lose_nothing() {
    stop_and_restart(2);
}

#[test]
#[ignore = "soak tier"]
fn fifty_stops_of_the_whole_cluster_lose_nothing() {
    stop_and_restart(50);
}

fn stop_and_restart(rounds: usize) {
    let mut new = NewCluster::of(3, |_, properties| {
        properties.set("min.acks", "1");
    })
    .expect("three nodes");
    let _relays = Vec::from_iter(new.nodes.iter_mut().map(replicate_through_relay));
    let mut cluster = new.start().expect("three brokers");
    await_all_brokers(&cluster);
    for (topic, replicas) in TOPICS.iter().zip(ASSIGNMENTS) {
        // The records have old timestamps.
        let words =
            format!("topic create {topic} --replica-assignment {replicas} -c retention.ms=-1");
        run_sapwood(&cluster.bootstrap(), &words).expect("a topic");
    }

    let brokers = Vec::from_iter(cluster.brokers.iter().map(Sapwood::address));
    let writers = Writers::default();
    let mut acks_by_round = Vec::new();
    for round in 0..rounds {
        let took = writers.during(&brokers, &TOPICS, || {
            for topic in TOPICS {
                writers.await_ack(|ack| ack.topic == topic);
            }
            wait::pause(DISTANCE * 10);
            stop_together(&mut cluster)
        });
        acks_by_round.push(writers.take_acks());
        let late = round % 3;
        let leaders = restart(&mut cluster, late);
        println!("round {round}: stopped in {took:.1?}; without {}, {leaders:?} led", late + 1);
    }

    // The high watermark of a new leader lags at first.
    let is_complete = || lost_by_round(&cluster, &acks_by_round).is_empty().then_some(());
    let outcome = wait::until_slowly("all records", Duration::from_secs(5), is_complete);
    println!("{} records were acknowledged", acks_by_round.iter().map(Vec::len).sum::<usize>());
    assert!(
        outcome.is_ok(),
        "rounds and their losses: {:?}",
        lost_by_round(&cluster, &acks_by_round)
    );
}

/// Gives a broker a listener for replication, which the others reach through the returned relay.
fn replicate_through_relay(properties: &mut Properties) -> Relay {
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
    let relay = Relay::start(address, DISTANCE).expect("a relay");
    for (key, item) in [
        ("listeners", format!("REPLICATION://{address}")),
        ("advertised.listeners", format!("REPLICATION://{}", relay.address())),
        ("listener.security.protocol.map", "REPLICATION:PLAINTEXT".to_owned()),
    ] {
        let list = format!("{},{item}", properties.get(key));
        properties.set(key, &list);
    }
    properties.set("inter.broker.listener.name", "REPLICATION");
    relay
}

/// Sends SIGTERM to all brokers, and returns the time until the last one has exited.
fn stop_together(cluster: &mut Cluster) -> Duration {
    let began = wait::now();
    for broker in &cluster.brokers {
        signal::terminate(broker.pid());
    }
    for broker in &mut cluster.brokers {
        let status = broker.child().wait(LIMIT).expect("the broker stops");
        assert!(status.success(), "{status}\n{}", broker.child().output_tail());
    }
    began.elapsed()
}

/// Starts the brokers, and the one with the index `late` only after it has lost its leaderships, so
/// that it must discard what only it has. Returns the leaders that the topics had without it.
fn restart(cluster: &mut Cluster, late: usize) -> [i32; 3] {
    let early = [(late + 1) % 3, (late + 2) % 3];
    for index in early {
        cluster.brokers[index].restart_without_waiting().expect("the broker starts");
    }
    for index in early {
        wait_until_serving(cluster.brokers[index].address(), LIMIT).expect("the broker serves");
    }
    let witness = cluster.brokers[early[0]].address();
    let late_id = i32::try_from(late + 1).expect("a broker's id");
    let leaders = TOPICS.map(|topic| {
        let other_leader = || Some(leader_and_isr(witness, topic)?.0).filter(|id| *id != late_id);
        wait::until("the late broker to be replaced", LIMIT, other_leader).expect("in time")
    });

    cluster.brokers[late].restart().expect("the broker starts");
    for topic in TOPICS {
        let is_whole = || (leader_and_isr(witness, topic)?.1.len() == 3).then_some(());
        wait::until("a whole ISR", LIMIT, is_whole).expect("in time");
    }
    succeeds_in_time(cluster, &[&["topic", "elect"], &TOPICS[..]].concat());
    leaders
}

/// Returns the rounds that have lost acknowledged records, each with their number.
fn lost_by_round(cluster: &Cluster, acks_by_round: &[Vec<Ack>]) -> Vec<(usize, usize)> {
    let mut stored = BTreeSet::new();
    for topic in TOPICS {
        let values = run_sapwood(&cluster.bootstrap(), &format!("topic consume {topic} -e"));
        for value in values.expect("the topic is read").lines() {
            stored.insert(value.parse::<u64>().expect("a number"));
        }
    }
    let lost = |acks: &Vec<Ack>| acks.iter().filter(|ack| !stored.contains(&ack.number)).count();
    acks_by_round.iter().map(lost).enumerate().filter(|(_, lost)| *lost > 0).collect()
}
