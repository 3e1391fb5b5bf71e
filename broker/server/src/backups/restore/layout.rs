//! The logs that this node reads and writes, and their log dirs.

use std::collections::BTreeMap;

use config::{BrokerConfig, TopicConfig};
use engine::metadata::backup::LogBackup;
use engine::metadata::{ConfigValues, Image, Topic};
use engine::restore::write_epoch;
use platform::Store;
use protocol::ids::{TimestampMs, TopicPartition};

use super::RestoreError;
use super::plan::{Plan, find_slices};
use super::replica::Replica;
use super::source::Source;
use super::transfer::CopyTask;
use crate::logs::hosted::Key;
use crate::logs::topic::log_config;

/// The size that a log counts as when the logs are spread over the log dirs, in addition to its
/// batches.
const LOG_BYTES: u64 = 1 << 20;

/// The logs that this node copies or checks.
#[derive(Debug, Default)]
pub(super) struct Layout {
    pub(super) tasks: Vec<CopyTask>,
    /// The replicas of the coordinators' topics. Their content depends on the ends of all other
    /// logs.
    pub(super) coordinators: Vec<Replica>,
}

impl Layout {
    /// Lists this node's replicas in the new image. With `checks_all`, it reads all other
    /// partitions too.
    pub(super) fn new(config: &BrokerConfig, image: &Image, checks_all: bool) -> Self {
        let mut layout = Self::default();
        let no_overrides = ConfigValues::new();
        for topic in image.topics().iter() {
            let overrides = image.configs().of_topic(&topic.name);
            let overrides = overrides.map_or(&no_overrides, |values| values);
            layout.add_topic(config, image, topic, overrides, None, checks_all);
        }
        for trashed in image.trash().oldest_first() {
            let deleted_at = Some(trashed.deleted_at);
            layout.add_topic(
                config,
                image,
                &trashed.topic,
                &trashed.config,
                deleted_at,
                checks_all,
            );
        }
        layout
    }

    fn add_topic(
        &mut self,
        config: &BrokerConfig,
        image: &Image,
        topic: &Topic,
        overrides: &ConfigValues,
        deleted_at: Option<TimestampMs>,
        checks_all: bool,
    ) {
        let settings = TopicConfig::of(config, overrides);
        for (index, partition) in topic.numbered() {
            let id = TopicPartition { topic: topic.name.clone(), partition: index };
            let epoch = write_epoch(partition);
            let mut replica = None;
            if partition.replicas.contains(&config.cluster.node_id) {
                replica = Some(Replica {
                    id: id.clone(),
                    topic_id: topic.id,
                    // `assign_log_dirs` sets it, once the sizes are known.
                    log_dir: 0,
                    config: log_config(&settings, &id, image),
                    epoch,
                    deleted_at,
                });
            }
            if topic.name.is_internal() {
                self.coordinators.extend(replica);
            } else if replica.is_some() || checks_all {
                let is_compacted = settings.cleanup_policy.compact;
                let key = (topic.id, index);
                let plan = Plan::default();
                self.tasks.push(CopyTask { key, id, epoch, is_compacted, plan, replica });
            }
        }
    }

    /// Plans each task, and orders them so that neighbors have their slices in the same incremental
    /// segments.
    pub(super) async fn plan(
        &mut self,
        store: &dyn Store,
        source: &Source,
        downloads: bool,
        chunk_bytes: u64,
    ) -> Result<(), RestoreError> {
        let mut logs = BTreeMap::<Key, &LogBackup>::new();
        for task in &self.tasks {
            if let Some(log) = source.backup.log(task.key) {
                logs.insert(task.key, log);
            }
        }
        let mut slices = find_slices(store, source, &logs).await?;
        for task in &mut self.tasks {
            // A partition that the backup lacks keeps its empty plan, and gets an empty log.
            let Some(log) = logs.get(&task.key) else { continue };
            let slices = slices.remove(&task.key).unwrap_or_default();
            task.is_compacted |= log.remote.is_compacted;
            task.plan = Plan::new(source, log, slices, task.is_compacted, downloads, chunk_bytes);
        }
        self.tasks.sort_by_cached_key(|task| {
            let slice_sequence = logs.get(&task.key).and_then(|log| log.slice_sequence);
            let writer = slice_sequence.map(|sequence| (sequence.series, sequence.node));
            (writer, task.key)
        });
        Ok(())
    }

    /// Assigns each replica to the log dir with the least data so far. Cordoned dirs are used only
    /// if all are cordoned.
    pub(super) fn assign_log_dirs(&mut self, config: &BrokerConfig) {
        let mut bytes_by_dir = vec![0; config.cluster.log_dirs.len()];
        for CopyTask { plan, replica, .. } in &mut self.tasks {
            if let Some(replica) = replica {
                let bytes = plan.chunks.iter().map(|chunk| chunk.location.bytes()).sum();
                replica.log_dir = choose_log_dir(config, &mut bytes_by_dir, bytes);
            }
        }
        for replica in &mut self.coordinators {
            replica.log_dir = choose_log_dir(config, &mut bytes_by_dir, 0);
        }
    }

    /// Returns a message for each gap that the plans show.
    pub(super) fn describe_gaps(&self) -> Vec<String> {
        self.tasks.iter().flat_map(CopyTask::planned_gaps).map(|gap| gap.description).collect()
    }

    /// Returns the number of this node's replicas.
    pub(super) fn replica_count(&self) -> usize {
        self.tasks.iter().filter(|task| task.replica.is_some()).count() + self.coordinators.len()
    }
}

/// Returns the index of the log dir for a log of this size, and adds the log to `bytes_by_dir`.
fn choose_log_dir(config: &BrokerConfig, bytes_by_dir: &mut [u64], bytes: u64) -> usize {
    let rank = |&dir: &usize| (config.is_cordoned(dir), bytes_by_dir[dir]);
    let dir = (0..bytes_by_dir.len()).min_by_key(rank).expect("a node has a log dir");
    bytes_by_dir[dir] += LOG_BYTES + bytes;
    dir
}
