//! Turns the bytes that a request carries for one partition into a batch that can be appended.
//!
//! Every record is checked, and a kilobyte can decompress to gigabytes. Work that would delay the
//! other connections of a thread is therefore moved to the blocking pool. A queue
//! (`RecordResources::decompressions`) admits only a few such requests at a time.

use bytes::Bytes;
use engine::controller::check_unlinked;
use engine::machine::Producer;
use protocol::ErrorCode;
use protocol::batch::validate::{RecordError, Rejected, Rules, Valid, produced};
use protocol::batch::{BatchHeader, Compression, RecordBatch, batches};

use crate::Broker;
use crate::logs::hosted::HostedTopic;

/// The maximum number of bytes that are decompressed for one request on the connection's own
/// thread: about 20 ms of work.
pub(super) const INLINE_DECOMPRESSION_MAX: usize = 16 << 20;

/// The highest level of zstd at which a connection's own thread compresses. It is the default.
const INLINE_ZSTD_LEVEL_MAX: i32 = 3;

/// The number of decompressed bytes that take as long as compressing one byte at that level.
const ZSTD_COST_PER_BYTE: usize = 4;

/// The least that compressing a batch takes from the budget, because a request may have thousands
/// of tiny batches.
const ZSTD_COST_MIN: usize = 64 << 10;

/// The records that a client has sent to a partition.
pub(super) enum Records {
    /// Valid records, which can be appended.
    Valid(RecordBatch),
    /// Records that are too slow to decompress or to compress on the connection's own thread.
    Deferred(Bytes, Rules),
}

/// The error for one partition of a produce request.
#[derive(Debug)]
pub(super) struct PartitionError {
    pub(super) code: ErrorCode,
    pub(super) message: Option<String>,
    /// The errors of individual records (KIP-467).
    pub(super) records: Vec<RecordError>,
}

impl PartitionError {
    pub(super) fn with_message(code: ErrorCode, message: String) -> Self {
        Self { code, message: Some(message), records: Vec::new() }
    }

    /// Returns the cause of INVALID_RECORD or KAFKA_STORAGE_ERROR. These have many causes, and few
    /// clients log their messages.
    pub(super) fn ambiguous_cause(&self) -> Option<&str> {
        if !matches!(self.code, ErrorCode::InvalidRecord | ErrorCode::KafkaStorageError) {
            return None;
        }
        match self.records.first() {
            Some(record) => Some(record.message.as_str()),
            None => self.message.as_deref(),
        }
    }

    /// Adds the name of the link and the address of its source, if a linked partition has refused
    /// the records.
    pub(super) fn explain_link(self, broker: &Broker, topic: Option<&HostedTopic>) -> Self {
        if self.code != ErrorCode::PolicyViolation || self.message.is_some() {
            return self;
        }
        let image = broker.image();
        let topic = topic.and_then(|topic| image.topics().by_id(topic.id));
        let copy = topic.filter(|topic| image.links().is_copy(topic.id));
        match copy.map(|topic| check_unlinked(topic, "write records", "switch", &image)) {
            Some(Err(refusal)) => Self { message: Some(refusal.message), ..self },
            // The topic has just been switched, and the partition is about to accept records.
            _ => ErrorCode::NotLeaderOrFollower.into(),
        }
    }
}

impl From<ErrorCode> for PartitionError {
    fn from(code: ErrorCode) -> Self {
        Self { code, message: None, records: Vec::new() }
    }
}

impl From<Rejected> for PartitionError {
    fn from(rejected: Rejected) -> Self {
        let Rejected { code, message, record_errors: records, .. } = rejected;
        Self { code, message: Some(message), records }
    }
}

impl Records {
    /// Validates the records now if that fits into `budget`, and otherwise defers the validation.
    /// `budget` is the number of bytes that the request may still decompress on this thread.
    /// Compression with zstd counts against it too.
    pub(super) fn validate_inline(
        bytes: Bytes,
        rules: Rules,
        budget: &mut usize,
    ) -> Result<Self, PartitionError> {
        if *budget == 0 && codec_of(&bytes) != Some(Compression::None) {
            // A codec decodes a whole block of up to 4 MiB before it notices the limit, and a
            // request may have many partitions.
            return Ok(Self::Deferred(bytes, rules));
        }
        let (cost_per_byte, cost_min) = match rules.compression {
            Some((codec, _)) if codec_of(&bytes) == Some(codec) => (1, 0),
            None | Some((Compression::None | Compression::Snappy | Compression::Lz4, _)) => (1, 0),
            Some((Compression::Zstd, None | Some(..=INLINE_ZSTD_LEVEL_MAX))) => {
                (ZSTD_COST_PER_BYTE, ZSTD_COST_MIN.max(bytes.len() * ZSTD_COST_PER_BYTE))
            }
            // These may compress only a few megabytes a second.
            Some((Compression::Gzip | Compression::Zstd, _)) => {
                return Ok(Self::Deferred(bytes, rules));
            }
        };
        if cost_min > *budget {
            return Ok(Self::Deferred(bytes, rules));
        }
        let len_max = rules.decompressed_len_max.min(*budget / cost_per_byte);
        match produced(bytes.clone(), &Rules { decompressed_len_max: len_max, ..rules }) {
            Ok(Valid { batch, decompressed_len }) => {
                *budget -= cost_min.max(decompressed_len * cost_per_byte);
                Ok(Self::Valid(batch))
            }
            Err(rejected)
                if rejected.exceeds_decompression_limit && len_max < rules.decompressed_len_max =>
            {
                // The budget is spent. The remaining records of the request are deferred too.
                *budget = 0;
                Ok(Self::Deferred(bytes, rules))
            }
            Err(rejected) => {
                // The error may have been in the last byte that the budget allowed, so assume that
                // all of it is spent.
                *budget = 0;
                Err(rejected.into())
            }
        }
    }

