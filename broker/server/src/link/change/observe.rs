//! Observes both clusters for a switch.

use std::collections::BTreeMap;
use std::time::Duration;

use client::Error;
use client::admin::{Admin, GroupDescription, GroupMember};
use client::cluster::TopicSelection;
use client::offsets::{OffsetAt, ReadEpoch, epoch_ends};
use engine::switch::{DirectMember, Direction, Observation, Progress, SourceEnd};
use protocol::Isolation;
use protocol::extension::REGISTRY_GROUP;
use protocol::ids::{Offset, TopicName, TopicPartition};
use protocol::link::CoordinateSwitch;

use super::groups::{movable_groups, transactions};
use super::scope::Scope;
use crate::link::switching::RELAY_PREFIX;

/// Kafka's names for the states of a transaction whose markers have not all been written.
const OPEN: &[&str] = &["Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"];

impl Scope {
    /// Observes the clients, then the logs at the source, then the logs here. A transaction that has ended in the first step therefore
    /// has its markers in the second.
    pub(super) async fn observe(
        &self,
        direction: Direction,
        drains: bool,
    ) -> Result<Observation, String> {
        if drains {
            self.progress(true).await?;
        }
        let text = |error: Error| error.to_string();
        let mut seen = Box::pin(self.clients(direction)).await.map_err(text)?;
        let partitions = self.partitions();
        let ends = Box::pin(self.source_ends(&partitions)).await?;
        let mut progress = self.progress(drains).await?;
        for (of, end) in partitions.iter().zip(ends) {
            let here =
                progress.remove(of).ok_or_else(|| format!("partition {of} has no leader"))?;
            seen.partitions.push((here, end));
        }
        Ok(seen)
    }

    /// Asks every broker for the partitions that it leads. Any of them may have forwarded a request.
    pub(super) async fn progress(
        &self,
        drains: bool,
    ) -> Result<BTreeMap<TopicPartition, Progress>, String> {
        let image = self.broker.image();
        let request = CoordinateSwitch::Report { topics: self.version.topics.clone(), drains };
        let replies = self.call_all(&request).await?;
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
        self.broker.check_source(&self.source, &view)?;
        for (topic, linked) in &self.topics {
            let there = view.topics.get(&topic.name).filter(|it| it.id == linked.source_id);
            if there.is_none_or(|it| it.partitions.len() != topic.partitions.len()) {
                let name = &topic.name;
                return Err(format!(
                    "topic {name} has a different id or partition count at the source"
                ));
            }
        }
        let current = |of: &TopicPartition| {
            let epoch = view.partition(of)?.leader_epoch;
            Some((of.clone(), ReadEpoch { read: epoch, leader: epoch }))
        };
        let epochs: BTreeMap<_, _> = partitions.iter().filter_map(current).collect();
        let appended: BTreeMap<_, _> =
            epoch_ends(&self.source.cluster, &epochs).await.into_iter().collect();
        let stable = ends(&self.there, partitions, Isolation::ReadCommitted).await.map_err(text)?;
        let visible =
            ends(&self.there, partitions, Isolation::ReadUncommitted).await.map_err(text)?;
        let end = |of: &TopicPartition| {
            let both = visible.get(of).copied().zip(stable.get(of).copied());
            let end = both.map(|(high_watermark, last_stable)| {
                let is_replicated = match appended.get(of) {
                    Some(Ok(end)) => end.as_ref().is_none_or(|it| it.end <= high_watermark),
                    // Before Kafka 2.3, only brokers may ask.
                    Some(Err(Error::Unsupported { .. })) => true,
                    Some(Err(_)) | None => false,
                };
                SourceEnd { high_watermark, last_stable, is_replicated }
            });
            end.ok_or_else(|| format!("the source does not report the end of partition {of}"))
        };
        partitions.iter().map(end).collect()
    }

    async fn clients(&self, direction: Direction) -> Result<Observation, Error> {
        let mut seen = Observation::default();
        let (handing_over, taking_over) = self.sides(direction);
        if self.transition.moves_coordinators() {
            let mut groups = movable_groups(taking_over, &self.source).await?;
            groups.retain(|group| self.is_affected(group));
            seen.occupied_groups = groups.into_iter().map(|it| it.group).collect();
        }
        if direction == Direction::Forward {
            seen.direct_members = self.direct_members().await?;
        }
        let (names, now) = (self.names(), self.broker.date());
        // Every transactional id moves back, and the source could mistake an EndTxn for a retry of its own last one.
        let all_move = direction == Direction::Back;
        for (id, open) in transactions(handing_over, OPEN).await? {
            // A transaction that has only offsets so far may be about to write to any topic.
            let mut topics = open.partitions.iter().map(|of| &of.topic);
            if all_move
                || topics.clone().all(|it| it.is_internal())
                || topics.any(|it| names.contains(it))
            {
                let age = open.started.map_or(0, |at| now.get().saturating_sub(at.get()));
                seen.open_transactions
                    .push((id, Duration::from_millis(age.try_into().unwrap_or(0))));
            }
        }
        Ok(seen)
    }

    /// Returns the members that read the link's topics at the source.
    pub(in crate::link) async fn direct_members(&self) -> Result<Vec<DirectMember>, Error> {
        let mut found = Vec::new();
        for group in movable_groups(&self.there, &self.source).await? {
            if self.is_affected(&group) || self.is_rival_registry(&group) {
                let direct = group.members.into_iter().filter(|member| !is_relayed(member));
                found.extend(direct.map(|GroupMember { client_id, host, .. }| DirectMember {
                    group: group.group.clone(),
                    client_id,
                    host,
                }));
            }
        }
        Ok(found)
    }

    /// Returns whether a group belongs to another schema registry, which could assign the same ids as ours after the switch.
    fn is_rival_registry(&self, group: &GroupDescription) -> bool {
        group.group == REGISTRY_GROUP
            && self.broker.config().schemas.enable
            && self.topics.iter().any(|(topic, _)| *topic.name == *TopicName::SCHEMAS)
    }

    /// Returns whether a group reads one of the topics, or would be split in two when its coordinator moves.
    fn is_affected(&self, group: &GroupDescription) -> bool {
        let is_selected = |of: &TopicPartition| self.has_topic(&of.topic);
        group.members.iter().any(|member| member.assignment.iter().any(is_selected))
            || (group.members.iter().any(is_relayed) && self.transition.moves_coordinators())
    }
}

pub(in crate::link) fn is_relayed(member: &GroupMember) -> bool {
    member.client_id.starts_with(RELAY_PREFIX)
}

/// Returns the ends of partitions in either cluster.
pub(in crate::link) async fn ends(
    admin: &Admin,
    partitions: &[TopicPartition],
    isolation: Isolation,
) -> Result<BTreeMap<TopicPartition, Offset>, Error> {
    let wanted = partitions.iter().map(|of| (of.clone(), OffsetAt::End)).collect();
    let mut ends = BTreeMap::new();
    for (of, listed) in admin.list_offsets(&wanted, isolation).await? {
        ends.extend(listed?.offset.map(|end| (of, end)));
    }
    Ok(ends)
}
