//! The counter: a group that counts each event exactly once. It nearly always has an open
//! transaction.

use std::time::Duration;

use client::consumer;
use client::error::Error;
use client::offsets::{Committed, CommittedOffset};
use client::producer::{Producer, ProducerOptions, Record};
use jiff::Timestamp;
use serde_json::json;

use super::COUNTS;
use super::context::{DemoContext, topic};

/// The id of the group, and the transactional id.
pub(super) const GROUP: &str = "demo-counter";

/// The time for which each transaction stays open.
const TRANSACTION_TIME: Duration = Duration::from_secs(2);

/// Counts the events until the demo stops.
pub(super) async fn run(context: &DemoContext) -> Result<(), Error> {
    let options = ProducerOptions { transactional_id: Some(GROUP.into()), ..Default::default() };
    let producer = Producer::new(context.client(GROUP), options)?;
    producer.init_transactions().await?;
    let mut consumer = context.reader(GROUP)?;
    while context.pause(Duration::ZERO).await {
        let events = consumer.poll(Duration::from_secs(1)).await?;
        if events.is_empty() {
            continue;
        }
        producer.begin_transaction()?;
        producer.write(counts(&events)).await?;
        producer.send_offsets_to_transaction(&ends(&events), &consumer.group_metadata()?).await?;
        context.pause(TRANSACTION_TIME).await;
        producer.commit_transaction().await?;
    }
    consumer.close().await
}

/// Returns a record with the number of events and of errors.
fn counts(events: &[consumer::Record]) -> Record {
    let is_error = |json: &&[u8]| String::from_utf8_lossy(json).contains(r#""level":"error""#);
    let errors = events.iter().filter_map(|event| event.value.as_deref()).filter(is_error).count();
    let time = format!("{:.3}", Timestamp::now());
    let counts = json!({ "@timestamp": time, "events": events.len(), "errors": errors });
    Record::new(topic(COUNTS), counts.to_string())
}

/// Returns the offset after the last of these events in each partition.
fn ends(events: &[consumer::Record]) -> Committed {
    let end = |record: &consumer::Record| {
        (record.partition.clone(), CommittedOffset::at(record.offset.plus(1)))
    };
    events.iter().map(end).collect()
}
