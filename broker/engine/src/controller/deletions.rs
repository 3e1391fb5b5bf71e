//! The deletion of topics, at once or by way of the [trash](crate::metadata::Trash).
//!
//! A topic returns from the trash with its ISR, like a topic whose brokers were all down. A broker
//! that has lost its copy meanwhile reports that before it creates a log, and therefore never leads
//! without the records.

use std::sync::Arc;

use protocol::ErrorCode;
use protocol::ids::{LeaderEpoch, NodeId, TimestampMs, TopicId, TopicName};

use super::draft::Draft;
use super::leaders::{ClusterEvent, update_leaders_of};
use super::{ApiError, Controller, Duplicates, eligible, links, quotas, topics};
use crate::metadata::codec::structs;
use crate::metadata::{
    MissedMarker, MissedMarkerRecord, Partition, RemoveTopicRecord, RestoreTopicRecord, TopicRef,
    TrashState, TrashStateRecord, TrashTopicRecord,
};

/// A request to delete topics for good.
#[derive(Clone, Debug, PartialEq)]
pub struct DeleteTopics {
    /// The topics. Each succeeds or fails on its own.
    pub topics: Vec<TopicRef>,
}

/// A request to delete topics so that they can be undeleted. Internal topics and the copies of a
/// link are deleted for good.
#[derive(Clone, Debug, PartialEq)]
pub struct TrashTopics {
    /// The topics. Each succeeds or fails on its own.
    pub topics: Vec<TopicRef>,
    /// The current time.
    pub at: TimestampMs,
    /// The principal that deletes them.
    pub by: Arc<str>,
}

/// A topic that was deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeletedTopic {
    /// The name.
    pub name: TopicName,
    /// The topic id.
    pub id: TopicId,
}

/// A request to bring a topic back from the trash.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestoreTopic {
    /// The topic.
    pub id: TopicId,
    /// Its name from now on. It is validated here.
    pub name: String,
    /// The current time.
    pub at: TimestampMs,
}

/// A request to erase topics in the trash. The reply lists those that were there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PurgeTopics {
    /// The topics, each with the time of its deletion, so that a late request cannot erase a topic
    /// that was deleted again.
    pub topics: Vec<(TopicId, TimestampMs)>,
}

/// A broker needs the room of its copies of deleted topics. A topic is purged if that would leave a
/// partition without a complete copy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DropCopies {
    /// The broker.
    pub broker: NodeId,
    /// The topics, as in [`PurgeTopics`].
    pub topics: Vec<(TopicId, TimestampMs)>,
}

/// A coordinator has ended a transaction whose markers [some topics
/// lack](crate::metadata::Image::lacking_marker).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeepMarkers {
    /// Each name in the transaction that such a topic had, with its marker.
    pub markers: Vec<(TopicName, MissedMarker)>,
}

/// Topics have been back from the trash for longer than any transaction lasts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FinishUndeletes {
    /// The topics, as in [`PurgeTopics`].
    pub topics: Vec<(TopicId, TimestampMs)>,
}

/// A broker has seen that deletions happened later than their times say.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RedateDeletions {
    /// The topics, as in [`PurgeTopics`], each with the true time.
    pub topics: Vec<((TopicId, TimestampMs), TimestampMs)>,
}

structs! {
    RedateDeletions { topics }
    DropCopies { broker, topics }
    KeepMarkers { markers }
    FinishUndeletes { topics }
    DeleteTopics { topics }
    DeletedTopic { name, id }
    PurgeTopics { topics }
    RestoreTopic { id, name, at }
    TrashTopics { topics, at, by }
}

impl Controller {
    /// Deletes topics. If `trash` is set, they go to the trash where possible.
    pub(super) fn delete_topics(
        &self,
        topics: &[TopicRef],
        trash: Option<&TrashTopics>,
        draft: &mut Draft,
    ) -> Vec<Result<DeletedTopic, ApiError>> {
        let duplicates = Duplicates::among(topics.iter());
        let delete = |topic: &TopicRef| {
            duplicates.check(topic, || topic.to_string())?;
            self.delete_topic(topic, trash, draft)
        };
        topics.iter().map(delete).collect()
    }

    fn delete_topic(
        &self,
        topic: &TopicRef,
        trash: Option<&TrashTopics>,
        draft: &mut Draft,
    ) -> Result<DeletedTopic, ApiError> {
        if !self.options.delete_topics {
            let message = "topic deletion is disabled: delete.topic.enable is false";
            return Err(ApiError::new(ErrorCode::TopicDeletionDisabled, message));
        }
        let topic = topics::find(topic, draft)?;
        let image = draft.image();
        let name = topic.name.clone();
        let id = topic.id;
        links::check_deletable(topic, image)?;
        super::check_not_registry_topic(&name, "delete the topic", image)?;
        // A copy gets its settings from the link's source, so an operator could not remove its
        // protection here.
        if draft.topic_rules(&name).is_protected && !image.links().is_copy(id) {
            let message = format!(
                "topic {name} has deletion.protection=true; remove that setting before you delete it"
            );
            return Err(ApiError::new(ErrorCode::PolicyViolation, message));
        }
        let can_return = !name.is_internal() && image.links().topic(id).is_none();
        // The time identifies a deletion, so it must differ from the last one, whatever the clocks
        // say.
        let earliest = TimestampMs(image.trash().deleted_at(id).map_or(0, TimestampMs::get) + 1);
        let epoch = topic
            .partitions
            .iter()
            .map(|partition| partition.leader_epoch.get() + 1)
            .max()
            .unwrap_or(0);
        match trash.filter(|_| can_return) {
            Some(request) => {
                draft.add(TrashTopicRecord { id, deleted_at: request.at.max(earliest) });
                change_state(id, draft, |state| {
                    state.deleted_by = Arc::clone(&request.by);
                    state.redated = None;
                    state.dropped.clear();
                    state.names.retain(|former| *former != name);
                    state.names.push(name.clone());
                    state.epoch = LeaderEpoch(epoch);
                });
            }
            None => draft.add(RemoveTopicRecord { id }),
        }
        Ok(DeletedTopic { name, id })
    }
}

