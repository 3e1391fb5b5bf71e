//! The disk space that a deletion of records frees.

use uuid::Uuid;

use super::messages;

messages! {
    /// Asks a broker what a deletion of records would free in its replicas. It leaves out the
    /// topics on which the user lacks Delete.
    #[derive(Debug, Default)]
    PredictTrim {
        /// The partitions.
        partitions: Vec<PlannedTrim>,
    }

    /// The deletion of the records before an offset, which may have happened already.
    #[derive(Debug, Default)]
    PlannedTrim {
        /// The topic.
        topic_id: Uuid,
        /// The partition's index.
        partition: i32,
        /// The first offset to keep.
        start: i64,
    }

    /// The effect of such a deletion on one replica.
    #[derive(Debug, Default)]
    TrimEffect {
        /// The topic.
        topic_id: Uuid,
        /// The partition's index.
        partition: i32,
        /// The size of the records before the offset that are still in the replica's segments.
        deleted_bytes: i64,
        /// The part of them that is freed on the disk.
        freed_bytes: i64,
        /// A later offset that would free more, or −1 if no segment keeps deleted records.
        better_start: i64,
        /// True if the files stay for `file.delete.delay.ms`, because no disk is full.
        is_delayed: bool,
    }
}
