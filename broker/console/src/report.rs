//! The report of a broker: the part of its state that the metadata does not contain.
//!
//! Reports are JSON. Every field has a default and unknown fields are skipped, so brokers of
//! different releases understand each other.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use protocol::extension::{PeerFailure, StoreState};
use serde::{Deserialize, Serialize};
use server::Broker;
use server::logs::dirs::space::space;

use super::history::Rates;
use super::transactions::blocking_transactions;

/// The maximum number of hanging transactions in a report.
const HANGING_MAX: usize = 1_000;

/// The report of one broker.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(crate) struct Report {
    pub(crate) version: String,
    pub(crate) uptime_seconds: u64,
    /// The address that the HTTP port is bound to.
    pub(crate) http: Option<SocketAddr>,
    pub(crate) is_https: bool,
    pub(crate) is_active_controller: bool,
    /// The amount by which its clock is ahead of the other nodes' clocks.
    pub(crate) clock_ahead_ms: i64,
    pub(crate) is_clock_wrong: bool,
    pub(crate) has_authorizer: bool,
    /// The hosts of the listeners that do not authenticate clients, by listener.
    pub(crate) open_listeners: BTreeMap<String, String>,
    pub(crate) connections: i64,
    /// The expiry time of each listener's certificate, in seconds since the Unix epoch.
    pub(crate) certificates: BTreeMap<Arc<str>, i64>,
    /// The time at which it saw each fenced broker being fenced, in milliseconds since the Unix
    /// epoch.
    pub(crate) fenced_since: BTreeMap<i32, i64>,
    /// The nodes that it cannot work with.
    pub(crate) peer_failures: Vec<Failure>,
    pub(crate) rates: Rates,
    /// The rates of the last hour, oldest first.
    pub(crate) history: Vec<Rates>,
    /// The current rates of the topics that have traffic.
    pub(crate) topic_rates: BTreeMap<Arc<str>, Rates>,
    pub(crate) log_dirs: Vec<LogDir>,
    /// `None` if its disks did not respond in time.
    pub(crate) usage: Option<Arc<Usage>>,
}

impl Report {
    /// Returns the size of all its logs.
    pub(crate) fn stored_bytes(&self) -> Option<u64> {
        Some(self.usage.as_ref()?.disks.values().map(|disk| disk.stored_bytes).sum())
    }

    /// Returns the usage of a log dir.
    pub(crate) fn disk(&self, dir: &LogDir) -> Option<Disk> {
        self.usage.as_ref()?.disks.get(&dir.path).copied()
    }
}

/// The state of a log dir, as far as it is known without using the disk.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(crate) struct LogDir {
    pub(crate) path: String,
    /// The error that took it offline.
    pub(crate) failure: Option<String>,
    /// True if it has less than `storage.min.free.bytes` left.
    pub(crate) is_full: bool,
    /// True if its disk does not respond.
    pub(crate) is_hung: bool,
    pub(crate) growth_bytes_per_day: Option<u64>,
    pub(crate) saturation_percent: u8,
}

impl LogDir {
    /// Returns the log dirs of this broker.
    pub(crate) fn all(broker: &Broker) -> Vec<Self> {
        let dirs = broker.partitions().dirs().iter().map(|dir| Self {
            path: dir.path().display().to_string(),
            failure: dir.store.health().failure().map(|failure| failure.error.clone()),
            is_full: !dir.space.has_space(),
            is_hung: !dir.is_responsive(),
            growth_bytes_per_day: dir.space.growth_bytes_per_day(),
            saturation_percent: dir.saturation().percent,
        });
        dirs.collect()
    }
}

/// The part of a report that needs the disks and the locks of all partitions.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(crate) struct Usage {
    /// The usage of each log dir, by its path.
    pub(crate) disks: BTreeMap<String, Disk>,
    pub(crate) topics: BTreeMap<String, TopicUsage>,
    /// The topics and partitions in which a transaction hangs.
    pub(crate) hanging: Vec<(String, i32)>,
    /// `None` without an object store.
    pub(crate) store: Option<Store>,
}

/// A failure between the broker and another node.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Failure(#[serde(with = "FailureFields")] pub(crate) PeerFailure);

/// The JSON form of a [`PeerFailure`].
#[derive(Deserialize, Serialize)]
#[serde(remote = "PeerFailure")]
struct FailureFields {
    broker: Option<i32>,
    is_login_refused: bool,
    is_inbound: bool,
    reason: String,
}

/// The state of the broker's object store.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Store(#[serde(with = "StoreFields")] StoreState);

