//! The scope of a change: the topics that it applies to, and the clients for both clusters.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use client::admin::Admin;
use client::platform::Clock;
use client::{Address, Cluster, ClusterOptions};
use engine::controller::{ApiError, ChangeLinkState};
use engine::metadata::{Image, LinkedTopic, Topic};
use engine::switch::{Direction, Place, Progress};
use futures::future::join_all;
use protocol::StrBytes;
use protocol::ids::{NodeId, ProducerId, TimestampMs, TopicId, TopicName, TopicPartition};
use protocol::link::{LinkAction, LinkChange, LinkState};
use protocol::messages::InitProducerIdRequest;

use super::invalid;
use crate::link::peer::{self, PeerRequest};
use crate::node::Broker;
use crate::node::links::LinkSource;
use crate::node::links::switching::SWITCH_CLIENT_ID;

/// The time limit for an operation in this cluster, including retries.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(10);
/// The distance between the source's producer ids and this cluster's. The source never assigns that many.
const PRODUCER_ID_GAP: i64 = 1 << 40;

/// A change in progress.
pub(super) struct Scope {
    pub(super) broker: Arc<Broker>,
    pub(super) change: LinkChange,
    pub(super) source: Arc<LinkSource>,
    pub(super) here: Admin,
    pub(super) there: Admin,
    /// The topics that change, each with the state on which the next step is based.
    pub(super) topics: Vec<(Arc<Topic>, LinkedTopic)>,
    /// True if other topics of the link stay joined, so that its coordinators stay at the source.
    pub(super) others_are_joined: bool,
    /// The brokers that were active when the change began.
    brokers: BTreeSet<NodeId>,
}

impl Scope {
    /// Selects the topics, and rejects a change that their states do not allow.
    pub(super) fn new(broker: &Arc<Broker>, change: LinkChange) -> Result<Self, ApiError> {
        let (source, image) = (broker.link_source(&change.link)?, broker.image());
        let topics = select(&change, &image)?;
        let selected: BTreeSet<TopicId> = topics.iter().map(|(topic, _)| topic.id).collect();
        let others = image.links().topics_of(&change.link).filter(|(id, _)| !selected.contains(id));
        let others: Vec<LinkState> = others.map(|(_, linked)| linked.state).collect();
        let others_are_joined = others.contains(&LinkState::Joined);
        if !others_are_joined
            && others.contains(&LinkState::Switched)
            && matches!(change.action, LinkAction::Join | LinkAction::Leave)
        {
            return Err(invalid(format!(
                "cannot {}: other topics of the link are switched, and its groups would move without their offsets; \
                 switch these topics too, or switch the others back",
                change.action
            )));
        }
        let other_link =
            broker.switching.coordination(&image).filter(|it| *it.link != *change.link);
        if let Some(other) = other_link.filter(|it| it.place != Place::Here)
            && matches!(change.action, LinkAction::Join | LinkAction::SwitchBack)
        {
            let message =
                format!("link {:?} is joined; only one link at a time can be", other.link);
            return Err(invalid(message));
        }
        let (here, there) = (own_client(broker), Admin::new(source.cluster.clone()));
        let broker = Arc::clone(broker);
        let brokers = image.brokers().active().map(|it| it.id).collect();
        Ok(Self { broker, change, source, here, there, topics, others_are_joined, brokers })
    }

    /// Returns the cluster that hands over, and the one that takes over.
    pub(super) fn sides(&self, direction: Direction) -> (&Admin, &Admin) {
        match direction {
            Direction::Forward => (&self.there, &self.here),
            Direction::Back => (&self.here, &self.there),
        }
    }

    /// Sends a request to the active brokers, and to those that were fenced during the change, which may not know it yet.
    pub(super) async fn call_all(
        &self,
        request: &PeerRequest,
    ) -> Result<Vec<(NodeId, Vec<Progress>)>, String> {
        let mut brokers = self.brokers.clone();
        brokers.extend(self.broker.image().brokers().active().map(|it| it.id));
        let asking: Vec<_> =
            brokers.iter().map(|id| peer::call(&self.broker, *id, request)).collect();
        let replies = join_all(asking).await;
        brokers.into_iter().zip(replies).map(|(id, reply)| Ok((id, reply?))).collect()
    }

    /// Returns whether the change moves the link's groups and transactional ids to the other cluster.
    pub(super) fn moves_coordinators(&self) -> bool {
        let is_copying = |(_, linked): &(_, LinkedTopic)| linked.state == LinkState::Copying;
        let only_copies =
            self.change.action == LinkAction::Switch && self.topics.iter().all(is_copying);
        !self.others_are_joined && !only_copies
    }

    pub(super) fn names(&self) -> BTreeSet<TopicName> {
        self.topics.iter().map(|(topic, _)| topic.name.clone()).collect()
    }

