//! Restarts of a broker that librdkafka has written to.

use sapwood_tests::peers::{Endurance, stored_batches};
use sapwood_tests::process::{Sapwood, wait};
use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;

#[test]
fn two_thousand_partitions_survive_a_clean_shutdown_and_a_crash() {
    let mut broker = Sapwood::start().expect("a broker");
    let endurance = Endurance::new(broker.address(), "many").expect("the client");
    endurance.run("many").expect("2,000 partitions with a record each");
    broker.stop().expect("a clean shutdown");
    let started = wait::now();
    broker.restart().expect("the broker restarts after a clean shutdown");
    println!("2,000 partitions are available {:?} after a clean shutdown", started.elapsed());
    endurance.run("many_there").expect("no record is lost by a clean shutdown");
    broker.kill();
    let started = wait::now();
    broker.restart().expect("the broker recovers");
    println!("2,000 partitions are available {:?} after a crash", started.elapsed());
    endurance.run("many_there").expect("no record is lost by a crash");
}

#[test]
fn a_torn_tail_is_truncated_and_everything_before_it_is_kept() {
    let mut broker = Sapwood::start().expect("a broker");
    let endurance = Endurance::new(broker.address(), "torn").expect("the client");
    endurance.run("create").expect("the topic");
    let mut shipping = endurance.ship().expect("the client starts");
    endurance.await_more(500, &mut shipping).expect("records are acknowledged");
    endurance.finish(&mut shipping).expect("the client saw no anomalies");
    broker.kill();
    for partition in 0..3 {
        tear(
            &broker
                .properties()
                .log_dir()
                .join(format!("torn-{partition}/00000000000000000000.log")),
        );
    }
    broker.restart().expect("the broker starts");
    endurance.verify().expect("only acknowledged records are kept");
}

/// Appends half of the last batch again, as a crash in the middle of a write would.
fn tear(segment: &Path) {
    let bytes = fs::read(segment).expect("read the segment");
    let last = stored_batches(&bytes).pop().expect("a batch");
    let half = &bytes[last.start..last.start + last.len() / 2];
    let file = File::options().write(true).open(segment).expect("open the segment");
    file.write_all_at(half, last.end as u64).expect("write after the end");
}
