//! The facts for the health report about pipelines. `client::health` has the rules that evaluate
//! them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use client::health::PipelineFacts;
use futures::future::join_all;
use protocol::extension::{DescribePipelines, Pipelines};
use protocol::ids::{NodeId, TopicName};
use tokio::time::timeout;

use crate::Broker;
use crate::logs::topic::sets_write_caching;

impl Broker {
    /// Returns the facts of all live brokers that respond within `wait`, regardless of any user's
    /// permissions.
    pub async fn pipeline_facts(self: &Arc<Self>, wait: Duration) -> PipelineFacts {
        let ask = |id: NodeId| async move {
            if id == self.node.id {
                return self.blocking(|broker| broker.describe_pipelines()).await.ok();
            }
            self.node
                .peers
                .call_for_task("pipelines", id, &DescribePipelines::default(), 0)
                .await
                .ok()?
                .content
        };
        let live = Vec::from_iter(self.image().brokers().active().map(|broker| broker.id));
        let responses = join_all(live.into_iter().map(|id| timeout(wait, ask(id)))).await;
        let asked = responses.len();
        let reports = Vec::from_iter(responses.into_iter().flatten().flatten());
        PipelineFacts { are_complete: reports.len() == asked, reports }
    }

    /// Records the times of leader changes for the rule about silent topics, and forgets old
    /// writers and failures. Must be called every few seconds.
    pub fn refresh_activity(&self) {
        let now = self.node.platform.clock.instant();
        self.access.writers.refresh(&self.image(), now);
        self.access.clients.evict_idle(now);
        self.queues.failures.evict_ended(now);
    }

    /// Returns only the writes to these topics.
    pub(crate) fn describe_writes(&self, names: &[String]) -> Pipelines {
        let now = self.node.platform.clock.instant();
        let image = self.image();
        let names = BTreeSet::from_iter(names);
        let known = names.into_iter().filter_map(|name| image.topic(name.as_str()));
        let topics = known.filter_map(|topic| self.access.writers.of(topic, now)).collect();
        Pipelines { topics, ..Pipelines::default() }
    }

    /// Returns this broker's facts. The backlogs are those of each group's last sample.
    pub(crate) fn describe_pipelines(&self) -> Pipelines {
        let now = self.node.platform.clock.instant();
        let backlogs = self.coordinators.backlogs_needing_attention();
        let image = self.image();
        let are_commits_synced = !sets_write_caching(&image, TopicName::CONSUMER_OFFSETS);
        let mut facts = Pipelines {
            limits: self.limit_usage(),
            commit_waits: self.coordinators.commit_waits.limited(now, are_commits_synced),
            refusals: self.access.refusals.list(&image, now),
            topics: self.access.writers.list(&image, now),
            backlogs,
            dropouts: self.coordinators.dropouts(),
            dismissals: self.config().telemetry.health_dismissed_findings.clone(),
            wall_time_ms: self.wall_time().get(),
            ..Pipelines::default()
        };
        self.queues.failures.add_to(&mut facts, &image, now);
        facts
    }
}
