//! The model: the history of each job as the clients have seen it, and the rules for it.
//!
//! A client knows only a period in which the broker has acted. A rule against early deliveries uses
//! the beginning of that period, and a rule against late ones uses its end.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use client::consumer::Record;
use client::share::AcknowledgeType;
use protocol::batch::Header;
use protocol::ids::TopicPartition;
use tokio::time::Instant;

use super::jobs::{Job, Kind, number_in};
use super::plan::{DELIVERIES_MAX, LOCK, Plan};
use crate::sim::history::Event;
use crate::sim::nemesis::FaultCounts;
use crate::sim::world::World;

/// The longest time for which a record may wait while a worker is idle.
const WAIT_MAX: Duration = Duration::from_secs(2);
/// The time within which a broker learns of an acknowledgement, of the end of a session, or of a new
/// setting.
const PROPAGATION_MAX: Duration = Duration::from_millis(700);

pub(super) struct Model {
    world: World,
    plan: Plan,
    /// The jobs, by number.
    entries: Vec<Entry>,
    /// The workers without a job, and the times since which they have asked for one.
    idle: BTreeMap<u32, Instant>,
    /// The times at which a worker ended during a fetch. Its response may have had any record that
    /// was ready.
    lost_fetches: Vec<Instant>,
    /// The end of the last planned move; `None` during one.
    moved_at: Option<Instant>,
    /// The time of each partition's first fetch since then.
    first_fetches: BTreeMap<TopicPartition, Instant>,
    /// The period in which the group named no dead letter topic.
    pub(super) without_dead_letter_topic: Option<Range<Instant>>,
    counts: FaultCounts,
}

struct Entry {
    job: Job,
    headers: Vec<Header>,
    /// The previous job with its key, if the group has key order.
    predecessor: Option<usize>,
    /// The number of its deliveries.
    count: i16,
    delivery: Option<Delivery>,
    /// The earliest time for its next delivery; `None` unless its last one has failed.
    allowed_at: Option<Instant>,
    /// The time from which it is certainly ready, apart from its key.
    ready_at: Option<Instant>,
    is_accepted: bool,
    /// The period in which it was given up.
    given_up: Option<Range<Instant>>,
    /// The time from which it is certainly finished.
    finished_at: Option<Instant>,
    dead_letter_read_at: Option<Instant>,
}

/// A delivery whose end the broker has not confirmed.
struct Delivery {
    worker: u32,
    /// The period in which its lock expires.
    expiry: Range<Instant>,
    state: Work,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Work {
    Running,
    /// The worker has sent a final acknowledgement.
    Decided,
    /// The worker lets the lock expire.
    Forgotten,
}

impl Model {
    pub(super) fn new(world: World, plan: Plan) -> Self {
        let (entries, idle, lost_fetches, counts) = Default::default();
        let moved_at = Some(Instant::now());
        Self {
            world,
            plan,
            entries,
            idle,
            lost_fetches,
            moved_at,
            first_fetches: BTreeMap::new(),
            without_dead_letter_topic: None,
            counts,
        }
    }

    /// Counts a case for the statistics.
    pub(super) fn count(&mut self, kind: &'static str) {
        *self.counts.entry(kind).or_default() += 1;
    }

    pub(super) fn counts(&self) -> FaultCounts {
        self.counts.clone()
    }

    pub(super) fn job(&self, number: usize) -> &Job {
        &self.entries[number].job
    }

    pub(super) fn next_number(&self) -> usize {
        self.entries.len()
    }

    /// Returns whether a worker has a job that it has not finished.
    pub(super) fn is_any_running(&self, is_wanted: impl Fn(&Job) -> bool) -> bool {
        let is_running =
            |it: &&Entry| it.delivery.as_ref().is_some_and(|it| it.state == Work::Running);
        self.entries.iter().filter(is_running).any(|it| is_wanted(&it.job))
    }

    pub(super) fn add(&mut self, job: Job, headers: Vec<Header>) {
        let predecessor = self.entries.iter().rposition(|it| self.are_ordered(&it.job, &job));
        self.entries.push(Entry {
            job,
            headers,
            predecessor,
            count: 0,
            delivery: None,
            allowed_at: Some(Instant::now()),
            ready_at: None,
            is_accepted: false,
            given_up: None,
            finished_at: None,
            dead_letter_read_at: None,
        });
    }

    pub(super) fn confirm_write(&mut self, number: usize) {
        let entry = &mut self.entries[number];
        if entry.count == 0 {
            entry.ready_at = Some(Instant::now() + entry.job.delay.unwrap_or_default());
        }
    }

