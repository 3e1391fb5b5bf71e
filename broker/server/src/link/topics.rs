//! Copies the list of topics, their partition counts and their configurations.

use std::collections::BTreeMap;
use std::sync::Arc;

use client::admin::{Admin, ConfigEntry, ConfigSource, Resource};
use client::cluster::{ClusterView, Topic};
use config::{Target, alter};
use engine::controller::{ApiError, CopyTopics, NOT_SELECTED, SourceTopic, is_local_key};
use engine::metadata::Image;
use protocol::ErrorCode;
use protocol::acl::{Operation, ResourceType};
use protocol::ids::{TopicId, TopicName};

use super::LinkManager;
use super::source_metadata::SourceMetadata;
use super::sources::LinkSource;
use super::stop_topic;

/// The number of topics in one request to the source or to the controller.
pub(super) const TOPICS_PER_REQUEST: usize = 100;

/// The number of consecutive syncs in which the source must report a topic as unknown before its
/// copy stops. One broker's metadata may be out of date.
const MISSING_SYNCS_MIN: u32 = 3;

/// The keys that are copied even if the topic only inherits them from the source's brokers. With
/// our defaults instead, the topic could lose records or reject producers after the switch.
const ALWAYS_COPIED_KEYS: [&str; 7] = [
    "cleanup.policy",
    "delete.retention.ms",
    "max.message.bytes",
    "message.timestamp.type",
    "min.compaction.lag.ms",
    "retention.bytes",
    "retention.ms",
];

type Configs = Vec<(Arc<str>, Arc<str>)>;

/// Copies the topics of a link's source, with their partition counts and configurations.
#[derive(Debug, Default)]
pub(super) struct TopicCopier {
    /// The configurations that were copied in the previous sync. If they are the same now, any
    /// difference was made here.
    copied: BTreeMap<TopicName, Configs>,
    /// The number of consecutive syncs in which each linked topic did not exist at the source.
    missing: BTreeMap<TopicId, u32>,
}

impl TopicCopier {
    /// Copies the topics in the metadata of a source. Returns the problems with single topics, or
    /// the reason why the sync has failed.
    pub(super) async fn copy(
        &mut self,
        manager: &LinkManager,
        source: &LinkSource,
        metadata: &SourceMetadata,
    ) -> Result<Vec<String>, String> {
        let previous = std::mem::take(&mut self.copied);
        let mut problems = Vec::new();
        let before = manager.node.image();
        // A new topic waits while an ACL of this cluster would expose it.
        let is_safe = |topic: &&SourceTopic| {
            let name = std::iter::once(topic.name.as_str());
            before.topic(&topic.name).is_some()
                || metadata.security.local_grants(manager, source, &name).is_empty()
        };
        let selected: Vec<SourceTopic> = metadata.topics.iter().filter(is_safe).cloned().collect();
        for topics in selected.chunks(TOPICS_PER_REQUEST) {
            let request =
                CopyTopics { link: source.spec.name.as_str().into(), topics: topics.to_vec() };
            let copied = manager.node.controller.submit(request).await;
            let copied = copied.unwrap_or_else(|error| Err(ApiError::from(error)));
            let copied =
                copied.map_err(|refusal| format!("cannot copy topics: {}", refusal.message))?;
            problems.extend(copied.problems);
            let image = manager.node.image();
            let audit = |operation, name: &str| {
                manager.access.record_copy(&source.spec.name, operation, ResourceType::Topic, name);
            };
            let is_new =
                |name: &TopicName| before.topic(name).is_none() && image.topic(name).is_some();
            let created = topics.iter().filter(|topic| is_new(&topic.name));
            for topic in created {
                audit(Operation::Create, &topic.name);
            }
            for name in copied.reconfigured.iter() {
                audit(Operation::AlterConfigs, name);
            }
            let linked = topics.iter().filter(|topic| {
                image
                    .topic(&topic.name)
                    .and_then(|target| image.links().topic(target.id))
                    .is_some_and(|one| one.stopped.is_none())
            });
            self.copied.extend(linked.cloned().map(|topic| (topic.name, topic.configs)));
            for name in copied.reconfigured {
                if previous
                    .get(&name)
                    .is_some_and(|configs| self.copied.get(&name) == Some(configs))
                {
                    source.report(format!("reverted a change to the configuration of topic {name}; change it at the source instead"));
                }
            }
        }
        self.stop_removed_topics(manager, source, &metadata.view).await;
        Ok(problems)
    }

