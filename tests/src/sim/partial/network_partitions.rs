//! Network partitions between the nodes, while clients reach all of them
//! (docs/decisions/leases.md). As long as a majority stays connected:
//!
//! 1. No client is kept away from a working leader or coordinator for more than [`PAUSE_MAX`].
//! 2. With `min.acks=all`, the default, no acknowledged line is lost.
//! 3. With `min.acks=1`, only the lines of the first session timeout may be lost.
//! 4. A transactional producer gets no fatal error.
//! 5. A replaced coordinator does not answer from its old state.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use client::admin::NewTopic;
use client::consumer::{Consumer, ConsumerOptions};
use client::offsets::OffsetAt;
use client::producer::{Producer, ProducerOptions, Record};
use client::{Cluster, Error};
use futures::future::try_join_all;
use protocol::control::Outcome;
use protocol::fields::text;
use protocol::ids::{NodeId, TopicPartition};
use protocol::messages::OffsetFetchRequest;
use protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use tokio::time::{Instant, sleep, timeout};

use super::harness::{GROUPS, Harness, SESSION, TIMEOUT};
use super::shipper::{LINE_BYTES, MinAcks, Shipper};
use crate::sim::network::{Flow, PacketFault};
use crate::sim::process::Crash;
use crate::sim::shape::Role::{self, Both, Broker, Controller};
use crate::sim::world::{CONTROLLER_PORT, PORT, World};

/// The longest time for which a network partition may stop a client.
const PAUSE_MAX: Duration = Duration::from_secs(15);

/// The interval between two lines of a shipper.
const INTERVAL: Duration = Duration::from_millis(300);

/// The links that a network partition affects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Scope {
    /// Those between one broker and all other nodes.
    OneBroker,
    /// Those between two of five brokers and the other three.
    TwoBrokers,
    /// The one between two brokers.
    OneLink,
    /// None. Instead, all controllers are down, and no broker is.
    Controllers,
}

/// The packets that a network partition affects.
#[derive(Clone, Copy, Debug)]
struct NetworkPartition {
    scope: Scope,
    packet_fault: PacketFault,
    /// True if it affects the packets from the minority; the same for those to it.
    directions: [bool; 2],
    ports: &'static [u16],
}

const SCOPES: [Scope; 3] = [Scope::OneBroker, Scope::TwoBrokers, Scope::OneLink];
const PACKET_FAULTS: [PacketFault; 4] = [
    PacketFault::Blackhole,
    PacketFault::Refusal,
    PacketFault::LargePackets,
    PacketFault::Firewall,
];
const DIRECTIONS: [[bool; 2]; 4] = [[true, true], [true, true], [true, false], [false, true]];
const PORTS: [&[u16]; 4] =
    [&[PORT, CONTROLLER_PORT], &[PORT, CONTROLLER_PORT], &[PORT], &[CONTROLLER_PORT]];

/// Each scope with each packet fault, and then the outage of the controllers.
pub(super) const CASES: usize = SCOPES.len() * PACKET_FAULTS.len() + 1;

pub(super) async fn run(harness: &mut Harness, case: usize) -> Result<()> {
    let network_partition = NetworkPartition {
        scope: SCOPES.get(case / PACKET_FAULTS.len()).copied().unwrap_or(Scope::Controllers),
        packet_fault: PACKET_FAULTS[case % PACKET_FAULTS.len()],
        directions: *DIRECTIONS.choose(&mut harness.rng).expect("not empty"),
        ports: PORTS.choose(&mut harness.rng).expect("not empty"),
    };
    let roles: &[Role] = match network_partition.scope {
        Scope::OneBroker | Scope::OneLink => &[Both; 3],
        Scope::TwoBrokers => &[Both; 5],
        Scope::Controllers => &[Controller, Broker, Broker, Broker],
    };
    harness.start(network_partition, (roles, 1), &[]).await?;
    let mut brokers = harness.world.shape.brokers();
    brokers.shuffle(&mut harness.rng);
    harness.log_event(format!("the network partition separates the first of {brokers:?}"));

    // The first broker leads all topics. Their followers are in the majority.
    let replicas = [brokers[0], brokers[brokers.len() - 2], brokers[brokers.len() - 1]];
    let transactional = harness.create(NewTopic::new("transactional"), &replicas).await?;
    let probed = harness.create(NewTopic::new("probed"), &replicas).await?;
    let plain_shipper = Shipper::start(harness, MinAcks::One, &replicas, INTERVAL).await?;
    let protected_shipper = Shipper::start(harness, MinAcks::All, &replicas, INTERVAL).await?;
    let plain = plain_shipper.partition.clone();
    harness.commit(&plain, TIMEOUT).await?;
    let reader = tokio::spawn(read(harness.world.clone(), plain.clone()));
    let producer = transactional_producer(harness).await?;
    let transactions = tokio::spawn(transact(producer, transactional));

    sleep(Duration::from_millis(harness.rng.random_range(1_000..3_000))).await;
    let began = Instant::now();
    inject(harness, network_partition, &brokers);
    sleep(PAUSE_MAX + Duration::from_millis(harness.rng.random_range(0..10_000))).await;
    let world = &harness.world;
    try_join_all(brokers.iter().map(|id| write_through(world, *id, &probed))).await?;
    for group in GROUPS {
        let coordinators = coordinators_of(harness, &brokers, group).await?;
        ensure!(coordinators.len() <= 1, "brokers {coordinators:?} all answer for group {group}");
    }
    // A minority of two may have two of the three replicas of a group's offsets.
    if network_partition.scope != Scope::TwoBrokers {
        harness.commit(&plain, PAUSE_MAX).await?;
    }

    harness.log_event("the network partition ends");
    harness.world.network.heal_all();
    harness.start_stopped().await?;
    sleep(SESSION / 2).await;
    for task in [reader, transactions] {
        if task.is_finished() {
            return task.await?;
        }
        task.abort();
    }
    let plain = plain_shipper.finish(harness).await?;
    let protected = protected_shipper.finish(harness).await?;
    protected.check_kept(None)?;
    if network_partition.scope == Scope::Controllers {
        plain.check_exact()?;
        return plain.check_pauses(Duration::from_secs(1));
    }
    plain.check_kept(Some(began + SESSION))?;
    plain.check_pauses(PAUSE_MAX)?;
    protected.check_pauses(PAUSE_MAX)
}

