//! The commands in the log. Their JSON form is a durable format, which all brokers of a cluster
//! must read in the same way.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The id of a session: the transaction that opened it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct SessionId(pub(crate) i64);

/// The id of a connection. It is random, so that it is unique among all brokers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct ConnectionId(pub(crate) u64);

/// A command to the store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Command {
    /// Opens a session for a client at `address`. `secret` is a hash of the session's password.
    Open { connection: ConnectionId, address: String, secret: Data, timeout_ms: u16 },
    /// Moves a session to a new connection. Changes from its earlier connection are refused from
    /// now on.
    Resume { session: SessionId, connection: ConnectionId, secret: Data },
    /// Makes a change on behalf of a session.
    Change { session: SessionId, connection: ConnectionId, change: Change },
    /// Ends a session, unless it has been renewed after transaction `renewed`. Any broker may send
    /// it.
    Expire { session: SessionId, renewed: i64 },
    /// Changes nothing. A broker that has applied it has also applied everything that was committed
    /// before it was sent.
    Sync,
}

/// A change that a session makes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Change {
    Create {
        path: String,
        data: Option<Data>,
        ephemeral: bool,
        sequential: bool,
    },
    SetData {
        path: String,
        data: Option<Data>,
        version: i32,
    },
    Delete {
        path: String,
        version: i32,
    },
    /// Reports that the client is alive.
    Renew,
    /// Ends the session, and deletes its ephemeral nodes.
    Close,
}

/// Bytes, which are written in Base64.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Data(pub(crate) Vec<u8>);

impl Serialize for Data {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&STANDARD.encode(&self.0))
    }
}

impl<'de> Deserialize<'de> for Data {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        STANDARD.decode(String::deserialize(deserializer)?).map(Self).map_err(D::Error::custom)
    }
}
