//! The metadata that a link copies from its source: topics with their configurations, ACLs and
//! quotas.
//!
//! A broker reads the source and submits what it has found. Each item succeeds or fails on its own.

use std::sync::Arc;

use protocol::ErrorCode;
use protocol::ids::{TopicId, TopicName};

use super::draft::Draft;
use super::links::{NOT_ENFORCED, NOT_SELECTED, check_unlinked, find_link, stop_topic};
use super::request::after_config_change;
use super::{
    ApiError, ConfigChange, Controller, MorePartitions, NewTopic, QuotaChange, StopLinkedTopic,
    acls, quotas,
};
use crate::machine::Now;
use crate::metadata::codec::structs;
use crate::metadata::{
    AclRecord, ConfigRecord, ConfigResource, ConfigValues, Image, LinkedItem, LinkedItemRecord,
    LinkedTopic, LinkedTopicRecord, Quota, ResourceKind, Topic,
};

/// A request to make topics here match those of a link's source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopyTopics {
    /// The name of the link.
    pub link: Arc<str>,
    /// The topics.
    pub topics: Vec<SourceTopic>,
}

/// A topic at the source of a link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceTopic {
    /// The name.
    pub name: TopicName,
    /// The id at the source; [`TopicId::ZERO`] if the source has no ids.
    pub source_id: TopicId,
    /// A random id, which a new topic gets if the source has no ids.
    pub fresh_id: TopicId,
    /// The number of partitions.
    pub partitions: i32,
    /// The replication factor at the source.
    pub replication_factor: i16,
    /// The configuration.
    pub configs: Vec<(Arc<str>, Arc<str>)>,
}

/// The outcome of [`CopyTopics`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CopiedTopics {
    /// The topics whose configuration was changed.
    pub reconfigured: Vec<TopicName>,
    /// The topics and settings that could not be copied, each with the reason.
    pub problems: Vec<String>,
}

/// A request to add, change or remove ACL entries and quotas on behalf of a link. The reply lists
/// the problems.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopyItems {
    /// The name of the link.
    pub link: Arc<str>,
    /// The changes, in the order in which they are applied.
    pub changes: Vec<ItemChange>,
}

/// A change to an ACL entry or a quota.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ItemChange {
    /// The entry or the quota.
    pub item: LinkedItem,
    /// False if the source no longer has it.
    pub is_present: bool,
    /// The value of a quota that is present.
    pub quota: Option<Quota>,
}

structs! {
    CopyTopics { link, topics }
    SourceTopic { name, source_id, fresh_id, partitions, replication_factor, configs }
    CopiedTopics { reconfigured, problems }
    CopyItems { link, changes }
    ItemChange { item, is_present, quota }
}

impl Controller {
    pub(super) fn copy_topics(
        &self,
        now: Now,
        request: &CopyTopics,
        draft: &mut Draft,
    ) -> Result<CopiedTopics, ApiError> {
        let chosen_factor = find_link(&request.link, draft.image())?.spec.replication_factor;
        let state = draft.image().links().state(&request.link);
        if !state.is_copy() {
            return Ok(CopiedTopics::default());
        }
        let template = LinkedTopic {
            link: request.link.clone(),
            source_id: TopicId::ZERO,
            state,
            since: now.wall,
            switch_offsets: Vec::new(),
            stopped: None,
        };
        let formed = self.check_formed(now, draft.image());
        let mut copied = CopiedTopics::default();
        let mut total = 0;
        for source in &request.topics {
            let is_new = draft.image().topic(&source.name).is_none();
            let is_copy =
                draft.attempt(false, |draft| match draft.image().topic(&source.name).cloned() {
                    Some(topic) => {
                        self.update_copy(&request.link, source, &topic, &mut total, draft)
                    }
                    None => self
                        .create_copy(source, &template, chosen_factor, &formed, &mut total, draft)
                        .map(|()| true),
                });
            match is_copy {
                Ok(true) => self.copy_configs(source, is_new, &mut copied, draft),
                Ok(false) => {}
                Err(refusal) => {
                    copied
                        .problems
                        .push(format!("topic {} is not copied: {}", source.name, refusal.message));
                }
            }
        }
        Ok(if copied.reconfigured.is_empty() { copied } else { after_config_change(copied, draft) })
    }

