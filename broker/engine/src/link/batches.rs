//! The comparison of the batches that two clusters have at one offset.

use protocol::batch::BatchHeader;
use protocol::ids::Offset;

/// Returns whether two logs have different records at an offset, given the first batch that each
/// returns for it. Returns `None` if a log cannot tell, because retention or compaction has removed
/// its batch.
pub fn have_diverged(
    at: Offset,
    one: Option<BatchHeader>,
    other: Option<BatchHeader>,
) -> Option<bool> {
    let [one, other] = [one, other].map(|header| header.filter(|batch| batch.base_offset <= at));
    let (one, other) = one.zip(other)?;
    // Compaction keeps these fields.
    let origin = |batch: &BatchHeader| {
        (
            batch.base_offset,
            batch.last_offset_delta,
            batch.producer_id,
            batch.producer_epoch,
            batch.base_sequence,
        )
    };
    let is_uncompacted = |batch: &BatchHeader| batch.record_count - 1 == batch.last_offset_delta;
    // Another codec, or a delete horizon, changes the checksum.
    let has_other_content = one.max_timestamp != other.max_timestamp
        || (one.attributes == other.attributes && one.crc != other.crc);
    Some(
        origin(&one) != origin(&other)
            || (is_uncompacted(&one) && is_uncompacted(&other) && has_other_content),
    )
}

#[cfg(test)]
mod tests {
    use protocol::batch::{BatchBuilder, BatchOptions};
    use protocol::ids::TimestampMs;

    use super::*;

    fn header(value: &str) -> Option<BatchHeader> {
        let mut builder = BatchBuilder::new(BatchOptions::default());
        builder.append(TimestampMs(0), None, Some(value.as_bytes()), &[]);
        builder.build(Offset(5)).ok().map(|batch| *batch.header())
    }

    #[test]
    fn batches_without_a_producer_id_are_told_apart_by_their_content() {
        assert_eq!(have_diverged(Offset(5), header("a"), header("a")), Some(false));
        assert_eq!(have_diverged(Offset(5), header("a"), header("b")), Some(true));
        assert_eq!(have_diverged(Offset(4), header("a"), header("b")), None);
        assert_eq!(have_diverged(Offset(5), None, header("b")), None);
    }
}
