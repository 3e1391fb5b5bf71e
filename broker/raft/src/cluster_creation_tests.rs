//! Tests of three controllers that create a cluster with adopted metadata, on one thread and in
//! virtual time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::metadata::{ClusterRecord, Image, ProducerIdsRecord};
use platform::Random;
use protocol::ids::{LeaderEpoch, NodeId, Offset, ProducerId};
use storage::disk::MemDisk;
use tokio::task::{JoinHandle, LocalSet, spawn_local};
use tokio::time::{sleep, timeout};

use super::quorum_tests::{MEMBERS, Quorum, endpoints};
use super::test_support::{directory, make_log_dir};
use super::*;

/// The controller with the longest copy of Kafka's log. It has neither the lowest nor the highest
/// id.
const CREATOR: i32 = 2;

/// Returns a controller's copy of Kafka's metadata. The image shows where the copy ends.
fn adopted(id: i32) -> Adopted {
    let offset = if id == CREATOR { 100 } else { 90 + i64::from(id) };
    let image = Image::default().apply(&[
        ClusterRecord { cluster_id: "kafkas".into() }.into(),
        ProducerIdsRecord { next: ProducerId(offset) }.into(),
    ]);
    let end = LogEnd { epoch: LeaderEpoch(7), offset: Offset(offset) };
    Adopted { end, voters: MEMBERS.map(NodeId).to_vec(), image }
}

/// Starts a controller, and returns the task that joins the cluster. Returns `None` if the log
/// cannot be opened.
async fn start(quorum: &mut Quorum, id: i32) -> Option<JoinHandle<Result<(), StartError>>> {
    let options = RaftOptions {
        initial_voters: BTreeMap::new(),
        adopted: Some(Arc::new(adopted(id))),
        endpoints: endpoints(id),
        controllers: MEMBERS.iter().map(|id| endpoints(*id).into()).collect(),
        ..RaftOptions::alone("/log", directory(id as u128), NodeId(id))
    };
    let host = quorum.connect(options).await.ok()?;
    let named = |id| ConfiguredController { id: Some(NodeId(id)), endpoints: endpoints(id).into() };
    let controllers = MEMBERS.map(named).into();
    let options = JoinOptions { controllers, may_bootstrap: true, role: QuorumRole::Voter };
    Some(spawn_local(async move {
        host.join_quorum(&options, Box::pin(async { None })).await?;
        host.join_cluster(Some("kafkas".into()), Vec::new(), &Random::seeded(1)).await
    }))
}

/// Creates a cluster, and cuts the victim's power after this many changes to its disk. Returns
/// false if it made fewer changes.
async fn create_with_a_power_cut(victim: i32, cut: u64) -> bool {
    let mut quorum = Quorum::new(cut);
    quorum.disks = MEMBERS.map(|id| (id, MemDisk::new())).into();
    quorum.disks.values().for_each(make_log_dir);
    let mut joining = Vec::new();
    for id in MEMBERS.into_iter().filter(|id| *id != victim) {
        joining.push(start(&mut quorum, id).await.expect("the log opens"));
    }
    quorum.disks[&victim].cut_power_after(cut);
    let first_start = start(&mut quorum, victim).await;
    sleep(Duration::from_secs(4)).await;
    let was_cut = !quorum.disks[&victim].is_powered();
    match first_start {
        Some(task) => {
            task.abort();
            quorum.kill(victim).await;
        }
        None => quorum.disks[&victim].crash(cut),
    }
    joining.push(start(&mut quorum, victim).await.expect("the log opens after the power cut"));
    let case = format!("node {victim}, cut at {cut}");
    for task in joining {
        let joined = timeout(Duration::from_secs(120), task).await;
        assert!(matches!(joined, Ok(Ok(Ok(())))), "{case}: {joined:?}");
    }
    for host in quorum.hosts() {
        assert_eq!(*host.image(), adopted(CREATOR).image, "{case}");
    }
    for id in MEMBERS {
        quorum.kill(id).await;
    }
    was_cut
}

#[tokio::test(start_paused = true)]
#[ignore = "slow: creates a cluster for every change to a disk"]
async fn the_longest_copy_creates_the_cluster_despite_a_power_cut_at_any_step() {
    for victim in [CREATOR, 3] {
        let mut cut = 0;
        while LocalSet::new().run_until(create_with_a_power_cut(victim, cut)).await {
            cut += 1;
        }
        assert!(cut > 10, "node {victim} has made only {cut} changes");
    }
}
