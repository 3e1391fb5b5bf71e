//! The response to the heartbeat of a streams group: the member's tasks, the status of the group,
//! and the endpoints of all members.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use protocol::coordinator::queues::StreamsMemberValue;
use protocol::fields::text;
use protocol::messages::streams::*;

use super::soft_state::GroupStatus;
use super::{ACTIVE, Layout, Streams, StreamsGroup, reconcile, topics};
use crate::group::group_types::fingerprint;
use crate::group::ids::MemberId;
use crate::group::roster::Draft;

/// The endpoint epoch of a group without endpoints.
pub(super) const NO_ENDPOINTS: i32 = 0;

const STALE_TOPOLOGY: i8 = 0;
const SHUTDOWN_APPLICATION: i8 = 4;
const ASSIGNMENT_DELAYED: i8 = 5;

pub(super) fn response(
    group: &Draft<'_, Streams>,
    member: &MemberId,
    request: &StreamsGroupHeartbeatRequest,
    layout: &Layout,
    group_status: &GroupStatus,
    is_delayed: bool,
    sent: Option<Assignment>,
) -> StreamsGroupHeartbeatResponse {
    let status = |status_code, reason: &str| Status { status_code, status_detail: text(reason) };
    let is_stale = group
        .partitions_or_topology()
        .is_some_and(|topology| group.members[member].topology_epoch < topology.epoch);
    let statuses = [
        is_stale
            .then(|| status(STALE_TOPOLOGY, "The member has an earlier topology than its group.")),
        layout.status.clone(),
        group_status.shutdown_by.as_ref().map(|by| {
            status(
                SHUTDOWN_APPLICATION,
                &format!("Member {by} has requested a shutdown of the application."),
            )
        }),
        is_delayed.then(|| {
            status(
                ASSIGNMENT_DELAYED,
                "The group waits for more members (streams.initial.rebalance.delay.ms).",
            )
        }),
    ];
    let [active_tasks, standby_tasks, warmup_tasks] = sent.map_or([None, None, None], |roles| {
        [roles.active_tasks, roles.standby_tasks, roles.warmup_tasks].map(Some)
    });
    let asked = (member, request.endpoint_information_epoch);
    let (endpoint_information_epoch, partitions_by_user_endpoint) =
        endpoints_if_changed(group, asked, layout, group_status.endpoint_epoch);
    StreamsGroupHeartbeatResponse {
        member_id: text(member),
        member_epoch: group.current[member].member_epoch,
        status: Some(statuses.into_iter().flatten().collect()),
        active_tasks,
        standby_tasks,
        warmup_tasks,
        endpoint_information_epoch,
        partitions_by_user_endpoint,
        ..StreamsGroupHeartbeatResponse::default()
    }
}

/// Returns the endpoint epoch, with the endpoints unless the member has sent that epoch. The last
/// epoch avoids a scan of all members.
fn endpoints_if_changed(
    group: &Draft<'_, Streams>,
    (member, sent): (&MemberId, i32),
    layout: &Layout,
    last: Option<i32>,
) -> (i32, Option<Vec<EndpointToPartitions>>) {
    let list = match last {
        Some(NO_ENDPOINTS) if group.members[member].user_endpoint.is_none() => Vec::new(),
        // A change of the layout changes the group's record, too.
        Some(epoch) if epoch == sent && group.is_unchanged() => return (epoch, None),
        _ => endpoints(&group.materialize(), layout),
    };
    // A number that is derived from the list stays valid when the coordinator moves.
    let epoch = if list.is_empty() {
        NO_ENDPOINTS
    } else {
        (fingerprint(&format!("{list:?}")) as i32 & i32::MAX) | 1
    };
    (epoch, (epoch != sent).then_some(list))
}

/// Returns the source partitions whose state each member serves to interactive queries.
fn endpoints(group: &StreamsGroup, layout: &Layout) -> Vec<EndpointToPartitions> {
    // The widest sources come first, so a task visits only those that have its partition.
    let widest_first = |subtopology| {
        let counted =
            topics::sources(subtopology).filter_map(|name| Some((*layout.counts.get(name)?, name)));
        Vec::from_iter(BTreeSet::from_iter(counted).into_iter().rev())
    };
    let subtopologies =
        group.partitions_or_topology.iter().flat_map(|topology| &topology.subtopologies);
    let subtopologies = BTreeMap::from_iter(
        subtopologies.map(|subtopology| (&subtopology.subtopology_id, widest_first(subtopology))),
    );
    let of_member = |(id, member): (&MemberId, &Arc<StreamsMemberValue>)| {
        let user_endpoint = member.user_endpoint.clone()?;
        let [roles, _] = reconcile::owned(group.current.get(id)?);
        let [active_partitions, standby_partitions] = [&roles[..=ACTIVE], &roles[ACTIVE + 1..]]
            .map(|roles| {
                let mut by_topic = BTreeMap::<_, Vec<i32>>::new();
                for (id, index) in roles.iter().flatten() {
                    let sources = subtopologies.get(id).into_iter().flatten();
                    for (_, name) in sources.take_while(|(count, _)| index < count) {
                        by_topic.entry((*name).clone()).or_default().push(*index);
                    }
                }
                by_topic
                    .into_iter()
                    .map(|(topic, partitions)| TopicPartition { topic, partitions })
                    .collect()
            });
        Some(EndpointToPartitions { user_endpoint, active_partitions, standby_partitions })
    };
    group.members.iter().filter_map(of_member).collect()
}
