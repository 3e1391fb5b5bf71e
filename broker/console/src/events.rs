//! Events: the changes in the cluster that this node has seen, and the earlier ones that it has
//! copied from another broker.
//!
//! Every node applies the same metadata log, so each one keeps its own list. The log itself cannot
//! serve as the list, because each snapshot truncates it. A change that affects many partitions is
//! one event.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use parking_lot::Mutex;
use protocol::ids::{NodeId, PartitionIndex, TimestampMs, TopicName, TopicPartition};
use serde::{Deserialize, Serialize};
use server::Broker;

use super::changes::{BrokerChange, Change, Changes, PartitionChange};
use super::history::SAMPLE_INTERVAL;

/// The maximum number of events. The oldest ones are dropped.
pub(crate) const EVENTS_MAX: usize = 2_000;

/// The maximum number of partitions that an event names.
const NAMED_MAX: usize = 100;

/// The maximum number of partitions that the copy of an event names.
const COPIED_NAMES_MAX: usize = 12;

/// The time within which equal changes to partitions form one event.
const GROUPING_MS: u64 = 10_000;

/// The list of events, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Events {
    pub(crate) list: VecDeque<Event>,
    /// The time since which the list is complete.
    pub(crate) complete_since: TimestampMs,
    /// The broker from which the older events were copied.
    pub(crate) copied_from: Option<NodeId>,
    /// The time at which each fenced broker was fenced. It outlasts the event.
    fenced_since: BTreeMap<i32, i64>,
}

/// A change, with the time at which it was seen.
#[derive(Clone, Debug)]
pub(crate) struct Event {
    pub(crate) at: TimestampMs,
    pub(crate) change: Change,
    /// The first of the affected partitions, each with `true` if it is internal, which sorts it
    /// last.
    pub(crate) named: BTreeSet<(bool, TopicPartition)>,
    /// The number of affected partitions.
    pub(crate) count: usize,
}

/// A copy of the list, for a broker that has just started.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct EventsCopy {
    pub(crate) complete_since: i64,
    events: Vec<EventCopy>,
}

#[derive(Debug, Deserialize, Serialize)]
struct EventCopy {
    at: i64,
    change: Change,
    named: Vec<(String, i32)>,
    count: usize,
}

/// Records events until the task is aborted.
pub(crate) async fn record(broker: &Broker, events: &Mutex<Events>) {
    let mut images = broker.controller().subscribe();
    let mut old = images.borrow_and_update().clone();
    let active =
        || broker.controller().leader().filter(|_| !broker.peers().are_controllers_silent());
    let mut controller = active();
    events.lock().complete_since = broker.wall_time();
    while !matches!(tokio::time::timeout(SAMPLE_INTERVAL, images.changed()).await, Ok(Err(_))) {
        let new = images.borrow_and_update().clone();
        let mut changes = Changes::between(&old, &new);
        let current = active();
        if current != controller {
            changes.general.insert(0, Change::Controller(current.map(NodeId::get)));
        }
        old = new;
        controller = current;
        events.lock().add(broker.wall_time(), changes);
    }
}

impl Events {
    /// Returns the time at which each fenced broker was fenced, if this node saw it.
    pub(crate) fn fenced_since(&self) -> BTreeMap<i32, i64> {
        self.fenced_since.clone()
    }

    /// Returns a copy of the list, without the events that concern only this node.
    pub(crate) fn copy(&self) -> EventsCopy {
        let copy = |event: &Event| {
            let named = event.named.iter().take(COPIED_NAMES_MAX);
            let named = named.map(|(_, id)| (id.topic.to_string(), id.partition.get())).collect();
            EventCopy {
                at: event.at.get(),
                change: event.change.clone(),
                named,
                count: event.count,
            }
        };
        let shared = self.list.iter().filter(|event| event.change != Change::Controller(None));
        EventsCopy { complete_since: self.complete_since.get(), events: shared.map(copy).collect() }
    }

    /// Replaces the events before `requested_at` with another broker's copy, if it reaches further
    /// back.
    pub(crate) fn merge_copy(&mut self, from: NodeId, copy: EventsCopy, requested_at: TimestampMs) {
        if copy.complete_since >= self.complete_since.get() {
            return;
        }
        let name = |(topic, index): (String, i32)| {
            let topic = TopicName::new(&topic).ok()?;
            Some((topic.is_internal(), TopicPartition { topic, partition: PartitionIndex(index) }))
        };
        let copied = copy.events.into_iter().map(|EventCopy { at, change, named, count }| {
            let named = named.into_iter().filter_map(name).collect();
            Event { at: TimestampMs(at), change, named, count }
        });
        let own =
            std::mem::take(&mut self.list).into_iter().filter(|event| event.at >= requested_at);
        self.complete_since = TimestampMs(copy.complete_since);
        self.copied_from = Some(from);
        for event in copied.chain(own) {
            self.push(event);
        }
    }

    fn add(&mut self, now: TimestampMs, mut changes: Changes) {
        for change in changes.general {
            match change {
                Change::Broker(id, BrokerChange::Fenced) => {
                    self.fenced_since.insert(id, now.get());
                }
                Change::Broker(id, BrokerChange::Unfenced | BrokerChange::Removed) => {
                    self.fenced_since.remove(&id);
                }
                _ => {}
            }
            self.push(Event::new(now, change));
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

    /// Returns the event that collects this change. A change to a broker ends all groups, so that
    /// causes stay before their effects.
    fn group(&mut self, now: TimestampMs, change: PartitionChange) -> &mut Event {
        let change = Change::Partitions(change);
        let mut open = self.list.iter().rev().take_while(|event| {
            now.get().abs_diff(event.at.get()) < GROUPING_MS
                && !matches!(event.change, Change::Broker(..))
        });
        let from_end = open.position(|event| event.change == change).unwrap_or_else(|| {
            self.push(Event::new(now, change));
            0
        });
        let at = self.list.len() - 1 - from_end;
        &mut self.list[at]
    }

    fn push(&mut self, event: Event) {
        if self.list.len() == EVENTS_MAX
            && let Some(dropped) = self.list.pop_front()
        {
            self.complete_since = dropped.at;
        }
        self.list.push_back(event);
    }
}

impl Event {
    const fn new(at: TimestampMs, change: Change) -> Self {
        Self { at, change, named: BTreeSet::new(), count: 0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> TimestampMs {
        TimestampMs(seconds as i64 * 1000)
    }

    fn left(topic: &str, count: i32) -> Changes {
        let topic = TopicName::new(topic).expect("a valid name");
        let id = |index| TopicPartition { topic: topic.clone(), partition: PartitionIndex(index) };
        let all = (0..count).map(|index| (PartitionChange::LeftIsr(3), id(index)));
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
    fn the_list_is_bounded_and_reports_its_start_time() {
        let mut events = Events::default();
        let only = |change| Changes { general: vec![change], ..Changes::default() };
        events.add(at(1), only(Change::Broker(3, BrokerChange::Fenced)));
        for second in 2..EVENTS_MAX as u64 + 8 {
            events.add(at(second), only(Change::Controller(None)));
        }
        assert_eq!((events.list.len(), events.complete_since), (EVENTS_MAX, at(7)));
        assert_eq!(events.fenced_since(), BTreeMap::from([(3, 1000)]));
    }
}
