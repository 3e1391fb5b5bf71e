//! Full disks recover by the documented commands, with the default intervals and segment size.

use std::collections::BTreeSet;
use std::time::Duration;

use sapwood_tests::chaos_test::{FAILOVER_MAX, HEALED_MAX};
use sapwood_tests::process::lab::{Host, Lab};
use sapwood_tests::process::wait;

use super::{Probe, requests, soon};

const TOPIC: &str = "logs";
const RECORD_BYTES: usize = 500_000;
/// The default of `storage.min.free.bytes`, in megabytes.
const RESERVE: u64 = 64;
/// The time within which a command must free the space.
const FREED_MAX: Duration = Duration::from_secs(10);

/// Writes numbered records to three partitions until they are refused. Returns the next number.
fn ship(probe: &Probe, mut number: i32) -> i32 {
    loop {
        // The first 40 MB fit on every disk.
        let must_fit = number < 80;
        let limit = if must_fit { FAILOVER_MAX } else { Duration::from_secs(2) };
        let record = requests::produce(TOPIC, number % 3, &number.to_string(), RECORD_BYTES);
        if let Err(timeout) = wait::until_slowly("a write", limit, || probe.write(&record)) {
            assert!(!must_fit, "record {number}: {timeout}");
            return number;
        }
        number += 1;
        // A faster shipper could use up the reserve between two checks of the free space.
        wait::pause(Duration::from_millis(20));
    }
}

/// Reads to the end in the group, and commits. Returns how many of the first records it has read.
fn drain(probe: &Probe, records: i32) -> i32 {
    let keys = probe.run("topic consume logs -g indexers -e -f %k\\n");
    let read: BTreeSet<i32> = keys.lines().filter_map(|key| key.parse().ok()).collect();
    i32::try_from(read.range(..records).count()).expect("a small number")
}

/// Previously, `__consumer_offsets` lost its ISR, and space returned minutes after the trim.
#[test]
fn a_group_drains_three_full_disks_and_writes_resume_after_a_trim() {
    let lab = Lab::start(3, |_, _| ()).expect("the cluster starts");
    let probe = Probe::via(&lab, Host(1));
    probe.run("topic create logs --replica-assignment 1:2:3,2:3:1,3:1:2");
    probe.await_writes(TOPIC, 3);
    probe.await_commit("indexers", TOPIC);
    for (machine, headroom) in lab.machines.iter().zip([56, 60, 64]) {
        machine.disk.fill(RESERVE + headroom).expect("little space is left");
    }
    let mut acknowledged = 0;
    // Writes stop when two disks are full, so ballast fills the third. That takes two passes,
    // because a broker that runs out of space releases what it has preallocated.
    for _ in 0..2 {
        acknowledged = ship(&probe, acknowledged);
        for machine in &lab.machines {
            machine.disk.fill(RESERVE - 2).expect("the disk is full");
        }
    }
    acknowledged = ship(&probe, acknowledged);

    assert_eq!(drain(&probe, acknowledged), acknowledged, "acknowledged records are missing");
    assert_eq!(drain(&probe, acknowledged), 0, "the group has not committed");

    probe.run("topic trim logs -o end --yes");
    let trimmed = wait::now();
    probe.await_writes(TOPIC, 3);
    assert!(trimmed.elapsed() < FREED_MAX, "writes resumed after {:?}", trimmed.elapsed());
    probe.await_health();
}

/// Previously, the follower stopped fetching, and so never learned the new log start offset.
#[test]
fn a_lower_retention_frees_the_full_disk_of_a_follower() {
    let lab = Lab::start(3, |_, _| ()).expect("the cluster starts");
    let probe = Probe::via(&lab, Host(1));
    probe.create(TOPIC, 1, &[1, 2, 3].map(Host));
    let record = requests::produce(TOPIC, 0, "old", RECORD_BYTES);
    for _ in 0..120 {
        soon("a write", || probe.write(&record));
    }
    let disk = &lab.machines[2].disk;
    disk.fill(RESERVE - 16).expect("the disk is full");
    let has_isr = |size: usize| (probe.partition(TOPIC, 0)?.isr_nodes.len() == size).then_some(());
    let has_left = || {
        probe.write(&requests::produce(TOPIC, 0, "new", 1))?;
        has_isr(2)
    };
    wait::until_slowly("the follower to leave the ISR", HEALED_MAX, has_left).expect("in time");

    // The only segment expires with its last record.
    wait::pause(Duration::from_millis(1_500));
    probe.run("topic alter logs -c retention.ms=1000 -y");
    let is_freed = || (disk.free().expect("the free space") > RESERVE + 32).then_some(());
    wait::until_slowly("the follower to free space", FREED_MAX, is_freed).expect("in time");
    soon("the follower to rejoin the ISR", || has_isr(3));
    probe.await_writes(TOPIC, 1);
}

/// Previously, the dry run announced the size of the records, although their segment was too large
/// for a rewrite.
#[test]
fn a_trim_names_the_offset_that_frees_a_full_disk() {
    let lab = Lab::start(1, |_, _| ()).expect("the cluster starts");
    let probe = Probe::via(&lab, Host(1));
    let disk = &lab.machines[0].disk;
    probe.create(TOPIC, 1, &[Host(1)]);
    let record = requests::produce(TOPIC, 0, "old", RECORD_BYTES);
    for _ in 0..120 {
        soon("a write", || probe.write(&record));
    }
    let small = requests::produce(TOPIC, 0, "new", 1);
    // A broker that runs out of space releases what it has preallocated.
    for _ in 0..2 {
        disk.fill(24).expect("the disk is full");
        soon("a refusal", || probe.write(&small).is_none().then_some(()));
        wait::pause(Duration::from_secs(2));
    }
    let answer = probe.run("topic trim logs -o 40 --dry-run");
    assert!(answer.contains("would free no disk space"), "{answer}");
    let better = answer.trim_end().trim_end_matches(')').rsplit(' ').next().expect("an offset");
    assert!(better.parse().is_ok_and(|offset: i64| offset < 120), "{answer}");

    let before = disk.free().expect("the free space");
    let answer = probe.run(&format!("topic trim logs -o {better} --yes"));
    let freed = answer.split_once("freed ").and_then(|(_, rest)| rest.split_once('.'));
    let freed: u64 = freed.and_then(|(number, _)| number.parse().ok()).expect(&answer);
    assert!(freed > 40, "{answer}");
    soon("the space", || (disk.free().ok()? + 2 >= before + freed).then_some(()));
}
