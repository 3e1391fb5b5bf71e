//! StreamsGroupDescribe (key 89): describes streams groups, with their topologies, members and
//! tasks (KIP-1071).

use engine::group::streams::{StreamsGroup, StreamsSoftState, lay_out};
use engine::group::{DescribeRoster, DescribedRoster};
use engine::machine::ApiError;
use engine::metadata::Image;
use protocol::messages::streams::*;

use super::{call_coordinators, copied};
use crate::access::permissions::Permissions;
use crate::api::call::DESCRIPTIONS_MAX;
use crate::api::forward::code_and_message;
use crate::api::operations;
use crate::api::prelude::*;

impl Api for StreamsGroupDescribeRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=1;
    const ITEMS_MAX: usize = DESCRIPTIONS_MAX;
    const FEATURE: Option<Feature> = STREAMS_GROUPS;
    const NEEDS: &str = "Describe on each Group; Describe on the topics of its topology";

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

    fn handle(call: Call<'_>, request: Self) -> Stage<StreamsGroupDescribeResponse> {
        let image = call.broker.image();
        let ids = request.group_ids.clone();
        let authorized_operations =
            operations::GROUP.if_requested(request.include_authorized_operations).bits();
        let groups = request.group_ids.iter().map(|group| DescribeRoster { group: copied(group) });
        // Only a plug-in stores descriptions, so the status is NOT_STORED (1) if one is requested.
        let topology_description_status = i8::from(request.include_topology_description);
        call_coordinators(&call, groups, move |replies| {
            let groups = ids.into_iter().zip(replies).map(|(group_id, reply)| {
                let error = match reply {
                    Ok(DescribedRoster::Streams(group, soft_state)) => {
                        return DescribedGroup {
                            topology_description_status,
                            group_id,
                            authorized_operations,
                            ..described(&group, &soft_state, &image)
                        };
                    }
                    Ok(_) if group_id.is_empty() => {
                        ApiError::new(ErrorCode::InvalidGroupId, "The group id is empty.")
                    }
                    Ok(_) => ApiError::new(
                        ErrorCode::GroupIdNotFound,
                        format!("Group {group_id} is not a streams group."),
                    ),
                    Err(error) => error,
                };
                let (error_code, error_message) = code_and_message(Err(error));
                DescribedGroup { group_id, error_code, error_message, ..DescribedGroup::default() }
            });
            StreamsGroupDescribeResponse { throttle_time_ms: 0, groups: groups.collect() }
        })
    }
}

/// Removes the description of a group if it would reveal topics that the client may not see.
fn redact(permissions: &Permissions, group: &mut DescribedGroup) {
    permissions.mask_operations(
        &mut group.authorized_operations,
        ResourceType::Group,
        &group.group_id,
    );
    let may_see = |subtopology: &DescribedSubtopology| {
        let internal =
            subtopology.repartition_source_topics.iter().chain(&subtopology.state_changelog_topics);
        let mut topics = subtopology
            .source_topics
            .iter()
            .chain(&subtopology.repartition_sink_topics)
            .chain(internal.map(|topic| &topic.name));
        topics.all(|topic| {
            permissions.require(Operation::Describe, ResourceType::Topic, topic).is_ok()
        })
    };
    if !group
        .topology
        .iter()
        .flat_map(|topology| topology.subtopologies.iter().flatten())
        .all(may_see)
    {
        let group_id = group.group_id.clone();
        let error_code = ErrorCode::TopicAuthorizationFailed.code();
        *group = DescribedGroup { group_id, error_code, ..DescribedGroup::default() };
    }
}

fn described(group: &StreamsGroup, soft_state: &StreamsSoftState, image: &Image) -> DescribedGroup {
    let members = group.members.iter().map(|(id, member)| {
        let [task_offsets, task_end_offsets] =
            soft_state.offsets.get(id).cloned().unwrap_or_default();
        let member = member.as_ref().clone();
        Member {
            member_id: wire(id),
            member_epoch: group.current.get(id).map_or(0, |current| current.member_epoch),
            instance_id: member.instance_id,
            rack_id: member.rack_id,
            client_id: member.client_id,
            client_host: member.client_host,
            topology_epoch: member.topology_epoch,
            process_id: member.process_id,
            user_endpoint: member.user_endpoint,
            client_tags: member.client_tags,
            task_offsets,
            task_end_offsets,
            assignment: group.assignment(id),
            target_assignment: group.targets.get(id).cloned().unwrap_or_default(),
            is_classic: false,
        }
    });
    DescribedGroup {
        group_state: wire(group.state()),
        group_epoch: group.epoch(),
        assignment_epoch: group.assignment_epoch(),
        topology: Some(topology(group.partitions_or_topology.clone().unwrap_or_default(), image)),
        members: members.collect(),
        assignor_name: Some(wire("sticky")),
        ..DescribedGroup::default()
    }
}

fn topology(topology: Topology, image: &Image) -> DescribedTopology {
    let counts = lay_out(&topology, image).map(|layout| layout.counts).unwrap_or_default();
    let counted = |topics: Vec<TopicInfo>| {
        let with_count = |topic: TopicInfo| TopicInfo {
            partitions: counts.get(&topic.name).copied().unwrap_or(topic.partitions),
            ..topic
        };
        topics.into_iter().map(with_count).collect()
    };
    let parts = topology.subtopologies.into_iter().map(|subtopology| DescribedSubtopology {
        subtopology_id: subtopology.subtopology_id,
        source_topics: subtopology.source_topics,
        repartition_sink_topics: subtopology.repartition_sink_topics,
        state_changelog_topics: counted(subtopology.state_changelog_topics),
        repartition_source_topics: counted(subtopology.repartition_source_topics),
    });
    DescribedTopology { epoch: topology.epoch, subtopologies: Some(parts.collect()) }
}
