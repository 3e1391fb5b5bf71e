//! Forwards the requests of groups and transactions to their coordinators at the source.
//!
//! FindCoordinator still names a broker of this cluster, so clients never learn an address of the source. Members here and at the source
//! form one group, which the source coordinates.

use std::sync::Arc;
use std::time::Duration;

use client::cluster::CoordinatorType;
use engine::metadata::{Image, LinkedTopic};
use protocol::acl::CLUSTER_NAME;
use protocol::ids::TopicName;
use tokio::time::{Instant, sleep};
use tracing::{debug, warn};

use super::arrival::Arrival;
use super::coordinated::Coordinated;
use super::upstream::Failure;
use super::{Relay, Relayed, response_of, versions};
use crate::Broker;
use crate::api::prelude::*;
use crate::link::sources::LinkSource;
use crate::link::switching::{Coordination, SWITCH_CLIENT_ID};

/// The interval at which a joining member checks whether the others have released their partitions.
const ARRIVAL_POLL_INTERVAL: Duration = Duration::from_millis(100);

impl<A: Coordinated> Relayed for A {
    fn relay(call: Call<'_>, request: Self) -> Stage<Self::Response> {
        if versions::is_outdated(&call) && request.transactional_id().is_some() {
            return Stage::Close(Failure::RENEGOTIATE.into());
        }
        let is_linked = coordination(call.broker, &call.broker.image(), &request).is_some();
        // A link may be finished while its groups are still arriving.
        let may_arrive = A::COORDINATOR == CoordinatorType::Group
            && !call.broker.links.switching.arrivals.lock().is_empty();
        if !(is_linked || may_arrive) || is_own(&call) {
            return A::handle(call, request);
        }
        let relay = Relay::new(call);
        Stage::Running(Box::pin(async move {
            let mut merged = A::Response::default();
            for part in request.split() {
                match Box::pin(relay.coordinate(part)).await {
                    Stage::Ready(response) => A::merge(&mut merged, response),
                    unanswered => return unanswered,
                }
            }
            Stage::Ready(merged)
        }))
    }
}

impl Relay {
    /// Handles a request for one group or transactional id, wherever its coordinator is. Returns the final stage.
    async fn coordinate<A: Coordinated>(&self, mut request: A) -> Stage<A::Response> {
        let deadline = Instant::now() + request.wait();
        loop {
            let is_held = |image: &Arc<Image>| {
                let coordination = coordination(&self.broker, image, &request);
                A::IS_HELD && coordination.is_some_and(|it| it.state.is_held())
            };
            let Some((pass, image)) = self.admit(request.transactional_id(), is_held).await else {
                let why = "A link is being switched.";
                return self.refuse(request, ErrorCode::CoordinatorNotAvailable, why);
            };
            let link = coordinating_link(&self.broker, &image, &request);
            let why = "The group has moved to another cluster.";
            match self.arrive(&mut request, link.is_some(), &image) {
                Arrival::Respond(response) => return Stage::Ready(response),
                Arrival::Refuse(code) => return self.refuse(request, code, why),
                Arrival::Wait if Instant::now() >= deadline => {
                    return self.refuse(request, ErrorCode::CoordinatorLoadInProgress, why);
                }
                Arrival::Wait => {
                    drop(pass);
                    sleep(ARRIVAL_POLL_INTERVAL).await;
                }
                Arrival::Proceed if request.wait().is_zero() => {
                    return self.call(link.as_deref(), request, &image).await;
                }
                // A rebalance may take minutes, so a switch does not wait for it. The request is repeated if the group moves meanwhile.
                Arrival::Proceed => {
                    drop(pass);
                    let stage = self.call(link.as_deref(), request.clone(), &image).await;
                    if coordinating_link(&self.broker, &self.broker.image(), &request) == link {
                        return stage;
                    }
                }
            }
        }
    }

    /// Decides on the request if its group is arriving.
    fn arrive<A: Coordinated>(
        &self,
        request: &mut A,
        is_at_source: bool,
        image: &Image,
    ) -> Arrival<A::Response> {
        if A::COORDINATOR != CoordinatorType::Group {
            return Arrival::Proceed;
        }
        let id = request.ids().first().copied().unwrap_or_default();
        let mut arrivals = self.broker.links.switching.arrivals.lock();
        let now = self.broker.platform.clock.instant();
        let Some(group) = arrivals.get(id, is_at_source, now) else {
            return Arrival::Proceed;
        };
        // One broker must see all members.
        match image.coordinator(TopicName::CONSUMER_OFFSETS, id).and_then(|it| it.1) {
            Some(id) if id == self.broker.node_id => request.arrive(group, self.head.version, now),
            _ => Arrival::Refuse(ErrorCode::NotCoordinator),
        }
    }

    /// Asks the coordinator at the source of `link`, or else the one here.
    async fn call<A: Coordinated>(
        &self,
        link: Option<&str>,
        request: A,
        image: &Image,
    ) -> Stage<A::Response> {
        match link {
            Some(link) => self.call_source(link, request, image).await,
            None => response_of(self.here(request)).await.map_or_else(|stage| stage, Stage::Ready),
        }
    }

