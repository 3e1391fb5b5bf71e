//! Opens and closes log dirs, mostly on a simulated disk that loses unsynced data.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use protocol::ids::{NodeId, Offset, PartitionIndex, TopicName, TopicPartition};
use rustix::fs::{FlockOperation, fcntl_lock};
use uuid::Uuid;

use super::*;
use crate::disk::{AnyDisk, Fault, MemDisk};

const DIR: &str = "/var/sapwood";

fn owner(node: i32) -> Owner {
    Owner {
        node_id: NodeId(node),
        cluster_id: ClusterId::new("ours"),
        fresh_directory_id: DirectoryId::from_random(2),
    }
}

fn open(disk: &MemDisk, owner: &Owner) -> Result<LogDir, OpenError> {
    LogDir::open(&disk.any(), Path::new(DIR), owner)
}

fn partition(topic: &str, partition: i32) -> TopicPartition {
    TopicPartition {
        topic: TopicName::new(topic).expect("legal"),
        partition: PartitionIndex(partition),
    }
}

#[test]
fn an_empty_dir_is_formatted_and_keeps_its_identity() {
    let disk = MemDisk::new();
    let cluster_id = ClusterId::new("ours").expect("legal");
    let without_cluster = Owner { cluster_id: None, ..owner(1) };
    let mut first = open(&disk, &without_cluster).expect("formats");
    assert_eq!(first.identity().cluster_id, None, "its node has no cluster yet");
    first.join(&cluster_id).expect("it belongs to none");
    first.join(&cluster_id).expect("it belongs to this one");
    let other = ClusterId::new("other").expect("legal");
    assert!(matches!(first.join(&other), Err(OpenError::Identity { .. })));
    let identity = first.identity().clone();
    drop(first);
    assert_eq!(identity.directory_id, Some(DirectoryId::from_random(2)));
    let later = Owner {
        cluster_id: Some(cluster_id),
        fresh_directory_id: DirectoryId::from_random(99),
        ..owner(1)
    };
    assert_eq!(open(&disk, &later).expect("its own").identity(), &identity);
}

#[test]
fn a_first_start_that_crashes_anywhere_can_be_repeated() {
    for seed in 0..10 {
        for cut in 1..12 {
            let disk = MemDisk::new();
            disk.cut_power_after(cut);
            let _ = open(&disk, &owner(1));
            disk.crash(seed);
            open(&disk, &owner(1)).expect("whatever the first one left");
        }
    }
}

#[test]
fn a_dir_in_use_is_refused() {
    // This test uses real files, because the operating system provides the lock.
    let scratch = tempfile::tempdir().expect("a directory");
    let path = scratch.path().join("data");
    let held = LogDir::open(&AnyDisk::OS, &path, &owner(1)).expect("the first");
    let refused = LogDir::open(&AnyDisk::OS, &path, &owner(1)).expect_err("the second");
    assert!(matches!(refused, OpenError::Locked { .. }), "{refused}");
    assert!(refused.to_string().contains("in use by another broker"));
    drop(held);
    LogDir::open(&AnyDisk::OS, &path, &owner(1)).expect("free again");
}

/// Java uses record locks, which `flock` does not see.
#[test]
fn locks_of_java_programs_and_of_sapwood_exclude_each_other() {
    let scratch = tempfile::tempdir().expect("a directory");
    drop(LogDir::open(&AnyDisk::OS, scratch.path(), &owner(1)).expect("formats"));
    let java = std::fs::File::options().write(true).open(scratch.path().join(LOCK_FILE_NAME));
    let java = java.expect("the lock's file");
    let take = || fcntl_lock(&java, FlockOperation::NonBlockingLockExclusive);
    take().expect("it is not locked");
    let refused = LogDir::open(&AnyDisk::OS, scratch.path(), &owner(1)).expect_err("it is in use");
    assert!(matches!(refused, OpenError::Locked { .. }), "{refused}");
    fcntl_lock(&java, FlockOperation::Unlock).expect("it is held");
    let _held = LogDir::open(&AnyDisk::OS, scratch.path(), &owner(1)).expect("free again");
    take().expect_err("the broker has it");
}

