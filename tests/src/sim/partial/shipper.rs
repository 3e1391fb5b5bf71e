//! A shipper: writes numbered lines to one partition without idempotence, as Filebeat does.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use client::offsets::Isolation;
use client::producer::{Acks, Producer, ProducerOptions, Record};
use protocol::ids::TopicPartition;
use tokio::sync::oneshot;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, sleep};

use super::harness::Harness;
use crate::sim::workload;

/// The size of a line. It needs more than one packet.
pub(super) const LINE_BYTES: usize = 2_000;

/// A running shipper.
pub(super) struct Shipper {
    partition: TopicPartition,
    stop: oneshot::Sender<()>,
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

impl Shipper {
    /// Starts to write a line after each `interval`.
    pub(super) fn start(
        harness: &Harness,
        partition: &TopicPartition,
        acks: Acks,
        interval: Duration,
    ) -> Result<Self> {
        let options = ProducerOptions { acks, idempotent: false, ..ProducerOptions::default() };
        let producer = harness.producer(options)?;
        let (stop, stopped) = oneshot::channel();
        let task = tokio::spawn(ship(producer, partition.clone(), interval, stopped));
        Ok(Self { partition: partition.clone(), stop, task })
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
