//! The health checks of a cluster.

use std::collections::BTreeSet;
use std::time::Duration;

use client::admin::{Admin, LogDir, Quorum};
use client::cluster::{Broker, ClusterView, Lane, Partition, Wanted};
use client::error::Error;
use futures::future::join_all;
use protocol::ids::{NodeId, TopicName};
use tokio::time::timeout;

use crate::commands::topic::facts::{TopicConfigs, is_under_replicated};

/// The maximum number of partitions to name. The others are only counted.
const NAMED_MAX: usize = 3;
/// A file system is nearly full if its free space is below both 1/20 of its size and `FREE_ENOUGH` bytes.
const FREE_FRACTION_MIN: i64 = 20;
/// A file system with this many free bytes never counts as nearly full: 5% of a large disk lasts for days.
const FREE_ENOUGH: i64 = 10 << 30;

/// The time after which a silent voter counts as down. Voters fetch several times per second.
const VOTER_SILENT_MS: i64 = 3_000;
/// The time after which a broker that does not respond counts as down. A health check must not hang on such a broker.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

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

/// Runs all checks.
pub(crate) async fn all(admin: &Admin) -> Result<Vec<Check>, Error> {
    let (mut checks, responding) = check_cluster(admin).await?;
    checks.push(disks(admin, &responding).await);
    Ok(checks)
}

/// Runs all checks except the disk check, for callers that examine the disks in more detail.
pub(crate) async fn without_disks(admin: &Admin) -> Result<Vec<Check>, Error> {
    Ok(check_cluster(admin).await?.0)
}

/// Runs all checks except the disk check. Also returns the brokers that respond.
async fn check_cluster(admin: &Admin) -> Result<(Vec<Check>, Vec<NodeId>), Error> {
    let view = admin.cluster().refresh(Wanted::All).await?;
    let small = too_few_in_sync(admin, &view).await?;
    let (controller, (brokers, responding), fenced) =
        tokio::join!(controller(admin), brokers(admin, &view), fenced(admin));
    let checks = vec![
        controller,
        brokers,
        fenced,
        Check {
            name: "partitions have a leader",
            problems: partitions(&view, |partition| partition.leader.is_none()),
        },
        Check { name: "replicas are in sync", problems: partitions(&view, is_under_replicated) },
        Check { name: "acks=all writes are possible", problems: small },
    ];
    Ok((checks, responding))
}

async fn controller(admin: &Admin) -> Check {
    let problem = match admin.active_controller().await {
        Ok(Some(_)) => None,
        Ok(None) => Some(
            "no majority of the controllers responds: existing leaders continue to serve, but \
             topics cannot change and no leader can be elected"
                .to_owned(),
        ),
        Err(error) => Some(error.to_string()),
    };
    Check { name: "a controller is active", problems: problem.into_iter().collect() }
}

/// Checks that each live broker responds at its advertised address. Also returns the brokers that respond.
async fn brokers(admin: &Admin, view: &ClusterView) -> (Check, Vec<NodeId>) {
    let probe = async |(id, broker): (&NodeId, &Broker)| {
        let connecting = admin.cluster().node(*id, Lane::Ordinary);
        match timeout(CONNECT_TIMEOUT, connecting).await {
            Ok(Ok(_)) => Ok(*id),
            Ok(Err(error)) => Err(error.to_string()),
            Err(_) => Err(format!("broker {id} does not respond at {}", broker.address)),
        }
    };
    let (mut responding, mut problems) = (Vec::new(), Vec::new());
    for probed in join_all(view.brokers.iter().map(probe)).await {
        match probed {
            Ok(id) => responding.push(id),
            Err(problem) => problems.push(problem),
        }
    }
    (Check { name: "brokers respond", problems }, responding)
}

async fn fenced(admin: &Admin) -> Check {
    let problems = match admin.describe_cluster().await {
        Ok(cluster) => {
            let fenced = cluster.brokers.iter().filter(|broker| broker.fenced);
            fenced.map(|broker| format!("broker {} is registered, but fenced", broker.id)).collect()
        }
        Err(error) => vec![error.to_string()],
    };
    Check { name: "no broker is fenced", problems }
}

/// Lists the partitions with a problem: the first ones by name, the others as a count.
fn partitions(view: &ClusterView, is_affected: fn(&Partition) -> bool) -> Vec<String> {
    let named = view.topics.values().flat_map(|topic| {
        let affected = topic.partitions.iter().filter(|partition| is_affected(partition));
        affected.map(|partition| format!("{}-{}", topic.name, partition.index))
    });
    shortened(named.collect())
}

