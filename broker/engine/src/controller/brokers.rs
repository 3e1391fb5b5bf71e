//! Brokers: registration, heartbeats, fencing and removal.
//!
//! ```text
//!              RegisterBroker                caught up               is told to stop
//!  (unknown) ────────────────► fenced ──────────────────► active ──────────────────► stopping
//!                                ▲                          │ session expires            │ has handed over
//!                                └──────────────────────────┴────────────────────────────┘
//! ```
//!
//! An active broker reports when its disks are not writable. It then leads only if no other replica
//! can ([`super::leaders`]).
//!
//! A standalone broker may register as active at once, since it has no leader to catch up with.

use std::sync::Arc;

use protocol::ErrorCode;
use protocol::ids::NodeId;
use uuid::Uuid;

use super::completion::finish;
use super::draft::Draft;
use super::failures::Condition;
use super::leaders::{ClusterEvent, update_leaders};
use super::{ApiError, Controller, cordons};
use crate::machine::Now;
use crate::metadata::codec::structs;
use crate::metadata::{
    Anomaly, Broker, BrokerChangeRecord, BrokerRecord, Endpoint, Image, RemoveBrokerRecord,
};

/// The registration of a broker's process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegisterBroker {
    /// `node.id`.
    pub id: NodeId,
    /// The cluster that it belongs to; `None` if it does not know yet.
    pub cluster_id: Option<Arc<str>>,
    /// A random id, different for each process.
    pub incarnation: Uuid,
    /// The ids of its log directories (KIP-858). They distinguish a restarted broker from another
    /// one with the same `node.id`.
    pub log_dirs: Vec<Uuid>,
    /// The addresses of its listeners.
    pub endpoints: Vec<Endpoint>,
    /// `broker.rack`.
    pub rack: Option<Arc<str>>,
    /// True if it must catch up before it may lead. Only a standalone broker registers with false.
    pub fenced: bool,
}

/// An operator's request to remove a broker permanently.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnregisterBroker {
    /// The broker.
    pub id: NodeId,
}

/// A report that a broker's process has ended, sent by a node that found the broker's ports closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BrokerGone {
    /// The broker.
    pub id: NodeId,
    /// The broker epoch of that process.
    pub epoch: i64,
}

/// A broker's heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Heartbeat {
    /// The broker.
    pub id: NodeId,
    /// The broker epoch.
    pub epoch: i64,
    /// True if its image includes its own registration, which is required for unfencing it.
    pub caught_up: bool,
    /// True if it wants to be fenced.
    pub want_fence: bool,
    /// True if it is about to stop, so that it should hand over its partitions where it can.
    pub is_stopping: bool,
    /// True if it wants to be fenced permanently, once those handovers have ended.
    pub want_shut_down: bool,
    /// True if its disks are not writable, so that other replicas should lead.
    pub read_only: bool,
}

/// The controller's reply to a heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HeartbeatReply {
    /// True if the broker is fenced.
    pub fenced: bool,
    /// True if it no longer leads any partition and may stop.
    pub should_shut_down: bool,
}

structs! {
    BrokerGone { id, epoch }
    Heartbeat { id, epoch, caught_up, want_fence, is_stopping, want_shut_down, read_only }
    HeartbeatReply { fenced, should_shut_down }
    RegisterBroker { id, cluster_id, incarnation, log_dirs, endpoints, rack, fenced }
    UnregisterBroker { id }
}

impl Controller {
    pub(super) fn register_broker(
        &mut self,
        now: Now,
        request: RegisterBroker,
        draft: &mut Draft,
    ) -> Result<i64, ApiError> {
        self.check_registration(now, &request, draft)?;
        self.sessions.start_session(now.instant, request.id);
        let before = draft.image().brokers().get(request.id).cloned();
        if let Some(before) = before.as_deref().filter(|before| is_repeated(before, &request)) {
            return Ok(before.epoch);
        }
        if before.is_none() {
            self.formation.last_new_broker = Some(now.instant);
        }
        let log_dirs = request.log_dirs.clone();
        let id = request.id;
        let epoch = draft.image().brokers().last_epoch() + 1;
        draft.add(BrokerRecord {
            id,
            epoch,
            incarnation: request.incarnation,
            log_dirs: request.log_dirs,
            endpoints: request.endpoints,
            rack: request.rack,
            fenced: request.fenced,
        });
        match before {
            Some(before) if has_lost_log_dirs(&before, &log_dirs) => {
                update_leaders(ClusterEvent::ReplicaLost(id), draft)
            }
            // A broker that was unregistered may also have lost its page cache, so treat it as
            // restarted.
            _ => update_leaders(ClusterEvent::Restarted(id), draft),
        }
        Ok(epoch)
    }

