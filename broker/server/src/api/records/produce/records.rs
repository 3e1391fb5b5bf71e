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

/// The records that a client has sent to a partition.
pub(super) enum Records {
    /// Valid records, which can be appended.
    Valid(RecordBatch),
    /// Records that are too large to decompress on the connection's own thread, or that must be
    /// recompressed.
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
    /// Validates the records now if they decompress to at most `budget` bytes, and otherwise defers
    /// the validation. `budget` is the number of bytes that the request may still decompress on
    /// this thread.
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
        if needs_slow_codec(&bytes, &rules) {
            return Ok(Self::Deferred(bytes, rules));
        }
        let inline_rules =
            Rules { decompressed_len_max: rules.decompressed_len_max.min(*budget), ..rules };
        match produced(bytes.clone(), &inline_rules) {
            Ok(Valid { batch, decompressed_len }) => {
                *budget -= decompressed_len;
                Ok(Self::Valid(batch))
            }
            Err(rejected)
                if rejected.exceeds_decompression_limit && *budget < rules.decompressed_len_max =>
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

/// Returns whether the topic stores the records with another codec, which may compress only a few
/// megabytes a second.
fn needs_slow_codec(bytes: &Bytes, rules: &Rules) -> bool {
    let Some((codec @ (Compression::Gzip | Compression::Zstd), _)) = rules.compression else {
        return false;
    };
    codec_of(bytes) != Some(codec)
}

#[cfg(test)]
mod tests {
    use protocol::batch::{BatchBuilder, BatchOptions};
    use protocol::ids::{Offset, TimestampMs};

    use super::*;

    fn compressed(len: usize) -> Bytes {
        let options = BatchOptions { compression: Compression::Zstd, ..BatchOptions::default() };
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
