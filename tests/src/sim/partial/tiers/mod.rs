//! Tiers: topics whose old records are in an object store lose none, whatever fails
//! (docs/decisions/tiered-storage.md).
//!
//! [Clients](clients) fill a [ledger] for each topic, while [faults] strike the nodes and the
//! store, and the topics' [owner] changes them. An [audit] compares each ledger with the metadata,
//! the bucket and the replicas, ten times a second.

mod audit;
mod clients;
mod faults;
mod ledger;
mod owner;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use client::admin::{ConfigChange, Resource};
use protocol::ids::Offset;
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use storage::remote::RemoteSegmentName;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use self::audit::{Audit, is_in_an_incremental_segment, running_replicas};
use self::clients::{Client, SHARERS};
use self::ledger::{Kind, Ledger};
use super::stage::Stage;
use crate::sim::shape::Role::Both;

/// One seed in this many loses its store for an hour. It has a single broker, because an hour of
/// three takes too long.
pub(super) const CASES: usize = 48;

/// The time between two audits.
const STEP: Duration = Duration::from_millis(100);
/// The time limit for all that must happen eventually. It includes the time by which a wrong clock
/// may have dated a marker ahead.
const EVENTUALLY: Duration = Duration::from_secs(300);

const SETTINGS: &[&str] = &[
    "remote.store.url=file:///bucket",
    "remote.object.bytes=65536",
    "remote.backup.interval.ms=1000",
    "remote.backup.keep.ms=3000",
    "remote.gc.interval.ms=2000",
    "log.retention.check.interval.ms=700",
    "log.segment.delete.delay.ms=1000",
    "broker.session.timeout.ms=4000",
    "replica.lag.time.max.ms=4000",
    "group.share.session.timeout.ms=6000",
    "group.share.heartbeat.interval.ms=1500",
    "group.share.record.lock.duration.ms=8000",
];

/// A run: a cluster, its topics and their clients.
struct Scene<'a> {
    stage: &'a mut Stage,
    audits: Vec<Audit>,
    /// True if a share group reads the topic that keeps all records.
    has_queue: bool,
    clients: JoinSet<()>,
    /// The number of clients so far.
    hired: u32,
    is_dismissed: Arc<AtomicBool>,
}

pub(super) async fn run(stage: &mut Stage, case: usize) -> Result<()> {
    let has_long_outage = case == CASES - 1;
    let roles: &[_] = if has_long_outage || case.is_multiple_of(3) { &[Both] } else { &[Both; 3] };
    let mut kinds = [Kind::Trimmed, Kind::Capped, Kind::Brief, Kind::Toggled, Kind::BackedUp];
    kinds.shuffle(&mut stage.rng);
    let kinds = [Kind::Kept, kinds[0], kinds[1]];
    stage.start(kinds, (roles, 1), SETTINGS).await?;
    let mut scene = Box::pin(Scene::open(stage, &kinds)).await?;
    scene.hire_all();
    scene.watch_up_to(5_000).await?;
    for _ in 0..scene.stage.rng.random_range(3..=5) {
        Box::pin(faults::strike(&mut scene)).await?;
        scene.watch_up_to(2_000).await?;
        Box::pin(owner::act(&mut scene)).await?;
    }
    if has_long_outage {
        Box::pin(faults::long_outage(&mut scene)).await?;
    }
    Box::pin(scene.finish()).await?;
    stage.fault_counts.extend(stage.world.bucket.requests());
    Ok(())
}

impl<'a> Scene<'a> {
    async fn open(stage: &'a mut Stage, kinds: &[Kind]) -> Result<Self> {
        let mut audits = Vec::new();
        for kind in kinds {
            audits.push(Audit::new(owner::create(stage, *kind).await?));
        }
        let has_queue = stage.rng.random_ratio(1, 3);
        if has_queue {
            // Lost responses count as deliveries, but no record should reach the limit.
            let settings =
                [("share.auto.offset.reset", "earliest"), ("share.delivery.count.limit", "25")];
            let group = Resource::Group(SHARERS.into());
            stage.admin().alter_configs(&group, &changes(&settings), false).await?;
        }
        let clients = JoinSet::new();
        let is_dismissed = Arc::default();
        Ok(Self { stage, audits, has_queue, clients, hired: 0, is_dismissed })
    }

    /// Returns the ledgers of the topics that exist.
    fn ledgers(&self) -> Vec<Ledger> {
        let image = self.stage.world.metadata.image();
        let all = self.audits.iter().map(|audit| &audit.ledger);
        all.filter(|ledger| image.topics().by_id(ledger.id).is_some()).cloned().collect()
    }

    /// Draws one of the existing topics that suit a purpose.
    fn choose(&mut self, suits: impl Fn(&Ledger) -> bool) -> Option<Ledger> {
        let suitable = Vec::from_iter(self.ledgers().into_iter().filter(suits));
        suitable.choose(&mut self.stage.rng).cloned()
    }

    /// Counts a fault or a change for the statistics.
    fn count(&mut self, kind: &'static str) {
        self.stage.note(kind);
        *self.stage.fault_counts.entry(kind).or_default() += 1;
    }

