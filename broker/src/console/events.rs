//! Events: the changes in the cluster that this node has seen since it started.
//!
//! Every node applies the same metadata log, so each one keeps its own list. A change that affects many partitions is one event.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use parking_lot::Mutex;
use protocol::ids::{TimestampMs, TopicPartition};

use super::changes::{BrokerChange, Change, Changes, PartitionChange};
use super::history::SAMPLE_INTERVAL;
use crate::machine::Now;
use crate::node::Broker;

/// The maximum number of events. The oldest ones are dropped.
pub(super) const EVENTS_MAX: usize = 2_000;

/// The maximum number of partitions that an event names.
const NAMED_MAX: usize = 100;

/// The time within which equal changes to partitions form one event.
const GROUPING: Duration = Duration::from_secs(10);

/// The list of events, oldest first.
#[derive(Debug, Default)]
pub(super) struct Events {
    pub(super) list: VecDeque<Event>,
    /// The time since which the list is complete.
    pub(super) complete_since: TimestampMs,
    /// The time at which each fenced broker was fenced. It outlasts the event.
    fenced_since: BTreeMap<i32, i64>,
}

/// A change, with the time at which this node saw it.
#[derive(Clone, Debug)]
pub(super) struct Event {
    pub(super) at: Now,
    pub(super) change: Change,
    /// The first of the affected partitions, each with `true` if it is internal, which sorts it last.
    pub(super) named: BTreeSet<(bool, TopicPartition)>,
    /// The number of affected partitions.
    pub(super) count: usize,
}

/// Records events until the task is aborted.
pub(super) async fn record(broker: &Broker, events: &Mutex<Events>) {
    let mut images = broker.controller.subscribe();
    let mut old = images.borrow_and_update().clone();
    let active = || broker.controller.leader().filter(|_| !broker.peers.is_unanswered());
    let mut controller = active();
    events.lock().complete_since = broker.date();
    while !matches!(tokio::time::timeout(SAMPLE_INTERVAL, images.changed()).await, Ok(Err(_))) {
        let new = images.borrow_and_update().clone();
        let mut changes = Changes::between(&old, &new);
        let current = active();
        if current != controller {
            changes.general.insert(0, Change::Controller(current));
        }
        (old, controller) = (new, current);
        events.lock().add(Now { wall: broker.date(), ..broker.platform.clock.now() }, changes);
    }
}

impl Events {
    /// Returns the time at which each fenced broker was fenced, if this node saw it.
    pub(super) fn fenced_since(&self) -> BTreeMap<i32, i64> {
        self.fenced_since.clone()
    }

    fn add(&mut self, now: Now, mut changes: Changes) {
        for change in changes.general {
            match change {
                Change::Broker(id, BrokerChange::Fenced) => {
                    self.fenced_since.insert(id.get(), now.wall.get());
                }
                Change::Broker(id, BrokerChange::Unfenced | BrokerChange::Removed) => {
                    self.fenced_since.remove(&id.get());
                }
                _ => {}
            }
            self.push(now, change);
        }
        changes.partitions.sort_by_key(|(change, _)| *change);
        for (change, partition) in changes.partitions {
            let event = self.group(now, change);
            event.count +=
                usize::from(event.named.insert((partition.topic.is_internal(), partition)));
            if event.named.len() > NAMED_MAX {
                event.named.pop_last();
            }
        }
    }

    /// Returns the event that collects this change. A change to a broker ends all groups, so that causes stay before their effects.
    fn group(&mut self, now: Now, change: PartitionChange) -> &mut Event {
        let change = Change::Partitions(change);
        let mut open = self.list.iter().rev().take_while(|event| {
            now.instant.since(event.at.instant) < GROUPING
                && !matches!(event.change, Change::Broker(..))
        });
        let from_end = open.position(|event| event.change == change).unwrap_or_else(|| {
            self.push(now, change);
            0
        });
        let at = self.list.len() - 1 - from_end;
        &mut self.list[at]
    }

    fn push(&mut self, at: Now, change: Change) {
        if self.list.len() == EVENTS_MAX
            && let Some(dropped) = self.list.pop_front()
        {
            self.complete_since = dropped.at.wall;
        }
        self.list.push_back(Event { at, change, named: BTreeSet::new(), count: 0 });
    }
}

#[cfg(test)]
mod tests {
    use protocol::ids::{NodeId, PartitionIndex, TopicName};

    use super::*;
    use crate::machine::Instant;

    fn at(seconds: u64) -> Now {
        Now { instant: Instant(Duration::from_secs(seconds)), wall: TimestampMs(seconds as i64) }
    }

    fn left(topic: &str, count: i32) -> Changes {
        let topic = TopicName::new(topic).expect("a valid name");
        let id = |index| TopicPartition { topic: topic.clone(), partition: PartitionIndex(index) };
        let all = (0..count).map(|index| (PartitionChange::LeftIsr(NodeId(3)), id(index)));
        Changes { partitions: all.collect(), ..Changes::default() }
    }

    #[test]
    fn equal_changes_form_one_event_that_names_the_partitions_of_users_first() {
        let mut events = Events::default();
        events.add(at(0), left("__consumer_offsets", 5_000));
        events.add(at(9), left("orders", 2));
        events.add(at(10), left("orders", 1));
        let sizes: Vec<_> = events.list.iter().map(|one| (one.count, one.named.len())).collect();
        assert_eq!(sizes, [(5_002, NAMED_MAX), (1, 1)]);
        assert_eq!(events.list[0].named.first().map(|(_, id)| &*id.topic), Some("orders"));
    }

    #[test]
    fn the_list_is_bounded_and_knows_how_far_back_it_reaches() {
        let mut events = Events::default();
        let only = |change| Changes { general: vec![change], ..Changes::default() };
        events.add(at(1), only(Change::Broker(NodeId(3), BrokerChange::Fenced)));
        for second in 2..EVENTS_MAX as u64 + 8 {
            events.add(at(second), only(Change::Controller(None)));
        }
        assert_eq!((events.list.len(), events.complete_since), (EVENTS_MAX, TimestampMs(7)));
        assert_eq!(events.fenced_since(), BTreeMap::from([(3, 1)]));
    }
}
