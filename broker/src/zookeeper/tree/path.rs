//! Paths: their syntax, the area that each belongs to, and the permission that each needs.

use protocol::acl::{CLUSTER_NAME, Operation, ResourceType};

use super::failure::Failure;

/// The maximum size of a path.
const BYTES_MAX: usize = 1024;

/// The top-level nodes that are computed from the metadata.
pub(super) const METADATA: [&str; 6] =
    ["admin", "brokers", "cluster", "config", "controller", "controller_epoch"];

/// The top-level nodes in which Kafka kept its ACLs and tokens. They cannot be created: a tool
/// would report a change that has no effect.
const SECURITY: [&str; 5] = [
    "delegation_token",
    "kafka-acl",
    "kafka-acl-changes",
    "kafka-acl-extended",
    "kafka-acl-extended-changes",
];

/// The place where a node is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Area {
    /// The store.
    Stored,
    /// The cluster's metadata.
    Metadata,
    /// The group coordinator: `/consumers/GROUP/offsets` and everything below it.
    Offsets,
}

impl Area {
    /// Returns the area of the path with these names.
    pub(crate) fn of(names: &[&str]) -> Self {
        match names {
            ["consumers", _, "offsets", ..] => Self::Offsets,
            [top, ..] if METADATA.contains(top) || SECURITY.contains(top) => Self::Metadata,
            _ => Self::Stored,
        }
    }
}

/// Checks the size and the syntax of a path.
pub(crate) fn check(path: &str) -> Result<(), Failure> {
    if path.len() > BYTES_MAX {
        let reason =
            format!("the path has {} bytes, but at most {BYTES_MAX} are allowed", path.len());
        return Err(Failure::invalid(reason));
    }
    let is_name = |name: &str| !matches!(name, "" | "." | "..") && !name.contains(char::is_control);
    match path.strip_prefix('/') {
        Some(rest) if rest.is_empty() || rest.split('/').all(is_name) => Ok(()),
        _ => Err(Failure::invalid(format!("{path:?} is not a valid absolute path"))),
    }
}

/// Returns the names in a path, from the top.
pub(crate) fn names(path: &str) -> Vec<&str> {
    path.split('/').filter(|name| !name.is_empty()).collect()
}

/// Returns the parent's path and the node's name, or `None` for the root.
pub(super) fn split(path: &str) -> Option<(&str, &str)> {
    let (parent, name) = path.rsplit_once('/').filter(|(_, name)| !name.is_empty())?;
    Some((if parent.is_empty() { "/" } else { parent }, name))
}

/// Removes the prefix that clients put before their paths (`zookeeper.chroot`), if the path has it.
pub(crate) fn without_chroot<'a>(path: &'a str, chroot: &str) -> &'a str {
    match path.strip_prefix(chroot) {
        Some("") => "/",
        Some(rest) if rest.starts_with('/') => rest,
        _ => path,
    }
}

/// Returns the permission that a client needs to read or to change a node. A change of the metadata
/// or of an offset is also authorized by the Kafka API that makes it.
pub(crate) fn permission(
    names: &[&str],
    is_change: bool,
) -> Option<(Operation, ResourceType, String)> {
    let on_group = if is_change { Operation::Read } else { Operation::Describe };
    match *names {
        [] | ["consumers"] => None,
        ["consumers", group, ..] => Some((on_group, ResourceType::Group, group.to_owned())),
        ["config", "topics", topic, ..] if !is_change => {
            Some((Operation::DescribeConfigs, ResourceType::Topic, topic.to_owned()))
        }
        ["brokers" | "config", "topics", topic, ..] | ["admin", "delete_topics", topic, ..] => {
            Some((Operation::Describe, ResourceType::Topic, topic.to_owned()))
        }
        ["admin", "reassign_partitions", ..] => {
            Some((Operation::Describe, ResourceType::Cluster, CLUSTER_NAME.to_owned()))
        }
        [top, ..] if METADATA.contains(&top) => None,
        [top, ..] => Some((on_group, ResourceType::Group, format!("/{top}"))),
    }
}