    pub(super) fn set_idle(&mut self, worker: u32, is_idle: bool) {
        if is_idle {
            self.idle.entry(worker).or_insert_with(Instant::now);
        } else {
            self.idle.remove(&worker);
        }
    }

    pub(super) fn begin_move(&mut self) {
        self.moved_at = None;
    }

    pub(super) fn end_move(&mut self) {
        self.moved_at = Some(Instant::now());
        self.first_fetches.clear();
    }

    /// Records that a worker asks a partition's leader for records.
    pub(super) fn record_fetch(&mut self, topic_partition: TopicPartition) {
        self.first_fetches.entry(topic_partition).or_insert_with(Instant::now);
    }

    /// Records the delivery with this count, and checks the fourth and the sixth rule.
    pub(super) fn deliver(
        &mut self,
        worker: u32,
        number: usize,
        count: i16,
        requested_at: Instant,
    ) {
        let now = Instant::now();
        let entry = &self.entries[number];
        let what =
            format!("worker {worker} gets job {number} of {} ({count})", entry.job.topic_partition);
        self.world.log_event(Event::Note(what.clone()));
        match entry.allowed_at {
            None => {
                self.world.record_violation(format!("{what} again, although no worker has failed"))
            }
            Some(at) if now < at => {
                self.world.record_violation(format!("{what} {:?} early", at - now))
            }
            Some(_) => {}
        }
        if self.is_any_running(|other| self.are_ordered(other, &entry.job)) {
            self.world.record_violation(format!("{what}, while a job with its key runs"));
        }
        let entry = &mut self.entries[number];
        let expiry = requested_at + LOCK..now + LOCK;
        entry.delivery = Some(Delivery { worker, expiry, state: Work::Running });
        (entry.count, entry.allowed_at, entry.ready_at) = (count, None, None);
        (entry.is_accepted, entry.given_up, entry.finished_at) = (false, None, None);
    }

    /// Records an acknowledgement that is being sent.
    pub(super) fn decide(&mut self, number: usize, acknowledge_type: AcknowledgeType) {
        let entry = &mut self.entries[number];
        for delivery in entry.delivery.iter_mut() {
            delivery.state = Work::Decided;
        }
        match acknowledge_type {
            AcknowledgeType::Accept => entry.is_accepted = true,
            AcknowledgeType::Reject => entry.given_up = Some(propagation_period()),
            _ => {
                entry.delivery = None;
                self.fail(number, propagation_period(), "backoff after a release");
            }
        }
    }

    /// Records that the broker has stored a final acknowledgement.
    pub(super) fn confirm(&mut self, number: usize) {
        let entry = &mut self.entries[number];
        entry.delivery = None;
        if entry.is_accepted || !self.plan.has_dead_letters {
            entry.finished_at = Some(Instant::now());
        }
    }

    /// Records that a worker lets a lock expire.
    pub(super) fn forget(&mut self, number: usize) {
        let Some(delivery) = &mut self.entries[number].delivery else { return };
        delivery.state = Work::Forgotten;
        let expiry = delivery.expiry.clone();
        self.fail(number, expiry, "backoff after an expired lock");
    }

    /// Records the end of a worker and its sessions. `kind` names the backoffs that begin.
    pub(super) fn end(&mut self, worker: u32, is_fetching: bool, kind: &'static str) {
        let now = Instant::now();
        self.idle.remove(&worker);
        if is_fetching {
            self.lost_fetches.push(now);
        }
        for number in 0..self.entries.len() {
            let entry = &mut self.entries[number];
            let Some(delivery) = entry.delivery.take_if(|delivery| delivery.worker == worker)
            else {
                continue;
            };
            match delivery.state {
                // The acknowledgement may not have arrived.
                Work::Decided => {
                    entry.allowed_at = Some(now + self.plan.backoff(entry.count));
                    entry.given_up = None;
                }
                Work::Forgotten if delivery.expiry.start <= now => {}
                Work::Running | Work::Forgotten => self.fail(number, propagation_period(), kind),
            }
        }
    }

    /// Checks the second rule.
    pub(super) fn check_waiting(&self) {
        let is_long_ago = |since: Instant| since + WAIT_MAX < Instant::now();
        let Some((worker, _)) = self.idle.iter().find(|(_, since)| is_long_ago(**since)) else {
            return;
        };
        let waits = |entry: &Entry| self.deliverable_at(entry).is_some_and(is_long_ago);
        if let Some(number) = self.entries.iter().position(waits) {
            let topic_partition = &self.job(number).topic_partition;
            self.world.record_violation(format!(
                "job {number} of {topic_partition} waits while worker {worker} is idle"
            ));
        }
    }