    /// Stops the copies of topics that the source has deleted, or that the link no longer selects.
    async fn stop_removed_topics(
        &mut self,
        manager: &LinkManager,
        source: &LinkSource,
        view: &ClusterView,
    ) {
        let missing = std::mem::take(&mut self.missing);
        for (id, name) in running_copies(manager, source) {
            if !source.topics.has(&name) {
                stop_topic(manager, source, id, NOT_SELECTED).await;
            } else if !view.topics.contains_key(&name) {
                // A topic that the link's user may not describe is missing from the list too, but
                // gets another error here.
                let found = source.cluster.require(std::slice::from_ref(&name)).await;
                if found
                    .is_err_and(|error| error.code() == Some(ErrorCode::UnknownTopicOrPartition))
                {
                    let syncs = missing.get(&id).map_or(1, |syncs| syncs + 1);
                    self.missing.insert(id, syncs);
                    if syncs >= MISSING_SYNCS_MIN {
                        stop_topic(manager, source, id, "the topic was deleted at the source")
                            .await;
                    }
                }
            }
        }
    }
}

/// Returns whether a link copies a topic of its source.
pub(super) fn is_selected(source: &LinkSource, topic: &Topic) -> bool {
    let is_internal = topic.internal || topic.name.starts_with("__");
    !is_internal && !topic.partitions.is_empty() && source.topics.has(&topic.name)
}

/// Returns the topics of the link that are being copied.
pub(super) fn running_copies(
    manager: &LinkManager,
    source: &LinkSource,
) -> Vec<(TopicId, TopicName)> {
    let image = manager.node.image();
    let linked = image.links().topics_of(&source.spec.name);
    let running = linked.filter(|(_, linked)| linked.state.is_copy() && linked.stopped.is_none());
    running.filter_map(|(id, _)| Some((id, image.topics().by_id(id)?.name.clone()))).collect()
}

/// Reads the selected topics with their configurations. Also returns those whose configuration is
/// not readable, each with the error.
pub(super) async fn read(
    manager: &LinkManager,
    source: &LinkSource,
    view: &ClusterView,
) -> Result<(Vec<SourceTopic>, Vec<String>), client::Error> {
    let selected: Vec<_> =
        view.topics.values().filter(|topic| is_selected(source, topic)).collect();
    let admin = Admin::new(source.cluster.clone());
    let mut found = Vec::new();
    let mut unreadable = Vec::new();
    for topics in selected.chunks(TOPICS_PER_REQUEST) {
        let resources: Vec<Resource> =
            topics.iter().map(|topic| Resource::Topic(topic.name.to_string())).collect();
        let described = source.cluster.retrying(|| admin.describe_configs(&resources)).await?;
        let mut described: BTreeMap<_, _> = described.into_iter().collect();
        for (topic, resource) in topics.iter().zip(&resources) {
            match described.remove(resource) {
                Some(Ok(entries)) => found.push(source_topic(
                    topic,
                    entries,
                    TopicId(manager.node.platform.random.uuid()),
                )),
                Some(Err(error)) => unreadable.push(format!("{} ({error})", topic.name)),
                None => unreadable.push(topic.name.to_string()),
            }
        }
    }
    Ok((found, unreadable))
}

/// Describes each key whose value here differs from the source's. A value that this cluster rejects
/// only counts if records depend on it.
pub(super) fn differing_keys(topic: &SourceTopic, image: &Image) -> Vec<String> {
    let ours = image.configs().of_topic(&topic.name).cloned().unwrap_or_default();
    let theirs: BTreeMap<_, _> = topic.configs.iter().cloned().collect();
    let is_copyable = |key: &str, value: &str| {
        !alter::is_removed_key(Target::Topic, key)
            && alter::check(Target::Topic, key, value).is_ok()
    };
    let keys = theirs.keys().chain(ours.keys().filter(|key| !theirs.contains_key(*key)));
    let differing = keys.filter_map(|key| {
        let target = ours.get(key);
        let source = theirs.get(key);
        let counts = ALWAYS_COPIED_KEYS.contains(&&**key)
            || source.is_none_or(|value| is_copyable(key, value));
        (target != source && counts && !is_local_key(key)).then(|| {
            let [target, source] =
                [target, source].map(|value| value.map_or("not set", |text| &**text));
            format!("{key} of {} ({target} here, {source} at the source)", topic.name)
        })
    });
    differing.collect()
}

fn source_topic(topic: &Topic, entries: Vec<ConfigEntry>, fresh_id: TopicId) -> SourceTopic {
    let copied = entries.into_iter().filter(|entry| {
        entry.source == ConfigSource::Topic || ALWAYS_COPIED_KEYS.contains(&entry.name.as_str())
    });
    let mut configs: Configs =
        copied.filter_map(|entry| Some((entry.name.into(), entry.value?.into()))).collect();
    configs.sort();
    // A partition that is being reassigned has more replicas than it keeps.
    let replicas = topic.partitions.iter().map(|partition| partition.replicas.len()).min();
    SourceTopic {
        name: topic.name.clone(),
        source_id: topic.id,
        fresh_id,
        partitions: i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX),
        replication_factor: i16::try_from(replicas.unwrap_or(1)).unwrap_or(i16::MAX),
        configs,
    }
}
