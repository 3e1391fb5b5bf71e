//! The nodes of a new cluster start one by one, with the default settings, and clients arrive at
//! once. Every topic gets a replica on each broker, up to three, however it is created. No client
//! gets an error that is not retriable.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use client::Error;
use client::admin::{Admin, NewTopic};
use client::offsets::CommittedOffset;
use client::producer::{Acks, Producer, ProducerOptions, Record};
use futures::future::{join, join_all, try_join4};
use protocol::ErrorCode;
use protocol::ids::{Offset, PartitionIndex, TopicName, TopicPartition};
use rand::RngExt;
use rand::seq::IndexedRandom;
use tokio::time::{Instant, sleep};

use super::harness::{Harness, TIMEOUT};
use crate::sim::shape::Replication;
use crate::sim::shape::Role::{self, Both, Broker, Controller};
use crate::sim::topics::topic;
use crate::sim::world::World;

pub(super) const CASES: [&[Role]; 7] = [
    &[Both; 3],
    &[Controller, Broker, Broker, Broker],
    &[Controller, Controller, Controller, Broker, Broker, Broker],
    &[Both; 5],
    &[Controller, Both, Both, Both],
    &[Both, Both, Both, Broker],
    &[Both; 2],
];

const SHIPPED: &str = "shipped";
const CREATED: &str = "created";

pub(super) async fn run(harness: &mut Harness, roles: &[Role]) -> Result<()> {
    harness.replication = Replication::Defaults;
    harness.prepare("a new cluster", (roles, 1), &[]);
    let world = harness.world.clone();
    let mut voting_brokers = world.shape.brokers();
    voting_brokers.retain(|id| world.shape.controllers().contains(id));
    // Only a voter may be very late. No configuration lists the other brokers, so the cluster waits
    // for them for a session timeout at most.
    let late = voting_brokers.choose(&mut harness.rng).copied();
    let mut starts = Vec::new();
    for process in &mut harness.fleet.processes {
        let delay_ms = if Some(process.id) == late { 8_000..25_000 } else { 0..6_000 };
        let delay = Duration::from_millis(harness.rng.random_range(delay_ms));
        starts.push(async move {
            sleep(delay).await;
            process.start().await
        });
    }
    let clients = try_join4(
        retry("a shipper", || ship(&world)),
        retry("an operator", || create(&world)),
        retry("a group", || commit(&world)),
        retry("a transactional producer", || init_transactions(&world)),
    );
    let (started, served) = Box::pin(join(join_all(starts), clients)).await;
    ensure!(started.into_iter().all(|serves| serves), "the nodes do not start");
    served?;

    let image = world.metadata.image();
    for name in [SHIPPED, CREATED, TopicName::CONSUMER_OFFSETS, TopicName::TRANSACTION_STATE] {
        let created = image.topic(name).with_context(|| format!("{name} does not exist"))?;
        for partition in &created.partitions {
            let is_replicated = partition.replicas.len() == world.shape.replicas();
            ensure!(is_replicated, "{name} has the replicas {:?}", partition.replicas);
        }
    }
    Ok(())
}

/// Repeats a client's work after each retriable error, as a supervisor or its own loop would.
async fn retry<F>(client: &str, work: impl Fn() -> F) -> Result<()>
where
    F: Future<Output = Result<(), Error>>,
{
    let limit = Instant::now() + TIMEOUT;
    loop {
        match Box::pin(work()).await {
            Ok(()) => return Ok(()),
            Err(error) if !error.is_retriable() => bail!("{client} has to give up: {error}"),
            Err(error) => ensure!(Instant::now() < limit, "{client} is never served: {error}"),
        }
        sleep(Duration::from_millis(300)).await;
    }
}

/// Writes a line to a topic that does not exist yet.
async fn ship(world: &World) -> Result<(), Error> {
    let options = ProducerOptions { acks: Acks::Leader, idempotent: false, ..Default::default() };
    let producer = Producer::new(world.cluster(1), options)?;
    producer.write(Record::new(topic(SHIPPED), "line")).await.map(drop)
}

async fn create(world: &World) -> Result<(), Error> {
    let admin = Admin::new(world.cluster(2));
    for (_, created) in admin.create_topics(&[NewTopic::new(CREATED).partitions(3)], false).await? {
        match created {
            // An earlier attempt may have succeeded after its timeout.
            Err(error) if error.code() != Some(ErrorCode::TopicAlreadyExists) => return Err(error),
            Ok(_) | Err(_) => {}
        }
    }
    Ok(())
}

/// Looks for a group's coordinator, and commits once the shipper's topic exists.
async fn commit(world: &World) -> Result<(), Error> {
    let admin = Admin::new(world.cluster(3));
    admin.committed_offsets("readers").await?;
    let partition = TopicPartition { topic: topic(SHIPPED), partition: PartitionIndex(0) };
    let offsets = [(partition, CommittedOffset::at(Offset::ZERO))].into();
    admin.commit_offsets("readers", &offsets).await
}

async fn init_transactions(world: &World) -> Result<(), Error> {
    let transactional_id = Some("ledger".to_owned());
    let options = ProducerOptions { transactional_id, ..ProducerOptions::default() };
    Producer::new(world.cluster(4), options)?.init_transactions().await
}
