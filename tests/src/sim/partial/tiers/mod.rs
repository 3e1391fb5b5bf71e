//! Tiers: topics whose old records are in an object store lose none, whatever fails
//! (docs/decisions/tiered-storage.md).
//!
//! [Clients](clients) fill a [model] for each topic, while [faults] affect the nodes and the
//! store, and the topics' [owner] changes them. An [audit] compares each model with the metadata,
//! the bucket and the replicas, ten times a second.

mod audit;
mod clients;
mod faults;
mod model;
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
use self::clients::{Client, SHARE_GROUP};
use self::model::{Kind, Model};
use super::harness::Harness;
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
struct Scenario<'a> {
    harness: &'a mut Harness,
    audits: Vec<Audit>,
    /// True if a share group reads the topic that keeps all records.
    has_queue: bool,
    clients: JoinSet<()>,
    /// The number of clients so far.
    client_count: u32,
    is_stopping: Arc<AtomicBool>,
}

pub(super) async fn run(harness: &mut Harness, case: usize) -> Result<()> {
    let has_long_outage = case == CASES - 1;
    let roles: &[_] = if has_long_outage || case.is_multiple_of(3) { &[Both] } else { &[Both; 3] };
    let mut kinds =
        [Kind::Trimmed, Kind::Capped, Kind::ShortRetention, Kind::Toggled, Kind::BackedUp];
    kinds.shuffle(&mut harness.rng);
    let kinds = [Kind::Kept, kinds[0], kinds[1]];
    harness.start(kinds, (roles, 1), SETTINGS).await?;
    let mut scenario = Box::pin(Scenario::open(harness, &kinds)).await?;
    scenario.spawn_all_clients();
    scenario.watch_up_to(5_000).await?;
    for _ in 0..scenario.harness.rng.random_range(3..=5) {
        Box::pin(faults::inject(&mut scenario)).await?;
        scenario.watch_up_to(2_000).await?;
        Box::pin(owner::act(&mut scenario)).await?;
    }
    if has_long_outage {
        Box::pin(faults::long_outage(&mut scenario)).await?;
    }
    Box::pin(scenario.finish()).await?;
    harness.fault_counts.extend(harness.world.bucket.requests());
    Ok(())
}

impl<'a> Scenario<'a> {
    async fn open(harness: &'a mut Harness, kinds: &[Kind]) -> Result<Self> {
        let mut audits = Vec::new();
        for kind in kinds {
            audits.push(Audit::new(owner::create(harness, *kind).await?));
        }
        let has_queue = harness.rng.random_ratio(1, 3);
        if has_queue {
            // Lost responses count as deliveries, but no record should reach the limit.
            let settings =
                [("share.auto.offset.reset", "earliest"), ("share.delivery.count.limit", "25")];
            let group = Resource::Group(SHARE_GROUP.into());
            harness.admin().alter_configs(&group, &changes(&settings), false).await?;
        }
        let clients = JoinSet::new();
        let is_stopping = Arc::default();
        Ok(Self { harness, audits, has_queue, clients, client_count: 0, is_stopping })
    }

    /// Returns the models of the topics that exist.
    fn models(&self) -> Vec<Model> {
        let image = self.harness.world.metadata.image();
        let all = self.audits.iter().map(|audit| &audit.model);
        all.filter(|model| image.topics().by_id(model.id).is_some()).cloned().collect()
    }

    /// Draws one of the existing topics that suit a purpose.
    fn choose(&mut self, is_suitable: impl Fn(&Model) -> bool) -> Option<Model> {
        let suitable = Vec::from_iter(self.models().into_iter().filter(is_suitable));
        suitable.choose(&mut self.harness.rng).cloned()
    }

    /// Counts a fault or a change for the statistics.
    fn count(&mut self, kind: &'static str) {
        self.harness.log_event(kind);
        *self.harness.fault_counts.entry(kind).or_default() += 1;
    }

    fn spawn_client<F>(&mut self, model: &Model, work: impl FnOnce(Client) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.client_count += 1;
        let world = self.harness.world.clone();
        let is_stopping = Arc::clone(&self.is_stopping);
        self.clients.spawn(work(Client::new(world, self.client_count, model.clone(), is_stopping)));
    }

    fn spawn_all_clients(&mut self) {
        for model in self.models() {
            self.spawn_client(&model, Client::write);
            self.spawn_client(&model, Client::reread);
            if model.has_transactions {
                self.spawn_client(&model, Client::transact);
            }
            if self.has_queue && model.kind == Kind::Kept {
                self.spawn_client(&model, Client::consume_in_share_group);
            }
        }
    }

