//! Drains a topic with the members of a share group, which accept every record.

use std::sync::Arc;
use std::time::{Duration, Instant};

use client::share::{AcknowledgeType, ShareConsumer, ShareOptions};
use client::{Cluster, Error};
use parking_lot::Mutex;
use protocol::ids::TopicName;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::clock;

const POLL: Duration = Duration::from_millis(100);

/// The members of a run.
#[derive(Clone, Debug)]
pub(crate) struct Workers {
    pub(crate) topic: TopicName,
    pub(crate) options: ShareOptions,
    pub(crate) members: usize,
    /// The time that a member works on each record.
    pub(crate) work: Duration,
    /// The number of records after which they stop.
    pub(crate) wanted: u64,
}

/// The records that members have processed.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Count {
    pub(crate) records: u64,
    pub(crate) bytes: u64,
    /// The records that had been delivered before.
    pub(crate) repeated: u64,
    /// The records whose acknowledgement has failed.
    pub(crate) unconfirmed: u64,
}

/// The state of a run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Progress {
    pub(crate) total: Count,
    /// The number of records that each member has processed.
    pub(crate) by_member: Vec<u64>,
    /// The times at which the first records arrived, and at which the last ones were processed.
    pub(crate) span: Option<(Instant, Instant)>,
    is_stopped: bool,
}

/// A run in progress.
#[derive(Debug)]
pub(crate) struct Drain {
    pub(crate) began: Instant,
    progress: Arc<Mutex<Progress>>,
    members: JoinSet<Result<(), Error>>,
}

impl Drain {
    pub(crate) fn start(cluster: &Cluster, workers: &Workers) -> Self {
        let progress = Arc::new(Mutex::new(Progress {
            by_member: vec![0; workers.members],
            ..Progress::default()
        }));
        let member = |index| {
            let consumer =
                ShareConsumer::new(cluster, workers.options.clone(), vec![workers.topic.clone()]);
            work(consumer, index, workers.clone(), Arc::clone(&progress))
        };
        Self { began: clock::now(), members: (0..workers.members).map(member).collect(), progress }
    }

    /// Waits for a moment, and returns the progress. Returns `None` once the members have ended, or
    /// have had no records for `idle_timeout`.
    pub(crate) async fn watch(
        &mut self,
        idle_timeout: Duration,
    ) -> Result<Option<Progress>, Error> {
        sleep(POLL / 10).await;
        let has_ended = self
            .members
            .try_join_next()
            .map(|ended| ended.expect("a member does not panic"))
            .transpose()?
            .is_some();
        let progress = self.progress.lock().clone();
        Ok((!has_ended
            && progress.span.map_or(self.began, |(_, last)| last).elapsed() <= idle_timeout)
            .then_some(progress))
    }

    /// Makes the members leave the group, and returns the final progress.
    pub(crate) async fn finish(self) -> Result<Progress, Error> {
        self.progress.lock().is_stopped = true;
        self.members.join_all().await.into_iter().collect::<Result<(), _>>()?;
        Ok(self.progress.lock().clone())
    }
}

async fn work(
    mut consumer: ShareConsumer,
    index: usize,
    workers: Workers,
    progress: Arc<Mutex<Progress>>,
) -> Result<(), Error> {
    let failures = Arc::clone(&progress);
    consumer.listen(move |outcome| {
        let failed = outcome.acknowledge_types.iter().filter(|_| outcome.result.is_err());
        failures.lock().total.unconfirmed +=
            failed.map(|(offsets, _)| offsets.end.abs_diff(offsets.start)).sum::<u64>();
    });
    let should_continue =
        |progress: &Progress| !progress.is_stopped && progress.total.records < workers.wanted;
    while should_continue(&progress.lock()) {
        let deliveries = consumer.poll(POLL).await?;
        if deliveries.is_empty() {
            continue;
        }
        let arrived = clock::now();
        let mut new = Count { records: deliveries.len() as u64, ..Count::default() };
        if !workers.work.is_zero() {
            sleep(workers.work * deliveries.len() as u32).await;
        }
        for delivery in &deliveries {
            new.bytes += [&delivery.record.key, &delivery.record.value]
                .into_iter()
                .flatten()
                .map(|bytes| bytes.len() as u64)
                .sum::<u64>();
            new.repeated += u64::from(delivery.count > 1);
            consumer.acknowledge(delivery, AcknowledgeType::Accept);
        }
        let Progress { total, by_member, span, .. } = &mut *progress.lock();
        *span = Some((span.map_or(arrived, |(first, _)| first), clock::now()));
        total.records += new.records;
        total.bytes += new.bytes;
        total.repeated += new.repeated;
        by_member[index] += new.records;
    }
    // If this fails, the listener has already counted the unconfirmed records.
    drop(consumer.close().await);
    Ok(())
}