/// Returns every file and directory below `dir`, with its content and modification time.
fn tree(dir: &Path) -> BTreeMap<PathBuf, (SystemTime, Vec<u8>)> {
    let mut found = BTreeMap::new();
    for entry in std::fs::read_dir(dir).expect("the directory").flatten() {
        let path = entry.path();
        let info = entry.metadata().expect("it exists");
        let content = if info.is_dir() { Vec::new() } else { std::fs::read(&path).expect("reads") };
        found.insert(path.clone(), (info.modified().expect("a time"), content));
        if info.is_dir() {
            found.extend(tree(&path));
        }
    }
    found
}

#[test]
fn dirs_of_apache_kafka_are_rejected_and_not_changed() {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures");
    for (dir, evidence) in [
        ("kafka-4.3.1", "a meta.properties of version 1 written by Kafka"),
        ("kafka-dirs/3.9.1-formatted", "bootstrap.checkpoint"),
        ("kafka-dirs/3.9.1-stopped", "__cluster_metadata-0/00000000000000000000.log"),
        ("kafka-dirs/4.4.0-formatted", "a meta.properties of version 1 written by Kafka"),
        ("kafka-dirs/4.4.0-stopped", "__cluster_metadata-0/00000000000000000000.log"),
    ] {
        let dir = fixtures.join(dir);
        let before = tree(&dir);
        // Use the dir's own identity, as an operator would to keep using the data.
        let identity = Identity::read(&AnyDisk::OS, &dir).expect("reads").expect("it exists");
        let Identity { node_id, cluster_id, .. } = identity.expect("it is whole");
        let owner = Owner { node_id, cluster_id, ..owner(1) };
        let refused =
            LogDir::open(&AnyDisk::OS, &dir, &owner).expect_err("it is Kafka's").to_string();
        assert!(refused.contains("belongs to Apache Kafka"), "{refused}");
        assert!(refused.contains(evidence), "{refused}");
        assert!(tree(&dir) == before, "{} has changed", dir.display());
    }
}

#[test]
fn a_dir_formatted_by_kafka_opens_if_sapwood_has_used_it() {
    let disk = MemDisk::new();
    disk.create_dir(Path::new(DIR)).expect("the disk has space");
    let formatted = b"#\n#Sat Nov 21 14:06:32 UTC 2026\nnode.id=1\nversion=1\ncluster.id=ours\n";
    replace(&disk.any(), Path::new(DIR), "meta.properties", formatted).expect("the disk has space");
    assert!(matches!(open(&disk, &owner(1)), Err(OpenError::ApacheKafka { .. })));
    replace(&disk.any(), Path::new(DIR), SIBLINGS_FILE_NAME, b"").expect("the disk has space");
    open(&disk, &owner(1)).expect("Sapwood has taken it over");
}

#[test]
fn a_dir_of_another_node_or_cluster_is_rejected() {
    let disk = MemDisk::new();
    drop(open(&disk, &owner(1)).expect("formats"));
    let refused = open(&disk, &owner(2)).expect_err("another node");
    assert!(refused.to_string().contains("belongs to node 1, but node.id is 2"), "{refused}");
    let foreign = Owner { cluster_id: ClusterId::new("other"), ..owner(1) };
    let refused = open(&disk, &foreign).expect_err("another cluster");
    assert!(refused.to_string().contains("this node belongs to other"), "{refused}");
}

#[test]
fn a_dir_with_logs_but_without_identity_is_never_formatted() {
    let disk = MemDisk::new();
    disk.create_dir(&Path::new(DIR).join("apache_logs-0")).expect("the disk has space");
    let refused = open(&disk, &owner(1)).expect_err("the logs have no identity");
    assert!(
        matches!(&refused, OpenError::NotEmpty { found, .. } if found == "apache_logs-0"),
        "{refused}"
    );
    let left = disk.list(Path::new(DIR)).expect("the directory");
    assert_eq!(left.len(), 1, "no lock file is created: {left:?}");
    disk.remove_dir(&Path::new(DIR).join("apache_logs-0")).expect("empty");
    disk.create_dir(&Path::new(DIR).join("lost+found")).expect("the disk has space");
    open(&disk, &owner(1)).expect("a fresh file system is empty");
}

