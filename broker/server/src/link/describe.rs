//! Descriptions of links. Each broker contributes the partitions that it leads, and its own
//! problems.

use std::collections::BTreeMap;
use std::sync::Arc;

use client::settings::Settings;
use engine::controller::{ApiError, find_link};
use engine::metadata::{Image, Link, LinkedTopic, Topic};
use futures::future::join_all;
use protocol::ids::{NodeId, Offset, PartitionIndex, TopicName, TopicPartition};
use protocol::link::{
    DescribeLinks, LinkDescription, LinkedPartitionDescription, LinkedTopicDescription,
};

use super::LinkManager;
use super::sources::LinkSource;
use crate::logs::hosted::HostedPartition;

/// Describes one link, or all of them, as this broker sees them.
pub(crate) fn local_view(
    manager: &LinkManager,
    name: Option<&str>,
) -> Result<Vec<LinkDescription>, ApiError> {
    let image = manager.node.image();
    match name {
        Some(name) => Ok(vec![link(manager, find_link(name, &image)?, &image)]),
        None => Ok(image.links().iter().map(|one| link(manager, one, &image)).collect()),
    }
}

/// Returns the high watermarks of a link's partitions in this cluster. A partition is missing if
/// its leader does not respond.
pub(super) async fn high_watermarks(
    manager: &LinkManager,
    name: &str,
) -> BTreeMap<TopicPartition, Offset> {
    let brokers: Vec<NodeId> = manager.node.image().brokers().active().map(|one| one.id).collect();
    let calls: Vec<_> = brokers.into_iter().map(|id| on_broker(manager, id, name)).collect();
    let mut ends = BTreeMap::new();
    for topic in join_all(calls).await.into_iter().flatten().flat_map(|link| link.topics) {
        let Ok(name) = TopicName::new(&topic.name) else { continue };
        for one in topic.partitions {
            let partition =
                TopicPartition { topic: name.clone(), partition: PartitionIndex(one.index) };
            ends.insert(partition, Offset(one.high_watermark));
        }
    }
    ends
}

/// Returns one broker's description of a link.
async fn on_broker(manager: &LinkManager, id: NodeId, name: &str) -> Option<LinkDescription> {
    if id == manager.node.id {
        return local_view(manager, Some(name)).ok()?.pop();
    }
    let request = DescribeLinks { name: Some(name.to_owned()) };
    manager.node.peers.call_for_task("link", id, &request, 0).await.ok()?.content?.pop()
}

fn link(manager: &LinkManager, link: &Link, image: &Image) -> LinkDescription {
    let mut spec = link.spec.clone();
    for setting in spec.settings.iter_mut().filter(|setting| Settings::is_secret(&setting.key)) {
        setting.value = "[hidden]".into();
    }
    let source = manager.source(&spec.name);
    let (problems, events) = match &source {
        Ok(source) => (source.problems(), source.events()),
        Err(refusal) => {
            (vec![format!("broker {}: {}", manager.node.id, refusal.message)], Vec::new())
        }
    };
    let topics = image.links().topics_of(&link.spec.name).filter_map(|(id, linked)| {
        Some(topic(manager, source.as_deref().ok(), image.topics().by_id(id)?, linked))
    });
    let mut topics: Vec<_> = topics.collect();
    topics.sort_by(|one, other| one.name.cmp(&other.name));
    let source_cluster_id = link.source_cluster_id.to_string();
    let state = image.links().state(&spec.name);
    let actions = state.actions().to_vec();
    LinkDescription { spec, source_cluster_id, state, actions, topics, problems, events }
}

fn topic(
    manager: &LinkManager,
    source: Option<&LinkSource>,
    topic: &Topic,
    linked: &LinkedTopic,
) -> LinkedTopicDescription {
    let registry = manager.partitions.registry.topics();
    let hosted =
        registry.by_id(topic.id).into_iter().flat_map(|topic| topic.partitions.iter().flatten());
    let partitions =
        hosted.filter_map(|hosted| partition(manager, source, hosted, linked)).collect();
    LinkedTopicDescription {
        name: topic.name.to_string(),
        state: linked.state,
        since_ms: linked.since.get(),
        stopped: linked.stopped.as_deref().map(str::to_owned),
        partition_count: i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX),
        partitions,
    }
}

/// Describes a partition, if this broker leads it.
fn partition(
    manager: &LinkManager,
    source: Option<&LinkSource>,
    hosted: &Arc<HostedPartition>,
    linked: &LinkedTopic,
) -> Option<LinkedPartitionDescription> {
    let led = manager.partitions.observe(hosted).filter(|partition| partition.leader().is_ok());
    let high_watermark = led?.offsets().high_watermark.get();
    let progress = source.and_then(|source| source.progress.lock().get(&hosted.key()).cloned());
    let progress = progress.unwrap_or_default();
    let index = usize::try_from(hosted.id.partition.get()).ok()?;
    let source_end = linked.switch_offsets.get(index).copied().or(progress.source_high_watermark);
    Some(LinkedPartitionDescription {
        index: hosted.id.partition.get(),
        high_watermark,
        source_high_watermark: source_end.map(|offset| offset.get()),
        problem: progress.problem,
    })
}
