//! The health checks of a cluster.

use client::admin::{Admin, LogDir, Quorum};
use client::cluster::{Topic, TopicSelection};
use client::error::Error;
use client::health::{Condition, Replicas};
use futures::future::{join, join_all};
use protocol::ids::NodeId;
use protocol::replication::required_in_sync;

use super::snapshot::{self, ClusterSnapshot};
use super::{probes, stores};
use crate::commands::placement;
use crate::commands::topic::facts::TopicConfigs;
use crate::output::{shortened, size};

/// A file system is nearly full if its free space is below both 1/20 of its size and `FREE_ENOUGH`
/// bytes.
const FREE_FRACTION_MIN: i64 = 20;
/// A file system with this many free bytes never counts as nearly full: 5% of a large disk lasts
/// for days.
const FREE_ENOUGH: i64 = 10 << 30;

/// The result of a check.
#[derive(Debug)]
pub(crate) struct Check {
    /// The subject of the check.
    pub(crate) name: &'static str,
    /// The problems, one phrase each.
    pub(crate) problems: Vec<String>,
}

impl Check {
    pub(crate) fn is_ok(&self) -> bool {
        self.problems.is_empty()
    }
}

/// Runs all checks, in the order from causes to symptoms.
pub(crate) async fn all(admin: &Admin, snapshot: &ClusterSnapshot) -> Result<Vec<Check>, Error> {
    let mut checks = of_nodes(snapshot);
    checks.push(disks(admin, snapshot).await);
    checks.extend(of_partitions(admin, snapshot).await?);
    checks.extend(of_requests(admin, snapshot).await);
    checks.extend(of_stores(admin, snapshot).await);
    Ok(checks)
}

/// Checks that the records which only an object store has can be read. A cluster without a store
/// has no such check.
async fn of_stores(admin: &Admin, snapshot: &ClusterSnapshot) -> Option<Check> {
    let stores = stores::describe(admin, snapshot).await;
    stores.iter().find(|store| store.state.is_some())?;
    let mut problems = Vec::new();
    for store in
        stores.iter().filter(|store| store.state.as_ref().is_some_and(|state| state.is_absent))
    {
        problems.push(format!(
            "broker {} has no remote.store.url, but its old records are in a store",
            store.broker
        ));
    }
    problems.extend(stores::lost_records(admin, &stores).await.iter().map(ToString::to_string));
    Some(Check { name: "old records can be read", problems: shortened(problems) })
}

/// Checks that leaders and coordinators serve requests, which the metadata does not show.
pub(crate) async fn of_requests(admin: &Admin, snapshot: &ClusterSnapshot) -> Vec<Check> {
    let both = join(probes::leaders(admin, snapshot), probes::coordinators(admin, snapshot));
    let (leaders, mut coordinators) = Box::pin(both).await;
    let leaders = leaders.unwrap_or_else(|error| vec![error.to_string()]);
    let is_down = |id| snapshot.is_stale(id);
    coordinators
        .extend(partitions(snapshot, |topic, one| topic.internal && one.is_offline(is_down)));
    vec![
        Check { name: "leaders serve requests", problems: leaders },
        Check { name: "coordinators serve requests", problems: coordinators },
    ]
}

/// Checks the controller and the brokers.
pub(crate) fn of_nodes(snapshot: &ClusterSnapshot) -> Vec<Check> {
    let controller = match &snapshot.controller {
        Ok(Some(_)) => Vec::new(),
        Ok(None) => vec![
            "no majority of the controllers responds: topics cannot change, no leader can be \
             elected, and a partition accepts writes only while all its in-sync replicas run"
                .to_owned(),
        ],
        Err(error) => vec![error.to_string()],
    };
    let unreachable = snapshot.unreachable.values().map(|reason| reason.detail.clone()).collect();
    let fenced = match &snapshot.fenced {
        Ok(fenced) => fenced
            .iter()
            .map(|one| format!("broker {} is registered, but fenced", one.id))
            .collect(),
        Err(error) => vec![error.to_string()],
    };
    let links = snapshot.node_facts().broken_links();
    let links = shortened(links.into_iter().map(|link| link.description).collect());
    vec![
        Check { name: "a controller is active", problems: controller },
        Check { name: "brokers respond", problems: unreachable },
        Check { name: "no broker is fenced", problems: fenced },
        Check { name: "nodes reach each other", problems: links },
    ]
}

