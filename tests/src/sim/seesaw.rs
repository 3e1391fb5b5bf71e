//! The seesaw: two brokers that cannot replicate from each other take turns leading a partition,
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

use super::network::{Trouble, Way};
use super::topics::topic;
use super::world::{PORT, World};

const NAME: &str = "seesaw";
const ID: u32 = 95;

/// The time for which the brokers are separated. The follower has left the ISR by then.
pub(super) const DURATION: Duration = Duration::from_secs(10);

/// Moves the leadership back and forth between two brokers. Gives up if other faults get in the
/// way.
pub(super) async fn swing(world: World, pair: [NodeId; 2], turns: u32) {
    let [one, other] = pair.map(|id| world.host(id));
    let ways = [Way::to_port(&one, &other, PORT), Way::to_port(&other, &one, PORT)];
    let until = Instant::now() + DURATION;
    world.network.trouble(&ways, Trouble::Silence);
    let _ = timeout_at(until, take_turns(&world, pair, turns)).await;
    sleep_until(until).await;
    world.network.heal(&ways, Trouble::Silence);
}

async fn take_turns(world: &World, mut pair: [NodeId; 2], turns: u32) -> Result<(), Error> {
    let admin = Admin::new(world.cluster(ID));
    let new = NewTopic { assignment: vec![pair.to_vec()], ..NewTopic::new(NAME) };
    admin.create_topics(&[new], false).await?;
    let of = TopicPartition { topic: topic(NAME), partition: PartitionIndex(0) };
    let options = ProducerOptions {
        acks: Acks::Leader,
        idempotent: false,
        create_topics: false,
        ..ProducerOptions::default()
    };
    let producer = Producer::new(admin.cluster().clone(), options)?;
    for _ in 0..turns {
        producer.write(Record::new(of.topic.clone(), "unreplicated")).await?;
        pair.reverse();
        admin.reassign(&[(of.clone(), pair.to_vec())]).await?;
        admin.elect_leaders(Election::Preferred, Some(std::slice::from_ref(&of))).await?;
    }
    Ok(())
}
