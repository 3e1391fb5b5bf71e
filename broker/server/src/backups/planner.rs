//! The planner: the live broker with the lowest id takes the backups, lets them expire, and orders the sweeps.
//!
//! Two brokers may briefly both do that. It is harmless: each writes a chain of its own, and garbage stays garbage.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use engine::controller::{ApiError, ReportDamage};
use engine::metadata::backup::{Assembly, Backup, BackupKind, BackupName};
use engine::metadata::{DamagedItem, Image};
use futures::future::join_all;
use platform::{Pages, Retries, Store};
use protocol::ErrorCode;
use protocol::ids::TimestampMs;
use storage::remote::TailName;
use tokio::sync::{Mutex, mpsc, oneshot};
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use super::attempt::{Attempt, Responses};
use super::listing::{Listing, Read};
use super::round::{Chain, Round};
use super::sweep::{self, Order, Sweep};
use super::{REQUESTS_MAX, compute, retention_defaults, store_failed};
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

/// The longest interval between sweeps while a partition is damaged. They find the objects that an operator has put back.
const DAMAGE_SWEEP_INTERVAL: Duration = Duration::from_secs(300);

/// The state of a broker while it is the planner.
pub(super) struct Planner {
    broker: Arc<Broker>,
    bucket: Arc<Bucket>,
    /// Locked during a backup, which a sweep must not overlook.
    chain: Arc<Mutex<Chain>>,
    written: Option<Written>,
    next_round: Instant,
    swept_at: TimestampMs,
    /// The number of the next sweep.
    sweep_number: u64,
    sweeps: mpsc::UnboundedSender<Order>,
    /// Closed once the last sweep has ended. Dropping it cancels that sweep.
    sweeping: Option<oneshot::Sender<()>>,
}

/// The last backup of this planner.
struct Written {
    name: BackupName,
    /// The image from before its cut. That of its round may have remote segments which the backup does not count yet, such as the copy that has
    /// replaced a damaged one.
    image: Arc<Image>,
    /// The result of the probe that has preceded it.
    probed: Option<Responses>,
}

