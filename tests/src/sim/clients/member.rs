//! A member of a classic group: reads its assigned partitions, and commits its positions.

use std::time::Duration;

use client::consumer::{Assignor, Consumer, ConsumerOptions, GroupMetadata};
use client::offsets::OffsetAt;
use protocol::ids::TopicName;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tokio::sync::watch;

use crate::sim::history::{Event, RecordId};
use crate::sim::plan::{CommitPolicy, EVENTS};
use crate::sim::world::World;

/// The group of all members.
pub(in crate::sim) const GROUP: &str = "workers";

/// An interval of automatic commits that outlasts a run. The consumer then makes them only before
/// it gives up partitions.
const ONLY_ON_REVOCATION: Duration = Duration::from_secs(24 * 60 * 60);

/// The state of a member.
#[derive(Debug)]
pub(in crate::sim) struct Member {
    world: World,
    id: u32,
    consumer: Consumer,
    rng: SmallRng,
    commit_policy: CommitPolicy,
    /// The identity and the number of partitions when the assignment was last recorded in the
    /// history.
    known: Option<(GroupMetadata, usize)>,
    /// True if records were read since the last commit.
    has_uncommitted: bool,
}

impl Member {
    fn join(
        world: &World,
        id: u32,
        incarnation: u32,
        is_cooperative: bool,
        commit_policy: CommitPolicy,
    ) -> Self {
        let assignor = if is_cooperative { Assignor::CooperativeSticky } else { Assignor::Range };
        let options = ConsumerOptions {
            reset: Some(OffsetAt::Start),
            auto_commit: (commit_policy == CommitPolicy::OnRevocation)
                .then_some(ONLY_ON_REVOCATION),
            assignors: vec![assignor],
            session_timeout: Duration::from_secs(6),
            heartbeat_interval: Duration::from_secs(2),
            poll_interval_max: Duration::from_secs(60),
            poll_records_max: 50,
            ..ConsumerOptions::in_group(GROUP)
        };
        let mut consumer = Consumer::new(world.cluster(id * 100 + incarnation), options);
        let topic = TopicName::new(EVENTS).expect("a valid topic name");
        consumer.subscribe([topic]).expect("it has a group id");
        let rng = SmallRng::seed_from_u64(world.seed_of(u64::from(id * 100 + incarnation) + 3_000));
        Self {
            world: world.clone(),
            id,
            consumer,
            rng,
            commit_policy,
            known: None,
            has_uncommitted: false,
        }
    }

    /// Consumes as a group member until `done` is true. Sometimes the member dies or leaves, and
    /// rejoins as a new member.
    pub(in crate::sim) async fn work(
        world: World,
        id: u32,
        is_cooperative: bool,
        commit_policy: CommitPolicy,
        mut done: watch::Receiver<bool>,
    ) {
        for incarnation in 0.. {
            let mut member = Self::join(&world, id, incarnation, is_cooperative, commit_policy);
            let polls = member.rng.random_range(15..100);
            for _ in 0..polls {
                if *done.borrow_and_update() {
                    return member.leave().await;
                }
                member.step().await;
                let work = Duration::from_millis(member.rng.random_range(0..500));
                tokio::time::sleep(work).await;
            }
            if commit_policy == CommitPolicy::OnRevocation || member.rng.random() {
                member.leave().await;
            }
        }
    }

    async fn leave(mut self) {
        // A rebalance in progress may reject the commit.
        while self.commit_policy == CommitPolicy::OnRevocation && self.has_uncommitted {
            self.step().await;
        }
        let _ = self.consumer.close().await;
    }

    async fn step(&mut self) {
        let max_wait = Duration::from_millis(self.rng.random_range(10..600));
        let polled = self.consumer.poll(max_wait).await;
        self.record_ownership();
        let records = match polled {
            Ok(records) => records,
            Err(error) => {
                return self.world.record_violation(format!("member {} failed: {error}", self.id));
            }
        };
        for record in &records {
            self.world.log_event(Event::Read {
                reader: self.id,
                partition: record.partition.clone(),
                offset: record.offset,
                record_id: record.value.as_deref().and_then(RecordId::of),
            });
        }
        self.has_uncommitted |= !records.is_empty();
        if self.has_uncommitted && self.commit_policy.commits(&mut self.rng) {
            self.commit().await;
        }
    }

    fn record_ownership(&mut self) {
        let partitions = self.consumer.assignment();
        let Some(generation) = self.consumer.generation() else { return };
        let now = self.consumer.group_metadata().ok().map(|identity| (identity, partitions.len()));
        if self.known != now {
            self.known = now;
            self.world.log_event(Event::Assigned { member: self.id, generation, partitions });
        }
    }

    async fn commit(&mut self) {
        let Some(generation) = self.consumer.generation() else { return };
        let partitions = self.consumer.assignment();
        let at = |topic_partition| {
            Some((Clone::clone(topic_partition), self.consumer.position(topic_partition)?))
        };
        let offsets = partitions.iter().filter_map(at).collect();
        self.world.log_event(Event::CommitSent { member: self.id, generation, offsets });
        let refused = self.consumer.commit().await.err().map(|error| error.to_string());
        self.has_uncommitted = refused.is_some();
        self.world.log_event(Event::Committed { member: self.id, refused });
    }
}
