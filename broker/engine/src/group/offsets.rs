//! Fetches and deletes committed offsets. Commits are in `commit`, expiry is in `expiry`.

use protocol::ErrorCode;
use protocol::ids::{PartitionIndex, TopicId, TopicName};

use super::consumer::ConsumerGroup;
use super::ids::GroupId;
use super::machine::Coordinator;
use super::messages::{
    DeleteGroupReply, FetchTopic, FetchedPartition, FetchedTopic, OffsetDelete, OffsetDeleteReply,
    OffsetFetch, OffsetFetchReply,
};
use super::records::{CommittedOffset, Record};
use super::stored::StoredGroup;
use crate::machine::Out;
use crate::metadata::Trash;

impl Coordinator {
    /// Returns the committed offsets of a group. An unknown group has none.
    pub(super) fn fetch(&self, request: OffsetFetch) -> OffsetFetchReply {
        let group = self.stored.group(&request.group);
        let consumer = group.and_then(|group| group.consumer.as_deref());
        if let (Some((member, epoch)), Some(group)) = (&request.member, consumer)
            && let Err(error) = group.validate_fetch(member, *epoch)
        {
            return OffsetFetchReply { group: request.group, error, topics: Vec::new() };
        }
        let topics = match (request.topics, group) {
            (Some(topics), group) => {
                topics.into_iter().map(|topic| fetched(topic, group)).collect()
            }
            (None, Some(group)) => all_offsets(group),
            (None, None) => Vec::new(),
        };
        let mut reply = OffsetFetchReply { group: request.group, error: ErrorCode::None, topics };
        if request.require_stable {
            self.hide_staged(&mut reply);
        }
        reply
    }

    /// Returns an error for offsets that an open transaction may change (KIP-447). Otherwise a
    /// consumer could process records twice.
    fn hide_staged(&self, reply: &mut OffsetFetchReply) {
        for topic in &mut reply.topics {
            for commit in &mut topic.partitions {
                if self.stored.is_staged(&reply.group, &topic.name, commit.partition) {
                    let error = ErrorCode::UnstableOffsetCommit;
                    *commit = FetchedPartition::failed(commit.partition, error);
                }
            }
        }
    }

    /// Deletes offsets in topics that the group does not consume (KIP-496).
    pub(super) fn delete_offsets(
        &self,
        request: OffsetDelete,
        out: &mut Out<Self>,
    ) -> OffsetDeleteReply {
        let id = &request.group;
        if let Err(error) = self.validate_offset_delete(id) {
            return OffsetDeleteReply { error, topics: Vec::new() };
        }
        let live = self.live.get(id).filter(|group| !group.members.is_empty());
        let stored = self.stored.group(id);
        let subscribed = stored.map(StoredGroup::subscribed_topics).unwrap_or_default();
        let mut topics = Vec::with_capacity(request.topics.len());
        for FetchTopic { name, partitions, .. } in request.topics {
            let is_consumed =
                live.is_some_and(|group| group.wants(&name)) || subscribed.contains(&*name);
            let error =
                if is_consumed { ErrorCode::GroupSubscribedToTopic } else { ErrorCode::None };
            let is_stored =
                |partition| stored.is_some_and(|group| group.offset(&name, partition).is_some());
            for &partition in
                partitions.iter().filter(|&&partition| !is_consumed && is_stored(partition))
            {
                out.record(offset_tombstone(id, &name, partition));
            }
            let partitions = partitions.into_iter().map(|partition| (partition, error)).collect();
            topics.push((name, partitions));
        }
        OffsetDeleteReply { error: ErrorCode::None, topics }
    }

    /// Checks whether offsets may be deleted. A group keeps all of them while it has members whose
    /// subscriptions we cannot read.
    fn validate_offset_delete(&self, id: &GroupId) -> Result<(), ErrorCode> {
        if id.is_empty() {
            return Err(ErrorCode::InvalidGroupId);
        }
        match self.live.get(id) {
            Some(group) if !group.members.is_empty() && !group.is_consumer() => {
                Err(ErrorCode::NonEmptyGroup)
            }
            Some(_) => Ok(()),
            None if self.stored.group(id).is_some() => Ok(()),
            None => Err(ErrorCode::GroupIdNotFound),
        }
    }

