//! The records of share groups, as the leaders of their partitions see them.

use super::messages;

messages! {
    /// Asks a broker about the partitions that it delivers to a share group.
    #[derive(Debug, Default)]
    DescribeQueues {
        /// The group.
        group: String,
    }

    /// The unfinished records of a share group in one partition.
    #[derive(Debug, Default)]
    Queue {
        /// The topic.
        topic: String,
        /// The partition.
        partition: i32,
        /// The number of members that have a session with the leader.
        sessions: i32,
        /// The first unfinished record; −1 while the state is being loaded.
        start: i64,
        /// The number of its deliveries.
        deliveries: i16,
        /// The member that holds it.
        holder: Option<String>,
        /// The records that members hold.
        held: i64,
        /// The records that wait for the end of a backoff or a delay.
        waiting: i64,
        /// The records that wait for an earlier one with their key.
        blocked: i64,
        /// The records that are being written to the dead-letter topic.
        archiving: i64,
        /// The failures and limits that keep records from being delivered, in sentences.
        blockers: Vec<String>,
    }

    /// Tells a broker that the sender has records for share groups, and no fetch that waits for
    /// them.
    #[derive(Debug, Default)]
    HintBacklogs {
        /// The hashes of the groups' names.
        groups: Vec<i64>,
    }
}
