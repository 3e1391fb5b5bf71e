//! Reads of *remote-only* records: those before the local start, which only the remote segments in
//! the store have. Only the leader reads them.

use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId};
use storage::log::{ReadLimits, Unread};
use storage::remote::{RemoteSegment, RemoteSegmentName};

use super::tier::KnownSegment;
use super::{Partition, Seek, Tier, Waiter};

/// A planned read from one remote segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemotePlan {
    /// The topic id and the index of the partition.
    pub partition: (TopicId, PartitionIndex),
    /// The remote segment with the first offset, and then those that a reader needs next. Empty if
    /// that remote segment is unknown.
    pub remote_segments: Vec<RemoteSegment>,
    /// True if the leader knows all remote segments, so that an unknown one is missing.
    pub is_listed: bool,
    /// The first offset. The batch that contains it is returned whole.
    pub from: Offset,
    /// The limits. The read stops at the local start.
    pub limits: ReadLimits,
    /// True if the reader needs the aborted transactions.
    pub wants_aborted: bool,
}

impl RemotePlan {
    /// The maximum number of remote segments after the first one.
    pub const AHEAD_MAX: usize = 8;

    /// Returns the names of its remote segments.
    pub fn names(&self) -> impl Iterator<Item = RemoteSegmentName> {
        self.remote_segments.iter().map(|segment| RemoteSegmentName {
            partition: self.partition,
            remote_segment: *segment,
        })
    }
}

impl<W: Waiter> Partition<W> {
    /// Returns whether the log starts before the local start.
    pub fn has_remote_only_records(&self) -> bool {
        self.tier_with_remote_only_records().is_some()
    }

    /// Plans a read of one batch at an offset, if its record is remote-only.
    pub(super) fn plan_remote(&self, from: Offset) -> Option<RemotePlan> {
        let up_to = self.log.start_offset();
        let tier = self.tier().filter(|_| from < up_to)?;
        let positions = tier.position_of(from).unwrap_or(tier.remote_segments.len())
            ..tier.remote_segments.len();
        let remote_segments = positions.map(|at| tier.remote_segment_at(at));
        let remote_segments = remote_segments
            .take_while(|segment| segment.first < up_to)
            .take(1 + RemotePlan::AHEAD_MAX);
        Some(RemotePlan {
            partition: (self.topic_id, self.id.partition),
            remote_segments: remote_segments.collect(),
            is_listed: tier.is_listed(),
            from,
            limits: ReadLimits { max_bytes: 0, up_to, at_least_one: true },
            wants_aborted: false,
        })
    }

    /// Plans a read at the first remote-only offset, from `from` on, that may have a record with
    /// at least this timestamp. An unknown remote segment may have any.
    pub fn plan_remote_search(&self, time: TimestampMs, from: Offset) -> Option<RemotePlan> {
        let tier = self.tier_with_remote_only_records()?;
        let mut from = from.max(self.offsets().start);
        let first_index = tier.remote_segments.partition_point(|segment| segment.end <= from);
        for segment in tier.remote_segments.range(first_index..) {
            if segment.first > from || segment.max_timestamp >= time {
                break;
            }
            from = segment.end;
        }
        self.plan_remote(from)
    }

    /// Returns an upper bound for the timestamps in the known remote segments before the local
    /// start.
    pub fn max_remote_timestamp(&self) -> Option<TimestampMs> {
        let remote_segments = self.tier_with_remote_only_records()?.remote_segments.iter();
        remote_segments
            .take_while(|segment| segment.first < self.log.start_offset())
            .map(|segment| segment.max_timestamp)
            .max()
    }

    /// Describes an unread remote-only record by the names of the remote segments alone. Its
    /// time lies between those of two remote segments.
    pub fn unread_in_remote_log(&self, offset: Offset) -> Option<Unread> {
        let tier = self.tier_with_remote_only_records()?;
        let at = tier.position_of(offset)?;
        let remote_segments = &tier.remote_segments;
        let KnownSegment { first, end, max_timestamp, .. } = remote_segments[at];
        let oldest = remote_segments[at.saturating_sub(1)].max_timestamp.min(max_timestamp);
        let part = (offset.get() - first.get()) as f64 / (end.get() - first.get()) as f64;
        let elapsed = (max_timestamp.get().saturating_sub(oldest.get()) as f64 * part) as i64;
        let later = remote_segments
            .range(at + 1..)
            .take_while(|segment| segment.end <= self.log.start_offset());
        Some(Unread {
            offset,
            timestamp: TimestampMs(oldest.get().saturating_add(elapsed)),
            max_timestamp,
            later_bytes: later.map(|segment| u64::from(segment.bytes)).sum::<u64>()
                + self.log.size_bytes(),
        })
    }

    /// Like [`Self::end_of_epoch`], but for a consumer, whose position may be before the local
    /// start (KIP-320). The names of the remote segments tell where an epoch ends, because no
    /// remote segment has records of two epochs. Fails if those remote segments are not listed yet.
    pub fn end_of_epoch_with_remote(
        &self,
        epoch: LeaderEpoch,
    ) -> Result<Option<(LeaderEpoch, Offset)>, Seek> {
        let is_local = self.log.epochs().earliest().is_some_and(|first| first.epoch <= epoch);
        let tier =
            self.tier_with_remote_only_records().filter(|tier| epoch < tier.log().last_epoch);
        let Some(tier) = tier.filter(|_| epoch != LeaderEpoch::NONE && !is_local) else {
            return Ok(self.end_of_epoch(epoch));
        };
        let seek = Seek::EndOfEpoch(epoch);
        if !tier.is_listed() && tier.search_range(seek).is_some() {
            return Err(seek);
        }
        let later = tier.remote_segments.partition_point(|segment| segment.last_epoch <= epoch);
        let unknown = tier.unknown_before(later);
        let end = unknown.end.max(self.offsets().start).min(self.log.start_offset());
        // A missing remote segment may have records of that epoch, and a consumer must not conclude
        // that they were truncated.
        let before = later.checked_sub(1).filter(|_| unknown.is_empty());
        Ok(Some((before.map_or(epoch, |at| tier.remote_segments[at].last_epoch), end)))
    }

