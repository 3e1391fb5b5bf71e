//! Tests of `RaftHost`. They run the real Raft implementation on an in-memory disk that loses
//! unsynced data in a crash.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use engine::controller::{self, CreateTopics, DeleteTopics, Heartbeat, TopicRef};
use protocol::ErrorCode;
use protocol::ids::NodeId;
use storage::disk::{Disk, Fault, MemDisk, read_file};

use super::journal::{Journal, JournalOptions};
use super::test_support::*;
use super::types::Member;
use super::*;

#[tokio::test(start_paused = true)]
async fn an_acknowledged_topic_is_in_the_image_and_survives_a_power_cut() {
    let disk = MemDisk::new();
    let host = start(&disk).await;
    assert_eq!(host.leader(), Some(ME));
    let cluster_id = host.image().cluster_id().map(str::to_owned);
    let epoch = register(&host).await;
    let created = host.submit(create("logs")).await.expect("a reply");
    let created = created[0].clone().expect("the topic is new");
    assert_eq!(host.image().topic("logs").map(|topic| topic.id), Some(created.id));

    disk.crash(7);
    let host = start(&disk).await;
    let image = host.image();
    assert_eq!(image.cluster_id().map(str::to_owned), cluster_id);
    assert_eq!(image.topic("logs").map(|topic| topic.id), Some(created.id));
    assert_eq!(image.brokers().last_epoch(), epoch);
    assert_eq!(register(&host).await, epoch + 1);
}

/// Regression test: the count came before the image. A node that waited for the count then found
/// an older image, or an empty one while it started.
#[tokio::test(start_paused = true)]
#[expect(clippy::disallowed_methods, reason = "only a real thread can see the state in between")]
async fn another_thread_finds_each_applied_entry_in_the_image() {
    const TOPICS: u64 = 200;
    let host = start(&MemDisk::new()).await;
    register(&host).await;
    let before = host.applied();
    let observed = Arc::clone(&host);
    let observer = std::thread::spawn(move || {
        loop {
            // Each of these entries creates one topic.
            let entries = observed.applied() - before;
            let topics = observed.peek_image().topics().len() as u64;
            if topics < entries || topics == TOPICS {
                return topics;
            }
        }
    });
    for number in 0..TOPICS {
        host.submit(create(&format!("t{number}"))).await.expect("a reply");
    }
    assert_eq!(observer.join().expect("it ends"), TOPICS, "the image was behind the count");
}

#[tokio::test(start_paused = true)]
async fn concurrent_requests_are_all_answered_and_share_entries() {
    let disk = MemDisk::new();
    let host = start(&disk).await;
    register(&host).await;
    let before = host.quorum().high_watermark;
    let names: Vec<String> = (0..100).map(|n| format!("t{n}")).collect();
    let requests = names.iter().map(|name| host.submit(create(name)));
    for reply in futures::future::join_all(requests).await {
        reply.expect("a reply")[0].clone().expect("the topic is new");
    }
    assert_eq!(host.image().topics().len(), 100);
    let mut quorum = host.quorum.clone();
    let settled = quorum.wait_for(|quorum| quorum.high_watermark > before).await;
    let entries = settled.expect("the host runs").high_watermark.get() - before.get();
    assert!(entries < 50, "100 requests made {entries} entries");
}

#[tokio::test(start_paused = true)]
async fn a_clean_restart_loses_nothing_and_begins_a_later_term() {
    let disk = MemDisk::new();
    let host = start(&disk).await;
    register(&host).await;
    host.submit(create("logs")).await.expect("a reply")[0].clone().expect("new");
    let first = host.quorum().epoch;
    host.shutdown().await;
    assert_eq!(host.submit(create("late")).await, Err(SubmitError::Stopped));
    let host = start(&disk).await;
    assert!(host.quorum().epoch > first);
    assert!(host.image().topic("logs").is_some() && host.image().topic("late").is_none());
}

