//! Sets the fields that a broker assigns when it appends a batch.
//!
//! The CRC does not cover the base offset and the leader epoch, so changing these twelve bytes
//! needs no new checksum. The CRC does cover the append time, so setting that time requires a new
//! checksum. In both cases, the records stay the same. So a stamped batch is a new 61-byte header
//! with the old records, which are not copied.

use bytes::{Bytes, BytesMut};

use super::RecordBatch;
use super::header::{BatchHeader, HEADER_LEN, LOG_OVERHEAD, TimestampType, at};
use crate::crc32c::crc32c_of_two;
use crate::ids::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs};

/// The fields that a broker assigns when it appends a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stamp {
    /// The offset of the first record.
    pub base_offset: Offset,
    /// The epoch of the leader that appends it.
    pub leader_epoch: LeaderEpoch,
    /// The broker's time, if the topic uses it for timestamps
    /// (`message.timestamp.type=LogAppendTime`).
    pub log_append_time: Option<TimestampMs>,
}

/// A batch to be stored: the new header, and the original records.
#[derive(Clone, Debug)]
pub struct StampedBatch {
    /// The new header, with a matching CRC.
    pub header: BatchHeader,
    /// The encoded header.
    pub encoded_header: [u8; HEADER_LEN],
    /// The data after the header.
    pub records: Bytes,
}

impl StampedBatch {
    /// Returns the size of the whole batch.
    pub fn size_in_bytes(&self) -> usize {
        self.header.size_in_bytes()
    }

    /// Returns the two parts of the batch, for a vectored write.
    pub fn parts(&self) -> [&[u8]; 2] {
        [&self.encoded_header, &self.records]
    }

    /// Joins the parts. Copies the batch.
    pub fn to_batch(&self) -> RecordBatch {
        let mut bytes = BytesMut::with_capacity(self.size_in_bytes());
        bytes.extend_from_slice(&self.encoded_header);
        bytes.extend_from_slice(&self.records);
        RecordBatch { header: self.header, bytes: bytes.freeze() }
    }
}

impl RecordBatch {
    /// Returns the batch with the fields that the broker assigns.
    pub fn stamped(&self, stamp: Stamp) -> StampedBatch {
        let records = self.bytes.slice(HEADER_LEN..);
        let mut header = self.header;
        header.base_offset = stamp.base_offset;
        header.partition_leader_epoch = stamp.leader_epoch;
        if let Some(time) = stamp.log_append_time {
            header.attributes = header.attributes.with_timestamp_type(TimestampType::LogAppendTime);
            header.max_timestamp = time;
            let encoded_header = header.to_bytes();
            header.crc = crc32c_of_two(covered(&encoded_header), &records);
        }
        StampedBatch { header, encoded_header: header.to_bytes(), records }
    }

    /// Returns the batch as if another producer, or another incarnation of it, had sent it. Copies
    /// the records.
    pub fn by_producer(&self, id: ProducerId, epoch: ProducerEpoch, first: Sequence) -> Self {
        let mut header = self.header;
        header.producer_id = id;
        header.producer_epoch = epoch;
        header.base_sequence = first;
        with_header(self, header)
    }
}

/// Returns the batch with another header and a matching CRC. Copies the records.
pub(super) fn with_header(batch: &RecordBatch, header: BatchHeader) -> RecordBatch {
    from_parts(header, batch.stored_records())
}

/// Returns a batch with this header and these records, with a matching length and CRC. Copies the
/// records.
///
/// # Panics
/// If the records are too long for the length field. Callers must have checked them against a
/// limit.
pub(super) fn from_parts(mut header: BatchHeader, records: Bytes) -> RecordBatch {
    let len = HEADER_LEN + records.len() - LOG_OVERHEAD;
    header.batch_length = i32::try_from(len).expect("the length was checked against a limit");
    header.crc = crc32c_of_two(covered(&header.to_bytes()), &records);
    StampedBatch { header, encoded_header: header.to_bytes(), records }.to_batch()
}

/// Returns the part of a batch that its CRC covers.
pub(super) fn covered(batch: &[u8]) -> &[u8] {
    batch.get(at::ATTRIBUTES..).expect("a batch is longer than its header")
}