    /// Records a dead letter, and checks its content.
    pub(super) fn read_dead_letter(&mut self, dead_letter: &Record) {
        let Some(entry) = number_in(&dead_letter.headers).map(|number| &mut self.entries[number])
        else {
            return self
                .world
                .record_violation(format!("a dead letter has no content: {dead_letter:?}"));
        };
        let has_value = dead_letter.value.as_ref() == Some(&entry.job.value);
        if !has_value
            || dead_letter.key != entry.job.key
            || !dead_letter.headers.starts_with(&entry.headers)
        {
            self.world.record_violation(format!(
                "a dead letter has another content: {:?}",
                dead_letter.headers
            ));
        }
        (entry.ready_at, entry.finished_at) = (None, Some(Instant::now()));
        entry.dead_letter_read_at = entry.finished_at;
        let kind =
            if entry.job.kind == Kind::Oversized { "oversized dead letter" } else { "dead letter" };
        self.count(kind);
    }

    /// Checks that each finished job was accepted or has a dead letter, unless it may have been
    /// given up while no topic was named.
    pub(super) fn check_outcomes(&mut self) {
        let without_dead_letter_topic =
            self.without_dead_letter_topic.clone().map(|it| it.start..it.end + PROPAGATION_MAX);
        let mut waited = 0;
        for (number, entry) in self.entries.iter().enumerate().filter(|(_, it)| !it.is_accepted) {
            let needs_dead_letter = match (&without_dead_letter_topic, &entry.given_up) {
                (Some(without_dead_letter_topic), Some(at)) => {
                    at.end < without_dead_letter_topic.start
                        || without_dead_letter_topic.end < at.start
                }
                (Some(_), None) => false,
                (None, _) => self.plan.has_dead_letters && entry.job.kind != Kind::AlwaysAccepted,
            };
            if needs_dead_letter && entry.dead_letter_read_at.is_none() {
                self.world.record_violation(format!(
                    "job {number} of {} has no dead letter",
                    entry.job.topic_partition
                ));
            }
            if let (Some(without_dead_letter_topic), Some(at)) =
                (&without_dead_letter_topic, &entry.given_up)
            {
                let is_late = entry.dead_letter_read_at > Some(without_dead_letter_topic.start);
                waited += u32::from(at.end < without_dead_letter_topic.start && is_late);
            }
        }
        self.counts.insert("dead letter that waited for a name", waited);
    }

    /// Records that a delivery fails within a period.
    fn fail(&mut self, number: usize, period: Range<Instant>, kind: &'static str) {
        let entry = &mut self.entries[number];
        let backoff = self.plan.backoff(entry.count);
        if entry.count >= DELIVERIES_MAX {
            entry.finished_at = (!self.plan.has_dead_letters).then_some(period.end);
            entry.given_up = Some(period);
            return self.count("last delivery");
        }
        entry.allowed_at = Some(period.start + backoff);
        entry.ready_at = Some(period.end + backoff);
        if !backoff.is_zero() {
            self.count(kind);
        }
    }

    /// Returns the time from which the broker certainly can deliver a job.
    fn deliverable_at(&self, entry: &Entry) -> Option<Instant> {
        let mut at = entry.ready_at?;
        let mut count = entry.count;
        if let Some(predecessor) = entry.predecessor {
            at = at.max(self.entries[predecessor].finished_at?);
        }
        let ready_at = at;
        for lost in self.lost_fetches.iter().filter(|lost| ready_at <= **lost + 2 * PROPAGATION_MAX)
        {
            count += 1;
            at = at.max(*lost + PROPAGATION_MAX + self.plan.backoff(count));
        }
        // A new leader starts the backoff again when it loads the share-partition, at the first
        // fetch. A partition from which nobody fetches has no such excuse.
        let moved_at = self.moved_at?;
        let loaded_at = *self.first_fetches.get(&entry.job.topic_partition).unwrap_or(&moved_at);
        (count < DELIVERIES_MAX).then_some(at.max(loaded_at + self.plan.backoff(count)))
    }

    fn are_ordered(&self, one: &Job, other: &Job) -> bool {
        self.plan.has_key_order
            && one.key.is_some()
            && one.key == other.key
            && one.topic_partition == other.topic_partition
    }
}

/// Returns the period in which the broker learns of an event that happens now.
fn propagation_period() -> Range<Instant> {
    Instant::now()..Instant::now() + PROPAGATION_MAX
}
