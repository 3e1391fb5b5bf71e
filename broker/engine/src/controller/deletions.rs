//! The deletion of topics, at once or by way of the [trash](crate::metadata::Trash).
//!
//! A topic returns from the trash with its ISR, like a topic whose brokers were all down. A broker
//! that has lost its replica meanwhile reports that before it creates a log, and therefore never
//! leads without the records.

use std::sync::Arc;

use protocol::ErrorCode;
use protocol::ids::{LeaderEpoch, NodeId, TimestampMs, TopicId, TopicName};

use super::draft::Draft;
use super::leaders::{ClusterEvent, update_leaders_of};
use super::{ApiError, Controller, Duplicates, eligible, links, quotas, topics};
use crate::metadata::codec::structs;
use crate::metadata::{
    Image, MissedMarker, MissedMarkerRecord, Partition, RemoveTopicRecord, RestoreTopicRecord,
    Topic, TopicRef, TrashState, TrashStateRecord, TrashTopicRecord,
};

/// A request to delete topics permanently.
#[derive(Clone, Debug, PartialEq)]
pub struct DeleteTopics {
    /// The topics. Each succeeds or fails on its own.
    pub topics: Vec<TopicRef>,
}

/// A request to delete topics so that they can be undeleted. Internal topics and the copies of a
/// link are deleted permanently.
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

/// A broker's request to free the disk space of its replicas of deleted topics. A topic is purged
/// if that would leave a partition without a complete replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DropTrashedReplicas {
    /// The broker.
    pub broker: NodeId,
    /// The topics, as in [`PurgeTopics`].
    pub topics: Vec<(TopicId, TimestampMs)>,
}

/// A coordinator's request to store the markers of a transaction that [some topics
/// lack](crate::metadata::Image::lacking_marker).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreMissedMarkers {
    /// Each name in the transaction that such a topic had, with its marker.
    pub markers: Vec<(TopicName, MissedMarker)>,
}

/// A request to finish the undeletes of topics that have been out of the trash for longer than any
/// transaction lasts. Retention applies to them again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FinishUndeletes {
    /// The topics, as in [`PurgeTopics`].
    pub topics: Vec<(TopicId, TimestampMs)>,
}

/// A request to correct deletion times that are too early because of a wrong clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CorrectDeletionTimes {
    /// The topics, as in [`PurgeTopics`], each with the true time.
    pub topics: Vec<((TopicId, TimestampMs), TimestampMs)>,
}

structs! {
    CorrectDeletionTimes { topics }
    DropTrashedReplicas { broker, topics }
    StoreMissedMarkers { markers }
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
        let mut results = Vec::new();
        for topic in topics {
            let result = match duplicates.check(topic, || topic.to_string()) {
                Ok(()) => self.delete_topic(topic, trash, draft),
                Err(error) => Err(error),
            };
            results.push(result);
        }
        results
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

        let can_be_undeleted = !name.is_internal() && image.links().topic(id).is_none();
        let Some(request) = trash.filter(|_| can_be_undeleted) else {
            draft.add(RemoveTopicRecord { id });
            return Ok(DeletedTopic { name, id });
        };

        // The time identifies a deletion, so it must differ from the last one, whatever the clocks
        // say.
        let earliest = TimestampMs(image.trash().deleted_at(id).map_or(0, TimestampMs::get) + 1);
        // The partitions return with this leader epoch, so it must be above all of theirs.
        let next_epochs = topic.partitions.iter().map(|partition| partition.leader_epoch.get() + 1);
        let epoch = LeaderEpoch(next_epochs.max().unwrap_or(0));
        draft.add(TrashTopicRecord { id, deleted_at: request.at.max(earliest) });
        change_state(id, draft, |state| {
            state.deleted_by = Arc::clone(&request.by);
            state.corrected_deleted_at = None;
            state.dropped.clear();
            state.names.retain(|former| *former != name);
            state.names.push(name.clone());
            state.epoch = epoch;
        });
        Ok(DeletedTopic { name, id })
    }
}

