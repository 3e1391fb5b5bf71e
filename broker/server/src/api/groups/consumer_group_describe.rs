//! ConsumerGroupDescribe (key 69): describes groups of the consumer protocol and their members,
//! with current and target assignments (KIP-848).

use std::sync::Arc;

use engine::controller::ApiError;
use engine::group::consumer::TopicIdPartition;
use engine::group::{DescribeConsumers, DescribedConsumer, DescribedConsumerGroup};
use engine::metadata::Image;
use protocol::messages::consumer_group_describe_response::{
    Assignment, DescribedGroup, Member, TopicPartitions,
};
use protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, GroupId, TopicName,
};

use super::{call_coordinators, copied, wire_instance};
use crate::access::permissions::Permissions;
use crate::api::call::DESCRIPTIONS_MAX;
use crate::api::operations::{self, Operations};
use crate::api::prelude::*;

impl Api for ConsumerGroupDescribeRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=1;
    const ITEMS_MAX: usize = DESCRIPTIONS_MAX;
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

    fn handle(call: Call<'_>, request: Self) -> Stage<ConsumerGroupDescribeResponse> {
        let version = call.version();
        let image = call.broker.image();
        let allowed = operations::GROUP.if_requested(request.include_authorized_operations);
        let groups =
            request.group_ids.iter().map(|group| DescribeConsumers { group: copied(group) });
        call_coordinators(&call, groups, move |replies| {
            let groups =
                replies.into_iter().map(|group| described(version, group, allowed, &image));
            ConsumerGroupDescribeResponse::default().with_groups(groups.collect())
        })
    }
}

/// Removes the members of a group if they would reveal topics that the client may not see
/// (KAFKA-18813).
fn redact(permissions: &Permissions, group: &mut DescribedGroup) {
    permissions.mask_operations(
        &mut group.authorized_operations,
        ResourceType::Group,
        &group.group_id,
    );
    let may_see = |member: &Member| {
        // If a member subscribes by pattern, topic names appear only in its assignments.
        let assigned = [&member.assignment, &member.target_assignment]
            .into_iter()
            .flat_map(|assignment| &assignment.topic_partitions);
        let mut topics =
            member.subscribed_topic_names.iter().chain(assigned.map(|topic| &topic.topic_name));
        topics.all(|topic| {
            permissions.require(Operation::Describe, ResourceType::Topic, topic).is_ok()
        })
    };
    if !group.members.iter().all(may_see) {
        (group.error_code, group.members) =
            (ErrorCode::TopicAuthorizationFailed.code(), Vec::new());
    }
}

fn described(
    version: i16,
    group: DescribedConsumerGroup,
    allowed: Operations,
    image: &Image,
) -> DescribedGroup {
    let entry = DescribedGroup::default().with_group_id(GroupId(wire(&group.group)));
    if group.error != ErrorCode::None {
        let message = (group.error == ErrorCode::GroupIdNotFound)
            .then(|| format!("Group {} not found.", group.group));
        return with_outcome!(entry, Err(ApiError::new(group.error, message.unwrap_or_default())));
    }
    let members = group.members.into_iter().map(|member| member_of(version, member, image));
    entry
        .with_group_state(wire(group.state.name()))
        .with_group_epoch(group.epoch)
        .with_assignment_epoch(group.assignment_epoch)
        .with_assignor_name(wire(group.assignor))
        .with_members(members.collect())
        .with_authorized_operations(allowed.bits())
}

/// The types of members in version 1: those of the classic protocol, and those of the consumer
/// protocol.
const CLASSIC: i8 = 0;
const CONSUMER: i8 = 1;

fn member_of(version: i16, member: DescribedConsumer, image: &Image) -> Member {
    let DescribedConsumer { id, subscription, current, target } = member;
    let kind = if subscription.classic.is_some() { CLASSIC } else { CONSUMER };
    let text = |text: Option<Arc<str>>| text.as_deref().map(wire);
    let topics = subscription.topics.iter().map(|topic| TopicName(wire(topic)));
    let entry = Member::default()
        .with_member_id(wire(&id))
        .with_instance_id(wire_instance(subscription.instance_id.as_ref()))
        .with_rack_id(text(subscription.rack))
        .with_member_epoch(current.epoch)
        .with_client_id(wire(&subscription.client_id))
        .with_client_host(wire(&subscription.client_host))
        .with_subscribed_topic_names(topics.collect())
        .with_subscribed_topic_regex(Some(text(subscription.pattern).unwrap_or_default()))
        .with_assignment(assignment(current.assigned.into_keys(), image))
        .with_target_assignment(assignment(target.into_iter(), image));
    if version >= 1 { entry.with_member_type(kind) } else { entry }
}

/// Groups partitions by topic. Those of deleted topics are left out.
fn assignment(partition_keys: impl Iterator<Item = TopicIdPartition>, image: &Image) -> Assignment {
    let partition_keys: Vec<_> = partition_keys.collect();
    let topics =
        partition_keys.chunk_by(|one, other| one.0 == other.0).filter_map(|partition_keys| {
            let topic = image.topics().by_id(partition_keys[0].0)?;
            let partitions = partition_keys.iter().map(|(_, index)| index.get()).collect();
            Some(
                TopicPartitions::default()
                    .with_topic_id(topic.id.0)
                    .with_topic_name(TopicName(wire(&topic.name)))
                    .with_partitions(partitions),
            )
        });
    Assignment::default().with_topic_partitions(topics.collect())
}
