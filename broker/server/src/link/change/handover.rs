//! The handover: copies group offsets and transactional ids to the cluster that takes over.

use std::collections::BTreeMap;

use client::Error;
use client::admin::Admin;
use client::offsets::{Committed, CommittedOffset};
use engine::controller::RaiseLeaderEpochs;
use engine::switch::Direction;
use futures::future::join_all;
use parking_lot::Mutex;
use protocol::ids::{LeaderEpoch, NodeId, Offset, TopicName, TopicPartition};
use protocol::link::{CoordinateSwitch, ImportedProducer};
use protocol::{ErrorCode, Isolation};

use super::groups::{CONCURRENT_MAX, link_groups, transactions};
use super::observe::ends;
use super::scope::Scope;
use crate::link::peer;
use crate::link::queues::{Pass, QueueCopier};
use crate::link::sources::LinkSource;

/// The maximum number of transactional ids in one request to another broker.
const IMPORTS_MAX: usize = 1_000;

/// The offsets that both clusters had in an earlier round, by group.
pub(in crate::link) type EqualOffsets = Mutex<BTreeMap<String, BTreeMap<TopicPartition, Offset>>>;

/// Determines what happens to the offsets that the receiving cluster has already.
#[derive(Clone, Copy)]
pub(in crate::link) enum Mode<'a> {
    /// They advance. They are rewound or deleted only if they were equal before, because a consumer may still be using that cluster.
    Follow(&'a EqualOffsets),
    /// They are replaced, because that cluster takes the groups over.
    Rewind,
    /// They are replaced, or deleted if the other cluster lacks them, because they are only copies.
    Mirror,
}

impl Scope {
    /// Hands over everything but the records. `coordinator_epoch` is the highest one among the copied transaction markers.
    pub(super) async fn hand_over(
        &self,
        direction: Direction,
        coordinator_epoch: i32,
    ) -> Result<(), String> {
        let (from, to) = self.sides(direction);
        // A periodic round that began before the logs were equal could overwrite the final offsets with older ones.
        self.call_all(&CoordinateSwitch::AwaitOffsets(self.change.link.clone())).await?;
        let (moves, partitions) = (self.transition.moves_coordinators(), self.partitions());
        let mode =
            if moves && direction == Direction::Forward { Mode::Mirror } else { Mode::Rewind };
        let failures =
            Box::pin(copy_offsets(from, to, &self.source, &partitions, &self.here, mode)).await;
        // Unless the groups move now, one that has members there has moved already.
        if let Some(error) = failures.iter().find(|error| moves || !has_members(error)) {
            return Err(format!("cannot hand over the group offsets: {error}"));
        }
        let pass = if matches!(mode, Mode::Mirror) { Pass::Mirror } else { Pass::Final };
        let failures = Box::pin(self.copy_queues(direction, pass)).await;
        let failures = failures.map_err(|error| format!("cannot hand over the groups: {error}"))?;
        if let Some(failure) = failures.first() {
            return Err(format!("cannot hand over group {failure}"));
        }
        if moves && direction == Direction::Forward {
            let imported = Box::pin(self.import_producers(coordinator_epoch)).await;
            imported.map_err(|why| format!("cannot hand over the transactional ids: {why}"))?;
        }
        Ok(())
    }

    /// Makes a pass over the share groups and streams groups. Returns those that have failed.
    pub(in crate::link) async fn copy_queues(
        &self,
        direction: Direction,
        pass: Pass,
    ) -> Result<Vec<String>, Error> {
        let ((from, to), partitions) = (self.sides(direction), &self.partitions());
        QueueCopier { from, to, here: &self.here, source: &self.source, partitions, pass }
            .copy()
            .await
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
                peer::call(&self.broker, coordinator, &CoordinateSwitch::Import(some.to_vec()))
                    .await?;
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
    mode: Mode<'_>,
) -> Vec<Error> {
    let ends = Box::pin(ends(read_at, partitions, Isolation::ReadUncommitted)).await;
    let (ends, listed) = match (ends, link_groups(from, source).await) {
        (Ok(ends), Ok(listed)) => (ends, listed),
        (Err(error), _) | (_, Err(error)) => return vec![error],
    };
    // No broker lists a group whose coordinator is down or moving. A handover therefore also asks for those that it has copied before.
    let known = match mode {
        Mode::Rewind | Mode::Mirror => link_groups(to, source).await,
        Mode::Follow(equal) => Ok(equal.lock().keys().cloned().collect()),
    };
    let known = match known {
        Ok(known) => known,
        Err(error) => return vec![error],
    };
    let (groups, mut failures) = (Vec::from_iter(listed.union(&known)), Vec::new());
    for groups in groups.chunks(CONCURRENT_MAX) {
        let copying: Vec<_> =
            groups.iter().map(|group| copy_group(from, to, group, &ends, mode)).collect();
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

async fn copy_group(
    from: &Admin,
    to: &Admin,
    group: &str,
    ends: &BTreeMap<TopicPartition, Offset>,
    mode: Mode<'_>,
) -> Result<(), Error> {
    let mut offsets = Committed::new();
    for (of, committed) in from.committed_offsets(group).await? {
        if let (Some(committed), Some(end)) = (committed, ends.get(&of)) {
            // The two clusters have different leader epochs for the records that were appended here.
            let (offset, leader_epoch) = (committed.offset.min(*end), LeaderEpoch::NONE);
            offsets.insert(of, CommittedOffset { offset, leader_epoch, ..committed });
        }
    }
    let before = match mode {
        Mode::Follow(equal) => equal.lock().get(group).cloned().unwrap_or_default(),
        Mode::Rewind | Mode::Mirror => BTreeMap::new(),
    };
    let is_mirror = matches!(mode, Mode::Mirror);
    if offsets.is_empty() && before.is_empty() && !is_mirror {
        return Ok(());
    }
    let held = to.committed_offsets(group).await?;
    let held: Committed = held.into_iter().filter_map(|(of, it)| Some((of, it?))).collect();
    let is_copy =
        |of: &TopicPartition| is_mirror || before.get(of) == held.get(of).map(|it| &it.offset);
    let stale = held
        .keys()
        .filter(|of| ends.contains_key(*of) && !offsets.contains_key(*of) && is_copy(of));
    let stale = Vec::from_iter(stale.cloned());
    if !stale.is_empty() {
        to.delete_offsets(group, &stale).await?.into_iter().try_for_each(|(_, deleted)| deleted)?;
    }
    offsets.retain(|of, new| {
        matches!(mode, Mode::Rewind)
            || is_copy(of)
            || held.get(of).is_none_or(|old| old.offset <= new.offset)
    });
    let equal: BTreeMap<_, _> = offsets.iter().map(|(of, it)| (of.clone(), it.offset)).collect();
    offsets.retain(|of, new| {
        held.get(of).is_none_or(|old| old.offset != new.offset || old.metadata != new.metadata)
    });
    if !offsets.is_empty() {
        to.commit_offsets(group, &offsets).await?;
    }
    match mode {
        Mode::Follow(all) if equal.is_empty() => drop(all.lock().remove(group)),
        Mode::Follow(all) => drop(all.lock().insert(group.to_owned(), equal)),
        Mode::Rewind | Mode::Mirror => {}
    }
    Ok(())
}

/// Returns whether a commit has failed because the group has members.
pub(in crate::link) fn has_members(error: &Error) -> bool {
    error.code() == Some(ErrorCode::UnknownMemberId)
}
