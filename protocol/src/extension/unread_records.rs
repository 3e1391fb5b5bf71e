//! The records after committed offsets, which a leader describes to a group coordinator. Times are
//! in milliseconds.

use super::messages;

messages! {
    /// Asks a broker for the partitions that it leads among these.
    #[derive(Debug, Default)]
    DescribeUnreadRecords {
        /// The partitions.
        partitions: Vec<CommittedOffsets>,
    }

    /// The offsets that groups have committed in a partition.
    #[derive(Debug, Default)]
    CommittedOffsets {
        /// The topic.
        topic: String,
        /// The partition's index.
        partition: i32,
        /// The offsets, ascending. If there are none, the leader reads no records.
        offsets: Vec<i64>,
    }

    /// A partition on its leader.
    #[derive(Debug, Default)]
    PartitionUnreadRecords {
        /// The topic.
        topic: String,
        /// The partition's index.
        partition: i32,
        /// The log start offset.
        start: i64,
        /// The high watermark.
        end: i64,
        /// The unread records that the leader could read, in the order of the request.
        unread_records: Vec<UnreadRecords>,
    }

    /// The records after one committed offset.
    #[derive(Copy, Debug, Default)]
    UnreadRecords {
        /// The committed offset.
        committed: i64,
        /// The first of the records, if there are any.
        first: Option<FirstUnread>,
        /// The recent rate at which the partition grows.
        bytes_per_second: i64,
    }

    /// The first record after a committed offset.
    #[derive(Copy, Debug, Default)]
    FirstUnread {
        /// Its offset.
        offset: i64,
        /// Its timestamp, since 1970.
        timestamp: i64,
        /// The time until the limits of its partition delete it.
        expires_ms: Option<i64>,
        /// `retention.ms`, if the topic deletes records by age.
        retention_ms: Option<i64>,
        /// `retention.topic.bytes`.
        budget: Option<i64>,
        /// The time for which `retention.min.ms` still protects it from that budget.
        kept_ms: i64,
        /// The size of the later segments.
        later_bytes: i64,
        /// The last stable offset of its partition, at which `read_committed` consumers stop.
        last_stable: i64,
    }
}
