//! The log directories of replicas: finding them, and moving replicas between them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use protocol::ErrorCode;
use protocol::ids::{NodeId, TopicPartition};
use tokio::time::{Instant, sleep};

use super::assignment::{Replica, failed};
use super::throttles::plural;
use crate::kafka_scripts::java::join;
use crate::kafka_scripts::{JavaException, LazyAdmin, Output};

/// The delay before a broker is asked again to move a replica that it does not have yet.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The location of a replica on its broker.
#[derive(Clone, Debug, Default)]
pub(super) struct Location {
    /// The current directory; `None` if the replica does not exist, or its directory has failed.
    current: Option<String>,
    /// The directory that the replica is being moved to.
    future: Option<String>,
}

/// Returns the locations of these replicas.
pub(super) async fn locations(
    client: &LazyAdmin,
    replicas: impl Iterator<Item = Replica>,
) -> Result<BTreeMap<Replica, Location>, JavaException> {
    let mut by_broker: BTreeMap<NodeId, Vec<TopicPartition>> = BTreeMap::new();
    for replica in replicas {
        by_broker.entry(replica.broker).or_default().push(replica.partition);
    }
    let mut locations = BTreeMap::new();
    for (broker, partitions) in by_broker {
        let dirs = client
            .admin
            .log_dirs_with(broker, &partitions)
            .await
            .map_err(JavaException::wrapped)?;
        for partition in partitions {
            locations.insert(Replica { broker, partition }, Location::default());
        }
        for (path, dir) in dirs {
            for found in dir.map(|dir| dir.partitions).unwrap_or_default() {
                let location =
                    locations.entry(Replica { broker, partition: found.partition }).or_default();
                let which =
                    if found.is_future { &mut location.future } else { &mut location.current };
                *which = Some(path.clone());
            }
        }
    }
    Ok(locations)
}

/// Returns the directories of those replicas that exist.
pub(super) async fn current(
    client: &LazyAdmin,
    replicas: impl Iterator<Item = Replica>,
) -> Result<BTreeMap<Replica, String>, JavaException> {
    let locations = locations(client, replicas).await?.into_iter();
    Ok(locations.filter_map(|(replica, location)| Some((replica, location.current?))).collect())
}

/// Returns the current directories of those replicas that are moving to another one.
pub(super) async fn moving(
    client: &LazyAdmin,
    wanted: &BTreeMap<Replica, String>,
) -> Result<BTreeMap<Replica, String>, JavaException> {
    let mut locations = locations(client, wanted.keys().cloned()).await?;
    locations.retain(|_, location| location.future.is_some());
    let locations = locations.into_iter();
    Ok(locations.filter_map(|(replica, location)| Some((replica, location.current?))).collect())
}

/// Starts the moves. A reassignment may still have to create a replica, so missing replicas are
/// retried until the timeout.
pub(super) async fn start_moves(
    client: &LazyAdmin,
    mut pending: BTreeMap<Replica, String>,
    timeout: Duration,
    output: &mut Output,
) -> Result<(), JavaException> {
    let began = Instant::now();
    loop {
        for replica in try_moves(client, &pending).await? {
            let Replica { partition, broker } = &replica;
            let log_dir = pending.remove(&replica);
            let log_dir = log_dir.unwrap_or_default();
            output.line(format!(
                "Successfully started moving log directory to {log_dir} for replica {partition} with broker {broker} "
            ));
        }
        if pending.is_empty() {
            return Ok(());
        }
        if began.elapsed() >= timeout {
            let count = plural(pending.len());
            let names = join(pending.keys(), ",");
            return Err(JavaException::terse(format!(
                "Timed out before log directory move{count} could be started for: {names}"
            )));
        }
        sleep(RETRY_DELAY).await;
    }
}

/// Asks the brokers to move replicas, and returns the replicas whose moves have started.
async fn try_moves(
    client: &LazyAdmin,
    wanted: &BTreeMap<Replica, String>,
) -> Result<BTreeSet<Replica>, JavaException> {
    let mut by_broker: BTreeMap<NodeId, BTreeMap<TopicPartition, String>> = BTreeMap::new();
    for (replica, log_dir) in wanted {
        by_broker
            .entry(replica.broker)
            .or_default()
            .insert(replica.partition.clone(), log_dir.clone());
    }
    let mut started = BTreeSet::new();
    for (broker, targets) in by_broker {
        let each =
            client.admin.move_replicas(broker, &targets).await.map_err(JavaException::wrapped)?;
        for (partition, outcome) in each {
            let replica = Replica { broker, partition };
            match outcome {
                Ok(()) => {
                    started.insert(replica);
                }
                Err(error) if error.code() == Some(ErrorCode::ReplicaNotAvailable) => {}
                Err(error) => {
                    let reason = JavaException::from(error);
                    let reason = reason.message();
                    return Err(failed(format!("Failed to alter dir for {replica}: {reason}")));
                }
            }
        }
    }
    Ok(started)
}

/// Returns the progress of a move to the wanted directory, and whether it has ended.
pub(super) fn progress(replica: &Replica, location: &Location, wanted: &str) -> (String, bool) {
    let Replica { broker, partition } = replica;
    match (&location.current, &location.future) {
        (None, _) => (
            format!(
                "Partition {partition} is not found in any live log dir on broker {broker}. There is likely an offline log directory on \
                 the broker."
            ),
            false,
        ),
        (_, Some(future)) if future == wanted => {
            (format!("Reassignment of replica {replica} is still in progress."), false)
        }
        (_, Some(future)) => (
            format!(
                "Partition {partition} on broker {broker} is being moved to log dir {future} instead of {wanted}."
            ),
            false,
        ),
        (Some(current), None) if current == wanted => {
            (format!("Reassignment of replica {replica} completed successfully."), true)
        }
        (Some(current), None) => (
            format!(
                "Partition {partition} on broker {broker} is not being moved from log dir {current} to {wanted}."
            ),
            true,
        ),
    }
}