fn inject(harness: &mut Harness, network_partition: NetworkPartition, brokers: &[NodeId]) {
    harness.log_event("the network partition begins");
    let (minority, others) = match network_partition.scope {
        Scope::OneBroker => brokers.split_at(1),
        Scope::TwoBrokers => brokers.split_at(2),
        Scope::OneLink => brokers[..2].split_at(1),
        Scope::Controllers => return harness.node(NodeId(1)).die(Crash::Killed),
    };
    let world = &harness.world;
    let mut flows = Vec::new();
    for inside in minority.iter().map(|id| world.host(*id)) {
        for outside in others.iter().map(|id| world.host(*id)) {
            for port in network_partition.ports {
                if network_partition.directions[0] {
                    flows.push(Flow::to_port(&inside, &outside, *port));
                }
                if network_partition.directions[1] {
                    flows.push(Flow::to_port(&outside, &inside, *port));
                }
            }
        }
    }
    world.network.add_fault(&flows, network_partition.packet_fault);
}

/// Writes a line with a new client that knows only this broker, which may be cut off.
async fn write_through(world: &World, broker: NodeId, partition: &TopicPartition) -> Result<()> {
    let cluster = Cluster::lazily(world.options(vec![broker], 1, TIMEOUT));
    let options = ProducerOptions { idempotent: false, ..ProducerOptions::default() };
    let producer = Producer::new(cluster, options)?;
    let record = Record::new(partition.topic.clone(), vec![0; LINE_BYTES]);
    let written = timeout(PAUSE_MAX, producer.write(record)).await;
    written.with_context(|| format!("a client of broker {broker} finds no working leader"))??;
    Ok(())
}

/// Returns the brokers that report the committed offsets of this group.
async fn coordinators_of(
    harness: &Harness,
    brokers: &[NodeId],
    group: &str,
) -> Result<Vec<NodeId>> {
    let wanted = OffsetFetchRequestGroup::default().with_group_id(text(group).into());
    let request = OffsetFetchRequest::default().with_groups(vec![wanted]);
    let mut coordinators = Vec::new();
    for broker in brokers {
        let connection = harness.connect(*broker).await?;
        if connection.call(&request).await?.groups[0].error_code == 0 {
            coordinators.push(*broker);
        }
    }
    Ok(coordinators)
}

/// Reads a partition that a shipper writes to. Returns only if it gets nothing for too long.
async fn read(world: World, partition: TopicPartition) -> Result<()> {
    let options = ConsumerOptions { reset: Some(OffsetAt::Start), ..ConsumerOptions::default() };
    let mut consumer = Consumer::new(world.cluster(2), options);
    consumer.assign([partition]);
    let mut last_record = Instant::now();
    loop {
        match consumer.poll(Duration::from_millis(500)).await {
            Ok(records) if !records.is_empty() => last_record = Instant::now(),
            // Errors are reported by the pause that they cause.
            Ok(_) | Err(_) => sleep(Duration::from_millis(10)).await,
        }
        ensure!(last_record.elapsed() <= PAUSE_MAX, "a consumer gets no records");
    }
}

async fn transactional_producer(harness: &mut Harness) -> Result<Producer> {
    // The id selects the coordinator.
    let transactional_id = Some(format!("ledger-{}", harness.rng.random::<u8>()));
    let producer =
        harness.producer(ProducerOptions { transactional_id, ..ProducerOptions::default() })?;
    producer.init_transactions().await?;
    Ok(producer)
}

/// Commits one transaction after another. Returns only after a fatal error.
async fn transact(producer: Producer, partition: TopicPartition) -> Result<()> {
    loop {
        producer.begin_transaction()?;
        drop(producer.send(Record::new(partition.topic.clone(), "entry")).await?);
        if end(&producer, Outcome::Commit).await.is_err() {
            let aborted = end(&producer, Outcome::Abort).await;
            aborted.context("a transactional producer has a fatal error")?;
        }
        sleep(Duration::from_secs(1)).await;
    }
}

/// Ends a transaction, and retries until the outcome is known.
async fn end(producer: &Producer, outcome: Outcome) -> Result<(), Error> {
    loop {
        let ended = match outcome {
            Outcome::Commit => producer.commit_transaction().await,
            Outcome::Abort => producer.abort_transaction().await,
        };
        match ended {
            Err(error) if error.is_retriable() => sleep(Duration::from_secs(1)).await,
            ended => return ended,
        }
    }
}