/// Changes the state of a topic's last deletion.
fn change_state(id: TopicId, draft: &mut Draft, change: impl FnOnce(&mut TrashState)) {
    let before = draft.image().trash().history(id).map(|it| it.state.clone()).unwrap_or_default();
    let mut state = before.clone();
    change(&mut state);
    if state != before {
        draft.add(TrashStateRecord { id, state });
    }
}

/// Lets `retention.ms` apply to an undeleted topic, because its owner has set it.
pub(super) fn resume_retention(topic: &str, draft: &mut Draft) {
    if let Some(id) = draft.image().topic(topic).map(|topic| topic.id) {
        change_state(id, draft, |state| state.is_retention_paused = false);
    }
}

pub(super) fn restore(request: &RestoreTopic, draft: &mut Draft) -> Result<(), ApiError> {
    let id = request.id;
    let Some(trashed) = draft.image().trash().get(id).cloned() else {
        let message = match draft.image().topics().by_id(id) {
            Some(topic) => {
                format!("the topic with id {id} is not deleted; its name is {}", topic.name)
            }
            None => format!("no deleted topic has the id {id}; it may have been purged"),
        };
        return Err(ApiError::new(ErrorCode::UnknownTopicId, message));
    };
    let name = topics::check_new_name(&request.name, draft)?;
    if name.is_internal() {
        return Err(ApiError::new(
            ErrorCode::InvalidTopicException,
            format!("{name} is an internal topic"),
        ));
    }
    quotas::check_partitions(&name, trashed.topic.partitions.len(), draft)?;
    draft.add(RestoreTopicRecord { id, name, restored_at: request.at });
    change_state(id, draft, |state| state.is_retention_paused = true);
    eligible::clear_if_isr_suffices(draft);
    update_leaders_of(
        trashed.topic.numbered().map(|(index, _)| (id, index)),
        ClusterEvent::TakenOver,
        draft,
    );
    Ok(())
}

pub(super) fn purge(request: &PurgeTopics, draft: &mut Draft) -> Vec<DeletedTopic> {
    let purge = |&(id, deleted_at): &(TopicId, TimestampMs)| {
        let name = draft
            .image()
            .trash()
            .get(id)
            .filter(|it| it.deleted_at == deleted_at)?
            .topic
            .name
            .clone();
        draft.add(RemoveTopicRecord { id });
        Some(DeletedTopic { name, id })
    };
    request.topics.iter().filter_map(purge).collect()
}

/// Returns the topics that the broker has given up.
pub(super) fn drop_copies(request: &DropCopies, draft: &mut Draft) -> Vec<DeletedTopic> {
    let drop_copy = |&(id, deleted_at): &(TopicId, TimestampMs)| {
        let image = draft.image();
        let topic = &image.trash().get(id).filter(|it| it.deleted_at == deleted_at)?.topic;
        let dropped = image.trash().history(id).map_or(&[][..], |it| &it.state.dropped);
        if dropped.contains(&request.broker) {
            return None;
        }
        let keeps = |other: &NodeId| {
            *other != request.broker
                && !dropped.contains(other)
                && image.brokers().get(*other).is_some()
        };
        let survives = |it: &Arc<Partition>| {
            !it.replicas.contains(&request.broker) || it.isr.iter().chain(&*it.eligible).any(keeps)
        };
        let name = topic.name.clone();
        if topic.partitions.iter().all(survives) {
            change_state(id, draft, |state| state.dropped.push(request.broker));
        } else {
            draft.add(RemoveTopicRecord { id });
        }
        Some(DeletedTopic { name, id })
    };
    request.topics.iter().filter_map(drop_copy).collect()
}

pub(super) fn redate(request: &RedateDeletions, draft: &mut Draft) {
    for &((id, deleted_at), at) in &request.topics {
        if draft.image().trash().get(id).is_some_and(|it| it.deleted_at == deleted_at) {
            change_state(id, draft, |state| state.redated = state.redated.max(Some(at)));
        }
    }
}

pub(super) fn keep_markers(request: &KeepMarkers, draft: &mut Draft) {
    for (name, marker) in &request.markers {
        for (id, epoch) in Vec::from_iter(draft.image().lacking_marker(name, marker.producer)) {
            draft.add(MissedMarkerRecord { id, epoch, marker: marker.clone() });
        }
    }
}

pub(super) fn finish_undeletes(request: &FinishUndeletes, draft: &mut Draft) {
    for &(id, deleted_at) in &request.topics {
        if draft.image().trash().restored(id).is_some_and(|it| it.deleted_at == deleted_at) {
            change_state(id, draft, |state| {
                state.names.clear();
                state.finished_epoch = state.epoch;
                state.is_retention_paused = false;
            });
        }
    }
}
