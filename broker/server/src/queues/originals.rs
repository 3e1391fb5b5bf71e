//! The records that dead letters copy. Their memory is reserved before they are read, and again
//! before they are decompressed.

use std::ops::Range;

use engine::partition::Offsets;
use protocol::Isolation;
use protocol::batch::{BatchError, CompressionError, Record, RecordBatch};
use protocol::ids::Offset;

use super::Queues;
use super::partition::SharePartition;
use crate::logs::reads::{self, DECOMPRESSED_BYTES_MAX};
use crate::scheduling::Reservation;

/// The number of bytes that one write reads, and the decompressed size after which it decompresses
/// no further batch.
const READ_BYTES_MAX: usize = 1 << 20;
/// The number of headers above which a record is not copied. A header of two bytes takes 64 bytes
/// once it is decoded.
const HEADERS_MAX: usize = 10_000;

/// The record that a dead letter copies.
pub(super) type Content = Result<Record, Missing>;

/// The reason why a dead letter lacks the content that it should copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Missing {
    Deleted,
    Compacted,
    Damaged,
    TooManyHeaders,
    BatchTooLarge,
    TooLarge,
}

impl Missing {
    /// Returns the value of the header `__dlq.errors.content.missing`.
    pub(super) fn reason(self) -> &'static str {
        match self {
            Self::Deleted => "The record was deleted.",
            Self::Compacted => "The record was removed by compaction.",
            Self::Damaged => "The batch of the record is damaged.",
            Self::TooManyHeaders => "The record has more than 10,000 headers.",
            Self::BatchTooLarge => "The batch of the record decompresses to more than 64 MiB.",
            Self::TooLarge => "The record is too large for the dead letter topic.",
        }
    }
}

/// The batches with the records of some dead letters, still compressed.
#[derive(Debug)]
pub(super) struct Originals {
    batches: Vec<RecordBatch>,
    /// The offsets whose records cannot be read. Compaction has removed any other record that the
    /// batches lack.
    lost: Vec<(Range<i64>, Missing)>,
    /// Dead letters from this offset on need another read. An earlier one without a record gets no
    /// content.
    pub(super) end: i64,
    /// The memory of the batches, as they were read and once they are decompressed.
    pub(super) bytes: usize,
}

impl Originals {
    /// The originals of dead letters that copy nothing.
    pub(super) const NONE: Self =
        Self { batches: Vec::new(), lost: Vec::new(), end: i64::MAX, bytes: 0 };

    /// Returns the memory to reserve for a read.
    pub(super) fn bytes_to_read(queues: &Queues, share: &SharePartition) -> usize {
        let topic = &share.hosted.id.topic;
        let largest =
            queues.partitions.resolve_topic(&queues.node.image(), topic).max_message_bytes;
        largest.clamp(READ_BYTES_MAX, DECOMPRESSED_BYTES_MAX)
    }

    /// Reads the records at the first of these offsets, which ascend. `reservation` is resized to
    /// the size of the read. Returns `None` if they are in the store, which has not delivered them.
    pub(super) async fn read(
        queues: &Queues,
        share: &SharePartition,
        offsets: Vec<i64>,
        reservation: &mut Reservation,
    ) -> Result<Option<Self>, String> {
        let tenant = reservation.memory_pool().tenant().clone();
        let first = Offset(offsets[0]);
        let from = (&share.hosted, first);
        let isolation = Isolation::ReadUncommitted;
        let chunk = reads::read(&queues.partitions, &tenant, from, READ_BYTES_MAX, isolation).await;
        let Offsets { start, local_start, .. } =
            share.check_leader().map_err(|code| code.to_string())?;
        if chunk.is_err() && first < local_start {
            return Ok(None);
        }
        let chunk = chunk.map_err(|code| format!("offset {first} cannot be read: {code}"))?;
        let bytes = chunk.bytes.len();
        reservation.resize(bytes);
        // Records that retention has deleted get a dead letter without their content.
        let end = chunk.end().unwrap_or(start).get();
        let lost = vec![(0..start.get(), Missing::Deleted)];
        let all = Self { batches: chunk.batches, lost, end, bytes };
        Ok(Some(queues.decompressions.run(&tenant, move || all.select(&offsets)).await))
    }