    pub(super) fn partitions(&self) -> Vec<TopicPartition> {
        self.topics.iter().flat_map(|(topic, _)| partitions_of(topic)).collect()
    }

    /// Returns the topics in the states that `is_wanted` accepts, as the controller expects them.
    pub(super) fn versions(
        &self,
        is_wanted: impl Fn(LinkState) -> bool,
    ) -> Vec<(TopicId, TimestampMs)> {
        let wanted = self.topics.iter().filter(|(_, linked)| is_wanted(linked.state));
        wanted.map(|(topic, linked)| (topic.id, linked.since)).collect()
    }

    pub(super) fn request(
        &self,
        topics: Vec<(TopicId, TimestampMs)>,
        to: LinkState,
    ) -> ChangeLinkState {
        ChangeLinkState {
            link: self.change.link.as_str().into(),
            topics,
            to,
            producer_ids_from: None,
            others_are_joined: Some(self.others_are_joined),
        }
    }

    /// Returns the first producer id for this cluster, unless the link has one already that is based on the source's.
    pub(super) async fn producer_ids_from(&self) -> Result<Option<ProducerId>, client::Error> {
        let link = self.broker.image().links().get(&self.change.link).cloned();
        if link.is_some_and(|link| link.producer_ids_from.get() >= PRODUCER_ID_GAP) {
            return Ok(None);
        }
        let (cluster, request) =
            (&self.source.cluster, &InitProducerIdRequest::default().with_transactional_id(None));
        let allocated = cluster.retrying(|| async move {
            let response = cluster.any().await?.call(request).await?;
            client::Error::check(response.error_code, None, || "get a producer id".to_owned())?;
            Ok(response.producer_id.0)
        });
        Ok(Some(ProducerId(allocated.await?.saturating_add(PRODUCER_ID_GAP))))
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

/// Returns the partitions of a link's topics in the states that `is_wanted` accepts.
pub(in crate::link) fn linked_partitions(
    broker: &Broker,
    link: &str,
    is_wanted: impl Fn(LinkState) -> bool,
) -> Vec<TopicPartition> {
    let image = broker.image();
    let wanted = image.links().topics_of(link).filter(|(_, linked)| is_wanted(linked.state));
    let topics = wanted.filter_map(|(id, _)| image.topics().by_id(id));
    topics.flat_map(|topic| partitions_of(topic)).collect()
}

fn partitions_of(topic: &Topic) -> Vec<TopicPartition> {
    let name = |partition| TopicPartition { topic: topic.name.clone(), partition };
    topic.numbered().map(|(index, _)| name(index)).collect()
}

/// Returns the named topics or, if there are no names, all topics that the action applies to.
fn select(change: &LinkChange, image: &Image) -> Result<Vec<(Arc<Topic>, LinkedTopic)>, ApiError> {
    let LinkChange { link, action, .. } = change;
    let applies = |state: LinkState| match action {
        LinkAction::Join => state == LinkState::Copying,
        LinkAction::Leave => state == LinkState::Joined,
        LinkAction::Switch => matches!(state, LinkState::Copying | LinkState::Joined),
        LinkAction::SwitchBack | LinkAction::Finish => state == LinkState::Switched,
    };
    let mut names: BTreeSet<&str> = change.topics.iter().map(String::as_str).collect();
    let mut selected = Vec::new();
    for (id, linked) in image.links().topics_of(link) {
        let Some(topic) = image.topics().by_id(id) else { continue };
        let (name, state) = (&topic.name, linked.state);
        if matches!(state, LinkState::Switching | LinkState::SwitchingBack) {
            return Err(invalid(format!("topic {name} is {state}; try again in a few seconds")));
        }
        let is_named = names.remove(&**name);
        if is_named && !applies(state) {
            return Err(invalid(format!("cannot {action} topic {name}, because it is {state}")));
        }
        let is_selected = is_named || (change.topics.is_empty() && applies(state));
        if !is_selected {
            continue;
        }
        if let Some(reason) = linked.stopped.as_ref().filter(|_| *action != LinkAction::Leave) {
            let advice = "name the topics that you want, without this one";
            return Err(invalid(format!(
                "the copy of topic {name} has stopped: {reason}; {advice}"
            )));
        }
        selected.push((Arc::clone(topic), linked.clone()));
    }
    if let Some(name) = names.first() {
        return Err(invalid(format!("topic {name:?} does not belong to link {link:?}")));
    }
    if selected.is_empty() {
        let states: BTreeSet<_> = image.links().topics_of(link).map(|(_, it)| it.state).collect();
        let states: Vec<String> = states.iter().map(ToString::to_string).collect();
        return Err(invalid(match states.is_empty() {
            true => "it has no topics yet".to_owned(),
            false => format!("all of its topics are {}", states.join(" or ")),
        }));
    }
    selected.sort_by(|a, b| a.0.name.cmp(&b.0.name));
    Ok(selected)
}
