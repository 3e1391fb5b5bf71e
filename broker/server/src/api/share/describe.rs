//! ShareGroupDescribe (key 77): describes share groups, and the partitions of their members.

use engine::group::share::ShareGroup;
use engine::group::{DescribeRoster, DescribedRoster};
use engine::machine::ApiError;
use engine::metadata::Image;
use protocol::ids::TopicId;
use protocol::messages::share::*;

use crate::access::permissions::Permissions;
use crate::api::call::DESCRIPTIONS_MAX;
use crate::api::forward::code_and_message;
use crate::api::groups::call_coordinators;
use crate::api::operations;
use crate::api::prelude::*;

impl Api for ShareGroupDescribeRequest {
    const VERSIONS: RangeInclusive<i16> = 1..=1;
    const ITEMS_MAX: usize = DESCRIPTIONS_MAX;
    const FEATURE: Option<Feature> = SHARE_GROUPS;
    const NEEDS: &str = "Describe on each Group; Describe on the topics of its members";

    shape!(unique group_ids => groups(group_id), error_message);

    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        authorization.each(
            self,
            |request| &mut request.group_ids,
            |permissions, group| {
                permissions.require(Operation::Describe, ResourceType::Group, group)
            },
        );
        authorization.redact(|permissions, response| {
            for group in &mut response.groups {
                redact(permissions, group);
            }
        });
        Ok(())
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<ShareGroupDescribeResponse> {
        let image = call.broker.image();
        let ids = request.group_ids.clone();
        let authorized_operations =
            operations::GROUP.if_requested(request.include_authorized_operations).bits();
        let groups =
            request.group_ids.iter().map(|group| DescribeRoster { group: group.as_str().into() });
        call_coordinators(&call, groups, move |replies| {
            let groups = ids.into_iter().zip(replies).map(|(group_id, reply)| {
                match share_group(&group_id, reply) {
                    Ok(group) => DescribedGroup {
                        group_id,
                        authorized_operations,
                        ..described(&group, &image)
                    },
                    Err(error) => {
                        let (error_code, error_message) = code_and_message(Err(error));
                        DescribedGroup {
                            group_id,
                            error_code,
                            error_message,
                            ..DescribedGroup::default()
                        }
                    }
                }
            });
            ShareGroupDescribeResponse { throttle_time_ms: 0, groups: groups.collect() }
        })
    }
}

/// Returns the share group in a coordinator's reply.
pub(super) fn share_group(
    id: &str,
    reply: Result<DescribedRoster, ApiError>,
) -> Result<Box<ShareGroup>, ApiError> {
    match reply? {
        DescribedRoster::Share(group) => Ok(group),
        _ if id.is_empty() => {
            Err(ApiError::new(ErrorCode::InvalidGroupId, "The group id is empty."))
        }
        _ => Err(ApiError::new(
            ErrorCode::GroupIdNotFound,
            format!("Group {id} is not a share group."),
        )),
    }
}

/// Removes the members of a group if they would reveal topics that the client may not see.
fn redact(permissions: &Permissions, group: &mut DescribedGroup) {
    permissions.mask_operations(
        &mut group.authorized_operations,
        ResourceType::Group,
        &group.group_id,
    );
    let may_see = |member: &Member| {
        let assigned = member.assignment.topic_partitions.iter().map(|topic| &topic.topic_name);
        let mut topics = member.subscribed_topic_names.iter().chain(assigned);
        topics.all(|topic| {
            permissions.require(Operation::Describe, ResourceType::Topic, topic).is_ok()
        })
    };
    if !group.members.iter().all(may_see) {
        (group.error_code, group.members) =
            (ErrorCode::TopicAuthorizationFailed.code(), Vec::new());
    }
}

fn described(group: &ShareGroup, image: &Image) -> DescribedGroup {
    let named = |topic: TopicPartitions| {
        let topic_name = wire(&image.topics().by_id(TopicId(topic.topic_id))?.name);
        Some(NamedPartitions { topic_id: topic.topic_id, topic_name, partitions: topic.partitions })
    };
    let members = group.members.iter().map(|(id, member)| {
        let current = group.current.get(id).cloned().unwrap_or_default();
        let member = member.as_ref().clone();
        Member {
            member_id: wire(id),
            rack_id: member.rack_id,
            member_epoch: current.member_epoch,
            client_id: member.client_id,
            client_host: member.client_host,
            subscribed_topic_names: member.subscribed_topic_names,
            assignment: NamedAssignment {
                topic_partitions: current
                    .assigned_partitions
                    .into_iter()
                    .filter_map(named)
                    .collect(),
            },
        }
    });
    DescribedGroup {
        group_state: wire(group.state()),
        group_epoch: group.epoch(),
        // An empty group needs no assignment.
        assignment_epoch: group
            .target_epoch
            .as_ref()
            .filter(|_| !group.members.is_empty())
            .map_or(group.epoch(), |target| target.assignment_epoch),
        assignor_name: wire("simple"),
        members: members.collect(),
        ..DescribedGroup::default()
    }
}
