//! The files of `sapwood topic dump` and `sapwood topic load`. `docs/reference/command-line.md`
//! describes the format.

use std::io::{self, Read, Write};

use bytes::Bytes;
use protocol::batch::{Record, RecordBatch};
use protocol::ids::PartitionIndex;

/// The first bytes of a file. The last one is the version of the format.
const MAGIC: [u8; 8] = *b"SAPDUMP1";
/// The length of a frame's tag, length and checksum.
const FRAME_HEADER_LEN: usize = 12;
/// The tags of the frames that hold no records.
const START: i32 = -1;
const END: i32 = -2;
/// The maximum size of a frame, before and after decompression. It exceeds the default limit of a
/// broker's requests.
const FRAME_BYTES_MAX: usize = 128 << 20;
/// The maximum number of records and headers in a frame. Each takes about 100 bytes once it is
/// decoded, however short it is.
const ITEMS_MAX: usize = 1 << 20;

/// Writes a dump.
pub(crate) struct DumpWriter<W> {
    out: W,
    records: u64,
}

/// Reads a dump, and verifies it on the way.
pub(crate) struct DumpReader<R> {
    input: R,
    /// The number of partitions that the dumped topic had.
    pub(crate) partitions: i32,
    /// The position of the next frame, in bytes.
    position: u64,
    records: u64,
}

/// The records of one frame.
pub(crate) struct Chunk {
    pub(crate) partition: PartitionIndex,
    pub(crate) records: Vec<Record>,
    /// The size of the frame in the file.
    pub(crate) bytes: usize,
}

/// The reason why a dump cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("at byte {position}, after {records} records: {reason}")]
pub(crate) struct Damage {
    position: u64,
    records: u64,
    reason: String,
}

fn checksum(tag_and_length: &[u8], payload: &[u8]) -> [u8; 4] {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(tag_and_length);
    hasher.update(payload);
    hasher.finalize().to_be_bytes()
}

impl<W: Write> DumpWriter<W> {
    /// Begins the dump of a topic with this many partitions.
    pub(crate) fn new(mut out: W, partitions: i32) -> io::Result<Self> {
        out.write_all(&MAGIC)?;
        let mut writer = Self { out, records: 0 };
        writer.frame(START, &partitions.to_be_bytes())?;
        Ok(writer)
    }

    /// Appends the next records of a partition.
    pub(crate) fn append(
        &mut self,
        partition: PartitionIndex,
        batch: &RecordBatch,
    ) -> io::Result<()> {
        self.records += u64::from(batch.header().record_count.unsigned_abs());
        self.frame(partition.get(), batch.bytes())
    }

    /// Marks the dump as complete, and returns its number of records.
    pub(crate) fn finish(mut self) -> io::Result<u64> {
        self.frame(END, &self.records.to_be_bytes())?;
        self.out.flush().map(|()| self.records)
    }

    fn frame(&mut self, tag: i32, payload: &[u8]) -> io::Result<()> {
        let length = u32::try_from(payload.len()).map_err(io::Error::other)?;
        let frame_header = [tag.to_be_bytes(), length.to_be_bytes()].concat();
        [&frame_header, &checksum(&frame_header, payload)[..], payload]
            .iter()
            .try_for_each(|part| self.out.write_all(part))
    }
}

impl<R: Read> DumpReader<R> {
    /// Reads the beginning of a dump.
    pub(crate) fn new(input: R) -> Result<Self, Damage> {
        let mut reader = Self { input, partitions: 0, position: 0, records: 0 };
        if reader.take(MAGIC.len())? != MAGIC {
            return Err(reader.damage("this is not a dump of this release of `sapwood topic dump`"));
        }
        reader.position += MAGIC.len() as u64;
        let (tag, payload) = reader.frame()?;
        let count = payload[..]
            .try_into()
            .ok()
            .map(i32::from_be_bytes)
            .filter(|count| tag == START && *count > 0);
        reader.partitions =
            count.ok_or_else(|| reader.damage("the number of partitions is missing"))?;
        reader.position += (FRAME_HEADER_LEN + payload.len()) as u64;
        Ok(reader)
    }

