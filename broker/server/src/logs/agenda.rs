//! The agenda: tells each periodic task which partitions need it, so that idle ones cost nothing.
//!
//! | a partition is due | for | because |
//! |---|---|---|
//! | after a change | every chore | its [guard](super::hosted::PartitionGuard) was used mutably |
//! | after a read | cooling | its log is still warm when the guard is dropped |
//! | at a deadline | one chore | the last [`Visit`] has named that time |
//! | after a [review](HostedPartition::review) | every chore | it is new, has moved, or has new settings |
//!
//! The agenda only chooses whom to visit: each visit decides from the partition's own state, so a
//! needless one does no harm. Deadlines are dates, and therefore follow a jump of the clock. A slow
//! [round of reviews](run_reviews) limits the delay that a missed event could cause.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU16, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use config::TopicConfig;
use parking_lot::Mutex;
use protocol::ids::TimestampMs;
use tokio::time::sleep;

use super::Partitions;
use super::dirs::LogDirId;
use super::hosted::HostedPartition;

/// The pause between two rounds of reviews.
const ROUND_PAUSE: Duration = Duration::from_secs(600);

/// The number of partitions that a round reviews at once.
const REVIEWED_AT_ONCE: usize = 128;

/// The pause after each of those batches.
const REVIEW_PAUSE: Duration = Duration::from_secs(10);

/// The agendas of all log dirs.
#[derive(Debug)]
pub(crate) struct Agendas {
    by_dir: Vec<Agenda>,
    next_number: AtomicU64,
    /// The chores that this broker has a task for.
    chores: u16,
}

/// The partitions of one log dir that each chore must visit. No other lock is taken under these.
#[derive(Debug, Default)]
struct Agenda {
    listed: Mutex<[Listed; CHORES]>,
    deadlines: Mutex<[Deadlines; CHORES]>,
    /// The chores whose next pass must review every partition.
    outdated: AtomicU16,
}

/// Partitions, by their [numbers](Enrolment::number).
type Listed = BTreeMap<u64, Weak<HostedPartition>>;

/// A kind of periodic work on partitions.
#[derive(Clone, Copy, Debug)]
pub(super) enum Chore {
    /// Deletes old segments, and rolls by time.
    Retention,
    /// Keeps the active segments of topics with `retention.min.ms` small.
    Rolling,
    /// Looks for the log that most needs compaction.
    Compaction,
    /// Measures the logs that count against a storage quota.
    Quota,
    /// Releases memory and files, and expires producers.
    Cooling,
    /// Syncs the records for which no request has asked for a sync.
    Sync,
    /// Looks for remote segments to upload, to list and to propose, if the broker has a store.
    Upload,
    /// Tells the backups whether a log has changed, if the broker has a store.
    Backup,
    /// Reports the replicas that are in doubt or poisoned. Only a review makes it due.
    Condition,
}

const CHORES: usize = Chore::Condition as usize + 1;
const ALL_CHORES: u16 = (1 << CHORES) - 1;

/// The chores that depend on the records of a partition, or on the settings.
const LOG_CHORES: u16 = ALL_CHORES & !Chore::Condition.bit();

/// The chores that only a broker with a store has.
const STORE_CHORES: u16 = Chore::Upload.bit() | Chore::Backup.bit();

impl Chore {
    const fn bit(self) -> u16 {
        1 << self as u16
    }
}

/// The earliest deadline of each partition.
#[derive(Debug, Default)]
struct Deadlines {
    by_time: BTreeMap<(TimestampMs, u64), Weak<HostedPartition>>,
    by_number: BTreeMap<u64, TimestampMs>,
}

/// The membership of a partition in the agendas. Dropping it removes all of its entries.
#[derive(Debug)]
pub(super) struct Enrolment {
    agendas: Arc<Agendas>,
    /// Orders the visits, and tells the partition from an earlier one with the same id.
    number: u64,
    pub(super) hosted: Weak<HostedPartition>,
    /// The chores that need not hear of a change: they have listed or dismissed the partition.
    informed: AtomicU16,
}

/// A chore's visit to a partition. Unless the visit is ended, the partition stays due.
#[derive(Debug)]
pub(super) struct Visit {
    pub(super) hosted: Arc<HostedPartition>,
    /// The configuration of its topic.
    pub(super) config: Arc<TopicConfig>,
    chore: Chore,
    has_ended: Cell<bool>,
}

