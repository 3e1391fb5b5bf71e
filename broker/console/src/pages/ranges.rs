//! The offsets that a query searches, and their form in a URL.

use std::collections::BTreeMap;
use std::ops::Range;

use client::Error;
use client::admin::{Isolation, OffsetAt};
use client::cluster::Topic;
use protocol::ids::{PartitionIndex, TimestampMs, TopicPartition};

use crate::query::ClusterQuery;
use crate::search::{PartitionRange, Search};
use crate::submissions::Fields;

/// The committed offsets of the partitions that a query selects.
#[derive(Debug)]
pub(super) struct Extents {
    /// One range for each partition whose leader has answered.
    pub(super) ranges: Vec<PartitionRange>,
    /// True if a leader has not answered.
    pub(super) has_gaps: bool,
}

/// An offset for each partition.
pub(super) type Positions = BTreeMap<PartitionIndex, i64>;

impl Extents {
    pub(super) async fn list(
        cluster_query: &ClusterQuery,
        topic: &Topic,
        fields: &Fields,
    ) -> Result<Self, Error> {
        let only = fields.number("partition")?.map(PartitionIndex);
        let mut partitions: Vec<TopicPartition> = topic.topic_partitions().collect();
        partitions
            .retain(|topic_partition| only.is_none_or(|only| only == topic_partition.partition));
        if partitions.is_empty() {
            let last = topic.partitions.len().saturating_sub(1);
            return Err(Error::Invalid(format!(
                "the partitions of {} are 0 to {last}",
                topic.name
            )));
        }
        let extents = cluster_query.extents(&partitions, Isolation::ReadCommitted).await;
        let has_gaps = extents.len() < partitions.len();
        if has_gaps && cluster_query.is_complete() {
            cluster_query.add_note(format!("Some partitions of {} cannot be read.", topic.name));
        }
        let ranges = extents.into_iter().map(|(partition, (start, end))| PartitionRange {
            partition,
            offsets: start.get()..end.get(),
        });
        Ok(Self { ranges: ranges.collect(), has_gaps })
    }

    pub(super) fn ends(&self) -> Positions {
        self.ranges.iter().map(|range| (range.partition.partition, range.offsets.end)).collect()
    }

    /// Returns the number of offsets that wait behind open transactions, and that no search can
    /// see.
    pub(super) async fn held_back(&self, cluster_query: &ClusterQuery) -> i64 {
        let all = Vec::from_iter(self.ranges.iter().map(|range| range.partition.clone()));
        let written = cluster_query.offsets(&all, OffsetAt::End, Isolation::ReadUncommitted).await;
        let is_longer = |range: &&PartitionRange| {
            written.get(&range.partition).is_some_and(|end| end.get() > range.offsets.end)
        };
        let longer = Vec::from_iter(
            self.ranges.iter().filter(is_longer).map(|range| range.partition.clone()),
        );
        // Those records may simply have arrived since. They are held back only if they are still
        // not stable.
        let stable = cluster_query.offsets(&longer, OffsetAt::End, Isolation::ReadCommitted).await;
        let counts = stable
            .iter()
            .filter_map(|(partition, end)| Some(written.get(partition)?.get() - end.get()));
        counts.filter(|count| *count > 0).sum()
    }

    /// Returns the offsets to search: those that the previous page has left, or else those of the
    /// starting offset and the time range.
    pub(super) async fn narrow(
        self,
        cluster_query: &ClusterQuery,
        fields: &Fields,
        search: &Search,
    ) -> Result<Vec<PartitionRange>, Error> {
        if let Some(remaining) = fields.get("at") {
            return Ok(self.intersect(remaining));
        }
        let mut ranges = self.ranges;
        let shown = parse_positions(fields.text("shown"));
        let first = fields.number::<i64>("offset")?;
        for PartitionRange { partition, offsets } in &mut ranges {
            offsets.end = shown
                .get(&partition.partition)
                .map_or(offsets.end, |end| offsets.end.min(*end).max(0));
            match first {
                Some(first) if search.newest_first => {
                    offsets.end = offsets.end.min(first.saturating_add(1)).max(0)
                }
                Some(first) => offsets.start = offsets.start.max(first),
                None => {}
            }
        }
        if let Some(from) = search.filter.times.from {
            ranges = split(cluster_query, ranges, from)
                .await
                .into_iter()
                .map(|[_, rest]| rest)
                .collect();
        }
        // The records after the end of the time range are searched too, because some of them may be
        // late. They are read last.
        if let Some(to) = search.filter.times.to.filter(|_| search.newest_first) {
            ranges = split(cluster_query, ranges, to).await.into_flattened();
        }
        Ok(ranges)
    }

    /// Parses the result of [`remaining_text`], and keeps the offsets that exist. Ignores invalid
    /// parts.
    fn intersect(&self, text: &str) -> Vec<PartitionRange> {
        let extents: BTreeMap<_, _> =
            self.ranges.iter().map(|range| (range.partition.partition, range)).collect();
        let parse = |part: &str| {
            let (index, offsets) = part.split_once(':')?;
            let (start, end) = offsets.split_once('-')?;
            let extent = extents.get(&PartitionIndex(index.parse().ok()?))?;
            let offsets = within(&extent.offsets, start.parse().ok()?)
                ..within(&extent.offsets, end.parse().ok()?);
            Some(PartitionRange { partition: extent.partition.clone(), offsets })
        };
        text.split(',').filter_map(parse).collect()
    }
}

/// Splits each range before the first record from this time on.
async fn split(
    cluster_query: &ClusterQuery,
    all: Vec<PartitionRange>,
    time: TimestampMs,
) -> Vec<[PartitionRange; 2]> {
    let partitions: Vec<TopicPartition> = all.iter().map(|range| range.partition.clone()).collect();
    let found = cluster_query
        .listed(&partitions, OffsetAt::Timestamp(time), Isolation::ReadCommitted)
        .await;
    let halves = |PartitionRange { partition, offsets }| {
        let at = match found.get(&partition) {
            Some(first) => within(&offsets, first.map_or(i64::MAX, |first| first.get())),
            // Without an answer from the leader, any record may be that recent.
            None => offsets.start,
        };
        [offsets.start..at, at..offsets.end]
            .map(|offsets| PartitionRange { partition: partition.clone(), offsets })
    };
    all.into_iter().map(halves).collect()
}

fn within(range: &Range<i64>, offset: i64) -> i64 {
    offset.min(range.end).max(range.start)
}

/// Formats ranges as `0:5-12,3:0-40`.
pub(super) fn remaining_text(ranges: &[PartitionRange]) -> String {
    let text = |range: &PartitionRange| {
        format!("{}:{}-{}", range.partition.partition, range.offsets.start, range.offsets.end)
    };
    ranges.iter().map(text).collect::<Vec<_>>().join(",")
}

/// Formats positions as `0:12,3:40`.
pub(super) fn positions_text(positions: &Positions) -> String {
    positions
        .iter()
        .map(|(index, offset)| format!("{index}:{offset}"))
        .collect::<Vec<_>>()
        .join(",")
}

/// Parses the result of [`positions_text`], and ignores invalid parts.
pub(super) fn parse_positions(text: &str) -> Positions {
    let pair = |pair: &str| {
        let (index, offset) = pair.split_once(':')?;
        Some((PartitionIndex(index.parse().ok()?), offset.parse().ok()?))
    };
    text.split(',').filter_map(pair).collect()
}