/// Changes the state of a topic's last deletion.
fn change_state(id: TopicId, draft: &mut Draft, change: impl FnOnce(&mut TrashState)) {
    let before =
        draft.image().trash().history(id).map(|history| history.state.clone()).unwrap_or_default();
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
    // The partitions have no leaders, and have missed all changes of brokers and settings.
    eligible::clear_if_isr_suffices(draft);
    update_leaders_of(
        trashed.topic.numbered().map(|(index, _)| (id, index)),
        ClusterEvent::ControllerChanged,
        draft,
    );
    Ok(())
}

/// Deletes topics in the trash permanently, and returns them.
pub(super) fn purge(request: &PurgeTopics, draft: &mut Draft) -> Vec<DeletedTopic> {
    let mut purged = Vec::new();
    for &(id, deleted_at) in &request.topics {
        let Some(topic) = find_in_trash(id, deleted_at, draft.image()) else { continue };
        let name = topic.name.clone();
        purge_topic(id, draft);
        purged.push(DeletedTopic { name, id });
    }
    purged
}

fn purge_topic(id: TopicId, draft: &mut Draft) {
    // The same record deletes a live topic.
    assert!(draft.image().trash().get(id).is_some(), "only a topic in the trash may be purged");
    draft.add(RemoveTopicRecord { id });
}

/// Returns a topic in the trash, unless it has been undeleted and deleted again since `deleted_at`.
fn find_in_trash(id: TopicId, deleted_at: TimestampMs, image: &Image) -> Option<&Arc<Topic>> {
    let trashed = image.trash().get(id)?;
    (trashed.deleted_at == deleted_at).then_some(&trashed.topic)
}

/// Returns the topics whose replicas the broker may delete.
pub(super) fn drop_trashed_replicas(
    request: &DropTrashedReplicas,
    draft: &mut Draft,
) -> Vec<DeletedTopic> {
    let mut dropped_topics = Vec::new();
    for &(id, deleted_at) in &request.topics {
        let image = draft.image();
        let Some(topic) = find_in_trash(id, deleted_at, image) else { continue };
        let dropped_by =
            image.trash().history(id).map_or(&[][..], |history| &history.state.dropped);
        if dropped_by.contains(&request.broker) {
            continue;
        }
        let keeps_replica = |other: &NodeId| {
            *other != request.broker
                && !dropped_by.contains(other)
                && image.brokers().get(*other).is_some()
        };
        let survives = |partition: &Arc<Partition>| {
            let mut complete_replicas = partition.isr.iter().chain(&*partition.eligible);
            !partition.replicas.contains(&request.broker) || complete_replicas.any(keeps_replica)
        };
        let name = topic.name.clone();
        if topic.partitions.iter().all(survives) {
            change_state(id, draft, |state| state.dropped.push(request.broker));
        } else {
            // An undelete would bring the topic back without some of its records.
            purge_topic(id, draft);
        }
        dropped_topics.push(DeletedTopic { name, id });
    }
    dropped_topics
}

pub(super) fn correct_times(request: &CorrectDeletionTimes, draft: &mut Draft) {
    for &((id, deleted_at), at) in &request.topics {
        if find_in_trash(id, deleted_at, draft.image()).is_some() {
            change_state(id, draft, |state| {
                state.corrected_deleted_at = state.corrected_deleted_at.max(Some(at))
            });
        }
    }
}

pub(super) fn store_missed_markers(request: &StoreMissedMarkers, draft: &mut Draft) {
    for (name, marker) in &request.markers {
        for (id, epoch) in Vec::from_iter(draft.image().lacking_marker(name, marker.producer)) {
            draft.add(MissedMarkerRecord { id, epoch, marker: marker.clone() });
        }
    }
}

pub(super) fn finish_undeletes(request: &FinishUndeletes, draft: &mut Draft) {
    for &(id, deleted_at) in &request.topics {
        if draft
            .image()
            .trash()
            .restored(id)
            .is_some_and(|restored| restored.deleted_at == deleted_at)
        {
            change_state(id, draft, |state| {
                state.names.clear();
                state.finished_epoch = state.epoch;
                state.is_retention_paused = false;
            });
        }
    }
}
