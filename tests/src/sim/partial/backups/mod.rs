//! Backups and restores: each consistent backup is a state that the cluster could have had
//! (docs/decisions/tiered-storage.md).
//!
//! [Clients](clients) fill a [model], while [faults] affect three brokers and their store. The
//! [audit] reads every backup from an [archive] of the store's objects. Each run ends
//! with one of the [disasters], and with the [recovery] on new machines.

mod archive;
mod audit;
mod clients;
mod disasters;
mod faults;
mod leader_changes;
mod model;
pub(super) mod recovery;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use client::admin::NewTopic;
use parking_lot::Mutex;
use rand::RngExt;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep};

use self::audit::Audit;
use self::clients::Client;
use self::model::{
    EVENTS, INVOICES, Model, ORDERS, PARTITIONS, SCRATCH, SHORT_RETENTION, SharedModel, TABLE,
    TOPICS,
};
use super::harness::Harness;
use crate::sim::nemesis::FaultCounts;
use crate::sim::process::Crash;
use crate::sim::shape::Role::Both;
use crate::sim::world::World;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Case {
    /// All machines are lost while the store fails.
    Loss,
    /// All machines are lost after a period without faults. The store never fails.
    QuiescentLoss,
    /// The original returns after the restore.
    Return,
    /// The original stays alive, and one of its garbage collections spans the restore.
    SlowGc,
    /// The original stays alive, and the restore spans some of its garbage collections.
    SlowRestore,
    /// A restored cluster with a read-only store runs beside the original.
    Rehearsal,
    /// A copy of the disks runs beside the original.
    CopiedDisks,
}

pub(super) const CASES: [Case; 8] = {
    use Case::*;
    [Loss, SlowGc, SlowRestore, Return, CopiedDisks, Loss, Rehearsal, QuiescentLoss]
};

/// The time between two audits.
const STEP: Duration = Duration::from_millis(100);
/// The time limit for all that must happen eventually.
const EVENTUALLY: Duration = Duration::from_secs(120);

/// The interval between backups.
const INTERVAL: Duration = Duration::from_millis(800);
/// The same for [`Case::QuiescentLoss`]. As with the default, all attempts of a backup generation
/// fit into it.
const QUIESCENT_INTERVAL: Duration = Duration::from_secs(4);

const SETTINGS: &[&str] = &[
    "remote.store.url=file:///bucket",
    "remote.object.bytes=65536",
    "remote.backup.keep.ms=3000",
    "remote.gc.interval.ms=2000",
    "log.retention.check.interval.ms=700",
    "log.segment.delete.delay.ms=1000",
    "log.cleaner.backoff.ms=500",
    "broker.session.timeout.ms=4000",
    "replica.lag.time.max.ms=4000",
];

/// A run.
struct Scenario<'a> {
    /// The original cluster.
    harness: &'a mut Harness,
    /// The clusters that are audited. The original comes first, until it is lost.
    sites: Vec<Site>,
}

/// A cluster with its clients.
struct Site {
    world: World,
    model: SharedModel,
    audit: Audit,
    clients: JoinSet<()>,
    /// The number of clients so far.
    client_count: u32,
}

pub(super) async fn run(harness: &mut Harness, case: Case) -> Result<()> {
    let interval = if case == Case::QuiescentLoss { QUIESCENT_INTERVAL } else { INTERVAL };
    let mut settings = Vec::from_iter(SETTINGS.iter().map(ToString::to_string));
    settings.push(format!("remote.backup.interval.ms={}", interval.as_millis()));
    let mut original_settings = Vec::from_iter(settings.iter().map(String::as_str));
    if harness.rng.random() {
        // One coordinator then commits without the backup coordinator, even while that is slow.
        original_settings.push("offsets.topic.replication.factor=2");
    }
    harness.start(case, (&[Both; 3], 1), &original_settings).await?;
    Box::pin(create_topics(harness)).await?;

    let site = Site::new(harness.world.clone(), Model::default());
    let mut scenario = Scenario { harness, sites: Vec::new() };
    scenario.add(site);
    Box::pin(scenario.await_backups()).await?;
    if case != Case::QuiescentLoss {
        Box::pin(leader_changes::inject(&mut scenario)).await?;
    }
    for _ in 0..scenario.harness.rng.random_range(2..=4) {
        if case != Case::QuiescentLoss && scenario.harness.rng.random_ratio(1, 3) {
            faults::fail_store(&mut scenario);
        }
        Box::pin(faults::inject(&mut scenario)).await?;
        scenario.watch_up_to(2_000).await?;
    }

    if case == Case::Rehearsal {
        settings.push("remote.store.read.only=true".into());
    }
    let nodes = if case == Case::CopiedDisks || scenario.harness.rng.random() { 3 } else { 1 };
    let mut second = recovery::new_machines(&scenario.harness.world, nodes, &settings);
    let result = Box::pin(disasters::inject(&mut scenario, &mut second, case)).await;
    for site in scenario.sites {
        site.add_counts(&mut harness.fault_counts);
    }
    harness.crash_all(Crash::Killed);
    second.end().await;
    result
}

