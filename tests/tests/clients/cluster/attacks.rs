//! Rolling restarts and kills for a quarter of an hour, while many common clients write and read.

use sapwood_tests::fixtures::cluster::succeeds_in_time;
use sapwood_tests::peers::{Endurance, Peer};
use sapwood_tests::process::{Child, Cluster, wait};
use std::time::{Duration, Instant};

/// The number of restarts of each broker.
const ROLLING_RESTARTS: usize = 10;
/// The duration of the phase in which leaders are killed, and the interval between kills.
const KILL_PHASE_DURATION: Duration = Duration::from_secs(600);
const BETWEEN_KILLS: Duration = Duration::from_secs(5);

/// A client with its own topic.
struct Client {
    name: &'static str,
    endurance: Endurance,
    process: Child,
    /// The longest waits for fifty more acknowledged records: one after a stop, and one after a
    /// kill.
    slowest: [Duration; 2],
}

impl Client {
    /// Starts librdkafka, or another client.
    fn start(cluster: &Cluster, name: &'static str, other: Option<Peer>) -> Self {
        let endurance = Endurance::on(cluster.bootstrap(), name).expect("librdkafka");
        endurance.run("create").expect("the topic");
        let process = match other {
            Some(peer) => endurance.ship_with(peer),
            None => endurance.ship(),
        };
        Self { name, endurance, process: process.expect("a client"), slowest: Default::default() }
    }

    fn await_more(&mut self, count: usize) {
        let more = self.endurance.await_more(count, &mut self.process);
        more.unwrap_or_else(|error| panic!("{}: {error:#}", self.name));
    }
}

fn clients(cluster: &Cluster) -> Vec<Client> {
    let others = [
        ("java", Peer::java("4.4.0", "Endurance")),
        ("franz-go", Peer::go("franz-go")),
        ("sarama", Peer::go("sarama")),
        ("kafkajs", Peer::node("kafkajs-alone", "endurance.js", &["kafkajs@2.2.4"])),
    ];
    let start = |(name, peer): (_, anyhow::Result<Peer>)| {
        Client::start(cluster, name, Some(peer.unwrap_or_else(|error| panic!("{name}: {error:#}"))))
    };
    others.into_iter().map(start).chain([Client::start(cluster, "librdkafka", None)]).collect()
}

/// Waits until every client has made progress since `began`, and records the longest times.
fn await_progress(clients: &mut [Client], kind: usize, began: Instant) {
    std::thread::scope(|scope| {
        for client in clients {
            scope.spawn(move || {
                client.await_more(50);
                client.slowest[kind] = client.slowest[kind].max(began.elapsed());
            });
        }
    });
}

#[test]
#[ignore = "slow: 15 minutes"]
fn ten_rolling_restarts_and_ten_minutes_of_kills_lose_nothing() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    let mut clients = clients(&cluster);
    for iteration in 0..ROLLING_RESTARTS * 3 {
        let id = (iteration % 3 + 1).to_string();
        succeeds_in_time(&cluster, &["cluster", "health", "--can-stop", &id]);
        let broker = &mut cluster.brokers[iteration % 3];
        let began = wait::now();
        broker.stop().expect("a clean shutdown");
        await_progress(&mut clients, 0, began);
        broker.restart().expect("the broker restarts");
    }
    let began = wait::now();
    for iteration in 0.. {
        let broker = &mut cluster.brokers[iteration % 3];
        broker.kill();
        let killed_at = wait::now();
        await_progress(&mut clients, 1, killed_at);
        broker.restart().expect("the broker restarts");
        if began.elapsed() > KILL_PHASE_DURATION {
            break;
        }
        wait::pause(BETWEEN_KILLS.saturating_sub(killed_at.elapsed()));
    }
    for Client { name, endurance, process, slowest: [stop, kill] } in &mut clients {
        println!("{name}: fifty records took at most {stop:?} after a stop, {kill:?} after a kill");
        let finished = endurance.finish(process);
        let verified = endurance.verify();
        let errors = [finished, verified].into_iter().filter_map(Result::err);
        let errors: Vec<_> = errors.map(|error| format!("{error:#}")).collect();
        assert!(errors.is_empty(), "{name}: {}", errors.join("\n"));
        endurance.run("commits").expect("no acknowledged commit is lost");
    }
}
