//! ListGroups (key 16): lists the groups that this broker coordinates.

use engine::group::{self, ListGroupsReply, ListedGroup};
use protocol::acl::CLUSTER_NAME;
use protocol::ids::TopicName;
use protocol::messages::list_groups_response::ListedGroup as WireGroup;
use protocol::messages::{GroupId, ListGroupsRequest, ListGroupsResponse};

use crate::api::call::FILTERS_MAX;
use crate::api::prelude::*;
use crate::coordinators::groups::await_sequentially;

impl Api for ListGroupsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=5;
    const ITEMS_MAX: usize = FILTERS_MAX;
    const NEEDS: &str = "Describe on Cluster, or on each Group that is listed";

    shape!(error_code);

    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        if !authorization.permissions.may_see(
            Operation::Describe,
            ResourceType::Cluster,
            CLUSTER_NAME,
        ) {
            authorization.redact(|permissions, response| {
                response.groups.retain(|group| {
                    permissions.may_see(Operation::Describe, ResourceType::Group, &group.group_id)
                });
            });
        }
        Ok(())
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<ListGroupsResponse> {
        if !call.broker.coordinators.unloaded_partitions(TopicName::CONSUMER_OFFSETS).is_empty() {
            let error = ErrorCode::CoordinatorLoadInProgress.code();
            return Stage::Ready(ListGroupsResponse::default().with_error_code(error));
        }
        let version = call.version();
        let list = group::ListGroups {
            states: request.states_filter.iter().map(|state| state.to_string()).collect(),
            types: request.types_filter.iter().map(|kind| kind.to_string()).collect(),
        };
        let replies = call.broker.coordinators.groups.call_all(&list);
        Stage::waiting(async move { response(version, &await_sequentially(replies).await) })
    }
}

/// Merges the replies of all coordinators. If one fails, the whole request fails, because the
/// groups missing from a partial list would appear to have been deleted.
fn response(version: i16, replies: &[ListGroupsReply]) -> ListGroupsResponse {
    if let Some(failed) = replies.iter().find(|reply| reply.error != ErrorCode::None) {
        // Java's client retries only these two errors.
        let error = match failed.error {
            ErrorCode::CoordinatorLoadInProgress => ErrorCode::CoordinatorLoadInProgress,
            _ => ErrorCode::CoordinatorNotAvailable,
        };
        return ListGroupsResponse::default().with_error_code(error.code());
    }
    let groups = replies.iter().flat_map(|reply| &reply.groups);
    ListGroupsResponse::default().with_groups(groups.map(|group| listed(version, group)).collect())
}

fn listed(version: i16, group: &ListedGroup) -> WireGroup {
    let since = |first: i16, text: &str| wire(if version >= first { text } else { "" });
    WireGroup::default()
        .with_group_id(GroupId(wire(&group.group)))
        .with_protocol_type(wire(&group.protocol_type))
        .with_group_state(since(4, group.state))
        .with_group_type(since(5, group.kind))
}

#[cfg(test)]
mod tests {
    use protocol::ApiKey;

    use super::super::versions::in_every_version;
    use super::*;

    fn one_group() -> ListGroupsReply {
        let group = ListedGroup {
            group: "g".into(),
            protocol_type: "consumer".into(),
            state: "Stable",
            kind: "classic",
        };
        ListGroupsReply { error: ErrorCode::None, groups: vec![group] }
    }

    #[test]
    fn groups_have_a_state_since_version_4_and_a_type_since_version_5() {
        let response = |version| response(version, &[one_group()]);
        in_every_version(ApiKey::ListGroups, response, |version, decoded| {
            let group = decoded.groups.first().expect("one group");
            let actual = (&*group.group_state, &*group.group_type);
            assert_eq!(actual.0, if version >= 4 { "Stable" } else { "" });
            assert_eq!(actual.1, if version >= 5 { "classic" } else { "" });
        });
    }

    #[test]
    fn a_coordinator_that_cannot_answer_fails_the_list() {
        let with = |error| [one_group(), ListGroupsReply { error, groups: Vec::new() }];
        let loading = response(5, &with(ErrorCode::CoordinatorLoadInProgress));
        assert_eq!(loading.error_code, ErrorCode::CoordinatorLoadInProgress.code());
        assert!(loading.groups.is_empty());
        let gone = response(5, &with(ErrorCode::NotCoordinator));
        assert_eq!(gone.error_code, ErrorCode::CoordinatorNotAvailable.code());
    }
}
