//! The planner: the live broker with the lowest id takes the backups, lets them expire, and sweeps.
//!
//! Two brokers may briefly both do that. It is harmless: each writes a chain of its own, and garbage stays garbage.

use std::sync::Arc;
use std::time::Duration;

use engine::controller::ApiError;
use futures::future::join_all;
use protocol::ids::TimestampMs;
use storage::remote::RunName;
use tokio::time::Instant;
use tracing::{info, warn};
use uuid::Uuid;

use super::listing::Listing;
use super::round::Round;
use super::{REQUESTS_MAX, sweep};
use crate::Broker;
use crate::logs::remote::bucket::Bucket;

/// The time after which a new chain begins. The last backup of each chain is kept.
const CHAIN_DURATION: Duration = Duration::from_secs(3_600);

/// The state of a broker while it is the planner.
pub(super) struct Planner {
    broker: Arc<Broker>,
    bucket: Arc<Bucket>,
    chain: Chain,
    next_round: Instant,
    swept_at: TimestampMs,
    /// The runs that the last sweep has yet to delete.
    garbage: Vec<RunName>,
}

struct Chain {
    id: Uuid,
    began: Instant,
    /// Its last round whose backup was written.
    written: Option<Round>,
}

impl Chain {
    fn new(broker: &Broker) -> Self {
        Self { id: broker.platform.random.uuid(), began: Instant::now(), written: None }
    }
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
        if now >= self.next_round {
            self.back_up(listing).await?;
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
            match sweep::find_garbage(&self.broker, &self.bucket, self.chain.id).await {
                Ok(garbage) => self.garbage = garbage,
                Err(error) => {
                    warn!(error = %error.message, "the sweep has stopped, and deletes nothing")
                }
            }
        }
        if !self.garbage.is_empty() {
            let runs = sweep::delete(&self.bucket, &mut self.garbage, self.next_round).await;
            info!(runs, left = self.garbage.len(), "deleted unneeded runs from the object store");
        }
        Ok(())
    }

    /// Takes a backup, unless the last one of the chain is still current.
    async fn back_up(&mut self, listing: &Listing) -> Result<(), ApiError> {
        if self.chain.written.is_some() && self.chain.began.elapsed() >= CHAIN_DURATION {
            self.chain = Chain::new(&self.broker);
        }
        let (date, image) = (self.broker.date(), self.broker.image());
        let is_current = |last: &Round| {
            listing.ends_with(&last.name) && image.differs_only_in_chains(&last.image)
        };
        if !self.chain.written.as_ref().is_some_and(is_current) {
            let round = Round::begin(&self.broker, self.chain.id).await?;
            round.write(&self.broker, &self.bucket).await?;
            self.chain.written = Some(round);
        }
        *self.broker.backups.current_at.lock() = Some(date);
        Ok(())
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
    }
}
