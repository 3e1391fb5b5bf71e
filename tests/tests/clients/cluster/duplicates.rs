//! Producers without idempotence (librdkafka's default): if a batch is appended but gets an error,
//! the retry stores it a second time.

use sapwood_tests::fixtures::cluster::short_timeouts;
use sapwood_tests::peers::Endurance;
use sapwood_tests::process::{Cluster, wait};
use std::time::Duration;

/// The most records that `endurance.py` has in flight.
const IN_FLIGHT_MAX: usize = 500;

/// Several times the session timeout of brokers.
const OUTAGE: Duration = Duration::from_secs(12);

/// Previously, the surviving leader appended each batch, returned an error a second later, and then
/// received the retry. After a minute, the log had 58,644 copies of 3,848 records.
#[test]
fn retries_are_not_appended_while_most_replicas_are_down() {
    let mut cluster = Cluster::start_with(3, short_timeouts).expect("three brokers");
    let endurance = Endurance::on(cluster.bootstrap(), "copies").expect("the client");
    let endurance = endurance.with(vec!["enable.idempotence=false".to_owned()]);
    endurance.run("create").expect("the topic");
    let mut shipping = endurance.ship().expect("the client starts");
    endurance.await_more(500, &mut shipping).expect("records are acknowledged");
    let [survivor, others @ ..] = &mut cluster.brokers[..] else { panic!("three brokers") };
    for broker in others.iter_mut() {
        broker.kill();
    }
    wait::pause(OUTAGE);
    std::thread::scope(|scope| {
        for broker in others {
            scope.spawn(|| broker.restart().expect("the broker restarts"));
        }
    });
    endurance.await_more(1_000, &mut shipping).expect("all brokers serve");
    endurance.finish(&mut shipping).expect("the client saw no anomalies");
    let report = endurance.run("copies").expect("no acknowledged record is lost");
    println!("{report}{}", survivor.child().output_tail());
    let duplicates = report.split_whitespace().skip_while(|word| *word != "again").nth(1);
    let duplicates: usize = duplicates.and_then(|count| count.parse().ok()).expect("a count");
    // Records in flight when the brokers died may have been appended, with the response lost.
    assert!(duplicates <= IN_FLIGHT_MAX, "{report}");
}
