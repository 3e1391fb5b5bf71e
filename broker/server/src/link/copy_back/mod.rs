//! Copying back: the leaders of switched partitions produce their batches to the source, so that a link can switch back.
//!
//! The source must append each batch at the offset that it has here. The end of the source's log is the only record of progress, so a new
//! leader continues where the old one stopped. If a partition cannot keep its offsets, its topic stops for good, and the others continue.

mod locate;
mod window;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use client::offsets::{ReadEpoch, epoch_ends};
use client::{Cluster, Error};
use engine::machine::Producer;
use futures::future::join_all;
use protocol::Isolation;
use protocol::batch::{RecordBatch, batches};
use protocol::ids::{LeaderEpoch, NodeId, Offset};
use storage::log::ReadLimits;
use tokio::time::{Instant, sleep, timeout};

use self::locate::locate;
use super::sources::LinkSource;
use super::stop_topic;
use crate::Broker;
use crate::logs::hosted::HostedPartition;
use crate::logs::hosted::Key;
use crate::logs::reads;
use crate::scheduling::Tenant;
use crate::telemetry::choices::LinkTask;

/// The tenant that pays for the links' reads from the object store.
const REMOTE_READER: &str = "(links)";

/// The delay before the next round, if no partition had a batch to copy.
const IDLE_DELAY: Duration = Duration::from_millis(50);
/// The delay before the end of the source's log is looked up. It lets the source finish the appends of a previous attempt or leader.
const BACKOFF: Duration = Duration::from_secs(1);
/// The interval at which the source is asked for its ends, which reveals producers that write to it.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// The number of partitions whose ends are looked up concurrently.
const LOCATING_MAX: usize = 32;

/// The end of a partition's log at the source, as one of its leaders has it.
#[derive(Clone, Copy)]
struct Position {
    end: Offset,
    leader: NodeId,
    epoch: LeaderEpoch,
    /// The leader epoch here. In a later one, another broker may have copied more.
    own_epoch: LeaderEpoch,
    /// The idempotent producer of the last batch that the source has accepted, and the time of that.
    producer: Option<(Producer, Instant)>,
}

/// The state of a partition that is copied back.
enum Cursor {
    /// The source's log is a prefix of the one here.
    At(Position),
    /// The position is looked up at this time. The text says why the last attempt failed.
    Unknown(Instant, Option<String>),
}

enum Failure {
    /// The attempt can be repeated.
    Temporary(String),
    /// The source can no longer get the same records at the same offsets.
    Permanent(String),
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self::Temporary(error.to_string())
    }
}

/// Copies back the partitions of one link.
struct Copier {
    broker: Arc<Broker>,
    source: Arc<LinkSource>,
    /// The source, with separate connections for produce requests, which wait for its replicas.
    cluster: Cluster,
    cursors: BTreeMap<Key, Cursor>,
    checked_at: Instant,
}

/// Runs until it is dropped.
pub(super) async fn run(broker: &Arc<Broker>) {
    let (mut copiers, mut images) = (Vec::<Copier>::new(), broker.controller.subscribe());
    loop {
        let image = Arc::clone(&images.borrow_and_update());
        let sources: Vec<_> =
            image.links().iter().filter_map(|it| broker.link_source(&it.spec.name).ok()).collect();
        copiers.retain(|copier| sources.iter().any(|source| Arc::ptr_eq(source, &copier.source)));
        for source in sources {
            if !copiers.iter().any(|copier| Arc::ptr_eq(&source, &copier.source)) {
                copiers.push(Copier::new(Arc::clone(broker), source));
            }
        }
        let mut delay = BACKOFF;
        for copier in &mut copiers {
            delay = delay.min(Box::pin(copier.round()).await);
        }
        if !delay.is_zero() && matches!(timeout(delay, images.changed()).await, Ok(Err(_))) {
            sleep(delay).await;
        }
    }
}

impl Copier {
    fn new(broker: Arc<Broker>, source: Arc<LinkSource>) -> Self {
        let cluster = source.cluster.with_own_lanes();
        Self { broker, source, cluster, cursors: BTreeMap::new(), checked_at: Instant::now() }
    }

