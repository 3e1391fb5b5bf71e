//! The disk space that a trim frees. Brokers remove whole segments, so it can be much less than the
//! size of the deleted records.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::admin::Admin;
use client::cluster::ClusterView;
use protocol::extension::{PlannedTrim, PredictTrim, TrimEffect};
use protocol::ids::{NodeId, Offset, TopicId, TopicPartition};
use tokio::time::{sleep, timeout};

use crate::output::{shortened, size};

/// The longest wait for the brokers' answers. A trim must work while a broker hangs.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause between two checks whether the brokers have freed the space.
const PAUSE: Duration = Duration::from_millis(250);
/// The longest wait for that.
const FREED_TIMEOUT: Duration = Duration::from_secs(15);

type Effects = BTreeMap<(TopicPartition, NodeId), TrimEffect>;

/// The prediction of the brokers for a trim.
pub(super) struct TrimEstimate {
    request: PredictTrim,
    partitions: BTreeMap<(TopicId, i32), TopicPartition>,
    effects: Effects,
}

impl TrimEstimate {
    /// Asks the brokers what these start offsets would free. Returns `None` if none of them reports
    /// it, as with Kafka.
    pub(super) async fn of(
        admin: &Admin,
        view: &ClusterView,
        starts: impl Iterator<Item = (&TopicPartition, Offset)>,
    ) -> Option<Self> {
        let mut request = PredictTrim::default();
        let mut partitions = BTreeMap::new();
        for (topic_partition, start) in starts {
            let id = view.topics.get(&topic_partition.topic)?.id;
            let partition = topic_partition.partition.get();
            request.partitions.push(PlannedTrim { topic_id: id.0, partition, start: start.get() });
            partitions.insert((id, partition), topic_partition.clone());
        }
        let mut estimate = Self { request, partitions, effects: Effects::new() };
        estimate.effects = estimate.ask(admin).await?;
        Some(estimate)
    }

    async fn ask(&self, admin: &Admin) -> Option<Effects> {
        let asking = admin.ask_all(&self.request, "predict a trim");
        let responses = timeout(ANSWER_TIMEOUT, asking).await.ok()?.ok()?.items;
        let named = responses.into_iter().filter_map(|(broker, effect)| {
            let partition = self.partitions.get(&(TopicId(effect.topic_id), effect.partition))?;
            Some(((partition.clone(), broker), effect))
        });
        Some(named.collect()).filter(|effects: &Effects| !effects.is_empty())
    }

    /// Says what the trim would free.
    pub(super) fn prediction(&self) -> String {
        let freed = sum(self.effects.values().map(|effect| effect.freed_bytes));
        format!("would free {}{}", amount(freed, &self.effects), remainder(freed, &self.effects))
    }

    /// Waits until the brokers have freed what they can in the `trimmed` partitions, and says what
    /// that was.
    pub(super) async fn outcome(
        mut self,
        admin: &Admin,
        trimmed: &BTreeSet<TopicPartition>,
    ) -> Option<String> {
        self.partitions.retain(|_, partition| trimmed.contains(partition));
        let pending = |effects: &Effects| sum(effects.values().map(|effect| effect.freed_bytes));
        let mut current = self.ask(admin).await?;
        let wait = async {
            while pending(&current) > 0 {
                sleep(PAUSE).await;
                let Some(later) = self.ask(admin).await else { break };
                current = later;
            }
        };
        let _ = timeout(FREED_TIMEOUT, wait).await;
        let freed = sum(current.iter().filter_map(|(replica, effect)| {
            Some(self.effects.get(replica)?.deleted_bytes.saturating_sub(effect.deleted_bytes))
        }));
        let amount = amount(freed, &self.effects);
        let remainder = remainder(freed, &current);
        Some(match pending(&current) {
            0 => format!("freed {amount}{remainder}"),
            more => format!("freed {amount} so far, and {} will follow{remainder}", size(more)),
        })
    }
}

fn sum(bytes: impl Iterator<Item = i64>) -> u64 {
    bytes.filter_map(|bytes| u64::try_from(bytes).ok()).fold(0, u64::saturating_add)
}

fn amount(freed: u64, effects: &Effects) -> String {
    match freed {
        0 => "no disk space".into(),
        _ if effects.values().any(|effect| effect.is_delayed) => {
            format!("{} on all brokers (files are deleted after file.delete.delay.ms)", size(freed))
        }
        _ => format!("{} on all brokers", size(freed)),
    }
}

/// Returns a clause that says why no more is freed, and which offsets would free more.
fn remainder(freed: u64, effects: &Effects) -> String {
    let kept = |effect: &TrimEffect| effect.deleted_bytes.saturating_sub(effect.freed_bytes);
    let mut better = BTreeMap::new();
    for ((partition, _), effect) in effects {
        if effect.better_start >= 0 && (freed == 0 || kept(effect) > 0) {
            let start = better.entry(partition).or_insert(effect.better_start);
            *start = effect.better_start.max(*start);
        }
    }
    if better.is_empty() {
        return String::new();
    }
    let better = shortened(
        better.iter().map(|(partition, start)| format!("{partition} to {start}")).collect(),
    );
    format!(
        "; {} of deleted records stay in segments that also hold later records (to free more, trim {})",
        size(sum(effects.values().map(kept))),
        better.join(", ")
    )
}