    /// Tells all clients to stop, and waits for them.
    async fn stop_clients(&mut self) -> Result<()> {
        std::mem::take(&mut self.is_stopping).store(true, Ordering::Relaxed);
        self.until("the clients stop", Self::have_clients_stopped).await
    }

    fn have_clients_stopped(&mut self) -> bool {
        while self.clients.try_join_next().is_some() {}
        self.clients.is_empty()
    }

    fn audit(&mut self) -> Result<()> {
        for audit in &mut self.audits {
            audit.check(self.harness).with_context(|| audit.model.topic_partition.to_string())?;
        }
        ensure!(!self.harness.world.history.has_violation(), "the run ends early");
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

    /// Audits the topics for a random time of up to `max_ms`.
    async fn watch_up_to(&mut self, max_ms: u64) -> Result<()> {
        let time = Duration::from_millis(self.harness.rng.random_range(0..max_ms));
        self.watch(time, |_| false).await.map(drop)
    }

    /// Audits the topics until something has happened that must happen.
    async fn until(&mut self, what: &str, is_met: impl Fn(&mut Self) -> bool) -> Result<()> {
        if self.watch(EVENTUALLY, is_met).await? {
            return Ok(());
        }
        bail!("timed out waiting until {what}: {}", self.describe_replicas())
    }

    fn describe_replicas(&self) -> String {
        let describe = |it: &Model| {
            format!("{}: {:?}", it.topic_partition, running_replicas(self.harness, it))
        };
        Vec::from_iter(self.models().iter().map(describe)).join(", ")
    }

    /// Waits until each topic has acknowledged some more records.
    async fn await_writes(&mut self, what: &str) -> Result<()> {
        let stalled = self.find_stalled_topics().await?;
        ensure!(stalled.is_empty(), "timed out waiting until {what}: {}", self.describe_replicas());
        Ok(())
    }

    /// Like [`Self::await_writes`], but returns the topics that are still stalled at the time limit.
    async fn find_stalled_topics(&mut self) -> Result<Vec<Model>> {
        let models = self.models();
        let before = Vec::from_iter(models.iter().map(|model| model.facts().acks));
        let stalled = || {
            let mut stalled = Vec::new();
            for (model, acks_before) in models.iter().zip(&before) {
                if model.facts().acks <= acks_before + 3 {
                    stalled.push(model.clone());
                }
            }
            stalled
        };
        self.watch(EVENTUALLY, |_| stalled().is_empty()).await?;
        Ok(stalled())
    }

    /// Heals the store, and checks all that must hold at the end.
    async fn finish(mut self) -> Result<()> {
        self.harness.world.bucket.heal();
        Box::pin(owner::prepare_final_checks(&mut self)).await?;
        self.await_writes("all topics accept records").await?;
        self.stop_clients().await?;
        self.until("the local records are gone", |scenario| !scenario.has_local_records()).await?;
        for model in self.models() {
            self.spawn_client(&model, |client| client.read_all(false));
            if model.has_transactions {
                self.spawn_client(&model, |client| client.read_all(true));
            }
        }
        self.until("readers have all records", Self::have_clients_stopped).await?;
        if self.has_queue {
            let kept = self.choose(|it| it.kind == Kind::Kept).context("a topic is gone")?;
            self.spawn_client(&kept, Client::consume_in_share_group);
            let has_all = |_: &mut Self| {
                let facts = kept.facts();
                facts
                    .expected_records(Offset::ZERO, true)
                    .all(|(_, record_id)| facts.shared.contains(&record_id))
            };
            self.until("the share group has all records", has_all).await?;
        }
        self.until("purged topics are deleted from the bucket", |scenario| {
            !scenario.has_purged_data()
        })
        .await
    }

    /// Returns whether a replica of a tiered topic has records on its disk.
    fn has_local_records(&self) -> bool {
        let tiered = self.models().into_iter().filter(|model| model.kind != Kind::BackedUp);
        let mut replicas = tiered.flat_map(|model| running_replicas(self.harness, &model));
        replicas.any(|replica| replica.offsets.local_start < replica.offsets.end)
    }

    /// Returns whether the bucket or the metadata has anything of a purged topic.
    fn has_purged_data(&self) -> bool {
        let world = &self.harness.world;
        let image = self.harness.world.metadata.image();
        let keys = self.audits.iter().map(|audit| audit.model.key());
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
