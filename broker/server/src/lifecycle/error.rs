//! The errors that keep a broker from starting, or force it to stop. Each says what failed, and
//! where.

use std::io;

use engine::controller::ApiError;
use raft::SubmitError;

use crate::logs::dirs::LogsError;
use crate::net::jwks::JwksError;
use crate::net::tls_error::TlsError;

/// The reason why a broker did not start, or had to stop.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A log dir cannot be used.
    #[error(transparent)]
    LogDirs(#[from] LogsError),
    /// The metadata log cannot be used.
    #[error(transparent)]
    Raft(#[from] raft::StartError),
    /// This node has adopted Kafka's data, but its controllers have not.
    #[error(
        "the cluster has none of the topics that this node has adopted from Apache Kafka, so its controllers were probably started \
         with empty directories. The partitions are unchanged. See \"Troubleshooting\" in docs/migrating/adoption.md"
    )]
    NotAdopted,
    /// This node was restored from a backup, but its cluster was bootstrapped with other metadata.
    #[error(
        "the cluster does not come from the restore of this node: its controllers were not restored, used another backup or other \
         options, or have lost other records. The partitions are unchanged. Empty the directories of the nodes that differ, and run the \
         same `sapwood server restore` on them. A node with empty directories can also copy its replicas from the others"
    )]
    OtherRestore,
    /// The controller refused to register this broker.
    #[error("the controller refused to register this broker: {0}")]
    Refused(ApiError),
    /// The controller did not respond.
    #[error("the controller did not register this broker: {0}")]
    Unregistered(#[from] SubmitError),
    /// A listener cannot be bound to its address.
    #[error("cannot listen on {address} for the listener {listener}: {error}{}", advice(error))]
    Bind {
        /// The listener's name.
        listener: String,
        /// The address, as configured.
        address: String,
        /// The system's error.
        error: io::Error,
    },
    /// The settings of the object store are invalid.
    #[error("{0}")]
    Store(String),
    /// The audit log cannot be written.
    #[error("cannot write the audit log {0}")]
    Audit(String),
    /// The keys of an OAuth provider cannot be read, so no client could log in with a token.
    #[error(transparent)]
    Keys(#[from] JwksError),
    /// The TLS settings of a listener, or of connections to other nodes, cannot be used.
    #[error("cannot set up TLS for {listener}: {error}")]
    Tls {
        /// The listener's name.
        listener: String,
        /// The reason.
        error: TlsError,
    },
    /// The metadata log failed while the broker was running.
    #[error("the metadata log has failed, and the broker cannot run without it: {0}")]
    MetadataFailed(String),
    /// A critical task has panicked. Its message is in the log.
    #[error("{0} has failed; the broker is stopping so that others can take over")]
    TaskFailed(&'static str),
    /// Any other error from the system.
    #[error(transparent)]
    Io(#[from] io::Error),
}

fn advice(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::AddrInUse => {
            ". Another process is using the port: stop it, or choose another port"
        }
        io::ErrorKind::AddrNotAvailable => {
            ". This machine does not have the address: use one that it has"
        }
        io::ErrorKind::PermissionDenied => {
            ". Ports below 1024 require root privileges: choose a higher one"
        }
        _ => "",
    }
}