    /// Returns the next records, or `None` at the end of a complete dump.
    pub(crate) fn next_chunk(&mut self) -> Result<Option<Chunk>, Damage> {
        let (tag, payload) = self.frame()?;
        let bytes = FRAME_HEADER_LEN + payload.len();
        if tag == END {
            if *payload != self.records.to_be_bytes() {
                return Err(self.damage("the dump was written with another number of records"));
            }
            self.position += bytes as u64;
            return if self.take(1)?.is_empty() {
                Ok(None)
            } else {
                Err(self.damage("there are bytes after the end"))
            };
        }
        if !(0..self.partitions).contains(&tag) {
            return Err(self.damage(format!("the topic had no partition {tag}")));
        }
        let records = decode(payload).map_err(|reason| self.damage(reason))?;
        self.position += bytes as u64;
        self.records += records.len() as u64;
        Ok(Some(Chunk { partition: PartitionIndex(tag), records, bytes }))
    }

    fn frame(&mut self) -> Result<(i32, Bytes), Damage> {
        const TRUNCATED: &str = "the file is truncated, or the length of this frame is damaged";
        let frame_header = self.take(FRAME_HEADER_LEN)?;
        let &[tag, length, sum] = frame_header.as_chunks::<4>().0 else {
            return Err(self.damage(TRUNCATED));
        };
        let length = u32::from_be_bytes(length) as usize;
        if length > FRAME_BYTES_MAX {
            return Err(self.damage(format!("this frame is longer than {FRAME_BYTES_MAX} bytes")));
        }
        let payload = self.take(length)?;
        if payload.len() < length {
            return Err(self.damage(TRUNCATED));
        }
        if checksum(&frame_header[..8], &payload) != sum {
            return Err(self.damage("the checksum of this frame is wrong"));
        }
        Ok((i32::from_be_bytes(tag), payload.into()))
    }

    /// Reads this many bytes, or all that are left. A damaged length reserves little memory.
    fn take(&mut self, length: usize) -> Result<Vec<u8>, Damage> {
        let mut bytes = Vec::with_capacity(length.min(4 << 20));
        let read = self.input.by_ref().take(length as u64).read_to_end(&mut bytes);
        read.map(|_| bytes).map_err(|error| self.damage(error.to_string()))
    }

    fn damage(&self, reason: impl Into<String>) -> Damage {
        Damage { position: self.position, records: self.records, reason: reason.into() }
    }
}

/// Decodes the records of a frame within a bounded amount of memory.
fn decode(payload: Bytes) -> Result<Vec<Record>, String> {
    let decompressed =
        RecordBatch::parse(payload).and_then(|batch| batch.records_within(FRAME_BYTES_MAX));
    let mut records = Vec::new();
    let mut items = 0;
    for record in decompressed.map_err(|error| error.to_string())?.with_headers_max(ITEMS_MAX) {
        let record = record.map_err(|error| error.to_string())?;
        items += 1 + record.headers.len();
        if items > ITEMS_MAX {
            return Err(format!("this frame has more than {ITEMS_MAX} records and headers"));
        }
        records.push(record);
    }
    Ok(records)
}

#[cfg(test)]
mod tests {
    use protocol::batch::{BatchBuilder, BatchOptions};
    use protocol::ids::{Offset, TimestampMs};

    use super::*;

    fn dump() -> Vec<u8> {
        let mut file = Vec::new();
        let mut writer = DumpWriter::new(&mut file, 2).expect("memory");
        for partition in [1, 0] {
            let mut batch = BatchBuilder::new(BatchOptions::default());
            batch.append(TimestampMs(7), None, Some(b"value"), &[]);
            writer
                .append(PartitionIndex(partition), &batch.build(Offset::ZERO).expect("a batch"))
                .expect("memory");
        }
        writer.finish().expect("memory");
        file
    }

    fn count(file: &[u8]) -> Result<usize, Damage> {
        let mut reader = DumpReader::new(file)?;
        std::iter::from_fn(|| reader.next_chunk().transpose())
            .map(|chunk| Ok(chunk?.records.len()))
            .sum()
    }

    #[test]
    fn every_flipped_bit_and_every_truncation_is_reported_at_or_before_its_position() {
        let file = dump();
        assert_eq!(count(&file).ok(), Some(2));
        for at in 0..file.len() {
            assert!(
                count(&file[..at]).is_err_and(|damage| damage.position <= at as u64),
                "a truncation at {at}"
            );
            for bit in 0..8 {
                let mut damaged = file.clone();
                damaged[at] ^= 1 << bit;
                assert!(
                    count(&damaged).is_err_and(|damage| damage.position <= at as u64),
                    "bit {bit} at {at}"
                );
            }
        }
        assert!(count(&file.repeat(2)).is_err(), "the second dump would be ignored");
    }
}
