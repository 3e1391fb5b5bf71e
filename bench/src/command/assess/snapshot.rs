//! A snapshot: the state of the brokers between two trials.
//!
//! Everything in it is optional. A broker may be down, may not be Sapwood, or may not let this user
//! see its disks.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use cli::Failure;
use cli::output::size;
use client::Cluster;
use client::admin::{Admin, LogDir};
use client::cluster::{ConnectionType, TopicSelection};
use futures::future::join_all;
use protocol::extension::ListClients;
use protocol::ids::NodeId;
use tokio::time::timeout;

use crate::clock;

/// The time limit for a broker's response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// The time constant of the moving average in which a broker reports the saturation of a disk.
const SATURATION_WINDOW: Duration = Duration::from_secs(10);
/// The space that a trial may use by default, however large the disks are.
const SPACE_MAX: u64 = 16 << 30;
/// The space that it may use if no broker tells how much is free.
const SPACE_IF_UNKNOWN: u64 = 512 << 20;
/// The space below which a trial would be too short to measure anything.
const SPACE_MIN: u64 = 1 << 20;

/// The state of the brokers.
#[derive(Clone, Debug)]
pub(super) struct BrokerSnapshot {
    at: Instant,
    /// The live brokers that the tester can reach.
    pub(super) brokers: BTreeSet<NodeId>,
    dirs: Vec<(NodeId, LogDir)>,
    /// The total time for which each broker has throttled clients with our client id, in
    /// milliseconds.
    throttled_ms: BTreeMap<NodeId, i64>,
}

impl BrokerSnapshot {
    /// Asks all brokers.
    pub(super) async fn of(cluster: &Cluster) -> Result<Self, Failure> {
        let view = cluster.retrying(|| cluster.refresh(TopicSelection::Brokers)).await?;
        let admin = Admin::new(cluster.clone());
        // The metadata still lists a broker that has just died.
        let connected = join_all(view.brokers.keys().map(|id| connected(cluster, *id))).await;
        let brokers = BTreeSet::from_iter(connected.into_iter().flatten());
        let (dirs, throttled_ms) = tokio::join!(
            join_all(brokers.iter().map(|id| log_dirs(&admin, *id))),
            join_all(brokers.iter().map(|id| throttled_ms(&admin, *id))),
        );
        let dirs = dirs.into_iter().flatten().flatten().collect();
        let throttled_ms = throttled_ms.into_iter().flatten().collect();
        Ok(Self { at: clock::now(), brokers, dirs, throttled_ms })
    }

    /// Returns the bytes that a trial may store, on all brokers together, since they may share one
    /// disk.
    ///
    /// That is at most a quarter of the space below `usage_max_percent`, from which a broker
    /// deletes the records of other topics. The rest is for their growth, and for the space that
    /// segments reserve. A disk that is already fuller is not used, unless the user gives an
    /// amount, which may then take up to half of the free space.
    pub(super) fn space(&self, given: Option<u64>, usage_max_percent: u64) -> Result<u64, Failure> {
        let usable_space = |(broker, dir): &(NodeId, LogDir)| {
            let total = u64::try_from(dir.total_bytes?).ok().filter(|total| *total > 0)?;
            let free = u64::try_from(dir.usable_bytes?).ok()?;
            let reserve = total / 100 * 100u64.saturating_sub(usage_max_percent);
            let usable_space = match free.checked_sub(reserve) {
                Some(below_mark) => below_mark / 4,
                None if given.is_some() => free / 2,
                None => 0,
            };
            Some((usable_space, *broker, free, total))
        };
        match self.dirs.iter().filter_map(usable_space).min() {
            None => Ok(given.unwrap_or(SPACE_IF_UNKNOWN)),
            Some((usable_space @ SPACE_MIN.., ..)) => {
                Ok(usable_space.min(given.unwrap_or(SPACE_MAX)))
            }
            Some((_, broker, free, total)) => {
                let free = size(free);
                let total = size(total);
                let advice = match given {
                    None => "free some space, or accept that risk with --space 256MiB",
                    Some(_) => "free some space",
                };
                Err(Failure::failed(format!("broker {broker} has too little disk space for a load test"))
                    .because(format!(
                        "{free} of {total} is free, and a disk that is over {usage_max_percent}% full may lose records of other topics"
                    ))
                    .advise(advice))
            }
        }
    }

    /// Returns the longest time for which a broker has throttled us since an earlier snapshot.
    pub(super) fn throttled_since(&self, before: &Self) -> Duration {
        let increase =
            |(id, now): (&NodeId, &i64)| u64::try_from(now - before.throttled_ms.get(id)?).ok();
        Duration::from_millis(self.throttled_ms.iter().filter_map(increase).max().unwrap_or(0))
    }

