//! The deletion of topics, at once or by way of the [trash](crate::metadata::Trash).
//!
//! A topic returns from the trash with its ISR, like a topic whose brokers were all down. A broker that has lost its copy meanwhile
//! reports that before it creates a log, and therefore never leads without the records.

use protocol::ErrorCode;
use protocol::ids::{TimestampMs, TopicId, TopicName};

use super::draft::Draft;
use super::leaders::{ClusterEvent, settle_each};
use super::{ApiError, Controller, Duplicates, eligible, links, quotas, topics};
use crate::metadata::codec::structs;
use crate::metadata::{
    RemoveTopicRecord, RestoreTopicRecord, STORAGE_VERSION, TopicRef, TrashTopicRecord,
};

/// The maximum number of partitions in the trash. Beyond it, the oldest topics are purged.
const TRASHED_PARTITIONS_MAX: usize = 100_000;

/// A request to delete topics for good.
#[derive(Clone, Debug, PartialEq)]
pub struct DeleteTopics {
    /// The topics. Each succeeds or fails on its own.
    pub topics: Vec<TopicRef>,
}

/// A request to delete topics so that they can be undeleted. Internal topics and the copies of a link are deleted for good.
#[derive(Clone, Debug, PartialEq)]
pub struct TrashTopics {
    /// The topics. Each succeeds or fails on its own.
    pub topics: Vec<TopicRef>,
    /// The current time.
    pub at: TimestampMs,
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
    /// The topics, each with the time of its deletion, so that a late request cannot erase a topic that was deleted again.
    pub topics: Vec<(TopicId, TimestampMs)>,
}

structs! {
    DeleteTopics { topics }
    DeletedTopic { name, id }
    PurgeTopics { topics }
    RestoreTopic { id, name, at }
    TrashTopics { topics, at }
}

impl Controller {
    /// Deletes topics. If `at` is set, they go to the trash where possible.
    pub(super) fn delete_topics(
        &self,
        topics: &[TopicRef],
        at: Option<TimestampMs>,
        draft: &mut Draft,
    ) -> Vec<Result<DeletedTopic, ApiError>> {
        let duplicates = Duplicates::among(topics.iter());
        let delete = |topic: &TopicRef| {
            duplicates.check(topic, || topic.to_string())?;
            self.delete_topic(topic, at, draft)
        };
        let outcomes = topics.iter().map(delete).collect();
        limit_trash(draft);
        outcomes
    }

    fn delete_topic(
        &self,
        topic: &TopicRef,
        at: Option<TimestampMs>,
        draft: &mut Draft,
    ) -> Result<DeletedTopic, ApiError> {
        if !self.options.delete_topics {
            let message = "topic deletion is disabled: delete.topic.enable is false";
            return Err(ApiError::new(ErrorCode::TopicDeletionDisabled, message));
        }
        let (topic, image) = (topics::find(topic, draft)?, draft.image());
        let (name, id) = (topic.name.clone(), topic.id);
        links::check_deletable(topic, image)?;
        // A copy gets its settings from the link's source, so an operator could not remove its protection here.
        if draft.topic_rules(&name).is_protected && !image.links().is_copy(id) {
            let message = format!(
                "topic {name} has deletion.protection=true; remove that setting before you delete it"
            );
            return Err(ApiError::new(ErrorCode::PolicyViolation, message));
        }
        let can_return = image.features().level(STORAGE_VERSION) > 0
            && !name.is_internal()
            && image.links().topic(id).is_none();
        // The time identifies a deletion, so it must differ from the last one, whatever the clocks say.
        let earliest = TimestampMs(image.trash().deleted_at(id).map_or(0, TimestampMs::get) + 1);
        match at.filter(|_| can_return) {
            Some(at) => draft.add(TrashTopicRecord { id, deleted_at: at.max(earliest) }),
            None => draft.add(RemoveTopicRecord { id }),
        }
        Ok(DeletedTopic { name, id })
    }
}

fn limit_trash(draft: &mut Draft) {
    let (trash, mut partitions) = (draft.image().trash().clone(), 0);
    for trashed in trash.oldest_first().into_iter().rev() {
        partitions += trashed.topic.partitions.len();
        if partitions > TRASHED_PARTITIONS_MAX {
            draft.add(RemoveTopicRecord { id: trashed.topic.id });
        }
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
    quotas::check_partitions(&name, trashed.topic.partitions.len(), draft.image())?;
    draft.add(RestoreTopicRecord { id, name, restored_at: request.at });
    eligible::review(draft);
    settle_each(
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