    fn check_registration(
        &self,
        now: Now,
        request: &RegisterBroker,
        draft: &Draft,
    ) -> Result<(), ApiError> {
        let ours = draft.image().cluster_id();
        let theirs = request.cluster_id.as_deref();
        if theirs.is_some() && ours != theirs {
            let message = format!(
                "broker {} belongs to cluster {}, but this is cluster {}",
                request.id,
                theirs.unwrap_or_default(),
                ours.unwrap_or_default()
            );
            return Err(ApiError::new(ErrorCode::InconsistentClusterId, message));
        }
        let Some(before) = draft.image().brokers().get(request.id) else {
            return Ok(());
        };
        // Only one process at a time can lock the log dirs, so a shared log dir proves that the
        // previous process has ended.
        let is_another = before.incarnation != request.incarnation
            && !before.log_dirs.iter().any(|dir| request.log_dirs.contains(dir));
        if is_another && !before.fenced && self.sessions.is_alive(now.instant, request.id) {
            let message = format!(
                "node.id {} is already in use by a live broker at {}; this one is at {}. Give each broker its own node.id",
                request.id,
                addresses(&before.endpoints),
                addresses(&request.endpoints)
            );
            return Err(ApiError::new(ErrorCode::DuplicateBrokerRegistration, message));
        }
        Ok(())
    }

    pub(super) fn unregister_broker(
        &mut self,
        request: UnregisterBroker,
        draft: &mut Draft,
    ) -> Result<(), ApiError> {
        let id = request.id;
        if draft.image().brokers().get(id).is_none() {
            let message = format!("broker {id} is not registered");
            return Err(ApiError::new(ErrorCode::BrokerIdNotRegistered, message));
        }
        cordons::forget(id, draft);
        draft.add(RemoveBrokerRecord { id });
        update_leaders(ClusterEvent::StatusChanged(id), draft);
        self.sessions.forget(id);
        self.formation.removed.insert(id);
        Ok(())
    }

    /// Extends the session of a broker as soon as its heartbeat arrives, even during a commit.
    /// Returns `None` if the heartbeat needs a decision and must be handled like any other request.
    /// A reply returned here changes nothing, and depends only on the `committed` image.
    pub fn try_answer_heartbeat(
        &mut self,
        now: Now,
        heartbeat: &Heartbeat,
        committed: &Image,
    ) -> Option<HeartbeatReply> {
        let broker = self.image.brokers().get(heartbeat.id)?;
        if broker.epoch != heartbeat.epoch {
            return None;
        }
        if !broker.fenced {
            self.sessions.record_heartbeat(now.instant, heartbeat.id);
        }
        let is_stopping = broker.shutting_down || heartbeat.is_stopping || heartbeat.want_shut_down;
        let changes_status = self.next_status(now, broker, heartbeat, false) != Status::of(broker);
        let is_committed = committed.brokers().get(heartbeat.id) == Some(broker);
        if is_stopping || changes_status || !is_committed {
            return None;
        }
        // Stalled fetches and postponed reassignments are decided when a heartbeat proves that a
        // broker is alive.
        let stalled = self.conditions.stalled_followers(broker.id, self.image.brokers());
        if !stalled.is_empty() || !self.postponed_reassignments.is_empty() {
            return None;
        }
        Some(HeartbeatReply { fenced: broker.fenced, should_shut_down: false })
    }

    pub(super) fn heartbeat(
        &mut self,
        now: Now,
        request: Heartbeat,
        draft: &mut Draft,
    ) -> Result<HeartbeatReply, ApiError> {
        let broker = check_epoch(request.id, request.epoch, draft)?;
        let has_handed_over = hand_over(&broker, &request, draft);
        let next = self.next_status(now, &broker, &request, has_handed_over);
        if !next.fenced {
            draft.mark_live(request.id);
        }
        change_status(&broker, next, draft);
        self.bypass_stalled_fetches(now, request.id, draft);
        let postponed_reassignments = std::mem::take(&mut self.postponed_reassignments);
        for (topic, index) in postponed_reassignments {
            finish(topic, index, draft);
        }
        if broker.fenced && !next.fenced {
            self.grow_system_topics(draft);
        }
        if next.fenced {
            self.sessions.forget(request.id)
        } else {
            self.sessions.record_heartbeat(now.instant, request.id)
        }
        let should_shut_down = request.want_shut_down && next.shutting_down;
        Ok(HeartbeatReply { fenced: next.fenced, should_shut_down })
    }

    fn next_status(
        &self,
        now: Now,
        broker: &Broker,
        request: &Heartbeat,
        has_handed_over: bool,
    ) -> Status {
        let shutting_down = broker.shutting_down || has_handed_over;
        let fenced = shutting_down || request.want_fence || (broker.fenced && !request.caught_up);
        let read_only = request.read_only || self.is_unreachable(now, broker.id, broker.epoch);
        Status { fenced, shutting_down, read_only }
    }

