//! The requests with which brokers keep topics and disks within their budgets.

use uuid::Uuid;

use super::messages;

messages! {
    /// Asks a broker for the partitions that it leads in topics with a budget
    /// (`retention.topic.bytes`).
    #[derive(Debug, Default)]
    DescribeSegments {}

    /// The segments of a partition on its leader.
    #[derive(Debug, Default)]
    PartitionSegments {
        /// The topic.
        topic_id: Uuid,
        /// The partition's index.
        partition: i32,
        /// The leader epoch.
        leader_epoch: i32,
        /// The size of all records from the log start offset on.
        bytes: i64,
        /// The segments that may be deleted, oldest first.
        segments: Vec<SegmentSize>,
    }

    /// A segment that may be deleted.
    #[derive(Debug, Default)]
    SegmentSize {
        /// The offset after its last record.
        end: i64,
        /// The size of its records.
        bytes: i64,
        /// The timestamp of its newest record, in milliseconds since 1970.
        max_timestamp: i64,
    }

    /// Asks a leader to delete the records that exceed the budget of their topic. A repeated
    /// request is harmless.
    #[derive(Debug, Default)]
    TrimToBudget {
        /// The budget for which the deletion was planned, in bytes. A leader that knows another one
        /// ignores the request.
        budget: i64,
        /// The partitions.
        partitions: Vec<NewStart>,
    }

    /// Tells a leader that the disk of a replica is under pressure, and asks it to delete records
    /// early. The response has the highest log start that the leader would accept for each
    /// partition, so a request for the start 0 only asks for that.
    #[derive(Debug, Default)]
    FreeSpace {
        /// The broker with that disk. With −1, the starts are local ones: tiered topics offload
        /// only records that the object store has.
        replica: i32,
        /// The partitions.
        partitions: Vec<NewStart>,
    }

    /// A log start offset that a leader is asked for.
    #[derive(Debug, Default)]
    NewStart {
        /// The topic.
        topic_id: Uuid,
        /// The partition's index.
        partition: i32,
        /// The leader epoch in which the offset was chosen.
        leader_epoch: i32,
        /// The first offset to keep.
        start: i64,
    }
}
