//! Copies the list of topics, their partition counts and their configurations.

use std::collections::BTreeMap;
use std::sync::Arc;

use client::admin::{Admin, ConfigEntry, ConfigSource, Resource};
use client::cluster::{ClusterView, Topic};
use engine::controller::{ApiError, CopyTopics, NOT_SELECTED, SourceTopic};
use protocol::ErrorCode;
use protocol::ids::{TopicId, TopicName};

use super::stop_topic;
use crate::node::Broker;
use crate::node::links::LinkSource;

/// The number of topics in one request to the source or to the controller.
pub(super) const TOPICS_PER_REQUEST: usize = 100;

/// The number of consecutive rounds in which the source must deny that a topic exists. One broker's metadata may be out of date.
const MISSING_ROUNDS: u32 = 3;

/// The keys that are copied even if the topic only inherits them from the source's brokers. With our defaults instead, the topic could
/// lose records or reject producers after the switch.
const PINNED: [&str; 5] = [
    "cleanup.policy",
    "max.message.bytes",
    "message.timestamp.type",
    "retention.bytes",
    "retention.ms",
];

type Configs = Vec<(Arc<str>, Arc<str>)>;

/// Copies the topics of a link's source, with their partition counts and configurations.
#[derive(Debug, Default)]
pub(super) struct TopicCopier {
    /// The configurations that were copied in the previous round. If they are the same now, any difference was made here.
    copied: BTreeMap<TopicName, Configs>,
    /// The number of consecutive rounds in which each linked topic did not exist at the source.
    missing: BTreeMap<TopicId, u32>,
}

impl TopicCopier {
    /// Copies the selected topics of `view`. Returns the problems with single topics, or the reason why the round has failed.
    pub(super) async fn copy(
        &mut self,
        broker: &Broker,
        source: &LinkSource,
        view: &ClusterView,
    ) -> Result<Vec<String>, String> {
        let selected: Vec<&Arc<Topic>> =
            view.topics.values().filter(|topic| is_selected(source, topic)).collect();
        let (previous, mut problems) = (std::mem::take(&mut self.copied), Vec::new());
        for topics in selected.chunks(TOPICS_PER_REQUEST) {
            let topics = read(broker, source, topics, &mut problems).await;
            let topics =
                topics.map_err(|error| format!("cannot read the source's topics: {error}"))?;
            let request =
                CopyTopics { link: source.spec.name.as_str().into(), topics: topics.clone() };
            let copied = broker.controller.submit(request).await;
            let copied = copied.unwrap_or_else(|error| Err(ApiError::from(error)));
            let copied =
                copied.map_err(|refusal| format!("cannot copy topics: {}", refusal.message))?;
            problems.extend(copied.problems);
            let image = broker.image();
            let linked = topics.into_iter().filter(|topic| {
                image
                    .topic(&topic.name)
                    .and_then(|here| image.links().topic(here.id))
                    .is_some_and(|one| one.stopped.is_none())
            });
            self.copied.extend(linked.map(|topic| (topic.name, topic.configs)));
            for name in copied.reconfigured {
                if previous
                    .get(&name)
                    .is_some_and(|configs| self.copied.get(&name) == Some(configs))
                {
                    source.report(format!("reverted a change to the configuration of topic {name}; change it at the source instead"));
                }
            }
        }
        self.stop_vanished(broker, source, view).await;
        Ok(problems)
    }

    /// Stops the copies of topics that the source has deleted, or that the link no longer selects.
    async fn stop_vanished(&mut self, broker: &Broker, source: &LinkSource, view: &ClusterView) {
        let missing = std::mem::take(&mut self.missing);
        for (id, name) in running_copies(broker, source) {
            if !source.topics.has(&name) {
                stop_topic(broker, source, id, NOT_SELECTED).await;
            } else if !view.topics.contains_key(&name) {
                // A topic that the link's user may not describe is missing from the list too, but gets another error here.
                let found = source.cluster.require(std::slice::from_ref(&name)).await;
                if found
                    .is_err_and(|error| error.code() == Some(ErrorCode::UnknownTopicOrPartition))
                {
                    let rounds = missing.get(&id).map_or(1, |rounds| rounds + 1);
                    self.missing.insert(id, rounds);
                    if rounds >= MISSING_ROUNDS {
                        stop_topic(broker, source, id, "the topic was deleted at the source").await;
                    }
                }
            }
        }
    }
}

fn is_selected(source: &LinkSource, topic: &Topic) -> bool {
    let is_internal = topic.internal || topic.name.starts_with("__");
    !is_internal && !topic.partitions.is_empty() && source.topics.has(&topic.name)
}

/// Returns the topics of the link that are being copied.
fn running_copies(broker: &Broker, source: &LinkSource) -> Vec<(TopicId, TopicName)> {
    let image = broker.image();
    let linked = image.links().topics_of(&source.spec.name);
    let running = linked.filter(|(_, linked)| linked.state.is_copy() && linked.stopped.is_none());
    running.filter_map(|(id, _)| Some((id, image.topics().by_id(id)?.name.clone()))).collect()
}

/// Reads the configurations of topics. A topic whose configuration is not readable is reported and left out.
async fn read(
    broker: &Broker,
    source: &LinkSource,
    topics: &[&Arc<Topic>],
    problems: &mut Vec<String>,
) -> Result<Vec<SourceTopic>, client::Error> {
    let resources: Vec<Resource> =
        topics.iter().map(|topic| Resource::Topic(topic.name.to_string())).collect();
    let admin = Admin::new(source.cluster.clone());
    let mut described: BTreeMap<_, _> =
        admin.describe_configs(&resources).await?.into_iter().collect();
    let mut found = Vec::new();
    for (topic, resource) in topics.iter().zip(&resources) {
        match described.remove(resource) {
            Some(Ok(entries)) => {
                found.push(source_topic(topic, entries, TopicId(broker.platform.random.uuid())))
            }
            Some(Err(error)) => {
                problems.push(format!("topic {} is not copied: {error}", topic.name))
            }
            None => {}
        }
    }
    Ok(found)
}

fn source_topic(topic: &Topic, entries: Vec<ConfigEntry>, fresh_id: TopicId) -> SourceTopic {
    let copied = entries.into_iter().filter(|entry| {
        entry.source == ConfigSource::Topic || PINNED.contains(&entry.name.as_str())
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
