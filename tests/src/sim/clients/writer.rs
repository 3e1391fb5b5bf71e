//! A writer: sends numbered records to one topic.

use std::time::Duration;

use client::Error;
use client::producer::{Acks, Delivered, Delivery, Producer, ProducerOptions, Record};
use protocol::ids::TopicName;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::sim::guaranteed;
use crate::sim::history::{Event, RecordId};
use crate::sim::plan::{Guarantee, WriterPlan};
use crate::sim::world::World;

/// The time for which a new writer waits for its cluster, as Java's does (`max.block.ms`).
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// Writes until the deadline, and waits until every record is acknowledged or has failed.
pub(in crate::sim) async fn write(world: World, plan: WriterPlan, until: Instant) {
    write_while(world, plan, move || Instant::now() < until).await;
}

/// Like [`write()`], for as long as a condition holds.
pub(in crate::sim) async fn write_while(
    world: World,
    plan: WriterPlan,
    continues: impl Fn() -> bool + Send,
) {
    let mut rng = SmallRng::seed_from_u64(world.seed_of(u64::from(plan.id) + 2_000));
    let producer = match Producer::new(world.cluster(plan.id), options(&plan)) {
        Ok(producer) => producer,
        Err(error) => return world.record_violation(format!("cannot create a producer: {error}")),
    };
    let topic = TopicName::new(plan.topic).expect("a valid topic name");
    let mut pending_deliveries = JoinSet::new();
    let is_safe = plan.guarantee.given_by(&world.shape) != Guarantee::UntilPowerCut;
    let is_shipper = plan.guarantee == Guarantee::UntilPowerCut;
    let mut number = 0;
    while continues() {
        for _ in 0..rng.random_range(1..=plan.burst) {
            let record_id = RecordId { writer: plan.id, number };
            number += 1;
            let value = record_id.to_value(rng.random_range(0..=plan.padding));
            let record = Record::new(topic.clone(), value).key(record_id.key().to_string());
            world.log_event(Event::Sent(record_id));
            let sent = world.history.now();
            let until = plan.retention.map(|retention| sent + retention);
            let guarantee = guaranteed::Guarantee { record_id, sent, until };
            match send_when_reachable(&producer, record).await {
                Ok(delivery) => {
                    let world = world.clone();
                    pending_deliveries.spawn(async move {
                        world.log_event(match delivery.await {
                            Ok(Delivered { partition, offset, .. }) => {
                                if let Some(offset) = offset.filter(|_| is_safe) {
                                    world.durability.guarantee(&partition, offset, guarantee);
                                }
                                Event::Acknowledged { record_id, partition, offset }
                            }
                            Err(error) => failure(&world, is_shipper, record_id, &error),
                        });
                    });
                }
                Err(error) => world.log_event(failure(&world, is_shipper, record_id, &error)),
            }
        }
        sleep(Duration::from_millis(rng.random_range(1..900))).await;
    }
    producer.flush().await;
    while pending_deliveries.join_next().await.is_some() {}
    producer.close().await;
}

/// Returns the event for a record that has failed. A log shipper would drop it unless the error is
/// retriable, so any other error is a violation.
fn failure(world: &World, is_shipper: bool, record_id: RecordId, error: &Error) -> Event {
    if is_shipper && !error.is_retriable() {
        world.record_violation(format!("a shipper has to drop {record_id}: {error}"));
    }
    Event::SendFailed { record_id, reason: error.to_string() }
}

/// Queues a record. A producer that has never reached its cluster fails at once, and a supervisor
/// would then start its application again.
async fn send_when_reachable(producer: &Producer, record: Record) -> Result<Delivery, Error> {
    let deadline = Instant::now() + START_TIMEOUT;
    loop {
        match producer.send(record.clone()).await {
            Err(Error::Unreachable { .. }) if Instant::now() < deadline => {
                sleep(Duration::from_secs(1)).await;
            }
            queued => return queued,
        }
    }
}

fn options(plan: &WriterPlan) -> ProducerOptions {
    let defaults = ProducerOptions {
        compression: plan.compression,
        create_topics: false,
        ..ProducerOptions::default()
    };
    match plan.guarantee {
        Guarantee::Once => defaults,
        // With more than one request in flight, retries could reorder the records.
        Guarantee::AtLeastOnce => {
            ProducerOptions { idempotent: false, in_flight_max: 1, ..defaults }
        }
        Guarantee::UntilPowerCut => {
            ProducerOptions { acks: Acks::Leader, idempotent: false, in_flight_max: 1, ..defaults }
        }
    }
}
