//! Broker ids, parsed and printed as in Java.

use protocol::ids::NodeId;

use super::java::{join, parse_int};
use super::{JavaException, hash_order};

/// Parses an id.
pub(super) fn parse(text: &str) -> Result<NodeId, JavaException> {
    parse_int(text).map(NodeId)
}

/// Formats ids as `1,2,3`.
pub(super) fn joined(ids: &[NodeId]) -> String {
    join(ids, ",")
}

/// Formats ids as `[1, 2, 3]`, like Java prints a list.
pub(super) fn bracketed(ids: &[NodeId]) -> String {
    format!("[{}]", join(ids, ", "))
}

/// Returns the `hashCode` of an `Integer`.
pub(super) fn hash(id: &NodeId) -> u32 {
    id.get().cast_unsigned()
}

/// Sorts ids in the iteration order of a `HashSet`.
pub(super) fn set_order(ids: Vec<NodeId>) -> Vec<NodeId> {
    hash_order(ids, hash)
}