impl Planner {
    pub(super) fn new(
        broker: &Arc<Broker>,
        bucket: &Arc<Bucket>,
        sweeps: mpsc::UnboundedSender<Order>,
    ) -> Self {
        // The previous planner was at work until then.
        let last = broker.image().remote().last_round().map_or(broker.date(), |round| round.time);
        *broker.backups.current_at.lock() = Some(last);
        Self {
            broker: Arc::clone(broker),
            bucket: Arc::clone(bucket),
            chain: Arc::new(Mutex::new(Chain::new(broker))),
            written: None,
            next_round: Instant::now(),
            swept_at: last,
            sweep_number: sweep::interval_number(
                broker.date(),
                broker.config().remote.sweep_interval,
            ),
            sweeps,
            sweeping: None,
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
        let chain = Arc::clone(&self.chain);
        if !listing.has_own(image.remote()) {
            let round = chain.lock().await.next_round(&self.broker).await?;
            return round.announce(&self.broker, &self.bucket).await;
        }
        self.order_sweep(listing, image);
        if now >= self.next_round {
            Box::pin(self.back_up(&mut *chain.lock().await, listing)).await?;
            self.next_round = now + config.remote.backup_interval;
            // The listing lacks the new backup. So the previous one stays for another round, until all brokers know the new one.
            self.expire(listing).await;
        }
        Ok(())
    }

    /// Begins a sweep if one is due, and the last one has ended.
    fn order_sweep(&mut self, listing: &Listing, image: Arc<Image>) {
        let mut interval = self.broker.config().remote.sweep_interval;
        if !image.remote().damaged_partitions().is_empty() {
            interval = interval.min(DAMAGE_SWEEP_INTERVAL);
        }
        let date = self.broker.date();
        let is_due = sweep::interval_number(date, interval)
            != sweep::interval_number(self.swept_at, interval);
        if !is_due || self.sweeping.as_ref().is_some_and(|sweeping| !sweeping.is_closed()) {
            return;
        }
        let sweep = Sweep {
            listing: listing.clone(),
            image,
            chain: Arc::clone(&self.chain),
            number: self.sweep_number,
        };
        let (sweeping, cancelled) = oneshot::channel();
        // The receiver lives as long as this task.
        drop(self.sweeps.send((sweep, cancelled)));
        self.sweeping = Some(sweeping);
        self.swept_at = date;
        self.sweep_number += 1;
    }

    /// Returns the time after which a chain ends. Its tails must not keep deleted records much longer than backups do.
    fn chain_duration(&self) -> Duration {
        let config = self.broker.config();
        let shortest = config.remote.backup_interval.saturating_mul(CHAIN_INTERVALS_MIN);
        config.remote.backup_keep.max(shortest).min(CHAIN_DURATION)
    }

    fn must_end(&self, chain: &Chain) -> bool {
        let image = self.broker.image();
        let prefix = TailName::prefix(chain.id);
        chain.began.elapsed() >= self.chain_duration()
            // All its later backups would need the damaged tail too.
            || image.remote().damage().objects().any(|key| key.starts_with(&prefix))
            // Retention may now delete records early. The last backup of the chain keeps them.
            || chain.has_clock_jumped(self.broker.date())
    }

    /// Takes a backup, unless the last one is still current.
    async fn back_up(&mut self, chain: &mut Chain, listing: &Listing) -> Result<(), ApiError> {
        let broker = Arc::clone(&self.broker);
        let date = broker.date();
        let image = broker.image();
        let probed = Attempt::new(&broker).probe().await;
        let is_current = |last: &Written| {
            last.name.kind == BackupKind::Consistent
                && probed.as_ref().is_some_and(|now| last.probed.as_ref() == Some(now))
                && listing.ends_with(&last.name)
                && broker.image().differs_only_in_chains(&last.image)
        };
        if self.must_end(chain) {
            *chain = Chain::new(&broker);
            self.written.iter_mut().for_each(|last| last.probed = None);
        } else if self.written.as_ref().is_some_and(is_current) {
            *broker.backups.current_at.lock() = Some(date);
            return Ok(());
        }
        let (round, assembly) = self.assemble(chain).await?;
        let (kind, flaw) = (assembly.kind(), assembly.flaw().map(str::to_owned));
        let previous = if assembly.has_gaps() { self.previous(listing).await? } else { None };
        let finish = move || assembly.finish(&previous.unwrap_or_default());
        let mut backup = compute(&broker, finish).await?;
        backup.defaults = Some(retention_defaults(&broker.config()));
        self.check_tails(chain, &backup).await?;
        let name = round.write(&broker, &self.bucket, kind, backup).await?;
        self.note_outcome(listing, flaw, date);
        self.written = Some(Written { name, image, probed });
        Ok(())
    }

    /// Makes attempts until one is consistent, or is the last.
    async fn assemble(&self, chain: &mut Chain) -> Result<(Round, Assembly), ApiError> {
        let (broker, mut attempts) = (&self.broker, 0);
        loop {
            let mut attempt = Attempt::new(broker);
            attempt.cut().await;
            let round = chain.next_round(broker).await?;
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
        match listing.read(&self.broker, &self.bucket, name, Retries::NONE).await? {
            Read::Intact(backup) => Ok(Some(backup)),
            Read::Damaged | Read::Expired => Ok(None),
        }
    }

    /// Checks that the store has the tails of this chain. All its later backups would name a missing one too, so a new chain begins.
    async fn check_tails(&self, chain: &mut Chain, backup: &Backup) -> Result<(), ApiError> {
        let mut missing =
            BTreeSet::from_iter(backup.tails.iter().filter(|tail| tail.chain == chain.id));
        if missing.is_empty() {
            return Ok(());
        }
        let prefix = TailName::prefix(chain.id);
        for object in Pages::new(&*self.bucket, &prefix, Retries::NONE)
            .collect()
            .await
            .map_err(store_failed)?
        {
            if let Some(tail) =
                TailName::parse(&object.key).filter(|tail| tail.bytes == object.bytes)
            {
                missing.remove(&tail);
            }
        }
        let Some(first) = missing.first() else { return Ok(()) };
        *chain = Chain::new(&self.broker);
        warn!(
            tail = %first.key(), broker = %first.node,
            "the store lacks an object that a broker has written; check that all brokers use the same store, and nothing else deletes there"
        );
        let found = missing.iter().map(|tail| DamagedItem::Object(tail.key())).collect();
        self.broker.partitions.report_damage(ReportDamage { found, cleared: Vec::new() }).await?;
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
        let chains_min = usize::try_from(keep.as_millis() / self.chain_duration().as_millis())
            .unwrap_or(usize::MAX);
        let expired = listing.expired(self.broker.image().remote(), date, keep, chains_min);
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
