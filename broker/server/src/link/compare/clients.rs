//! Compares the groups and the transactional ids of both clusters.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use client::Error;
use client::admin::Admin;
use engine::link::{Check, FailedPrecondition};
use futures::future::join_all;
use protocol::ids::{Offset, TopicPartition};
use protocol::link::LinkAction;

use crate::link::change::context::ChangeContext;
use crate::link::change::groups::{CONCURRENT_MAX, active_groups, link_groups, transactions};

/// The advice for groups whose offsets at the source are beyond those here.
pub(super) const AHEAD_AT_SOURCE: &str = "If consumers still use the source, move them, and set \
    their offsets here with `sapwood group seek`. If you have rewound or deleted the groups here, \
    finish with --force.";

/// Committed offsets, by group and partition.
type Offsets = BTreeMap<(String, TopicPartition), Offset>;

/// The committed offset of a group in one partition, in both clusters.
struct OffsetPair {
    group: String,
    partition: TopicPartition,
    target: Option<Offset>,
    source: Offset,
}

impl fmt::Display for OffsetPair {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { group, partition, target, source } = self;
        let target = target.map_or("none".to_owned(), |offset| offset.to_string());
        write!(f, "\"{group}\" in {partition} ({target} here, {source} at the source)")
    }
}

impl ChangeContext {
    /// Returns the ways in which the command would make a group lose its offsets.
    pub(super) async fn compare_groups(&self) -> Result<Vec<FailedPrecondition>, Error> {
        if let Some(conflict) = self.compare_group_types().await? {
            return Ok(vec![conflict]);
        }
        let found = match self.change.action {
            // A switch observes the members at the source itself, and waits for them to leave.
            LinkAction::Switch => vec![
                Box::pin(self.ahead_here()).await?,
                Box::pin(self.blocked_by_members()).await?,
                Box::pin(self.running_here()).await?,
                Box::pin(self.refused_queues()).await?,
            ],
            LinkAction::Finish => vec![
                Box::pin(self.members_at_source()).await?,
                Box::pin(self.ahead_at_source()).await?,
                Box::pin(self.starts_ahead_at_source()).await?,
            ],
        };
        Ok(found.into_iter().flatten().collect())
    }

    /// Finds the offsets here that the offset transfer would rewind.
    async fn ahead_here(&self) -> Result<Option<FailedPrecondition>, Error> {
        let mut groups = link_groups(&self.target, &self.source).await?;
        // The offset transfer cannot change a group that has members here.
        for running in active_groups(&self.target, &self.source, |_| true).await? {
            groups.remove(&running.group);
        }
        let mut compared = self.compare_offsets(&groups).await?;
        compared.retain(|pair| pair.target > Some(pair.source));
        let remedy = "If that lasts for more than a minute, set the same offsets in both clusters \
                      with `sapwood group seek`.";
        let ahead = compared.iter().map(ToString::to_string);
        Ok(FailedPrecondition::of(Check::Groups, "groups are ahead here", ahead, remedy))
    }

    /// Finds the offsets that the offset transfer cannot store, because their group has members
    /// here.
    pub(in crate::link) async fn blocked_by_members(
        &self,
    ) -> Result<Option<FailedPrecondition>, Error> {
        let mut groups = BTreeSet::new();
        let mut assigned = BTreeSet::new();
        for running in active_groups(&self.target, &self.source, |group| !group.is_share()).await? {
            for partition in running.members.iter().flat_map(|member| &member.assignment) {
                assigned.insert((running.group.clone(), partition.clone()));
            }
            groups.insert(running.group);
        }
        let mut blocked = Vec::new();
        for pair in self.compare_offsets(&groups).await? {
            // A member that reads the copy, and has overtaken the source, has moved already.
            let is_read_here = assigned.contains(&(pair.group.clone(), pair.partition.clone()));
            let has_moved = is_read_here && pair.target > Some(pair.source);
            if pair.target != Some(pair.source) && !has_moved {
                blocked.push(pair.to_string());
            }
        }
        let problem = "groups cannot take the source's offsets while they have members here";
        let remedy = "Stop these members until the switch, or exclude the groups from the link.";
        Ok(FailedPrecondition::of(Check::Groups, problem, blocked, remedy))
    }

    /// Finds the offsets that are higher at the source than here.
    async fn ahead_at_source(&self) -> Result<Option<FailedPrecondition>, Error> {
        let groups = link_groups(&self.source_admin, &self.source).await?;
        let mut compared = self.compare_offsets(&groups).await?;
        compared.retain(|pair| pair.target < Some(pair.source));
        let ahead = compared.iter().map(ToString::to_string);
        Ok(FailedPrecondition::of(
            Check::Groups,
            "groups are ahead at the source",
            ahead,
            AHEAD_AT_SOURCE,
        ))
    }

    /// Returns each offset that the source has for these groups in the link's topics, with ours.
    async fn compare_offsets(&self, groups: &BTreeSet<String>) -> Result<Vec<OffsetPair>, Error> {
        // Ours are read first, so that a group that runs at the source cannot seem ahead here.
        let ours = offsets(&self.target, groups).await?;
        let theirs = offsets(&self.source_admin, groups).await?;
        let mut pairs = Vec::new();
        for (key, source) in theirs {
            let target = ours.get(&key).copied();
            let (group, partition) = key;
            if self.has_topic(&partition.topic) {
                pairs.push(OffsetPair { group, partition, target, source });
            }
        }
        Ok(pairs)
    }

    /// Finds the transactional ids whose producer ids Kafka assigned before this cluster was
    /// adopted. Unlike other producers, they keep their id after a restart.
    pub(super) async fn check_transactional_ids(
        &self,
    ) -> Result<Option<FailedPrecondition>, Error> {
        if self.change.action != LinkAction::Switch {
            return Ok(None);
        }
        let assigned = self.manager.node.image().producer_ids();
        let mut ambiguous = Vec::new();
        for (id, known) in transactions(&self.target, &[]).await? {
            if assigned.is_ambiguous(known.producer) {
                ambiguous.push(format!("\"{id}\""));
            }
        }
        Ok(FailedPrecondition::of(
            Check::TransactionalIds,
            "the copied logs may have other producers with the same ids as these",
            ambiguous,
            "Give their producers new transactional ids, and wait until the old ones have expired.",
        ))
    }
}

async fn offsets(admin: &Admin, groups: &BTreeSet<String>) -> Result<Offsets, Error> {
    let groups = Vec::from_iter(groups);
    let mut all = Offsets::new();
    for groups in groups.chunks(CONCURRENT_MAX) {
        let fetching: Vec<_> = groups.iter().map(|group| admin.committed_offsets(group)).collect();
        for (group, fetched) in groups.iter().zip(join_all(fetching).await) {
            let committed = fetched?
                .into_iter()
                .filter_map(|(topic_partition, offset)| Some((topic_partition, offset?.offset)));
            all.extend(
                committed
                    .map(|(topic_partition, offset)| (((*group).clone(), topic_partition), offset)),
            );
        }
    }
    Ok(all)
}