#[test]
fn a_dir_with_partitions_belongs_to_a_cluster_or_is_damaged() {
    let disk = MemDisk::new();
    let without_cluster = Owner { cluster_id: None, ..owner(1) };
    drop(open(&disk, &without_cluster).expect("formats"));
    // The power was cut while the node was creating its cluster.
    disk.create_dir(&Path::new(DIR).join("__cluster_metadata-0")).expect("the disk has space");
    let dir = open(&disk, &without_cluster).expect("there is no partition yet");
    dir.create_partition(&partition("apache_logs", 0)).expect("the disk has space");
    drop(dir);
    let refused = open(&disk, &owner(1)).expect_err("the logs have no identity");
    assert!(refused.to_string().contains("it has no cluster.id"), "{refused}");
}

#[test]
fn a_dir_from_before_directory_ids_is_given_one() {
    let disk = MemDisk::new();
    disk.create_dir(Path::new(DIR)).expect("the disk has space");
    let old = b"version=1\ncluster.id=ours\nnode.id=1\n";
    replace(&disk.any(), Path::new(DIR), "meta.properties", old).expect("the disk has space");
    assert!(open(&disk, &owner(1)).expect("its own").identity().directory_id.is_some());
    disk.crash(1);
    let later = Owner { fresh_directory_id: DirectoryId::from_random(99), ..owner(1) };
    let kept = open(&disk, &later).expect("its own").identity().directory_id;
    assert_eq!(kept, Some(DirectoryId::from_random(2)));
}

#[test]
fn only_closing_a_healthy_dir_marks_it_clean() {
    let disk = MemDisk::new();
    let first = open(&disk, &owner(1)).expect("formats");
    assert_eq!(first.last_shutdown(), LastShutdown::Unclean);
    first.close(14).expect("the disk has space");
    drop(first);
    let second = open(&disk, &owner(1)).expect("its own");
    assert_eq!(second.last_shutdown(), LastShutdown::Clean { broker_epoch: 14 });
    drop(second);
    let third = open(&disk, &owner(1)).expect("its own");
    assert!(!third.last_shutdown().is_clean(), "the second one never closed");
    assert!(third.health().fail("sync a log", &io::Error::other("EIO")));
    assert!(!third.health().fail("sync another", &io::Error::other("EIO")), "reported once");
    let message = third.health().check().expect_err("failed").to_string();
    assert_eq!(message, "could not sync a log: EIO");
    third.close(15).expect("it does nothing");
    drop(third);
    assert!(!open(&disk, &owner(1)).expect("its own").last_shutdown().is_clean());
}

#[test]
fn a_dir_does_not_open_if_its_clean_shutdown_marker_cannot_be_removed() {
    let disk = MemDisk::new();
    open(&disk, &owner(1)).expect("formats").close(1).expect("the disk has space");
    disk.inject(Fault::SyncDir, 1);
    let refused = open(&disk, &owner(1)).expect_err("the marker might come back after a crash");
    assert!(refused.to_string().contains("clean shutdown marker"), "{refused}");
}

#[test]
fn partitions_are_found_retired_and_removed() {
    let disk = MemDisk::new();
    let dir = open(&disk, &owner(1)).expect("formats");
    let kept = partition("kept", 0);
    let gone = partition("gone", 3);
    for partition in [&kept, &gone] {
        let path = dir.create_partition(partition).expect("the disk has space");
        replace(&disk.any(), &path, "content", b"x").expect("the disk has space");
    }
    let retired = dir.retire(&gone, RetireReason::Delete, Uuid::from_u128(1)).expect("no fault");
    disk.crash(1);
    let dir = open(&disk, &owner(1)).expect("its own");
    assert_eq!(
        dir.subdirs().expect("no fault"),
        [retired.clone(), Subdir::Partition(kept.clone())]
    );
    dir.remove(&retired).expect("no fault");
    assert_eq!(dir.subdirs().expect("no fault"), [Subdir::Partition(kept.clone())]);
    let stray = dir.retire(&kept, RetireReason::Stray, Uuid::from_u128(2)).expect("no fault");
    assert_eq!(dir.subdirs().expect("no fault"), [stray]);
}

