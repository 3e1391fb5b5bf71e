//! A broker's use of the object store.

use super::messages;

messages! {
    /// Asks a broker about the partitions that it leads, except those of coordinators. Without a
    /// store, it reports none.
    #[derive(Debug, Default)]
    DescribeUploads {
        /// The topics; empty for all.
        topics: Vec<String>,
    }

    /// The parts of a partition that its leader and the store have.
    #[derive(Debug, Default)]
    PartitionUploads {
        /// The topic.
        topic: String,
        /// The partition's index.
        partition: i32,
        /// True if new records go to the store.
        is_backed_up: bool,
        /// The log start offset.
        start: i64,
        /// The first offset on the leader's disk.
        local_start: i64,
        /// The end of the records in the store; `None` if it has none.
        remote_end: Option<i64>,
        /// The size of the leader's log.
        local_bytes: i64,
        /// The size of the records in the store; `None` if the leader does not know it yet.
        remote_bytes: Option<i64>,
        /// The size of the records that wait for their upload.
        lag_bytes: i64,
        /// The first offset that neither the leader nor an intact remote segment has, if there is
        /// one.
        lost_start: Option<i64>,
        /// The end of the lost offsets that follow it without a gap.
        lost_end: Option<i64>,
    }

    /// Asks a broker for the state of its store. The response is `None` if it has no store, and
    /// needs none.
    #[derive(Debug, Default)]
    DescribeStore {}

    /// The state of a broker's store. The sizes are sums over its [`PartitionUploads`].
    #[derive(Debug, Default)]
    StoreState {
        /// True if the broker has no store, although it leads partitions whose old records are in
        /// one.
        is_absent: bool,
        /// True if the broker writes and deletes nothing there.
        is_read_only: bool,
        /// True if the broker has found a backup of its cluster there.
        is_confirmed: bool,
        /// The number of backups that other clusters have written.
        foreign_backups: i64,
        /// The number of those that this cluster was not restored from, and that may have records
        /// which it lacks.
        unrelated_backups: i64,
        /// The number of partitions in the cluster whose records in the store are known to be
        /// incomplete.
        damaged_partitions: i64,
        /// The age of the newest consistent backup, if this broker takes the backups.
        backup_age_ms: Option<i64>,
        /// The time between two backups.
        backup_interval_ms: i64,
        /// The size of the logs that it leads.
        local_bytes: i64,
        /// The size of their records in the store, as far as it is known.
        remote_bytes: i64,
        /// The size of their records that wait for an upload.
        lag_bytes: i64,
        /// The number of partitions in which more than two full remote segments wait.
        partitions_behind: i64,
    }

    /// Asks a broker to write, list, read and delete a test object. It only lists a read-only
    /// store. The response has a message for each step that has failed.
    #[derive(Debug, Default)]
    ProbeStore {}
}
