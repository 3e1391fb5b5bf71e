//! Converts the message sets of old producers before they are forwarded, because Kafka 4 accepts only batches.

use std::sync::Arc;

use engine::metadata::Image;
use protocol::batch::message_set::SMALL_LEN_MAX;
use protocol::messages::produce_request::TopicProduceData;
use protocol::messages::produce_response::TopicProduceResponse;

use super::topic_data::{failed, find};
use crate::Broker;
use crate::api::meter::Payer;
use crate::api::records::produce::records::{Records, Refused};
use crate::logs::topic::produce_rules;

/// A topic with a single partition, and the records that were taken out of it.
type Part = (TopicProduceData, Result<Records, Refused>);

/// Returns the partitions with batches in place of their message sets, and the results of those whose records are invalid.
pub(super) async fn convert(
    broker: &Arc<Broker>,
    account: Payer,
    topics: Vec<TopicProduceData>,
    version: i16,
    image: Arc<Image>,
) -> (Vec<TopicProduceData>, Vec<TopicProduceResponse>) {
    let shared = Arc::clone(broker);
    let small = move || convert_small(&shared, topics, version, &image);
    let parts = account.run(&broker.records.conversions, small).await;
    if parts.iter().all(|(_, records)| records.iter().all(Records::is_validated)) {
        return finish(parts);
    }
    account.run(&broker.records.decompressions, move || finish(parts)).await
}

fn convert_small(
    broker: &Arc<Broker>,
    topics: Vec<TopicProduceData>,
    version: i16,
    image: &Arc<Image>,
) -> Vec<Part> {
    let (mut parts, mut left) = (Vec::new(), SMALL_LEN_MAX);
    for mut data in topics {
        let Some(topic) = find(&data, image) else { continue };
        let config = broker.partitions.resolve_topic(image, &topic.name);
        let rules = produce_rules(&config, version, broker.date(), broker.records.unpacking);
        for mut partition in std::mem::take(&mut data.partition_data) {
            let bytes = partition.records.take().unwrap_or_default();
            let records = Records::validate_inline(bytes, rules, &mut left);
            parts.push((data.clone().with_partition_data(vec![partition]), records));
        }
    }
    parts
}

/// Converts the deferred records, and separates the valid partitions from the others.
fn finish(parts: Vec<Part>) -> (Vec<TopicProduceData>, Vec<TopicProduceResponse>) {
    let (mut valid, mut results) = (Vec::new(), Vec::new());
    for (mut data, records) in parts {
        match records.and_then(Records::into_batch) {
            Ok(batch) => {
                data.partition_data[0].records = Some(batch.into_bytes());
                valid.push(data);
            }
            Err(refused) => results.push(failed(&data, refused.code, None)),
        }
    }
    (valid, results)
}
