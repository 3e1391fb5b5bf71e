//! The environment of a run: the machine, and the settings of the broker and the client.

use std::collections::BTreeMap;
use std::path::Path;

use client::admin::{Admin, ConfigEntry, ConfigSource, Resource};
use client::cluster::TopicSelection;
use client::settings::Settings;
use client::{Cluster, Error};
use protocol::ids::TopicName;
use serde::{Deserialize, Serialize};

use super::files::{file_system, read_trimmed, value};
use super::{BrokerProcess, LocalBrokers};
use crate::clock;

/// The environment of a run, as stored in its result.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Environment {
    /// The time when the run began, in UTC.
    pub started_at: String,
    /// The name and version of this tool.
    pub tool: String,
    /// The build profile of the tool. Anything but `release` is slow enough to affect the
    /// measurements.
    pub build: String,
    /// The command line, without the values of secret settings.
    pub command: Vec<String>,
    /// The model of the CPU.
    pub cpu: String,
    /// The number of CPUs that this process may use.
    pub cpus: usize,
    /// The total memory of the machine, as the kernel formats it.
    pub memory: String,
    /// The name and release of the kernel, as in `uname`.
    pub kernel: String,
    /// The kernel's default congestion control for TCP.
    pub congestion_control: String,
    /// The ID of the measured cluster.
    pub cluster_id: Option<String>,
    /// The number of brokers in the cluster.
    pub brokers: usize,
    /// The program name and process ID of each broker that runs on this machine.
    pub broker_process: Option<String>,
    /// The file system of the broker's first log dir, if the broker runs on this machine.
    pub broker_file_system: Option<String>,
    /// The broker settings that differ from the defaults.
    pub broker_config: BTreeMap<String, String>,
    /// The topic settings that differ from the defaults.
    pub topic_config: BTreeMap<String, String>,
    /// The client settings.
    pub client_config: BTreeMap<String, String>,
}

impl Environment {
    /// Returns the environment of this machine, without the cluster.
    pub fn of_this_machine() -> Self {
        let name = rustix::system::uname();
        let text = |text: &std::ffi::CStr| text.to_string_lossy().into_owned();
        Self {
            started_at: now(),
            tool: format!("sapwood {}", env!("CARGO_PKG_VERSION")),
            build: cli::BUILD.into(),
            command: std::env::args().map(without_secret).collect(),
            cpu: value("/proc/cpuinfo", "model name").unwrap_or_default(),
            cpus: std::thread::available_parallelism().map_or(1, usize::from),
            memory: value("/proc/meminfo", "MemTotal").unwrap_or_default(),
            kernel: format!("{} {}", text(name.sysname()), text(name.release())),
            congestion_control: read_trimmed("/proc/sys/net/ipv4/tcp_congestion_control")
                .unwrap_or_default(),
            ..Self::default()
        }
    }

    /// Adds the properties of the cluster.
    ///
    /// # Errors
    /// If the cluster does not return its brokers. It is not an error if a broker's configuration
    /// cannot be read.
    pub async fn with_cluster(
        mut self,
        cluster: &Cluster,
        topics: &[TopicName],
        brokers: &LocalBrokers,
    ) -> Result<Self, Error> {
        let view = cluster.retrying(|| cluster.refresh(TopicSelection::Brokers)).await?;
        let admin = Admin::new(cluster.clone());
        self.cluster_id.clone_from(&view.cluster_id);
        self.brokers = view.brokers.len();
        for id in view.brokers.keys() {
            self.broker_config = non_default_configs(&admin, Resource::Broker(Some(*id))).await;
            if !self.broker_config.is_empty() {
                break;
            }
        }
        if let Some(topic) = topics.first() {
            self.topic_config =
                non_default_configs(&admin, Resource::Topic(topic.to_string())).await;
        }
        if let Some(broker) = brokers.processes().first() {
            let each = brokers
                .processes()
                .iter()
                .map(|process| format!("{} ({})", process.name, process.pid));
            self.broker_process = Some(Vec::from_iter(each).join(", "));
            self.broker_file_system =
                log_dir_file_system(broker, self.broker_config.get("log.dirs"));
        }
        Ok(self)
    }
}

/// Hides the value in a word such as `sasl.password=x`, because people pass results on.
fn without_secret(word: String) -> String {
    let mut keys = word.match_indices('=').map(|(at, _)| &word[..at]);
    match keys.find(|key| Settings::is_secret(key)) {
        Some(key) => format!("{key}=(hidden)"),
        None => word,
    }
}

fn now() -> String {
    jiff::Timestamp::from_millisecond(clock::wall_ms())
        .map_or_else(|_| String::new(), |at| at.to_string())
}

/// Returns the settings that are neither defaults nor secrets.
async fn non_default_configs(admin: &Admin, resource: Resource) -> BTreeMap<String, String> {
    let described = admin.describe_configs(&[resource]).await.unwrap_or_default();
    let entries = described.into_iter().filter_map(|(_, entries)| entries.ok()).flatten();
    let is_reported =
        |entry: &ConfigEntry| entry.source != ConfigSource::Default && !entry.sensitive;
    entries.filter(is_reported).filter_map(|entry| Some((entry.name, entry.value?))).collect()
}

fn log_dir_file_system(broker: &BrokerProcess, log_dirs: Option<&String>) -> Option<String> {
    let mounts = std::fs::read_to_string(format!("/proc/{}/mounts", broker.pid)).ok()?;
    let first = log_dirs?.split(',').next()?.trim();
    let working_dir = std::fs::read_link(format!("/proc/{}/cwd", broker.pid)).ok()?;
    file_system(&mounts, &Path::new(&working_dir).join(first))
}
