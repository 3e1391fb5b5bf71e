//! Purges deleted topics after `topic.delete.delay.ms`, or earlier if live topics need their space.
//!
//! The controller checks every request, so two brokers may make the same one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use engine::controller::{
    CorrectDeletionTimes, DeletedTopic, DropTrashedReplicas, FinishUndeletes, PurgeTopics,
};
use engine::machine::Instant;
use engine::metadata::eviction::{self, TrashUsage};
use engine::metadata::{Image, QuotaEntity, QuotaKey};
use protocol::ids::{TimestampMs, TopicId};
use tracing::{info, warn};

use super::StoredBytes;
use super::budgets::is_lowest_live_broker;
use super::deleted_topics::TrashRevision;
use super::quotas::trashed_bytes;
use crate::context::NodeContext;
use crate::logs::Partitions;
use crate::logs::dirs::LogDirId;
use crate::peers::clock_check::SKEW_MAX;

/// The interval between two passes.
const INTERVAL: Duration = Duration::from_secs(2);

/// The time for which a pass waits for the controller.
const CONTROLLER_WAIT: Duration = Duration::from_secs(2);

/// The minimum time for which an undeleted topic waits for its old transactions, and for its owner
/// to raise `retention.ms`.
const UNDELETE_GRACE_PERIOD: Duration = Duration::from_secs(3_600);

/// The time for which the clocks must have agreed before the timestamp of a deletion counts. A
/// broker that has seen it corrects it meanwhile.
const CORRECTION_WAIT: Duration = Duration::from_secs(15);

/// A topic, and the time of its last deletion.
type Deletion = (TopicId, TimestampMs);

/// A deletion, and the timestamp from which its delay counts. That is the time of the deletion,
/// unless it has been corrected.
type TimestampedDeletion = (Deletion, TimestampMs);

/// The ages of deletions or undeletions, by the monotonic clock.
#[derive(Default)]
struct Ages {
    first_seen: BTreeMap<Deletion, Instant>,
}

impl Ages {
    /// Records the new deletions in `current`, and forgets the ones that have ended.
    fn update(&mut self, now: Instant, current: impl Iterator<Item = Deletion>) {
        let mut first_seen = BTreeMap::new();
        for deletion in current {
            first_seen.insert(deletion, self.first_seen.get(&deletion).copied().unwrap_or(now));
        }
        self.first_seen = first_seen;
    }

    /// Returns those of `current` that this process has known for at least `age`, and forgets the
    /// ones that have ended.
    fn older_than(
        &mut self,
        now: Instant,
        current: impl Iterator<Item = Deletion>,
        age: Duration,
    ) -> Vec<Deletion> {
        self.update(now, current);
        let old = self.first_seen.iter().filter(|(_, since)| now.since(**since) >= age);
        old.map(|(deletion, _)| *deletion).collect()
    }
}

/// The expiry of deleted topics. Their timestamps come from the clock of one broker, which may have
/// been wrong, so the monotonic clock measures the delay. Only a deletion from before this process
/// also expires by its timestamp: frequent restarts would otherwise keep it forever.
struct Expiry {
    ages: Ages,
    /// The deletions from before this process. Those that were restored from a backup lack a
    /// timestamp, and count as new.
    inherited: BTreeSet<Deletion>,
    /// The instant since which the wall clock has been trusted.
    trusted_since: Option<Instant>,
    deletions: Vec<TimestampedDeletion>,
    /// The first one to expire by its age, the first to expire by its timestamp, and the one whose
    /// timestamp is furthest in the past compared with when it was first seen.
    earliest: Vec<TimestampedDeletion>,
}

impl Expiry {
    fn new(deletions: &[TimestampedDeletion]) -> Self {
        let timestamped = deletions.iter().filter(|(_, at)| *at != TimestampMs::NONE);
        Self {
            ages: Ages::default(),
            inherited: timestamped.map(|(deletion, _)| *deletion).collect(),
            trusted_since: None,
            deletions: Vec::new(),
            earliest: Vec::new(),
        }
    }

