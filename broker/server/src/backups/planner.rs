//! The planner: the live broker with the lowest id takes the backups, lets them expire, and sweeps.
//!
//! Two brokers may briefly both do that. It is harmless: each writes a chain of its own, and garbage stays garbage.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use engine::controller::ApiError;
use engine::metadata::Image;
use engine::metadata::backup::{Assembly, Backup, BackupKind, BackupName};
use futures::future::join_all;
use protocol::ErrorCode;
use protocol::ids::TimestampMs;
use storage::remote::TailName;
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use super::attempt::{Attempt, Responses};
use super::listing::Listing;
use super::round::{Chain, Round};
use super::{REQUESTS_MAX, compute, store_failed, sweep};
use crate::Broker;
use crate::logs::remote::bucket::Bucket;

/// The time after which a new chain begins. The last backup of each chain is kept.
const CHAIN_DURATION: Duration = Duration::from_secs(3_600);

/// The number of intervals that a chain lasts at least. Each new chain uploads all tails again.
const CHAIN_INTERVALS_MIN: u32 = 10;

/// The number of attempts after which an inconsistent backup is written.
const ATTEMPTS: usize = 3;

/// The pause between two attempts.
const ATTEMPT_PAUSE: Duration = Duration::from_secs(1);

/// The state of a broker while it is the planner.
pub(super) struct Planner {
    broker: Arc<Broker>,
    bucket: Arc<Bucket>,
    chain: Chain,
    written: Option<Written>,
    next_round: Instant,
    swept_at: TimestampMs,
    /// The keys of the objects that the last sweep has yet to delete.
    garbage: Vec<String>,
}

/// The last backup of this planner.
struct Written {
    name: BackupName,
    image: Arc<Image>,
    /// The result of the probe that has preceded it.
    probed: Option<Responses>,
}

impl Planner {
    pub(super) fn new(broker: &Arc<Broker>, bucket: &Arc<Bucket>) -> Self {
        // The previous planner was at work until then.
        let last = broker.image().remote().last_round().map_or(broker.date(), |round| round.time);
        *broker.backups.current_at.lock() = Some(last);
        Self {
            broker: Arc::clone(broker),
            bucket: Arc::clone(bucket),
            chain: Chain::new(broker),
            written: None,
            next_round: Instant::now(),
            swept_at: last,
            garbage: Vec::new(),
        }
    }

    /// Returns the time until there may be work.
    pub(super) fn idle_for(&self) -> Duration {
        let until_round = self.next_round.saturating_duration_since(Instant::now());
        until_round.min(self.broker.config().remote.sweep_interval)
    }

    /// Does the work that is due, after a fresh listing.
    pub(super) async fn work(&mut self, listing: &Listing) -> Result<(), ApiError> {
        let (now, image, config) = (Instant::now(), self.broker.image(), self.broker.config());
        if !listing.allows_backup(&image) {
            return Ok(());
        }
        if !listing.has_own(image.remote()) {
            let round = self.chain.next_round(&self.broker).await?;
            return round.announce(&self.broker, &self.bucket).await;
        }
        if now >= self.next_round {
            Box::pin(self.back_up(listing)).await?;
            self.next_round = now + config.remote.backup_interval;
            // The listing lacks the new backup. So the previous one stays for another round, until all brokers know the new one.
            self.expire(listing).await;
        }
        let date = self.broker.date();
        if self.garbage.is_empty()
            && sweep::is_due(self.swept_at, date, config.remote.sweep_interval)
            && listing.allows_sweep(image.remote())
        {
            self.swept_at = date;
            match sweep::find_garbage(&self.broker, &self.bucket, &mut self.chain).await {
                Ok(garbage) if garbage.is_empty() => self.note_sweep(true),
                Ok(garbage) => self.garbage = garbage,
                Err(error) => {
                    warn!(error = %error.message, "the sweep has stopped, and deletes nothing");
                    self.note_sweep(false);
                }
            }
        }
        if !self.garbage.is_empty() {
            let objects = sweep::delete(&self.bucket, &mut self.garbage, self.next_round).await;
            info!(objects, left = self.garbage.len(), "deleted unneeded objects from the store");
            self.note_sweep(objects > 0);
        }
        Ok(())
    }

    fn note_sweep(&self, has_worked: bool) {
        let failed = &self.broker.backups.failed_sweeps;
        failed.store(
            if has_worked { 0 } else { failed.load(Ordering::Relaxed) + 1 },
            Ordering::Relaxed,
        );
    }

