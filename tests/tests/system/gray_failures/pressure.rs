//! Real file systems under pressure: records are deleted only if necessary, and the trash is purged
//! before live topics.

use std::io::Write;
use std::time::Duration;

use sapwood_tests::process::loop_fs::{LoopFs, ballast};
use sapwood_tests::process::{Cluster, CmdOutput, Sapwood, run_sapwood, wait, write_numbers};

const LIMIT: Duration = Duration::from_secs(60);

/// Before, the file of another program on one follower's disk cost all three replicas their
/// records, and purged the trash.
#[test]
fn a_foreign_file_on_one_follower_costs_no_record() {
    let disk = LoopFs::mount(800).expect("a disk");
    let mut cluster = Cluster::start_with(3, |id, properties| {
        properties.set("log.retention.min.ms", "1").set("storage.min.free.bytes", "1000000");
        if id == 3 {
            properties.use_disk(&disk.path());
        }
    })
    .expect("three brokers");
    let bootstrap = cluster.bootstrap();
    let run = |words: &str| run_sapwood(&bootstrap, words).expect(words);
    let settings = ["retention.ms=-1", "retention.min.ms=1", "retention.ms=1d"];
    let topics = ["forever", "elastic", "deleted"];
    for (topic, setting) in topics.into_iter().zip(settings) {
        run(&format!(
            "topic create {topic} --replica-assignment 1:2:3,1:2:3,1:2:3 -c segment.ms=100 -c {setting}"
        ));
        write_numbers(&bootstrap, topic, 0..100).expect("records");
    }
    run("topic delete deleted -y");
    let free = rustix::fs::statvfs(disk.path()).expect("the file system");
    ballast(&disk.path().join("foreign"), ((free.f_bavail * free.f_frsize) >> 20) - 80)
        .expect("88% are used");
    let is_under_pressure =
        || cluster.brokers[2].child().output().contains("a disk is under pressure").then_some(());
    wait::until("the pressure", LIMIT, is_under_pressure).expect("the broker notices");
    // Two passes of the disk pressure task.
    wait::pause(Duration::from_secs(7));
    run("topic undelete deleted");
    for topic in topics {
        assert_eq!(run(&format!("topic consume {topic} -e")).lines().count(), 100, "{topic}");
    }
}

/// Before, the trash used up the inodes at a third of the bytes, and new topics got no directories.
#[test]
fn a_test_suite_does_not_use_up_the_inodes() {
    let disk = LoopFs::mount(600).expect("a disk");
    let broker = Sapwood::start_with(|properties| {
        properties.use_disk(&disk.path());
    })
    .expect("a broker");
    let address = broker.address().to_string();
    let run = |words: &str| run_sapwood(&address, words).expect(words);
    run("topic create precious -p 3");
    write_numbers(&address, "precious", 0..100).expect("records");
    run("topic delete precious -y");
    let inodes = rustix::fs::statvfs(disk.path()).expect("the file system").f_ffree;
    for number in 3_000..inodes {
        std::fs::write(disk.path().join(number.to_string()), "").expect("a foreign file");
    }
    // Each partition takes at least two inodes.
    for number in 0..20 {
        run(&format!("topic create test-{number} -p 100"));
        write_numbers(&address, &format!("test-{number}"), 0..1).expect("a live topic works");
        run(&format!("topic delete test-{number} -y"));
    }
    run("topic undelete precious");
    assert_eq!(run("topic consume precious -e").lines().count(), 100);

    // The broker frees inodes by purging the rest of the trash, so the other program takes those too.
    let mut number = inodes;
    let mut health = String::new();
    let reported = wait::until_slowly("a report of the missing inodes", LIMIT, || {
        while std::fs::write(disk.path().join(number.to_string()), "").is_ok() {
            number += 1;
        }
        let output = CmdOutput::by_sapwood(&["cluster", "health", "-b", &address]);
        health = output.expect("it runs").out;
        health.contains("inodes").then_some(())
    });
    assert!(reported.is_ok(), "{health}");
}

/// Before, the trim deleted the records, and then reported a failed disk.
#[test]
fn a_trim_succeeds_on_a_disk_without_a_free_byte() {
    let disk = LoopFs::mount(192).expect("a disk");
    let mut broker = Sapwood::start_with(|properties| {
        properties.use_disk(&disk.path());
    })
    .expect("a broker");
    let address = broker.address().to_string();
    let run = |words: &str| run_sapwood(&address, words).expect(words);
    run("topic create logs -p 3");
    write_numbers(&address, "logs", 0..50_000).expect("records");
    let mut foreign = std::fs::File::create(disk.path().join("foreign")).expect("a file");
    let mut fill = || {
        for bytes in [1 << 20, 1 << 10] {
            while foreign.write_all(&vec![1; bytes]).is_ok() {}
        }
    };
    fill();
    let is_full = || broker.child().output().contains("low disk space").then_some(());
    wait::until("a full disk", LIMIT, is_full).expect("the broker notices");
    // The broker releases what it has preallocated.
    wait::pause(Duration::from_secs(2));
    fill();
    run("topic trim logs -o end -y");
    assert_eq!(run("topic consume logs -e"), "");
}
