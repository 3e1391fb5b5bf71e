//! The engine: runs a plan.
//!
//! Producers and consumers are distributed over shards, each with its own threads
//! ([`writer`](self), [`reader`](self)). Once they are ready, all shards start together, and all
//! times are relative to that moment. Each shard records measurements in
//! [`Stats`](crate::measure::Stats). Four times a second, the run's `RunMonitor` collects the
//! measurements on the calling thread and reports them to its [`Observer`]. The monitor also
//! decides when a run is over:
//!
//! | a run that | is over when |
//! |---|---|
//! | writes | everything is written and acknowledged, or the duration has elapsed and all records due by then are acknowledged |
//! | reads | the given number of records has been read, or the duration has elapsed, or nothing has arrived for a while |
//! | does both | writing has ended, and either all written records have been read or nothing has arrived for a while |
//!
//! An interrupt stops any run gracefully and keeps the measurements taken so far. Work that is left
//! undone when a limit ends a run (records that were due but not sent, or that were available but
//! not read) counts as an error.

mod backlog;
mod control;
mod driver;
mod monitor;
mod phase;
mod plan;
mod producer_share;
mod reader;
mod reader_pool;
mod tracker;
mod transactions;
mod writer;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cli::{Failure, Signals};
use client::Cluster;
use protocol::ids::{TopicName, TopicPartition};
use tokio::sync::{mpsc, oneshot};

use crate::machine::LocalBrokers;
use crate::measure::{Interval, Total};
use crate::result::Row;
use crate::verify::IntegrityReport;
use control::{RunControl, StopOnDrop};
use monitor::RunMonitor;
use reader_pool::ReaderPool;

pub(crate) use driver::OMITTED;
pub use phase::Phase;
pub use plan::{Backlog, Plan, Reading, Subscription, Writing};

/// The maximum time for consumers to find their positions before anything is written.
const POSITIONS_TIMEOUT: Duration = Duration::from_secs(60);

/// An observer of a run in progress.
pub trait Observer {
    /// Called four times a second with the current interval, which is not over yet.
    fn update(&mut self, interval: &Interval, total: &Total);

    /// Called when an interval is over.
    ///
    /// # Errors
    /// If the output cannot be written.
    fn interval(&mut self, interval: &Interval) -> Result<(), Failure>;
}

/// The reason why a run ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// The plan is complete, or its duration has elapsed.
    Done,
    /// A signal ended the run in an orderly way.
    Interrupted,
    /// A second signal aborted the run. The program exits with this code.
    Aborted(u8),
}

/// The result of a run.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The reason why the run ended. The measurements up to that point are valid whatever the
    /// reason.
    pub end: End,
    /// True if the run is an open loop: records follow a fixed schedule, and latency is measured
    /// from their scheduled send times.
    pub is_open_loop: bool,
    /// The intervals after the warm-up.
    pub rows: Vec<Row>,
    /// The total of these intervals.
    pub total: Total,
    /// The total of each phase, if there are any.
    pub phases: Vec<(String, Total)>,
    /// The result of the verification, if there was one.
    pub integrity: Option<IntegrityReport>,
    /// The first missing record numbers.
    pub gaps: Vec<String>,
}

/// Runs a plan. If the future is dropped, the run's threads stop writing and reading.
///
/// # Errors
/// If the run cannot start. Later errors are counted in the result.
pub async fn run(
    plan: &Plan,
    brokers: &LocalBrokers,
    signals: &mut Signals,
    observer: &mut dyn Observer,
) -> Result<Outcome, Failure> {
    let control = Arc::new(RunControl::default());
    let _stop_on_drop = StopOnDrop(&control);
    let (readers_work, readers_done) = mpsc::channel(1);
    let (writers_work, writers_done) = mpsc::channel(1);
    let reader_pool = match &plan.reading {
        Some(reading) => read(plan, reading, &control, readers_work, signals).await?,
        None => {
            // If there are no readers, reading counts as done.
            drop(readers_work);
            ReaderPool::default()
        }
    };
    let writers = match &plan.writing {
        Some(writing) => write(plan, writing, &control, writers_work).await?,
        None => {
            drop(writers_work);
            Vec::new()
        }
    };
    let mut monitor = RunMonitor::new(plan, &control, brokers, writers, reader_pool);
    control.signal_start();
    let end = monitor.run(writers_done, readers_done, signals, observer).await?;
    Ok(monitor.outcome(end))
}

async fn write(
    plan: &Plan,
    writing: &Writing,
    control: &Arc<RunControl>,
    work: mpsc::Sender<()>,
) -> Result<Vec<writer::Running>, Failure> {
    let mut running = Vec::new();
    let mut all_ready = Vec::new();
    for shard in writer::shards(plan, writing, control) {
        let (ready, is_ready) = oneshot::channel();
        running.push(shard.start(ready, work.clone())?);
        all_ready.push(is_ready);
    }
    for is_ready in all_ready {
        is_ready.await.unwrap_or_else(|_| Err(Failure::failed("a load thread ended early")))?;
    }
    Ok(running)
}

async fn read(
    plan: &Plan,
    reading: &Reading,
    control: &Arc<RunControl>,
    work: mpsc::Sender<()>,
    signals: &mut Signals,
) -> Result<ReaderPool, Failure> {
    let partitions = partitions(plan).await?;
    let (shards, verifiers) = reader::shards(plan, reading, &partitions, control);
    let shards: Result<Vec<_>, _> =
        shards.into_iter().map(|shard| shard.start(work.clone())).collect();
    drop(work);
    let expected = reading.subscriptions.len() * partitions.values().map(Vec::len).sum::<usize>();
    let reader_pool = ReaderPool { shards: shards?, verifiers, partitions: expected };
    if plan.writing.is_some() {
        // A reader that starts at the end would miss records that are written before it has found
        // its position.
        let positions = async {
            while reader_pool.positioned() < expected {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        let found = tokio::select! {
            found = tokio::time::timeout(POSITIONS_TIMEOUT, positions) => found.is_ok(),
            _ = signals.next() => false,
        };
        if !found {
            let found = reader_pool.positioned();
            return Err(Failure::failed("the consumers were not ready in time")
                .because(format!("{found} of {expected} partitions have a reader")));
        }
    }
    Ok(reader_pool)
}

/// Returns the partitions of each topic.
async fn partitions(plan: &Plan) -> Result<BTreeMap<TopicName, Vec<TopicPartition>>, Failure> {
    let cluster = Cluster::lazily(plan.cluster.clone());
    let view = cluster.retrying(|| cluster.require(&plan.topics)).await?;
    let partitions_of_topic = |name: &TopicName| {
        let topic = view.topics.get(name)?;
        let partition = |index| TopicPartition { topic: name.clone(), partition: index };
        Some((name.clone(), topic.partitions.iter().map(|p| partition(p.index)).collect()))
    };
    Ok(plan.topics.iter().filter_map(partitions_of_topic).collect())
}
