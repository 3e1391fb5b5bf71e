//! SIGKILL at random moments.

use rand::{RngExt, SeedableRng};
use sapwood_tests::peers::Endurance;
use sapwood_tests::process::{Sapwood, wait};
use std::time::Duration;

#[test]
fn no_record_is_lost_duplicated_or_reordered_by_ten_kills() {
    survives(10);
}

#[test]
#[ignore = "soak tier"]
fn no_record_is_lost_duplicated_or_reordered_by_a_hundred_kills() {
    survives(100);
}

fn survives(kills: u32) {
    let mut broker = Sapwood::start().expect("a broker");
    let endurance = Endurance::new(broker.address(), "kills").expect("the client");
    endurance.run("create").expect("the topic");
    let mut shipping = endurance.ship().expect("the client starts");
    let mut rng = rand::rngs::StdRng::seed_from_u64(100);
    let mut slowest = Duration::ZERO;
    for kill in 0..kills {
        // Some kills happen before the client has reconnected, and others while it is writing.
        if kill % 3 != 0 {
            endurance
                .await_more(rng.random_range(1..200), &mut shipping)
                .expect("records are acknowledged");
        }
        wait::pause(Duration::from_millis(rng.random_range(0..60)));
        broker.kill();
        let down = wait::now();
        broker.restart().expect("the broker restarts");
        slowest = slowest.max(down.elapsed());
        if kill % 10 == 0 || kill + 1 == kills {
            endurance.run("commits").expect("no acknowledged commit is lost");
        }
    }
    println!("{kills} kills; the slowest restart took {slowest:?}");
    endurance.await_more(100, &mut shipping).expect("records are acknowledged after the last kill");
    endurance.finish(&mut shipping).expect("the client saw no anomalies");
    endurance.verify().expect("no acknowledged record is lost");
}
