//! Forwards the requests of groups and transactions to their coordinators at the source.
//!
//! FindCoordinator still names a broker of this cluster, so clients never learn an address of the source. Members here and at the source
//! form one group, which the source coordinates.

use std::sync::Arc;
use std::time::Duration;

use client::cluster::CoordinatorType;
use protocol::acl::CLUSTER_NAME;
use protocol::ids::TimestampMs;
use protocol::link::LinkState;
use tokio::time::sleep;
use tracing::{debug, warn};

use super::coordinated::{Arrival, Coordinated};
use super::upstream::Failure;
use super::{Relay, Relayed, response_of};
use crate::api::prelude::*;
use crate::metadata::Image;
use crate::node::Broker;
use crate::node::links::LinkSource;
use crate::node::switching::SWITCH_CLIENT_ID;
use crate::switch::{Coordination, Place};

/// The time after a switch in which members commit their offsets before they rejoin. Classic members send a heartbeat every 3 seconds.
const ARRIVAL_TIME: Duration = Duration::from_secs(5);

impl<A: Coordinated> Relayed for A {
    fn relay(call: Call<'_>, request: Self) -> Stage<Self::Response> {
        let Some(coordination) = call.broker.switching.coordination(&call.broker.image()) else {
            return A::handle(call, request);
        };
        let is_settled = match coordination.place {
            Place::Here(since) => arrival_time_left(call.broker, since).is_zero(),
            _ => false,
        };
        if is_settled || !belongs_to_link(call.broker, &coordination, &request) || is_own(&call) {
            return A::handle(call, request);
        }
        let relay = Relay::new(call);
        Stage::Running(Box::pin(async move {
            let mut merged = A::Response::default();
            for part in request.split() {
                match response_of(relay.coordinate(part).await).await {
                    Ok(response) => A::merge(&mut merged, response),
                    Err(unanswered) => return unanswered,
                }
            }
            Stage::Ready(merged)
        }))
    }
}

impl Relay {
    /// Handles a request for one group or transactional id, wherever its coordinator is.
    async fn coordinate<A: Coordinated>(&self, request: A) -> Stage<A::Response> {
        let coordination = |image: &Arc<Image>| {
            let coordination = self.broker.switching.coordination(image);
            coordination.filter(|it| belongs_to_link(&self.broker, it, &request))
        };
        let is_held = |image: &Arc<Image>| {
            A::IS_HELD && coordination(image).is_some_and(|it| it.place.is_moving())
        };
        let Some((pass, image)) = self.admit(request.transactional_id(), is_held).await else {
            return self.refuse(
                request,
                ErrorCode::CoordinatorNotAvailable,
                "A link is being switched.",
            );
        };
        // A switch does not wait for requests that change nothing that it hands over. JoinGroup may take minutes.
        let _pass = A::IS_HELD.then_some(pass);
        let coordination = coordination(&image);
        match coordination {
            Some(Coordination { link, place }) if place.is_at_source() => {
                self.ask_source(&link, request, &image).await
            }
            Some(Coordination { place: Place::Here(since), .. }) => {
                self.arrive(request, since).await
            }
            _ => self.here(request),
        }
    }

    async fn ask_source<A: Coordinated>(
        &self,
        link: &str,
        mut request: A,
        image: &Image,
    ) -> Stage<A::Response> {
        if let Some(topic) =
            request.topics().into_iter().find(|it| !is_usable::<A>(it, link, image))
        {
            let message = format!(
                "topic {topic} is not joined in link {link:?}, whose source coordinates this group or transaction"
            );
            warn!(client_id = self.head.client_id.as_deref().unwrap_or_default(), "{message}");
            return self.refuse(request, ErrorCode::PolicyViolation, &message);
        }
        request.remove_epochs();
        let sent = match self.broker.link_source(link) {
            Ok(source) => Box::pin(self.send_to_coordinator(&source, &request)).await,
            Err(refusal) => Err(Failure::Unavailable(refusal.message)),
        };
        match sent {
            Ok(mut response) => {
                A::adapt_response(&mut response);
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

    /// Handles a request shortly after its coordinator has moved here.
    async fn arrive<A: Coordinated>(
        &self,
        mut request: A,
        since: TimestampMs,
    ) -> Stage<A::Response> {
        let left = arrival_time_left(&self.broker, since);
        if !left.is_zero() {
            match request.arrive() {
                Arrival::Proceed => {}
                Arrival::Wait => sleep(left).await,
                Arrival::Rebalance => {
                    return self.refuse(
                        request,
                        ErrorCode::RebalanceInProgress,
                        "The group has moved.",
                    );
                }
            }
        }
        self.here(request)
    }

    fn refuse<A: Api>(&self, request: A, code: ErrorCode, message: &str) -> Stage<A::Response> {
        request.refuse(&Rejection::new(self.head.version, code, &message))
    }
}

fn arrival_time_left(broker: &Broker, since: TimestampMs) -> Duration {
    ARRIVAL_TIME.saturating_sub(Duration::from_millis(broker.date().get().abs_diff(since.get())))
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

/// Returns whether a broker has sent the request, to hand over the offsets that are stored here.
fn is_own(call: &Call<'_>) -> bool {
    call.client_id() == SWITCH_CLIENT_ID
        && call.rights.may_see(Operation::ClusterAction, ResourceType::Cluster, CLUSTER_NAME)
}

/// Returns whether a coordinator at the source may be told about a topic. A group may read any topic of the link, but a transaction
/// can only write to joined ones. The source decides about topics that do not exist here.
fn is_usable<A: Coordinated>(topic: &str, link: &str, image: &Image) -> bool {
    let Some(topic) = image.topic(topic) else { return true };
    image.links().topic(topic.id).is_some_and(|linked| {
        let is_joined = matches!(linked.state, LinkState::Joined | LinkState::Switching);
        *linked.link == *link && (is_joined || A::COORDINATOR == CoordinatorType::Group)
    })
}