    /// Returns the header of the batch, or `None` if deferred records do not begin with one.
    pub(super) fn header(&self) -> Option<BatchHeader> {
        match self {
            Self::Valid(batch) => Some(*batch.header()),
            Self::Deferred(bytes, _) => Some(*batches(bytes.clone()).next()?.ok()?.header()),
        }
    }

    /// Returns the producer of the records, if they belong to a transaction.
    pub(super) fn transaction(&self) -> Option<Producer> {
        let header = self.header()?;
        let producer = Producer { id: header.producer_id, epoch: header.producer_epoch };
        header.is_transactional().then_some(producer)
    }

    /// Returns whether the records are validated, so that no expensive work remains.
    pub(super) fn is_validated(&self) -> bool {
        matches!(self, Self::Valid(_))
    }

    /// Returns the batch, and validates it now if that was deferred.
    pub(super) fn into_batch(self) -> Result<RecordBatch, PartitionError> {
        match self {
            Self::Valid(batch) => Ok(batch),
            Self::Deferred(bytes, rules) => Ok(produced(bytes, &rules)?.batch),
        }
    }
}

/// Returns the codec of the first batch, or `None` for a message set.
fn codec_of(bytes: &Bytes) -> Option<Compression> {
    Some(batches(bytes.clone()).next()?.ok()?.header().compression())
}

#[cfg(test)]
mod tests {
    use protocol::batch::{BatchBuilder, BatchOptions};
    use protocol::ids::{Offset, TimestampMs};

    use super::*;

    fn compressed(len: usize) -> Bytes {
        zeros(Compression::Zstd, len)
    }

    fn zeros(compression: Compression, len: usize) -> Bytes {
        let options = BatchOptions { compression, ..BatchOptions::default() };
        let mut builder = BatchBuilder::new(options);
        builder.append(TimestampMs(0), None, Some(&vec![0; len]), &[]);
        builder.build(Offset::ZERO).expect("zeros compress well").into_bytes()
    }

    #[test]
    fn decompression_is_deferred_once_the_request_has_used_up_its_budget() {
        let rules = Rules::at(TimestampMs(0));
        let mut budget = 1 << 20;
        let mut read =
            |len| Records::validate_inline(compressed(len), rules, &mut budget).expect("valid");
        assert!(read(700_000).is_validated());
        let second = read(700_000);
        assert!(!second.is_validated(), "together they are more than a megabyte");
        assert!(!read(1000).is_validated());
        assert!(second.into_batch().is_ok());
    }

    #[test]
    fn only_fast_compression_runs_inline_and_counts_against_the_budget() {
        use Compression::{Gzip, Lz4, Zstd};
        // The batch's codec and size, the topic's codec, and how many of 20 batches run inline.
        let cases = [
            (Compression::None, 500, (Zstd, Some(3)), 16),
            (Compression::None, 100_000, (Zstd, None), 2),
            (Compression::None, 300_000, (Zstd, Some(-1)), 0),
            (Gzip, 100_000, (Zstd, Some(3)), 2),
            (Compression::None, 500, (Zstd, Some(4)), 0),
            (Compression::None, 500, (Gzip, None), 0),
            (Compression::None, 500, (Lz4, None), 20),
            (Zstd, 500, (Zstd, Some(19)), 20),
        ];
        for (codec, len, target, expected) in cases {
            let rules = Rules { compression: Some(target), ..Rules::at(TimestampMs(0)) };
            let bytes = zeros(codec, len);
            let mut budget = 1 << 20;
            let mut inline_count = 0;
            for _ in 0..20 {
                let records =
                    Records::validate_inline(bytes.clone(), rules, &mut budget).expect("valid");
                inline_count += usize::from(records.is_validated());
                assert_eq!(records.into_batch().expect("valid").header().compression(), target.0);
            }
            assert_eq!(inline_count, expected, "{len} bytes from {codec:?} to {target:?}");
        }
    }

    /// Regression: a request could repeat a decompression bomb with an invalid record, and each was
    /// decompressed on the connection's thread.
    #[test]
    fn invalid_records_use_up_the_budget() {
        let rules = Rules { compacted: true, ..Rules::at(TimestampMs(0)) };
        let mut budget = 1 << 20;
        assert!(Records::validate_inline(compressed(700_000), rules, &mut budget).is_err());
        let second = Records::validate_inline(compressed(700_000), rules, &mut budget);
        assert!(second.is_ok_and(|records| !records.is_validated()));
    }

    /// Regression: the first block of each further partition was still decompressed.
    #[test]
    fn compressed_records_are_not_examined_without_a_budget() {
        let mut damaged = compressed(1000).to_vec();
        *damaged.last_mut().expect("a byte") ^= 1;
        let records = Records::validate_inline(damaged.into(), Rules::at(TimestampMs(0)), &mut 0);
        let error = records.expect("deferred").into_batch().err();
        assert_eq!(error.map(|error| error.code), Some(ErrorCode::CorruptMessage));
    }

    #[test]
    fn a_batch_that_is_too_large_is_refused_at_once() {
        let rules = Rules { decompressed_len_max: 1000, ..Rules::at(TimestampMs(0)) };
        let error = Records::validate_inline(compressed(2000), rules, &mut (1 << 20)).err();
        assert_eq!(error.map(|error| error.code), Some(ErrorCode::MessageTooLarge));
    }
}
