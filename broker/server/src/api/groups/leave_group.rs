//! LeaveGroup (key 13): removes members from a group, so that the others need not wait for their
//! sessions to expire. Since KIP-345, one request can remove several members.
//!
//! Before version 3 a request names one member, and the response is about that member.

use engine::group::{self, LeaveGroupReply, LeavingMember, LeftMember};
use protocol::messages::leave_group_request::MemberIdentity;
use protocol::messages::leave_group_response::MemberResponse;
use protocol::messages::{LeaveGroupRequest, LeaveGroupResponse};

use super::{call_coordinator, copied, wire_instance};
use crate::api::prelude::*;

impl Api for LeaveGroupRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=5;

    shape!(error_code; also members.error_code);
    needs!(Read on Group(group_id));

    fn handle(call: Call<'_>, request: Self) -> Stage<LeaveGroupResponse> {
        let version = call.version();
        call_coordinator(&call, leave(version, &request), move |reply| response(version, &reply))
    }
}

fn leave(version: i16, request: &LeaveGroupRequest) -> group::LeaveGroup {
    let members = if version >= 3 {
        request.members.iter().map(leaving).collect()
    } else {
        let member_id = copied(&request.member_id);
        vec![LeavingMember { member_id, instance_id: None, reason: None }]
    };
    group::LeaveGroup { group: copied(&request.group_id), members }
}

fn leaving(member: &MemberIdentity) -> LeavingMember {
    LeavingMember {
        member_id: copied(&member.member_id),
        instance_id: member.group_instance_id.as_ref().map(copied),
        reason: member.reason.as_ref().map(copied),
    }
}

/// Before version 3 the response carries the error of its only member. A request can also fail as a
/// whole, with no member in the reply (KAFKA-15755).
fn response(version: i16, reply: &LeaveGroupReply) -> LeaveGroupResponse {
    let response = LeaveGroupResponse::default();
    if version >= 3 {
        return response
            .with_error_code(reply.error.code())
            .with_members(reply.members.iter().map(left).collect());
    }
    let first = reply.members.first().map_or(ErrorCode::None, |member| member.error);
    response.with_error_code(if reply.error.is_none() { first } else { reply.error }.code())
}

fn left(member: &LeftMember) -> MemberResponse {
    MemberResponse::default()
        .with_member_id(wire(&member.member_id))
        .with_group_instance_id(wire_instance(member.instance_id.as_ref()))
        .with_error_code(member.error.code())
}

#[cfg(test)]
mod tests {
    use protocol::ApiKey;

    use super::super::versions::in_every_version;
    use super::*;

    /// Kafka lost the single member of an old request when it converted the request to a batch
    /// (KAFKA-15755).
    #[test]
    fn a_request_names_one_member_before_version_3_and_several_since() {
        let old = LeaveGroupRequest::default().with_member_id(wire("m"));
        let leaving = leave(2, &old).members;
        assert_eq!(leaving.iter().map(|member| &*member.member_id).collect::<Vec<_>>(), ["m"]);
        let member = MemberIdentity::default().with_group_instance_id(Some(wire("i")));
        let new = LeaveGroupRequest::default().with_members(vec![member.clone(), member]);
        assert_eq!(leave(3, &new).members.len(), 2);
    }

    #[test]
    fn the_error_of_the_only_member_is_top_level_before_version_3() {
        let left = LeftMember {
            member_id: "a-1".into(),
            instance_id: Some("i".into()),
            error: ErrorCode::FencedInstanceId,
        };
        let reply = LeaveGroupReply { error: ErrorCode::None, members: vec![left] };
        let fenced = ErrorCode::FencedInstanceId.code();
        in_every_version(
            ApiKey::LeaveGroup,
            |version| response(version, &reply),
            |version, decoded| {
                let actual: Vec<_> =
                    decoded.members.iter().map(|member| member.error_code).collect();
                let expected = if version >= 3 { (0, vec![fenced]) } else { (fenced, vec![]) };
                assert_eq!((decoded.error_code, actual), expected);
            },
        );
        let failed = LeaveGroupReply { error: ErrorCode::NotCoordinator, members: Vec::new() };
        assert_eq!(response(1, &failed).error_code, ErrorCode::NotCoordinator.code());
    }
}
