//! The members of the groups that move: the brokers are told to [expect](engine::switch::Arrivals) them, and their old coordinators to
//! forget them.

use std::time::Duration;

use client::admin::{GroupDescription, GroupMember};
use client::cluster::{CoordinatorType, Lane};
use client::{Cluster, Error};
use engine::switch::{Direction, MovingGroup};
use futures::future::join_all;
use protocol::ApiKey;
use protocol::fields::text;
use protocol::link::CoordinateSwitch;
use protocol::messages::{ConsumerGroupHeartbeatRequest, LeaveGroupRequest};

use super::groups::{CONCURRENT_MAX, movable_groups};
use super::observe::is_relayed;
use super::scope::Scope;

/// The last version of LeaveGroup that names a single member.
const SINGLE_MEMBER_MAX: i16 = 2;
/// The epoch with which a member of the consumer protocol leaves its group.
const LEAVE_EPOCH: i32 = -1;

impl Scope {
    /// Tells every broker which members move with the switch, and returns their groups.
    pub(super) async fn announce_members(
        &self,
        direction: Direction,
    ) -> Result<Vec<GroupDescription>, String> {
        if !self.transition.moves_coordinators() {
            return Ok(Vec::new());
        }
        let groups = movable_groups(self.sides(direction).0, &self.source).await;
        let mut groups = groups.map_err(|error| format!("cannot describe the groups: {error}"))?;
        let to_source = direction == Direction::Back;
        groups.retain(|group| to_source || group.members.iter().all(is_relayed));
        self.call_all(&CoordinateSwitch::Announce((
            groups.iter().map(moving).collect(),
            to_source,
        )))
        .await?;
        Ok(groups)
    }

    /// Removes the members from their old coordinators, which accept no offsets for a group that has members.
    pub(super) async fn remove_members(
        &self,
        direction: Direction,
        groups: &[GroupDescription],
    ) -> Result<(), String> {
        if groups.is_empty() {
            return Ok(());
        }
        // A broker that has not seen the switch would tell a member that it has been removed.
        self.progress(true).await?;
        let cluster = self.sides(direction).0.cluster();
        for groups in groups.chunks(CONCURRENT_MAX) {
            let removing: Vec<_> =
                groups.iter().map(|group| remove_all_members(cluster, group)).collect();
            let removed: Result<(), Error> = join_all(removing).await.into_iter().collect();
            removed.map_err(|error| error.to_string())?;
        }
        Ok(())
    }
}

fn moving(group: &GroupDescription) -> MovingGroup {
    // A member of the consumer protocol does not confirm an empty assignment that it has already.
    let is_idle = |member: &GroupMember| {
        let epochs = member.target.as_ref().map(|it| it.0).zip(group.epochs.map(|it| it.1));
        member.assignment.is_empty() && epochs.is_some_and(|(own, target)| own == target)
    };
    let members = group.members.iter().map(|it| (it.member_id.clone(), !is_idle(it))).collect();
    MovingGroup { id: group.group.clone(), members }
}

/// Leaves the group on behalf of each member. One that is refused has left already, or expires with its session.
async fn remove_all_members(cluster: &Cluster, group: &GroupDescription) -> Result<(), Error> {
    let coordinator = cluster.coordinator_of(CoordinatorType::Group, &group.group).await?;
    let connection = cluster.node(coordinator, Lane::Ordinary).await?;
    for member in &group.members {
        let (group_id, member_id) = (text(&group.group).into(), text(&member.member_id));
        if group.epochs.is_some() {
            let leave = ConsumerGroupHeartbeatRequest::default()
                .with_group_id(group_id)
                .with_member_id(member_id)
                .with_member_epoch(LEAVE_EPOCH);
            connection.call(&leave).await?;
        } else {
            let leave =
                LeaveGroupRequest::default().with_group_id(group_id).with_member_id(member_id);
            let (versions, address) = (connection.versions(), connection.address());
            let version = versions.pick_up_to(ApiKey::LeaveGroup, SINGLE_MEMBER_MAX, address)?;
            connection.send(&leave, version, Duration::ZERO).await?.await?;
        }
    }
    Ok(())
}