#[test]
fn checkpoints_round_trip() {
    let disk = MemDisk::new();
    let dir = open(&disk, &owner(1)).expect("formats");
    let offsets = Offsets::from([(partition("a", 0), Offset(7))]);
    dir.write(Checkpoint::RecoveryPoint, &offsets).expect("the disk has space");
    assert_eq!(dir.read(Checkpoint::RecoveryPoint).expect("just written"), offsets);
    assert_eq!(dir.read(Checkpoint::LogStart).expect("missing is empty"), Offsets::new());
}

fn open_at(disk: &MemDisk, path: &str, id: u128) -> LogDir {
    let owner = Owner { fresh_directory_id: DirectoryId::from_random(id), ..owner(1) };
    LogDir::open(&disk.any(), Path::new(path), &owner).expect("a dir")
}

/// Checks and writes the list of siblings, as a broker start does.
fn start(dirs: &[&LogDir], has_metadata: bool) -> Result<(), SiblingsError> {
    check_siblings(dirs, has_metadata, &[])?;
    record_siblings(dirs, Path::new("/a"), None)
}

#[test]
fn startup_is_refused_if_the_metadata_log_has_gone_missing() {
    let disk = MemDisk::new();
    let a = open_at(&disk, "/a", 1);
    check_siblings(&[&a], false, &[]).expect("a first start, which ended before it had one");
    start(&[&a], false).expect("a first start");
    start(&[&a], true).expect("a second one");
    let missing = start(&[&a], false).expect_err("it is missing").to_string();
    assert!(missing.contains("last in /a") && missing.contains("metadata.log.dir"), "{missing}");
}

#[test]
fn a_start_without_one_of_the_dirs_is_refused_until_its_loss_is_accepted() {
    let disk = MemDisk::new();
    let a = open_at(&disk, "/a", 1);
    let b = open_at(&disk, "/b", 2);
    start(&[&a, &b], false).expect("a first start");
    start(&[&b, &a], true).expect("in another order");
    let c = open_at(&disk, "/c", 3);
    start(&[&a, &b, &c], true).expect("one more");
    let missing = start(&[&a, &c], true).expect_err("one is missing").to_string();
    assert!(missing.contains("/b") && missing.contains("log.dirs.lost"), "{missing}");
    // An empty disk mounted in its place does not count as the missing dir.
    let fresh = open_at(&disk, "/new", 4);
    assert!(start(&[&a, &fresh, &c], true).is_err());
    let lost = [DirectoryId::from_random(2).to_string()];
    check_siblings(&[&a], true, &lost).expect_err("another one is missing too");
    check_siblings(&[&a, &b, &c], true, &lost).expect_err("it is not lost");
    check_siblings(&[&a, &c], true, &lost).expect("its loss is accepted");
    start(&[&a, &c], true).expect("its loss was accepted");
    start(&[&a, &b, &c], true).expect("it came back");
}

fn process(id: u128) -> Uuid {
    Process::new_id(Uuid::from_u128(id))
}

/// Returns the state of a dir at the next start, if `registered` was the last registered process.
fn freshness_of(dir: &LogDir, registered: u128) -> Freshness {
    dir.freshness(Some(process(registered))).expect("the disk works")
}

/// Simulates the start of process `id` on the dir. `registered` is the last process that registered
/// before it.
fn used_by(dir: &LogDir, id: u128, registered: u128) {
    let process = Process { id: process(id), registered: Some(process(registered)) };
    let freshness = freshness_of(dir, registered);
    dir.record_process(process, freshness).expect("the disk works");
    record_siblings(&[dir], Path::new("/a"), None).expect("the disk works");
}