    fn tier_with_remote_only_records(&self) -> Option<&Tier> {
        let local_start = self.log.start_offset();
        self.tier().filter(|tier| tier.start(local_start) < local_start)
    }
}

#[cfg(test)]
mod tests {
    use protocol::ErrorCode;
    use protocol::ids::LeaderEpoch;
    use storage::remote::{EpochRange, EpochRangeId, RemoteLog};

    use super::*;
    use crate::partition::tests::{READER, Woken, led, wanted};
    use crate::partition::{Fetch, Fetched, OffsetLookup, OffsetSpec};

    const EPOCH: LeaderEpoch = LeaderEpoch(1);
    const EPOCH_RANGE: EpochRangeId = EpochRangeId { epoch: EPOCH, number: 7 };

    /// Returns a log from 5 to 50, which is uploaded up to 40 and local from 25 on. Its remote
    /// segments are not listed.
    fn tiered() -> Partition<Woken> {
        let mut partition = led(50);
        let epoch_ranges =
            [EpochRange { id: EPOCH_RANGE, first: Offset(0), end: Offset(40) }].into();
        let remote =
            RemoteLog { start: Offset(5), last_epoch: EPOCH, epoch_ranges, ..RemoteLog::default() };
        partition.take_over_remote(Some(&remote));
        partition.advance_local_start(Offset(25));
        partition
    }

    /// Returns a remote segment of ten records, whose largest timestamp is a hundred times its end.
    fn segment(first: i64) -> RemoteSegment {
        let end = Offset(first + 10);
        let max_timestamp = TimestampMs((first + 10) * 100);
        RemoteSegment {
            epoch_range: EPOCH_RANGE,
            first: Offset(first),
            end,
            last_epoch: EPOCH,
            max_timestamp,
            bytes: 700,
        }
    }

    fn listed(firsts: &[i64]) -> Partition<Woken> {
        let mut partition = tiered();
        partition.record_remote_segments(EPOCH, firsts.iter().copied().map(segment).collect());
        partition.finish_listing(EPOCH, Offset(40));
        partition
    }

    fn fetch(partition: &Partition<Woken>, from: i64) -> Result<Fetched, ErrorCode> {
        let wanted = wanted(from);
        partition.fetch(&Fetch {
            wanted,
            at_least_one: true,
            reader: READER,
            followers_serve: false,
        })
    }

    fn plan(partition: &Partition<Woken>, from: i64) -> Box<RemotePlan> {
        fetch(partition, from).expect("it is in the log").remote.expect("it is remote-only")
    }

    #[test]
    fn a_consumer_reads_remote_segments_from_the_log_start_to_the_local_start() {
        let partition = listed(&[0, 10, 20, 30]);
        assert_eq!(fetch(&partition, 4).err(), Some(ErrorCode::OffsetOutOfRange));
        let plan = plan(&partition, 12);
        assert_eq!(
            (plan.limits.up_to, plan.remote_segments),
            (Offset(25), vec![segment(10), segment(20)])
        );
        let local = fetch(&partition, 25).expect("it is in the log");
        assert!(local.remote.is_none() && local.plan.is_some());
    }

    #[test]
    fn an_unknown_remote_segment_is_not_out_of_range() {
        let unlisted = plan(&tiered(), 12);
        let missing = plan(&listed(&[0, 20, 30]), 12);
        assert_eq!((unlisted.is_listed, unlisted.remote_segments), (false, vec![]));
        assert_eq!((missing.is_listed, missing.remote_segments), (true, vec![]));
    }

    #[test]
    fn a_search_by_time_skips_older_remote_segments_but_no_unknown_one() {
        let first = |firsts: &[i64], time| {
            let plan = listed(firsts).plan_remote_search(TimestampMs(time), Offset::ZERO);
            plan.map(|plan| plan.from.get())
        };
        let all = [0, 1_001, 2_001, 3_001].map(|time| first(&[0, 10, 20, 30], time));
        assert_eq!(all, [Some(5), Some(10), Some(20), None]);
        assert_eq!(first(&[0, 20, 30], 3_001), Some(10));
    }

    #[test]
    fn the_ends_of_the_tiers_are_known_without_a_listing() {
        use OffsetSpec::{Earliest, EarliestLocal, EarliestPendingUpload, LatestTiered};
        let partition = tiered();
        let offset = |spec| match partition.list_offset(spec) {
            Ok(OffsetLookup::Known(listed)) => listed.offset.get(),
            other => panic!("{other:?}"),
        };
        let all = [Earliest, EarliestLocal, LatestTiered, EarliestPendingUpload].map(offset);
        assert_eq!(all, [5, 25, 39, 40]);
        assert_eq!(partition.segment_boundaries().expect("it leads")[0], Offset(5));
    }

    #[test]
    fn the_time_of_an_unread_record_comes_from_the_names_of_the_remote_segments() {
        let unread =
            listed(&[0, 10, 20, 30]).unread_in_remote_log(Offset(15)).expect("it is listed");
        assert_eq!(
            (unread.timestamp, unread.max_timestamp),
            (TimestampMs(1_500), TimestampMs(2_000))
        );
    }
}
