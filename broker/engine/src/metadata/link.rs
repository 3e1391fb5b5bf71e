//! Links to other clusters, as stored in metadata records.

use std::fmt;
use std::sync::Arc;

use protocol::ids::{TimestampMs, TopicId};
use protocol::link::{LinkSetting, LinkSpec, LinkState};

use super::codec::{CodecError, Field, Reader, codes, enums, structs};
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
    /// The topic id at the source. It is also the id here, unless it is [`TopicId::ZERO`] because the source has no ids.
    pub source_id: TopicId,
    /// The state of the link, which all of its topics share.
    pub state: LinkState,
    /// The time at which the copy began, or at which the last switch found it complete. It increases with every change of the state, so it
    /// also identifies the change.
    pub since: TimestampMs,
    /// The amount that is added to the leader epoch of each copied batch. It is 0 until the topic is switched back: the log then ends
    /// with this cluster's epochs, which are above the source's, and the epochs in a log must not decrease.
    pub epoch_shift: i32,
    /// The reason why copying has stopped, if it has. After a switch, it applies to copying back.
    pub stopped: Option<Arc<str>>,
}

impl LinkedTopic {
    /// Returns whether the topic is a copy that no longer follows its source.
    pub fn is_stopped_copy(&self) -> bool {
        self.state.is_copy() && self.stopped.is_some()
    }

    /// Returns whether the source's topic of this name, which now has the id `found`, is not the one that was copied.
    pub fn is_recreated_as(&self, found: TopicId) -> bool {
        found != self.source_id && ![found, self.source_id].contains(&TopicId::ZERO)
    }
}

/// An ACL entry or a quota that a link has copied. The link removes it when the source does, and leaves all others alone.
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
                let (who, resource, name) = (&entry.principal, pattern.resource, &pattern.name);
                let (permission, operation) = (entry.permission, entry.operation);
                write!(f, "the ACL of {who} for {resource} {name:?} ({permission} {operation})")
            }
            Self::Quota((entity, key)) => write!(f, "quota {} of {entity}", key.name()),
        }
    }
}

/// The record ends with eight reserved bytes.
impl Field for Link {
    fn put(&self, out: &mut Vec<u8>) {
        self.spec.put(out);
        self.source_cluster_id.put(out);
        0_i64.put(out);
    }
    fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
        let link = Self { spec: Field::take(input)?, source_cluster_id: Field::take(input)? };
        i64::take(input).map(|_| link)
    }
}

structs! {
    LinkSetting { key, value }
    LinkSpec {
        name, bootstrap, settings, topics, exclude_topics, groups, exclude_groups, skip_acls, skip_quotas,
        replication_factor, bytes_per_second_max, fetch_bytes_max
    }
    LinkedTopic { link, source_id, state, since, epoch_shift, stopped }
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
