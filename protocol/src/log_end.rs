//! The end of a replica's log. Sapwood adds it to DescribeLogDirs in a tagged field that other clients skip (KIP-482).

use std::collections::BTreeMap;

use bytes::{Buf, BufMut, Bytes, BytesMut};

use crate::ids::{LeaderEpoch, Offset};

/// The end of a replica's log. Electing the replica with the greater value loses fewer records: the latest leader epoch
/// takes precedence over the length of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogEnd {
    /// The leader epoch of the log's last record; −1 if the log has no records.
    pub epoch: LeaderEpoch,
    /// The offset after the log's last record.
    pub offset: Offset,
    /// The high watermark as this replica knows it: all in-sync replicas had the records before this offset.
    pub high_watermark: Offset,
}

impl LogEnd {
    /// The field's tag in a partition of the response. Kafka numbers its own tags from 0.
    const TAG: i32 = 10_002;

    /// Reads the log end from a partition's tagged fields.
    pub fn of(fields: &BTreeMap<i32, Bytes>) -> Option<Self> {
        let mut field = fields.get(&Self::TAG)?.clone();
        let epoch = LeaderEpoch(field.try_get_i32().ok()?);
        let offset = Offset(field.try_get_i64().ok()?);
        Some(Self { epoch, offset, high_watermark: Offset(field.try_get_i64().ok()?) })
    }

    /// Adds the log end to a partition's tagged fields.
    pub fn put(self, fields: &mut BTreeMap<i32, Bytes>) {
        let mut field = BytesMut::with_capacity(20);
        field.put_i32(self.epoch.get());
        field.put_i64(self.offset.get());
        field.put_i64(self.high_watermark.get());
        fields.insert(Self::TAG, field.freeze());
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
        end(3, 10).put(&mut fields);
        assert_eq!(LogEnd::of(&fields), Some(end(3, 10)));
        assert_eq!(LogEnd::of(&BTreeMap::new()), None);
    }
}