#[test]
fn a_dir_that_was_restored_from_an_older_copy_is_recognised_until_the_loss_was_reported() {
    let disk = MemDisk::new();
    let dir = open_at(&disk, "/a", 1);
    assert_eq!(freshness_of(&dir, 1), Freshness::Blank, "it is new");
    used_by(&dir, 2, 1);
    assert_eq!(freshness_of(&dir, 2), Freshness::Blank, "the controller does not know yet");
    let reported = Process { id: process(2), registered: None };
    dir.record_process(reported, Freshness::Current).expect("the disk works");
    assert_eq!(freshness_of(&dir, 2), Freshness::Current);
    used_by(&dir, 3, 2);
    assert_eq!(freshness_of(&dir, 3), Freshness::Current);
    assert_eq!(
        freshness_of(&dir, 2),
        Freshness::Current,
        "process 3 ended before it had registered"
    );
    assert_eq!(freshness_of(&dir, 4), Freshness::Outdated, "process 4 has never used this copy");
    used_by(&dir, 5, 4);
    assert_eq!(freshness_of(&dir, 5), Freshness::Outdated, "the controller does not know yet");
    disk.remove_file(Path::new("/a/sapwood-last-process")).expect("it exists");
    assert_eq!(freshness_of(&dir, 5), Freshness::Outdated, "process 5 wrote the file");
}

/// Regression test (found by simulation): a broker did not start while one of its disks was full.
#[test]
fn a_process_is_recorded_on_a_full_disk() {
    let disk = MemDisk::new();
    let dir = open_at(&disk, "/a", 1);
    used_by(&dir, 1, 0);
    dir.record_process(Process { id: process(1), registered: None }, Freshness::Current)
        .expect("ok");
    disk.set_capacity(Some(disk.bytes()));
    used_by(&dir, 2, 1);
    disk.crash(0);
    assert_eq!(freshness_of(&dir, 2), Freshness::Current);
}

#[test]
fn a_dir_last_used_by_kafka_is_current() {
    let disk = MemDisk::new();
    let dir = open_at(&disk, "/a", 1);
    used_by(&dir, 1, 0);
    dir.record_process(Process { id: process(1), registered: None }, Freshness::Current)
        .expect("ok");
    let of_kafka = Uuid::new_v4();
    assert_eq!(dir.freshness(Some(of_kafka)).expect("the disk works"), Freshness::Current);
    disk.remove_file(Path::new("/a/sapwood-last-process")).expect("it exists");
    assert_eq!(dir.freshness(Some(of_kafka)).expect("the disk works"), Freshness::Current);
}

#[test]
fn a_dir_is_behind_its_sibling_only_if_it_was_restored() {
    let disk = MemDisk::new();
    let a = open_at(&disk, "/a", 1);
    let b = open_at(&disk, "/b", 2);
    let of_b = |by: &LogDir| by.generations().expect("the disk works").of(&b);
    let known = b.next_generation(Generations::default()).expect("the disk works");
    let snapshot = disk.copy(Path::new("/b"));
    let known = b.next_generation(known).expect("the disk works");
    disk.inject(Fault::Write, 1);
    b.next_generation(known.clone()).expect_err("the write fails");
    a.next_generation(known).expect("the disk works");
    assert_eq!((of_b(&b), of_b(&a)), (2, 2));
    disk.restore(Path::new("/b"), snapshot.as_ref());
    assert_eq!((of_b(&b), of_b(&a)), (1, 2));
}

#[test]
fn an_older_copy_is_recognized_even_if_another_dir_was_abandoned() {
    let disk = MemDisk::new();
    let dir = open_at(&disk, "/a", 1);
    used_by(&dir, 2, 1);
    disk.remove_file(&dir.path().join(SIBLINGS_FILE_NAME)).expect("it exists");
    assert_eq!(freshness_of(&dir, 2), Freshness::Blank);
    assert_eq!(freshness_of(&dir, 3), Freshness::Outdated);
}
