//! The backups in the object store.

use uuid::Uuid;

use super::messages;

messages! {
    /// Asks a broker for the backups in its store, oldest first.
    #[derive(Debug, Default)]
    ListBackups {}

    /// A backup.
    #[derive(Debug, Default)]
    ListedBackup {
        /// The key of its object.
        key: String,
        /// The cluster that has written it.
        cluster_id: String,
        /// Its age in milliseconds.
        age_ms: i64,
        /// Its size.
        bytes: i64,
        /// True if this cluster has written or claimed it. Otherwise it is foreign.
        is_own: bool,
        /// True if it has each transaction completely or not at all, and no partition is behind.
        is_consistent: bool,
        /// True if it only announces that its cluster uses the store.
        is_empty: bool,
    }

    /// Asks a broker for one step of a backup. The response of the first and of the last step has bytes in the broker's own format.
    #[derive(Debug, Default)]
    TakeBackup {
        /// The number of the step.
        step: i8,
        /// A random number, which all steps of one attempt share.
        attempt: i64,
        /// The chain, in the last step.
        chain: Uuid,
        /// A round that the broker's metadata must have.
        round: i64,
    }

    /// Declares that no other cluster needs the store.
    #[derive(Debug, Default)]
    ClaimBackups {
        /// The keys of the foreign backups. The request fails if there is another one.
        keys: Vec<String>,
        /// Allows a backup into a store that has none, although the cluster has uploaded records.
        begins_again: bool,
    }
}
