//! The handover: copies group offsets and transactional ids to the cluster that takes over.

use std::collections::{BTreeMap, BTreeSet};

use client::Error;
use client::admin::Admin;
use client::offsets::{Committed, CommittedOffset};
use engine::controller::RaiseLeaderEpochs;
use engine::switch::Direction;
use futures::future::join_all;
use protocol::ids::{LeaderEpoch, NodeId, Offset, TopicName, TopicPartition};
use protocol::link::LinkState;
use protocol::{ErrorCode, Isolation};

use super::groups::{CONCURRENT_MAX, transactions};
use super::observe::ends;
use super::scope::{Scope, linked_partitions};
use crate::link::peer::{self, ImportedProducer, PeerRequest};
use crate::node::links::LinkSource;

/// The maximum number of transactional ids in one request to another broker.
const IMPORTS_MAX: usize = 1_000;

/// Determines whether a copied offset may replace a higher one.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::link) enum Rewind {
    /// The receiving cluster takes the group over.
    Yes,
    /// A consumer may still be using the receiving cluster.
    No,
}

impl Scope {
    /// Hands over everything but the records. `coordinator_epoch` is the highest one among the copied transaction markers.
    pub(super) async fn hand_over(
        &self,
        direction: Direction,
        coordinator_epoch: i32,
    ) -> Result<(), String> {
        if self.others_are_joined {
            return Ok(());
        }
        let (from, to) = self.sides(direction);
        // A periodic round that began before the logs were equal could overwrite the final offsets with older ones.
        self.call_all(&PeerRequest::AwaitOffsets(self.change.link.clone())).await?;
        let moves = self.moves_coordinators();
        let partitions = match moves {
            true => linked_partitions(&self.broker, &self.change.link, |state| {
                direction == Direction::Forward || state != LinkState::Copying
            }),
            false => Vec::new(),
        };
        let partitions = [partitions, self.partitions()].concat();
        // A topic that stays switched may lag at the source, and its consumers keep reading here.
        let copying = copy_offsets(from, to, &self.source, &partitions, &self.here, Rewind::Yes);
        let failures = Box::pin(copying).await;
        // Unless the groups move now, one that has members there has moved already.
        if let Some(error) = failures.iter().find(|error| moves || !has_members(error)) {
            return Err(format!("cannot hand over the group offsets: {error}"));
        }
        if moves && direction == Direction::Forward {
            let imported = Box::pin(self.import_producers(coordinator_epoch)).await;
            imported.map_err(|why| format!("cannot hand over the transactional ids: {why}"))?;
        }
        Ok(())
    }

    async fn import_producers(&self, coordinator_epoch: i32) -> Result<(), String> {
        const IDLE: &[&str] = &["Empty", "CompleteCommit", "CompleteAbort"];
        let idle = transactions(&self.there, IDLE).await.map_err(|error| error.to_string())?;
        if idle.is_empty() {
            return Ok(());
        }
        self.prepare_coordinators(LeaderEpoch(coordinator_epoch)).await?;
        let (image, mut by_coordinator) = (self.broker.image(), BTreeMap::<NodeId, Vec<_>>::new());
        for (id, known) in idle {
            let coordinator =
                image.coordinator(TopicName::TRANSACTION_STATE, &id).and_then(|it| it.1);
            let coordinator =
                coordinator.ok_or_else(|| format!("{id:?} has no coordinator here"))?;
            let (producer, epoch, timeout_ms) =
                (known.producer, known.epoch.get(), known.timeout_ms);
            let committed = known.state.strip_prefix("Complete").map(|outcome| outcome == "Commit");
            let imported = ImportedProducer { id, producer, epoch, timeout_ms, committed };
            by_coordinator.entry(coordinator).or_default().push(imported);
        }
        for (coordinator, producers) in by_coordinator {
            for some in producers.chunks(IMPORTS_MAX) {
                peer::call(&self.broker, coordinator, &PeerRequest::Import(some.to_vec())).await?;
            }
        }
        Ok(())
    }