/// Checks the leaders and replicas of all partitions.
pub(crate) async fn of_partitions(
    admin: &Admin,
    snapshot: &ClusterSnapshot,
) -> Result<Vec<Check>, Error> {
    let is_down = |id| snapshot.is_stale(id);
    // Only fetch the configurations of under-replicated topics. The others meet any
    // min.insync.replicas.
    let mut under_replicated = Vec::new();
    for topic in snapshot.view.topics.values() {
        let mut all =
            topic.partitions.iter().map(|one| snapshot.reassignments.replicas(topic, one));
        if all.any(|one| one.is_under_replicated(is_down)) {
            under_replicated.push(&topic.name);
        }
    }
    let configs = TopicConfigs::of(admin, under_replicated.into_iter()).await?;
    let leaderless = partitions(snapshot, |_, one| one.is_offline(is_down));
    let behind = partitions(snapshot, |_, one| one.is_under_replicated(is_down));
    let rejecting = partitions(snapshot, |topic, one| {
        let condition = one.condition(|| configs.min_isr(&topic.name), is_down);
        condition.is_some_and(Condition::rejects_writes)
    });
    Ok(vec![
        Check { name: "partitions have a leader", problems: leaderless },
        Check { name: "replicas are in sync", problems: behind },
        Check { name: "acks=all writes are possible", problems: rejecting },
    ])
}