    /// Records the current deletions.
    fn update(&mut self, deletions: Vec<TimestampedDeletion>, now: Instant) {
        self.ages.update(now, deletions.iter().map(|(deletion, _)| *deletion));
        let seen_ms = |deletion: &Deletion| self.ages.first_seen[deletion].0.as_millis() as i64;
        let inherited = deletions.iter().filter(|(deletion, _)| self.inherited.contains(deletion));
        let observed = deletions.iter().filter(|(deletion, _)| !self.inherited.contains(deletion));
        let earliest = [
            deletions.iter().min_by_key(|(deletion, _)| seen_ms(deletion)),
            inherited.min_by_key(|(_, at)| *at),
            observed.min_by_key(|(deletion, at)| at.get().saturating_sub(seen_ms(deletion))),
        ];
        self.earliest = earliest.into_iter().flatten().copied().collect();
        self.deletions = deletions;
    }

    /// Returns the deletions that are at least `delay` old. `wall_time` is `None` while the wall
    /// clock cannot be trusted.
    fn expired(
        &mut self,
        now: Instant,
        wall_time: Option<TimestampMs>,
        delay: Duration,
    ) -> Vec<Deletion> {
        if wall_time.is_none() {
            self.trusted_since = None;
        } else if self.trusted_since.is_none() {
            self.trusted_since = Some(now);
        }
        // Until then, a broker that has observed a deletion may still correct its timestamp.
        let are_timestamps_final =
            self.trusted_since.is_some_and(|since| now.since(since) >= CORRECTION_WAIT);
        let cutoff_ms = match wall_time {
            Some(wall_time) if are_timestamps_final => {
                Some(wall_time.get().saturating_sub(delay.as_millis() as i64))
            }
            _ => None,
        };
        self.select(|(deletion, at)| {
            let is_old_by_timestamp = self.inherited.contains(&deletion)
                && cutoff_ms.is_some_and(|cutoff| at.get() <= cutoff);
            let is_old_by_age = now.since(self.ages.first_seen[&deletion]) >= delay;
            (is_old_by_timestamp || is_old_by_age).then_some(deletion)
        })
    }

    /// Returns the deletions that this process has seen happen, and whose timestamps are too early.
    /// Each comes with its correct timestamp.
    fn corrections(&self, now: Instant, wall_time: TimestampMs) -> Vec<TimestampedDeletion> {
        self.select(|(deletion, at)| {
            let corrected_ms =
                wall_time.get() - now.since(self.ages.first_seen[&deletion]).as_millis() as i64;
            let is_early = corrected_ms - at.get() > SKEW_MAX.as_millis() as i64;
            (is_early && !self.inherited.contains(&deletion))
                .then_some((deletion, TimestampMs(corrected_ms)))
        })
    }

    /// Returns the results of `choose`. It scans all deletions only if `choose` accepts one of the
    /// earliest.
    fn select<T>(&self, choose: impl Fn(TimestampedDeletion) -> Option<T>) -> Vec<T> {
        if self.earliest.iter().all(|first| choose(*first).is_none()) {
            return Vec::new();
        }
        self.deletions.iter().copied().filter_map(choose).collect()
    }
}

fn deletions(image: &Image) -> Vec<TimestampedDeletion> {
    let deleted = image.trash().oldest_first().into_iter();
    deleted
        .map(|trashed| ((trashed.topic.id, trashed.deleted_at), image.trash().kept_from(trashed)))
        .collect()
}

fn unfinished_undeletes(image: &Image) -> impl Iterator<Item = Deletion> {
    let waits = |id| {
        image.trash().history(id).is_some_and(|history| history.state.is_undelete_unfinished())
    };
    let restored = image.trash().all_restored().filter(move |(id, _)| waits(*id));
    restored.map(|(id, restored)| (id, restored.deleted_at))
}

