//! CreatePartitions (key 37): adds partitions to topics.

use std::sync::Arc;

use engine::controller::{self, MorePartitions};
use protocol::ids::{NodeId, TopicName};
use protocol::messages::create_partitions_request::CreatePartitionsTopic;
use protocol::messages::create_partitions_response::CreatePartitionsTopicResult;
use protocol::messages::{CreatePartitionsRequest, CreatePartitionsResponse};

use crate::api::call::CHANGES_MAX;
use crate::api::forward::decide;
use crate::api::meter::QuotaMeter;
use crate::api::prelude::*;
use crate::api::shape::once;

/// The first version whose clients understand THROTTLING_QUOTA_EXCEEDED (KIP-599).
const QUOTA_ERROR_SINCE: i16 = 3;

impl Api for CreatePartitionsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=3;
    const ITEMS_MAX: usize = CHANGES_MAX;

    shape!(topics(name) => results, error_message);
    needs!(Alter on each Topic in topics(name));

    fn handle(call: Call<'_>, request: Self) -> Stage<CreatePartitionsResponse> {
        let broker = Arc::clone(call.broker);
        let version = call.version();
        let meter = QuotaMeter::of(&call).filter(|_| !request.validate_only);
        Stage::running(async move {
            let image = broker.image();
            let topics = request.topics.iter().map(|topic| {
                let existing = image.topics().by_name(&topic.name);
                let existing = existing.map_or(0, |topic| topic.partitions.len());
                let more = usize::try_from(topic.count).unwrap_or(0).saturating_sub(existing);
                QuotaMeter::admit_mutations(meter.as_ref(), more, version >= QUOTA_ERROR_SINCE)
                    .map(|()| more_partitions(topic))
            });
            let validate_only = request.validate_only;
            let create = |topics| controller::CreatePartitions { topics, validate_only };
            let outcomes = decide(&broker, topics.collect(), create).await;
            if !request.validate_only {
                let grown =
                    request.topics.iter().zip(&outcomes).filter(|(_, outcome)| outcome.is_ok());
                broker
                    .topic_creator()
                    .await_hosted(
                        grown.filter_map(|(topic, _)| TopicName::new(&topic.name).ok()).collect(),
                    )
                    .await;
            }
            let named = once(|(topic, _): &(CreatePartitionsTopic, _)| topic.name.clone());
            let topics = request.topics.into_iter().zip(outcomes).filter(named);
            let results = topics.map(|(topic, outcome)| {
                with_outcome!(CreatePartitionsTopicResult::default().with_name(topic.name), outcome)
            });
            CreatePartitionsResponse::default()
                .with_results(results.collect())
                .with_throttle_time_ms(QuotaMeter::throttle_time_of(meter.as_ref()))
        })
    }
}

fn more_partitions(topic: &CreatePartitionsTopic) -> MorePartitions {
    let nodes = |ids: &[protocol::messages::BrokerId]| ids.iter().map(|id| NodeId(id.0)).collect();
    let assignments = topic
        .assignments
        .as_ref()
        .map(|all| all.iter().map(|assignment| nodes(&assignment.broker_ids)).collect());
    MorePartitions { name: topic.name.to_string(), count: topic.count, assignments }
}
