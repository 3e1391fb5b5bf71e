//! DeleteGroups (key 42): deletes groups that have no members, with their committed offsets or
//! their share state.

use std::sync::Arc;

use engine::group::{DeleteGroup, DeleteGroupReply};
use protocol::messages::delete_groups_response::DeletableGroupResult;
use protocol::messages::{DeleteGroupsRequest, DeleteGroupsResponse, GroupId};

use super::{call_coordinators, copied};
use crate::api::prelude::*;
use crate::api::share;

impl Api for DeleteGroupsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=3;

    shape!(unique groups_names => results(group_id));
    needs!(Delete on each Group in groups_names);

    fn handle(call: Call<'_>, request: Self) -> Stage<DeleteGroupsResponse> {
        let groups = request.groups_names.iter().map(|group| DeleteGroup { group: copied(group) });
        let broker = Arc::clone(call.broker);
        call_coordinators(&call, groups, |replies| replies).then(|mut replies| async move {
            // A share group is deleted after its states at the share coordinators.
            for reply in
                replies.iter_mut().filter(|reply| reply.error == ErrorCode::GroupDeletionFailed)
            {
                let group = reply.group.clone();
                reply.error = match share::delete_states(&broker, &group, None).await {
                    Ok(()) => broker.coordinators.groups.call(DeleteGroup { group }).await.error,
                    Err(error) => error.code,
                };
                if reply.error == ErrorCode::GroupDeletionFailed {
                    reply.error = ErrorCode::CoordinatorNotAvailable;
                }
            }
            response(&replies)
        })
    }
}

fn response(replies: &[DeleteGroupReply]) -> DeleteGroupsResponse {
    let results = replies.iter().map(|reply| {
        DeletableGroupResult::default()
            .with_group_id(GroupId(wire(&reply.group)))
            .with_error_code(reply.error.code())
    });
    DeleteGroupsResponse::default().with_results(results.collect())
}

#[cfg(test)]
mod tests {
    use protocol::ApiKey;

    use super::super::versions::in_every_version;
    use super::*;

    #[test]
    fn a_deletion_is_answered_in_every_version() {
        let replies = [DeleteGroupReply { group: "g".into(), error: ErrorCode::NonEmptyGroup }];
        in_every_version(
            ApiKey::DeleteGroups,
            |_| response(&replies),
            |_, decoded| {
                let codes: Vec<_> =
                    decoded.results.iter().map(|result| result.error_code).collect();
                assert_eq!(codes, [ErrorCode::NonEmptyGroup.code()]);
            },
        );
    }
}
