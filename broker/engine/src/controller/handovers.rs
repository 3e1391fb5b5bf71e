//! Handovers: a planned change of leader waits until share groups hold no records of the partition.
//!
//! Locks live only in the leader's memory, and clients drop their acknowledgements when the leader changes. A new leader would deliver
//! the locked records again, and then the next records of their keys.
//!
//! 1. A broker reports the partitions in which it serves share groups, before it delivers a record. Reports are soft state.
//! 2. A preferred election, or the end of a reassignment, asks [`must_wait`]. The move then becomes a plan.
//! 3. The reply to the next report names the partition. Its leader stops delivering, and releases it when the locks have ended.
//! 4. After each report, the controller reviews that broker's plans. The reply omits cancelled and impossible moves.
//!
//! The leader limits the wait. A broker that is about to stop gives up each partition that it does not hold
//! ([`Condition::Stopping`]). Failures never wait.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use protocol::ids::{NodeId, PartitionIndex, TopicId, TopicName};

use super::draft::Draft;
use super::failures::{Condition, Key};
use super::leaders::{ClusterEvent, settle, settle_each};
use super::{ApiError, Controller, brokers, completion, elections};
use crate::machine::{Instant, Now};
use crate::metadata::Broker;
use crate::metadata::codec::structs;

/// A broker's list of the partitions in which it serves share groups. It replaces the previous list, and expires unless it is repeated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueuesAtWork {
    /// The broker.
    pub id: NodeId,
    /// Its epoch.
    pub epoch: i64,
    /// Grows with each report of a process, so that a delayed one is ignored.
    pub number: u64,
    /// The partitions in which members may hold records.
    pub held: Vec<(TopicId, PartitionIndex)>,
    /// The partitions that may move. They deliver nothing until they have been reported as held again.
    pub released: Vec<(TopicId, PartitionIndex)>,
    /// True if the broker stops once it has released all partitions.
    pub is_stopping: bool,
}

structs! {
    QueuesAtWork { id, epoch, number, held, released, is_stopping }
}

/// A planned change of leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Move {
    Election,
    Reassignment,
}

/// The controller's knowledge of share groups, and the moves that wait for them.
#[derive(Clone, Debug, Default)]
pub(super) struct Handovers {
    reports: BTreeMap<NodeId, Arc<Report>>,
    /// The partitions that wait to move, by their leader. The value is true if an election is among the moves.
    plans: BTreeMap<NodeId, BTreeMap<Key, bool>>,
    /// The plans that the current input has added, and that their leaders do not know.
    unannounced: Vec<Key>,
    /// A new controller has no reports. Until this time, it assumes that a silent broker holds all of its partitions.
    unknown_until: Option<Instant>,
}

#[derive(Debug)]
struct Report {
    epoch: i64,
    number: u64,
    expiry: Instant,
    held: BTreeSet<Key>,
    released: BTreeSet<Key>,
    is_stopping: bool,
}

impl Handovers {
    /// Returns whether a broker is about to stop, and does not hold this partition.
    pub(super) fn gives_up(&self, broker: &Broker, key: Key) -> bool {
        self.report(broker).is_some_and(|it| it.is_stopping && !it.held.contains(&key))
    }

    pub(super) fn first_expiry(&self) -> Option<Instant> {
        self.reports.values().map(|report| report.expiry).chain(self.unknown_until).min()
    }

    fn report(&self, broker: &Broker) -> Option<&Arc<Report>> {
        self.reports.get(&broker.id).filter(|report| report.epoch == broker.epoch)
    }
}

