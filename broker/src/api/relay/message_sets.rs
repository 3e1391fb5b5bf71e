//! Converts the message sets of old producers before they are forwarded, because Kafka 4 accepts only batches.

use std::sync::Arc;

use protocol::batch::validate::produced;
use protocol::messages::produce_request::TopicProduceData;
use protocol::messages::produce_response::TopicProduceResponse;

use super::topic_data::{failed, find};
use crate::metadata::Image;
use crate::node::Broker;
use crate::node::topic::produce_rules;

/// Returns the topics with batches in place of their message sets, and the results of the partitions whose records are invalid.
pub(super) async fn convert(
    broker: &Arc<Broker>,
    topics: Vec<TopicProduceData>,
    version: i16,
    image: Arc<Image>,
) -> (Vec<TopicProduceData>, Vec<TopicProduceResponse>) {
    let permit = broker.partitions.decompressions.acquire().await;
    let _permit = permit.expect("the semaphore is never closed");
    let converted = broker.blocking(move |broker| {
        let (mut valid, mut results) = (Vec::new(), Vec::new());
        for mut data in topics {
            let Some(topic) = find(&data, &image) else { continue };
            let config = broker.resolve_topic(&image, &topic.name);
            let rules = produce_rules(&config, version, broker.date());
            let mut partitions = Vec::new();
            for mut partition in std::mem::take(&mut data.partition_data) {
                match produced(partition.records.take().unwrap_or_default(), &rules) {
                    Ok(it) => partitions.push(partition.with_records(Some(it.batch.into_bytes()))),
                    Err(rejected) => {
                        let one = data.clone().with_partition_data(vec![partition]);
                        results.push(failed(&one, rejected.code, None));
                    }
                }
            }
            valid.push(data.with_partition_data(partitions));
        }
        (valid, results)
    });
    converted.await.expect("a conversion does not panic")
}