    fn hire<F>(&mut self, ledger: &Ledger, work: impl FnOnce(Client) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.hired += 1;
        let world = self.stage.world.clone();
        let is_dismissed = Arc::clone(&self.is_dismissed);
        self.clients.spawn(work(Client::new(world, self.hired, ledger.clone(), is_dismissed)));
    }

    fn hire_all(&mut self) {
        for ledger in self.ledgers() {
            self.hire(&ledger, Client::write);
            self.hire(&ledger, Client::reread);
            if ledger.has_transactions {
                self.hire(&ledger, Client::transact);
            }
            if self.has_queue && ledger.kind == Kind::Kept {
                self.hire(&ledger, Client::share);
            }
        }
    }

    /// Tells all clients to stop, and waits for them.
    async fn dismiss(&mut self) -> Result<()> {
        std::mem::take(&mut self.is_dismissed).store(true, Ordering::Relaxed);
        self.until("the clients stop", Self::is_deserted).await
    }

    fn is_deserted(&mut self) -> bool {
        while self.clients.try_join_next().is_some() {}
        self.clients.is_empty()
    }

    fn audit(&mut self) -> Result<()> {
        for audit in &mut self.audits {
            audit.check(self.stage).with_context(|| audit.ledger.of.to_string())?;
        }
        ensure!(!self.stage.world.history.has_broken(), "the remote segment ends early");
        Ok(())
    }

    /// Audits the topics until a condition is met or the time is over. Returns whether it is met.
    async fn watch(&mut self, time: Duration, is_met: impl Fn(&mut Self) -> bool) -> Result<bool> {
        let limit = Instant::now() + time;
        loop {
            self.audit()?;
            let is_met = is_met(self);
            if is_met || Instant::now() >= limit {
                return Ok(is_met);
            }
            sleep(STEP).await;
        }
    }

    /// Audits the topics for a random time of up to `most_ms`.
    async fn watch_up_to(&mut self, most_ms: u64) -> Result<()> {
        let time = Duration::from_millis(self.stage.rng.random_range(0..most_ms));
        self.watch(time, |_| false).await.map(drop)
    }

    /// Audits the topics until something has happened that must happen.
    async fn until(&mut self, what: &str, is_met: impl Fn(&mut Self) -> bool) -> Result<()> {
        if self.watch(EVENTUALLY, is_met).await? {
            return Ok(());
        }
        let describe = |it: &Ledger| format!("{}: {:?}", it.of, running_replicas(self.stage, it));
        let replicas = Vec::from_iter(self.ledgers().iter().map(describe));
        bail!("the remote segment waits in vain until {what}: {replicas:?}")
    }

    /// Waits until each topic has acknowledged some more records.
    async fn await_writes(&mut self, what: &str) -> Result<()> {
        let ledgers = self.ledgers();
        let before = Vec::from_iter(ledgers.iter().map(|ledger| ledger.book().acks));
        let has_more = |(ledger, before): (&Ledger, &u32)| ledger.book().acks > before + 3;
        self.until(what, |_| ledgers.iter().zip(&before).all(has_more)).await
    }

    /// Heals the store, and checks all that must hold at the end.
    async fn finish(mut self) -> Result<()> {
        self.stage.world.bucket.heal();
        Box::pin(owner::conclude(&mut self)).await?;
        self.await_writes("all topics take records").await?;
        self.dismiss().await?;
        self.until("the local tails are gone", |scene| !scene.has_incremental_segments()).await?;
        for ledger in self.ledgers() {
            self.hire(&ledger, |client| client.read_all(false));
            if ledger.has_transactions {
                self.hire(&ledger, |client| client.read_all(true));
            }
        }
        self.until("readers have all records", Self::is_deserted).await?;
        if self.has_queue {
            let kept = self.choose(|it| it.kind == Kind::Kept).context("a topic is gone")?;
            self.hire(&kept, Client::share);
            let has_all = |_: &mut Self| {
                let book = kept.book();
                book.owed(Offset::ZERO, true).all(|(_, mark)| book.shared.contains(&mark))
            };
            self.until("the share group has all records", has_all).await?;
        }
        self.until("purged topics leave the bucket", |scene| !scene.has_remains()).await
    }

    /// Returns whether a replica of a tiered topic has records on its disk.
    fn has_incremental_segments(&self) -> bool {
        let tiered = self.ledgers().into_iter().filter(|ledger| ledger.kind != Kind::BackedUp);
        let mut replicas = tiered.flat_map(|ledger| running_replicas(self.stage, &ledger));
        replicas.any(|replica| replica.offsets.local_start < replica.offsets.end)
    }

    /// Returns whether the bucket or the metadata has anything of a purged topic.
    fn has_remains(&self) -> bool {
        let world = &self.stage.world;
        let image = self.stage.world.metadata.image();
        let keys = self.audits.iter().map(|audit| audit.ledger.key());
        keys.filter(|(id, _)| image.topics().by_id(*id).is_none()).any(|key| {
            image.remote().log(key).is_some()
                || !world.bucket.objects(&RemoteSegmentName::prefix(key)).is_empty()
                || is_in_an_incremental_segment(world, key.0)
        })
    }
}

fn changes(settings: &[(&str, &str)]) -> Vec<(String, ConfigChange)> {
    let set = |(key, value): &(&str, &str)| (key.to_string(), ConfigChange::Set(value.to_string()));
    settings.iter().map(set).collect()
}