    /// Creates a linked topic. `total` counts the partitions that the whole request adds.
    fn create_copy(
        &self,
        source: &SourceTopic,
        template: &LinkedTopic,
        chosen_factor: Option<i16>,
        formed: &Result<(), ApiError>,
        total: &mut usize,
        draft: &mut Draft,
    ) -> Result<(), ApiError> {
        let id = if source.source_id == TopicId::ZERO { source.fresh_id } else { source.source_id };
        if let Some(other) = draft.image().topics().by_id(id) {
            let message = format!("topic {} already has its id {id}", other.name);
            return Err(ApiError::new(ErrorCode::TopicAlreadyExists, message));
        }
        let wanted = total.saturating_add(usize::try_from(source.partitions).unwrap_or(0));
        self.check_partitions_per_request(wanted)?;
        *total = wanted;
        let brokers = i16::try_from(draft.image().brokers().len()).unwrap_or(i16::MAX);
        if chosen_factor.is_none() && source.replication_factor > brokers {
            formed.clone()?;
        }
        let topic = NewTopic {
            name: source.name.to_string(),
            id,
            partitions: source.partitions,
            replication_factor: chosen_factor
                .unwrap_or(source.replication_factor.min(brokers).max(1)),
            assignments: Vec::new(),
            configs: Vec::new(),
        };
        self.create_topic(topic, formed, draft)?;
        let topic = LinkedTopic { source_id: source.source_id, ..template.clone() };
        draft.add(LinkedTopicRecord { topic_id: id, topic });
        Ok(())
    }

    /// Adds the partitions that an existing topic lacks, and resumes a topic whose stop was
    /// temporary. Returns whether the topic is still being copied.
    fn update_copy(
        &self,
        link: &str,
        source: &SourceTopic,
        topic: &Topic,
        total: &mut usize,
        draft: &mut Draft,
    ) -> Result<bool, ApiError> {
        let Some(linked) =
            draft.image().links().topic(topic.id).filter(|linked| *linked.link == *link)
        else {
            let message = match draft.image().links().topic(topic.id) {
                Some(other) => {
                    format!("it belongs to link {:?}; exclude it from this link", other.link)
                }
                None => "a topic of that name exists here; delete it, or exclude it from the link"
                    .into(),
            };
            return Err(ApiError::new(ErrorCode::TopicAlreadyExists, message));
        };
        let linked = linked.clone();
        if linked
            .stopped
            .as_deref()
            .is_some_and(|cause| ![NOT_SELECTED, NOT_ENFORCED].contains(&cause))
        {
            return Ok(false);
        }
        if linked.stopped.is_some() {
            let resumed = LinkedTopic { stopped: None, ..linked.clone() };
            draft.add(LinkedTopicRecord { topic_id: topic.id, topic: resumed });
        }
        if linked.is_recreated_as(source.source_id) {
            let reason =
                format!("the topic was recreated at the source with id {}", source.source_id);
            stop_topic(StopLinkedTopic { topic: topic.id, reason: reason.into() }, draft);
            return Ok(false);
        }
        if usize::try_from(source.partitions).is_ok_and(|count| count > topic.partitions.len()) {
            let name = source.name.to_string();
            self.grow(
                &MorePartitions { name, count: source.partitions, assignments: None },
                total,
                draft,
            )?;
        }
        Ok(true)
    }

    /// Replaces the configuration of a topic with the source's. A key that our rules reject is
    /// reported, and keeps its value.
    fn copy_configs(
        &self,
        source: &SourceTopic,
        is_new: bool,
        copied: &mut CopiedTopics,
        draft: &mut Draft,
    ) {
        let resource = ConfigResource::topic(&source.name);
        let current_values =
            |draft: &Draft| draft.image().configs().of(&resource).cloned().unwrap_or_default();
        let before = current_values(draft);
        let mut report = |refusal: ApiError| {
            let name = &source.name;
            let reason = refusal.message;
            copied.problems.push(format!("a setting of topic {name} is not copied: {reason}"));
        };
        let consistent = draft.attempt(false, |draft| {
            for key in before.keys().filter(|key| !is_local_key(key)) {
                if source.configs.iter().all(|(wanted, _)| wanted != key) {
                    draft.add(ConfigRecord {
                        resource: resource.clone(),
                        key: key.clone(),
                        value: None,
                    });
                }
            }
            for (key, value) in source.configs.iter().filter(|(key, _)| !is_local_key(key)) {
                let change = ConfigChange::set(key.clone(), value.clone());
                self.change_config(&resource, &change, draft).unwrap_or_else(&mut report);
            }
            self.check_configs(&resource, draft)
        });
        consistent.unwrap_or_else(&mut report);
        if is_new {
            let tiered = draft.attempt(false, |draft| self.copy_tiering(source, draft));
            tiered.unwrap_or_else(&mut report);
        }
        if current_values(draft) != before {
            copied.reconfigured.push(source.name.clone());
        }
    }

