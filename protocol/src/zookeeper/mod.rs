//! ZooKeeper's client protocol, as far as Kafka's old clients and tools use it.
//!
//! Each message is a frame: a four-byte length, then fields in the Jute encoding. A connection
//! begins with a [`Handshake`]. After that, a request has an id (`xid`) and an operation code, and
//! a response has that id, a transaction id (`zxid`) and an error code.

mod jute;
mod request;
mod response;

pub use jute::{Malformed, Reader, Writer};
pub use request::{CreateMode, Handshake, Request, op};
pub use response::{Code, Event, EventKind, Response, Stat};

/// The topic that holds the log of Sapwood's ZooKeeper service.
pub const LOG_TOPIC: &str = "__zookeeper";
/// The client id of the service. Brokers reject changes to the log from any other client id.
pub const CLIENT_ID: &str = "sapwood-zookeeper";

/// The version in a request that matches every version of a node.
pub const ANY_VERSION: i32 = -1;

/// The only supported ACL: all permissions, for the scheme `world` and the id `anyone`.
const OPEN_ACL: (i32, &str, &str) = (31, "world", "anyone");
