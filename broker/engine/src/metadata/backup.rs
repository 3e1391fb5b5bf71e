//! A backup of the metadata, as an object in the store. `storage/FORMAT.md` describes its layout.

use bytes::Bytes;
use protocol::ids::TimestampMs;

use super::codec::{CodecError, Field, Reader};
use super::{Image, Record, Remote, framing};

const MAGIC: &[u8] = b"SWB1";
const VERSION: u8 = 0;

/// The position of the bytes that the checksum covers. It precedes them.
const CHECKED_FROM: usize = 8;

/// The content of a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backup {
    /// The time at which its round began.
    pub time: TimestampMs,
    /// The records that create its image from an empty one.
    pub records: Vec<Record>,
}

impl Backup {
    /// The length of everything before the records.
    pub const HEADER_BYTES: u64 = 17;

    /// Returns the backup of an image.
    pub fn encode(time: TimestampMs, image: &Image) -> Bytes {
        let mut out = MAGIC.to_vec();
        out.resize(CHECKED_FROM, 0);
        out.push(VERSION);
        time.put(&mut out);
        framing::encode(&image.to_records(), image.features().metadata_version(), &mut out);
        let checksum = crc32fast::hash(&out[CHECKED_FROM..]);
        out[MAGIC.len()..CHECKED_FROM].copy_from_slice(&checksum.to_be_bytes());
        out.into()
    }

    /// Reads a whole backup.
    pub fn decode(bytes: &[u8]) -> Result<Self, CodecError> {
        let mut input = Reader::new(bytes);
        let (checksum, time) = take_header(&mut input)?;
        if checksum != crc32fast::hash(&bytes[CHECKED_FROM..]) {
            return Err(CodecError::Invalid("the checksum of the backup is wrong"));
        }
        Ok(Self { time, records: framing::decode(&bytes[bytes.len() - input.left()..])? })
    }

    /// Reads the time from the beginning of a backup, without verifying it.
    pub fn time_in(header: &[u8]) -> Result<TimestampMs, CodecError> {
        take_header(&mut Reader::new(header)).map(|(_, time)| time)
    }

    /// Returns its remote logs, which name the runs that a restore needs.
    pub fn remote(&self) -> Remote {
        let mut image = Image::default();
        for record in self.records.iter().filter(|it| matches!(it, Record::RemoteLog(_))) {
            image.fold(record);
        }
        image.remote().clone()
    }
}

/// Returns the checksum and the time.
fn take_header(input: &mut Reader<'_>) -> Result<(u32, TimestampMs), CodecError> {
    if input.bytes(MAGIC.len())? != MAGIC {
        return Err(CodecError::Invalid("the object is not a backup"));
    }
    let checksum = u32::take(input)?;
    match u8::take(input)? {
        VERSION => Ok((checksum, TimestampMs::take(input)?)),
        version => Err(CodecError::UnknownVersion { what: "the backup", version, known: VERSION }),
    }
}

#[cfg(test)]
mod tests {
    use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId};
    use storage::remote::{RemoteUpdate, Span, SpanId};
    use uuid::Uuid;

    use super::*;
    use crate::metadata::{BackupRecord, RemoteLogRecord};

    const TIME: TimestampMs = TimestampMs(1_800_000_000_000);

    /// Every later release must read these bytes.
    const GOLDEN: &[u8] = b"SWB1\
        \x4c\x18\x6a\x83\x00\x00\x00\x01\xa3\x18\x5c\x50\x00\x40\x1a\x00\x00\x00\x00\x00\x00\x00\
        \x00\x00\x00\x00\x00\x00\x00\x00\x00\x07\x00\x00\x00\x03\x01\x00\x00\x00\x00\x00\x00\x00\
        \x28\x01\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\xff\x00\x00\x00\x00\x00\x00\x00\x0a\
        \x00\x00\x00\x00\x00\x00\x00\x5a\x00\x00\x00\x01\x22\x1b\x00\x00\x00\x00\x00\x00\x00\x00\
        \x00\x00\x00\x00\x00\x00\x00\x00\x09\x00\x00\x00\x00\x00\x00\x00\x05\x00\x00\x01\xa3\x18\
        \x5c\x50\x00";

    fn records() -> Vec<Record> {
        let id = SpanId { epoch: LeaderEpoch(2), number: 255 };
        let span = Some((Span { id, first: Offset(10), end: Offset(90) }, LeaderEpoch(1)));
        let log = RemoteLogRecord {
            topic_id: TopicId(Uuid::from_u128(7)),
            partition: PartitionIndex(3),
            update: Some(RemoteUpdate { start: Offset(40), span }),
        };
        vec![log.into(), BackupRecord { chain: Uuid::from_u128(9), round: 5, time: TIME }.into()]
    }

    #[test]
    fn the_layout_of_a_backup_does_not_change() {
        assert_eq!(Backup::encode(TIME, &Image::default().apply(&records())), GOLDEN);
        assert_eq!(Backup::decode(GOLDEN), Ok(Backup { time: TIME, records: records() }));
        assert_eq!(Backup::time_in(&GOLDEN[..Backup::HEADER_BYTES as usize]), Ok(TIME));
    }

    #[test]
    fn a_backup_that_is_cut_or_damaged_anywhere_is_refused() {
        for at in 0..GOLDEN.len() {
            let mut damaged = GOLDEN.to_vec();
            damaged[at] ^= 1;
            assert!(Backup::decode(&damaged).is_err(), "byte {at}");
            assert!(Backup::decode(&GOLDEN[..at]).is_err(), "{at} bytes");
        }
    }

    #[test]
    fn a_round_alone_needs_no_new_backup() {
        let records = records();
        let (empty, with_round) = (Image::default(), Image::default().apply(&records[1..]));
        assert!(with_round.differs_only_in_chains(&empty));
        assert!(!with_round.apply(&records[..1]).differs_only_in_chains(&with_round));
    }
}
