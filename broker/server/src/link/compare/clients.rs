//! Compares the groups and the transactional ids of both clusters.

use std::collections::{BTreeMap, BTreeSet};

use client::Error;
use client::admin::Admin;
use engine::link::{Check, Obstacle};
use engine::metadata::ProducerIds;
use engine::switch::connected_members;
use futures::future::join_all;
use protocol::ids::{Offset, TopicPartition};
use protocol::link::{LinkAction, LinkState};

use crate::link::change::groups::{CONCURRENT_MAX, active_groups, link_groups, transactions};
use crate::link::change::scope::Scope;
use crate::link::switching::RELAY_PREFIX;

const EXCLUDE: &str = "Exclude these groups from the link, or delete their offsets here.";

const ALIGN: &str = "If that lasts for more than a few seconds, stop their consumers in the wrong cluster, and set the same offsets in \
                     both with `sapwood group seek`.";

/// Committed offsets, by group and partition.
type Offsets = BTreeMap<(String, TopicPartition), Offset>;

impl Scope {
    /// Returns the obstacle that the members who reach the source through this cluster are, if there are any.
    pub(super) async fn relayed_members(&self) -> Result<Option<Obstacle>, Error> {
        let groups = active_groups(&self.there, &self.source).await?;
        let members = groups.iter().flat_map(|group| {
            let ids = group.members.iter().filter_map(|it| it.client_id.strip_prefix(RELAY_PREFIX));
            ids.map(move |id| format!("client \"{id}\" in group \"{}\"", group.group))
        });
        let problem = "members would form a second group here";
        Ok(Obstacle::of(
            Check::RelayedMembers,
            problem,
            members,
            "Move them back to the source first.",
        ))
    }

    /// Returns the ways in which the command would make a group lose its offsets.
    pub(super) async fn of_groups(&self) -> Result<Vec<Obstacle>, Error> {
        if let Some(conflict) = self.of_group_types().await? {
            return Ok(vec![conflict]);
        }
        let mut found = match (self.change.action, self.transition.from) {
            (LinkAction::Finish, _) => vec![connected_members(&self.direct_members().await?)],
            // The offsets here are only copies, and the handover replaces them.
            (_, LinkState::Joined) => Vec::new(),
            _ => Box::pin(self.hidden_here()).await?,
        };
        if matches!(self.change.action, LinkAction::Finish | LinkAction::SwitchBack) {
            found.push(Box::pin(self.ahead_at_source()).await?);
        }
        found.extend(Box::pin(self.of_queues()).await?);
        Ok(found.into_iter().flatten().collect())
    }

    /// Returns the obstacle that the offsets are which the source has beyond those here, if there are any.
    async fn ahead_at_source(&self) -> Result<Option<Obstacle>, Error> {
        let groups = link_groups(&self.there, &self.source).await?;
        let theirs = offsets(&self.there, &groups).await?;
        let ours = offsets(&self.here, &groups).await?;
        let ahead = ahead(&theirs, &ours).filter(|((_, of), ..)| self.has_topic(&of.topic));
        let ahead = ahead.map(|(key, theirs, ours)| described(key, ours, Some(theirs)));
        Ok(Obstacle::of(Check::Groups, "groups are further at the source", ahead, ALIGN))
    }

