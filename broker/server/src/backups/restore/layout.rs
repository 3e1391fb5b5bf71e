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
use super::transfer::Task;
use crate::logs::hosted::Key;
use crate::logs::topic::log_config;

/// The size that a log counts as when the logs are spread over the log dirs, in addition to its
/// batches.
const LOG_BYTES: u64 = 1 << 20;

/// The work of this node.
#[derive(Debug, Default)]
pub(super) struct Layout {
    pub(super) tasks: Vec<Task>,
    /// The replicas of the coordinators' topics. Their content depends on the ends of all other
    /// logs.
    pub(super) coordinators: Vec<Replica>,
}

impl Layout {
    /// Lists this node's replicas in the new image. With `checks_all`, it reads all other
    /// partitions too.
    pub(super) fn new(config: &BrokerConfig, image: &Image, checks_all: bool) -> Self {
        let mut layout = Self::default();
        let nothing = ConfigValues::new();
        let mut add = |topic: &Topic, values: &ConfigValues, deleted_at: Option<TimestampMs>| {
            let settings = TopicConfig::of(config, values);
            for (index, partition) in topic.numbered() {
                let id = TopicPartition { topic: topic.name.clone(), partition: index };
                let epoch = write_epoch(partition);
                let replica =
                    partition.replicas.contains(&config.cluster.node_id).then(|| Replica {
                        id: id.clone(),
                        topic_id: topic.id,
                        log_dir: 0,
                        config: log_config(&settings, &id, image),
                        epoch,
                        deleted_at,
                    });
                if topic.name.is_internal() {
                    layout.coordinators.extend(replica);
                } else if replica.is_some() || checks_all {
                    let is_compacted = settings.cleanup_policy.compact;
                    let key = (topic.id, index);
                    let plan = Plan::default();
                    layout.tasks.push(Task { key, id, epoch, is_compacted, plan, replica });
                }
            }
        };
        for topic in image.topics().iter() {
            add(topic, image.configs().of_topic(&topic.name).map_or(&nothing, |it| it), None);
        }
        for trashed in image.trash().oldest_first() {
            add(&trashed.topic, &trashed.config, Some(trashed.deleted_at));
        }
        layout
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
        let logs: BTreeMap<Key, &LogBackup> = self
            .tasks
            .iter()
            .filter_map(|task| Some((task.key, source.backup.log(task.key)?)))
            .collect();
        let mut slices = find_slices(store, source, &logs).await?;
        for task in &mut self.tasks {
            if let Some(log) = logs.get(&task.key) {
                let slices = slices.remove(&task.key).unwrap_or_default();
                task.is_compacted |= log.remote.is_compacted;
                task.plan =
                    Plan::new(source, log, slices, task.is_compacted, downloads, chunk_bytes);
            }
        }
        self.tasks.sort_by_cached_key(|task| {
            let slice_sequence = logs.get(&task.key).and_then(|log| log.slice_sequence);
            (slice_sequence.map(|it| (it.series, it.node)), task.key)
        });
        Ok(())
    }

    /// Assigns each replica to the log dir with the least data so far. Cordoned dirs are used only
    /// if all are cordoned.
    pub(super) fn spread(&mut self, config: &BrokerConfig) {
        let mut loads = vec![0; config.cluster.log_dirs.len()];
        let mut place = |replica: &mut Replica, bytes: u64| {
            let best = (0..loads.len()).min_by_key(|&dir| (config.is_cordoned(dir), loads[dir]));
            replica.log_dir = best.expect("a node has a log dir");
            loads[replica.log_dir] += LOG_BYTES + bytes;
        };
        for Task { plan, replica, .. } in &mut self.tasks {
            if let Some(replica) = replica {
                place(replica, plan.chunks.iter().map(|chunk| chunk.location.bytes()).sum());
            }
        }
        for replica in self.coordinators.iter_mut() {
            place(replica, 0);
        }
    }

    /// Returns a sentence for each gap that the plans show.
    pub(super) fn describe_gaps(&self) -> Vec<String> {
        self.tasks.iter().flat_map(Task::planned_gaps).map(|gap| gap.description).collect()
    }

    /// Returns the number of this node's replicas.
    pub(super) fn replicas(&self) -> usize {
        self.tasks.iter().filter(|task| task.replica.is_some()).count() + self.coordinators.len()
    }
}
