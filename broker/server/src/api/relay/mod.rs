//! The relay: forwards requests to the source of a joined link, and holds them during a switch.
//!
//! It runs after authorization and in place of the API's handler, so this cluster's ACLs apply to forwarded requests too. Without a link,
//! it only checks that there is none. A connection has one forwarded request in progress at a time, as in Kafka. That preserves the order
//! of its requests, and limits their memory.

mod arrival;
mod coordinated;
mod coordinators;
mod list_offsets;
mod message_sets;
mod produce;
mod sequences;
mod topic_data;
mod upstream;
mod versions;

use std::sync::Arc;
use std::time::Duration;

use client::admin::Admin;
use protocol::header::RequestHead;
use protocol::link::LinkState;
use tokio::sync::OwnedRwLockReadGuard;
use tokio::time::{Instant, timeout, timeout_at};

pub(super) use self::upstream::Upstream;
pub(super) use self::versions::narrow_versions;
use engine::metadata::Image;
use engine::switch::HOLD_MAX;

use super::call::{Api, Call, Stage};
use super::peer::Identity;
use crate::Broker;
use crate::access::permissions::Permissions;

/// The interval at which a held request of a transactional producer asks again whether its transaction is open. The request that opens
/// the transaction may still have been on its way to the source.
const OPEN_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// An API whose requests a link may forward.
pub(super) trait Relayed: Api {
    /// True if the request itself is sent to the source, which must therefore support its version.
    const IS_FORWARDED: bool = true;

    /// Handles an authorized request here or at the source.
    fn relay(call: Call<'_>, request: Self) -> Stage<Self::Response>;
}

/// A request that may be forwarded. Unlike a [`Call`], it can be kept while the request waits.
struct Relay {
    broker: Arc<Broker>,
    identity: Identity,
    head: RequestHead,
    permissions: Permissions,
    upstream: Upstream,
}

/// The permission to proceed with a request, and the metadata that decides where it goes. A switch waits until the pass is dropped.
type Admission = (OwnedRwLockReadGuard<()>, Arc<Image>);

impl Relay {
    fn new(call: Call<'_>) -> Self {
        let Call { broker, peer, head, permissions } = call;
        let upstream = peer.upstream.get_or_insert_default().clone();
        let (broker, identity, head) = (Arc::clone(broker), peer.identity(), head.clone());
        Self { broker, identity, head, permissions, upstream }
    }

    /// Runs `work` with a call like the original one.
    fn with_call<T>(&self, work: impl FnOnce(Call<'_>) -> T) -> T {
        let (mut peer, permissions) = (self.identity.to_peer(), self.permissions.clone());
        work(Call { broker: &self.broker, peer: &mut peer, head: &self.head, permissions })
    }

    /// Handles the request in this cluster.
    fn here<A: Api>(&self, request: A) -> Stage<A::Response> {
        self.with_call(|call| A::handle(call, request))
    }

    /// Waits until `is_held` is false. Returns `None` if that takes too long.
    ///
    /// A request of a transaction that is open at the source is admitted at once, because the switch waits for that transaction to end.
    async fn admit(
        &self,
        transactional_id: Option<&str>,
        is_held: impl Fn(&Arc<Image>) -> bool,
    ) -> Option<Admission> {
        let mut images = self.broker.controller.subscribe();
        let deadline = Instant::now() + HOLD_MAX;
        while Instant::now() < deadline {
            let gate = Arc::clone(&self.broker.links.switching.gate);
            let pass = timeout_at(deadline, gate.read_owned()).await.ok()?;
            let image = Arc::clone(&images.borrow_and_update());
            // The pass is kept while the source is asked, so that the switch cannot finish between its answer and the request.
            if !is_held(&image)
                || timeout_at(deadline, self.is_open(transactional_id, &image)).await.ok()?
            {
                return Some((pass, image));
            }
            drop(pass);
            if let Ok(changed) = timeout(OPEN_CHECK_INTERVAL, images.changed()).await {
                changed.ok()?;
            }
        }
        None
    }

    /// Returns whether the switch waits for an open transaction of this id. A source before Kafka 3.0 cannot tell.
    async fn is_open(&self, id: Option<&str>, image: &Arc<Image>) -> bool {
        let coordination = self.broker.links.switching.coordination(image);
        let moving = coordination.filter(|it| it.state == LinkState::Switching);
        let (Some(id), Some(Ok(source))) = (id, moving.map(|it| self.broker.link_source(&it.link)))
        else {
            return false;
        };
        let admin = Admin::new(source.cluster.clone());
        Box::pin(admin.describe_transaction(id)).await.is_ok_and(|it| it.state == "Ongoing")
    }
}

/// Keeps `pass` until the ordered part of a request is done. The rest is only polled once the client has read its earlier responses.
fn while_running<R: Send + 'static>(stage: Stage<R>, pass: OwnedRwLockReadGuard<()>) -> Stage<R> {
    match stage {
        Stage::Running(work) => {
            Stage::Running(Box::pin(async move { while_running(work.await, pass) }))
        }
        done => {
            drop(pass);
            done
        }
    }
}

/// Waits for the response of a stage. The error is the final stage of a request that has no response.
async fn response_of<R>(mut stage: Stage<R>) -> Result<R, Stage<R>> {
    loop {
        match stage {
            Stage::Ready(response) => return Ok(response),
            Stage::Waiting(work) => return Ok(work.await),
            Stage::Running(work) => stage = work.await,
            unanswered => return Err(unanswered),
        }
    }
}
