//! A worker: a member of a share group that reads the `events` topic. It accepts most records, but
//! also releases, rejects, renews and forgets some. Sometimes it dies with acquired records.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use client::Error;
use client::admin::{Admin, ConfigChange, NewTopic, Resource};
use client::share::{AcknowledgeType, Delivery, Outcome, ShareConsumer, ShareOptions};
use parking_lot::Mutex;
use protocol::ids::TopicPartition;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::sim::check::Position;
use crate::sim::check::queues::{Model, check_sizes};
use crate::sim::plan::{DEAD_LETTERS, EVENTS, QueuePlan};
use crate::sim::topics::topic;
use crate::sim::world::World;

/// The group of all workers.
pub(in crate::sim) const WORKERS: &str = "sharers";

/// Creates the dead letter topic, and configures the group.
pub(in crate::sim) async fn configure_queue(admin: &Admin, plan: &QueuePlan) -> Result<(), Error> {
    let dead_letters = NewTopic::new(DEAD_LETTERS)
        .partitions(1)
        .config("errors.deadletterqueue.group.enable", "true");
    admin
        .create_topics(&[dead_letters], false)
        .await?
        .into_iter()
        .try_for_each(|(_, created)| created.map(drop))?;
    let settings = [
        ("share.auto.offset.reset", "earliest".to_owned()),
        // Lost responses count as deliveries, but no record should reach the limit.
        ("share.delivery.count.limit", "25".to_owned()),
        ("share.key.order", plan.has_key_order.to_string()),
        ("share.redelivery.backoff.ms", plan.backoff_ms.to_string()),
        ("share.partition.max.record.locks", "100".to_owned()),
        ("errors.deadletterqueue.topic.name", DEAD_LETTERS.to_owned()),
        ("errors.deadletterqueue.copy.record.enable", plan.copies_records.to_string()),
    ];
    let changes = settings.map(|(key, value)| (key.to_owned(), ConfigChange::Set(value)));
    admin.alter_configs(&Resource::Group(WORKERS.into()), &changes, false).await
}

/// Works until `done` is true.
pub(in crate::sim) async fn work(world: World, id: u32, model: Model, done: watch::Receiver<bool>) {
    let mut rng = SmallRng::seed_from_u64(world.seed_of(u64::from(id) + 9_000));
    for incarnation in 0.. {
        let records_max = rng.random_range(5..200);
        let options =
            ShareOptions { records_max, is_exact: rng.random(), ..ShareOptions::in_group(WORKERS) };
        let mut consumer = ShareConsumer::new(
            &world.cluster(id * 1_000 + incarnation),
            options,
            vec![topic(EVENTS)],
        );
        let held = Arc::new(Mutex::new(BTreeMap::<(TopicPartition, i64), Position>::new()));
        let positions = Arc::clone(&held);
        let confirmations = model.clone();
        consumer.listen(move |Outcome { partition, acknowledge_types, result }| {
            for (offsets, acknowledge_type) in acknowledge_types.iter().filter(|_| result.is_ok()) {
                for position in offsets.clone().filter_map(|offset| {
                    positions.lock().get(&(partition.clone(), offset)).copied()
                }) {
                    confirmations.confirm(partition, position, *acknowledge_type);
                }
            }
        });
        let dies_at = Instant::now() + Duration::from_secs(rng.random_range(3..40));
        while !*done.borrow() {
            let polled = consumer.poll(Duration::from_millis(400)).await;
            let polled = polled.unwrap_or_else(|error| {
                world.record_violation(format!("worker {id} failed: {error}"));
                Vec::new()
            });
            check_sizes(&world, &polled, records_max);
            for delivery in &polled {
                model.deliver(&world, delivery);
                let record = &delivery.record;
                held.lock()
                    .insert((record.partition.clone(), record.offset.get()), Position::of(record));
            }
            if Instant::now() >= dies_at {
                break;
            }
            process(&mut consumer, &polled, &model, &mut rng).await;
        }
        if *done.borrow() {
            return drop(consumer.close().await);
        } else if rng.random() {
            drop(consumer.close().await);
        }
    }
}

async fn process(
    consumer: &mut ShareConsumer,
    polled: &[Delivery],
    model: &Model,
    rng: &mut SmallRng,
) {
    if polled.is_empty() {
        return;
    } else if rng.random_ratio(1, 10) {
        for delivery in polled.iter() {
            consumer.acknowledge(delivery, AcknowledgeType::Renew);
        }
        drop(consumer.commit().await);
    }
    sleep(Duration::from_millis(rng.random_range(0..100))).await;
    for delivery in polled {
        let acknowledge_type = match rng.random_range(0..500) {
            0 => continue,
            1..20 => AcknowledgeType::Reject,
            20..60 => AcknowledgeType::Release,
            _ => AcknowledgeType::Accept,
        };
        model.decide(&delivery.record, acknowledge_type);
        consumer.acknowledge(delivery, acknowledge_type);
    }
    if rng.random_ratio(1, 3) {
        drop(consumer.commit().await);
    }
}
