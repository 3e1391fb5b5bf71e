//! The identity of a log dir: `meta.properties` holds the IDs of its cluster, its node, and the dir
//! itself.
//!
//! ```text
//! version=1
//! cluster.id=4L6g3nShT-eMCtK--X86sw
//! node.id=7
//! directory.id=4_4QedThQ2iamiPueYyk8Q
//! ```
//!
//! This is a Java properties file: lines are in any order, and `#` and `!` begin comments. It
//! protects against the worst mistake in a configuration: serving the replicas of another node, or
//! the data of another cluster.

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::path::Path;
use std::sync::Arc;

use protocol::ids::{NodeId, TopicId, without_leading_dash};
use uuid::Uuid;

use super::Owner;
use crate::checkpoint::read_if_exists;
use crate::disk::AnyDisk;

pub(super) const FILE_NAME: &str = "meta.properties";

const VERSION: &str = "1";
/// The version while the dir has a journal. Kafka refuses it, since it would miss acknowledged
/// records.
const VERSION_WITH_JOURNAL: &str = "1+journal";

/// A cluster ID, set when the cluster's first node is formatted. Usually 22 characters of base64,
/// but any text is valid.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ClusterId(Arc<str>);

/// A log dir's own ID. It tells the controller which replicas are lost if one of several dirs fails
/// (KIP-858).
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct DirectoryId(Uuid);

/// The owner of a log dir, and the dir's own ID.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The cluster. `None` from the dir's first start until its node has created or joined a
    /// cluster.
    pub cluster_id: Option<ClusterId>,
    /// The node.
    pub node_id: NodeId,
    /// The dir itself. `None` only if a Kafka version before 3.7 wrote the file;
    /// [`super::LogDir::open`] then assigns an ID.
    pub directory_id: Option<DirectoryId>,
    /// The salt of the dir's [journal](crate::journal), while it has one. The segments may then
    /// lack acknowledged records.
    pub journal_salt: Option<u64>,
}

/// A problem with a log dir's identity. Each message says what to do.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IdentityError {
    /// A line is not a property.
    #[error(
        "meta.properties is damaged: line {line} reads {found:?}, expected key=value. Restore it from a backup"
    )]
    Line {
        /// The line's number, counted from 1.
        line: usize,
        /// The line found.
        found: String,
    },
    /// The file is not UTF-8 text.
    #[error("meta.properties is damaged: it is not UTF-8 text. Restore it from a backup")]
    NotText,
    /// A required key is missing.
    #[error("meta.properties is damaged: it has no {key}. Restore it from a backup")]
    Missing {
        /// The key.
        key: &'static str,
    },
    /// A value is invalid.
    #[error("meta.properties is damaged: {key} is {found:?}. Restore it from a backup")]
    Value {
        /// The key.
        key: &'static str,
        /// The value found.
        found: String,
    },
    /// The file was changed after a crash, and no longer names the dir's journal.
    #[error(
        "meta.properties does not name the journal, which may hold the newest records. Set \
         version=1+journal and journal.salt={salt} in it. The broker then restores only the \
         records that fit its segments"
    )]
    Journal {
        /// The salt of the journal.
        salt: u64,
    },
    /// The file's version is not the one that KRaft uses.
    #[error(
        "meta.properties has version {found:?}, but only version 1 is supported: version 0 is from \
         Apache Kafka with ZooKeeper (migrate to KRaft with Kafka 3.9 first, or copy the topics \
         with `sapwood link`); later versions require newer software (upgrade Sapwood)"
    )]
    Version {
        /// The version.
        found: String,
    },
    /// The dir belongs to another node. A replica under the wrong node ID would acknowledge records
    /// that it does not have.
    #[error(
        "it belongs to node {found}, but node.id is {expected}. Correct node.id, or set log.dirs \
         to the directories of this node"
    )]
    Node {
        /// The node in the configuration.
        expected: NodeId,
        /// The node in the file.
        found: NodeId,
    },
    /// The dir belongs to another cluster, whose topics may have the same names.
    #[error(
        "it belongs to cluster {found}, but this node belongs to {expected}. Correct cluster.id, \
         or set log.dirs to a directory of this cluster"
    )]
    Cluster {
        /// The cluster in the configuration or in another log dir.
        expected: ClusterId,
        /// The cluster in the file.
        found: ClusterId,
    },
}

impl Identity {
    /// Returns the identity of a newly formatted dir.
    pub(super) fn fresh(owner: &Owner) -> Self {
        Self {
            cluster_id: owner.cluster_id.clone(),
            node_id: owner.node_id,
            directory_id: Some(owner.fresh_directory_id),
            journal_salt: None,
        }
    }

