//! DescribeGroups (key 15): returns the state of groups, with their members and assignments.

use engine::controller::ApiError;
use engine::group::{DescribeGroup, DescribedGroup, DescribedMember};
use protocol::messages::describe_groups_response::{
    DescribedGroup as WireGroup, DescribedGroupMember,
};
use protocol::messages::{DescribeGroupsRequest, DescribeGroupsResponse, GroupId};

use super::{call_coordinators, copied, wire_instance};
use crate::api::call::DESCRIPTIONS_MAX;
use crate::api::operations::{self, Operations};
use crate::api::prelude::*;

impl Api for DescribeGroupsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=6;
    const ITEMS_MAX: usize = DESCRIPTIONS_MAX;
    const NEEDS: &str = "Describe on each Group";

    shape!(unique groups => groups(group_id));

    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        authorization.each(
            self,
            |request| &mut request.groups,
            |permissions, group| {
                permissions.require(Operation::Describe, ResourceType::Group, group)
            },
        );
        authorization.redact(|permissions, response| {
            for group in &mut response.groups {
                permissions.mask_operations(
                    &mut group.authorized_operations,
                    ResourceType::Group,
                    &group.group_id,
                );
            }
        });
        Ok(())
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<DescribeGroupsResponse> {
        let version = call.version();
        let allowed = operations::GROUP.if_requested(request.include_authorized_operations);
        let groups = request.groups.iter().map(|group| DescribeGroup { group: copied(group) });
        call_coordinators(&call, groups, move |replies| response(version, replies, allowed))
    }
}

fn response(
    version: i16,
    groups: Vec<DescribedGroup>,
    allowed: Operations,
) -> DescribeGroupsResponse {
    let groups = groups.into_iter().map(|group| described(version, group, allowed));
    DescribeGroupsResponse::default().with_groups(groups.collect())
}

fn described(version: i16, group: DescribedGroup, allowed: Operations) -> WireGroup {
    let members = group.members.into_iter().map(|member| member_of(version, member));
    let entry = WireGroup::default()
        .with_group_id(GroupId(wire(&group.group)))
        .with_group_state(wire(group.state.name()))
        .with_protocol_type(wire(&group.protocol_type))
        .with_protocol_data(wire(&group.protocol))
        .with_members(members.collect());
    let entry = match group.error {
        // Before version 6 a missing group is reported as Dead, without an error (KIP-1043).
        ErrorCode::GroupIdNotFound if version < 6 => entry,
        ErrorCode::GroupIdNotFound => {
            let message = format!("Group {} not found.", group.group);
            with_outcome!(entry, Err(ApiError::new(group.error, message)))
        }
        error => entry.with_error_code(error.code()),
    };
    let has_no_error = entry.error_code == 0;
    entry.with_authorized_operations(allowed.if_requested(version >= 3 && has_no_error).bits())
}

fn member_of(version: i16, member: DescribedMember) -> DescribedGroupMember {
    let instance = member.instance_id.as_ref().filter(|_| version >= 4);
    DescribedGroupMember::default()
        .with_member_id(wire(&member.member_id))
        .with_group_instance_id(wire_instance(instance))
        .with_client_id(wire(&member.client_id))
        .with_client_host(wire(&member.client_host))
        .with_member_metadata(member.metadata)
        .with_member_assignment(member.assignment)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use engine::group::GroupState;
    use protocol::ApiKey;

    use super::super::versions::in_every_version;
    use super::*;

    #[test]
    fn a_group_that_does_not_exist_is_an_error_since_version_6_only() {
        let entry = |version| {
            let dead = DescribedGroup::dead(ErrorCode::GroupIdNotFound, "g".into());
            let group = response(version, vec![dead], operations::GROUP).groups.remove(0);
            (group.error_code, group.group_state.to_string(), group.authorized_operations)
        };
        assert_eq!(entry(2), (0, "Dead".into(), i32::MIN));
        assert_eq!(entry(5), (0, "Dead".into(), 3400));
        assert_eq!(entry(6), (ErrorCode::GroupIdNotFound.code(), "Dead".into(), i32::MIN));
    }

    #[test]
    fn a_group_is_described_in_every_version() {
        let member = || DescribedMember {
            member_id: "a-1".into(),
            instance_id: Some("i".into()),
            client_id: "a".into(),
            client_host: "/127.0.0.1".into(),
            metadata: Bytes::from_static(b"subscription"),
            assignment: Bytes::from_static(b"share"),
        };
        let group = || DescribedGroup {
            error: ErrorCode::None,
            group: "g".into(),
            state: GroupState::Stable,
            protocol_type: "consumer".into(),
            protocol: "range".into(),
            members: vec![member()],
        };
        let response = |version| response(version, vec![group()], operations::GROUP);
        in_every_version(ApiKey::DescribeGroups, response, |version, decoded| {
            let group = decoded.groups.first().expect("one group");
            let member = group.members.first().expect("one member");
            assert_eq!(&*group.group_state, "Stable");
            assert_eq!(&member.member_assignment[..], b"share");
            assert_eq!(member.group_instance_id.is_some(), version >= 4);
        });
    }
}
