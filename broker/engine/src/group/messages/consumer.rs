//! The requests and replies of the consumer protocol.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use protocol::ErrorCode;
use protocol::ids::TopicName;

use crate::group::consumer::{ConsumerGroupState, PartitionSet, PatternMatch, PatternSearch};
use crate::group::ids::{GroupId, InstanceId, MemberId};
use crate::group::records::{ClassicMember, Current, Subscription};
pub use crate::machine::ApiError;
use crate::metadata::Image;

/// ConsumerGroupHeartbeat, versions 0 and 1. Fields that are missing have not changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerHeartbeat {
    /// The group.
    pub group: GroupId,
    /// The member id. Since version 1, the client chooses it.
    pub member_id: MemberId,
    /// The member epoch, or 0 to join, −1 to leave, −2 for a static member that leaves temporarily.
    pub epoch: i32,
    /// The instance id of a static member.
    pub instance_id: Option<InstanceId>,
    /// The rack of the client.
    pub rack: Option<Arc<str>>,
    /// The client id.
    pub client_id: Arc<str>,
    /// The address of the client.
    pub client_host: Arc<str>,
    /// The rebalance timeout: the member has to revoke partitions in this time.
    pub rebalance_timeout: Option<Duration>,
    /// The topics that it subscribes to by name.
    pub topics: Option<BTreeSet<TopicName>>,
    /// A regular expression that subscribes to additional topics; `Some(None)` removes it.
    pub pattern: Option<Option<Arc<str>>>,
    /// The topics that match the pattern, if it was just evaluated.
    pub matched: Option<PatternMatch>,
    /// The assignor that the member prefers.
    pub assignor: Option<Arc<str>>,
    /// The partitions that the member owns.
    pub owned: Option<PartitionSet>,
    /// The session timeout.
    pub session_timeout: Duration,
    /// The longest wait between two assignments.
    pub assignment_interval: Duration,
    /// The cluster metadata, with all topics.
    pub image: Arc<Image>,
    /// Set if the member uses the classic protocol.
    pub classic: Option<ClassicMember>,
}

/// The response to a heartbeat of the consumer protocol.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerHeartbeatReply {
    /// The member id.
    pub member_id: MemberId,
    /// The member epoch to use from now on.
    pub epoch: i32,
    /// The partitions to read; `None` if they have not changed since the last response.
    pub assigned: Option<PartitionSet>,
    /// The member's pattern, if topics or ACLs have changed since its last match. The caller
    /// repeats the request with the new matches.
    pub stale_pattern: Option<PatternSearch>,
    /// The time after which the member's next heartbeat finds new targets, if its change waits for
    /// them.
    pub retry_in: Option<Duration>,
}

/// One group of a ConsumerGroupDescribe request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribeConsumers {
    /// The group.
    pub group: GroupId,
}

/// The description of a group of the consumer protocol.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedConsumerGroup {
    /// GROUP_ID_NOT_FOUND if no such consumer group exists.
    pub error: ErrorCode,
    /// The group.
    pub group: GroupId,
    /// The state of the group.
    pub state: ConsumerGroupState,
    /// The group epoch.
    pub epoch: i32,
    /// The group epoch that the targets were computed for.
    pub assignment_epoch: i32,
    /// The assignor in use.
    pub assignor: &'static str,
    /// The members, sorted by id.
    pub members: Vec<DescribedConsumer>,
}

impl DescribedConsumerGroup {
    /// Returns a description with nothing but `error`.
    pub fn failed(error: ErrorCode, group: GroupId) -> Self {
        let state = ConsumerGroupState::Dead;
        let members = Vec::new();
        Self { error, group, state, epoch: 0, assignment_epoch: 0, assignor: "", members }
    }
}

/// The description of a member of the consumer protocol.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedConsumer {
    /// The member id.
    pub id: MemberId,
    /// The subscription.
    pub subscription: Subscription,
    /// The current assignment.
    pub current: Current,
    /// The target assignment.
    pub target: PartitionSet,
}
