//! The tree of stored nodes.
//!
//! Every node except the root is among the children of its parent. A node's size counts towards the
//! address of the client that last wrote it, so that one client cannot fill the tree. A change that
//! fails leaves the tree as it was.

use std::collections::{BTreeMap, BTreeSet};

use protocol::zookeeper::{ANY_VERSION, Code, Event, EventKind, Stat};
use serde::{Deserialize, Serialize};

use super::command::{Data, SessionId};
use super::failure::Failure;
use super::path::split;
use super::view::View;

/// The maximum size of the tree, without the reserve. A snapshot is at most twice as large as the
/// tree.
const BYTES_MAX: usize = 8 << 20;
/// The space beyond [`BYTES_MAX`] for addresses that store little, so that consumers can still
/// register after others have filled the tree.
const RESERVE_BYTES: usize = 2 << 20;
/// The usage up to which an address may use the reserve.
const ADDRESS_RESERVE_BYTES: usize = 64 << 10;
/// The maximum size of the nodes that count towards one address.
const ADDRESS_BYTES_MAX: usize = 2 << 20;
/// The overhead of a node, besides its path and its data.
const NODE_BYTES: usize = 256;
/// The parent of the nodes of groups.
const CONSUMERS: &str = "/consumers";

/// The stored ZooKeeper nodes, by path.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Tree {
    nodes: BTreeMap<String, Node>,
    /// The bytes that count towards each address. No entry is zero.
    reservations: BTreeMap<String, usize>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Node {
    data: Option<Data>,
    children: BTreeSet<String>,
    /// The session of an ephemeral node.
    owner: Option<SessionId>,
    /// The address that the node counts towards.
    address: String,
    created: Stamp,
    modified: Stamp,
    children_zxid: i64,
    version: i32,
    children_version: i32,
}

/// The id and the time of a transaction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Stamp {
    pub(super) zxid: i64,
    pub(super) time_ms: i64,
}

/// A transaction in progress, which collects its events.
#[derive(Debug)]
pub(super) struct Transaction<'a> {
    pub(super) stamp: Stamp,
    /// The address of the session's client.
    pub(super) address: &'a str,
    pub(super) events: &'a mut Vec<Event>,
}

impl Default for Tree {
    fn default() -> Self {
        let root = Node { children: BTreeSet::from(["consumers".to_owned()]), ..Node::default() };
        let nodes = [("/".to_owned(), root), (CONSUMERS.to_owned(), Node::default())];
        Self { nodes: BTreeMap::from(nodes), reservations: BTreeMap::new() }
    }
}

impl Tree {
    pub(super) fn view(&self, path: &str) -> Option<View> {
        let node = self.nodes.get(path)?;
        let data = node.data.as_ref().map(|data| data.0.clone());
        Some(View {
            data,
            children: node.children.iter().cloned().collect(),
            base_stat: node.stat(),
        })
    }

    pub(super) fn stat(&self, path: &str) -> Option<Stat> {
        self.nodes.get(path).map(Node::stat)
    }

    /// Returns the size of all nodes.
    pub(super) fn bytes(&self) -> usize {
        self.reservations.values().fold(0, |sum, bytes| sum.saturating_add(*bytes))
    }

    /// Appends the parent's next sequence number to a path.
    pub(super) fn numbered(&self, path: &str) -> String {
        let first = format!("{path}0");
        let parent = split(&first).and_then(|(parent, _)| self.nodes.get(parent));
        format!("{path}{:010}", parent.map_or(0, |parent| parent.children_version))
    }

    pub(super) fn create(
        &mut self,
        transaction: &mut Transaction<'_>,
        path: &str,
        data: Option<Data>,
        owner: Option<SessionId>,
    ) -> Result<(), Failure> {
        let is_new = !self.nodes.contains_key(path);
        let (parent, _) = split(path).filter(|_| is_new).ok_or(Code::NodeExists)?;
        // A group that only has offsets already appears to have a node, so clients do not create
        // it.
        let is_group = split(parent).is_some_and(|(above, _)| above == CONSUMERS);
        let parent_bytes = match self.nodes.get(parent) {
            Some(node) if node.owner.is_some() => return Err(Code::NoChildrenForEphemerals.into()),
            Some(_) => 0,
            None if is_group => size(parent, None),
            None => return Err(Code::NoNode.into()),
        };
        let bytes = parent_bytes + size(path, data.as_ref());
        self.check_capacity(transaction.address, bytes, bytes)?;
        if parent_bytes > 0 {
            self.insert(transaction, parent, None, None);
        }
        self.insert(transaction, path, data, owner);
        Ok(())
    }

    pub(super) fn set_data(
        &mut self,
        transaction: &mut Transaction<'_>,
        path: &str,
        data: Option<Data>,
        version: i32,
    ) -> Result<(), Failure> {
        let node = self.changeable(path, version)?;
        let old = size(path, node.data.as_ref());
        let new = size(path, data.as_ref());
        let growth = new.saturating_sub(old);
        let accounted = node.address.clone();
        let own_growth = if accounted == transaction.address { growth } else { new };
        self.check_capacity(transaction.address, own_growth, growth)?;
        self.release(&accounted, old);
        self.reserve(transaction.address, new);
        let node = self.nodes.get_mut(path).expect("the node was found above");
        node.data = data;
        transaction.address.clone_into(&mut node.address);
        node.modified = transaction.stamp;
        node.version = node.version.wrapping_add(1);
        transaction.notify(EventKind::DataChanged, path);
        Ok(())
    }