/// Runs until it is aborted.
pub(super) async fn run(partitions: Arc<Partitions>, stored: StoredBytes) {
    let partitions = &*partitions;
    let NodeContext { platform, peers, controller, .. } = &*partitions.node;
    let mut expiry = Expiry::new(&deletions(&partitions.image()));
    let mut undeleted = Ages::default();
    let mut revision = TrashRevision::default();
    let mut last_image = Weak::new();
    let mut must_limit = false;
    // The count of changes to the stored bytes at which the trash was within all storage quotas.
    let mut fitted_at = None;
    let mut first_seen_in_pass = BTreeMap::new();
    loop {
        partitions.ticks.wait(INTERVAL).await;
        let has_changed = revision.advance(partitions);
        let image = partitions.image();
        let config = partitions.config();
        let now = platform.clock.instant();
        let delay = Duration::from_millis(config.topics.topic_delete_delay_ms.unsigned_abs());
        if has_changed {
            expiry.update(deletions(&image), now);
            must_limit = true;
            fitted_at = None;
        }
        // A new live partition may push deleted ones out of their quota.
        let previous_image = std::mem::replace(&mut last_image, Arc::downgrade(&image));
        if !previous_image.ptr_eq(&last_image) && image.quotas().has_any(QuotaKey::Partitions) {
            must_limit = true;
        }

        // Every broker tracks the ages, so that any of them can take over the purges.
        let expired = expiry.expired(now, peers.trusted_wall_time(), delay);
        let grace_period =
            UNDELETE_GRACE_PERIOD.max(2 * config.transactions.transaction_max_timeout);
        let finished = undeleted.older_than(now, unfinished_undeletes(&image), grace_period);
        if is_lowest_live_broker(partitions, &image) {
            for DeletedTopic { name, id } in purge(partitions, expired).await {
                info!(topic = %name, %id, "purged a deleted topic, because topic.delete.delay.ms has passed");
            }
            if !finished.is_empty() {
                let request = FinishUndeletes { topics: finished };
                drop(controller.submit_within(request, CONTROLLER_WAIT).await);
            }
            if must_limit {
                must_limit = limit_partitions(partitions).await;
            }
        }
        // A clock that is unverified may be the wrong one, unless it is the only one.
        let now = platform.clock.now();
        if peers.clock_check.wrong_by(now).is_none() {
            let corrections = expiry.corrections(now.instant, peers.wall_time());
            if !corrections.is_empty() {
                let request = CorrectDeletionTimes { topics: corrections };
                drop(controller.submit_within(request, CONTROLLER_WAIT).await);
            }
        }
        // Storage quotas apply to each broker's own disks, so every broker enforces them.
        let changes = Some(stored.changes());
        if fitted_at != changes {
            let may_exceed = limit_storage(partitions, &stored, &mut first_seen_in_pass).await;
            if !may_exceed {
                fitted_at = changes;
            }
        }
    }
}

/// Keeps the trash within the storage quotas. Returns whether it may still exceed one.
///
/// `first_seen_in_pass` remembers [`StoredBytes::passes`] from when each deleted topic was first
/// seen.
async fn limit_storage(
    partitions: &Partitions,
    stored: &StoredBytes,
    first_seen_in_pass: &mut BTreeMap<Deletion, u64>,
) -> bool {
    let known = std::mem::take(first_seen_in_pass);
    let image = partitions.image();
    if !image.quotas().has_any(QuotaKey::Storage) {
        return false;
    }
    let mut trash_usages = partitions.trash_usages(&image, trashed_bytes);
    let passes = stored.passes();
    for deletion in keys(&trash_usages) {
        first_seen_in_pass.insert(deletion, known.get(&deletion).copied().unwrap_or(passes));
    }
    // Until a whole pass of measurements has followed its deletion, a topic may also count as live.
    // Counted twice, it would be purged although it fits.
    trash_usages.retain(|(trashed, _)| {
        passes >= first_seen_in_pass[&(trashed.topic.id, trashed.deleted_at)] + 2
    });
    let has_unmeasured = trash_usages.len() < first_seen_in_pass.len();
    let used = |entity: &QuotaEntity| stored.of(entity).unwrap_or(0);
    let excess = eviction::beyond_quotas(&image, QuotaKey::Storage, &trash_usages, used);
    drop_copies(partitions, &excess, "its tenant has reached its storage quota").await;
    has_unmeasured || !excess.is_empty()
}