    /// Copies some batches of each partition that has any. Returns the delay before the next round.
    async fn round(&mut self) -> Duration {
        let led = self.led_partitions();
        let keys: BTreeSet<Key> = led.iter().map(|(hosted, _)| hosted.key()).collect();
        self.cursors.retain(|key, _| keys.contains(key));
        self.source.copied_back.lock().retain(|key, _| keys.contains(key));
        if Instant::now() >= self.checked_at + CHECK_INTERVAL {
            Box::pin(self.check_ends(&led)).await;
        }
        let (mut unknown, mut by_leader) = (Vec::new(), BTreeMap::<NodeId, Vec<_>>::new());
        let (now, mut problems) = (Instant::now(), Vec::new());
        for (hosted, durable) in &led {
            match self.cursors.entry(hosted.key()).or_insert(Cursor::Unknown(now + BACKOFF, None)) {
                Cursor::At(at) if at.end < *durable => {
                    by_leader.entry(at.leader).or_default().push((hosted, *at, *durable));
                }
                Cursor::At(_) => {}
                Cursor::Unknown(due, why) => {
                    problems.extend(why.clone());
                    unknown.extend((*due <= now).then_some(hosted));
                }
            }
        }
        self.source.set_problems("copying back", problems);
        // Partitions that are being copied do not wait for all the others to be located.
        unknown.truncate(LOCATING_MAX);
        let copier = &*self;
        let locating: Vec<_> = unknown.iter().map(|hosted| locate(copier, hosted)).collect();
        let copying: Vec<_> =
            by_leader.iter().map(|(leader, due)| window::copy(copier, *leader, due)).collect();
        let (located, copied) = tokio::join!(join_all(locating), join_all(copying));
        let results = unknown.iter().copied().zip(located).chain(copied.into_iter().flatten());
        for (hosted, result) in Vec::from_iter(results) {
            Box::pin(self.note(hosted, result)).await;
        }
        match (led.is_empty(), unknown.is_empty() && by_leader.is_empty()) {
            (true, _) => BACKOFF,
            (false, true) => IDLE_DELAY,
            (false, false) => Duration::ZERO,
        }
    }

    async fn note(&mut self, hosted: &HostedPartition, result: Result<Position, Failure>) {
        self.source.metrics.errors.of(LinkTask::CopyBack).add(u64::from(result.is_err()));
        match result {
            Ok(position) => {
                self.source.copied_back.lock().insert(hosted.key(), position.end);
                self.cursors.insert(hosted.key(), Cursor::At(position));
            }
            Err(Failure::Temporary(why)) => {
                let why = Some(format!("cannot copy {} back: {why}", hosted.id));
                self.cursors.insert(hosted.key(), Cursor::Unknown(Instant::now() + BACKOFF, why));
            }
            Err(Failure::Permanent(why)) => {
                // If the controller does not store the reason, the next attempt finds it again.
                let at = self
                    .cursors
                    .insert(hosted.key(), Cursor::Unknown(Instant::now() + BACKOFF, None));
                let epoch = match at {
                    Some(Cursor::At(at)) => Some(at.own_epoch),
                    _ => self.own_epoch(hosted).ok(),
                };
                if let Some(epoch) = epoch {
                    let (index, why) = (
                        hosted.id.partition,
                        format!("in partition {}, {why}", hosted.id.partition),
                    );
                    stop_topic(
                        &self.broker,
                        &self.source,
                        (hosted.topic_id, Some((index, epoch))),
                        &why,
                    )
                    .await;
                }
            }
        }
    }

    /// Forgets the positions that the source no longer confirms.
    async fn check_ends(&mut self, led: &[(Arc<HostedPartition>, Offset)]) {
        let (mut questions, mut expected) = (BTreeMap::new(), BTreeMap::new());
        for (hosted, _) in led {
            if let Some(Cursor::At(at)) = self.cursors.get(&hosted.key()) {
                questions.insert(hosted.id.clone(), ReadEpoch { read: at.epoch, leader: at.epoch });
                expected.insert(hosted.id.clone(), (hosted.key(), at.end));
            }
        }
        let answers = epoch_ends(&self.cluster, &questions).await;
        for (of, answer) in answers {
            let Some((key, end)) = expected.remove(&of) else { continue };
            match answer {
                Ok(Some(found)) if found.end == end => {}
                Ok(None) | Err(Error::Unsupported { .. }) => {}
                _ => drop(self.cursors.insert(key, Cursor::Unknown(Instant::now(), None))),
            }
        }
        self.checked_at = Instant::now();
    }

