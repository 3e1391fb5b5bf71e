//! JoinGroup (key 11): adds a consumer to its group, and waits until all members have joined.

use std::net::IpAddr;
use std::sync::Arc;

use bytes::Bytes;
use engine::group::{self, JoinGroupReply, JoinedMember, Protocol};
use protocol::messages::join_group_request::JoinGroupRequestProtocol;
use protocol::messages::join_group_response::JoinGroupResponseMember;
use protocol::messages::{JoinGroupRequest, JoinGroupResponse};
use uuid::Uuid;

use super::{call_coordinator, copied, wire_instance};
use crate::api::call::FILTERS_MAX;
use crate::api::prelude::*;

impl Api for JoinGroupRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=9;
    const ITEMS_MAX: usize = FILTERS_MAX;

    shape!(error_code);
    needs!(Read on Group(group_id));

    fn group_to_join(&self) -> Option<&str> {
        Some(self.group_id.as_str())
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<JoinGroupResponse> {
        let version = call.version();
        let client = Client {
            id: call.client_id(),
            host: call.peer.address.ip(),
            port: call.peer.address.port(),
            unique: call.broker.node.platform.random.uuid(),
        };
        let join =
            group::JoinGroup { image: call.broker.image(), ..join(version, &client, &request) };
        call_coordinator(&call, join, move |reply| response(version, reply))
    }
}

/// The maximum length of a join reason. The rest is dropped, as in Kafka.
const REASON_LENGTH_MAX: usize = 255;

/// The properties of a joining client that are not in its request.
struct Client<'a> {
    id: &'a str,
    host: IpAddr,
    port: u16,
    /// Makes the id of a new member unique.
    unique: Uuid,
}

fn join(version: i16, client: &Client<'_>, request: &JoinGroupRequest) -> group::JoinGroup {
    // Version 0 has no rebalance timeout, and uses the session timeout instead.
    let rebalance_timeout =
        if version >= 1 { request.rebalance_timeout_ms } else { request.session_timeout_ms };
    let protocol = |protocol: &JoinGroupRequestProtocol| Protocol {
        name: copied(&protocol.name),
        metadata: Bytes::copy_from_slice(&protocol.metadata),
    };
    let reason = |reason: &StrBytes| reason.chars().take(REASON_LENGTH_MAX).collect::<String>();
    group::JoinGroup {
        group: copied(&request.group_id),
        member_id: copied(&request.member_id),
        instance_id: request.group_instance_id.as_ref().map(copied),
        client_id: client.id.into(),
        client_host: format!("/{}", client.host).into(),
        client_port: client.port,
        unique: client.unique.to_string().into(),
        session_timeout: duration(request.session_timeout_ms),
        rebalance_timeout: duration(rebalance_timeout),
        protocol_type: copied(&request.protocol_type),
        protocols: request.protocols.iter().map(protocol).collect(),
        reason: request.reason.as_ref().map(|text| reason(text).into()),
        requires_known_member_id: version >= 4,
        supports_skipping_assignment: version >= 9,
        image: Arc::default(),
    }
}

fn response(version: i16, reply: JoinGroupReply) -> JoinGroupResponse {
    let protocol = reply.protocol.as_deref().map(wire);
    // Before version 7 the name cannot be null.
    let protocol = if version >= 7 { protocol } else { Some(protocol.unwrap_or_default()) };
    let protocol_type = reply.protocol_type.as_deref().filter(|_| version >= 7);
    JoinGroupResponse::default()
        .with_error_code(reply.error.code())
        .with_generation_id(reply.generation.0)
        .with_protocol_type(protocol_type.map(wire))
        .with_protocol_name(protocol)
        .with_leader(wire(&reply.leader))
        .with_skip_assignment(version >= 9 && reply.skip_assignment)
        .with_member_id(wire(&reply.member_id))
        .with_members(reply.members.into_iter().map(|member| joined(version, member)).collect())
}

fn joined(version: i16, member: JoinedMember) -> JoinGroupResponseMember {
    let instance = member.instance_id.as_ref().filter(|_| version >= 5);
    JoinGroupResponseMember::default()
        .with_member_id(wire(&member.member_id))
        .with_group_instance_id(wire_instance(instance))
        .with_metadata(member.metadata)
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;
    use std::time::Duration;

    use engine::group::Generation;
    use protocol::ApiKey;

    use super::super::versions::in_every_version;
    use super::*;

    fn requested(version: i16, request: &JoinGroupRequest) -> group::JoinGroup {
        let client = Client {
            id: "c",
            host: Ipv4Addr::LOCALHOST.into(),
            port: 1,
            unique: Uuid::from_u128(1),
        };
        join(version, &client, request)
    }

    #[test]
    fn version_0_uses_the_session_timeout_as_the_rebalance_timeout() {
        let old = JoinGroupRequest::default().with_session_timeout_ms(10_000);
        assert_eq!(requested(0, &old).rebalance_timeout, Duration::from_secs(10));
        let new = old.with_rebalance_timeout_ms(60_000);
        assert_eq!(requested(1, &new).rebalance_timeout, Duration::from_secs(60));
    }

    #[test]
    fn a_member_id_is_required_since_version_4_and_the_assignment_may_be_skipped_since_version_9() {
        let join = |version| requested(version, &JoinGroupRequest::default());
        assert!(!join(3).requires_known_member_id && join(4).requires_known_member_id);
        assert!(!join(8).supports_skipping_assignment && join(9).supports_skipping_assignment);
        assert_eq!(&*join(9).client_host, "/127.0.0.1");
    }

    #[test]
    fn a_refused_join_has_an_empty_protocol_name_before_version_7_and_none_after() {
        let refused = || JoinGroupReply::refused(ErrorCode::UnknownMemberId, "m".into());
        in_every_version(
            ApiKey::JoinGroup,
            |version| response(version, refused()),
            |version, decoded| {
                let name = if version >= 7 { None } else { Some(StrBytes::default()) };
                assert_eq!((decoded.protocol_name, decoded.generation_id), (name, -1));
                assert_eq!(decoded.error_code, ErrorCode::UnknownMemberId.code());
                assert_eq!(&*decoded.member_id, "m");
            },
        );
    }

    #[test]
    fn a_response_has_the_fields_of_its_version() {
        let member = |id: &str| JoinedMember {
            member_id: id.into(),
            instance_id: Some("i".into()),
            metadata: Bytes::from_static(b"subscription"),
        };
        let reply = JoinGroupReply {
            generation: Generation(3),
            protocol_type: Some("consumer".into()),
            protocol: Some("range".into()),
            skip_assignment: true,
            members: vec![member("a-1"), member("b-2")],
            ..JoinGroupReply::refused(ErrorCode::None, "a-1".into())
        };
        in_every_version(
            ApiKey::JoinGroup,
            |version| response(version, reply.clone()),
            |version, decoded| {
                assert_eq!((decoded.generation_id, decoded.members.len()), (3, 2));
                assert_eq!(decoded.protocol_name.as_deref(), Some("range"));
                assert_eq!(decoded.protocol_type.is_some(), version >= 7);
                assert_eq!(decoded.skip_assignment, version >= 9);
                let named = decoded.members.iter().all(|member| member.group_instance_id.is_some());
                assert_eq!(named, version >= 5);
            },
        );
    }
}
