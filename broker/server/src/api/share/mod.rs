//! The APIs of share groups (KIP-932).
//!
//! ```text
//! member ─ heartbeat ──────────► group coordinator ─ initialize, delete ─► share coordinators
//!        └ fetch, acknowledge ─► partition leader ── read, write ────────┘
//! ```

mod acknowledge;
mod alter_offsets;
mod delete_offsets;
mod describe;
mod describe_offsets;
mod exchange;
mod fetch;
mod heartbeat;
mod states;

use std::collections::BTreeSet;
use std::time::Duration;

use engine::group::GroupId;
use engine::group::share::{ShareAction, ShareAdmin, StateWork};
use engine::machine::ApiError;
use engine::share::Request;
use protocol::ids::TopicId;
use protocol::{ErrorCode, messages};

use super::pipeline::{ApiEntry, entry};
use crate::Broker;
use crate::coordinators::share_calls::call_states;

pub(super) const APIS: &[ApiEntry] = &[
    entry::<messages::AlterShareGroupOffsetsRequest>(),
    entry::<messages::DeleteShareGroupOffsetsRequest>(),
    entry::<messages::DeleteShareGroupStateRequest>(),
    entry::<messages::DescribeShareGroupOffsetsRequest>(),
    entry::<messages::InitializeShareGroupStateRequest>(),
    entry::<messages::ReadShareGroupStateRequest>(),
    entry::<messages::ReadShareGroupStateSummaryRequest>(),
    entry::<messages::ShareAcknowledgeRequest>(),
    entry::<messages::ShareFetchRequest>(),
    entry::<messages::ShareGroupDescribeRequest>(),
    entry::<messages::ShareGroupHeartbeatRequest>(),
    entry::<messages::WriteShareGroupStateRequest>(),
];

/// The maximum time that an administrator's request waits for the share coordinators.
const ADMIN_WAIT: Duration = Duration::from_secs(10);

async fn administer(
    broker: &Broker,
    group: &GroupId,
    action: ShareAction,
) -> Result<StateWork, ApiError> {
    broker
        .coordinators
        .groups
        .call(ShareAdmin { group: group.clone(), action, image: broker.image() })
        .await
}

/// Asks the share coordinators to initialize and delete a group's states, and reports the completed
/// topics to the group coordinator. Fails if any topic is incomplete.
async fn apply_state_changes(
    broker: &Broker,
    group: &GroupId,
    mut work: StateWork,
    wait: Duration,
) -> Result<(), ApiError> {
    let initialize = work.initialize.iter().map(|&(topic, index, start)| {
        (topic, index, Request::Initialize { state_epoch: work.epoch, start, keeps_existing: true })
    });
    let image = broker.image();
    let delete = work.delete.iter().flat_map(|topic| {
        (0..image.partition_count(*topic).unwrap_or(0))
            .map(|index| (*topic, index as i32, Request::Delete))
    });
    let requests: Vec<_> = initialize.chain(delete).collect();
    let topics: Vec<_> = requests.iter().map(|(topic, ..)| *topic).collect();
    let replies = call_states(&broker.coordinators, group, requests, wait).await;
    let failed: BTreeSet<_> = topics
        .into_iter()
        .zip(replies)
        .filter_map(|(topic, reply)| reply.err().map(|_| topic))
        .collect();
    work.initialize.retain(|(topic, ..)| !failed.contains(topic));
    work.delete.retain(|topic| !failed.contains(topic));
    administer(broker, group, ShareAction::Done(work)).await?;
    let unavailable = || {
        ApiError::new(
            ErrorCode::CoordinatorNotAvailable,
            "A partition of __share_group_state is not available.",
        )
    };
    failed.is_empty().then_some(()).ok_or_else(unavailable)
}

/// Deletes the states of a group without members, in these topics or in all.
pub(super) async fn delete_states(
    broker: &Broker,
    group: &GroupId,
    topics: Option<Vec<TopicId>>,
) -> Result<(), ApiError> {
    let work = administer(broker, group, ShareAction::Delete(topics)).await?;
    apply_state_changes(broker, group, StateWork { initialize: Vec::new(), ..work }, ADMIN_WAIT)
        .await
}
