//! The router: assigns each linked partition that this broker leads to the copier for its leader at
//! the source.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use client::cluster::{ClusterView, TopicSelection};
use engine::metadata::LinkedTopic;
use protocol::ids::{NodeId, TopicName};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::LinkManager;
use super::copier::{Assigned, Assignment, Copier};
use super::sources::LinkSource;
use crate::logs::hosted::HostedPartition;

/// The interval at which the assignments are recomputed.
const INTERVAL: Duration = Duration::from_millis(200);

/// The maximum age of the source's metadata.
const METADATA_AGE_MAX: Duration = Duration::from_secs(10);

/// The maximum age of the source's metadata while a partition cannot be assigned.
const METADATA_AGE_UNASSIGNED: Duration = Duration::from_secs(1);

/// A linked partition that this broker leads, with the state of its topic.
type LedPartition = (Arc<HostedPartition>, LinkedTopic);

/// Runs until it is aborted, or until a copier panics.
pub(super) async fn run(manager: Arc<LinkManager>, source: Arc<LinkSource>) {
    let is_stale = Arc::new(AtomicBool::new(true));
    let mut copiers: BTreeMap<NodeId, watch::Sender<Assignment>> = BTreeMap::new();
    let mut tasks = JoinSet::new();
    let mut refreshed_at = Instant::now();
    let mut age_max = METADATA_AGE_MAX;
    while tasks.try_join_next().is_none_or(|ended| ended.is_ok()) {
        let led = led(&manager, &source);
        if led.is_empty() {
            source.set_problems("records", Vec::new());
        } else if is_stale.swap(false, Ordering::Relaxed) || refreshed_at.elapsed() >= age_max {
            let problem = refresh(&source, &led).await.err();
            source.set_problems("records", problem.into_iter().collect());
            refreshed_at = Instant::now();
        }
        let assignments = assign(&manager, &source, &led);
        let is_complete = assignments.values().map(Vec::len).sum::<usize>() == led.len();
        age_max = if is_complete { METADATA_AGE_MAX } else { METADATA_AGE_UNASSIGNED };
        // A copier ends when its sender is dropped.
        copiers.retain(|leader, _| assignments.contains_key(leader));
        for (leader, partitions) in assignments {
            let copier = copiers.entry(leader).or_insert_with(|| {
                let (sender, assignment) = watch::channel(Assignment::default());
                tasks.spawn(Copier::new(&manager, &source, leader, &is_stale).run(assignment));
                sender
            });
            copier.send_replace(Arc::new(partitions));
        }
        sleep(INTERVAL).await;
    }
}

/// Returns the partitions that this broker has to copy.
fn led(manager: &LinkManager, source: &LinkSource) -> Vec<LedPartition> {
    let image = manager.node.image();
    let registry = manager.partitions.registry.topics();
    let mut led = Vec::new();
    for (id, linked) in image.links().topics_of(&source.spec.name) {
        let (Some(topic), Some(hosted)) = (image.topics().by_id(id), registry.by_id(id)) else {
            continue;
        };
        if linked.state.is_copy() && linked.stopped.is_none() {
            let led_here = topic.numbered().filter(|(_, one)| one.leader == Some(manager.node.id));
            let led_here = led_here.filter_map(|(index, _)| hosted.partition(index));
            led.extend(led_here.map(|hosted| (Arc::clone(hosted), linked.clone())));
        }
    }
    let keys: BTreeSet<_> = led.iter().map(|(hosted, _)| hosted.key()).collect();
    source.progress.lock().retain(|key, _| keys.contains(key));
    led
}

async fn refresh(source: &LinkSource, led: &[LedPartition]) -> Result<(), String> {
    let mut names: Vec<TopicName> = led.iter().map(|(hosted, _)| hosted.id.topic.clone()).collect();
    names.dedup();
    let refreshed = source.cluster.refresh(TopicSelection::Topics(names)).await;
    refreshed.map(drop).map_err(|error| format!("cannot read the source's metadata: {error}"))
}

/// Groups the partitions by their leader at the source, and records why the others have none.
fn assign(
    manager: &LinkManager,
    source: &LinkSource,
    led: &[LedPartition],
) -> BTreeMap<NodeId, Vec<Assigned>> {
    let view = source.cluster.view();
    let identity = manager.check_source(source, &view);
    let mut assignments: BTreeMap<NodeId, Vec<Assigned>> = BTreeMap::new();
    for (hosted, linked) in led {
        match identity.clone().and_then(|()| route(hosted, linked, &view)) {
            Ok((leader, assigned)) => assignments.entry(leader).or_default().push(assigned),
            Err(problem) => {
                source.progress.lock().entry(hosted.key()).or_default().problem = Some(problem)
            }
        }
    }
    assignments
}

fn route(
    hosted: &Arc<HostedPartition>,
    linked: &LinkedTopic,
    view: &ClusterView,
) -> Result<(NodeId, Assigned), String> {
    let missing = "the source does not list the partition, or the link's user may not describe it";
    let topic = view.topics.get(&hosted.id.topic).ok_or(missing)?;
    if linked.is_recreated_as(topic.id) {
        return Err("the topic has a different id at the source".into());
    }
    let partition = topic.partition(hosted.id.partition).ok_or(missing)?;
    let leader = partition.leader.ok_or("the partition has no leader at the source")?;
    let assigned = Assigned {
        hosted: Arc::clone(hosted),
        source_id: linked.source_id,
        source_epoch: partition.leader_epoch,
    };
    Ok((leader, assigned))
}
