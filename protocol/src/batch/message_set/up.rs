//! Converts a produced message set to a batch.

use bytes::Bytes;

use super::message::{Format, Message};
use super::{COMPRESSED_COST_MIN, DECOMPRESSED_LEN_MAX};
use crate::ErrorCode;
use crate::batch::validate::{
    Rejected, Rules, check_size, exceeds_decompression_limit, invalid, rejected,
};
use crate::batch::{BatchBuilder, BatchOptions, Compression, CompressionError, TimestampType};
use crate::ids::Offset;

/// Converts a message set to one batch, which the caller validates like any other. Other data is
/// returned unchanged. As in Kafka, the producer's offsets are ignored. Also returns the part of
/// [`Rules::decompressed_len_max`] that the conversion has used.
pub(in crate::batch) fn to_batch(
    records: Bytes,
    rules: &Rules,
) -> Result<(Bytes, usize), Rejected> {
    if Format::of_first(&records).is_none() {
        return Ok((records, 0));
    }
    let limit = rules.decompressed_len_max.min(DECOMPRESSED_LEN_MAX);
    let options = BatchOptions::default();
    let mut batch = Conversion { builder: BatchBuilder::new(options), options, limit, left: limit };
    let mut rest: &[u8] = &records;
    while !rest.is_empty() {
        let message = batch.take(&mut rest)?;
        if message.compression == Compression::None {
            batch.spend(message.size_in_bytes())?;
            batch.append(&message);
        } else {
            check_size(message.size_in_bytes(), rules)?;
            batch.append_inner(&message)?;
        }
    }
    let Conversion { mut builder, mut options, left, .. } = batch;
    // Validation rejects zstd in old requests, but applies it afterwards if it is the topic's
    // codec.
    if let Some(of_topic) = rules.compression.filter(|(codec, _)| *codec != Compression::Zstd) {
        (options.compression, options.compression_level) = of_topic;
    }
    builder.set_options(options);
    let built = builder.build(Offset::ZERO).map_err(|error| invalid(error.to_string()))?;
    Ok((built.into_bytes(), limit - left))
}

struct Conversion {
    builder: BatchBuilder,
    options: BatchOptions,
    /// The maximum uncompressed size of all messages together.
    limit: usize,
    /// The rest of that limit.
    left: usize,
}

impl Conversion {
    fn take<'a>(&mut self, rest: &mut &'a [u8]) -> Result<Message<'a>, Rejected> {
        let message = take(rest)?;
        if message.timestamp_type == TimestampType::LogAppendTime {
            // Validation rejects this type.
            self.options.timestamp_type = message.timestamp_type;
        }
        Ok(message)
    }

    fn spend(&mut self, len: usize) -> Result<(), Rejected> {
        self.left =
            self.left.checked_sub(len).ok_or_else(|| exceeds_decompression_limit(self.limit))?;
        Ok(())
    }

    fn append(&mut self, message: &Message<'_>) {
        self.builder.append(message.timestamp, message.key, message.value, &[]);
    }

    fn append_inner(&mut self, wrapper: &Message<'_>) -> Result<(), Rejected> {
        let inner = decompress_wrapper(wrapper, self.left)?
            .ok_or_else(|| exceeds_decompression_limit(self.limit))?;
        self.spend(inner.len().max(COMPRESSED_COST_MIN))?;
        self.options.compression = wrapper.compression;
        let mut rest: &[u8] = &inner;
        loop {
            let message = unnested(self.take(&mut rest)?)?;
            self.append(&message);
            if rest.is_empty() {
                return Ok(());
            }
        }
    }
}

/// Takes a message from the front of `rest`.
pub(super) fn take<'a>(rest: &mut &'a [u8]) -> Result<Message<'a>, Rejected> {
    Message::take(rest).map_err(|damage| {
        rejected(ErrorCode::CorruptMessage, format!("a message is damaged: {damage}"))
    })
}

/// Returns the inner messages of a wrapper, or `None` if they have more than `limit` bytes.
pub(super) fn decompress_wrapper(
    wrapper: &Message<'_>,
    limit: usize,
) -> Result<Option<Bytes>, Rejected> {
    let Message { format, compression, value, .. } = *wrapper;
    if compression == Compression::Zstd {
        let reason = "zstd requires record format 2";
        return Err(rejected(ErrorCode::UnsupportedCompressionType, reason));
    }
    match format.decompress(compression, value.unwrap_or_default(), limit) {
        Ok(inner) => Ok(Some(inner)),
        Err(CompressionError::TooLarge { .. }) => Ok(None),
        Err(error) => Err(rejected(ErrorCode::CorruptMessage, error.to_string())),
    }
}

/// Rejects an inner message that is itself a wrapper.
pub(super) fn unnested(inner: Message<'_>) -> Result<Message<'_>, Rejected> {
    match inner.compression {
        Compression::None => Ok(inner),
        _ => Err(invalid("a compressed message contains another compressed message")),
    }
}