    /// Keeps the first batches that have one of these offsets, and measures them without keeping
    /// their records.
    fn select(mut self, offsets: &[i64]) -> Self {
        let is_wanted = |batch: &RecordBatch| {
            let first =
                offsets.partition_point(|offset| *offset < batch.header().base_offset.get());
            offsets.get(first).is_some_and(|it| *it < batch.header().next_offset().get())
        };
        let mut decompressed_bytes = 0;
        for batch in std::mem::take(&mut self.batches).into_iter().filter(is_wanted) {
            if decompressed_bytes >= READ_BYTES_MAX {
                self.end = batch.header().base_offset.get();
                break;
            }
            let size = batch.walk(DECOMPRESSED_BYTES_MAX, |_| {});
            decompressed_bytes += size.as_ref().unwrap_or(&DECOMPRESSED_BYTES_MAX);
            let offsets = batch.header().base_offset.get()..batch.header().next_offset().get();
            match size {
                Ok(size) => {
                    self.bytes += size;
                    self.batches.push(batch);
                }
                Err(BatchError::Compression(CompressionError::TooLarge { .. })) => {
                    self.lost.push((offsets, Missing::BatchTooLarge));
                }
                Err(_) => self.lost.push((offsets, Missing::Damaged)),
            }
        }
        self
    }

    /// Returns a function from an offset to its content, which decompresses the batches one by one.
    /// The offsets must ascend.
    pub(super) fn into_contents(self) -> impl FnMut(i64) -> Content {
        let decompressed = self
            .batches
            .into_iter()
            .filter_map(|batch| batch.records_within(DECOMPRESSED_BYTES_MAX).ok());
        let mut records = decompressed
            .flat_map(|records| records.with_headers_max(HEADERS_MAX + 1).map_while(Result::ok))
            .peekable();
        move |offset| {
            while records.next_if(|record| record.offset.get() < offset).is_some() {}
            match records.next_if(|record| record.offset.get() == offset) {
                Some(record) if record.headers.len() <= HEADERS_MAX => Ok(record),
                Some(_) => Err(Missing::TooManyHeaders),
                None => {
                    let lost = self.lost.iter().find(|(offsets, _)| offsets.contains(&offset));
                    Err(lost.map_or(Missing::Compacted, |(_, reason)| *reason))
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use protocol::batch::{BatchBuilder, BatchOptions, Compression, Header};
    use protocol::ids::TimestampMs;

    use super::*;

    /// Returns three compressed batches with one record each.
    fn originals(value: &[u8], headers: &[Header]) -> Originals {
        let batch = |offset| {
            let options = BatchOptions { compression: Compression::Lz4, ..BatchOptions::default() };
            let mut batch = BatchBuilder::new(options);
            batch.append(TimestampMs(0), None, Some(value), headers);
            batch.build(Offset(offset)).expect("it has a record")
        };
        Originals { batches: (0..3).map(batch).collect(), lost: Vec::new(), end: 3, bytes: 0 }
    }

    #[test]
    fn a_write_knows_its_decompressed_size_and_decompresses_only_one_large_batch() {
        let selected = originals(&vec![0; 2 * READ_BYTES_MAX], &[]).select(&[1, 2]);
        assert_eq!((selected.end, selected.bytes / READ_BYTES_MAX), (2, 2));
        assert_eq!(
            Vec::from_iter(selected.batches.iter().map(|batch| batch.header().base_offset)),
            [Offset(1)]
        );
    }

    #[test]
    fn a_record_with_too_many_headers_is_not_copied() {
        for (count, reason) in
            [(HEADERS_MAX, None), (HEADERS_MAX + 1, Some(Missing::TooManyHeaders))]
        {
            let headers = vec![Header::new("", Some("")); count];
            assert_eq!(originals(b"job", &headers).select(&[0]).into_contents()(0).err(), reason);
        }
    }
}
