//! An item: anything that has a row, a history and a page.

use protocol::ids::TopicPartition;

use super::Kind;
use crate::commands::top::poll::ClientName;

/// The identity of an item, which stays the same while its figures change.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Item {
    Cluster,
    Topic(String),
    Partition(TopicPartition),
    Client(ClientName),
    Group(String),
}

impl Item {
    /// Returns its name, which is untrusted text.
    pub(crate) fn name(&self) -> String {
        match self {
            Self::Cluster => String::new(),
            Self::Topic(name) | Self::Group(name) => name.clone(),
            Self::Partition(id) => id.to_string(),
            Self::Client(name) => name.id().to_owned(),
        }
    }

    /// Returns the list in which it has its row.
    pub(crate) fn kind(&self) -> Option<Kind> {
        match self {
            Self::Cluster => None,
            Self::Topic(_) => Some(Kind::Topics),
            Self::Partition(_) => Some(Kind::Partitions),
            Self::Client(_) => Some(Kind::Clients),
            Self::Group(_) => Some(Kind::Groups),
        }
    }

    /// Returns the lists on its page.
    pub(super) fn related(&self) -> &'static [Kind] {
        match self {
            Self::Cluster => &[Kind::Topics, Kind::Partitions, Kind::Clients, Kind::Groups],
            Self::Topic(_) => &[Kind::Partitions, Kind::Clients, Kind::Groups],
            Self::Partition(_) => &[Kind::Topics, Kind::Clients, Kind::Groups],
            Self::Client(_) => &[Kind::Topics, Kind::Groups],
            Self::Group(_) => &[Kind::Offsets, Kind::Topics, Kind::Clients],
        }
    }

    /// Returns the topic that it is, or belongs to.
    pub(super) fn topic(&self) -> Option<&str> {
        match self {
            Self::Topic(name) => Some(name),
            Self::Partition(id) => Some(id.topic.as_str()),
            _ => None,
        }
    }

    pub(super) fn group(&self) -> Option<String> {
        matches!(self, Self::Group(_)).then(|| self.name())
    }
}
