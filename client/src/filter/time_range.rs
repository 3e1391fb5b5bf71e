//! A range of timestamps, and the part of a log that a search reads for it.

use std::collections::BTreeMap;

use futures::stream::{self, StreamExt};
use protocol::ids::{Offset, TimestampMs, TopicPartition};

use crate::boxed;
use crate::cluster::Cluster;
use crate::consumer::Peek;
use crate::offsets::{self, Isolation, OffsetAt};

const HOUR_MS: i64 = 3_600_000;
/// The times after the end of a range at which a search tries to stop. The first allows for late
/// records, and the second also for a producer that is wrong about its time zone.
const MARGINS_MS: [i64; 2] = [HOUR_MS, 24 * HOUR_MS];
/// The numbers of offsets between the batches that are sampled after a possible stop.
const SAMPLE_GAPS: [i64; 5] = [0, 10, 100, 1_000, 10_000];
/// The number of partitions that are sampled at once. Each holds one batch in memory.
const CONCURRENT_MAX: usize = 4;

/// A range of timestamps.
///
/// Timestamps need not increase with offsets. A reader misses nothing if it begins at the first
/// record from `from` on, which ListOffsets finds. But no index tells where the last record before
/// `to` is, so it either reads to the end of the log, or to [`Self::stops`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TimeRange {
    /// The first timestamp in the range.
    pub from: Option<TimestampMs>,
    /// The first timestamp after the range.
    pub to: Option<TimestampMs>,
}

impl TimeRange {
    /// The sentence for users whose search has ended at one of [`Self::stops`].
    pub const STOPPED_EARLY: &str =
        "records that were written more than an hour late may be missing";

    /// Returns whether a timestamp is in the range.
    pub fn contains(&self, time: TimestampMs) -> bool {
        self.from.is_none_or(|from| from <= time) && self.to.is_none_or(|to| time < to)
    }

    /// Returns the offsets before which a search of this range stops. It reads the partitions that
    /// have no entry to their ends. An offset may be beyond the last stable one.
    ///
    /// A search stops after the batch of the first record that is an hour past the range. So it
    /// misses a record only if that was written after one from at least an hour past the range.
    ///
    /// A producer whose clock is ahead writes such a record too early. Therefore some of the next
    /// batches are sampled, and if one begins before the end of the range, or cannot be read, the
    /// search goes on: to a record that is a day past the range, or else to the end.
    #[boxed]
    pub async fn stops(
        &self,
        cluster: &Cluster,
        partitions: &[TopicPartition],
    ) -> BTreeMap<TopicPartition, Offset> {
        let mut stops = BTreeMap::new();
        let Some(to) = self.to else { return stops };
        let mut undecided = partitions.to_vec();
        for margin in MARGINS_MS {
            let past = OffsetAt::Timestamp(TimestampMs(to.get().saturating_add(margin)));
            let wanted = undecided.drain(..).map(|partition| (partition, past)).collect();
            let listed = offsets::list(cluster, &wanted, Isolation::ReadUncommitted).await;
            let mut samples = Vec::new();
            for (partition, found) in listed.unwrap_or_default() {
                let Some(first) = found.ok().and_then(|found| found.offset) else { continue };
                samples.push(async move {
                    let stop = confirmed_stop(cluster, &partition, first, to).await;
                    (partition, stop)
                });
            }
            let mut sampled = stream::iter(samples).buffer_unordered(CONCURRENT_MAX);
            while let Some((partition, stop)) = sampled.next().await {
                if let Some(stop) = stop {
                    stops.insert(partition, stop);
                } else {
                    undecided.push(partition);
                }
            }
            if undecided.is_empty() {
                break;
            }
        }
        stops
    }
}

/// Returns the offset after the batch that contains `first`, unless a sample of the later batches
/// shows that the log has not yet passed the time `to`.
async fn confirmed_stop(
    cluster: &Cluster,
    partition: &TopicPartition,
    first: Offset,
    to: TimestampMs,
) -> Option<Offset> {
    let header_at =
        |at: Offset| cluster.retrying(move || Peek::batch_header(cluster, partition, at));
    let stop = header_at(first).await.ok()??.last_offset().next();
    let mut next = stop;
    for gap in SAMPLE_GAPS {
        let at = Offset(next.get().saturating_add(gap));
        let Some(header) = header_at(at).await.ok()? else { break };
        // Compaction may have replaced the first timestamp with a later time.
        if header.base_timestamp.min(header.max_timestamp) < to {
            return None;
        }
        next = header.last_offset().next();
    }
    Some(stop)
}
