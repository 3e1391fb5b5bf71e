//! The store: the replicated state, which consists of the sessions and the tree.
//!
//! ```text
//! Open ──► attached to a connection ──Close, Expire──► ended, with its ephemeral nodes
//!             ▲                │
//!             └─Renew, Resume──┘
//! ```

use std::collections::{BTreeMap, BTreeSet};

use protocol::zookeeper::{ANY_VERSION, Event, Stat};
use serde::{Deserialize, Serialize};

use super::command::{Change, Command, ConnectionId, Data, SessionId};
use super::failure::Failure;
use super::nodes::{Stamp, Transaction, Tree};
use super::view::View;

/// The maximum number of sessions in a cluster.
const SESSIONS_MAX: usize = 8192;
/// The maximum number of sessions that were opened from one address.
const ADDRESS_SESSIONS_MAX: usize = 512;
/// The overhead of a session, besides its nodes.
const SESSION_BYTES: usize = 256;

/// The value of a record in the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum LogRecord {
    Entry(Entry),
    /// A copy of the store, which replaces the records before offset [`Store::zxid`].
    Snapshot(Store),
}

/// A command in the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    /// A random number, by which the broker that wrote the entry recognizes it.
    pub(crate) id: u64,
    /// The time on that broker's clock. It only appears in the statistics of nodes.
    pub(crate) time_ms: i64,
    pub(crate) command: Command,
}

/// The replicated state of the ZooKeeper service: its sessions and its tree.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Store {
    zxid: i64,
    sessions: BTreeMap<SessionId, Session>,
    tree: Tree,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Session {
    pub(super) timeout_ms: u16,
    /// The last transaction that showed that the client is alive.
    pub(super) renewed: i64,
    /// The only connection that may use the session.
    connection: ConnectionId,
    address: String,
    secret: Data,
    ephemerals: BTreeSet<String>,
}

/// The result of a command that has succeeded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Done,
    /// The session that was opened or resumed.
    Session {
        id: SessionId,
        timeout_ms: u16,
    },
    /// The node that was created or changed.
    Node {
        path: String,
        stat: Stat,
    },
}

impl Store {
    /// Returns the size of the nodes and sessions of each address.
    pub(crate) fn bytes_by_address(&self) -> BTreeMap<String, usize> {
        let mut bytes = self.tree.reservations().clone();
        for session in self.sessions.values() {
            *bytes.entry(session.address.clone()).or_default() += SESSION_BYTES;
        }
        bytes
    }

    /// Returns the last transaction that was applied. It equals the offset of the next record.
    pub(crate) fn zxid(&self) -> i64 {
        self.zxid
    }

    /// Returns a stored node.
    pub(crate) fn view(&self, path: &str) -> Option<View> {
        self.tree.view(path)
    }

    /// Returns the statistics of a stored node.
    pub(crate) fn stat(&self, path: &str) -> Option<Stat> {
        self.tree.stat(path)
    }

    /// Returns the size of the tree.
    pub(crate) fn bytes(&self) -> usize {
        self.tree.bytes()
    }

    /// Returns whether a session exists and belongs to this connection.
    pub(crate) fn is_attached(&self, session: SessionId, connection: ConnectionId) -> bool {
        self.sessions.get(&session).is_some_and(|session| session.connection == connection)
    }

    pub(super) fn sessions(&self) -> &BTreeMap<SessionId, Session> {
        &self.sessions
    }

    /// Applies the entry at this offset of the log, and appends its changes to `events`.
    pub(crate) fn apply(
        &mut self,
        offset: i64,
        entry: Entry,
        events: &mut Vec<Event>,
    ) -> Result<Outcome, Failure> {
        self.zxid = offset + 1;
        let stamp = Stamp { zxid: self.zxid, time_ms: entry.time_ms };
        match entry.command {
            Command::Open { connection, address, secret, timeout_ms } => {
                let renewed = self.zxid;
                let ephemerals = BTreeSet::new();
                self.open(Session { timeout_ms, renewed, connection, address, secret, ephemerals })
            }
            Command::Resume { session: id, connection, secret } => {
                let session = self.sessions.get_mut(&id).filter(|known| known.secret == secret);
                let session = session.ok_or(Failure::SessionLost)?;
                session.connection = connection;
                session.renewed = stamp.zxid;
                Ok(Outcome::Session { id, timeout_ms: session.timeout_ms })
            }
            Command::Change { session, connection, change } => {
                if !self.is_attached(session, connection) {
                    return Err(Failure::SessionLost);
                }
                let address = self.session(session).address.clone();
                self.change(&mut Transaction { stamp, address: &address, events }, session, change)
            }
            Command::Expire { session, renewed } => {
                if self.sessions.get(&session).is_some_and(|known| known.renewed == renewed) {
                    self.close(&mut Transaction { stamp, address: "", events }, session);
                }
                Ok(Outcome::Done)
            }
            Command::Sync => Ok(Outcome::Done),
        }
    }

    fn open(&mut self, session: Session) -> Result<Outcome, Failure> {
        let same_address = self.sessions.values().filter(|other| other.address == session.address);
        if same_address.count() >= ADDRESS_SESSIONS_MAX || self.sessions.len() >= SESSIONS_MAX {
            return Err(Failure::invalid(format!(
                "too many sessions: at most {ADDRESS_SESSIONS_MAX} per address and {SESSIONS_MAX} in total are allowed"
            )));
        }
        let id = SessionId(self.zxid);
        let timeout_ms = session.timeout_ms;
        self.sessions.insert(id, session);
        Ok(Outcome::Session { id, timeout_ms })
    }

    fn change(
        &mut self,
        transaction: &mut Transaction<'_>,
        id: SessionId,
        change: Change,
    ) -> Result<Outcome, Failure> {
        match change {
            Change::Create { path, data, ephemeral, sequential } => {
                let path = if sequential { self.tree.numbered(&path) } else { path };
                self.tree.create(transaction, &path, data, ephemeral.then_some(id))?;
                if ephemeral {
                    self.session(id).ephemerals.insert(path.clone());
                }
                return Ok(self.node(path));
            }
            Change::SetData { path, data, version } => {
                self.tree.set_data(transaction, &path, data, version)?;
                return Ok(self.node(path));
            }
            Change::Delete { path, version } => {
                let owner = self.tree.delete(transaction, &path, version)?;
                if let Some(session) = owner.and_then(|owner| self.sessions.get_mut(&owner)) {
                    session.ephemerals.remove(&path);
                }
            }
            Change::Renew => self.session(id).renewed = transaction.stamp.zxid,
            Change::Close => self.close(transaction, id),
        }
        Ok(Outcome::Done)
    }

    fn close(&mut self, transaction: &mut Transaction<'_>, id: SessionId) {
        for path in self.sessions.remove(&id).into_iter().flat_map(|session| session.ephemerals) {
            // An ephemeral node exists and has no children, so this can only fail after a forged
            // snapshot.
            drop(self.tree.delete(transaction, &path, ANY_VERSION));
        }
    }

    fn session(&mut self, id: SessionId) -> &mut Session {
        self.sessions.get_mut(&id).expect("the session is attached")
    }

    fn node(&self, path: String) -> Outcome {
        Outcome::Node { stat: self.tree.stat(&path).unwrap_or_default(), path }
    }
}
