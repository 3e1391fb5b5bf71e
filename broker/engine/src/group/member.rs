//! A member of a classic group, as the coordinator keeps it in memory.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use super::ids::{InstanceId, MemberId};
use super::messages::{DescribedMember, JoinGroup, JoinedMember, Protocol};
use super::records::MemberMetadata;
use crate::machine::Ticket;

#[derive(Clone, Debug)]
pub(super) struct Member {
    pub(super) id: MemberId,
    /// Set for a static member (KIP-345).
    pub(super) instance_id: Option<InstanceId>,
    pub(super) client_id: Arc<str>,
    pub(super) client_host: Arc<str>,
    /// The port of the connection of its last join. Unknown for a member loaded from a record.
    pub(super) client_port: Option<u16>,
    pub(super) session_timeout: Duration,
    pub(super) rebalance_timeout: Duration,
    /// Never empty: a join without protocols is refused. A member loaded from a record has only the
    /// selected protocol.
    pub(super) protocols: Vec<Protocol>,
    /// Its assignment from the last generation that had one.
    pub(super) assignment: Bytes,
    /// True until its first join is answered. Unlike other members, a new member can time out while
    /// its join is parked.
    pub(super) is_new: bool,
    /// The id of its JoinGroup request, while that is parked (waiting for a response).
    pub(super) join: Option<Ticket>,
    /// The id of its SyncGroup request, while that is parked.
    pub(super) sync: Option<Ticket>,
}

impl Member {
    /// Creates a member that joins for the first time.
    pub(super) fn joining(id: MemberId, request: JoinGroup) -> Self {
        Self {
            id,
            instance_id: request.instance_id,
            client_id: request.client_id,
            client_host: request.client_host,
            client_port: Some(request.client_port),
            session_timeout: request.session_timeout,
            rebalance_timeout: request.rebalance_timeout,
            protocols: request.protocols,
            assignment: Bytes::new(),
            is_new: true,
            join: None,
            sync: None,
        }
    }

    /// Restores a member from the record of its generation.
    pub(super) fn loaded(stored: &MemberMetadata, protocol: Arc<str>) -> Self {
        Self {
            id: stored.member_id.clone(),
            instance_id: stored.instance_id.clone(),
            client_id: Arc::clone(&stored.client_id),
            client_host: Arc::clone(&stored.client_host),
            client_port: None,
            session_timeout: stored.session_timeout,
            rebalance_timeout: stored.rebalance_timeout,
            protocols: vec![Protocol { name: protocol, metadata: stored.subscription.clone() }],
            assignment: stored.assignment.clone(),
            is_new: false,
            join: None,
            sync: None,
        }
    }

    /// Returns whether the member has an instance id, so that its membership survives client
    /// restarts.
    pub(super) fn is_static(&self) -> bool {
        self.instance_id.is_some()
    }

    /// Returns whether the member is waiting for a response, and so cannot send heartbeats.
    pub(super) fn awaits_response(&self) -> bool {
        !self.is_new && (self.join.is_some() || self.sync.is_some())
    }

    /// Returns the member's metadata for `protocol`, or empty bytes if the member does not support
    /// that protocol.
    pub(super) fn metadata(&self, protocol: Option<&str>) -> Bytes {
        let known = self.protocols.iter().find(|known| Some(&*known.name) == protocol);
        known.map(|known| known.metadata.clone()).unwrap_or_default()
    }

    /// Returns the member as its leader sees it.
    pub(super) fn as_joined(&self, protocol: Option<&str>) -> JoinedMember {
        JoinedMember {
            member_id: self.id.clone(),
            instance_id: self.instance_id.clone(),
            metadata: self.metadata(protocol),
        }
    }

    /// Returns the member as it is recorded.
    pub(super) fn as_stored(&self, protocol: Option<&str>) -> MemberMetadata {
        MemberMetadata {
            member_id: self.id.clone(),
            instance_id: self.instance_id.clone(),
            client_id: Arc::clone(&self.client_id),
            client_host: Arc::clone(&self.client_host),
            rebalance_timeout: self.rebalance_timeout,
            session_timeout: self.session_timeout,
            subscription: self.metadata(protocol),
            assignment: self.assignment.clone(),
        }
    }

    /// Returns the member as administrators see it. The metadata is empty unless a protocol is
    /// selected.
    pub(super) fn as_described(&self, protocol: Option<&str>) -> DescribedMember {
        DescribedMember {
            member_id: self.id.clone(),
            instance_id: self.instance_id.clone(),
            client_id: Arc::clone(&self.client_id),
            client_host: Arc::clone(&self.client_host),
            metadata: self.metadata(protocol),
            assignment: self.assignment.clone(),
        }
    }
}