    /// Fences a broker whose process has ended. The epoch check prevents fencing a newer process of
    /// that broker.
    pub(super) fn fence_dead_broker(
        &mut self,
        request: BrokerGone,
        draft: &mut Draft,
    ) -> Result<(), ApiError> {
        let broker = check_epoch(request.id, request.epoch, draft)?;
        change_status(&broker, Status { fenced: true, ..Status::of(&broker) }, draft);
        self.sessions.forget(request.id);
        Ok(())
    }

    /// Fences the brokers whose session has expired. A standalone broker sends no heartbeats and is
    /// never fenced: nothing could replace it.
    pub(super) fn fence_expired_brokers(&mut self, now: Now, draft: &mut Draft) {
        let expired = self.sessions.expire(now.instant);
        if draft.image().brokers().len() <= 1 {
            return;
        }
        for id in expired {
            let Some(broker) = draft.image().brokers().get(id).cloned() else {
                continue;
            };
            change_status(&broker, Status { fenced: true, ..Status::of(&broker) }, draft);
        }
    }
}

fn addresses(endpoints: &[Endpoint]) -> String {
    let address = |at: &Endpoint| format!("{}:{}", at.host, at.port);
    endpoints.iter().map(address).collect::<Vec<_>>().join(", ")
}

/// Returns the broker, if the epoch is that of its current process.
pub(super) fn check_epoch(id: NodeId, epoch: i64, draft: &Draft) -> Result<Arc<Broker>, ApiError> {
    match draft.image().brokers().get(id) {
        Some(broker) if broker.epoch == epoch => Ok(broker.clone()),
        _ => Err(ApiError::new(
            ErrorCode::StaleBrokerEpoch,
            format!("broker {id} is not registered with epoch {epoch}"),
        )),
    }
}

/// The status of a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Status {
    fenced: bool,
    shutting_down: bool,
    read_only: bool,
}

impl Status {
    fn of(broker: &Broker) -> Self {
        let Broker { fenced, shutting_down, read_only, .. } = *broker;
        Self { fenced, shutting_down, read_only }
    }
}

fn change_status(broker: &Broker, next: Status, draft: &mut Draft) {
    if next == Status::of(broker) {
        return;
    }
    let id = broker.id;
    let epoch = broker.epoch;
    let Status { fenced, shutting_down, read_only } = next;
    draft.add(BrokerChangeRecord { id, epoch, fenced, shutting_down, read_only });
    update_leaders(ClusterEvent::StatusChanged(broker.id), draft);
}

/// Begins the handovers of a broker that is about to stop. Returns whether it wants to shut down
/// and has no handovers left.
fn hand_over(broker: &Broker, request: &Heartbeat, draft: &mut Draft) -> bool {
    if !request.is_stopping && !request.want_shut_down {
        return false;
    }
    if !broker.may_lead() {
        return request.want_shut_down;
    }
    let stage_of = |broker: &Broker| draft.conditions.shutdown_stage(broker);
    let is_another_shutting_down = draft
        .image()
        .brokers()
        .active()
        .any(|other| other.id != broker.id && stage_of(other) == Some(Condition::ShuttingDown));
    let mut stage = Condition::Stopping;
    if request.want_shut_down && !is_another_shutting_down {
        stage = Condition::ShuttingDown;
    }
    let is_new_stage = stage_of(broker) < Some(stage);
    if is_new_stage {
        draft.conditions.set_shutdown_stage(broker, stage);
    }
    // Before the broker shuts down, look once more for partitions that can be handed over now.
    let may_shut_down = stage == Condition::ShuttingDown;
    if is_new_stage || (may_shut_down && !is_handing_over(broker.id, draft)) {
        update_leaders(ClusterEvent::StatusChanged(broker.id), draft);
    }
    may_shut_down && !is_handing_over(broker.id, draft)
}

fn is_handing_over(id: NodeId, draft: &Draft) -> bool {
    let mut handovers = draft.image().topics().with_anomaly(Anomaly::HandingOver);
    handovers.any(|(_, _, partition)| partition.leader == Some(id))
}

/// Returns whether a broker has none of its previous log dirs.
fn has_lost_log_dirs(before: &Broker, log_dirs: &[Uuid]) -> bool {
    !before.log_dirs.is_empty() && !before.log_dirs.iter().any(|dir| log_dirs.contains(dir))
}

/// Returns whether the same process registers again without any change.
fn is_repeated(before: &Broker, request: &RegisterBroker) -> bool {
    before.incarnation == request.incarnation
        && before.log_dirs == request.log_dirs
        && before.endpoints == request.endpoints
        && before.rack == request.rack
}