    /// Returns the identity of this dir when `owner` uses it. It always has a directory ID.
    pub(super) fn claim(&self, owner: &Owner) -> Result<Self, IdentityError> {
        if self.node_id != owner.node_id {
            return Err(IdentityError::Node { expected: owner.node_id, found: self.node_id });
        }
        let claimed = match &owner.cluster_id {
            Some(cluster_id) => self.join(cluster_id)?,
            None => self.clone(),
        };
        let directory_id = self.directory_id.or(Some(owner.fresh_directory_id));
        Ok(Self { directory_id, ..claimed })
    }

    /// Returns the identity after the dir's node has joined this cluster.
    pub(super) fn join(&self, expected: &ClusterId) -> Result<Self, IdentityError> {
        match &self.cluster_id {
            Some(found) if found != expected => {
                let expected = expected.clone();
                let found = found.clone();
                Err(IdentityError::Cluster { expected, found })
            }
            _ => Ok(Self { cluster_id: Some(expected.clone()), ..self.clone() }),
        }
    }

    /// Reads a dir's identity. Returns `None` if the file does not exist.
    pub(super) fn read(
        disk: &AnyDisk,
        log_dir: &Path,
    ) -> io::Result<Option<Result<Self, IdentityError>>> {
        let content = read_if_exists(disk, &log_dir.join(FILE_NAME))?;
        Ok(content.map(|content| Self::parse(&content)))
    }

    /// Parses the content of the file. Unknown keys are ignored.
    pub fn parse(content: &[u8]) -> Result<Self, IdentityError> {
        let text = std::str::from_utf8(content).map_err(|_| IdentityError::NotText)?;
        let properties = properties(text)?;
        let get = |key: &'static str| properties.get(key).ok_or(IdentityError::Missing { key });
        let bad = |key, found: &str| IdentityError::Value { key, found: found.into() };
        let salt = |text: &String| text.parse().map_err(|_| bad("journal.salt", text));
        let journal_salt = match get("version")?.as_str() {
            VERSION => None,
            VERSION_WITH_JOURNAL => Some(salt(get("journal.salt")?)?),
            version => return Err(IdentityError::Version { found: version.into() }),
        };
        let cluster_id =
            |text: &String| ClusterId::new(text).ok_or_else(|| bad("cluster.id", text));
        let node_id = get("node.id")?;
        let directory_id = match properties.get("directory.id") {
            Some(text) => Some(text.parse().map_err(|()| bad("directory.id", text))?),
            None => None,
        };
        Ok(Self {
            cluster_id: properties.get("cluster.id").map(cluster_id).transpose()?,
            node_id: node_id.parse().map(NodeId).map_err(|_| bad("node.id", node_id))?,
            directory_id,
            journal_salt,
        })
    }

    /// Formats the content of the file.
    pub fn to_text(&self) -> String {
        let Self { cluster_id, node_id, directory_id, journal_salt } = self;
        let version = journal_salt
            .map_or(VERSION.into(), |salt| format!("{VERSION_WITH_JOURNAL}\njournal.salt={salt}"));
        let cluster_id = cluster_id.as_ref().map(|id| format!("cluster.id={id}\n"));
        let directory_id = directory_id.map(|id| format!("directory.id={id}\n"));
        format!(
            "# The identity of this log dir. Do not edit: a wrong id would serve the wrong data.\n\
             version={version}\n{}node.id={node_id}\n{}",
            cluster_id.unwrap_or_default(),
            directory_id.unwrap_or_default()
        )
    }
}

/// Parses a properties file as Kafka writes it: without continuation lines, and with escapes of
/// single characters only.
fn properties(text: &str) -> Result<BTreeMap<String, String>, IdentityError> {
    let mut properties = BTreeMap::new();
    for (at, line) in text.lines().enumerate() {
        let line = line.trim();
        if line.is_empty() || line.starts_with(['#', '!']) {
            continue;
        }
        let Some((key, value)) = line.split_once(['=', ':']) else {
            let found = line.chars().take(120).collect();
            return Err(IdentityError::Line { line: at + 1, found });
        };
        properties.insert(key.trim().to_owned(), unescaped(value.trim()));
    }
    Ok(properties)
}

fn unescaped(value: &str) -> String {
    let mut chars = value.chars();
    let mut plain = String::with_capacity(value.len());
    while let Some(c) = chars.next() {
        plain.extend(if c == '\\' { chars.next() } else { Some(c) });
    }
    plain
}

