//! Compares the groups and the transactional ids of both clusters.

use std::collections::{BTreeMap, BTreeSet};

use client::Error;
use client::admin::Admin;
use engine::link::{Check, Obstacle};
use futures::future::join_all;
use protocol::ids::{Offset, TopicPartition};
use protocol::link::LinkAction;

use crate::link::change::groups::{CONCURRENT_MAX, active_groups, link_groups, transactions};
use crate::link::change::scope::Scope;

/// Committed offsets, by group and partition.
type Offsets = BTreeMap<(String, TopicPartition), Offset>;

impl Scope {
    /// Returns the ways in which the command would make a group lose its offsets.
    pub(super) async fn of_groups(&self) -> Result<Vec<Obstacle>, Error> {
        if let Some(conflict) = self.of_group_types().await? {
            return Ok(vec![conflict]);
        }
        let found = match self.change.action {
            // A switch observes the members at the source itself, and waits for them to leave.
            LinkAction::Switch => vec![
                Box::pin(self.further_here()).await?,
                Box::pin(self.running_here()).await?,
                Box::pin(self.refused_queues()).await?,
            ],
            LinkAction::Finish => vec![
                Box::pin(self.members_at_source()).await?,
                Box::pin(self.only_at_source()).await?,
            ],
        };
        Ok(found.into_iter().flatten().collect())
    }

    /// Returns the obstacle that the offsets here are which the handover would rewind, if any.
    async fn further_here(&self) -> Result<Option<Obstacle>, Error> {
        let mut groups = link_groups(&self.here, &self.source).await?;
        // A group with members has moved here already, and the handover leaves it alone.
        for moved in active_groups(&self.here, &self.source, |_| true).await? {
            groups.remove(&moved.group);
        }
        // These are read first, so that a group that is still running cannot seem further here.
        let ours = offsets(&self.here, &groups).await?;
        let theirs = offsets(&self.there, &groups).await?;
        let mut further = Vec::new();
        for (key, here) in &ours {
            let (group, partition) = key;
            let Some(source) = theirs.get(key) else { continue };
            if here > source && self.has_topic(&partition.topic) {
                further.push(format!(
                    "\"{group}\" in {partition} ({here} here, {source} at the source)"
                ));
            }
        }
        let remedy = "If that lasts for more than a few seconds, set the same offsets in both \
                      clusters with `sapwood group seek`.";
        Ok(Obstacle::of(Check::Groups, "groups are further here", further, remedy))
    }

    /// Returns the obstacle that the transactional ids are whose producer ids Kafka assigned before
    /// this cluster was adopted, if any. Unlike other producers, they keep their id after a restart.
    pub(super) async fn of_transactional_ids(&self) -> Result<Option<Obstacle>, Error> {
        if self.change.action != LinkAction::Switch {
            return Ok(None);
        }
        let assigned = self.broker.image().producer_ids();
        let mut ambiguous = Vec::new();
        for (id, known) in transactions(&self.here, &[]).await? {
            if assigned.is_ambiguous(known.producer) {
                ambiguous.push(format!("\"{id}\""));
            }
        }
        Ok(Obstacle::of(
            Check::TransactionalIds,
            "the copied logs may have other producers with the same ids as these",
            ambiguous,
            "Give their producers new transactional ids, and wait until the old ones have expired.",
        ))
    }
}

async fn offsets(admin: &Admin, groups: &BTreeSet<String>) -> Result<Offsets, Error> {
    let (groups, mut all) = (Vec::from_iter(groups), Offsets::new());
    for groups in groups.chunks(CONCURRENT_MAX) {
        let fetching: Vec<_> = groups.iter().map(|group| admin.committed_offsets(group)).collect();
        for (group, fetched) in groups.iter().zip(join_all(fetching).await) {
            let committed = fetched?.into_iter().filter_map(|(of, it)| Some((of, it?.offset)));
            all.extend(committed.map(|(of, offset)| (((*group).clone(), of), offset)));
        }
    }
    Ok(all)
}
