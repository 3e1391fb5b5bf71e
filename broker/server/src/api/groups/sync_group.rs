//! SyncGroup (key 14): the group leader submits the assignment, and every member receives its part.

use std::sync::Arc;

use bytes::Bytes;
use engine::group::{self, Generation, SyncGroupReply};
use protocol::messages::{SyncGroupRequest, SyncGroupResponse};

use super::{call_coordinator, copied};
use crate::api::prelude::*;

impl Api for SyncGroupRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=5;

    shape!(error_code);
    needs!(Read on Group(group_id));

    fn handle(call: Call<'_>, request: Self) -> Stage<SyncGroupResponse> {
        let version = call.version();
        if !is_complete(version, &request) {
            let refused = SyncGroupReply::refused(ErrorCode::InconsistentGroupProtocol);
            return Stage::Ready(response(version, refused));
        }
        let sync = group::SyncGroup { image: call.broker.image(), ..sync(&request) };
        call_coordinator(&call, sync, move |reply| response(version, reply))
    }
}

/// Returns whether the request has the fields that its version requires: since version 5, the
/// protocol's type and name.
fn is_complete(version: i16, request: &SyncGroupRequest) -> bool {
    version < 5 || (request.protocol_type.is_some() && request.protocol_name.is_some())
}

fn sync(request: &SyncGroupRequest) -> group::SyncGroup {
    let assignments = request.assignments.iter();
    let assignments = assignments.map(|assignment| {
        (copied(&assignment.member_id), Bytes::copy_from_slice(&assignment.assignment))
    });
    group::SyncGroup {
        group: copied(&request.group_id),
        generation: Generation(request.generation_id),
        member_id: copied(&request.member_id),
        instance_id: request.group_instance_id.as_ref().map(copied),
        protocol_type: request.protocol_type.as_ref().map(copied),
        protocol: request.protocol_name.as_ref().map(copied),
        assignments: assignments.collect(),
        image: Arc::default(),
    }
}

fn response(version: i16, reply: SyncGroupReply) -> SyncGroupResponse {
    let since_5 = |text: Option<&str>| text.filter(|_| version >= 5).map(wire);
    SyncGroupResponse::default()
        .with_error_code(reply.error.code())
        .with_protocol_type(since_5(reply.protocol_type.as_deref()))
        .with_protocol_name(since_5(reply.protocol.as_deref()))
        .with_assignment(reply.assignment)
}

#[cfg(test)]
mod tests {
    use protocol::ApiKey;

    use super::super::versions::in_every_version;
    use super::*;

    #[test]
    fn a_sync_must_name_its_protocol_since_version_5() {
        let bare = SyncGroupRequest::default();
        assert!(is_complete(4, &bare) && !is_complete(5, &bare));
        let whole =
            bare.with_protocol_type(Some(wire("consumer"))).with_protocol_name(Some(wire("range")));
        assert!(is_complete(5, &whole));
    }

    #[test]
    fn a_sync_is_answered_in_every_version() {
        let reply = || SyncGroupReply {
            error: ErrorCode::None,
            protocol_type: Some("consumer".into()),
            protocol: Some("range".into()),
            assignment: Bytes::from_static(b"share"),
        };
        in_every_version(
            ApiKey::SyncGroup,
            |version| response(version, reply()),
            |version, decoded| {
                assert_eq!(&decoded.assignment[..], b"share");
                assert_eq!(decoded.protocol_name.is_some(), version >= 5);
            },
        );
    }
}