/// The JSON form of a [`StoreState`].
#[derive(Deserialize, Serialize)]
#[serde(remote = "StoreState")]
struct StoreFields {
    #[serde(default)]
    is_absent: bool,
    #[serde(default)]
    is_read_only: bool,
    #[serde(default)]
    is_confirmed: bool,
    #[serde(default)]
    foreign_backups: i64,
    #[serde(default)]
    unrelated_backups: i64,
    #[serde(default)]
    damaged_partitions: i64,
    #[serde(default)]
    backup_age_ms: Option<i64>,
    #[serde(default)]
    backup_interval_ms: i64,
    #[serde(default)]
    local_bytes: i64,
    #[serde(default)]
    remote_bytes: i64,
    #[serde(default)]
    lag_bytes: i64,
    #[serde(default)]
    partitions_behind: i64,
}

/// The usage of a log dir.
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(crate) struct Disk {
    /// The size of the file system; 0 if it cannot be read.
    pub(crate) total_bytes: u64,
    pub(crate) free_bytes: u64,
    /// The size of the logs.
    pub(crate) stored_bytes: u64,
    pub(crate) replicas: usize,
}

/// The replicas of a topic on one broker.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(crate) struct TopicUsage {
    /// The size of all its replicas.
    pub(crate) bytes: u64,
    /// The number of readable records in the partitions that it leads.
    pub(crate) records: i64,
    /// The partitions that it should lead, but whose logs or coordinators are not loaded.
    pub(crate) unserved: Vec<i32>,
    /// The partitions that it leads in a full log dir.
    pub(crate) full: Vec<i32>,
}

impl Usage {
    /// Measures this broker's usage. May block on a disk.
    pub(crate) fn measure(broker: &Broker) -> Self {
        let image = broker.image();
        let disk = |path| {
            let (total_bytes, free_bytes) =
                space(path).map_or((0, 0), |space| (space.total, space.usable));
            Disk { total_bytes, free_bytes, ..Disk::default() }
        };
        let mut disks: Vec<Disk> =
            broker.partitions().dirs().iter().map(|dir| disk(dir.path())).collect();
        let hosted = broker.registry().topics();
        let mut topics = BTreeMap::new();
        for topic in image.topics().iter() {
            let unloaded = broker.coordinators().unloaded_partitions(&topic.name);
            let here = topic.numbered().filter(|(_, one)| one.replicas.contains(&broker.node_id()));
            for (index, partition) in here {
                let usage: &mut TopicUsage = topics.entry(topic.name.to_string()).or_default();
                let replica = hosted.by_id(topic.id).and_then(|topic| topic.partition(index));
                let open = replica.and_then(|one| Some((one.log_dir(), one.lock().ok()?)));
                if let Some((dir, locked)) = &open {
                    usage.bytes += locked.log().size_bytes();
                    disks[dir.index()].stored_bytes += locked.log().size_bytes();
                    disks[dir.index()].replicas += 1;
                }
                if partition.leader != Some(broker.node_id()) {
                    continue;
                }
                let open = open.filter(|_| !unloaded.contains(&index));
                let Some((dir, locked)) = open.filter(|(_, locked)| locked.leader().is_ok()) else {
                    usage.unserved.push(index.get());
                    continue;
                };
                usage.records +=
                    locked.offsets().high_watermark.get() - locked.offsets().start.get();
                if !broker.partitions().dirs()[dir].space.has_space() && !topic.name.is_internal() {
                    usage.full.push(index.get());
                }
            }
        }
        let late = blocking_transactions(broker).into_iter().filter(|one| one.is_late(broker));
        let hanging = late.map(|one| (one.partition.topic.to_string(), one.partition.partition.0));
        let paths = broker.partitions().dirs().iter().map(|dir| dir.path().display().to_string());
        Self {
            disks: paths.zip(disks).collect(),
            topics,
            hanging: hanging.take(HANGING_MAX).collect(),
            store: broker.backups().describe_store().map(Store),
        }
    }

    /// Returns the state of the object store, if the broker has one.
    pub(crate) fn store_state(&self) -> Option<&StoreState> {
        self.store.as_ref().map(|store| &store.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_of_another_release_may_have_more_or_fewer_fields() {
        let json = r#"{"connections":7,"humidity":[1],"log_dirs":[{"path":"/a","color":"red"}]}"#;
        let report: Report = serde_json::from_str(json).expect("it is understood");
        assert_eq!((report.connections, &*report.log_dirs[0].path), (7, "/a"));
    }
}
