//! A batch of dead letters: their headers, and the compression that makes a large one fit.

use std::fmt::Display;

use bytes::Bytes;
use config::{GroupSettings, TopicConfig};
use engine::share::Cause;
use protocol::batch::{BatchBuilder, BatchOptions, Compression, HEADER_LEN, Header, Record};
use protocol::ids::{Offset, TimestampMs};

use super::originals::{Content, Missing};
use super::partition::SharePartition;
use crate::logs::topic::stored_compression;

/// The size limit of a batch. A single dead letter may be larger.
const BYTES_MAX: usize = 1 << 20;
/// An upper bound on the size of a batch with one record, apart from its key, value and headers.
const OVERHEAD: usize = 128;

/// A record to write: its offset, the number of its deliveries, and the reason.
pub(super) type DeadLetterRecord = (i64, i16, Cause);

/// A batch with the first pending dead letters, ready to be sent.
#[derive(Debug)]
pub(super) struct DeadLetterBatch {
    pub(super) bytes: Bytes,
    pub(super) count: usize,
    /// The offsets of the dead letters that should have content, but have none.
    pub(super) missing: Vec<(i64, Missing)>,
}

/// All the settings that decide whether a dead letter fits into its topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SizeLimits {
    batch: Limit,
    decompressed: Limit,
    /// The codec and the level that the topic requires.
    compression: Option<(Compression, Option<i32>)>,
    pub(super) copies: bool,
    /// True if a dead letter that is too large is written without its content.
    pub(super) drops: bool,
}

/// A setting of the dead letter topic, and its value in bytes.
pub(super) type Limit = (&'static str, usize);

/// The size of a dead letter, and the limit that it exceeds.
pub(super) type Excess = (usize, Limit);

/// The reason why no batch was built.
#[derive(Debug)]
pub(super) enum BuildError {
    /// The first dead letter does not fit.
    TooLarge(Excess),
    /// There was no dead letter, or the codec has failed.
    Failed,
}

impl SizeLimits {
    pub(super) fn new(group: &GroupSettings, topic: &TopicConfig) -> Self {
        Self {
            batch: if topic.max_message_bytes <= topic.segment_bytes {
                ("max.message.bytes", topic.max_message_bytes)
            } else {
                ("segment.bytes", topic.segment_bytes)
            },
            decompressed: ("max.decompressed.message.bytes", topic.max_decompressed_message_bytes),
            compression: stored_compression(topic),
            copies: group.copies_dead_letters,
            drops: group.dead_letter_on_failure == "drop",
        }
    }

    /// Returns the size up to which dead letters share a batch. The margin is for a codec that
    /// enlarges them.
    pub(super) fn shared_bytes_max(&self) -> usize {
        self.batch.1.min(self.decompressed.1).min(BYTES_MAX) / 4 * 3
    }

    /// Compresses a batch if the topic demands it, or if it does not fit otherwise.
    fn compress(&self, mut batch: BatchBuilder) -> Result<Bytes, BuildError> {
        let check = |size: usize, limit: Limit| {
            if size <= limit.1 { Ok(()) } else { Err(BuildError::TooLarge((size, limit))) }
        };
        let size = batch.size_in_bytes();
        let needed = if size <= self.batch.1 { Compression::None } else { Compression::Zstd };
        let (compression, compression_level) = self.compression.unwrap_or((needed, None));
        if compression != Compression::None {
            check(size - HEADER_LEN, self.decompressed)?;
        }
        batch.set_options(BatchOptions { compression, compression_level, ..Default::default() });
        let bytes = batch.build(Offset::ZERO).map_err(|_| BuildError::Failed)?.into_bytes();
        check(bytes.len(), self.batch)?;
        // A compressed batch would keep the buffer of its uncompressed records alive.
        Ok(if compression == Compression::None { bytes } else { Bytes::copy_from_slice(&bytes) })
    }
}

impl DeadLetterBatch {
    /// Builds a batch with as many dead letters as fit. A dead letter has no [`Content`] if its
    /// group copies none.
    pub(super) fn build(
        share: &SharePartition,
        dead_letters: impl Iterator<Item = (DeadLetterRecord, Option<Content>)>,
        size_limits: &SizeLimits,
        now: TimestampMs,
    ) -> Result<Self, BuildError> {
        let mut dead_letters = dead_letters.peekable();
        let first = dead_letters.peek().ok_or(BuildError::Failed)?;
        let may_drop = size_limits.drops && matches!(first.1, Some(Ok(_)));
        let without_content = (first.0, Some(Err(Missing::TooLarge)));
        match Self::build_batch(share, dead_letters, size_limits, now) {
            Err(BuildError::TooLarge(_)) if may_drop => {
                Self::build_batch(share, [without_content].into_iter(), size_limits, now)
            }
            built => built,
        }
    }

    fn build_batch(
        share: &SharePartition,
        dead_letters: impl Iterator<Item = (DeadLetterRecord, Option<Content>)>,
        size_limits: &SizeLimits,
        now: TimestampMs,
    ) -> Result<Self, BuildError> {
        let mut batch = BatchBuilder::new(BatchOptions::default());
        let mut count = 0;
        let mut missing = Vec::new();
        for (dead_letter, content) in dead_letters {
            let reason = content.as_ref().and_then(|it| it.as_ref().err().copied());
            let parts = |it: Record| (it.key, it.value, it.headers);
            let (key, value, mut all_headers) =
                content.and_then(Result::ok).map(parts).unwrap_or_default();
            all_headers.extend(kip_1191_headers(share, dead_letter));
            if key.is_none() && value.is_none() {
                all_headers.extend(identity(share));
            }
            if let Some(reason) = reason {
                all_headers.push(header("content.missing", reason.reason()));
            }
            let size = OVERHEAD + len(&key) + len(&value) + size_of(&all_headers);
            if count > 0 && batch.size_in_bytes() + size > size_limits.shared_bytes_max() {
                break;
            }
            batch.append(now, key.as_deref(), value.as_deref(), &all_headers);
            if let Some(reason) = reason {
                missing.push((dead_letter.0, reason));
            }
            count += 1;
        }
        Ok(Self { bytes: size_limits.compress(batch)?, count, missing })
    }
}

fn len(bytes: &Option<Bytes>) -> usize {
    bytes.as_ref().map_or(0, Bytes::len)
}

fn size_of(headers: &[Header]) -> usize {
    headers.iter().map(|header| 10 + header.key.len() + len(&header.value)).sum()
}

/// Returns the headers of KIP-1191.
fn kip_1191_headers(
    share: &SharePartition,
    (offset, count, cause): DeadLetterRecord,
) -> [Header; 6] {
    let message = match cause {
        Cause::Rejected => "Offset rejected by client.",
        Cause::DeliveryLimit => "Offset delivery count exceeded the threshold.",
        Cause::Expired => "Offset expired before it was processed.",
    };
    [
        header("topic", &share.hosted.id.topic),
        header("partition", share.key.partition),
        header("offset", offset),
        header("group", &share.key.group),
        header("delivery.count", count),
        header("message", message),
    ]
}

/// Returns the headers that tell a record from a later one at its offset. That one has another
/// topic id, or a higher leader epoch.
fn identity(share: &SharePartition) -> [Header; 2] {
    let epoch = share.with(|state| state.epoch);
    [header("topic.id", share.key.topic), header("leader.epoch", epoch.get())]
}

fn header(name: &str, value: impl Display) -> Header {
    Header::new(format!("__dlq.errors.{name}"), Some(value.to_string()))
}