/// Lists the partitions with a problem: the first ones by name, the others as a count. Internal
/// topics come last.
fn partitions(
    snapshot: &ClusterSnapshot,
    is_affected: impl Fn(&Topic, Replicas<'_>) -> bool,
) -> Vec<String> {
    let mut topics: Vec<&Topic> = snapshot.view.topics.values().map(AsRef::as_ref).collect();
    topics.sort_by_key(|topic| topic.internal);
    let mut named = Vec::new();
    for topic in topics {
        let affected = topic
            .partitions
            .iter()
            .filter(|one| is_affected(topic, snapshot.reassignments.replicas(topic, one)));
        named.extend(affected.map(|partition| format!("{}-{}", topic.name, partition.index)));
    }
    shortened(named)
}

/// Checks that this broker can stop without affecting clients, for scripts that restart brokers one
/// at a time.
pub(crate) async fn can_stop(admin: &Admin, id: NodeId) -> Result<Vec<Check>, Error> {
    let view = admin.cluster().refresh(TopicSelection::All).await?;
    let configs = TopicConfigs::of(admin, view.topics.keys()).await?;
    // A broker that has just failed may still be in the ISR.
    let unreachable = snapshot::unreachable(admin, &view).await;
    let responds =
        |other: &NodeId| view.brokers.contains_key(other) && !unreachable.contains_key(other);
    let stays = |other: &&NodeId| **other != id && responds(other);
    let mut alone = Vec::new();
    let mut too_few = Vec::new();
    for topic in view.topics.values() {
        for partition in topic.partitions.iter().filter(|one| one.in_sync.contains(&id)) {
            // Replicas that are being added count here, which can only raise the requirement.
            let required =
                required_in_sync(Some(configs.min_isr(&topic.name)), partition.replicas.len());
            let left = partition.in_sync.iter().filter(stays).count();
            let name = format!("{}-{}", topic.name, partition.index);
            match left {
                0 => alone.push(name),
                _ if left < required => too_few.push(name),
                _ => {}
            }
        }
    }
    // The quorum takes seconds to notice a voter that has stopped.
    let (mut quorum, registered) = tokio::try_join!(admin.quorum(), admin.describe_cluster())?;
    let is_down = |node: NodeId| {
        registered.brokers.iter().any(|broker| broker.id == node) && !responds(&node)
    };
    quorum.leader = quorum.leader.filter(|leader| !is_down(*leader));
    for voter in quorum.voters.iter_mut().filter(|voter| is_down(voter.node)) {
        voter.last_fetch = None;
    }
    let unknown = !view.brokers.contains_key(&id);
    Ok(vec![
        Check {
            name: "the broker is running",
            problems: unknown.then(|| format!("broker {id} is not running")).into_iter().collect(),
        },
        controllers_left(&quorum, id),
        Check { name: "partitions keep a leader without it", problems: shortened(alone) },
        Check { name: "acks=all writes are possible without it", problems: shortened(too_few) },
    ])
}

/// Checks that a majority of the voters remains if node `id` stops. A broker that is not a voter
/// needs it too, to hand over its partitions.
pub(super) fn controllers_left(quorum: &Quorum, id: NodeId) -> Check {
    let left = quorum.voters.iter().filter(|voter| {
        voter.node != id
            && (snapshot::has_fetched_recently(quorum, voter) || quorum.leader == Some(voter.node))
    });
    let left = left.count();
    let voters = quorum.voters.len();
    let problem = (left <= voters / 2)
        .then(|| format!("{left} of {voters} voters would remain, which is not a majority"));
    let problem =
        problem.or_else(|| quorum.leader.is_none().then(|| "there is no active controller".into()));
    Check {
        name: "controllers keep a majority without it",
        problems: problem.into_iter().collect(),
    }
}

/// Checks that every log directory of the responding brokers works and has free space.
async fn disks(admin: &Admin, snapshot: &ClusterSnapshot) -> Check {
    let admin = probes::prober(admin);
    let requests: Vec<_> = snapshot.responding().map(|one| disks_of(&admin, one.id)).collect();
    let problems = join_all(requests).await.concat();
    Check { name: "log directories work and have space", problems }
}

async fn disks_of(admin: &Admin, id: NodeId) -> Vec<String> {
    let (reserve, dirs) = join(placement::reserve(admin, id), admin.log_dirs_on(id)).await;
    let dirs = dirs.unwrap_or_else(|error| vec![(String::new(), Err(error))]);
    let problems = dirs.into_iter().filter_map(|(_, dir)| match dir {
        Ok(dir) => full(&dir, reserve).or_else(|| nearly_full(&dir)).or_else(|| lost(&dir)),
        Err(error) => Some(error.to_string()),
    });
    problems.map(|problem| format!("broker {id}: {problem}")).collect()
}

/// Reports a directory that may refuse records. Once full, it does so up to 25% above its reserve.
pub(crate) fn full(dir: &LogDir, reserve: u64) -> Option<String> {
    let usable = u64::try_from(dir.usable_bytes?).ok()?;
    (usable < reserve.saturating_add(reserve / 4)).then(|| {
        let free = size(usable);
        let reserve = size(reserve);
        let or = if usable == 0 { ", or it has no inodes left (df -i)" } else { "" };
        format!("{} is full: {free} is free, and storage.min.free.bytes is {reserve}{or}", dir.path)
    })
}

fn lost(dir: &LogDir) -> Option<String> {
    let all =
        dir.partitions.iter().filter_map(|partition| Some((&partition.partition, partition.lost?)));
    let ranges = all.map(|(topic_partition, lost)| {
        format!("offsets {} to {} of {topic_partition}", lost.from, lost.up_to)
    });
    let ranges = shortened(ranges.collect()).join(", ");
    (!ranges.is_empty()).then(|| format!("records are missing or damaged within {ranges}"))
}

fn nearly_full(dir: &LogDir) -> Option<String> {
    let usable = dir.usable_bytes?;
    let total = dir.total_bytes?;
    (usable < FREE_ENOUGH && usable < total / FREE_FRACTION_MIN).then(|| {
        let free = u64::try_from(usable).map(size).unwrap_or_default();
        format!("{} has only {free} left", dir.path)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_partitions_are_listed() {
        let named = |count: usize| shortened((0..count).map(|n| format!("t-{n}")).collect());
        assert_eq!(named(2), ["t-0", "t-1"]);
        assert_eq!(named(5), ["t-0", "t-1", "t-2", "and 2 more"]);
    }

    #[test]
    fn a_disk_with_less_than_five_percent_free_is_nearly_full() {
        let dir = |usable| LogDir {
            path: "/data".into(),
            total_bytes: Some(1000),
            usable_bytes: Some(usable),
            ..LogDir::default()
        };
        assert!(nearly_full(&dir(49)).is_some());
        assert!(nearly_full(&dir(50)).is_none());
    }
}
