//! The watches of one broker's connections. A watch fires once, and its event waits here until the
//! connection sends it.

use std::collections::{BTreeMap, BTreeSet};

use protocol::zookeeper::{Event, EventKind};

use super::command::ConnectionId;
use super::failure::Failure;

/// The maximum size of the watches of one connection. It bounds the work of comparing all watches
/// with new metadata.
const CONNECTION_BYTES_MAX: usize = 512 << 10;
/// The overhead of a watch, besides its paths.
const WATCH_BYTES: usize = 128;

/// The part of a node that is watched.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum WatchKind {
    /// Its existence and its data.
    Data,
    /// Its list of children.
    Children,
}

/// A watched part of the node at a path.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Watch {
    pub(crate) path: String,
    pub(crate) kind: WatchKind,
}

/// The watches of this broker's ZooKeeper connections, and their unsent events.
#[derive(Debug, Default)]
pub(crate) struct Watches {
    /// The connections that have each watch. No set is empty.
    watched: BTreeMap<Watch, BTreeSet<ConnectionId>>,
    watchers: BTreeMap<ConnectionId, Watcher>,
}

#[derive(Debug, Default)]
struct Watcher {
    /// The watches, each with the path as the client spells it, which may begin with a chroot.
    watches: BTreeMap<Watch, String>,
    bytes: usize,
    /// The unsent events. There is at most one per watch, because they are sent before the next
    /// watch is added.
    events: Vec<Event>,
}

impl Watches {
    /// Adds a watch, unless the connection has it already. Its event will name the path
    /// `client_path`.
    pub(crate) fn add(
        &mut self,
        connection: ConnectionId,
        watch: Watch,
        client_path: &str,
    ) -> Result<(), Failure> {
        let watcher = self.watchers.entry(connection).or_default();
        if watcher.watches.contains_key(&watch) {
            return Ok(());
        }
        if watcher.bytes + size(client_path) > CONNECTION_BYTES_MAX {
            let reason =
                format!("the connection's watches would exceed {CONNECTION_BYTES_MAX} bytes");
            return Err(Failure::invalid(reason));
        }
        watcher.bytes += size(client_path);
        watcher.watches.insert(watch.clone(), client_path.to_owned());
        self.watched.entry(watch).or_default().insert(connection);
        Ok(())
    }

    /// Returns the watches that at least one connection has.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Watch> {
        self.watched.keys()
    }

    /// Returns the size of a connection's watches.
    pub(crate) fn bytes_of(&self, connection: ConnectionId) -> usize {
        self.watchers.get(&connection).map_or(0, |watcher| watcher.bytes)
    }

    /// Fires the watches that an event concerns. Returns the connections that have an event to
    /// send.
    pub(crate) fn fire(&mut self, event: &Event) -> BTreeSet<ConnectionId> {
        let kinds: &[WatchKind] = match event.kind {
            EventKind::Created | EventKind::DataChanged => &[WatchKind::Data],
            EventKind::ChildrenChanged => &[WatchKind::Children],
            EventKind::Deleted => &[WatchKind::Data, WatchKind::Children],
        };
        let mut notified = BTreeSet::new();
        for kind in kinds {
            let watch = Watch { path: event.path.clone(), kind: *kind };
            for connection in self.watched.remove(&watch).unwrap_or_default() {
                let watcher = self.watchers.get_mut(&connection).expect("a watch has a watcher");
                let path = watcher.watches.remove(&watch).expect("a watcher knows its watches");
                watcher.bytes -= size(&path);
                if notified.insert(connection) {
                    watcher.events.push(Event { kind: event.kind, path });
                }
            }
        }
        notified
    }

    /// Removes and returns the unsent events of a connection.
    pub(crate) fn take_events(&mut self, connection: ConnectionId) -> Vec<Event> {
        let watcher = self.watchers.get_mut(&connection);
        watcher.map(|watcher| std::mem::take(&mut watcher.events)).unwrap_or_default()
    }

    /// Removes the watches of a connection that has ended.
    pub(crate) fn forget(&mut self, connection: ConnectionId) {
        let Some(watcher) = self.watchers.remove(&connection) else { return };
        for watch in watcher.watches.keys() {
            let connections = self.watched.get_mut(watch).expect("a watcher's watch is listed");
            connections.remove(&connection);
            if connections.is_empty() {
                self.watched.remove(watch);
            }
        }
    }
}

/// Returns the accounted size of a watch. Its path is kept three times.
fn size(path: &str) -> usize {
    WATCH_BYTES + 3 * path.len()
}
