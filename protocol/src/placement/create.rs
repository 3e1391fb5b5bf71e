//! Places new partitions. They are empty, so plain round-robin suffices.
//!
//! Brokers are arranged in a ring in which racks alternate. Each partition's leader is one position
//! after the previous partition's, so leaders spread evenly. Followers are taken from the positions
//! after the leader. After each pass over the ring, they start one position later, so that the same
//! brokers are not always paired.

use std::collections::{BTreeMap, VecDeque};

use super::{Broker, State};
use crate::ids::NodeId;

/// Returns the replicas of consecutive partitions, the preferred leader first. The first partition
/// starts at position `start` of the ring.
///
/// # Panics
/// If there are fewer brokers than `replication_factor`.
pub fn place(
    brokers: &[Broker],
    start: usize,
    partitions: usize,
    replication_factor: usize,
) -> Vec<Vec<NodeId>> {
    let rings = [State::Available, State::Cordoned, State::Full, State::Down]
        .map(|state| ring(brokers, state));
    let replicas = |position: usize| {
        let mut candidates: Vec<&Broker> =
            rings.iter().flat_map(|ring| candidate_order(ring, position)).collect();
        let mut chosen: Vec<&Broker> = Vec::with_capacity(replication_factor);
        while chosen.len() < replication_factor {
            let best =
                (0..candidates.len()).min_by_key(|at| candidates[*at].rank(chosen.iter().copied()));
            chosen.push(candidates.remove(best.expect("there is a broker for each replica")));
        }
        chosen.into_iter().map(|broker| broker.id).collect()
    };
    (0..partitions).map(|number| replicas(start.wrapping_add(number))).collect()
}

/// Returns the brokers in one state, in an order in which racks alternate.
fn ring(brokers: &[Broker], state: State) -> Vec<&Broker> {
    let mut racks: BTreeMap<_, VecDeque<&Broker>> = BTreeMap::new();
    for broker in brokers.iter().filter(|broker| broker.state == state) {
        racks.entry(&broker.rack).or_default().push_back(broker);
    }
    let mut ring = Vec::new();
    while racks.values().any(|rack| !rack.is_empty()) {
        ring.extend(racks.values_mut().filter_map(VecDeque::pop_front));
    }
    ring
}

/// Returns the order in which the brokers of a ring are considered for the partition at `position`.
fn candidate_order<'a>(ring: &[&'a Broker], position: usize) -> Vec<&'a Broker> {
    let mut order = ring.to_vec();
    if ring.len() > 1 {
        order.rotate_left(position % ring.len());
        order[1..].rotate_left(position / ring.len() % (ring.len() - 1));
    }
    order
}