    /// Returns the switched partitions that this broker leads, each with the offset up to which a power failure loses nothing here.
    /// The source must not get records beyond it.
    fn led_partitions(&self) -> Vec<(Arc<HostedPartition>, Offset)> {
        let (image, registry) = (self.broker.image(), self.broker.partitions.registry.topics());
        let linked = image.links().topics_of(&self.source.spec.name);
        let switched =
            linked.filter(|(_, linked)| !linked.state.is_copy() && linked.stopped.is_none());
        let topics = switched.filter_map(|(id, _)| registry.by_id(id));
        let hosted = topics.flat_map(|topic| topic.partitions.iter().flatten());
        let led = hosted.filter_map(|hosted| {
            let partition =
                self.broker.partitions.observe(hosted).filter(|it| it.leader().is_ok())?;
            let durable = partition.offsets().acknowledged(partition.log().config().write_caching);
            Some((Arc::clone(hosted), durable))
        });
        led.collect()
    }

    /// Returns this broker's leader epoch in a partition. Fails if another broker may be leading it, and copying the same batches.
    fn own_epoch(&self, hosted: &HostedPartition) -> Result<LeaderEpoch, Failure> {
        if self.broker.peers.may_be_fenced() {
            return Err(temporary("this broker cannot reach a controller"));
        }
        Ok(hosted.lock().map_err(temporary)?.leader().map_err(temporary)?.epoch())
    }

    async fn read(
        &self,
        hosted: &Arc<HostedPartition>,
        from: Offset,
        limits: ReadLimits,
    ) -> Result<Vec<RecordBatch>, Failure> {
        read_batches(&self.broker, hosted, from, limits).await.map_err(Failure::Temporary)
    }
}

/// Reads batches, beginning with the one that contains an offset or else the next. Returns none if the offset is outside the log.
pub(super) async fn read_batches(
    broker: &Arc<Broker>,
    hosted: &Arc<HostedPartition>,
    from: Offset,
    limits: ReadLimits,
) -> Result<Vec<RecordBatch>, String> {
    let plan = {
        let partition = hosted.lock().map_err(|code| code.to_string())?;
        let offsets = partition.offsets();
        let is_remote = (offsets.start..offsets.local_start).contains(&from);
        (!is_remote).then(|| partition.log().read(from, limits))
    };
    let Some(plan) = plan else { return Box::pin(read_remote(broker, hosted, from, limits)).await };
    let Ok(plan) = plan else { return Ok(Vec::new()) };
    let chunks = match plan.try_resident() {
        Some(chunks) => chunks,
        None => {
            let loaded = broker.blocking(move |_| plan.load()).await;
            loaded.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?
        }
    };
    let read = chunks.into_iter().flat_map(batches);
    read.map(|batch| batch.map_err(|error| error.to_string())).collect()
}

/// Reads batches that only the object store has.
async fn read_remote(
    broker: &Broker,
    hosted: &Arc<HostedPartition>,
    from: Offset,
    limits: ReadLimits,
) -> Result<Vec<RecordBatch>, String> {
    let (tenant, isolation) = (Tenant::Principal(REMOTE_READER.into()), Isolation::ReadUncommitted);
    let read =
        reads::read(&broker.partitions, &tenant, (hosted, from), limits.max_bytes, isolation);
    let chunk =
        read.await.map_err(|code| format!("cannot read offset {from} from the store: {code}"))?;
    let mut read = chunk.batches;
    read.retain(|batch| batch.header().next_offset() <= limits.up_to);
    Ok(read)
}

#[expect(clippy::needless_pass_by_value, reason = "passed to map_err")]
fn temporary(error: impl ToString) -> Failure {
    Failure::Temporary(error.to_string())
}
