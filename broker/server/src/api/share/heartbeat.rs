//! ShareGroupHeartbeat (key 76): a member of a share group reports its subscription, and receives
//! its partitions.
//!
//! Only partitions with a state are assigned. A heartbeat that finds new ones creates their states
//! and is then repeated, so the first member of a group gets its partitions in the first response.

use std::sync::Arc;
use std::time::Duration;

use engine::group::share::ShareHeartbeat;
use engine::metadata::Image;
use protocol::messages::share::{
    Assignment, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
};

use super::apply_state_changes;
use crate::api::forward::code_and_message;
use crate::api::groups::caller;
use crate::api::prelude::*;

/// The maximum time that a heartbeat waits for the share coordinators.
const WORK_WAIT: Duration = Duration::from_secs(2);
/// The heartbeat interval after that time was not enough.
const SHORT_INTERVAL: Duration = Duration::from_millis(100);

impl Api for ShareGroupHeartbeatRequest {
    const VERSIONS: RangeInclusive<i16> = 1..=1;
    const FEATURE: Option<Feature> = SHARE_GROUPS;
    const NEEDS: &str = "Read on Group; Describe on each Topic";

    shape!(error_code, error_message);

    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        authorization.permissions.require(Operation::Read, ResourceType::Group, &self.group_id)?;
        let mut topics = self.subscribed_topic_names.iter().flatten();
        topics.try_for_each(|topic| {
            authorization.permissions.require(Operation::Describe, ResourceType::Topic, topic)
        })
    }

    fn group_to_join(&self) -> Option<&str> {
        Some(self.group_id.as_str())
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<ShareGroupHeartbeatResponse> {
        let broker = Arc::clone(call.broker);
        let image = call.broker.image();
        if let Some(reason) = copy_among_topics(&request, &image) {
            return request.refuse(&Rejection::new(
                call.version(),
                ErrorCode::InvalidRequest,
                &reason,
            ));
        }
        let settings = broker.resolve_group(&image, &request.group_id);
        let timeout = settings.share_session_timeout;
        let mut interval = settings.share_heartbeat_interval;
        let caller = caller(
            &call,
            [&request.group_id, &request.member_id],
            [timeout, settings.share_assignment_interval],
            broker.config().queues.share_max_size,
        );
        let heartbeat = ShareHeartbeat {
            caller,
            epoch: request.member_epoch,
            rack: request.rack_id,
            topics: request.subscribed_topic_names,
        };
        let first = broker.coordinators.call_group(&call.peer.tenant(), heartbeat.clone());
        Stage::waiting(async move {
            let mut reply = first.await;
            if let Some(work) = reply
                .as_ref()
                .ok()
                .map(|pending| pending.work.clone())
                .filter(|pending| !(pending.initialize.is_empty() && pending.delete.is_empty()))
            {
                if apply_state_changes(&broker, &heartbeat.caller.group, work, WORK_WAIT)
                    .await
                    .is_err()
                {
                    interval = SHORT_INTERVAL;
                }
                reply = broker.coordinators.groups.call(heartbeat).await;
            }
            let retry_in = reply.as_ref().ok().and_then(|answer| answer.retry_in);
            let interval = retry_in.map_or(interval, |wait| wait.min(interval));
            match reply {
                Ok(reply) => ShareGroupHeartbeatResponse {
                    member_id: Some(request.member_id),
                    member_epoch: reply.epoch,
                    heartbeat_interval_ms: if reply.epoch < 0 { 0 } else { millis(interval) },
                    assignment: reply
                        .assigned
                        .map(|topic_partitions| Assignment { topic_partitions }),
                    ..Default::default()
                },
                Err(error) => {
                    let (error_code, error_message) = code_and_message(Err(error));
                    ShareGroupHeartbeatResponse { error_code, error_message, ..Default::default() }
                }
            }
        })
    }
}

/// Returns the reason to refuse a member that subscribes to the copy of a link.
fn copy_among_topics(request: &ShareGroupHeartbeatRequest, image: &Image) -> Option<String> {
    let is_copy = |name: &&StrBytes| {
        let topic = image.topic(name);
        request.member_epoch >= 0 && topic.is_some_and(|topic| image.links().is_copy(topic.id))
    };
    let name = request.subscribed_topic_names.iter().flatten().find(is_copy)?;
    Some(format!(
        "Topic {name} is the copy of a link. Share groups read it at the source until the link is switched."
    ))
}
