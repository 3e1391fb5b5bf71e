//! The backups in the object store.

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
        /// Its age in milliseconds, or −1 if it cannot be read.
        age_ms: i64,
        /// Its size.
        bytes: i64,
        /// True if this cluster has written or claimed it. Otherwise it is foreign.
        is_own: bool,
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
