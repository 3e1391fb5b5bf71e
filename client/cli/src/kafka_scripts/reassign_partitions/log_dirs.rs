//! The log directories of replicas, and whether they match the requested ones.
//!
//! Sapwood's brokers never move a replica to another directory. An assignment file may only name the current directory,
//! as the rollback file from this tool does.

use std::collections::BTreeMap;

use protocol::ids::{NodeId, TopicPartition};

use super::assignment::{Replica, failed};
use crate::kafka_scripts::{Link, Thrown};

/// The location of a replica on its broker.
#[derive(Clone, Debug, Default)]
pub(super) struct Location {
    /// The current directory; `None` if the replica does not exist, or its directory has failed.
    current: Option<String>,
    /// The directory that the replica is being moved to. Only brokers other than Sapwood move replicas between directories.
    future: Option<String>,
    /// The broker's only directory, if it has just one.
    only: Option<String>,
}

/// Returns the locations of these replicas.
pub(super) async fn locations(
    link: &Link,
    replicas: impl Iterator<Item = Replica>,
) -> Result<BTreeMap<Replica, Location>, Thrown> {
    let mut by_broker: BTreeMap<NodeId, Vec<TopicPartition>> = BTreeMap::new();
    for replica in replicas {
        by_broker.entry(replica.broker).or_default().push(replica.of);
    }
    let mut locations = BTreeMap::new();
    for (broker, partitions) in by_broker {
        let dirs = link.admin.log_dirs_with(broker, &partitions).await.map_err(Thrown::wrapped)?;
        let only = dirs.first().filter(|_| dirs.len() == 1).map(|(path, _)| path.clone());
        for of in partitions {
            let location = Location { only: only.clone(), ..Location::default() };
            locations.insert(Replica { broker, of }, location);
        }
        for (path, dir) in dirs {
            for found in dir.map(|dir| dir.partitions).unwrap_or_default() {
                let location =
                    locations.entry(Replica { broker, of: found.partition }).or_default();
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
    link: &Link,
    replicas: impl Iterator<Item = Replica>,
) -> Result<BTreeMap<Replica, String>, Thrown> {
    let locations = locations(link, replicas).await?.into_iter();
    Ok(locations.filter_map(|(replica, location)| Some((replica, location.current?))).collect())
}

/// Rejects a directory that would move an existing replica, or that the broker might not choose for a new one.
pub(super) async fn refuse_moves(
    link: &Link,
    wanted: &BTreeMap<Replica, String>,
) -> Result<(), Thrown> {
    let locations = locations(link, wanted.keys().cloned()).await?;
    let elsewhere = wanted.iter().find(|(replica, wanted)| {
        let location = locations.get(replica).cloned().unwrap_or_default();
        location.current.or(location.only).as_ref() != Some(wanted)
    });
    match elsewhere {
        None => Ok(()),
        Some((Replica { broker, of }, wanted)) => Err(failed(format!(
            "broker {broker} cannot place {of} in {wanted}: a replica stays in the log directory that the broker has chosen for \
             it. Use \"any\" instead"
        ))),
    }
}

/// Returns the progress of a move to the wanted directory, and whether it has ended.
pub(super) fn progress(replica: &Replica, location: &Location, wanted: &str) -> (String, bool) {
    let Replica { broker, of } = replica;
    match (&location.current, &location.future) {
        (None, _) => (
            format!(
                "Partition {of} is not found in any live log dir on broker {broker}. There is likely an offline log directory on \
                 the broker."
            ),
            false,
        ),
        (_, Some(future)) if future == wanted => {
            (format!("Reassignment of replica {replica} is still in progress."), false)
        }
        (_, Some(future)) => (
            format!(
                "Partition {of} on broker {broker} is being moved to log dir {future} instead of {wanted}."
            ),
            false,
        ),
        (Some(current), None) if current == wanted => {
            (format!("Reassignment of replica {replica} completed successfully."), true)
        }
        (Some(current), None) => (
            format!(
                "Partition {of} on broker {broker} is not being moved from log dir {current} to {wanted}."
            ),
            true,
        ),
    }
}
