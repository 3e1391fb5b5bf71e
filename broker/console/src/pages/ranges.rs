//! The offsets that a query searches, and their form in a URL.

use std::collections::BTreeMap;
use std::ops::Range;

use client::Error;
use client::admin::{Isolation, OffsetAt};
use http_server::Allowance;
use protocol::ids::{TimestampMs, TopicPartition};
use tokio::time::timeout_at;

use super::selection::Selection;
use crate::query::ClusterQuery;
use crate::search::{PartitionRange, Search};
use crate::submissions::Fields;

/// The memory for the batches that are sampled to find the end of a time range.
const SAMPLE_BYTES: usize = 4 << 20;

/// The committed offsets of the partitions that a query selects.
#[derive(Debug)]
pub(super) struct Extents<'a> {
    selection: &'a Selection,
    /// One range for each partition whose leader has answered.
    pub(super) ranges: Vec<PartitionRange>,
    /// True if a leader has not answered.
    pub(super) has_gaps: bool,
}

/// The offsets that a search reads.
#[derive(Debug)]
pub(super) struct SearchedRanges {
    pub(super) ranges: Vec<PartitionRange>,
    /// True if later offsets are left out because they are well past the time range.
    pub(super) stops_early: bool,
}

/// An offset for each partition.
pub(super) type Positions = BTreeMap<TopicPartition, i64>;

impl<'a> Extents<'a> {
    pub(super) async fn list(
        cluster_query: &ClusterQuery,
        selection: &'a Selection,
        fields: &Fields,
    ) -> Result<Self, Error> {
        let partitions = selection.partitions(fields)?;
        let extents = cluster_query.extents(&partitions, Isolation::ReadCommitted).await;
        let has_gaps = extents.len() < partitions.len();
        let unread = partitions.iter().find(|partition| !extents.contains_key(*partition));
        if cluster_query.is_complete()
            && let Some(unread) = unread
        {
            cluster_query.add_note(format!("Some partitions of {} cannot be read.", unread.topic));
        }
        let ranges = extents.into_iter().map(|(partition, (start, end))| PartitionRange {
            partition,
            offsets: start.get()..end.get(),
        });
        Ok(Self { selection, ranges: ranges.collect(), has_gaps })
    }

    pub(super) fn ends(&self) -> Positions {
        self.ranges.iter().map(|range| (range.partition.clone(), range.offsets.end)).collect()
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

    /// Returns the offsets to search: those that the previous page has left, or else those from the
    /// starting offset on. Both are limited to the time range.
    pub(super) async fn narrow(
        self,
        cluster_query: &ClusterQuery,
        user: &Allowance,
        fields: &Fields,
        search: &Search,
    ) -> Result<SearchedRanges, Error> {
        let remaining = fields.get("at");
        let mut ranges = match remaining {
            Some(remaining) => self.intersect(remaining),
            None => self.first_page(fields, search)?,
        };
        if let Some(from) = search.filter.times.from {
            let halves = split(cluster_query, ranges, from).await;
            ranges = halves.into_iter().map(|[_, rest]| rest).collect();
        }
        let Some(to) = search.filter.times.to else {
            return Ok(SearchedRanges { ranges, stops_early: false });
        };
        let stops_early = stop_past_range(cluster_query, user, &mut ranges, search).await;
        // Some records after the end of the time range are searched too, because they may be late.
        // They are read last.
        if search.newest_first && remaining.is_none() {
            ranges = split(cluster_query, ranges, to).await.into_flattened();
        }
        Ok(SearchedRanges { ranges, stops_early })
    }

    /// Returns the offsets from the starting offset on, without those that the live view shows.
    fn first_page(self, fields: &Fields, search: &Search) -> Result<Vec<PartitionRange>, Error> {
        let mut ranges = self.ranges;
        let shown = parse_positions(self.selection, fields.text("shown"));
        let first = fields.number::<i64>("offset")?;
        for PartitionRange { partition, offsets } in &mut ranges {
            offsets.end =
                shown.get(&*partition).map_or(offsets.end, |end| offsets.end.min(*end).max(0));
            match first {
                Some(first) if search.newest_first => {
                    offsets.end = offsets.end.min(first.saturating_add(1)).max(0)
                }
                Some(first) => offsets.start = offsets.start.max(first),
                None => {}
            }
        }
        Ok(ranges)
    }

    /// Parses the result of [`remaining_text`], and keeps the offsets that exist. Ignores invalid
    /// parts.
    fn intersect(&self, text: &str) -> Vec<PartitionRange> {
        let extents: BTreeMap<_, _> =
            self.ranges.iter().map(|range| (&range.partition, range)).collect();
        let parse = |part: &str| {
            let (label, offsets) = part.split_once(':')?;
            let (start, end) = offsets.split_once('-')?;
            let extent = *extents.get(&self.selection.partition(label)?)?;
            let offsets = within(&extent.offsets, start.parse().ok()?)
                ..within(&extent.offsets, end.parse().ok()?);
            Some(PartitionRange { partition: extent.partition.clone(), offsets })
        };
        text.split(',').filter_map(parse).collect()
    }
}

/// Ends each range where its log is well past the time range. Returns whether that has shortened
/// any. They stay as they are if the time runs out.
async fn stop_past_range(
    cluster_query: &ClusterQuery,
    user: &Allowance,
    ranges: &mut [PartitionRange],
    search: &Search,
) -> bool {
    let with_records = ranges.iter().filter(|range| range.count() > 0);
    let partitions = Vec::from_iter(with_records.map(|range| range.partition.clone()));
    let _reservation = user.reserve_for_step(SAMPLE_BYTES);
    let find = search.filter.times.stops(cluster_query.cluster(), &partitions);
    let stops = timeout_at(cluster_query.step_deadline(), find).await.unwrap_or_default();
    let mut is_shortened = false;
    for range in ranges {
        if let Some(stop) = stops.get(&range.partition) {
            let end = within(&range.offsets, stop.get());
            is_shortened |= end < range.offsets.end;
            range.offsets.end = end;
        }
    }
    is_shortened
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
pub(super) fn remaining_text(selection: &Selection, ranges: &[PartitionRange]) -> String {
    let text = |range: &PartitionRange| {
        format!(
            "{}:{}-{}",
            selection.label(&range.partition),
            range.offsets.start,
            range.offsets.end
        )
    };
    ranges.iter().map(text).collect::<Vec<_>>().join(",")
}

/// Formats positions as `0:12,3:40`.
pub(super) fn positions_text(selection: &Selection, positions: &Positions) -> String {
    positions
        .iter()
        .map(|(partition, offset)| format!("{}:{offset}", selection.label(partition)))
        .collect::<Vec<_>>()
        .join(",")
}

/// Parses the result of [`positions_text`], and ignores invalid parts.
pub(super) fn parse_positions(selection: &Selection, text: &str) -> Positions {
    let pair = |pair: &str| {
        let (label, offset) = pair.split_once(':')?;
        Some((selection.partition(label)?, offset.parse().ok()?))
    };
    text.split(',').filter_map(pair).collect()
}