async fn create_topics(harness: &mut Harness) -> Result<()> {
    let tiered = [("remote.storage.enable", "true"), ("local.retention.ms", "1000")];
    let compacted = [
        ("cleanup.policy", "compact"),
        ("min.cleanable.dirty.ratio", "0.01"),
        ("delete.retention.ms", "100"),
    ];
    let mut topics = Vec::new();
    for name in TOPICS {
        let settings = match name {
            EVENTS => tiered.to_vec(),
            ORDERS if harness.rng.random() => tiered.to_vec(),
            SHORT_RETENTION => {
                vec![tiered[0], ("local.retention.ms", "200"), ("retention.ms", "2500")]
            }
            TABLE => compacted.to_vec(),
            SCRATCH => vec![("remote.backup.enable", "false")],
            _ => Vec::new(),
        };
        let mut new = NewTopic::new(name);
        if matches!(name, SHORT_RETENTION | TABLE) {
            new = new.config("segment.ms", "500");
        }
        new = settings.into_iter().fold(new, |new, (key, value)| new.config(key, value));
        let mut replicas = harness.world.shape.brokers();
        replicas.rotate_left(harness.rng.random_range(0..3));
        for _ in 0..if matches!(name, ORDERS | INVOICES) { PARTITIONS } else { 1 } {
            new.assignment.push(replicas.clone());
            replicas.rotate_left(1);
        }
        topics.push(new);
    }
    for (_, created) in harness.admin().create_topics(&topics, false).await? {
        created?;
    }
    Ok(())
}

impl Site {
    fn new(world: World, model: Model) -> Self {
        let model = Arc::new(Mutex::new(model));
        Self { world, model, audit: Audit::default(), clients: JoinSet::new(), client_count: 0 }
    }

    fn spawn_client<F>(&mut self, work: impl FnOnce(Client) -> F) -> AbortHandle
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.client_count += 1;
        let client = Client::new(self.world.clone(), self.client_count, Arc::clone(&self.model));
        self.clients.spawn(work(client))
    }

    fn spawn_all_clients(&mut self) {
        for (name, pause_ms) in [(EVENTS, 200), (SHORT_RETENTION, 600), (SCRATCH, 2_000)] {
            self.spawn_client(|client| client.write(name, pause_ms));
        }
        self.spawn_client(Client::update);
        self.spawn_client(Client::transact);
        self.spawn_client(Client::transact);
        self.spawn_client(Client::convert);
        self.spawn_client(Client::copy);
    }

    /// Returns the number of successful writes to each topic.
    fn writes(&self) -> BTreeMap<&'static str, u32> {
        self.model.lock().writes.clone()
    }

    fn has_written_since(&self, before: &BTreeMap<&'static str, u32>) -> bool {
        let now = self.writes();
        TOPICS.iter().all(|name| now.get(name) > before.get(name))
    }

    /// Adds the numbers of its backups to the statistics.
    fn add_counts(self, counts: &mut FaultCounts) {
        for (kind, count) in self.audit.counts {
            *counts.entry(kind).or_default() += count;
        }
    }
}

impl Scenario<'_> {
    /// Starts the clients of a cluster, and audits it from now on.
    fn add(&mut self, mut site: Site) {
        site.spawn_all_clients();
        self.sites.push(site);
    }

    /// Counts a fault for the statistics.
    fn count(&mut self, kind: &'static str) {
        self.harness.log_event(kind);
        *self.harness.fault_counts.entry(kind).or_default() += 1;
    }

    fn pause_commits(&self, is_paused: bool) {
        self.sites[0].model.lock().are_commits_paused = is_paused;
    }

    /// Ends all processes of the original. The audit must see their last image first.
    fn crash_all(&mut self, crash: Crash) -> Result<()> {
        self.audit()?;
        self.harness.crash_all(crash);
        Ok(())
    }

    fn audit(&mut self) -> Result<()> {
        for Site { world, model, audit, .. } in &mut self.sites {
            let checked = audit.check(world, &model.lock());
            checked.with_context(|| format!("cluster {}", world.bucket.user()))?;
        }
        ensure!(!self.harness.world.history.has_violation(), "the run ends early");
        Ok(())
    }

    /// Audits the clusters until a condition is met or the time is over. Returns whether it is met.
    async fn watch(&mut self, time: Duration, is_met: impl Fn(&Self) -> bool) -> Result<bool> {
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

    /// Audits the clusters for a random time of up to `max_ms`.
    async fn watch_up_to(&mut self, max_ms: u64) -> Result<()> {
        let time = Duration::from_millis(self.harness.rng.random_range(0..max_ms));
        self.watch(time, |_| false).await.map(drop)
    }

    /// Audits the clusters until something has happened that must happen.
    async fn until(&mut self, what: &str, is_met: impl Fn(&Self) -> bool) -> Result<()> {
        if self.watch(EVENTUALLY, is_met).await? {
            return Ok(());
        }
        let states =
            Vec::from_iter(self.sites.iter().map(|site| (site.writes(), &site.audit.counts)));
        bail!("timed out waiting until {what}; the writes and the backups are {states:?}")
    }

    /// Waits until each cluster has accepted records in all topics, and has then taken a consistent
    /// backup.
    async fn await_backups(&mut self) -> Result<()> {
        let before = Vec::from_iter(self.sites.iter().map(Site::writes));
        let have_written = |scenario: &Self| {
            scenario.sites.iter().zip(&before).all(|(site, before)| site.has_written_since(before))
        };
        self.until("all topics accept records", have_written).await?;
        let now = Some(Instant::now());
        let have_backups =
            |scenario: &Self| scenario.sites.iter().all(|site| site.audit.newest > now);
        self.until("a backup is consistent", have_backups).await
    }
}
