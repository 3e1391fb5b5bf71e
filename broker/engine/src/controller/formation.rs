//! Formation: whether a cluster still waits for its first brokers.
//!
//! The default replication factor depends on the number of brokers, and these register one by one.
//! A topic that was created in between would keep too few replicas for good. So the controller
//! refuses to choose a factor below [`SAFE_REPLICAS`] while more brokers are expected:
//!
//! 1. Each controller is expected to be a broker too, until it says that it is not.
//! 2. No configuration lists the brokers that are not controllers. In a cluster with such roles,
//!    another broker is expected for a session timeout after each new one.
//!
//! All of this is soft state. Controllers repeat their reports while they matter.

use std::collections::BTreeSet;

use protocol::ErrorCode;
use protocol::ids::NodeId;
use protocol::replication::SAFE_REPLICAS;

use super::{ApiError, Controller};
use crate::machine::{Instant, Now};
use crate::metadata::Image;
use crate::metadata::codec::structs;

/// The error of a request that may succeed once the cluster has formed.
pub const STILL_FORMING: ErrorCode = ErrorCode::BrokerNotAvailable;

/// A controller's report that it does not have the broker role.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ControllerOnly {
    /// The node.
    pub id: NodeId,
}

structs! {
    ControllerOnly { id }
}

/// The active controller's knowledge of the nodes that may still register as brokers.
#[derive(Debug, Default)]
pub(super) struct Formation {
    /// True if the cluster had topics when this controller became active.
    pub(super) was_in_use: bool,
    /// The voters of the metadata quorum.
    pub(super) voters: Vec<NodeId>,
    /// The nodes that have reported that they are only controllers.
    pub(super) controllers_only: BTreeSet<NodeId>,
    /// The brokers that an operator has removed.
    pub(super) removed: BTreeSet<NodeId>,
    /// The time at which a broker last registered for the first time.
    pub(super) last_new_broker: Option<Instant>,
}

impl Controller {
    pub(super) fn record_controller_only(&mut self, report: ControllerOnly) {
        self.formation.controllers_only.insert(report.id);
    }

    /// Fails with [`STILL_FORMING`] if the cluster has fewer than [`SAFE_REPLICAS`] brokers, and
    /// expects more.
    pub(super) fn check_formed(&self, now: Now, image: &Image) -> Result<(), ApiError> {
        let registered = image.brokers().len();
        if registered >= SAFE_REPLICAS {
            return Ok(());
        }
        let Some(reason) = self.reason_to_wait(now, image) else { return Ok(()) };
        let message = format!(
            "the cluster is still forming, and a topic would get too few replicas: it has {registered} broker(s), and {reason}. Start all nodes and try again, or choose a replication factor"
        );
        Err(ApiError::new(STILL_FORMING, message))
    }

    fn reason_to_wait(&self, now: Now, image: &Image) -> Option<String> {
        let Formation { was_in_use, voters, controllers_only, removed, last_new_broker } =
            &self.formation;
        let registered = image.brokers().len();
        let mut brokers_expected = 0;
        let mut missing = None;
        for id in voters {
            if image.brokers().get(*id).is_some() {
                brokers_expected += 1;
            } else if !controllers_only.contains(id)
                && !removed.contains(id)
                && !has_replicas(*id, image)
            {
                brokers_expected += 1;
                missing = Some(*id);
            }
        }
        // Counting lets a cluster with separate controllers do without one that is down.
        if let Some(id) = missing.filter(|_| registered < brokers_expected) {
            return Some(format!("node {id} has not joined"));
        }

        // The first node of a new cluster may be its only voter. Later, the configuration may
        // still list controllers that were removed.
        let configured = self.options.configured_controllers;
        if !was_in_use && registered + controllers_only.len() + removed.len() < configured {
            return Some(format!("the configuration lists {configured} controllers"));
        }

        let has_separate_roles =
            !voters.is_empty() && image.brokers().iter().any(|broker| !voters.contains(&broker.id));
        let is_recent = |at: Instant| now.instant < at.after(self.options.session_timeout);
        if has_separate_roles && last_new_broker.is_some_and(is_recent) {
            return Some("the last one has only just joined".to_owned());
        }
        None
    }
}

/// Returns whether a node has replicas, and so has been a broker before.
fn has_replicas(id: NodeId, image: &Image) -> bool {
    let mut partitions = image.topics().iter().flat_map(|topic| &topic.partitions);
    partitions.any(|partition| partition.replicas.contains(&id))
}
