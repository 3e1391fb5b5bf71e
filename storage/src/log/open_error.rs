//! Errors that can occur when a log is opened.

use std::io;

use protocol::ids::{Offset, TopicId};

use crate::checkpoint;
use crate::compact::CompactError;
use crate::segment::WalkError;

/// The reason why a log cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The disk failed. The log dir must be taken offline.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The directory belongs to another topic, which once had the same name.
    #[error("the directory belongs to the topic with id {found}, not {expected}")]
    TopicId {
        /// The topic that the log should belong to.
        expected: TopicId,
        /// The topic ID in the directory.
        found: TopicId,
    },
    /// The topic ID in the directory cannot be read.
    #[error(transparent)]
    Identity(checkpoint::ReadError),
    /// The directory has no segments, although the log had records: they are lost, or a disk is not
    /// mounted yet. Nothing was changed. The log can be opened when the files are back.
    #[error("the log's segments are missing, although it had records up to offset {up_to}")]
    Gone {
        /// The offset below which everything was durable.
        up_to: Offset,
    },
    /// A later release wrote some of the data, and this release would misinterpret it.
    #[error("{what} has version {version}, which requires a later release of Sapwood")]
    Newer {
        /// The file or the kind of data.
        what: String,
        /// Its version.
        version: String,
    },
    /// An adopted log has a message from before Kafka 0.11.
    #[error(
        "the log has records of message format {format} from offset {from} on, but Sapwood stores only format 2. Go back to Kafka with \
         `sapwood server release`, and delete these records there"
    )]
    OldFormat {
        /// The format: 0 or 1.
        format: u8,
        /// The offset after the batch that precedes the message.
        from: Offset,
    },
    /// A batch is damaged, in a place where the log cannot be truncated.
    #[error("the log is damaged: {0}")]
    Damaged(String),
}

impl From<checkpoint::ReadError> for OpenError {
    fn from(error: checkpoint::ReadError) -> Self {
        match error {
            checkpoint::ReadError::Io { error, .. } => Self::Io(error),
            malformed => Self::Identity(malformed),
        }
    }
}

impl From<CompactError> for OpenError {
    fn from(error: CompactError) -> Self {
        match error {
            CompactError::Io(error) => Self::Io(error),
            CompactError::Batch(error) => Self::Damaged(error.to_string()),
            CompactError::Stopped => unreachable!("opening a log does not compact it"),
        }
    }
}

impl From<WalkError> for OpenError {
    fn from(error: WalkError) -> Self {
        match error {
            WalkError::Io(error) => Self::Io(error),
            other => Self::Damaged(other.to_string()),
        }
    }
}
