//! The context of a change: the link that it applies to, and the clients for both clusters.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use client::admin::Admin;
use client::platform::Clock;
use client::{Address, Cluster, ClusterOptions};
use engine::controller::{ApiError, LinkVersion, linked_topics};
use engine::metadata::{Image, LinkedTopic, Topic};
use futures::future::join_all;
use protocol::StrBytes;
use protocol::ids::{NodeId, TopicName, TopicPartition};
use protocol::link::{CoordinateSwitch, LinkChange, LinkState, Progress};

use crate::link::LinkManager;
use crate::link::peer;
use crate::link::sources::LinkSource;

/// The time limit for an operation in this cluster, including retries.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(10);

/// A change in progress.
pub(in crate::link) struct ChangeContext {
    pub(in crate::link) manager: Arc<LinkManager>,
    pub(in crate::link) change: LinkChange,
    /// The state of the link when the change began.
    pub(in crate::link) state: LinkState,
    pub(in crate::link) source: Arc<LinkSource>,
    pub(in crate::link) target: Admin,
    pub(in crate::link) source_admin: Admin,
    /// The version of the link on which the change is based.
    pub(super) version: LinkVersion,
    /// The topics of that version, sorted by name.
    pub(super) topics: Vec<(Arc<Topic>, LinkedTopic)>,
}

impl ChangeContext {
    /// Fails if the link does not exist, or if its settings cannot be used.
    pub(super) fn new(manager: &Arc<LinkManager>, change: LinkChange) -> Result<Self, ApiError> {
        let source = manager.source(&change.link)?;
        let image = manager.node.image();
        Ok(Self {
            manager: Arc::clone(manager),
            state: image.links().state(&change.link),
            target: own_client(manager),
            source_admin: Admin::new(source.cluster.clone()),
            version: LinkVersion::of(&change.link, &image)?,
            topics: sorted_topics(&change.link, &image),
            source,
            change,
        })
    }

    /// Includes the topics that the link has copied since the change began. Fails if its state or
    /// its definition has changed.
    pub(in crate::link) fn refresh(&mut self) -> Result<(), String> {
        let image = self.manager.node.image();
        let link = self.change.link.as_str();
        let version = LinkVersion::of(link, &image).map_err(|refusal| refusal.message)?;
        if image.links().state(link) != self.state || *version.spec != self.source.spec {
            return Err("another command has changed the link; try again".into());
        }
        self.version = version;
        self.topics = sorted_topics(link, &image);
        Ok(())
    }

    /// Sends a request to the active brokers. Fails unless all of them respond.
    pub(in crate::link) async fn call_active(
        &self,
        request: &CoordinateSwitch,
    ) -> Result<Vec<(NodeId, Vec<Progress>)>, String> {
        let brokers =
            Vec::from_iter(self.manager.node.image().brokers().active().map(|broker| broker.id));
        let asking: Vec<_> =
            brokers.iter().map(|id| peer::call(&self.manager, *id, request)).collect();
        let replies = join_all(asking).await;
        brokers.into_iter().zip(replies).map(|(id, reply)| Ok((id, reply?))).collect()
    }

    pub(in crate::link) fn has_topic(&self, name: &TopicName) -> bool {
        self.topics.binary_search_by(|(topic, _)| topic.name.cmp(name)).is_ok()
    }

    pub(super) fn names(&self) -> BTreeSet<TopicName> {
        self.topics.iter().map(|(topic, _)| topic.name.clone()).collect()
    }

    /// Returns the link's partitions, sorted.
    pub(in crate::link) fn partitions(&self) -> Vec<TopicPartition> {
        self.topics.iter().flat_map(|(topic, _)| partitions_of(topic)).collect()
    }
}

fn sorted_topics(link: &str, image: &Image) -> Vec<(Arc<Topic>, LinkedTopic)> {
    let mut topics = Vec::new();
    for (topic, linked) in linked_topics(link, image) {
        topics.push((Arc::clone(topic), linked.clone()));
    }
    topics.sort_by(|one, other| one.0.name.cmp(&other.0.name));
    topics
}

/// Returns a client for this cluster, with the broker's credentials.
pub(in crate::link) fn own_client(manager: &LinkManager) -> Admin {
    let config = manager.node.config();
    let image = manager.node.image();
    let clock = manager.node.platform.clock;
    let listener = config.cluster.inter_broker.as_str();
    let endpoints = image.brokers().active().filter_map(|broker| broker.endpoint(listener));
    let addresses =
        endpoints.map(|endpoint| Address::new(&*endpoint.host, endpoint.port)).collect();
    let mut options = ClusterOptions::new(addresses);
    options.platform = client::Platform {
        connector: Arc::clone(&manager.node.platform.connector),
        clock: Clock::from_fn(move || clock.wall()),
        random: manager.node.platform.random.for_client(),
    };
    options.operation_timeout = OPERATION_TIMEOUT;
    options.connection.client_id = StrBytes::from_static_str("sapwood-link");
    options.connection.login = config.cluster.own_login().cloned();
    Admin::new(Cluster::lazily(options))
}

pub(in crate::link) fn partitions_of(topic: &Topic) -> Vec<TopicPartition> {
    let name = |partition| TopicPartition { topic: topic.name.clone(), partition };
    topic.numbered().map(|(index, _)| name(index)).collect()
}