    /// Deletes a group without members, with all its offsets.
    pub(super) fn delete_group(&mut self, id: GroupId, out: &mut Out<Self>) -> DeleteGroupReply {
        let error = self.try_delete_group(&id, out).err().unwrap_or(ErrorCode::None);
        DeleteGroupReply { group: id, error }
    }

    fn try_delete_group(&mut self, id: &GroupId, out: &mut Out<Self>) -> Result<(), ErrorCode> {
        let stored = self.stored.group(id);
        match self.live.get(id) {
            _ if self.stored.has_staged(id) => return Err(ErrorCode::NonEmptyGroup),
            None if stored.is_none() => return Err(ErrorCode::GroupIdNotFound),
            None if stored
                .is_some_and(|group| group.has_consumers() || group.has_roster_members()) =>
            {
                return Err(ErrorCode::NonEmptyGroup);
            }
            // The host first deletes the state at the share coordinators.
            None if stored.and_then(StoredGroup::share).is_some_and(|group| group.has_state()) => {
                return Err(ErrorCode::GroupDeletionFailed);
            }
            Some(group) if group.state != super::state::GroupState::Empty => {
                return Err(ErrorCode::NonEmptyGroup);
            }
            _ => {}
        }
        if let Some(stored) = stored {
            for (topic, partitions) in &stored.offsets {
                for partition in partitions.keys() {
                    out.record(offset_tombstone(id, topic, *partition));
                }
            }
            if stored.metadata.is_some() {
                out.record(Record::Group { group: id.clone(), value: None });
            }
            for record in stored.roster_tombstones(id) {
                out.record(record);
            }
            for entry in stored.consumer.as_deref().into_iter().flat_map(ConsumerGroup::tombstones)
            {
                out.record(Record::Consumer { group: id.clone(), entry: entry.into() });
            }
        }
        self.forget_live(id);
        self.departures.remove(id);
        Ok(())
    }
}

/// Returns the tombstone of a committed offset.
pub(super) fn offset_tombstone(
    group: &GroupId,
    topic: &TopicName,
    partition: PartitionIndex,
) -> Record {
    Record::Offset { group: group.clone(), topic: topic.clone(), partition, value: None }
}

/// Returns the committed offsets of `group` in these partitions.
fn fetched(topic: FetchTopic, group: Option<&StoredGroup>) -> FetchedTopic {
    let FetchTopic { name, id, partitions } = topic;
    let is_of_this_topic = |commit: &&CommittedOffset| {
        id == TopicId::ZERO || commit.topic_id == TopicId::ZERO || commit.topic_id == id
    };
    // The topic may have just returned from the trash.
    let hidden_name = Some(id).filter(|id| *id != TopicId::ZERO).map(Trash::hidden_name);
    let position = |partition| {
        let commit = group
            .and_then(|group| {
                group
                    .offset(&name, partition)
                    .or_else(|| group.offset(hidden_name.as_ref()?, partition))
                    .filter(|_| !name.starts_with(Trash::PREFIX))
            })
            .filter(is_of_this_topic);
        commit.map_or_else(
            || FetchedPartition::none(partition),
            |commit| fetched_partition(partition, commit),
        )
    };
    let partitions = partitions.into_iter().map(position).collect();
    FetchedTopic { name, id, partitions }
}

/// Returns all committed offsets of a group, except those in deleted topics.
pub(super) fn all_offsets(group: &StoredGroup) -> Vec<FetchedTopic> {
    let topics = group.offsets.iter().filter(|(name, _)| !name.starts_with(Trash::PREFIX)).map(
        |(name, partitions)| {
            let id = partitions.values().next().map_or(TopicId::ZERO, |commit| commit.topic_id);
            let partitions = partitions
                .iter()
                .map(|(partition, commit)| fetched_partition(*partition, commit))
                .collect();
            FetchedTopic { name: name.clone(), id, partitions }
        },
    );
    topics.collect()
}

fn fetched_partition(partition: PartitionIndex, commit: &CommittedOffset) -> FetchedPartition {
    FetchedPartition {
        partition,
        offset: commit.offset,
        leader_epoch: commit.leader_epoch,
        metadata: commit.metadata.clone(),
        committed: Some(commit.committed).filter(|at| *at != CommittedOffset::TIMESTAMP_PENDING),
        error: ErrorCode::None,
    }
}
