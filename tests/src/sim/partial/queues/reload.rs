//! The cost of a load: one job is due tomorrow, and megabytes of finished ones follow it.

use std::time::Duration;

use anyhow::{Result, ensure};
use bytes::Bytes;
use client::producer::Compression;
use rand::RngExt;
use storage::disk::MemDisk;
use tokio::time::sleep;

use super::Queue;
use super::jobs::{self, Job};
use super::operator::{self, Move};
use crate::sim::partial::harness::Harness;

/// The time for which the workers stay away. The leader forgets the share-partitions meanwhile.
pub(super) const ABSENCE: Duration = Duration::from_secs(5);

/// The number of finished jobs, and the size of each. No two fit into one batch.
///
/// A read that begins in the last 64 batches of a log finds the high watermark by a walk over their
/// headers, at 16 KiB for each. More jobs than that keep this bounded cost out of the measurement.
const FINISHED: (usize, usize) = (80, 40 << 10);
/// The most that all brokers may read for each unfinished job.
const READ_BYTES_MAX: u64 = 512 << 10;

/// Makes a leader load the first partition again, and checks the third rule.
pub(super) async fn check(harness: &mut Harness, queue: &Queue) -> Result<()> {
    let topic_partition = &queue.plan.partitions()[0];
    let producer = jobs::producer(queue, Compression::None)?;
    let finished = Job::always_accepted(topic_partition, vec![0; FINISHED.1].into());
    jobs::write(queue, &producer, vec![finished; FINISHED.0]).await?;
    queue.drain().await?;

    let bytes_read = || queue.world.disks.iter().map(MemDisk::bytes_read).sum::<u64>();
    let before = bytes_read();
    if queue.plan.brokers > 1 && harness.rng.random() {
        queue.model().count("load by a new leader");
        let only = std::slice::from_ref(topic_partition);
        Box::pin(operator::carry_out(harness, queue, Move::Election, only)).await?;
    } else {
        queue.model().count("load for new workers");
        queue.restart.notify_waiters();
        sleep(ABSENCE).await;
    }
    jobs::write(queue, &producer, vec![Job::always_accepted(topic_partition, Bytes::new())])
        .await?;
    queue.drain().await?;
    let read = bytes_read() - before;
    ensure!(read <= 2 * READ_BYTES_MAX, "loading two unfinished jobs reads {read} bytes");
    Ok(())
}