    /// Returns the broker whose disk was slowest since an earlier snapshot, and the share of that
    /// time in which records waited for it.
    pub(super) fn slowest_disk_since(&self, before: &Self) -> Option<(NodeId, f64)> {
        // The average still holds this much of its earlier value.
        let kept = (-(self.at - before.at).div_duration_f64(SATURATION_WINDOW)).exp();
        let average = |dir: &LogDir| f64::from(dir.saturation.percent) / 100.0;
        let share = |(broker, dir): &(NodeId, LogDir)| {
            let (_, earlier) = before
                .dirs
                .iter()
                .find(|earlier| earlier.0 == *broker && earlier.1.path == dir.path)?;
            Some((*broker, (average(dir) - average(earlier) * kept) / (1.0 - kept)))
        };
        self.dirs.iter().filter_map(share).max_by(|one, other| one.1.total_cmp(&other.1))
    }
}

/// Returns the broker if it accepts a connection.
async fn connected(cluster: &Cluster, broker: NodeId) -> Option<NodeId> {
    timeout(RESPONSE_TIMEOUT, cluster.node(broker, ConnectionType::Ordinary))
        .await
        .ok()?
        .ok()
        .map(|_| broker)
}

/// Describes a broker's log directories, without their partitions.
async fn log_dirs(admin: &Admin, broker: NodeId) -> Option<Vec<(NodeId, LogDir)>> {
    let dirs = timeout(RESPONSE_TIMEOUT, admin.log_dirs_with(broker, &[])).await.ok()?.ok()?;
    Some(dirs.into_iter().filter_map(|(_, dir)| Some((broker, dir.ok()?))).collect())
}

async fn throttled_ms(admin: &Admin, broker: NodeId) -> Option<(NodeId, i64)> {
    let clients = admin.ask(broker, &ListClients {}, "list the clients");
    let clients = timeout(RESPONSE_TIMEOUT, clients).await.ok()?.ok()?;
    let our_id = admin.cluster().options().connection.client_id.as_str();
    let ours = clients.iter().filter(|client| client.client_id == our_id);
    Some((broker, ours.map(|client| client.throttled_ms).sum()))
}

#[cfg(test)]
mod tests {
    use protocol::disk_saturation::DiskSaturation;

    use super::*;

    const GIB: u64 = 1 << 30;

    fn snapshot(dirs: impl IntoIterator<Item = LogDir>) -> BrokerSnapshot {
        let dirs = (1..).map(NodeId).zip(dirs).collect();
        BrokerSnapshot {
            at: clock::now(),
            brokers: BTreeSet::new(),
            dirs,
            throttled_ms: BTreeMap::new(),
        }
    }

    #[test]
    fn a_trial_stays_far_below_the_usage_limit_of_the_fullest_disk() {
        let disk = |free: &u64| LogDir {
            total_bytes: Some((100 * GIB).cast_signed()),
            usable_bytes: Some(free.cast_signed()),
            ..LogDir::default()
        };
        for (free, given, space) in [
            (&[90 * GIB, 19 * GIB][..], None, Some(GIB)),
            (&[99 * GIB], None, Some(SPACE_MAX)),
            (&[99 * GIB], Some(20 * GIB), Some(20 * GIB)),
            (&[19 * GIB], Some(5 * GIB), Some(GIB)),
            (&[90 * GIB, 15 * GIB + (40 << 20)], None, Some(10 << 20)),
            (&[90 * GIB, 15 * GIB], None, None),
            (&[10 * GIB], None, None),
            (&[10 * GIB], Some(GIB), Some(GIB)),
            (&[10 * GIB], Some(50 * GIB), Some(5 * GIB)),
            (&[0], Some(GIB), None),
            (&[], None, Some(SPACE_IF_UNKNOWN)),
        ] {
            assert_eq!(snapshot(free.iter().map(disk)).space(given, 85).ok(), space, "{free:?}");
        }
    }

    #[test]
    fn a_disk_is_rated_by_the_time_between_two_snapshots() {
        let disk = |percent| LogDir { saturation: DiskSaturation { percent }, ..LogDir::default() };
        // The first disk has been idle for three seconds, and the second one saturated.
        let before = snapshot([disk(80), disk(0)]);
        let after = BrokerSnapshot {
            at: before.at + Duration::from_secs(3),
            ..snapshot([disk(59), disk(26)])
        };
        let (broker, share) = after.slowest_disk_since(&before).expect("there are disks");
        assert_eq!((broker, (share * 10.0).round()), (NodeId(2), 10.0));
    }
}
