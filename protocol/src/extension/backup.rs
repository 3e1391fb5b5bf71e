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
        /// True if it is foreign, and may have records that this cluster has never had: the cluster
        /// was not restored from this backup or a later one.
        is_unrelated: bool,
        /// True if it has each transaction completely or not at all, no partition is behind, and it
        /// is not damaged.
        is_consistent: bool,
        /// True if it only announces that its cluster uses the store.
        is_empty: bool,
        /// True if it, or an object that it needs, is known to be missing or damaged.
        is_damaged: bool,
    }

    /// Asks a broker for one step of a backup. The response of the first and of the last step has
    /// bytes in the broker's own format.
    #[derive(Debug, Default)]
    TakeBackup {
        /// The number of the step.
        step: i8,
        /// A random number, which all steps of one attempt share.
        attempt: i64,
        /// The incremental series, in the last step.
        series: Uuid,
        /// A backup generation that the broker's metadata must have.
        backup_generation: i64,
    }

    /// Lets the foreign backups expire like this cluster's own, because their clusters are gone.
    #[derive(Debug, Default)]
    ClaimBackups {
        /// The keys of the foreign backups. The request fails if there is another one.
        keys: Vec<String>,
        /// Allows backups that this cluster was not restored from, whose records it may never have
        /// had.
        accepts_loss: bool,
    }

    /// Asks a broker which records the store loses once the foreign backups expire.
    #[derive(Debug, Default)]
    DescribeForeignBackups {}

    /// The records that only foreign backups have.
    #[derive(Debug, Default)]
    ForeignRecords {
        /// Their topics, sorted.
        topics: Vec<String>,
        /// The size of the objects that only those backups need.
        bytes: i64,
        /// True if the store has too many objects to list, so that there may be more bytes.
        is_lower_bound: bool,
    }

    /// Declares a store without backups to be this cluster's, although the cluster has uploaded
    /// records elsewhere.
    #[derive(Debug, Default)]
    InitializeStore {}
}