    /// Takes a backup, unless the last one is still current.
    async fn back_up(&mut self, listing: &Listing) -> Result<(), ApiError> {
        let (broker, config) = (Arc::clone(&self.broker), self.broker.config());
        // Tails last as long as their chain, and must not keep deleted records much longer than backups do.
        let shortest = config.remote.backup_interval.saturating_mul(CHAIN_INTERVALS_MIN);
        let has_ended = self.chain.began.elapsed()
            >= config.remote.backup_keep.max(shortest).min(CHAIN_DURATION);
        let date = broker.date();
        let probed = Attempt::new(&broker).probe().await;
        let is_current = |last: &Written| {
            last.name.kind == BackupKind::Consistent
                && probed.as_ref().is_some_and(|now| last.probed.as_ref() == Some(now))
                && listing.ends_with(&last.name)
                && broker.image().differs_only_in_chains(&last.image)
        };
        if has_ended {
            self.chain = Chain::new(&broker);
            self.written.iter_mut().for_each(|last| last.probed = None);
        } else if self.written.as_ref().is_some_and(is_current) {
            *broker.backups.current_at.lock() = Some(date);
            return Ok(());
        }
        let (round, assembly) = self.assemble().await?;
        let (kind, flaw) = (assembly.kind(), assembly.flaw().map(str::to_owned));
        let previous = if assembly.has_gaps() { self.previous(listing).await? } else { None };
        let finish = move || assembly.finish(&previous.unwrap_or_default());
        let backup = compute(&broker, finish).await?;
        self.check_tails(&round, &backup).await?;
        let name = round.write(&broker, &self.bucket, kind, backup).await?;
        self.note_outcome(listing, flaw, date);
        self.written = Some(Written { name, image: round.image, probed });
        Ok(())
    }

    /// Makes attempts until one is consistent, or is the last.
    async fn assemble(&mut self) -> Result<(Round, Assembly), ApiError> {
        let (broker, mut attempts) = (&self.broker, 0);
        loop {
            let mut attempt = Attempt::new(broker);
            attempt.cut().await;
            let round = self.chain.next_round(broker).await?;
            let assembly = attempt.assemble(&round).await?;
            attempts += 1;
            if assembly.flaw().is_none() || attempts == ATTEMPTS {
                return Ok((round, assembly));
            }
            sleep(ATTEMPT_PAUSE.min(broker.config().remote.backup_interval)).await;
        }
    }

    /// Reads the previous backup of this cluster. A damaged one must not prevent its successor, so it counts as none.
    async fn previous(&self, listing: &Listing) -> Result<Option<Backup>, ApiError> {
        let image = self.broker.image();
        let last = self.written.as_ref().map(|last| &last.name);
        // A claimed backup may have other records at the same offsets.
        let name = last.filter(|name| listing.ends_with(name)).or_else(|| {
            listing
                .restorable(image.remote())
                .find(|name| image.cluster_id() == Some(&name.cluster_id))
        });
        let Some(name) = name else { return Ok(None) };
        match listing.read(&self.broker, &self.bucket, name).await {
            Err(error) if error.code == ErrorCode::CorruptMessage => Ok(None),
            read => read.map(Some),
        }
    }

    /// Checks that the store has the tails of this chain. All its later backups would name a missing one too, so a new chain begins.
    async fn check_tails(&mut self, round: &Round, backup: &Backup) -> Result<(), ApiError> {
        let tails = Vec::from_iter(backup.tails.iter().filter(|tail| tail.chain == round.chain));
        if tails.is_empty() {
            return Ok(());
        }
        let listed =
            self.bucket.list(&TailName::prefix(round.chain)).await.map_err(store_failed)?;
        let listed = BTreeSet::from_iter(listed.iter().filter_map(|it| TailName::parse(&it.key)));
        let Some(missing) = tails.into_iter().find(|tail| !listed.contains(*tail)) else {
            return Ok(());
        };
        self.chain = Chain::new(&self.broker);
        warn!(
            tail = %missing.key(), broker = %missing.node,
            "the store lacks an object that a broker has written; check that all brokers use the same store, and nothing else deletes there"
        );
        Err(ApiError::new(ErrorCode::KafkaStorageError, "a tail is missing"))
    }

    /// Updates the age of the newest consistent backup, and logs a change of the kind.
    fn note_outcome(&self, listing: &Listing, flaw: Option<String>, began: TimestampMs) {
        let mut current_at = self.broker.backups.current_at.lock();
        let last = self.written.as_ref().map(|last| last.name.kind);
        let Some(reason) = flaw else {
            *current_at = Some(began);
            if last == Some(BackupKind::Inconsistent) {
                info!("the backups are consistent again");
            }
            return;
        };
        if last.is_none() {
            let image = self.broker.image();
            let mut older = listing.restorable(image.remote());
            let newest = older.find(|name| name.kind == BackupKind::Consistent);
            *current_at = newest.map(|name| name.time).or(*current_at);
        }
        if last != Some(BackupKind::Inconsistent) {
            warn!(%reason, "the backup is inconsistent; a restore prefers the last consistent one");
        }
    }

    /// Deletes some of the expired backups. Later rounds delete the others, and retry those that fail.
    async fn expire(&self, listing: &Listing) {
        let (date, keep) =
            (self.broker.peers.trusted_date(), self.broker.config().remote.backup_keep);
        let expired = listing.expired(self.broker.image().remote(), date, keep);
        let keys = Vec::from_iter(expired.iter().take(REQUESTS_MAX).map(|name| name.key()));
        join_all(keys.iter().map(|key| self.bucket.delete(key))).await;
    }
}

impl Drop for Planner {
    fn drop(&mut self) {
        *self.broker.backups.current_at.lock() = None;
        self.broker.backups.failed_sweeps.store(0, Ordering::Relaxed);
    }
}