#[tokio::test(start_paused = true)]
async fn snapshots_replace_the_log_and_restore_everything_at_the_next_start() {
    let disk = MemDisk::new();
    make_log_dir(&disk);
    let small = RaftOptions { snapshot_bytes: 2_000, segment_bytes: 4_000, ..options() };
    let host = RaftHost::start(disk.any(), small.clone(), deps()).await.expect("opens");
    register(&host).await;
    for n in 0..100 {
        host.submit(create(&format!("t{n}"))).await.expect("a reply")[0].clone().expect("new");
    }
    host.shutdown().await;
    let names =
        disk.list(&Path::new("/log").join(METADATA_DIR_NAME)).expect("the directory exists");
    assert!(names.iter().any(|entry| entry.name.ends_with(".checkpoint")), "{names:?}");
    let image = host.image();
    disk.crash(3);
    let host = RaftHost::start(disk.any(), small, deps()).await.expect("opens");
    assert_eq!(*host.image(), *image);
}

#[tokio::test(start_paused = true)]
async fn a_failed_sync_stops_the_host_and_nothing_is_acknowledged() {
    let disk = MemDisk::new();
    let host = start(&disk).await;
    register(&host).await;
    disk.inject(Fault::Sync, 1);
    assert_eq!(host.submit(create("logs")).await, Err(SubmitError::Stopped));
    assert!(host.stopped().await.is_err());
}

#[tokio::test(start_paused = true)]
async fn on_a_full_disk_topics_can_be_deleted_but_not_created() {
    let disk = MemDisk::new();
    let host = start(&disk).await;
    register(&host).await;
    host.submit(create("logs")).await.expect("a reply")[0].clone().expect("new");
    disk.set_capacity(Some(0));
    let mut refused = None;
    for n in 0..20_000 {
        let mut big = topic(&format!("t{n}"));
        big.partitions = 1_000;
        let request = CreateTopics { topics: vec![big], validate_only: false };
        match host.submit(request).await {
            Ok(_) => {}
            Err(error) => {
                refused = Some(error);
                break;
            }
        }
    }
    assert_eq!(refused, Some(SubmitError::NoSpace));
    assert!(SubmitError::NoSpace.code().is_retriable());
    let request = DeleteTopics { topics: vec![TopicRef::Name("logs".into())] };
    let deleted = host.submit(request).await.expect("there is space for deletions");
    assert!(deleted[0].is_ok());
    disk.set_capacity(None);
    host.submit(create("more")).await.expect("there is space")[0].clone().expect("new");
}

#[tokio::test(start_paused = true)]
async fn a_log_of_another_cluster_or_another_node_is_rejected() {
    let disk = MemDisk::new();
    start(&disk).await.shutdown().await;
    let other = RaftOptions { cluster_id: Some("another".into()), ..options() };
    let refused = RaftHost::start(disk.any(), other, deps()).await;
    assert!(matches!(refused, Err(StartError::OtherCluster { .. })), "{refused:?}");
    let other = RaftOptions::alone("/log", directory(1), NodeId(2));
    let refused = RaftHost::start(disk.any(), other, deps()).await;
    assert!(matches!(refused, Err(StartError::OtherVoter { .. })), "{refused:?}");
    // The same node.id, but another directory: a node that has lost its log is a new member.
    let other = RaftOptions::alone("/log", directory(2), ME);
    let refused = RaftHost::start(disk.any(), other, deps()).await.expect_err("another voter");
    assert!(refused.to_string().contains("Restore the original meta.properties"), "{refused}");
}