/// Returns whether a planned move has to wait for the partition's leader. If so, it is decided again later.
pub(super) fn must_wait(key: Key, leader: NodeId, planned: Move, draft: &mut Draft) -> bool {
    let is_well = draft.condition(leader, key).is_some_and(|it| it <= Condition::Stopping);
    let Some(broker) = draft.image().brokers().get(leader).filter(|_| is_well) else {
        return false;
    };
    let (waits, is_reported) = match draft.handovers.report(broker) {
        Some(it) => (it.held.contains(&key), it.held.contains(&key) || it.released.contains(&key)),
        None => (draft.handovers.unknown_until.is_some(), false),
    };
    // A released partition keeps its plan, because the end of a reassignment may still wait for a heartbeat.
    if waits || is_reported {
        let Handovers { plans, unannounced, .. } = &mut draft.handovers;
        let plans = plans.entry(leader).or_default();
        unannounced.extend((waits && is_reported && !plans.contains_key(&key)).then_some(key));
        *plans.entry(key).or_default() |= planned == Move::Election;
    }
    waits
}

impl Controller {
    /// Stores a report, makes the moves that it allows, and returns the broker's partitions that still wait to move.
    pub(super) fn note_queues(
        &self,
        now: Now,
        request: QueuesAtWork,
        draft: &mut Draft,
    ) -> Result<Vec<Key>, ApiError> {
        let QueuesAtWork { id, epoch, number, held, released, is_stopping } = request;
        let broker = brokers::check_epoch(id, epoch, draft)?;
        let before = draft.handovers.report(&broker).cloned();
        if before.as_ref().is_none_or(|before| before.number < number) {
            let expiry = now.instant.after(2 * self.options.session_timeout);
            let (held, released) = (BTreeSet::from_iter(held), BTreeSet::from_iter(released));
            let report = Arc::new(Report { epoch, number, expiry, held, released, is_stopping });
            draft.handovers.reports.insert(id, Arc::clone(&report));
            let event = ClusterEvent::Reported(id);
            match before.filter(|before| before.is_stopping) {
                Some(it) => settle_each(it.held.difference(&report.held).copied(), event, draft),
                None if is_stopping => settle(event, draft),
                None => {}
            }
            decide_again(id, draft);
        }
        let leads = |(topic, index): &Key| {
            draft.partition(*topic, *index).is_some_and(|(_, it)| it.leader == Some(id))
        };
        let plans = draft.handovers.plans.get(&id).into_iter().flat_map(BTreeMap::keys);
        Ok(plans.copied().filter(leads).collect())
    }

    /// Gives the brokers time to report to a new controller, if the cluster has share groups.
    pub(super) fn await_queues(&self, now: Now, draft: &mut Draft) {
        let has_queues = draft.image().topic(TopicName::SHARE_GROUP_STATE).is_some();
        draft.handovers.unknown_until =
            has_queues.then(|| now.instant.after(self.options.session_timeout / 2));
    }
}

/// Drops the reports that were not repeated, and makes the moves that have waited for silent brokers.
pub(super) fn expire_reports(now: Now, draft: &mut Draft) {
    let handovers = &mut draft.handovers;
    if handovers.first_expiry().is_none_or(|at| at > now.instant) {
        return;
    }
    handovers.unknown_until.take_if(|until| *until <= now.instant);
    handovers.reports.retain(|_, report| report.expiry > now.instant);
    for leader in Vec::from_iter(handovers.plans.keys().copied()) {
        decide_again(leader, draft);
    }
}

/// Raises the partition epoch of each new plan. A leader reports at once when such a partition changes, so it need not poll.
pub(super) fn announce(draft: &mut Draft) {
    for (topic, index) in std::mem::take(&mut draft.handovers.unannounced) {
        if let Some((_, partition)) = draft.partition(topic, index) {
            draft.add(partition.next_change(topic, index));
        }
    }
}

fn decide_again(leader: NodeId, draft: &mut Draft) {
    let known = draft.handovers.unannounced.len();
    for (key, elects) in draft.handovers.plans.remove(&leader).unwrap_or_default() {
        if elects {
            elections::prefer(key, draft);
        }
        completion::finish(key.0, key.1, draft);
    }
    draft.handovers.unannounced.truncate(known);
}