    /// Returns the members and offsets here that the source's would hide or replace.
    async fn hidden_here(&self) -> Result<Vec<Option<Obstacle>>, Error> {
        let (action, forwards) = (self.change.action, self.transition.moves_coordinators());
        let groups = link_groups(&self.here, &self.source).await?;
        let ours = offsets(&self.here, &groups).await?;
        let mut active = active_groups(&self.here, &self.source).await?;
        let mut further = Vec::new();
        if action != LinkAction::SwitchBack {
            let theirs = offsets(&self.there, &groups).await?;
            // A switch without a join keeps a group that the source lacks, and one that has moved here already.
            let is_kept = |group: &str, theirs: Option<Offset>| {
                !forwards && (theirs.is_none() || active.iter().any(|it| it.group == group))
            };
            let ahead = ahead(&ours, &theirs).filter(|((group, of), _, theirs)| {
                self.has_topic(&of.topic) && !is_kept(group, *theirs)
            });
            further.extend(ahead.map(|(key, ours, theirs)| described(key, Some(ours), theirs)));
        }
        let outside = ours.keys().filter(|(_, of)| forwards && !self.has_topic(&of.topic));
        let outside: BTreeSet<_> =
            outside.map(|(group, of)| format!("\"{group}\" in {}", of.topic)).collect();
        active.retain(|group| {
            let mut assigned = group.members.iter().flat_map(|member| &member.assignment);
            action == LinkAction::Join
                || (forwards && assigned.any(|of| !self.has_topic(&of.topic)))
        });
        let active = active.iter().map(|group| format!("\"{}\"", group.group));
        Ok(vec![
            Obstacle::of(
                Check::Groups,
                "the source would coordinate groups that have members here",
                active,
                "Stop them, or exclude these groups from the link.",
            ),
            Obstacle::of(
                Check::Groups,
                "the source would coordinate groups that read topics outside the link",
                outside,
                EXCLUDE,
            ),
            Obstacle::of(Check::Groups, "groups are further here", further, ALIGN),
        ])
    }

    /// Returns the obstacle that this cluster's transactional ids are, if the command would give one of them to another producer.
    pub(super) async fn of_transactional_ids(&self) -> Result<Option<Obstacle>, Error> {
        let finishes = self.change.action == LinkAction::Finish;
        if self.transition.from == LinkState::Joined || (finishes && self.transition.from.is_copy())
        {
            return Ok(None);
        }
        let ours = transactions(&self.here, &[]).await?;
        if ours.is_empty() {
            return Ok(None);
        }
        let theirs: BTreeMap<_, _> = transactions(&self.there, &[]).await?.into_iter().collect();
        if finishes {
            let taken_over = ours.iter().filter(|(id, ours)| {
                theirs
                    .get(id)
                    .is_some_and(|it| it.producer == ours.producer && it.epoch > ours.epoch)
            });
            let (problem, ids) = (
                "newer producers at the source have fenced those here",
                taken_over.map(|(id, _)| format!("\"{id}\"")),
            );
            return Ok(Obstacle::of(
                Check::TransactionalIds,
                problem,
                ids,
                "Restart the newer ones here.",
            ));
        }
        let forwards = self.transition.moves_coordinators();
        let differing = ours.iter().filter(|(id, ours)| {
            match theirs.get(id).filter(|theirs| theirs.producer == ours.producer) {
                // The source would fence the current instance, and accept one that was fenced here.
                Some(theirs) => forwards && theirs.epoch < ours.epoch,
                None => forwards || ProducerIds::is_low(ours.producer),
            }
        });
        let (problem, remedy) = match forwards {
            true => (
                "the source would coordinate these ids, but does not know their producers",
                "Stop these producers, and wait until the ids have expired here (transactional.id.expiration.ms).",
            ),
            false => (
                "the copied logs may have other producers with the same ids as these",
                "Give their producers new transactional ids, and wait until the old ones have expired.",
            ),
        };
        Ok(Obstacle::of(
            Check::TransactionalIds,
            problem,
            differing.map(|(id, _)| format!("\"{id}\"")),
            remedy,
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

/// Returns the offsets of one cluster that are beyond those of the other, each with the other's.
fn ahead<'a>(
    one: &'a Offsets,
    other: &'a Offsets,
) -> impl Iterator<Item = (&'a (String, TopicPartition), Offset, Option<Offset>)> {
    let both = one.iter().map(|(key, offset)| (key, *offset, other.get(key).copied()));
    both.filter(|(_, one, other)| Some(*one) > *other)
}

fn described(
    (group, of): &(String, TopicPartition),
    here: Option<Offset>,
    source: Option<Offset>,
) -> String {
    let [here, source] = [here, source].map(|it| it.map_or("none".to_owned(), |it| it.to_string()));
    format!("\"{group}\" in {of} ({here} here, {source} at the source)")
}