impl ClusterId {
    /// Returns `None` if the text is empty, or contains whitespace, control characters or
    /// backslashes.
    pub fn new(text: &str) -> Option<Self> {
        let plain = |c: char| !c.is_control() && !c.is_whitespace() && c != '\\';
        (!text.is_empty() && text.chars().all(plain)).then(|| Self(text.into()))
    }

    /// Generates the ID of a new cluster from 128 random bits.
    pub fn from_random(bits: u128) -> Self {
        Self(DirectoryId::from_random(bits).to_string().into())
    }

    /// Returns the ID as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl DirectoryId {
    /// IDs below this are reserved by Kafka (unassigned, lost, migrating).
    const RESERVED: u128 = 100;

    /// Generates an ID from 128 random bits. It is never a reserved one, and its base64 form never
    /// begins with a dash, which command-line tools would take for an option.
    pub fn from_random(bits: u128) -> Self {
        Self(Uuid::from_bytes(without_leading_dash((bits | Self::RESERVED).to_be_bytes())))
    }

    /// Creates an ID from its stored value. Returns `None` if it is reserved.
    pub fn new(id: Uuid) -> Option<Self> {
        (id.as_u128() >= Self::RESERVED).then_some(Self(id))
    }

    /// Returns the ID as used in the protocol.
    pub fn get(self) -> Uuid {
        self.0
    }
}

impl fmt::Display for DirectoryId {
    /// Formats the ID as Kafka does, in 22 characters of URL-safe base64.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        TopicId(self.0).fmt(f)
    }
}

impl fmt::Debug for DirectoryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "DirectoryId({self})")
    }
}

impl std::str::FromStr for DirectoryId {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let TopicId(id) = text.parse().map_err(|_| ())?;
        Self::new(id).ok_or(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KAFKAS: &str = "#\n#Sat Nov 21 14:06:32 UTC 2026\nnode.id=7\ndirectory.id=4_4QedThQ2iamiPueYyk8Q\n\
                          version=1\ncluster.id=4L6g3nShT-eMCtK--X86sw\n";

    #[test]
    fn kafkas_files_are_read_and_ours_round_trip() {
        let identity = Identity::parse(KAFKAS.as_bytes()).expect("as Kafka writes it");
        let cluster_id = identity.cluster_id.as_ref().map(ClusterId::as_str);
        assert_eq!(cluster_id, Some("4L6g3nShT-eMCtK--X86sw"));
        assert_eq!(identity.node_id, NodeId(7));
        let directory_id = identity.directory_id.expect("it has one");
        assert_eq!(directory_id.to_string(), "4_4QedThQ2iamiPueYyk8Q");
        assert_eq!(Identity::parse(identity.to_text().as_bytes()), Ok(identity));
    }

    #[test]
    fn errors_name_the_damage() {
        let message =
            |text: &str| Identity::parse(text.as_bytes()).expect_err("damaged").to_string();
        assert!(message("").contains("no version"));
        assert!(message("version=1\ncluster.id=x\n").contains("no node.id"));
        assert!(message("version=0\nbroker.id=7\n").contains("ZooKeeper"));
        assert!(message("version=2\n").contains("newer software"));
        assert!(
            message("version=1\ncluster.id=x\nnode.id=seven\n").contains("node.id is \"seven\"")
        );
        assert!(message("version=1\nnonsense\n").contains("line 2 reads \"nonsense\""));
        assert!(
            message("version=1\ncluster.id=x\nnode.id=1\ndirectory.id=AAAAAAAAAAAAAAAAAAAAAQ\n")
                .contains("directory.id")
        );
    }

    #[test]
    fn escapes_and_blanks_are_read_as_in_java() {
        let text = "version = 1\ncluster.id : a\\:b\\=c\nnode.id=1\n";
        let identity = Identity::parse(text.as_bytes()).expect("legal");
        assert_eq!(identity.cluster_id.as_ref().map(ClusterId::as_str), Some("a:b=c"));
        assert_eq!(
            Identity::parse(identity.to_text().as_bytes()),
            Ok(identity),
            "the first '=' is the separator"
        );
    }

    #[test]
    fn random_ids_are_never_reserved_and_never_begin_with_a_dash() {
        for bits in [0, 1, 99, u128::MAX, 62 << 122] {
            let id = DirectoryId::from_random(bits);
            assert!(!id.to_string().starts_with('-'));
            assert_eq!(id.to_string().parse(), Ok(id));
        }
    }
}
