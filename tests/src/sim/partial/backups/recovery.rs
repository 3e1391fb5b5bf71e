//! The second cluster in the bucket: a restored one, a rehearsal, or a copy of the disks.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use client::offsets::OffsetAt;
use client::platform::{Connector, Stream};
use client::producer::Producer;
use client::{Address, Cluster};
use engine::metadata::backup::BackupKind;
use engine::restore::Destination;
use futures::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use platform::Workers;
use protocol::extension::ClaimBackups;
use rand::RngExt;
use server::backups::restore::{self, Request, Source, Verification};
use storage::disk::MemDisk;
use tokio::time::{Instant, sleep};

use super::clients::{attempt, consumer, producer, send};
use super::model::{
    CONVERTERS, COPIERS, Contents, Entry, Log, ORDERS, SHORT_RETENTION, SharedModel, TABLE,
    partition,
};
use crate::sim::history::RecordId;
use crate::sim::network::HostNetwork;
use crate::sim::partial::harness::{Harness, TIMEOUT};
use crate::sim::process::{Crash, Process};
use crate::sim::shape::{Role, Shape};
use crate::sim::world::World;

/// The most changes to a disk before the power fails. A restore makes about as many.
const CHANGES_MAX: u64 = 300;

/// Returns new machines with the same bucket. None runs yet.
pub(in crate::sim::partial) fn new_machines(
    original: &World,
    nodes: usize,
    settings: &[String],
) -> Harness {
    let shape = Shape { roles: vec![Role::Both; nodes], ..Shape::clone(&original.shape) };
    Harness::on(original.elsewhere(shape), settings)
}

/// Restores the newest consistent backup that is complete, as an operator would, and returns it. A
/// running original may expire it meanwhile; the operator then begins again, up to `attempts`
/// times.
pub(super) async fn restore_all(harness: &mut Harness, attempts: usize) -> Result<Source> {
    let brokers = Vec::from_iter(harness.world.shape.brokers().into_iter().map(|id| (id, None)));
    let mut errors = Vec::new();
    for number in 0..attempts {
        let source = Box::pin(choose_backup(&harness.world)).await?;
        harness.log_event(format!("{} is restored", source.name.key()));
        let to = Destination { cluster_id: format!("restored-{number}"), brokers: brokers.clone() };
        let request =
            Request { backup: source.name.clone(), to, accepts_loss: false, downloads: false };
        let mut restores = Vec::new();
        for process in &mut harness.fleet.processes {
            let count = if number == 0 { harness.rng.random_range(0..3) } else { 0 };
            let power_cuts =
                Vec::from_iter((0..count).map(|_| harness.rng.random_range(0..CHANGES_MAX)));
            restores.push(restore_node(process, &request, power_cuts));
        }
        let results = join_all(restores).await;
        match results.into_iter().collect::<Result<()>>() {
            Ok(()) => return Ok(source),
            Err(error) => errors.push(format!("{error:#}")),
        }
        harness.world.disks.iter().for_each(MemDisk::replace);
    }
    bail!("the restore fails: {errors:?}")
}

async fn choose_backup(world: &World) -> Result<Source> {
    let store = world.bucket.store_of(MemDisk::new());
    let mut refusals = Vec::new();
    let names = restore::list(&*store).await?;
    for name in names.iter().rev().filter(|name| name.kind == BackupKind::Consistent) {
        match Box::pin(Source::open(
            &*store,
            &Workers::simulated(|| Duration::ZERO),
            name,
            Verification::Listing,
        ))
        .await
        {
            Ok(source) if source.missing.is_empty() => return Ok(source),
            Ok(source) => refusals.extend(source.missing),
            Err(error) => refusals.push(error.to_string()),
        }
    }
    bail!("no backup among {names:?} can be restored: {refusals:?}")
}

/// Restores a node. Its power fails after each of these numbers of changes, and once more when it
/// is done.
async fn restore_node(
    process: &mut Process,
    request: &Request,
    power_cuts: Vec<u64>,
) -> Result<()> {
    for changes in power_cuts {
        process.disk.cut_power_after(changes);
        drop(process.restore(request).await);
        process.die(Crash::PowerCut);
    }
    let outcome = process.restore(request).await;
    process.die(Crash::PowerCut);
    outcome.map(drop).with_context(|| format!("node {}", process.id))
}

