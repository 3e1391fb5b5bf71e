//! The metadata of a classic group: its last durable generation, with the members and their
//! assignments.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use protocol::coordinator::{ClassicGroupMember, ClassicGroupValue};
use protocol::fields::text;
use protocol::ids::TimestampMs;

use crate::group::ids::{Generation, InstanceId, MemberId};
use crate::machine::fields::{duration, millis};

/// A generation of a group, as it is stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupMetadata {
    /// `consumer`, `connect`…; stored as an empty string if there is none.
    pub protocol_type: Option<Arc<str>>,
    /// The number of the generation.
    pub generation: Generation,
    /// The selected protocol; `None` if there are no members.
    pub protocol: Option<Arc<str>>,
    /// The member that made the assignment; `None` if there are no members.
    pub leader: Option<MemberId>,
    /// When the group entered its state, by the coordinator's wall clock. The offset retention of
    /// an empty group starts here (KIP-211). [`TimestampMs::NONE`] in records of Kafka before 2.1.
    pub since: TimestampMs,
    /// The members, in no particular order.
    pub members: Vec<MemberMetadata>,
}

/// A member, as it is stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberMetadata {
    /// The member id.
    pub member_id: MemberId,
    /// The instance id of a static member.
    pub instance_id: Option<InstanceId>,
    /// The client id.
    pub client_id: Arc<str>,
    /// The address of the client.
    pub client_host: Arc<str>,
    /// The rebalance timeout: the others wait this long for the member.
    pub rebalance_timeout: Duration,
    /// The session timeout.
    pub session_timeout: Duration,
    /// The subscription for the selected protocol.
    pub subscription: Bytes,
    /// The assignment.
    pub assignment: Bytes,
}

const WRITTEN: i16 = 3;

impl GroupMetadata {
    /// The maximum size of the encoded metadata.
    pub(super) fn size_max(&self) -> usize {
        let length = |text: Option<&str>| text.map_or(0, str::len);
        let names = length(self.protocol_type.as_deref())
            + length(self.protocol.as_deref())
            + length(self.leader.as_deref());
        64 + names + self.members.iter().map(MemberMetadata::size_max).sum::<usize>()
    }

    /// Returns the value with its version.
    pub(super) fn to_value(&self) -> (i16, ClassicGroupValue) {
        let value = ClassicGroupValue {
            protocol_type: text(self.protocol_type.as_deref().unwrap_or_default()),
            generation: self.generation.0,
            protocol: self.protocol.as_deref().map(text),
            leader: self.leader.as_deref().map(text),
            current_state_timestamp: self.since.get(),
            members: self.members.iter().map(MemberMetadata::to_value).collect(),
        };
        (WRITTEN, value)
    }

    pub(super) fn from_value(value: ClassicGroupValue) -> Self {
        Self {
            protocol_type: Some(&*value.protocol_type)
                .filter(|name| !name.is_empty())
                .map(Arc::from),
            generation: Generation(value.generation),
            protocol: value.protocol.as_deref().map(Arc::from),
            leader: value.leader.as_deref().map(MemberId::new),
            since: TimestampMs(value.current_state_timestamp),
            members: value.members.into_iter().map(MemberMetadata::from_value).collect(),
        }
    }
}

impl MemberMetadata {
    fn size_max(&self) -> usize {
        let names = self.member_id.len()
            + self.instance_id.as_ref().map_or(0, |name| name.len())
            + self.client_id.len()
            + self.client_host.len();
        64 + names + self.subscription.len() + self.assignment.len()
    }

    fn to_value(&self) -> ClassicGroupMember {
        ClassicGroupMember {
            member_id: text(&self.member_id),
            group_instance_id: self.instance_id.as_deref().map(text),
            client_id: text(&self.client_id),
            client_host: text(&self.client_host),
            rebalance_timeout: millis(self.rebalance_timeout),
            session_timeout: millis(self.session_timeout),
            subscription: self.subscription.clone(),
            assignment: self.assignment.clone(),
        }
    }

    fn from_value(value: ClassicGroupMember) -> Self {
        // Version 0 has no rebalance timeout, and uses the session timeout instead.
        let rebalance_timeout = Some(value.rebalance_timeout).filter(|millis| *millis != -1);
        Self {
            member_id: MemberId::new(&value.member_id),
            instance_id: value.group_instance_id.as_deref().map(InstanceId::new),
            client_id: value.client_id.as_str().into(),
            client_host: value.client_host.as_str().into(),
            rebalance_timeout: duration(rebalance_timeout.unwrap_or(value.session_timeout)),
            session_timeout: duration(value.session_timeout),
            subscription: value.subscription,
            assignment: value.assignment,
        }
    }
}
