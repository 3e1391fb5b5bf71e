//! The end of a replica's log. Sapwood adds it to DescribeLogDirs in a tagged field that other
//! clients skip (KIP-482).

use std::collections::BTreeMap;

use bytes::{Buf, BufMut, Bytes, BytesMut};

use crate::ids::{LeaderEpoch, Offset};
use crate::tags;

/// The end of a replica's log. Electing the replica with the greater value loses fewer records: the
/// latest leader epoch takes precedence over the length of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogEnd {
    /// The leader epoch of the log's last record; −1 if the log has no records.
    pub epoch: LeaderEpoch,
    /// The offset after the log's last record.
    pub offset: Offset,
    /// The high watermark as this replica knows it: all in-sync replicas had the records before
    /// this offset.
    pub high_watermark: Offset,
}

impl LogEnd {
    const LEN: usize = 20;

    /// Reads the log end from a partition's tagged fields.
    pub fn of(fields: &BTreeMap<i32, Bytes>) -> Option<Self> {
        let mut field = fields.get(&tags::LOG_END)?.clone();
        let epoch = LeaderEpoch(field.try_get_i32().ok()?);
        let offset = Offset(field.try_get_i64().ok()?);
        Some(Self { epoch, offset, high_watermark: Offset(field.try_get_i64().ok()?) })
    }

    /// Adds the log end and the intact range to a partition's tagged fields.
    pub fn put(self, intact: IntactRange, fields: &mut BTreeMap<i32, Bytes>) {
        let mut field = BytesMut::new();
        field.put_i32(self.epoch.get());
        field.put_i64(self.offset.get());
        field.put_i64(self.high_watermark.get());
        field.put_i64(intact.start.get());
        field.put_i64(intact.end.get());
        field.put_u8(intact.is_trusted.into());
        fields.insert(tags::LOG_END, field.freeze());
    }
}

/// The offsets that a replica has verified as intact. After a crash or damage, a replica compares
/// them with its peers' before it leads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IntactRange {
    /// The log start offset.
    pub start: Offset,
    /// The log end offset, or the offset from which the log may be damaged.
    pub end: Offset,
    /// False while the replica waits for such a comparison itself.
    pub is_trusted: bool,
}

impl IntactRange {
    /// Reads the range from a partition's tagged fields, where it follows the [`LogEnd`].
    pub fn of(fields: &BTreeMap<i32, Bytes>) -> Option<Self> {
        let mut field = fields.get(&tags::LOG_END)?.get(LogEnd::LEN..)?;
        let start = Offset(field.try_get_i64().ok()?);
        let end = Offset(field.try_get_i64().ok()?);
        Some(Self { start, end, is_trusted: field.try_get_u8().ok()? != 0 })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_epoch_beats_a_longer_log() {
        let end = |epoch, offset| LogEnd {
            epoch: LeaderEpoch(epoch),
            offset: Offset(offset),
            high_watermark: Offset(0),
        };
        assert!(end(3, 10) > end(2, 500));
        assert!(end(3, 11) > end(3, 10));
        assert!(end(0, 0) > end(-1, 0));
        let mut fields = BTreeMap::new();
        let intact = IntactRange { start: Offset(1), end: Offset(7), is_trusted: false };
        end(3, 10).put(intact, &mut fields);
        assert_eq!(IntactRange::of(&fields), Some(intact));
        assert_eq!(LogEnd::of(&fields), Some(end(3, 10)));
        assert_eq!(LogEnd::of(&BTreeMap::new()), None);
    }
}