/// Checks that the clients of a restored cluster find the contents of its backup, and nothing else.
pub(super) async fn compare(harness: &Harness, expected: &Contents) -> Result<()> {
    let mut found = Contents::default();
    // Retention soon deletes the records of that topic.
    let logs = Vec::from_iter(
        expected
            .logs
            .iter()
            .filter(|(topic_partition, _)| topic_partition.topic.as_str() != SHORT_RETENTION),
    );
    let mut consumer = consumer(harness.world.cluster(0));
    consumer.assign(logs.iter().map(|&(topic_partition, _)| topic_partition.clone()));
    for &(topic_partition, _) in &logs {
        consumer.seek_to(topic_partition, OffsetAt::Start);
        found.logs.insert(topic_partition.clone(), Log::default());
    }
    let limit = Instant::now() + TIMEOUT;
    while let Some((topic_partition, _)) = logs
        .iter()
        .find(|(topic_partition, log)| consumer.position(topic_partition) < Some(log.end))
    {
        ensure!(
            Instant::now() < limit,
            "{topic_partition} ends at {:?}",
            consumer.position(topic_partition)
        );
        for record in consumer.poll(Duration::from_millis(200)).await.context("a reader fails")? {
            let entry = Entry {
                key: record.key,
                record_id: record.value.as_deref().and_then(RecordId::of),
            };
            found.logs.entry(record.partition).or_default().records.insert(record.offset, entry);
        }
    }
    for ((topic_partition, log), found) in logs.into_iter().zip(found.logs.values()) {
        let is_equal = match topic_partition.topic.as_str() {
            TABLE => log.to_table() == found.to_table(),
            _ => log.records == found.records,
        };
        ensure!(is_equal, "{topic_partition} has {:?} in place of {log:?}", found.records);
    }
    for group in COPIERS.into_iter().chain([CONVERTERS]) {
        for (topic_partition, committed) in harness.admin().committed_offsets(group).await? {
            found
                .offsets
                .extend(committed.map(|it| ((group.to_owned(), topic_partition), it.offset)));
        }
    }
    let found = found.offsets;
    let expected = &expected.offsets;
    ensure!(found == *expected, "the groups have {found:?} in place of {expected:?}");
    Ok(())
}

/// Claims the backups of a cluster that is gone, so that the garbage collections begin again.
pub(in crate::sim::partial) async fn claim(harness: &Harness) -> Result<()> {
    let admin = harness.admin();
    let limit = Instant::now() + TIMEOUT;
    loop {
        let keys =
            harness.world.bucket.objects("backups/").into_iter().map(|(key, _)| key).collect();
        let request = ClaimBackups { keys, accepts_loss: true };
        // A late backup of the original may appear meanwhile.
        let Err(error) = Box::pin(admin.ask_any(&request, "claim")).await else { return Ok(()) };
        ensure!(Instant::now() < limit, "the backups cannot be claimed: {error}");
        sleep(Duration::from_secs(1)).await;
    }
}

/// A producer that outlives its cluster, in the middle of a transaction.
pub(super) struct Survivor {
    producer: Producer,
    route: Arc<Route>,
    first: RecordId,
}

/// The network in which the survivor finds the brokers' host names.
#[derive(Debug)]
struct Route(Mutex<HostNetwork>);

impl Connector for Route {
    fn connect(&self, to: &Address) -> BoxFuture<'static, io::Result<Stream>> {
        self.0.lock().connect(to)
    }
}

impl Survivor {
    /// Writes the first half. Returns `None` if a fault prevents that.
    pub(super) async fn begin(world: &World, model: &SharedModel) -> Option<Self> {
        let route = Arc::new(Route(Mutex::new(world.network.network_of("client"))));
        let mut options = world.options(world.shape.brokers(), 0, TIMEOUT);
        options.platform.connector = Arc::<Route>::clone(&route);
        let producer = producer(Cluster::lazily(options), Some("survivor".into()));
        attempt(producer.init_transactions()).await?;
        producer.begin_transaction().ok()?;
        let first = model.lock().next_record_id();
        send(&producer, partition(ORDERS, 0), first).await?;
        Some(Self { producer, route, first })
    }

    /// Tries to write the second half to the restored cluster, and to commit. The audit shows
    /// whether that has done harm.
    pub(super) async fn finish(self, world: &World, model: &SharedModel) -> Option<()> {
        *self.route.0.lock() = world.network.network_of("client");
        send(&self.producer, partition(ORDERS, 1), RecordId { number: 1, ..self.first }).await?;
        model.lock().sizes.insert(self.first.writer, 2);
        attempt(self.producer.commit_transaction()).await
    }
}
