//! Streams groups (KIP-1071): their topology, members and tasks.

use std::collections::BTreeSet;

use protocol::ids::{NodeId, TopicPartition};
use protocol::messages::streams::{
    Assignment, DescribedGroup, Member, StreamsGroupDescribeRequest, TaskIds,
};

use super::groups::{not_found, partitions_of};
use super::{Admin, GroupDescription, GroupMember, GroupType, ItemResults, text};
use crate::boxed;
use crate::cluster::CoordinatorType;
use crate::connection::Connection;
use crate::error::Error;

impl Admin {
    /// Describes streams groups. Any other group fails with GROUP_ID_NOT_FOUND.
    #[boxed]
    pub async fn describe_streams_groups(
        &self,
        groups: &[&str],
    ) -> Result<ItemResults<String, GroupDescription>, Error> {
        let mut each = ItemResults::new();
        for group in groups {
            let described =
                self.cluster.on_coordinator(
                    CoordinatorType::Group,
                    group,
                    |coordinator, connection| async move {
                        describe(&connection, group, coordinator).await
                    },
                );
            each.push(((*group).to_owned(), described.await));
        }
        Ok(each)
    }
}

impl GroupDescription {
    /// Returns the process of a member of a streams group, and its active, standby and warm-up
    /// tasks. Kafka Streams names a task after its subtopology and its partition: `0_2`.
    pub fn tasks_of(&self, member: &GroupMember) -> Option<(&str, [Vec<String>; 3])> {
        let GroupType::Streams(group) = &self.group_type else { return None };
        let Member { process_id, assignment, .. } =
            group.members.iter().find(|known| *known.member_id == *member.member_id)?;
        let names = |tasks: &Vec<TaskIds>| {
            tasks
                .iter()
                .flat_map(|task| {
                    task.partitions.iter().map(|index| format!("{}_{index}", &*task.subtopology_id))
                })
                .collect()
        };
        Some((
            process_id,
            [&assignment.active_tasks, &assignment.standby_tasks, &assignment.warmup_tasks]
                .map(names),
        ))
    }

    /// Returns the source topics of a streams group, and its internal topics.
    pub fn topology(&self) -> [BTreeSet<&str>; 2] {
        let mut sources = BTreeSet::new();
        let mut internal = BTreeSet::new();
        if let GroupType::Streams(group) = &self.group_type {
            for part in group.topology.iter().flat_map(|topology| &topology.subtopologies).flatten()
            {
                sources.extend(part.source_topics.iter().map(|name| &**name));
                internal.extend(
                    part.repartition_source_topics
                        .iter()
                        .chain(&part.state_changelog_topics)
                        .map(|topic| &*topic.name),
                );
            }
        }
        [sources, internal]
    }
}

pub(super) async fn describe(
    connection: &Connection,
    group: &str,
    coordinator: NodeId,
) -> Result<GroupDescription, Error> {
    let request =
        StreamsGroupDescribeRequest { group_ids: vec![text(group)], ..Default::default() };
    let found = connection.call(&request).await?.groups.pop().ok_or_else(|| not_found(group))?;
    Error::check(found.error_code, found.error_message.as_deref(), || {
        format!("describe group \"{group}\"")
    })?;
    Ok(GroupDescription {
        group: group.to_owned(),
        state: found.group_state.to_string(),
        protocol_type: "streams".to_owned(),
        assignor: found.assignor_name.as_deref().unwrap_or_default().to_owned(),
        coordinator,
        epochs: Some((found.group_epoch, found.assignment_epoch)),
        members: found.members.iter().map(|one| member(&found, one)).collect(),
        group_type: GroupType::Streams(Box::new(found)),
    })
}

fn member(group: &DescribedGroup, member: &Member) -> GroupMember {
    GroupMember {
        member_id: member.member_id.to_string(),
        instance_id: member.instance_id.as_ref().map(ToString::to_string),
        client_id: member.client_id.to_string(),
        host: member.client_host.trim_start_matches('/').to_owned(),
        assignment: sources(group, &member.assignment),
        target: Some((member.member_epoch, sources(group, &member.target_assignment))),
    }
}

/// Returns the partitions that the active tasks read.
fn sources(group: &DescribedGroup, tasks: &Assignment) -> Vec<TopicPartition> {
    let mut partitions = Vec::new();
    for part in group.topology.iter().flat_map(|topology| &topology.subtopologies).flatten() {
        for active in
            tasks.active_tasks.iter().filter(|task| task.subtopology_id == part.subtopology_id)
        {
            let topics = part
                .source_topics
                .iter()
                .chain(part.repartition_source_topics.iter().map(|topic| &topic.name));
            partitions.extend(topics.flat_map(|topic| partitions_of(topic, &active.partitions)));
        }
    }
    partitions
}
