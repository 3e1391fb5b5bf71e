//! Observes both clusters for a switch.

use std::collections::BTreeMap;

use client::Error;
use client::admin::{Admin, GroupDescription, GroupMember};
use client::cluster::TopicSelection;
use client::offsets::{OffsetAt, ReadEpoch, epoch_ends};
use engine::link::{Check, FailedPrecondition, Observation, SourceEnd};
use protocol::Isolation;
use protocol::extension::REGISTRY_GROUP;
use protocol::ids::{Offset, TopicName, TopicPartition};
use protocol::link::{CoordinateSwitch, Progress};

use super::context::ChangeContext;
use super::groups::{active_groups, transactions};

/// Kafka's names for the states of a transaction whose markers have not all been written.
const OPEN: &[&str] = &["Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"];

/// The protocol types of the groups that read topics, unlike those of Kafka Connect or a registry.
const CONSUMING_PROTOCOL_TYPES: [&str; 3] = ["consumer", "share", "streams"];

impl ChangeContext {
    /// Observes the clients, then the logs at the source, then the logs here. A transaction that
    /// has ended in the first step therefore has its markers in the second.
    pub(super) async fn observe(&self) -> Result<Observation, String> {
        let text = |error: Error| error.to_string();
        let members = Box::pin(self.members_at_source()).await.map_err(text)?;
        let open_transactions = Box::pin(self.open_transactions()).await.map_err(text)?;
        let names = self.partitions();
        let ends = Box::pin(self.source_ends(&names)).await?;
        let mut progress = self.progress().await?;
        let mut partitions = Vec::new();
        for (name, end) in names.iter().zip(ends) {
            let target = progress.remove(name);
            let target = target.ok_or_else(|| format!("partition {name} has no leader"))?;
            partitions.push((target, end));
        }
        Ok(Observation { partitions, members, open_transactions })
    }

    /// Asks every broker for the partitions that it leads.
    async fn progress(&self) -> Result<BTreeMap<TopicPartition, Progress>, String> {
        let image = self.manager.node.image();
        let request = CoordinateSwitch::Report(self.version.topics.clone());
        let replies = self.call_active(&request).await?;
        let mut all = BTreeMap::new();
        for (id, reported) in replies {
            for progress in reported {
                let known = image.partition(&progress.topic, progress.index);
                if known.is_some_and(|known| known.leader == Some(id)) {
                    all.insert(progress.partition(), progress);
                }
            }
        }
        Ok(all)
    }

    async fn source_ends(&self, partitions: &[TopicPartition]) -> Result<Vec<SourceEnd>, String> {
        let text = |error: Error| error.to_string();
        let wanted = TopicSelection::Topics(self.names().into_iter().collect());
        let view = self.source.cluster.refresh(wanted).await.map_err(text)?;
        self.manager.check_source(&self.source, &view)?;
        for (topic, linked) in &self.topics {
            let source = view.topics.get(&topic.name).filter(|found| found.id == linked.source_id);
            if source.is_none_or(|found| found.partitions.len() != topic.partitions.len()) {
                let name = &topic.name;
                return Err(format!(
                    "topic {name} has a different id or partition count at the source"
                ));
            }
        }
        let current = |topic_partition: &TopicPartition| {
            let epoch = view.partition(topic_partition)?.leader_epoch;
            Some((topic_partition.clone(), ReadEpoch { read: epoch, leader: epoch }))
        };
        let epochs: BTreeMap<_, _> = partitions.iter().filter_map(current).collect();
        let appended: BTreeMap<_, _> =
            epoch_ends(&self.source.cluster, &epochs).await.into_iter().collect();
        let stable =
            ends(&self.source_admin, partitions, Isolation::ReadCommitted).await.map_err(text)?;
        let visible =
            ends(&self.source_admin, partitions, Isolation::ReadUncommitted).await.map_err(text)?;
        let end = |topic_partition: &TopicPartition| {
            let both =
                visible.get(topic_partition).copied().zip(stable.get(topic_partition).copied());
            let end = both.map(|(high_watermark, last_stable)| {
                let is_replicated = match appended.get(topic_partition) {
                    Some(Ok(end)) => end.as_ref().is_none_or(|epoch| epoch.end <= high_watermark),
                    // Before Kafka 2.3, only brokers may ask.
                    Some(Err(Error::Unsupported { .. })) => true,
                    Some(Err(_)) | None => false,
                };
                SourceEnd { high_watermark, last_stable, is_replicated }
            });
            end.ok_or_else(|| {
                format!("the source does not report the end of partition {topic_partition}")
            })
        };
        partitions.iter().map(end).collect()
    }

    /// Returns the transactional ids whose open transactions at the source may concern the link.
    async fn open_transactions(&self) -> Result<Vec<String>, Error> {
        let mut ids = Vec::new();
        for (id, open) in transactions(&self.source_admin, OPEN).await? {
            // A transaction that has only offsets so far may be about to write to any topic.
            let has_only_offsets =
                open.partitions.iter().all(|topic_partition| topic_partition.topic.is_internal());
            if has_only_offsets
                || open
                    .partitions
                    .iter()
                    .any(|topic_partition| self.has_topic(&topic_partition.topic))
            {
                ids.push(id);
            }
        }
        Ok(ids)
    }

    /// Finds the group members that read the link's topics at the source.
    pub(in crate::link) async fn members_at_source(
        &self,
    ) -> Result<Option<FailedPrecondition>, Error> {
        let mut members = Vec::new();
        for group in active_groups(&self.source_admin, &self.source, |_| true).await? {
            if !self.may_read_link(&group) && !self.is_other_registry(&group) {
                continue;
            }
            for GroupMember { client_id, host, .. } in &group.members {
                members
                    .push(format!("client \"{client_id}\" at {host} in group \"{}\"", group.group));
            }
        }
        let problem = "group members are connected to the source";
        let remedy = "Stop them, and wait until their groups are empty.";
        Ok(FailedPrecondition::of(Check::Members, problem, members, remedy))
    }

    /// Returns whether a group belongs to another schema registry, which could assign the same ids
    /// as ours after the switch.
    fn is_other_registry(&self, group: &GroupDescription) -> bool {
        group.group == REGISTRY_GROUP
            && self.manager.node.config().schemas.enable
            && self.topics.iter().any(|(topic, _)| *topic.name == *TopicName::SCHEMAS)
    }

    /// Returns whether a group with members reads one of the link's topics, or may be about to.
    pub(in crate::link) fn may_read_link(&self, group: &GroupDescription) -> bool {
        let mut assigned = group.members.iter().flat_map(|member| &member.assignment).peekable();
        // A group shows no assignment while it rebalances.
        if assigned.peek().is_none() {
            return CONSUMING_PROTOCOL_TYPES.contains(&group.protocol_type.as_str());
        }
        assigned.any(|partition| self.has_topic(&partition.topic))
    }
}

/// Returns the ends of partitions in either cluster.
pub(in crate::link) async fn ends(
    admin: &Admin,
    partitions: &[TopicPartition],
    isolation: Isolation,
) -> Result<BTreeMap<TopicPartition, Offset>, Error> {
    let wanted =
        partitions.iter().map(|topic_partition| (topic_partition.clone(), OffsetAt::End)).collect();
    let mut ends = BTreeMap::new();
    for (topic_partition, listed) in admin.list_offsets(&wanted, isolation).await? {
        ends.extend(listed?.offset.map(|end| (topic_partition, end)));
    }
    Ok(ends)
}