/// Keeps the partitions in the trash within the quotas of their tenants, and within the limit for
/// all. Returns whether they have exceeded either.
async fn limit_partitions(partitions: &Partitions) -> bool {
    let excess = keys(&eviction::beyond_partition_quotas(&partitions.image()));
    let exceeds_quota = !excess.is_empty();
    let purged = purge(partitions, excess).await;
    report(partitions, purged, "its tenant has reached its quota of partitions");

    // The image is read again, because that purge may have freed enough.
    let excess = keys(&eviction::beyond_capacity(&partitions.image()));
    let exceeds_capacity = !excess.is_empty();
    let purged = purge(partitions, excess).await;
    report(partitions, purged, "the trash is full, and its tenant holds the most");
    exceeds_quota || exceeds_capacity
}

fn keys(trash_usages: &[TrashUsage<'_>]) -> Vec<Deletion> {
    trash_usages.iter().map(|(trashed, _)| (trashed.topic.id, trashed.deleted_at)).collect()
}

/// Asks the controller to purge topics, and returns those that it has purged. Each comes with the
/// time of its deletion, so that a late request cannot purge a topic that was undeleted and deleted
/// again.
async fn purge(partitions: &Partitions, topics: Vec<Deletion>) -> Vec<DeletedTopic> {
    if topics.is_empty() {
        return Vec::new();
    }
    partitions
        .node
        .controller
        .submit_within(PurgeTopics { topics }, CONTROLLER_WAIT)
        .await
        .unwrap_or_default()
}

/// Drops this broker's copies of deleted topics. The controller purges those that cannot be
/// undeleted without them.
pub(super) async fn drop_copies(
    partitions: &Partitions,
    trash_usages: &[TrashUsage<'_>],
    reason: &str,
) {
    if trash_usages.is_empty() {
        return;
    }
    let request = DropTrashedReplicas { broker: partitions.node.id, topics: keys(trash_usages) };
    let dropped = partitions.node.controller.submit_within(request, CONTROLLER_WAIT).await;
    report(partitions, dropped.unwrap_or_default(), reason);
}

/// Logs that deleted topics, or this broker's copies of them, are erased before their time.
fn report(partitions: &Partitions, topics: Vec<DeletedTopic>, reason: &str) {
    let image = partitions.image();
    for DeletedTopic { name, id } in topics {
        if !image.trash().is_purged(id) {
            info!(topic = %name, %id, reason, "erased this broker's copy of a deleted topic early; an undelete now depends on other brokers");
            continue;
        }
        partitions.node.metrics.totals.topics_purged_early.increment();
        warn!(topic = %name, %id, reason, "purged a deleted topic early");
        let text = format!("Purged the deleted topic {name} early, because {reason}.");
        partitions.notices.add(partitions.node.peers.wall_time(), (&name, None), text);
    }
}

/// Erases the files that a log dir still has of purged topics.
#[derive(Debug, Default)]
pub(super) struct TrashCollector {
    revision: TrashRevision,
    /// The last purge for which the stray logs were searched.
    last_purge_seen: u64,
    /// True if the last call has found logs that it may have failed to erase, or that a
    /// reassignment can make obsolete.
    has_found: bool,
}

impl TrashCollector {
    pub(super) async fn erase(&mut self, partitions: &Arc<Partitions>, log_dir: LogDirId) {
        if !self.revision.advance(partitions) && !self.has_found {
            return;
        }
        let obsolete = partitions.obsolete_trash(log_dir);
        self.has_found = !obsolete.is_empty() || partitions.has_logs_to_restore();
        let image = partitions.image();
        let last_purge = image.trash().last_purge();
        let has_new_purges = last_purge != self.last_purge_seen;
        self.last_purge_seen = last_purge;
        if obsolete.is_empty() && !has_new_purges {
            return;
        }
        let erase = move |partitions: &Partitions| {
            let dirs = &partitions.dirs;
            let erased = obsolete.iter().try_for_each(|copy| dirs.erase(log_dir, copy.log.key()));
            let strays_erased = dirs.erase_strays(log_dir, image.trash());
            if let Err(error) = erased.and(strays_erased) {
                warn!(log_dir = %dirs[log_dir].store.path().display(), %error, "cannot remove the files of a purged topic");
            }
        };
        partitions.run_pass(erase).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DELAY: Duration = Duration::from_secs(86_400);
    const TODAY: TimestampMs = TimestampMs(1_800_000_000_000);
    const LAST_WEEK: TimestampMs = TimestampMs(TODAY.0 - 7 * 86_400_000);
    const DELETION: Deletion = (TopicId::ZERO, LAST_WEEK);

    /// Regression: a clock that was behind had timestamped the deletion, and a broker that started
    /// right after it purged the topic.
    #[test]
    fn a_starting_broker_waits_until_an_observer_has_corrected_the_timestamp() {
        let too_early = [(DELETION, LAST_WEEK)];
        let mut observer = Expiry::new(&[]);
        let mut starting = Expiry::new(&too_early);
        let start = Instant::default();
        observer.update(too_early.to_vec(), start);
        starting.update(too_early.to_vec(), start);
        assert_eq!(observer.expired(start, Some(TODAY), DELAY), []);
        assert_eq!(starting.expired(start, Some(TODAY), DELAY), []);

        // The observer needs a pass, and another if the controller does not respond.
        let late = start.after(2 * (INTERVAL + CONTROLLER_WAIT));
        assert_eq!(starting.expired(late, Some(TODAY), DELAY), []);
        let corrected = observer.corrections(start, TODAY);
        assert_eq!(corrected, [(DELETION, TODAY)]);
        let after_the_wait = start.after(CORRECTION_WAIT);
        starting.update(corrected, after_the_wait);
        assert_eq!(starting.expired(after_the_wait, Some(TODAY), DELAY), []);
    }

    #[test]
    fn an_inherited_deletion_expires_by_its_timestamp_once_the_clock_has_been_trusted_for_a_while()
    {
        let old = [(DELETION, LAST_WEEK)];
        let mut expiry = Expiry::new(&old);
        expiry.update(old.to_vec(), Instant::default());
        let mut expired = |waits: u32, wall_time| {
            expiry.expired(Instant(waits * CORRECTION_WAIT), wall_time, DELAY)
        };
        assert_eq!(expired(0, Some(TODAY)), []);
        // An untrusted clock starts the wait again.
        assert_eq!(expired(1, None), []);
        assert_eq!(expired(2, Some(TODAY)), []);
        assert_eq!(expired(3, Some(TODAY)), [DELETION]);
    }

    #[test]
    fn a_deletion_from_a_backup_counts_from_the_start_of_the_restored_cluster() {
        let without_timestamp = [(DELETION, TimestampMs::NONE)];
        let start = Instant::default();
        let mut expiry = Expiry::new(&without_timestamp);
        expiry.update(without_timestamp.to_vec(), start);
        assert_eq!(expiry.corrections(start, TODAY), [(DELETION, TODAY)]);
        assert_eq!(expiry.expired(start, Some(TODAY), DELAY), []);
        assert_eq!(expiry.expired(start.after(CORRECTION_WAIT), Some(TODAY), DELAY), []);
        assert_eq!(expiry.expired(start.after(DELAY), Some(TODAY), DELAY), [DELETION]);
    }

    #[test]
    fn a_pass_without_an_expiry_looks_at_no_more_than_three_deletions() {
        let timestamped = |ms| ((TopicId::ZERO, TimestampMs(ms)), TimestampMs(ms));
        let all = Vec::from_iter((0..1000).map(timestamped));
        let mut expiry = Expiry::new(&all[..500]);
        expiry.update(all[..700].to_vec(), Instant::default());
        expiry.update(all, Instant(INTERVAL));
        let steps = std::cell::Cell::new(0);
        expiry.select(|_| {
            steps.set(steps.get() + 1);
            None::<()>
        });
        assert_eq!(steps.get(), 3);
        assert_eq!(expiry.expired(Instant(DELAY), None, DELAY).len(), 700);
    }
}