impl Agendas {
    pub(super) fn new(log_dirs: usize, has_store: bool) -> Arc<Self> {
        let by_dir = (0..log_dirs).map(|_| Agenda::default()).collect();
        let chores = if has_store { ALL_CHORES } else { ALL_CHORES & !STORE_CHORES };
        Arc::new(Self { by_dir, next_number: AtomicU64::new(0), chores })
    }

    pub(super) fn enrol(self: &Arc<Self>, hosted: &Weak<HostedPartition>) -> Enrolment {
        Enrolment {
            agendas: Arc::clone(self),
            number: self.next_number.fetch_add(1, Ordering::Relaxed),
            hosted: Weak::clone(hosted),
            informed: AtomicU16::new(0),
        }
    }

    /// Returns whether a chore without deadlines has work in a log dir.
    pub(super) fn has_listed(&self, chore: Chore, log_dir: LogDirId) -> bool {
        let agenda = &self.by_dir[log_dir.index()];
        agenda.outdated.load(Ordering::SeqCst) & chore.bit() != 0
            || !agenda.listed.lock()[chore as usize].is_empty()
    }

    /// Returns whether a chore must review all partitions of a log dir. The caller then does so.
    fn take_outdated(&self, chore: Chore, log_dir: LogDirId) -> bool {
        let outdated = &self.by_dir[log_dir.index()].outdated;
        outdated.fetch_and(!chore.bit(), Ordering::SeqCst) & chore.bit() != 0
    }

    /// Takes the partitions that are due. Any later change lists them again.
    fn take(&self, chore: Chore, log_dir: LogDirId, now: TimestampMs) -> Vec<Arc<HostedPartition>> {
        let agenda = &self.by_dir[log_dir.index()];
        let mut due = std::mem::take(&mut agenda.listed.lock()[chore as usize]);
        agenda.deadlines.lock()[chore as usize].take_until(now, &mut due);
        let mut due = Vec::from_iter(due.values().filter_map(Weak::upgrade));
        // A move lists the partition in its new dir.
        due.retain(|hosted| hosted.log_dir() == log_dir && !hosted.is_retired());
        for hosted in &due {
            hosted.enrolment.informed.fetch_and(!chore.bit(), Ordering::SeqCst);
        }
        due
    }
}

impl Deadlines {
    /// Adds a deadline, unless the partition has an earlier one.
    fn add(&mut self, enrolment: &Enrolment, at: TimestampMs) {
        let number = enrolment.number;
        if self.by_number.get(&number).is_none_or(|known| at < *known) {
            self.remove(number);
            self.by_number.insert(number, at);
            self.by_time.insert((at, number), Weak::clone(&enrolment.hosted));
        }
    }

    fn remove(&mut self, number: u64) {
        if let Some(at) = self.by_number.remove(&number) {
            self.by_time.remove(&(at, number));
        }
    }

    fn take_until(&mut self, now: TimestampMs, due: &mut Listed) {
        while let Some(first) = self.by_time.first_entry().filter(|first| first.key().0 <= now) {
            let ((_, number), hosted) = first.remove_entry();
            self.by_number.remove(&number);
            due.insert(number, hosted);
        }
    }
}

impl Drop for Enrolment {
    fn drop(&mut self) {
        for agenda in &self.agendas.by_dir {
            for listed in agenda.listed.lock().iter_mut() {
                listed.remove(&self.number);
            }
            for deadlines in agenda.deadlines.lock().iter_mut() {
                deadlines.remove(self.number);
            }
        }
    }
}

impl HostedPartition {
    /// Makes the partition due after a change. This only reads a flag until a chore has visited it.
    pub(crate) fn note_change(&self) {
        self.inform(LOG_CHORES);
    }

    /// Makes the partition due for one chore.
    pub(super) fn note_for(&self, chore: Chore) {
        self.inform(chore.bit());
    }

    /// Makes the partition due for every chore, even for those that have dismissed it.
    pub(crate) fn review(&self) {
        self.list(ALL_CHORES);
    }

