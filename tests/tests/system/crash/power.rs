//! Power cuts: the file system of the log directory stops at once, and unsynced data is lost.

use sapwood_tests::peers::Endurance;
use sapwood_tests::process::loop_fs::LoopFs;
use sapwood_tests::process::{Properties, Sapwood};

const POWER_CUTS: usize = 5;

#[test]
fn nothing_acknowledged_is_lost_when_the_power_is_cut() {
    let mut disk = LoopFs::mount(1024).expect("a disk");
    let dir = tempfile::tempdir().expect("a directory");
    let mut properties = Properties::alone(dir.path());
    properties.use_disk(&disk.path());
    let mut broker = Sapwood::start_from(properties).expect("a broker");
    let endurance =
        Endurance::new(broker.address(), "power").expect("the client").under_power_cuts();
    endurance.run("create").expect("the topic");
    let mut shipping = endurance.ship().expect("the client starts");
    for cut in 0..POWER_CUTS {
        endurance.await_more(300, &mut shipping).expect("records are acknowledged");
        // Topic creation must also be durable once it is acknowledged.
        let other =
            Endurance::new(broker.address(), &format!("made-{cut}")).expect("another client");
        other.run("create").expect("another topic");
        disk.cut_power().expect("the file system shuts down");
        broker.kill();
        disk.power_on().expect("the file system is mounted again");
        broker.restart().expect("the broker restarts");
        endurance.run("commits").expect("no acknowledged commit is lost");
        let topic = disk.path().join("data").join(format!("made-{cut}-0"));
        assert!(topic.exists(), "a topic whose creation was acknowledged is missing");
    }
    endurance.finish(&mut shipping).expect("the client saw no anomalies");
    endurance.verify().expect("no acknowledged record is lost");
    broker.stop().expect("a clean shutdown");
}
