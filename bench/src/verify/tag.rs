//! A verification tag: data in a record that tells a reader whether the record is intact, and which
//! records are missing.
//!
//! ```text
//! magic 4 │ run 8 │ producer 4 │ sequence 8 │ due 8 │ crc 4 │ the rest of the value
//! ```
//!
//! Numbers are big-endian. The CRC-32C covers everything except itself. The tag is at the start of
//! the value.

use std::time::Duration;

use bytes::Bytes;
use protocol::crc32c::crc32c_of_two;

/// The number of bytes that a tag takes in a value.
pub const TAG_LEN: usize = 36;
const MAGIC: [u8; 4] = *b"SWb1";
/// The magic number for a record whose transaction is aborted.
const MAGIC_ABORTED: [u8; 4] = *b"SWa1";
const CRC_AT: usize = TAG_LEN - 4;

/// The data of a tag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VerificationTag {
    /// The ID of the run.
    pub run: u64,
    /// The producer's number in the run.
    pub producer: u32,
    /// The record's number among its producer's records, counted from 0.
    pub sequence: u64,
    /// The time when the record was due, counted from the start of the run.
    pub due: Duration,
    /// True if its transaction is aborted on purpose. Such a record must never be read, and its
    /// number is reused.
    pub is_aborted: bool,
}

/// The result of looking for a tag at the start of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TagStatus {
    /// An intact tag.
    Intact(VerificationTag),
    /// A tag whose checksum does not match the record.
    Corrupt,
    /// No tag: another program wrote the record.
    Foreign,
}

impl VerificationTag {
    /// Returns the value with this tag at its start. If the value is shorter than a tag, the
    /// result is just the tag.
    pub fn put(&self, value: &[u8]) -> Bytes {
        let rest = value.get(TAG_LEN..).unwrap_or_default();
        let mut tagged = Vec::with_capacity(TAG_LEN + rest.len());
        tagged.extend_from_slice(if self.is_aborted { &MAGIC_ABORTED } else { &MAGIC });
        tagged.extend_from_slice(&self.run.to_be_bytes());
        tagged.extend_from_slice(&self.producer.to_be_bytes());
        tagged.extend_from_slice(&self.sequence.to_be_bytes());
        let due = u64::try_from(self.due.as_nanos()).unwrap_or(u64::MAX);
        tagged.extend_from_slice(&due.to_be_bytes());
        tagged.extend_from_slice(&crc32c_of_two(&tagged, rest).to_be_bytes());
        tagged.extend_from_slice(rest);
        tagged.into()
    }

    /// Looks for a tag at the start of a value.
    pub fn find(value: &[u8]) -> TagStatus {
        let (fields, is_aborted) = match value.split_first_chunk() {
            Some((&MAGIC, fields)) => (fields, false),
            Some((&MAGIC_ABORTED, fields)) => (fields, true),
            _ => return TagStatus::Foreign,
        };
        match Self::read(value, fields, is_aborted) {
            Some(tag) => TagStatus::Intact(tag),
            None => TagStatus::Corrupt,
        }
    }

    fn read(value: &[u8], mut fields: &[u8], is_aborted: bool) -> Option<Self> {
        let head = value.get(..CRC_AT)?;
        let rest = value.get(TAG_LEN..)?;
        let tag = Self {
            run: u64::from_be_bytes(take(&mut fields)?),
            producer: u32::from_be_bytes(take(&mut fields)?),
            sequence: u64::from_be_bytes(take(&mut fields)?),
            due: Duration::from_nanos(u64::from_be_bytes(take(&mut fields)?)),
            is_aborted,
        };
        let crc = u32::from_be_bytes(take(&mut fields)?);
        (crc == crc32c_of_two(head, rest)).then_some(tag)
    }
}

fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    let (first, rest) = bytes.split_first_chunk()?;
    *bytes = rest;
    Some(*first)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    prop_compose! {
        fn tags()(run: u64, producer: u32, sequence: u64, due: u64, is_aborted: bool) -> VerificationTag {
            VerificationTag { run, producer, sequence, due: Duration::from_nanos(due), is_aborted }
        }
    }

    proptest! {
        #[test]
        fn tags_round_trip(tag in tags(), value: Vec<u8>) {
            let tagged = tag.put(&value);
            prop_assert_eq!(VerificationTag::find(&tagged), TagStatus::Intact(tag));
            prop_assert_eq!(tagged.len(), value.len().max(TAG_LEN), "a tag adds nothing to long values");
        }

        #[test]
        fn a_flipped_bit_is_detected(tag in tags(), value: Vec<u8>, at: prop::sample::Index, bit in 0..8) {
            let mut tagged = tag.put(&value).to_vec();
            let at = at.index(tagged.len());
            tagged[at] ^= 1u8 << bit;
            let expected = if at < MAGIC.len() { TagStatus::Foreign } else { TagStatus::Corrupt };
            prop_assert_eq!(VerificationTag::find(&tagged), expected);
        }

        #[test]
        fn no_value_causes_a_panic(value: Vec<u8>, length: prop::sample::Index, tag in tags()) {
            prop_assert_eq!(VerificationTag::find(&value), TagStatus::Foreign);
            let tagged = tag.put(&value);
            let length = length.index(tagged.len());
            prop_assert_ne!(VerificationTag::find(&tagged[..length]), TagStatus::Intact(tag));
        }
    }
}
