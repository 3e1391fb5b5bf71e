//! Placement: chooses the brokers of a partition if the request does not.
//!
//! Brokers are arranged in a row so that racks alternate. Each partition's leader is one position after the previous
//! partition's, so leaders spread evenly. The other replicas are taken from the positions after the leader, starting with
//! racks without a replica (KIP-36). After each pass over the row, the followers start one position later, so that the same brokers are not
//! always paired. The topic id determines the first position, so that small topics do not all start on one broker.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use protocol::ErrorCode;
use protocol::ids::{NodeId, PartitionIndex, TopicId};

use super::Refusal;
use crate::metadata::{Broker, Brokers};

/// The partitions to place.
#[derive(Clone, Copy, Debug)]
pub(super) struct Request {
    /// The topic id, which determines the first position in the row.
    pub(super) topic: TopicId,
    /// The first partition to place. Earlier ones exist already.
    pub(super) first: PartitionIndex,
    /// The number of partitions to place.
    pub(super) partitions: usize,
    /// The replication factor, at least 1.
    pub(super) copies: usize,
}

/// Returns the replicas of each partition, the preferred leader first.
pub(super) fn place(request: &Request, brokers: &Brokers) -> Result<Vec<Vec<NodeId>>, Refusal> {
    if request.copies > brokers.len() {
        let message = format!(
            "a replication factor of {} cannot be reached: only {} broker(s) are registered",
            request.copies,
            brokers.len()
        );
        return Err(Refusal::new(ErrorCode::InvalidReplicationFactor, message));
    }
    if !brokers.iter().any(|broker| broker.may_lead()) {
        let message = "no partition can be placed: all brokers are fenced or shutting down";
        return Err(Refusal::new(ErrorCode::InvalidReplicationFactor, message));
    }
    let row = Row::new(brokers);
    let start = request.topic.0.as_u128() as usize;
    let numbers = (request.first.get() as usize..).take(request.partitions);
    Ok(numbers.map(|number| row.replicas(start.wrapping_add(number), request.copies)).collect())
}

/// The brokers in the order in which they get replicas. Live ones come first, since only they can lead. Those whose
/// disks are full or do not respond come last, if there are others.
struct Row {
    alive: Vec<Place>,
    others: Vec<Place>,
}

/// A broker's place in the row.
#[derive(Clone, PartialEq)]
struct Place {
    id: NodeId,
    rack: Option<Arc<str>>,
}

impl Row {
    fn new(brokers: &Brokers) -> Self {
        let can_wait = brokers.iter().any(|broker| broker.takes_records());
        let (alive, others): (Vec<&Broker>, Vec<&Broker>) =
            brokers.iter().map(|broker| &**broker).partition(|broker| match can_wait {
                true => broker.takes_records(),
                false => broker.may_lead(),
            });
        Self { alive: alternate_racks(&alive), others: alternate_racks(&others) }
    }

    /// Returns the replicas of the partition that starts at `start`: live brokers first, then others if there are too few.
    fn replicas(&self, start: usize, copies: usize) -> Vec<NodeId> {
        let mut replicas = deal(&self.alive, start, copies);
        let missing = copies - replicas.len();
        replicas.extend(deal(&self.others, start, missing));
        replicas
    }
}

/// Returns up to `count` brokers of the row, starting with the one at `start`.
fn deal(row: &[Place], start: usize, count: usize) -> Vec<NodeId> {
    let count = count.min(row.len());
    if count == 0 {
        return Vec::new();
    }
    let (first, round) = (start % row.len(), start / row.len());
    let mut waiting: Vec<&Place> = row[first + 1..].iter().chain(&row[..first]).collect();
    if !waiting.is_empty() {
        let shift = round % waiting.len();
        waiting.rotate_left(shift);
    }
    let mut dealt = vec![&row[first]];
    let mut racks = vec![&row[first].rack];
    while dealt.len() < count {
        let fresh = waiting.iter().position(|place| !racks.contains(&&place.rack));
        if fresh.is_none() {
            racks.clear();
        }
        let place = waiting.remove(fresh.unwrap_or(0));
        racks.push(&place.rack);
        dealt.push(place);
    }
    dealt.into_iter().map(|place| place.id).collect()
}

/// Orders the brokers so that racks alternate. Brokers without a rack count as one rack.
fn alternate_racks(brokers: &[&Broker]) -> Vec<Place> {
    let mut racks: BTreeMap<Option<Arc<str>>, VecDeque<Place>> = BTreeMap::new();
    for broker in brokers {
        let place = Place { id: broker.id, rack: broker.rack.clone() };
        racks.entry(broker.rack.clone()).or_default().push_back(place);
    }
    let mut row = Vec::with_capacity(brokers.len());
    while row.len() < brokers.len() {
        row.extend(racks.values_mut().filter_map(VecDeque::pop_front));
    }
    row
}
