//! A shipper: writes numbered lines to one partition with `acks=1` and without idempotence, as
//! Filebeat does. A line that fails ends the run, because the shipper would drop it.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use client::admin::NewTopic;
use client::offsets::Isolation;
use client::producer::{Acks, Producer, ProducerOptions, Record};
use protocol::ids::{NodeId, TopicPartition};
use tokio::sync::oneshot;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, sleep};

use super::harness::Harness;
use crate::sim::workload;

/// The size of a line. It needs more than one packet.
pub(super) const LINE_BYTES: usize = 2_000;

/// A running shipper.
pub(super) struct Shipper {
    pub(super) partition: TopicPartition,
    /// `None` once it takes no new lines.
    stop: Option<oneshot::Sender<()>>,
    task: JoinHandle<Result<Vec<Instant>>>,
}

/// The lines of a shipper that has stopped, in the order of their numbers.
pub(super) struct Shipment {
    partition: TopicPartition,
    lines: Vec<Line>,
}

struct Line {
    acknowledged_at: Instant,
    /// The number of times that the log has it.
    copies: usize,
}

/// The `min.acks` of a shipper's topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MinAcks {
    One,
    /// The topic sets it only if the cluster does not have the defaults.
    All,
}

impl Shipper {
    /// Creates a topic with one partition on these replicas, and starts to write a line after each
    /// `interval`.
    pub(super) async fn start(
        harness: &Harness,
        min_acks: MinAcks,
        replicas: &[NodeId],
        interval: Duration,
    ) -> Result<Self> {
        let first = replicas[0];
        let new = match min_acks {
            MinAcks::One => NewTopic::new(format!("quick{first}")).config("min.acks", "1"),
            MinAcks::All if harness.world.shape.has_defaults() => {
                NewTopic::new(format!("safe{first}"))
            }
            MinAcks::All => NewTopic::new(format!("safe{first}")).config("min.acks", "all"),
        };
        let partition = harness.create(new, replicas).await?;
        let options =
            ProducerOptions { acks: Acks::Leader, idempotent: false, ..ProducerOptions::default() };
        let producer = harness.producer(options)?;
        let (stop, stopped) = oneshot::channel();
        let task = tokio::spawn(ship(producer, partition.clone(), interval, stopped));
        Ok(Self { partition, stop: Some(stop), task })
    }

    /// Takes no new lines, but keeps retrying the others.
    pub(super) fn stop(&mut self) {
        self.stop = None;
    }

    /// Stops, and waits until all lines are acknowledged. Then looks for them in the log.
    pub(super) async fn finish(self, harness: &Harness) -> Result<Shipment> {
        let Self { partition, stop, task } = self;
        drop(stop);
        let times = task.await?.with_context(|| format!("a line for {partition} has failed"))?;
        // Lines with `acks=1` are not visible until the followers have them.
        harness.until(&partition, "a full ISR", |now| now.isr.len() == now.replicas.len()).await?;
        sleep(Duration::from_secs(2)).await;
        let wanted = vec![partition.clone()];
        let logs =
            workload::read(&harness.world, &harness.admin(), wanted, Isolation::ReadUncommitted)
                .await
                .context("the log cannot be read")?;
        let mut copies = BTreeMap::new();
        for record in &logs[&partition] {
            let value = record.value.as_deref().context("a line has a value")?;
            let number: usize = std::str::from_utf8(value)?.trim().parse()?;
            *copies.entry(number).or_default() += 1;
        }
        let mut lines = Vec::new();
        for (number, acknowledged_at) in times.into_iter().enumerate() {
            lines.push(Line { acknowledged_at, copies: copies.remove(&number).unwrap_or(0) });
        }
        Ok(Shipment { partition, lines })
    }
}

/// Returns the time at which each line was acknowledged.
async fn ship(
    producer: Producer,
    partition: TopicPartition,
    interval: Duration,
    mut stopped: oneshot::Receiver<()>,
) -> Result<Vec<Instant>> {
    let mut deliveries = JoinSet::new();
    for number in 0_usize.. {
        let record = Record::new(partition.topic.clone(), format!("{number:LINE_BYTES$}"));
        let delivery = producer.send(record.partition(partition.partition)).await?;
        deliveries.spawn(async move { delivery.await.map(|_| (number, Instant::now())) });
        tokio::select! {
            biased;
            _ = &mut stopped => break,
            () = sleep(interval) => {}
        }
    }
    let times: Result<BTreeMap<_, _>, _> = deliveries.join_all().await.into_iter().collect();
    Ok(times?.into_values().collect())
}

impl Shipment {
    /// Checks that the log has every line that was acknowledged from this time on.
    pub(super) fn check_kept(&self, since: Option<Instant>) -> Result<()> {
        for (number, line) in self.lines.iter().enumerate() {
            if line.copies == 0 && Some(line.acknowledged_at) >= since {
                let age = line.acknowledged_at.elapsed();
                bail!("{} has lost line {number}, acknowledged {age:.1?} ago", self.partition);
            }
        }
        Ok(())
    }

    /// Checks that the log has every line exactly once.
    pub(super) fn check_exact(&self) -> Result<()> {
        self.check_kept(None)?;
        let duplicated = self.lines.iter().position(|line| line.copies > 1);
        ensure!(duplicated.is_none(), "{} has line {duplicated:?} twice", self.partition);
        Ok(())
    }

    /// Checks the longest time between two acknowledgements.
    pub(super) fn check_pauses(&self, limit: Duration) -> Result<()> {
        let mut times = Vec::from_iter(self.lines.iter().map(|line| line.acknowledged_at));
        times.sort_unstable();
        for pair in times.windows(2) {
            let pause = pair[1] - pair[0];
            ensure!(pause <= limit, "{} has acknowledged nothing for {pause:.1?}", self.partition);
        }
        Ok(())
    }
}
