//! Links to other clusters, as stored in metadata records.

use std::fmt;
use std::sync::Arc;

use protocol::ids::{Offset, TimestampMs, TopicId};
use protocol::link::{LinkSetting, LinkSpec, LinkState};

use super::codec::{codes, enums, structs};
use super::quota::{QuotaEntity, QuotaKey};
use super::security::{AclEntry, ResourcePattern};

/// A link to another cluster, which is called its source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Link {
    /// The definition that an operator has given.
    pub spec: LinkSpec,
    /// The cluster id of the source. Nothing is copied from a cluster with another id.
    pub source_cluster_id: Arc<str>,
}

/// The link of a topic, and the topic's state in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkedTopic {
    /// The name of the link.
    pub link: Arc<str>,
    /// The topic id at the source. It is also the id here, unless it is [`TopicId::ZERO`] because
    /// the source has no ids.
    pub source_id: TopicId,
    /// The state of the link, which all of its topics share.
    pub state: LinkState,
    /// The time at which the copy began, or that of the switch. The switch increases it, so it also
    /// identifies the state.
    pub since: TimestampMs,
    /// The end of each partition at the switch, by index; empty before it. Any record that the
    /// source has beyond these offsets is missing here.
    pub switch_offsets: Vec<Offset>,
    /// The reason why copying has stopped, if it has. A link with such a topic cannot switch.
    pub stopped: Option<Arc<str>>,
}

impl LinkedTopic {
    /// Returns whether the source's topic of this name, which now has the id `found`, is not the
    /// one that was copied.
    pub fn is_recreated_as(&self, found: TopicId) -> bool {
        found != self.source_id && ![found, self.source_id].contains(&TopicId::ZERO)
    }
}

/// An ACL entry or a quota that a link has copied. The link removes it when the source does, and
/// leaves all others alone.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LinkedItem {
    /// An ACL entry.
    Acl((ResourcePattern, AclEntry)),
    /// A quota.
    Quota((QuotaEntity, QuotaKey)),
}

impl fmt::Display for LinkedItem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Acl((pattern, entry)) => {
                let who = &entry.principal;
                let resource = pattern.resource;
                let name = &pattern.name;
                let permission = entry.permission;
                let operation = entry.operation;
                write!(f, "the ACL of {who} for {resource} {name:?} ({permission} {operation})")
            }
            Self::Quota((entity, key)) => write!(f, "quota {} of {entity}", key.name()),
        }
    }
}

structs! {
    Link { spec, source_cluster_id }
    LinkSetting { key, value }
    LinkSpec {
        name, bootstrap, settings, topics, exclude_topics, groups, exclude_groups, skip_acls, skip_quotas,
        replication_factor, bytes_per_second_max, fetch_bytes_max
    }
    LinkedTopic { link, source_id, state, since, switch_offsets, stopped }
}

enums! {
    LinkedItem: "unknown kind of linked item" {
        0 => Acl(it),
        1 => Quota(it),
    }
}

codes! {
    LinkState: "unknown state of a linked topic"
}