    /// Creates the transaction coordinators, with epochs that the copied partitions accept.
    async fn prepare_coordinators(&self, above: LeaderEpoch) -> Result<(), String> {
        let name = TopicName::new(TopicName::TRANSACTION_STATE).expect("the name is valid");
        if self.broker.image().topic(&name).is_none() {
            self.broker.auto_create(vec![name.clone()]).await;
        }
        let topic = self.broker.image().topic(&name).cloned();
        let topic = topic.ok_or_else(|| format!("topic {name} cannot be created"))?;
        let low = topic.numbered().filter(|(_, partition)| partition.leader_epoch < above);
        let partitions = low.map(|(index, _)| ((topic.id, index), above)).collect();
        let raised = self.broker.controller.submit(RaiseLeaderEpochs { partitions }).await;
        raised.map_err(|error| error.to_string())?.map_err(|refusal| refusal.message)
    }
}

/// Copies the offsets of the link's groups in these partitions, never beyond the log ends in `read_at`. Returns the failures.
pub(in crate::link) async fn copy_offsets(
    from: &Admin,
    to: &Admin,
    source: &LinkSource,
    partitions: &[TopicPartition],
    read_at: &Admin,
    rewind: Rewind,
) -> Vec<Error> {
    let ends = Box::pin(ends(read_at, partitions, Isolation::ReadUncommitted)).await;
    let (ends, listed) = match (ends, link_groups(from, source).await) {
        (Ok(ends), Ok(listed)) => (ends, listed),
        (Err(error), _) | (_, Err(error)) => return vec![error],
    };
    // No broker lists a group whose coordinator is down or moving. A handover therefore also asks for those that it has copied before.
    let known = match rewind {
        Rewind::Yes => link_groups(to, source).await,
        Rewind::No => Ok(BTreeSet::new()),
    };
    let known = match known {
        Ok(known) => known,
        Err(error) => return vec![error],
    };
    let (groups, mut failures) = (Vec::from_iter(listed.union(&known)), Vec::new());
    for groups in groups.chunks(CONCURRENT_MAX) {
        let copying: Vec<_> =
            groups.iter().map(|group| copy_group(from, to, group, &ends, rewind)).collect();
        let copied = join_all(copying).await;
        for (group, result) in groups.iter().zip(copied) {
            let Err(error) = result else { continue };
            // The link cannot have copied a group that it may not describe.
            if listed.contains(*group) || error.code() != Some(ErrorCode::GroupAuthorizationFailed)
            {
                failures.push(error);
            }
        }
    }
    failures
}

async fn link_groups(admin: &Admin, source: &LinkSource) -> Result<BTreeSet<String>, Error> {
    let names = admin.list_groups().await?.into_iter().map(|it| it.group);
    Ok(names.filter(|name| source.groups.has(name)).collect())
}

async fn copy_group(
    from: &Admin,
    to: &Admin,
    group: &str,
    ends: &BTreeMap<TopicPartition, Offset>,
    rewind: Rewind,
) -> Result<(), Error> {
    let mut offsets = Committed::new();
    for (of, committed) in from.committed_offsets(group).await? {
        if let (Some(committed), Some(end)) = (committed, ends.get(&of)) {
            // The two clusters have different leader epochs for the records that were appended here.
            let (offset, leader_epoch) = (committed.offset.min(*end), LeaderEpoch::NONE);
            offsets.insert(of, CommittedOffset { offset, leader_epoch, ..committed });
        }
    }
    if offsets.is_empty() {
        return Ok(());
    }
    let held = to.committed_offsets(group).await?;
    offsets.retain(|of, new| {
        let old = held.get(of).and_then(Option::as_ref);
        old.is_none_or(|old| {
            let differs = old.offset != new.offset || old.metadata != new.metadata;
            differs && (rewind == Rewind::Yes || old.offset <= new.offset)
        })
    });
    if offsets.is_empty() { Ok(()) } else { to.commit_offsets(group, &offsets).await }
}

/// Returns whether a commit has failed because the group has members.
pub(in crate::link) fn has_members(error: &Error) -> bool {
    error.code() == Some(ErrorCode::UnknownMemberId)
}
