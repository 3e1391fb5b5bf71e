//! DeleteShareGroupOffsets (key 92): deletes the state of a share group without members in whole
//! topics.

use std::sync::Arc;

use engine::group::DescribeRoster;
use protocol::ids::TopicId;
use protocol::messages::share::*;

use super::delete_states;
use super::describe::share_group;
use crate::api::forward::code_and_message;
use crate::api::prelude::*;

impl Api for DeleteShareGroupOffsetsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=0;
    const FEATURE: Option<Feature> = SHARE_GROUPS;

    shape!(unique topics(topic_name) => responses, error_message; also error_code);
    needs!(Delete on Group(group_id); Read on each Topic in topics(topic_name));

    fn refuse(self, rejection: &Rejection) -> Stage<Self::Response> {
        let error_code = rejection.code.code();
        let error_message = rejection.message.clone();
        Stage::Ready(DeleteShareGroupOffsetsResponse {
            error_code,
            error_message,
            ..Default::default()
        })
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<DeleteShareGroupOffsetsResponse> {
        let broker = Arc::clone(call.broker);
        let group = request.group_id.as_str().into();
        let described =
            broker.coordinators.groups.call(DescribeRoster { group: Clone::clone(&group) });
        Stage::running(async move {
            let mut responses = Vec::new();
            let delete = async {
                let known = share_group(&request.group_id, described.await)?.partitions();
                let image = broker.image();
                let result = |DeleteTopic { topic_name }| {
                    let id = image.topic(&topic_name).map(|topic| topic.id);
                    let reason = match id {
                        Some(id) if known.contains_key(&id) => None,
                        Some(_) => Some("There is no offset information to delete."),
                        None => Some("The topic does not exist."),
                    };
                    let error_code =
                        reason.map_or(0, |_| ErrorCode::UnknownTopicOrPartition.code());
                    DeletedTopic {
                        topic_name,
                        topic_id: id.unwrap_or(TopicId::ZERO).0,
                        error_code,
                        error_message: reason.map(wire),
                    }
                };
                let results: Vec<_> = request.topics.into_iter().map(result).collect();
                let ids = results
                    .iter()
                    .filter(|result| result.error_code == 0)
                    .map(|result| TopicId(result.topic_id))
                    .collect();
                delete_states(&broker, &group, Some(ids)).await.map(|()| responses = results)
            };
            let (error_code, error_message) = code_and_message(delete.await);
            DeleteShareGroupOffsetsResponse {
                throttle_time_ms: 0,
                error_code,
                error_message,
                responses,
            }
        })
    }
}
