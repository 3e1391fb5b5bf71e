//! Placement: chooses the brokers of new partitions if the request does not. The rules are in
//! [`protocol::placement`].

use std::collections::BTreeSet;

use protocol::ErrorCode;
use protocol::ids::{NodeId, PartitionIndex, TopicId};
use protocol::placement::{self, State};

use super::ApiError;
use crate::metadata::{Broker, Brokers};

/// The partitions to place.
#[derive(Clone, Copy, Debug)]
pub(super) struct Request {
    /// The topic id, which determines the first leader, so that small topics do not all start on
    /// one broker.
    pub(super) topic: TopicId,
    /// The first partition to place. Earlier ones exist already.
    pub(super) first: PartitionIndex,
    /// The number of partitions to place.
    pub(super) partitions: usize,
    /// The replication factor, at least 1.
    pub(super) replication_factor: usize,
    /// True for the coordinators' topics. They use cordoned brokers as a last resort, because
    /// groups and transactions need them.
    pub(super) is_internal: bool,
}

/// Returns the replicas of each partition, the preferred leader first.
pub(super) fn place(
    request: &Request,
    brokers: &Brokers,
    cordoned: &BTreeSet<NodeId>,
) -> Result<Vec<Vec<NodeId>>, ApiError> {
    if request.replication_factor > brokers.len() {
        let message = format!(
            "a replication factor of {} cannot be reached: only {} broker(s) are registered",
            request.replication_factor,
            brokers.len()
        );
        return Err(ApiError::new(ErrorCode::InvalidReplicationFactor, message));
    }
    let mut candidates: Vec<_> = brokers.iter().map(|broker| candidate(broker, cordoned)).collect();
    let uncordoned = brokers.len() - cordoned.len();
    if request.replication_factor <= uncordoned {
        candidates.retain(|broker| !cordoned.contains(&broker.id));
    } else if !request.is_internal {
        let message = format!(
            "a replication factor of {} cannot be reached: {} of {} broker(s) have all their log directories cordoned. Uncordon or remove them, or choose fewer replicas",
            request.replication_factor,
            cordoned.len(),
            brokers.len()
        );
        return Err(ApiError::new(ErrorCode::InvalidReplicationFactor, message));
    }
    if candidates.iter().all(|broker| broker.state == State::Down) {
        let message =
            "no partition can be placed: all brokers are fenced, shutting down or cordoned";
        return Err(ApiError::new(ErrorCode::InvalidReplicationFactor, message));
    }
    let start = (request.topic.0.as_u128() as usize).wrapping_add(request.first.get() as usize);
    Ok(placement::place(&candidates, start, request.partitions, request.replication_factor))
}

fn candidate(broker: &Broker, cordoned: &BTreeSet<NodeId>) -> placement::Broker {
    let state = match (broker.is_writable(), broker.may_lead()) {
        (true, _) if cordoned.contains(&broker.id) => State::Cordoned,
        (true, _) => State::Available,
        (false, true) => State::Full,
        (false, false) => State::Down,
    };
    placement::Broker { id: broker.id, rack: broker.rack.clone(), state, headroom: None }
}
