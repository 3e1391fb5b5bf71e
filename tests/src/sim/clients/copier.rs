//! A copier: a group member that copies records to another topic. It writes each batch and commits
//! its offsets in one transaction.

use std::collections::BTreeSet;
use std::time::Duration;

use client::consumer::{self, Consumer, ConsumerOptions, GroupMetadata};
use client::offsets::{Committed, CommittedOffset, Isolation, OffsetAt};
use client::producer::{Producer, ProducerOptions, Record};
use client::{Cluster, Error};
use protocol::ids::TopicName;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tokio::sync::watch;
use tokio::time::sleep;

use crate::sim::check::Position;
use crate::sim::history::Event;
use crate::sim::plan::{COPIES, EVENTS};
use crate::sim::world::World;

/// The group of all copiers.
pub(in crate::sim) const COPIERS: &str = "copiers";

/// The state of a copier.
struct Copier {
    consumer: Consumer,
    producer: Producer,
    rng: SmallRng,
    /// Records that the copier read before it left the group. It tries to copy them later, like a
    /// thread paused during a rebalance.
    stale: Option<(Vec<consumer::Record>, GroupMetadata)>,
}

/// True if a copier can continue.
type CanContinue = bool;

/// Copies until `done` is true. Sometimes the copier dies, and comes back with the same
/// `transactional.id`.
pub(in crate::sim) async fn copy(world: World, id: u32, mut done: watch::Receiver<bool>) {
    for incarnation in 0.. {
        let mut copier = Copier::begin(&world, id, incarnation);
        let steps = copier.rng.random_range(10..60);
        let mut can_continue = copier.producer.init_transactions().await.is_ok();
        for _ in 0..steps {
            if *done.borrow_and_update() {
                let _ = copier.consumer.close().await;
                return;
            }
            if !can_continue {
                break;
            }
            can_continue = copier.step(&world, id).await;
            sleep(Duration::from_millis(copier.rng.random_range(0..400))).await;
        }
        // A copier that cannot continue leaves the group. A healthy copier either leaves it or
        // disappears without notice.
        if !can_continue || copier.rng.random() {
            let _ = copier.consumer.close().await;
        }
        sleep(Duration::from_millis(500)).await;
    }
}

impl Copier {
    fn begin(world: &World, id: u32, incarnation: u32) -> Self {
        let seed = u64::from(id * 100 + incarnation);
        let consumer = member(world.cluster(id * 100 + incarnation));
        let options = ProducerOptions {
            transactional_id: Some(format!("copier-{id}")),
            transaction_timeout: Duration::from_secs(10),
            create_topics: false,
            ..ProducerOptions::default()
        };
        let producer = Producer::new(world.cluster(id * 100 + incarnation), options);
        let producer = producer.expect("the options are valid");
        let rng = SmallRng::seed_from_u64(world.seed_of(seed + 5_000));
        Self { consumer, producer, rng, stale: None }
    }

    async fn step(&mut self, world: &World, id: u32) -> CanContinue {
        let polled = match self.consumer.poll(Duration::from_millis(400)).await {
            Ok(polled) => polled,
            Err(error) => {
                world.record_violation(format!("copier {id} failed: {error}"));
                return false;
            }
        };
        if polled.is_empty() {
            return true;
        }
        let group = self.consumer.group_metadata();
        if let Ok(group) = &group
            && self.rng.random_ratio(1, 20)
        {
            self.stale = Some((polled, group.clone()));
            let successor = member(world.cluster(self.rng.random_range(10_000..20_000)));
            let _ = std::mem::replace(&mut self.consumer, successor).close().await;
            return true;
        }
        let copied = async { self.transact(&polled, &group?).await }.await;
        let Err(error) = copied else { return self.copy_stale().await };
        world.log_event(Event::Note(format!("copier {id} aborts: {error}")));
        let can_continue = self.abort().await;
        // Read the records again, unless their partitions were revoked.
        let mut partitions = BTreeSet::new();
        for record in &polled {
            if partitions.insert(&record.partition) {
                self.consumer.read_again(record);
            }
        }
        can_continue
    }

    /// Tries to copy the stale records. The group coordinator must reject their offset commit
    /// (KIP-447).
    async fn copy_stale(&mut self) -> CanContinue {
        let Some((polled, group)) = self.stale.take() else { return true };
        self.transact(&polled, &group).await.is_ok() || self.abort().await
    }

    /// Copies records in a transaction. Sometimes fails on purpose.
    async fn transact(
        &mut self,
        polled: &[consumer::Record],
        group: &GroupMetadata,
    ) -> Result<(), Error> {
        self.producer.begin_transaction()?;
        for record in polled {
            let mut copy = Record::tombstone(topic(COPIES)).partition(record.partition.partition);
            copy.key = Some(Position::of(record).to_string().into());
            copy.value = record.value.clone();
            drop(self.producer.send(copy).await?);
        }
        let mut ends = Committed::new();
        for record in polled {
            let next = CommittedOffset::at(record.offset.next());
            let next = CommittedOffset { leader_epoch: record.leader_epoch, ..next };
            ends.insert(record.partition.clone(), next);
        }
        self.producer.send_offsets_to_transaction(&ends, group).await?;
        if self.rng.random_ratio(1, 10) { Err(Error::Closed) } else { self.commit().await }
    }

    /// Commits, and retries until the outcome is known.
    async fn commit(&mut self) -> Result<(), Error> {
        loop {
            match self.producer.commit_transaction().await {
                Err(error) if error.is_retriable() => sleep(Duration::from_secs(1)).await,
                done => return done,
            }
        }
    }

    async fn abort(&mut self) -> CanContinue {
        loop {
            match self.producer.abort_transaction().await {
                Err(error) if error.is_retriable() => sleep(Duration::from_secs(1)).await,
                done => return done.is_ok(),
            }
        }
    }
}

fn member(cluster: Cluster) -> Consumer {
    let options = ConsumerOptions {
        reset: Some(OffsetAt::Start),
        isolation: Isolation::ReadCommitted,
        auto_commit: None,
        session_timeout: Duration::from_secs(6),
        heartbeat_interval: Duration::from_secs(2),
        poll_interval_max: Duration::from_secs(60),
        ..ConsumerOptions::in_group(COPIERS)
    };
    let mut consumer = Consumer::new(cluster, options);
    consumer.subscribe([topic(EVENTS)]).expect("it has a group id");
    consumer
}

fn topic(name: &str) -> TopicName {
    TopicName::new(name).expect("a valid topic name")
}
