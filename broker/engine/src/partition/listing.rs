//! Offset lookups: the start or end of a log, or the offset for a timestamp.

use protocol::ErrorCode;
use protocol::ids::{LeaderEpoch, Offset, TimestampMs};
use storage::log::TimestampSearch;
use storage::remote::RemoteLog;

use super::{Isolation, Partition, Tier, Waiter};

/// The offset that a ListOffsets request asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetSpec {
    /// The log start offset.
    Earliest,
    /// The first offset on the leader's disk (KIP-405).
    EarliestLocal,
    /// The last offset in the store (KIP-1005).
    LatestTiered,
    /// The first offset that is not in the store yet (KIP-1023).
    EarliestPendingUpload,
    /// The end offset visible at this isolation level.
    Latest(Isolation),
    /// The record with the largest timestamp (KIP-734).
    MaxTimestamp(Isolation),
    /// The first record at or after a timestamp.
    AtTime(TimestampMs, Isolation),
}

/// The result of a lookup, or the search that yields it.
#[derive(Debug)]
pub enum OffsetLookup {
    /// The result is known.
    Known(ListedOffset),
    /// The segments have to be searched, after [the remote-only
    /// records](Partition::plan_remote_search). Results at or beyond `below` are ignored.
    Search {
        /// The search, which may read the disk.
        search: TimestampSearch,
        /// The exclusive upper bound of what the client may see.
        below: Offset,
    },
}

/// The offset found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListedOffset {
    /// The record's timestamp; [`TimestampMs::NONE`] for the start or end of the log.
    pub timestamp: TimestampMs,
    /// The offset; −1 if no record qualifies.
    pub offset: Offset,
    /// The record's leader epoch, if known.
    pub leader_epoch: LeaderEpoch,
}

impl<W: Waiter> Partition<W> {
    /// Looks up an offset. The start and end are known; a timestamp has to be searched for, without
    /// the partition's lock.
    pub fn list_offset(&self, spec: OffsetSpec) -> Result<OffsetLookup, ErrorCode> {
        let leader = self.leader()?;
        let epoch = leader.epoch();
        let offsets = self.offsets();
        // An earlier leader may have returned a higher end offset, and clients must never see the
        // end offset decrease.
        let depends_on_end = matches!(
            spec,
            OffsetSpec::Latest(_) | OffsetSpec::MaxTimestamp(_) | OffsetSpec::AtTime(..)
        );
        if depends_on_end && offsets.high_watermark < leader.epoch_start() {
            return Err(ErrorCode::OffsetNotAvailable);
        }
        let known = |offset, leader_epoch| {
            OffsetLookup::Known(ListedOffset { timestamp: TimestampMs::NONE, offset, leader_epoch })
        };
        let at = |offset: Offset| {
            if offset < offsets.local_start {
                known(offset, LeaderEpoch::NONE)
            } else {
                known(offset, self.log.epochs().epoch_at(offset).unwrap_or(epoch))
            }
        };
        let uploaded = self.tier().map(Tier::log).filter(|log| !log.epoch_ranges.is_empty());
        Ok(match spec {
            OffsetSpec::Earliest => at(offsets.start),
            OffsetSpec::EarliestLocal => at(offsets.local_start),
            OffsetSpec::LatestTiered => match uploaded {
                Some(log) => known(log.end().plus(-1), log.last_epoch),
                None => known(Offset(-1), LeaderEpoch::NONE),
            },
            OffsetSpec::EarliestPendingUpload => at(uploaded.map_or(offsets.start, RemoteLog::end)),
            OffsetSpec::Latest(isolation) => known(self.visible(isolation), epoch),
            OffsetSpec::MaxTimestamp(isolation) => OffsetLookup::Search {
                search: self.log.max_timestamp_offset(),
                below: self.visible(isolation),
            },
            OffsetSpec::AtTime(time, isolation) => OffsetLookup::Search {
                search: self.log.offset_for_timestamp(time),
                below: self.visible(isolation),
            },
        })
    }
}