    /// Like [`Self::review`], for one chore.
    pub(super) fn review_for(&self, chore: Chore) {
        self.list(chore.bit());
    }

    fn inform(&self, chores: u16) {
        let uninformed = chores & !self.enrolment.informed.load(Ordering::SeqCst);
        if uninformed != 0 {
            self.list(uninformed);
        }
    }

    fn list(&self, chores: u16) {
        let Enrolment { agendas, number, hosted, informed } = &self.enrolment;
        informed.fetch_or(chores, Ordering::SeqCst);
        for (index, listed) in self.agenda().listed.lock().iter_mut().enumerate() {
            if chores & agendas.chores & (1 << index) != 0 {
                listed.insert(*number, Weak::clone(hosted));
            }
        }
    }

    fn agenda(&self) -> &Agenda {
        &self.enrolment.agendas.by_dir[self.log_dir().index()]
    }
}

impl Visit {
    fn new(chore: Chore, hosted: Arc<HostedPartition>, config: Arc<TopicConfig>) -> Self {
        Self { hosted, config, chore, has_ended: Cell::new(false) }
    }

    /// Ends the visit. The chore has no more work here before a change, or before the deadline.
    pub(super) fn end(&self, deadline: Option<TimestampMs>) {
        self.has_ended.set(true);
        if let Some(at) = deadline {
            let mut deadlines = self.hosted.agenda().deadlines.lock();
            deadlines[self.chore as usize].add(&self.hosted.enrolment, at);
        }
    }

    /// Ends the visit, and ignores changes until a review, because the chore does not apply.
    pub(super) fn dismiss(&self) {
        self.has_ended.set(true);
        self.hosted.enrolment.informed.fetch_or(self.chore.bit(), Ordering::SeqCst);
    }
}

impl Drop for Visit {
    fn drop(&mut self) {
        if !self.has_ended.get() {
            self.hosted.review_for(self.chore);
        }
    }
}

impl Partitions {
    /// Begins the visits that are due in a log dir.
    pub(super) fn visits(&self, chore: Chore, log_dir: LogDirId) -> Vec<Visit> {
        if self.agendas.take_outdated(chore, log_dir) {
            self.registry.partitions_in(log_dir).iter().for_each(|hosted| hosted.review_for(chore));
        }
        let due = self.agendas.take(chore, log_dir, self.agenda_date());
        // Loaded afterwards, so that newer settings are always followed by another visit.
        let topics = self.registry.topics();
        let mut visits = Vec::with_capacity(due.len());
        for hosted in due {
            match topics.by_id(hosted.topic_id).filter(|_| topics.contains(&hosted)) {
                Some(topic) => visits.push(Visit::new(chore, hosted, Arc::clone(&topic.config()))),
                // It is about to enter the registry.
                None => hosted.review_for(chore),
            }
        }
        self.services.metrics.totals.partition_visits.add(visits.len() as u64);
        visits
    }

    /// Returns the date that deadlines are compared with. Some work goes by this node's clock, and some by the time of the majority.
    pub(super) fn agenda_date(&self) -> TimestampMs {
        self.services.platform.clock.wall().max(self.services.peers.date())
    }

    /// Begins the visits that are due in any log dir.
    pub(super) fn all_visits(&self, chore: Chore) -> Vec<Visit> {
        self.dirs.ids().flat_map(|log_dir| self.visits(chore, log_dir)).collect()
    }

    /// Lets each chore review every partition in its next pass. Call it after the broker's settings
    /// have changed, once the registry has the new defaults.
    pub(crate) fn review_all(&self) {
        for agenda in &self.agendas.by_dir {
            agenda.outdated.store(LOG_CHORES, Ordering::SeqCst);
        }
    }
}

/// Reviews all partitions at a fixed rate, until it is aborted.
pub(super) async fn run_reviews(partitions: Arc<Partitions>) {
    loop {
        sleep(ROUND_PAUSE).await;
        let all: Vec<_> = partitions.registry.partitions().iter().map(Arc::downgrade).collect();
        for batch in all.chunks(REVIEWED_AT_ONCE) {
            batch.iter().filter_map(Weak::upgrade).for_each(|hosted| hosted.review());
            sleep(REVIEW_PAUSE).await;
        }
    }
}

#[cfg(test)]
mod tests;
