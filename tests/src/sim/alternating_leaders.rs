//! Two brokers that cannot replicate from each other take turns leading a partition,
//! and each accepts records with `acks=1`.
//!
//! Their logs then diverge in several epochs, so the follower has to truncate more than once
//! (KIP-279). Nothing else is written to the partition, so later records cannot mask a stuck
//! follower. Random faults hardly ever produce this state.

use std::time::Duration;

use client::Error;
use client::admin::{Admin, Election, NewTopic};
use client::producer::{Acks, Producer, ProducerOptions, Record};
use protocol::ids::{NodeId, PartitionIndex, TopicPartition};
use tokio::time::{Instant, sleep_until, timeout_at};

use super::network::{Flow, PacketFault};
use super::topics::topic;
use super::world::{PORT, World};

/// The name of the topic, which has only two replicas.
pub(super) const NAME: &str = "alternating";
const ID: u32 = 95;

/// The time for which the brokers are separated. The follower has left the ISR by then.
pub(super) const DURATION: Duration = Duration::from_secs(10);

/// Moves the leadership back and forth between two brokers. Gives up if other faults get in the
/// way.
pub(super) async fn alternate_leaders(world: World, pair: [NodeId; 2], steps: u32) {
    let [one, other] = pair.map(|id| world.host(id));
    let flows = [Flow::to_port(&one, &other, PORT), Flow::to_port(&other, &one, PORT)];
    let until = Instant::now() + DURATION;
    world.network.add_fault(&flows, PacketFault::Blackhole);
    let _ = timeout_at(until, alternate(&world, pair, steps)).await;
    sleep_until(until).await;
    world.network.heal(&flows, PacketFault::Blackhole);
}

async fn alternate(world: &World, mut pair: [NodeId; 2], steps: u32) -> Result<(), Error> {
    let admin = Admin::new(world.cluster(ID));
    let new = NewTopic { assignment: vec![pair.to_vec()], ..NewTopic::new(NAME) };
    let new = new.config("min.acks", "1");
    admin.create_topics(&[new], false).await?;
    let topic_partition = TopicPartition { topic: topic(NAME), partition: PartitionIndex(0) };
    let options = ProducerOptions {
        acks: Acks::Leader,
        idempotent: false,
        create_topics: false,
        ..ProducerOptions::default()
    };
    let producer = Producer::new(admin.cluster().clone(), options)?;
    for _ in 0..steps {
        producer.write(Record::new(topic_partition.topic.clone(), "unreplicated")).await?;
        pair.reverse();
        admin.reassign(&[(topic_partition.clone(), pair.to_vec())]).await?;
        admin
            .elect_leaders(Election::Preferred, Some(std::slice::from_ref(&topic_partition)))
            .await?;
    }
    Ok(())
}
