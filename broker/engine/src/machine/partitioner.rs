//! Maps a group id or transactional id to the partition of a coordinator's topic that stores it.

use protocol::ids::PartitionIndex;

/// Returns the partition that stores this name: the absolute value of the name's Java `hashCode`,
/// modulo `partitions`. This matches Kafka, so data written by a Kafka cluster is found in the same
/// partition. `partitions` must be at least 1.
pub fn partition_for(name: &str, partitions: i32) -> PartitionIndex {
    assert!(partitions > 0, "a topic has at least one partition");
    let hash = name
        .encode_utf16()
        .fold(0i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(i32::from(unit)));
    // `i32::MIN` has no absolute value, and counts as 0, as in Kafka.
    PartitionIndex(hash.checked_abs().unwrap_or(0) % partitions)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_map_to_the_same_partitions_as_in_kafka() {
        assert_eq!(partition_for("logstash", 50), PartitionIndex(49));
        assert_eq!(partition_for("grüße-😀", 50), PartitionIndex(27));
        // This text hashes to the smallest integer.
        assert_eq!(partition_for("polygenelubricants", 50), PartitionIndex(0));
        assert_eq!(partition_for("", 50), PartitionIndex(0));
    }
}