async fn too_few_in_sync(admin: &Admin, view: &ClusterView) -> Result<Vec<String>, Error> {
    // Only fetch the configurations of under-replicated topics. A topic with all replicas in sync meets its
    // min.insync.replicas, because brokers cap that value at the replication factor.
    let suspects: BTreeSet<&TopicName> = view
        .topics
        .values()
        .filter(|topic| topic.partitions.iter().any(is_under_replicated))
        .map(|topic| &topic.name)
        .collect();
    let configs = TopicConfigs::of(admin, suspects.iter().copied()).await?;
    let mut named = Vec::new();
    for topic in suspects.iter().filter_map(|name| view.topics.get(*name)) {
        let wanted = configs.min_in_sync(&topic.name).unwrap_or(1);
        let affected = topic.partitions.iter().filter(|partition| partition.in_sync.len() < wanted);
        named.extend(affected.map(|partition| format!("{}-{}", topic.name, partition.index)));
    }
    Ok(shortened(named))
}

/// Checks that this broker can stop without affecting clients, for scripts that restart brokers one at a time.
pub(crate) async fn can_stop(admin: &Admin, id: NodeId) -> Result<Vec<Check>, Error> {
    let view = admin.cluster().refresh(Wanted::All).await?;
    let configs = TopicConfigs::of(admin, view.topics.keys()).await?;
    // A broker that has just failed may still be in the ISR.
    let (_, responding) = brokers(admin, &view).await;
    let stays = |other: &&NodeId| **other != id && responding.contains(other);
    let mut alone = Vec::new();
    let mut too_few = Vec::new();
    for topic in view.topics.values() {
        let wanted = configs.min_in_sync(&topic.name).unwrap_or(1);
        for partition in topic.partitions.iter().filter(|one| one.in_sync.contains(&id)) {
            let left = partition.in_sync.iter().filter(stays).count();
            let name = format!("{}-{}", topic.name, partition.index);
            match left {
                0 => alone.push(name),
                _ if left < wanted.min(partition.replicas.len()) => too_few.push(name),
                _ => {}
            }
        }
    }
    let unknown = !view.brokers.contains_key(&id);
    Ok(vec![
        Check {
            name: "the broker is running",
            problems: unknown.then(|| format!("broker {id} is not running")).into_iter().collect(),
        },
        controllers_left(&admin.quorum().await?, id),
        Check { name: "partitions keep a leader without it", problems: shortened(alone) },
        Check { name: "acks=all writes are possible without it", problems: shortened(too_few) },
    ])
}

/// Checks that a majority of the voters remains if node `id` stops.
fn controllers_left(quorum: &Quorum, id: NodeId) -> Check {
    let heard = quorum.voters.iter().filter_map(|voter| voter.last_fetch);
    let silent_before = heard.max().map_or(0, |last| last.get() - VOTER_SILENT_MS);
    let left = quorum.voters.iter().filter(|voter| {
        let is_heard = voter.last_fetch.is_some_and(|last| last.get() >= silent_before);
        voter.node != id && (is_heard || quorum.leader == Some(voter.node))
    });
    let (left, voters) = (left.count(), quorum.voters.len());
    let is_voter = quorum.voters.iter().any(|voter| voter.node == id);
    let problem = (is_voter && left <= voters / 2)
        .then(|| format!("{left} of {voters} voters would remain, which is not a majority"));
    Check {
        name: "controllers keep a majority without it",
        problems: problem.into_iter().collect(),
    }
}

/// Keeps the first few names, and replaces the rest with a count.
pub(crate) fn shortened(mut named: Vec<String>) -> Vec<String> {
    let more = named.len().saturating_sub(NAMED_MAX);
    named.truncate(NAMED_MAX);
    if more > 0 {
        named.push(format!("and {more} more"));
    }
    named
}

/// Checks that every log directory of these brokers works and has free space.
async fn disks(admin: &Admin, brokers: &[NodeId]) -> Check {
    let requests = brokers.iter().map(|broker| admin.log_dirs_with(*broker, &[]));
    let problems = join_all(requests).await.into_iter().flat_map(|dirs| {
        let dirs = dirs.unwrap_or_else(|error| vec![(String::new(), Err(error))]);
        dirs.into_iter().filter_map(|(_, dir)| match dir {
            Ok(dir) => nearly_full(&dir),
            Err(error) => Some(error.to_string()),
        })
    });
    Check { name: "log directories work and have room", problems: problems.collect() }
}

fn nearly_full(dir: &LogDir) -> Option<String> {
    let (usable, total) = (dir.usable_bytes?, dir.total_bytes?);
    (usable < FREE_ENOUGH && usable < total / FREE_FRACTION_MIN).then(|| {
        let free = u64::try_from(usable).map(crate::output::size).unwrap_or_default();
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
            partitions: Vec::new(),
        };
        assert!(nearly_full(&dir(49)).is_some());
        assert!(nearly_full(&dir(50)).is_none());
    }
}
