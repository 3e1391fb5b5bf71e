//! The schema registry keeps its schemas, and never gives one id to two of them
//! (docs/decisions/schema-registry.md).
//!
//! [Clients](clients) fill a [model], while [faults] affect the brokers. At the end, each broker
//! must agree with the model.

mod clients;
mod faults;
mod model;

use std::cell::RefCell;

use anyhow::Result;
use client::admin::NewTopic;
use futures::future::join_all;
use protocol::ids::TopicName;

use self::clients::Client;
use super::harness::Harness;
use crate::sim::shape::Role::{Broker, Controller};

/// One seed in this many has an unclean election.
pub(super) const CASES: usize = 4;

const CLIENTS: u32 = 4;

const SETTINGS: &[&str] = &[
    "schema.registry.enable=true",
    "log.cleaner.backoff.ms=500",
    "broker.session.timeout.ms=4000",
    "replica.lag.time.max.ms=4000",
];

pub(super) async fn run(harness: &mut Harness, case: usize) -> Result<()> {
    let is_unclean = case == CASES - 1;
    let name = if is_unclean { "an unclean election" } else { "clean elections" };
    harness.start(name, (&[Broker, Broker, Broker, Controller], 1), SETTINGS).await?;
    let world = harness.world.clone();
    let model = RefCell::default();
    let brokers = world.shape.brokers();
    let topic_partition = harness.create(eagerly_compacted(), &brokers).await?;
    let auditor = Client::new(&world, 0, &model);
    Box::pin(auditor.configure(brokers[0])).await?;

    let clients = (1..=CLIENTS).map(|number| Box::pin(Client::new(&world, number, &model).work()));
    tokio::select! {
        biased;
        ended = Box::pin(faults::inject_all(harness, &topic_partition, is_unclean)) => ended?,
        _ = join_all(clients) => unreachable!("the clients work until they are dropped"),
    }

    for broker in brokers {
        Box::pin(auditor.check_liveness(broker)).await?;
        if is_unclean {
            Box::pin(auditor.check_remaining_ids(broker)).await;
        } else {
            Box::pin(auditor.check_durability(broker)).await?;
        }
    }
    harness.fault_counts.extend(model.borrow().counts());
    Ok(())
}

/// Returns a topic for the registry to take over. Its tombstones are removed while a broker is
/// down.
fn eagerly_compacted() -> NewTopic {
    NewTopic::new(TopicName::SCHEMAS)
        .config("cleanup.policy", "compact")
        .config("segment.ms", "1000")
        .config("delete.retention.ms", "1000")
        .config("min.cleanable.dirty.ratio", "0")
}
