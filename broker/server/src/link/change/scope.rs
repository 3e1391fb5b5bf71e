//! The scope of a change: the link that it applies to, and the clients for both clusters.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use client::admin::Admin;
use client::platform::Clock;
use client::{Address, Cluster, ClusterOptions};
use engine::controller::{ApiError, LinkVersion, check_can_move, linked_topics};
use engine::link::Transition;
use engine::metadata::{LinkedTopic, Topic};
use engine::switch::{Direction, Progress};
use futures::future::join_all;
use protocol::StrBytes;
use protocol::ids::{NodeId, TopicName, TopicPartition};
use protocol::link::{CoordinateSwitch, LinkAction, LinkChange, LinkState};

use super::invalid;
use crate::Broker;
use crate::link::peer;
use crate::link::sources::LinkSource;
use crate::link::switching::SWITCH_CLIENT_ID;

/// The time limit for an operation in this cluster, including retries.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(10);

/// A change in progress.
pub(in crate::link) struct Scope {
    pub(in crate::link) broker: Arc<Broker>,
    pub(in crate::link) change: LinkChange,
    pub(in crate::link) transition: Transition,
    pub(in crate::link) source: Arc<LinkSource>,
    pub(in crate::link) here: Admin,
    pub(in crate::link) there: Admin,
    /// The version of the link on which the next step is based.
    pub(super) version: LinkVersion,
    /// The topics of that version, sorted by name.
    pub(super) topics: Vec<(Arc<Topic>, LinkedTopic)>,
    /// The brokers that were active when the change began.
    brokers: BTreeSet<NodeId>,
}

impl Scope {
    /// Rejects a change that the state of the link does not allow.
    pub(super) fn new(broker: &Arc<Broker>, change: LinkChange) -> Result<Self, ApiError> {
        let (source, image) = (broker.link_source(&change.link)?, broker.image());
        let state = image.links().state(&change.link);
        let transition = Transition::of(state, change.action).map_err(invalid)?;
        if change.action != LinkAction::Finish {
            check_can_move(&change.link, &image)?;
        }
        let (here, there) = (own_client(broker), Admin::new(source.cluster.clone()));
        let (broker, version) = (Arc::clone(broker), LinkVersion::of(&change.link, &image)?);
        let (brokers, topics) = (image.brokers().active().map(|it| it.id).collect(), Vec::new());
        let mut scope =
            Self { broker, change, transition, source, here, there, version, topics, brokers };
        scope.refresh().map_err(invalid)?;
        Ok(scope)
    }

    /// Includes the topics that the link has copied since the change began.
    pub(in crate::link) fn refresh(&mut self) -> Result<(), String> {
        self.rebase(self.transition.from)
    }

    /// Bases the next step on the current version of the link, which must be in this state and have the same definition.
    pub(super) fn rebase(&mut self, state: LinkState) -> Result<(), String> {
        let (image, link) = (self.broker.image(), self.change.link.as_str());
        let version = LinkVersion::of(link, &image).map_err(|refusal| refusal.message)?;
        if image.links().state(link) != state || *version.spec != self.source.spec {
            return Err("another command has changed the link; try again".into());
        }
        self.version = version;
        self.topics = linked_topics(link, &image)
            .map(|(topic, it)| (Arc::clone(topic), it.clone()))
            .collect();
        self.topics.sort_by(|a, b| a.0.name.cmp(&b.0.name));
        Ok(())
    }

    /// Returns the cluster that hands over, and the one that takes over.
    pub(super) fn sides(&self, direction: Direction) -> (&Admin, &Admin) {
        match direction {
            Direction::Forward => (&self.there, &self.here),
            Direction::Back => (&self.here, &self.there),
        }
    }

    /// Sends a request to the active brokers, and to those that were fenced during the change, which may not know it yet.
    pub(in crate::link) async fn call_all(
        &self,
        request: &CoordinateSwitch,
    ) -> Result<Vec<(NodeId, Vec<Progress>)>, String> {
        let mut brokers = self.brokers.clone();
        brokers.extend(self.broker.image().brokers().active().map(|it| it.id));
        let asking: Vec<_> =
            brokers.iter().map(|id| peer::call(&self.broker, *id, request)).collect();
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

/// Returns a client for this cluster, with the broker's credentials. Its requests are never forwarded to a source.
pub(in crate::link) fn own_client(broker: &Broker) -> Admin {
    let (config, image, clock) = (broker.config(), broker.image(), broker.platform.clock);
    let listener = config.cluster.inter_broker.as_str();
    let endpoints = image.brokers().active().filter_map(|it| it.endpoint(listener));
    let addresses = endpoints.map(|it| Address::new(&*it.host, it.port)).collect();
    let mut options = ClusterOptions::new(addresses);
    options.platform = client::Platform {
        connector: Arc::clone(&broker.platform.connector),
        clock: Clock::from_fn(move || clock.wall()),
        random: broker.platform.random.for_client(),
    };
    options.operation_timeout = OPERATION_TIMEOUT;
    options.connection.client_id = StrBytes::from_static_str(SWITCH_CLIENT_ID);
    options.connection.login = config.cluster.own_login().cloned();
    Admin::new(Cluster::lazily(options))
}

pub(in crate::link) fn partitions_of(topic: &Topic) -> Vec<TopicPartition> {
    let name = |partition| TopicPartition { topic: topic.name.clone(), partition };
    topic.numbered().map(|(index, _)| name(index)).collect()
}
