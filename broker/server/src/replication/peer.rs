//! Connections to the brokers that this broker replicates from.

use client::Error;
use client::connection::Connection;
use protocol::ErrorCode;
use protocol::ids::NodeId;

use crate::node::Broker;

/// The reason why an exchange with another broker has failed. A fetcher then starts another session.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PeerError {
    #[error("its address is unknown")]
    UnknownAddress,
    #[error(transparent)]
    Client(#[from] Error),
    #[error("it responded with {0}")]
    Refused(ErrorCode),
}

/// Connects to another broker on behalf of one of this broker's tasks.
pub(super) async fn connect(
    broker: &Broker,
    to: NodeId,
    task: &str,
) -> Result<Connection, PeerError> {
    Ok(broker.peers.connect(to, task).await.ok_or(PeerError::UnknownAddress)??)
}
