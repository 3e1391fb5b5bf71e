//! The errors of the reader.

use std::io;
use std::path::PathBuf;

use protocol::batch::BatchError;
use protocol::ids::Offset;
use protocol::kraft::RecordError;

use super::releases::{LATEST, OLDEST};

/// The reason why Kafka's metadata cannot be read, and the file or directory concerned.
#[derive(Debug, thiserror::Error)]
#[error("{path}: {problem}")]
pub struct ReadError {
    /// The file or directory.
    pub path: PathBuf,
    /// The reason.
    pub problem: Problem,
}

/// The reason why Kafka's metadata cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum Problem {
    /// An I/O error.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// A batch is damaged, and is not the torn end of the log.
    #[error("a batch is damaged: {0}. Start Kafka to repair the metadata log, and stop it again")]
    Damaged(#[from] BatchError),
    /// A snapshot does not end with its footer.
    #[error("the file is not a complete KRaft snapshot: it has no footer")]
    NoFooter,
    /// The log does not continue where the snapshot or the previous segment ends.
    #[error(
        "the metadata records from offset {from} up to {to} are missing. Restore the missing snapshot or segment"
    )]
    Gap {
        /// The first missing offset.
        from: Offset,
        /// The offset after the gap.
        to: Offset,
    },
    /// A record cannot be decoded.
    #[error("offset {offset}: {error}. Sapwood reads metadata.version {OLDEST} to {LATEST}")]
    Undecodable {
        /// The offset of the record.
        offset: Offset,
        /// The reason.
        error: RecordError,
    },
    /// A record does not fit the records before it, or has a value that Sapwood does not support.
    #[error("offset {offset}: {reason}")]
    Rejected {
        /// The offset of the record.
        offset: Offset,
        /// The reason.
        reason: String,
    },
    /// The records result in an invalid state.
    #[error("the metadata is inconsistent: {0}")]
    Inconsistent(String),
    /// No record sets `metadata.version`.
    #[error(
        "the metadata has no metadata.version: the node has never joined a cluster, or its Kafka is older than 3.3"
    )]
    NoVersion,
    /// `metadata.version` is older than all supported levels.
    #[error(
        "metadata.version is at level {0}; supported: {OLDEST} to {LATEST}. Raise it with `kafka-features.sh upgrade`"
    )]
    TooOld(i16),
    /// `metadata.version` is newer than all supported levels.
    #[error(
        "metadata.version is at level {0}; supported: {OLDEST} to {LATEST}. Use a later release of Sapwood"
    )]
    TooNew(i16),
}