#[tokio::test(start_paused = true)]
async fn a_log_whose_snapshot_is_missing_is_rejected() {
    let disk = MemDisk::new();
    make_log_dir(&disk);
    let small = RaftOptions { snapshot_bytes: 2_000, segment_bytes: 4_000, ..options() };
    let host = RaftHost::start(disk.any(), small.clone(), deps()).await.expect("opens");
    register(&host).await;
    for n in 0..100 {
        host.submit(create(&format!("t{n}"))).await.expect("a reply")[0].clone().expect("new");
    }
    host.shutdown().await;
    let dir = Path::new("/log").join(METADATA_DIR_NAME);
    for entry in disk.list(&dir).expect("the directory exists") {
        if entry.name.ends_with(".checkpoint") {
            disk.remove_file(&dir.join(entry.name)).expect("the file exists");
        }
    }
    let refused = RaftHost::start(disk.any(), small, deps()).await.expect_err("topics are missing");
    assert!(refused.to_string().contains("no snapshot covers earlier ones"), "{refused}");
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_without_its_journal_is_rejected_and_no_new_journal_is_created() {
    let disk = MemDisk::new();
    make_log_dir(&disk);
    let small = RaftOptions { snapshot_bytes: 1, ..options() };
    let host = RaftHost::start(disk.any(), small, deps()).await.expect("opens");
    register(&host).await;
    host.shutdown().await;
    let dir = Path::new("/log").join(METADATA_DIR_NAME);
    let journal = dir.join("00000000000000000000.journal");
    disk.remove_file(&journal).expect("the file exists");
    let refused = RaftHost::start(disk.any(), options(), deps()).await.expect_err("no vote");
    assert!(refused.to_string().contains("has a snapshot but no journal"), "{refused}");
    assert!(disk.info(&journal).is_err());

    // Replace the missing journal with an empty one.
    drop(Journal::open(disk.any(), &dir, JournalOptions::default()).expect("it is new"));
    let refused = RaftHost::start(disk.any(), options(), deps()).await.expect_err("no vote");
    assert!(refused.to_string().contains("older than its snapshot"), "{refused}");
}

#[tokio::test(start_paused = true)]
async fn without_space_for_a_snapshot_the_log_continues() {
    let disk = MemDisk::new();
    make_log_dir(&disk);
    let small = RaftOptions { snapshot_bytes: 2_000, ..options() };
    let host = RaftHost::start(disk.any(), small, deps()).await.expect("opens");
    register(&host).await;
    let dir = Path::new("/log").join(METADATA_DIR_NAME);
    for (capacity, has_snapshot) in [(Some(0), false), (None, true)] {
        disk.set_capacity(capacity);
        for n in 0..50 {
            let name = format!("t{n}-{has_snapshot}");
            host.submit(create(&name)).await.expect("a reply")[0].clone().expect("new");
        }
        let names = disk.list(&dir).expect("the directory exists");
        let found = names.iter().any(|entry| entry.name.contains(".checkpoint"));
        assert_eq!(found, has_snapshot, "{names:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn requests_are_answered_in_time_while_the_disk_hangs() {
    let disk = MemDisk::new();
    make_log_dir(&disk);
    let delay = Arc::new(AtomicU64::new(1));
    let deps = deps_with(Arc::clone(&delay));
    let host = RaftHost::start(disk.any(), options(), deps).await.expect("opens");
    let epoch = register(&host).await;
    delay.store(3_600_000, Ordering::Relaxed);
    let begun = tokio::time::Instant::now();
    let creation = host.submit_within(create("logs"), Duration::from_secs(5));
    assert_eq!(creation.await, Err(SubmitError::TimedOut));
    let heartbeat = Heartbeat {
        id: ME,
        epoch,
        caught_up: true,
        want_fence: false,
        is_stopping: false,
        want_shut_down: false,
        read_only: false,
    };
    let response = host.submit(heartbeat).await.expect("a reply").expect("it is registered");
    assert!(!response.fenced);
    assert_eq!(begun.elapsed().as_secs(), 5, "a heartbeat does not wait for the disk");
    host.shutdown().await;
    assert!(begun.elapsed() < Duration::from_secs(60), "a stop does not wait for long either");
}

#[tokio::test(start_paused = true)]
async fn a_start_waits_a_minute_for_the_disk_to_store_a_vote() {
    let disk = MemDisk::new();
    make_log_dir(&disk);
    let refused =
        RaftHost::start(disk.any(), options(), deps_with(Arc::new(AtomicU64::new(40_000))));
    let refused = refused.await.expect_err("the disk hangs");
    assert!(refused.to_string().contains("the disk did not store a vote within 60s"), "{refused}");
}

/// A controller without a quorum cannot know whether the other controllers have changed the
/// metadata in the meantime.
#[tokio::test(start_paused = true)]
async fn a_controller_without_a_quorum_does_not_answer_from_stale_metadata() {
    let disk = MemDisk::new();
    make_log_dir(&disk);
    let scenario = async {
        let (host, controller) = start::open(disk.any(), &options(), deps()).await.expect("opens");
        let raft = controller.components.raft.clone();
        let requests = async {
            let mut quorum = host.quorum.clone();
            drop(quorum.wait_for(|quorum| quorum.leader == Some(ME)).await.expect("it runs"));
            register(&host).await;
            host.submit(create("logs")).await.expect("a reply")[0].clone().expect("new");
            let again = host.submit(create("logs")).await.expect("it is the only voter");
            assert_eq!(again[0].clone().expect_err("exists").code, ErrorCode::TopicAlreadyExists);

            let peer = Member { node_id: NodeId(2), endpoints: Vec::new(), features: Vec::new() };
            raft.add_learner(directory(2), peer, false).await.expect("it leads");
            let voters = [directory(1), directory(2)];
            let change = raft.change_membership(voters, true);
            let change = tokio::time::timeout(Duration::from_secs(1), change).await;
            assert!(change.is_err(), "the other one cannot be reached");
            let stale_reply = host.submit(create("logs")).await;
            assert!(stale_reply.is_err(), "{stale_reply:?}");
            host.shutdown().await;
        };
        futures::future::join(controller.run(), requests).await;
    };
    runtime::seeded(1, scenario).await;
}

#[tokio::test(start_paused = true)]
async fn a_log_with_an_unsupported_feature_level_is_rejected() {
    let disk = MemDisk::new();
    let mut newer = controller::Options { local: Some(ME), ..controller::Options::default() };
    newer.features[0].levels = 30..=34;
    make_log_dir(&disk);
    let newer_deps = Deps { controller: Arc::new(newer), ..deps() };
    let small = RaftOptions { snapshot_bytes: 1, ..options() };
    let host = RaftHost::start(disk.any(), small, newer_deps).await.expect("a newer release");
    register(&host).await;
    host.shutdown().await;
    let refused = RaftHost::start(disk.any(), options(), deps()).await.expect_err("too old");
    assert!(refused.to_string().contains("metadata.version at level 34"), "{refused}");
}

#[tokio::test(start_paused = true)]
async fn a_log_that_has_lost_confirmed_entries_is_rejected() {
    let disk = MemDisk::new();
    let host = start(&disk).await;
    register(&host).await;
    host.submit(create("logs")).await.expect("a reply")[0].clone().expect("new");
    host.shutdown().await;
    let path = Path::new("/log").join(METADATA_DIR_NAME).join("00000000000000000000.journal");
    disk.corrupt(&path, 200).expect("the file exists");
    let refused = RaftHost::start(disk.any(), options(), deps()).await;
    assert!(matches!(refused, Err(StartError::Unreadable(_))), "{refused:?}");
}

#[tokio::test(start_paused = true)]
async fn an_error_of_the_controller_is_a_reply_and_not_an_error_of_the_host() {
    let disk = MemDisk::new();
    let host = start(&disk).await;
    register(&host).await;
    let mut three = topic("logs");
    three.replication_factor = 3;
    let request = CreateTopics { topics: vec![three], validate_only: false };
    let reply = host.submit(request).await.expect("a reply");
    let refusal = reply[0].clone().expect_err("one broker cannot host three replicas");
    assert_eq!(refusal.code, ErrorCode::InvalidReplicationFactor);
}

/// Creates topics one after the other until the power fails, and returns the acknowledged ones.
async fn create_until_power_fails(host: &RaftHost, from: usize) -> Vec<String> {
    let mut acknowledged = Vec::new();
    for n in from..from + 60 {
        let name = format!("t{n}");
        match host.submit(create(&name)).await {
            Ok(reply) if reply[0].is_ok() => acknowledged.push(name),
            Ok(refused) => panic!("refused: {refused:?}"),
            Err(SubmitError::Stopped) => break,
            Err(error) => panic!("{error}"),
        }
    }
    acknowledged
}

/// Cuts the power at about twenty points: while entries, segments and snapshots are written, during
/// purges, and during startup.
#[tokio::test(start_paused = true)]
async fn after_a_power_cut_no_acknowledged_topic_is_missing_or_duplicated() {
    let small = RaftOptions { snapshot_bytes: 1_500, segment_bytes: 2_500, ..options() };
    let step = if tries_all_cases() { 19 } else { 5 * 19 };
    for (cut, seed) in (1..400).step_by(step).zip(1..) {
        let disk = MemDisk::new();
        make_log_dir(&disk);
        let host = RaftHost::start(disk.any(), small.clone(), deps()).await.expect("opens");
        register(&host).await;
        disk.cut_power_after(cut);
        let mut acknowledged = create_until_power_fails(&host, 0).await;
        host.shutdown().await;
        disk.crash(seed);

        // The power fails again during the start, at a different point each time.
        disk.cut_power_after(seed % 12);
        if let Ok(host) = RaftHost::start(disk.any(), small.clone(), deps()).await {
            host.shutdown().await;
        }
        disk.crash(seed + 1_000);

        let host = RaftHost::start(disk.any(), small.clone(), deps()).await;
        let host = host.unwrap_or_else(|error| panic!("after a cut at {cut}: {error}"));
        register(&host).await;
        for name in &acknowledged {
            assert!(host.image().topic(name).is_some(), "{name} is missing after a cut at {cut}");
        }
        let topic_count = host.image().topics().len();
        assert!(
            topic_count <= acknowledged.len() + 1,
            "only the request in flight may exist without an acknowledgement"
        );

        acknowledged.extend(create_until_power_fails(&host, 100).await);
        host.shutdown().await;
        disk.crash(seed + 2_000);
        let host = RaftHost::start(disk.any(), small.clone(), deps()).await.expect("opens");
        assert!(acknowledged.iter().all(|name| host.image().topic(name).is_some()));
    }
}

#[tokio::test(start_paused = true)]
async fn an_entry_is_not_acknowledged_before_it_is_synced() {
    let disk = MemDisk::new();
    let host = start(&disk).await;
    register(&host).await;
    // The write of the entry succeeds, then the power fails before the sync.
    disk.cut_power_after(1);
    assert_eq!(host.submit(create("logs")).await, Err(SubmitError::Stopped));
    assert!(host.image().topic("logs").is_none());
}

/// Returns all files of the metadata log after a run with concurrent requests.
async fn files_after_a_run() -> Vec<(String, Vec<u8>)> {
    let disk = MemDisk::new();
    make_log_dir(&disk);
    let small = RaftOptions { snapshot_bytes: 1_500, segment_bytes: 2_500, ..options() };
    let host = RaftHost::start(disk.any(), small, deps()).await.expect("opens");
    register(&host).await;
    for round in 0..5 {
        let names: Vec<String> = (0..20).map(|n| format!("t{round}-{n}")).collect();
        futures::future::join_all(names.iter().map(|name| host.submit(create(name)))).await;
    }
    host.shutdown().await;
    let dir = Path::new("/log").join(METADATA_DIR_NAME);
    let names = disk.list(&dir).expect("the directory exists").into_iter().map(|entry| entry.name);
    let read = |name: String| {
        let bytes = read_file(&disk.any(), &dir.join(&name)).expect("the file exists");
        (name, bytes)
    };
    names.map(read).collect()
}

#[test]
fn the_same_seed_writes_the_same_files_to_the_byte() {
    let scenario = || {
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime = builder.enable_time().start_paused(true).build().expect("a runtime");
        runtime.block_on(files_after_a_run())
    };
    assert_eq!(scenario(), scenario());
}
