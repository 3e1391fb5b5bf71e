//! Queues: a share group skips no record, and delivers none again once its acceptance or rejection
//! was confirmed (KIP-932). A rejected record reaches the dead letter topic. With key order, no
//! record overtakes another one with its key. No response has more records than its request has
//! asked for.
//!
//! The one exception is a leader that does not know yet that both it and the share coordinator were
//! replaced (docs/decisions/queues.md).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use client::consumer::Record;
use client::share::{AcknowledgeType, Delivery};
use engine::metadata::Image;
use engine::share::Key;
use parking_lot::Mutex;
use protocol::ids::{NodeId, TopicName, TopicPartition};
use tokio::time::Instant;

use super::Position;
use crate::sim::clients::WORKERS;
use crate::sim::world::World;

/// The history of each record, as the workers have seen it. Clones share it.
#[derive(Clone, Debug, Default)]
pub(in crate::sim) struct Model(Arc<Mutex<BTreeMap<(TopicPartition, Position), Entry>>>);

/// The first times at which things happened to a record.
#[derive(Clone, Copy, Debug)]
struct Entry {
    delivered_at: Instant,
    /// A worker has accepted or rejected it.
    decided_at: Option<Instant>,
    /// The leader has confirmed that.
    confirmed_at: Option<Instant>,
    is_accepted: bool,
}

fn is_final(acknowledge_type: AcknowledgeType) -> bool {
    matches!(acknowledge_type, AcknowledgeType::Accept | AcknowledgeType::Reject)
}

/// Checks the size of the responses that a poll has returned.
pub(in crate::sim) fn check_sizes(world: &World, polled: &[Delivery], requested: i32) {
    let request = |it: &Delivery| (it.leader, it.requested_at);
    for response in polled.chunk_by(|one, next| request(one) == request(next)) {
        if response.len() > requested.unsigned_abs() as usize {
            world.record_violation(format!(
                "a worker asks for {requested} records, and gets {}",
                response.len()
            ));
        }
    }
}

/// Returns whether a broker does not know yet that a partition has another leader, and its state
/// another share coordinator.
fn has_missed_both_elections(world: &World, broker: NodeId, partition: &TopicPartition) -> bool {
    let newest = world.metadata.image();
    // Once a broker is fenced, its lease has expired, and it must notice both with a write.
    if !newest.brokers().is_active(broker) {
        return false;
    }
    let Some(own) = world.metadata.image_of(broker) else { return false };
    let Some(topic) = own.topic(&partition.topic) else { return false };
    let key = Key { group: WORKERS.into(), topic: topic.id, partition: partition.partition };
    let leader = |image: &Image| image.partition(&partition.topic, partition.partition)?.leader;
    let coordinator =
        |image: &Image| image.coordinator(TopicName::SHARE_GROUP_STATE, &key.to_string())?.1;
    leader(&own) != leader(&newest) && coordinator(&own) != coordinator(&newest)
}

impl Model {
    /// Records a delivery. A request from before the confirmation may have been answered before it,
    /// too.
    pub(in crate::sim) fn deliver(&self, world: &World, delivery: &Delivery) {
        let topic_partition = &delivery.record.partition;
        let position = Position::of(&delivery.record);
        let new = Entry {
            delivered_at: Instant::now(),
            decided_at: None,
            confirmed_at: None,
            is_accepted: false,
        };
        let entry = *self.0.lock().entry((topic_partition.clone(), position)).or_insert(new);
        let was_confirmed = entry.confirmed_at.is_some_and(|at| at < delivery.requested_at);
        let leader = delivery.leader;
        if was_confirmed && !has_missed_both_elections(world, leader, topic_partition) {
            world.record_violation(format!(
                "broker {leader} delivers {position} of {topic_partition} again after its acknowledgement was confirmed"
            ));
        }
    }

    pub(in crate::sim) fn decide(&self, record: &Record, acknowledge_type: AcknowledgeType) {
        if let Some(entry) = self
            .0
            .lock()
            .get_mut(&(record.partition.clone(), Position::of(record)))
            .filter(|_| is_final(acknowledge_type))
        {
            entry.decided_at.get_or_insert_with(Instant::now);
            entry.is_accepted |= acknowledge_type == AcknowledgeType::Accept;
        }
    }

    pub(in crate::sim) fn confirm(
        &self,
        topic_partition: &TopicPartition,
        position: Position,
        acknowledge_type: AcknowledgeType,
    ) {
        if let Some(entry) = self
            .0
            .lock()
            .get_mut(&(topic_partition.clone(), position))
            .filter(|_| is_final(acknowledge_type))
        {
            entry.confirmed_at.get_or_insert_with(Instant::now);
        }
    }

    /// Returns the first violation in a partition whose records are all finished.
    pub(in crate::sim) fn violation(
        &self,
        log: &[Record],
        dead_letters: &[Record],
        has_key_order: bool,
    ) -> Option<String> {
        let header = |dead_letter: &Record, name: &str| {
            let value = dead_letter
                .headers
                .iter()
                .find(|header| header.key == format!("__dlq.errors.{name}"))?
                .value
                .as_ref()?;
            std::str::from_utf8(value).ok()?.parse::<i64>().ok()
        };
        let dead_lettered: BTreeSet<_> = dead_letters
            .iter()
            .filter_map(|dead_letter| {
                header(dead_letter, "partition").zip(header(dead_letter, "offset"))
            })
            .collect();
        let entries = self.0.lock();
        let mut decided = BTreeMap::new();
        log.iter().find_map(|record| {
            let topic_partition = &record.partition;
            let position = Position::of(record);
            let entry = entries.get(&(topic_partition.clone(), position));
            let Some((entry, decided_at)) =
                entry.and_then(|entry| Some((entry, entry.decided_at?)))
            else {
                return Some(format!(
                    "the share group has skipped {position} of {topic_partition}"
                ));
            };
            let earlier = record
                .key
                .as_ref()
                .filter(|_| has_key_order)
                .and_then(|key| decided.insert(key, decided_at));
            if !entry.is_accepted
                && !dead_lettered
                    .contains(&(topic_partition.partition.get().into(), record.offset.get()))
            {
                return Some(format!(
                    "{position} of {topic_partition} was rejected, but has no dead letter"
                ));
            }
            earlier.filter(|at| entry.delivered_at < *at).map(|_| {
                format!("{position} of {topic_partition} was delivered before an earlier record with its key")
            })
        })
    }
}