    /// Gives a new copy the tiering of its source. Fails if this cluster cannot tier it.
    fn copy_tiering(&self, source: &SourceTopic, draft: &mut Draft) -> Result<(), ApiError> {
        let resource = ConfigResource::topic(&source.name);
        for (key, value) in source.configs.iter().filter(|(key, _)| is_tiering_key(key)) {
            self.change_config(&resource, &ConfigChange::set(key.clone(), value.clone()), draft)?;
        }
        self.check_configs(&resource, draft)
    }
}

/// Rejects a change to the configuration of a topic if its link would revert it.
pub(super) fn check_copied_configs(
    resource: &ConfigResource,
    before: &ConfigValues,
    after: &ConfigValues,
    image: &Image,
) -> Result<(), ApiError> {
    let topic = image.topic(&resource.name).filter(|_| resource.kind == ResourceKind::Topic);
    let Some(topic) = topic else { return Ok(()) };
    let linked = image.links().topic(topic.id);
    let is_copied = linked.is_some_and(|linked| linked.state.is_copy() && linked.stopped.is_none());
    let mut keys = before.keys().chain(after.keys());
    if is_copied && keys.any(|key| !is_local_key(key) && before.get(key) != after.get(key)) {
        check_unlinked(topic, "change settings", "switch", image)
    } else {
        Ok(())
    }
}

/// Returns whether a key refers to the brokers, the racks or the store of one cluster. A link
/// neither follows nor reverts it.
pub fn is_local_key(key: &str) -> bool {
    key.ends_with(".replication.throttled.replicas")
        || key.ends_with(".placement.constraints")
        || is_tiering_key(key)
}

/// Returns whether a topic key says which records are uploaded to the object store, or removed from
/// the disks.
pub fn is_tiering_key(key: &str) -> bool {
    key.starts_with("remote.") || key.starts_with("local.retention.")
}

pub(super) fn copy_items(request: CopyItems, draft: &mut Draft) -> Result<Vec<String>, ApiError> {
    let CopyItems { link, changes } = request;
    find_link(&link, draft.image())?;
    if !draft.image().links().state(&link).is_copy() {
        return Ok(Vec::new());
    }
    let problems = changes.into_iter().filter_map(|change| {
        let item = change.item.clone();
        let refusal = copy_item(&link, change, draft).err()?;
        Some(format!("{item} is not copied: {}", refusal.message))
    });
    Ok(problems.collect())
}

fn copy_item(link: &Arc<str>, change: ItemChange, draft: &mut Draft) -> Result<(), ApiError> {
    let ItemChange { item, is_present, quota } = change;
    let is_owned = match draft.image().links().owner(&item) {
        Some(other) if *other != **link => {
            let message = format!("link {other:?} has already copied it");
            return Err(ApiError::new(ErrorCode::DuplicateResource, message));
        }
        None if !is_present => return Ok(()),
        owner => owner.is_some(),
    };
    match item.clone() {
        LinkedItem::Acl((pattern, entry)) if is_present => acls::create_one(pattern, entry, draft)?,
        LinkedItem::Acl((pattern, entry)) => draft.add(AclRecord { pattern, entry, is_present }),
        LinkedItem::Quota((entity, key)) => {
            quotas::alter_one(QuotaChange { entity, quotas: vec![(key, quota)] }, draft)?;
        }
    }
    if is_owned != is_present {
        draft.add(LinkedItemRecord { item, link: is_present.then(|| link.clone()) });
    }
    Ok(())
}
