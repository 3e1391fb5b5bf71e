//! AlterShareGroupOffsets (key 91): sets the start offsets of a share group without members, and
//! creates the group if needed.
//!
//! The group epoch rises and becomes the epoch of the new states. That fences the windows that
//! leaders still have.

use std::sync::Arc;

use engine::group::GroupId;
use engine::group::share::{Partitions, ShareAction, ShareAdmin, StateWork};
use engine::machine::ApiError;
use engine::share::Request;
use protocol::ids::{PartitionIndex, TopicId};
use protocol::messages::share::*;

use super::{ADMIN_WAIT, administer, call_states};
use crate::Broker;
use crate::api::forward::code_and_message;
use crate::api::prelude::*;
use crate::scheduling::Tenant;

impl Api for AlterShareGroupOffsetsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=0;
    const FEATURE: Option<Feature> = SHARE_GROUPS;

    shape!(unique topics(topic_name).partitions(partition_index) => responses.partitions(partition_index); also error_code);
    needs!(Read on Group(group_id); Read on each Topic in topics(topic_name));

    fn refuse(self, rejection: &Rejection) -> Stage<Self::Response> {
        let error_code = rejection.code.code();
        let error_message = rejection.message.clone();
        Stage::Ready(AlterShareGroupOffsetsResponse {
            error_code,
            error_message,
            ..Default::default()
        })
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<AlterShareGroupOffsetsResponse> {
        let broker = Arc::clone(call.broker);
        let tenant = call.peer.tenant();
        Stage::running(async move {
            let group = request.group_id.as_str().into();
            let altered = alter(&broker, &tenant, &group, request.topics).await;
            let (error_code, error_message) =
                code_and_message(altered.as_ref().map(drop).map_err(Clone::clone));
            AlterShareGroupOffsetsResponse {
                throttle_time_ms: 0,
                error_code,
                error_message,
                responses: altered.unwrap_or_default(),
            }
        })
    }
}

async fn alter(
    broker: &Broker,
    tenant: &Tenant,
    group: &GroupId,
    topics: Vec<AlterTopic>,
) -> Result<Vec<AlteredTopic>, ApiError> {
    let image = broker.image();
    let mut starts = Vec::new();
    let mut partitions = Partitions::new();
    let check = |AlterTopic { topic_name, partitions: wanted }| {
        let topic = image.topic(&topic_name);
        let id = topic.map_or(TopicId::ZERO, |topic| topic.id);
        let results = wanted.into_iter().map(|AlterPartition { partition_index, start_offset }| {
            let code =
                match topic.and_then(|topic| topic.partition(PartitionIndex(partition_index))) {
                    None => ErrorCode::UnknownTopicOrPartition,
                    Some(_) if start_offset < -1 => ErrorCode::InvalidRequest,
                    Some(_) => {
                        starts.push((id, partition_index, start_offset));
                        partitions.entry(id).or_default().insert(partition_index);
                        ErrorCode::None
                    }
                };
            AlteredPartition { partition_index, error_code: code.code(), error_message: None }
        });
        AlteredTopic { partitions: results.collect(), topic_name, topic_id: id.0 }
    };
    let mut responses: Vec<_> = topics.into_iter().map(check).collect();
    if starts.is_empty() {
        return Ok(responses);
    }
    let action = ShareAction::Reset(partitions);
    let reset = ShareAdmin { group: group.clone(), action, image: broker.image() };
    let epoch = broker.coordinators.call_group(tenant, reset).await?.epoch;
    let initialize = |&(topic, index, start): &_| {
        (topic, index, Request::Initialize { state_epoch: epoch, start, keeps_existing: false })
    };
    let replies = call_states(
        &broker.coordinators,
        group,
        starts.iter().map(initialize).collect(),
        ADMIN_WAIT,
    )
    .await;
    let results = responses
        .iter_mut()
        .flat_map(|topic| &mut topic.partitions)
        .filter(|result| result.error_code == 0);
    let mut done = StateWork { epoch, ..StateWork::default() };
    for ((result, reply), start) in results.zip(replies).zip(starts) {
        match reply {
            Ok(_) => done.initialize.push(start),
            Err(code) => result.error_code = code.code(),
        }
    }
    administer(broker, group, ShareAction::Done(done)).await.map(|_| responses)
}