    async fn call_source<A: Coordinated>(
        &self,
        link: &str,
        mut request: A,
        image: &Image,
    ) -> Stage<A::Response> {
        let source = self.broker.link_source(link);
        let is_outside =
            |topic: &String| source.as_ref().is_ok_and(|source| !is_inside(topic, source, image));
        if let Some(topic) = request.topics().into_iter().find(is_outside) {
            let message = format!(
                "topic {topic} does not belong to link {link:?}, whose source coordinates this group or transaction"
            );
            warn!(client_id = self.head.client_id.as_deref().unwrap_or_default(), "{message}");
            return self.refuse(request, ErrorCode::PolicyViolation, &message);
        }
        // The offsets of a stopped copy mean nothing at the source, which may have recreated the topic.
        let stopped = request.remove_topics(&|name| {
            let linked = image.topic(name).and_then(|topic| image.links().topic(topic.id));
            linked.is_some_and(LinkedTopic::is_stopped_copy)
        });
        request.remove_epochs();
        let sent = match source {
            Ok(source) => Box::pin(self.send_to_coordinator(&source, &request)).await,
            Err(refusal) => Err(Failure::Unavailable(refusal.message)),
        };
        match sent {
            Ok(mut response) => {
                A::adapt_response(&mut response);
                if let Some(stopped) = stopped {
                    let rejection =
                        Rejection::new(self.head.version, ErrorCode::UnknownTopicOrPartition, &"");
                    stopped.refuse_items(&rejection, &mut response);
                }
                Stage::Ready(response)
            }
            Err(Failure::VersionTooNew) => Stage::Close(Failure::RENEGOTIATE.into()),
            Err(Failure::Unsupported) => {
                let message = format!("the source of link {link:?} does not support this request");
                self.refuse(request, ErrorCode::UnsupportedVersion, &message)
            }
            Err(Failure::Unavailable(why)) => {
                let message = format!("cannot forward to the source of link {link:?}: {why}");
                debug!("{message}");
                self.refuse(request, ErrorCode::CoordinatorNotAvailable, &message)
            }
        }
    }

    async fn send_to_coordinator<A: Coordinated>(
        &self,
        source: &LinkSource,
        request: &A,
    ) -> Result<A::Response, Failure> {
        let id = request.ids().first().copied().unwrap_or_default();
        let coordinator = source.cluster.coordinator_of(A::COORDINATOR, id).await?;
        let sent = self.send(source, coordinator, request, request.wait()).await;
        let mut has_moved = sent.is_err();
        if let Ok(response) = &sent {
            let moved =
                [ErrorCode::NotCoordinator.code(), ErrorCode::CoordinatorNotAvailable.code()];
            A::each_error(response, &mut |code| has_moved |= moved.contains(&code));
        }
        if has_moved {
            source.cluster.forget_coordinator(A::COORDINATOR, id);
        }
        sent
    }

    fn refuse<A: Api>(&self, request: A, code: ErrorCode, message: &str) -> Stage<A::Response> {
        request.refuse(&Rejection::new(self.head.version, code, &message))
    }
}

/// Returns the coordination that applies to a request.
fn coordination<A: Coordinated>(
    broker: &Broker,
    image: &Arc<Image>,
    request: &A,
) -> Option<Coordination> {
    broker.links.switching.coordination(image).filter(|it| belongs_to_link(broker, it, request))
}

/// Returns the link whose source coordinates a request.
fn coordinating_link<A: Coordinated>(
    broker: &Broker,
    image: &Arc<Image>,
    request: &A,
) -> Option<Arc<str>> {
    coordination(broker, image, request).filter(|it| it.state.is_forwarded()).map(|it| it.link)
}

/// Returns whether the request names a transactional id, or one of the link's groups.
fn belongs_to_link<A: Coordinated>(broker: &Broker, of: &Coordination, request: &A) -> bool {
    let ids = request.ids();
    match A::COORDINATOR {
        CoordinatorType::Transaction => ids.iter().any(|id| !id.is_empty()),
        // If the link's definition cannot be loaded, the request fails. It must not start a second group of the same name here.
        CoordinatorType::Group => match broker.link_source(&of.link) {
            Ok(source) => ids.iter().any(|id| source.groups.has(id)),
            Err(_) => !ids.is_empty(),
        },
    }
}

/// Returns whether a broker has sent the request, to learn or hand over this cluster's own state.
pub(super) fn is_own(call: &Call<'_>) -> bool {
    call.client_id() == SWITCH_CLIENT_ID
        && call.permissions.may_see(Operation::ClusterAction, ResourceType::Cluster, CLUSTER_NAME)
}

/// Returns whether a topic belongs to a link, or will once it is copied. The source must not be told about any other.
fn is_inside(topic: &str, source: &LinkSource, image: &Image) -> bool {
    match image.topic(topic) {
        Some(topic) => {
            image.links().topic(topic.id).is_some_and(|it| *it.link == *source.spec.name)
        }
        None => source.topics.has(topic) && !topic.starts_with("__"),
    }
}