    /// Deletes a node. Returns its session if it was ephemeral.
    pub(super) fn delete(
        &mut self,
        transaction: &mut Transaction<'_>,
        path: &str,
        version: i32,
    ) -> Result<Option<SessionId>, Failure> {
        if !self.changeable(path, version)?.children.is_empty() {
            return Err(Code::NotEmpty.into());
        }
        let node = self.nodes.remove(path).expect("the node was found above");
        self.release(&node.address, size(path, node.data.as_ref()));
        transaction.notify(EventKind::Deleted, path);
        self.update_parent(transaction, path);
        Ok(node.owner)
    }

    fn changeable(&self, path: &str, version: i32) -> Result<&Node, Failure> {
        if path == "/" || path == CONSUMERS {
            return Err(Failure::invalid(format!("{path} cannot be changed or deleted")));
        }
        let node = self.nodes.get(path).ok_or(Code::NoNode)?;
        let matches = version == ANY_VERSION || version == node.version;
        if matches { Ok(node) } else { Err(Code::BadVersion.into()) }
    }

    fn insert(
        &mut self,
        transaction: &mut Transaction<'_>,
        path: &str,
        data: Option<Data>,
        owner: Option<SessionId>,
    ) {
        self.reserve(transaction.address, size(path, data.as_ref()));
        let node = Node {
            data,
            owner,
            address: transaction.address.to_owned(),
            created: transaction.stamp,
            modified: transaction.stamp,
            children_zxid: transaction.stamp.zxid,
            ..Node::default()
        };
        self.nodes.insert(path.to_owned(), node);
        transaction.notify(EventKind::Created, path);
        self.update_parent(transaction, path);
    }

    /// Updates the parent of a node that has just been created or deleted.
    fn update_parent(&mut self, transaction: &mut Transaction<'_>, path: &str) {
        let exists = self.nodes.contains_key(path);
        let Some((parent, name)) = split(path) else { return };
        let Some(node) = self.nodes.get_mut(parent) else { return };
        if exists {
            node.children.insert(name.to_owned());
        } else {
            node.children.remove(name);
        }
        node.children_zxid = transaction.stamp.zxid;
        node.children_version = node.children_version.wrapping_add(1);
        transaction.notify(EventKind::ChildrenChanged, parent);
    }

    /// Returns the bytes that count towards each address.
    pub(super) fn reservations(&self) -> &BTreeMap<String, usize> {
        &self.reservations
    }

    /// Checks that an address may use `own_growth` more bytes, and that the tree may grow by
    /// `growth`.
    fn check_capacity(
        &self,
        address: &str,
        own_growth: usize,
        growth: usize,
    ) -> Result<(), Failure> {
        let accounted =
            self.reservations.get(address).copied().unwrap_or(0).saturating_add(own_growth);
        let bytes_max =
            BYTES_MAX + if accounted <= ADDRESS_RESERVE_BYTES { RESERVE_BYTES } else { 0 };
        let (nodes, limit) = if accounted > ADDRESS_BYTES_MAX {
            ("the nodes written from this address", ADDRESS_BYTES_MAX)
        } else if growth > 0 && self.bytes().saturating_add(growth) > bytes_max {
            ("all nodes together", bytes_max)
        } else {
            return Ok(());
        };
        Err(Failure::invalid(format!("{nodes} would exceed {limit} bytes. Delete unused nodes")))
    }

    fn reserve(&mut self, address: &str, bytes: usize) {
        let accounted = self.reservations.entry(address.to_owned()).or_default();
        *accounted = accounted.saturating_add(bytes);
    }

    fn release(&mut self, address: &str, bytes: usize) {
        let left = self.reservations.remove(address).unwrap_or(0).saturating_sub(bytes);
        if left > 0 {
            self.reserve(address, left);
        }
    }
}

impl Node {
    fn stat(&self) -> Stat {
        Stat {
            czxid: self.created.zxid,
            mzxid: self.modified.zxid,
            pzxid: self.children_zxid,
            ctime: self.created.time_ms,
            mtime: self.modified.time_ms,
            version: self.version,
            cversion: self.children_version,
            ephemeral_owner: self.owner.map_or(0, |session| session.0),
            data_length: self.data.as_ref().map_or(0, |data| data.0.len()),
            children: self.children.len(),
        }
    }
}

impl Transaction<'_> {
    fn notify(&mut self, kind: EventKind, path: &str) {
        self.events.push(Event { kind, path: path.to_owned() });
    }
}

/// Returns the accounted size of a node. The tree, the parent and the session each keep a copy of
/// the path.
fn size(path: &str, data: Option<&Data>) -> usize {
    NODE_BYTES + 3 * path.len() + data.map_or(0, |data| data.0.len())
}
