//! A subscriber: a group member with the consumer protocol (KIP-848), which gets its assignment
//! from the coordinator in heartbeat responses. Our client library only supports the classic
//! protocol, so this module sends the heartbeats and commits itself.

use std::collections::BTreeMap;
use std::time::Duration;

use client::Error;
use client::cluster::{Cluster, ConnectionType, CoordinatorType};
use client::connection::Connection;
use client::consumer::{Consumer, ConsumerOptions};
use client::offsets::OffsetAt;
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicName, TopicPartition};
use protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use protocol::messages::{ConsumerGroupHeartbeatRequest, OffsetCommitRequest};
use protocol::{ErrorCode, StrBytes};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tokio::sync::watch;
use tokio::time::sleep;

use crate::sim::history::{Event, RecordId};
use crate::sim::plan::{CommitPolicy, EVENTS};
use crate::sim::world::World;

/// The group of all subscribers.
pub(in crate::sim) const SUBSCRIBERS: &str = "subscribers";

/// The time that a member has to give up revoked partitions.
const REBALANCE_TIMEOUT_MS: i32 = 8_000;

/// The state of a subscriber.
struct Subscriber {
    world: World,
    id: u32,
    cluster: Cluster,
    consumer: Consumer,
    rng: SmallRng,
    commit_policy: CommitPolicy,
    member: StrBytes,
    /// The member epoch, or 0 while the subscriber is not in the group.
    epoch: i32,
    owned: Vec<TopicPartition>,
    /// The offset after the last record of each partition, and its leader epoch, which lets the
    /// next reader detect truncation (KIP-320).
    positions: BTreeMap<TopicPartition, (Offset, LeaderEpoch)>,
}

/// Consumes as a group member until `done` is true. Sometimes the member dies or leaves, and
/// rejoins as a new member.
pub(in crate::sim) async fn subscribe(
    world: World,
    id: u32,
    commit_policy: CommitPolicy,
    mut done: watch::Receiver<bool>,
) {
    for incarnation in 0.. {
        let mut subscriber = Subscriber::begin(&world, id, incarnation, commit_policy);
        for _ in 0..subscriber.rng.random_range(15..100) {
            if *done.borrow_and_update() {
                return subscriber.leave().await;
            }
            subscriber.step().await;
            sleep(Duration::from_millis(subscriber.rng.random_range(100..600))).await;
        }
        if commit_policy == CommitPolicy::OnRevocation || subscriber.rng.random() {
            subscriber.leave().await;
        }
    }
}

impl Subscriber {
    fn begin(world: &World, id: u32, incarnation: u32, commit_policy: CommitPolicy) -> Self {
        let options = ConsumerOptions {
            reset: Some(OffsetAt::Start),
            auto_commit: None,
            poll_records_max: 50,
            ..ConsumerOptions::in_group(SUBSCRIBERS)
        };
        let cluster = world.cluster(id * 100 + incarnation);
        Self {
            world: world.clone(),
            id,
            consumer: Consumer::new(cluster.clone(), options),
            cluster,
            rng: SmallRng::seed_from_u64(world.seed_of(u64::from(id * 100 + incarnation) + 7_000)),
            commit_policy,
            member: StrBytes::from_string(format!("subscriber-{id}-{incarnation}")),
            epoch: 0,
            owned: Vec::new(),
            positions: BTreeMap::new(),
        }
    }

    /// Sends a heartbeat, applies the assignment, reads some records, and may commit.
    async fn step(&mut self) {
        if let Err(error) = self.send_heartbeat().await {
            self.cluster.forget_coordinator(CoordinatorType::Group, SUBSCRIBERS);
            if matches!(
                error.code(),
                Some(ErrorCode::FencedMemberEpoch | ErrorCode::UnknownMemberId)
            ) {
                self.epoch = 0;
                self.assign(Vec::new());
            }
        }
        if self.owned.is_empty() {
            return;
        }
        match self.consumer.poll(Duration::from_millis(200)).await {
            Ok(records) => {
                for record in records {
                    self.positions.insert(
                        record.partition.clone(),
                        (record.offset.next(), record.leader_epoch),
                    );
                    self.world.log_event(Event::Read {
                        reader: self.id,
                        record_id: record.value.as_deref().and_then(RecordId::of),
                        partition: record.partition,
                        offset: record.offset,
                    });
                }
            }
            Err(error) => {
                self.world.record_violation(format!("subscriber {} failed: {error}", self.id))
            }
        }
        if self.commit_policy.commits(&mut self.rng) {
            self.commit().await;
        }
    }

    async fn send_heartbeat(&mut self) -> Result<(), Error> {
        let view = self.cluster.require(&[events()]).await?;
        let topic_id = view.topics.get(&events()).map(|topic| topic.id.0).unwrap_or_default();
        let indexes =
            self.owned.iter().map(|topic_partition| topic_partition.partition.get()).collect();
        let topic = TopicPartitions::default().with_topic_id(topic_id).with_partitions(indexes);
        let owned = if self.owned.is_empty() { Vec::new() } else { vec![topic] };
        let request = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(group().into())
            .with_member_id(self.member.clone())
            .with_member_epoch(self.epoch)
            .with_rebalance_timeout_ms(REBALANCE_TIMEOUT_MS)
            .with_subscribed_topic_names(Some(vec![StrBytes::from_static_str(EVENTS).into()]))
            .with_topic_partitions(Some(owned));
        let response = coordinator(&self.cluster).await?.call(&request).await?;
        Error::check(response.error_code, response.error_message.as_deref(), || {
            "heartbeat".to_owned()
        })?;
        self.epoch = response.member_epoch;
        let Some(assignment) = response.assignment else { return Ok(()) };
        let partitions = assignment.topic_partitions.iter().flat_map(|topic| &topic.partitions);
        let partition =
            |index: &i32| TopicPartition { topic: events(), partition: PartitionIndex(*index) };
        let partitions: Vec<_> = partitions.map(partition).collect();
        if partitions != self.owned {
            // Commit the offsets of revoked partitions before releasing them.
            self.commit().await;
            self.assign(partitions);
        }
        Ok(())
    }

    fn assign(&mut self, partitions: Vec<TopicPartition>) {
        self.consumer.assign(partitions.iter().cloned());
        self.positions.retain(|topic_partition, _| partitions.contains(topic_partition));
        self.owned.clone_from(&partitions);
        let generation = self.epoch;
        self.world.log_event(Event::Assigned { member: self.id, generation, partitions });
    }

    async fn commit(&mut self) {
        let positions = self
            .positions
            .iter()
            .map(|(topic_partition, (offset, _))| (topic_partition.clone(), *offset));
        let offsets: BTreeMap<TopicPartition, Offset> = positions.collect();
        if offsets.is_empty() {
            return;
        }
        let partitions = self.positions.iter().map(|(topic_partition, (offset, epoch))| {
            OffsetCommitRequestPartition::default()
                .with_partition_index(topic_partition.partition.get())
                .with_committed_offset(offset.get())
                .with_committed_leader_epoch(epoch.get())
        });
        let topic = OffsetCommitRequestTopic::default()
            .with_name(StrBytes::from_static_str(EVENTS).into())
            .with_partitions(partitions.collect());
        let request = OffsetCommitRequest::default()
            .with_group_id(group().into())
            .with_generation_id_or_member_epoch(self.epoch)
            .with_member_id(self.member.clone())
            .with_topics(vec![topic]);
        self.world.log_event(Event::CommitSent {
            member: self.id,
            generation: self.epoch,
            offsets,
        });
        let refused =
            send_commit(&self.cluster, &request).await.err().map(|error| error.to_string());
        self.world.log_event(Event::Committed { member: self.id, refused });
    }

    async fn leave(&mut self) {
        if self.commit_policy == CommitPolicy::OnRevocation {
            self.commit().await;
        }
        let request = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(group().into())
            .with_member_id(self.member.clone())
            .with_member_epoch(-1);
        // If this request is lost, the session expires.
        if let Ok(coordinator) = coordinator(&self.cluster).await {
            let _ = coordinator.call(&request).await;
        }
    }
}

async fn send_commit(cluster: &Cluster, request: &OffsetCommitRequest) -> Result<(), Error> {
    let response = coordinator(cluster).await?.call(request).await?;
    let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
    partitions.try_for_each(|one| Error::check(one.error_code, None, || "commit".to_owned()))
}

async fn coordinator(cluster: &Cluster) -> Result<Connection, Error> {
    let node = cluster.coordinator_of(CoordinatorType::Group, SUBSCRIBERS).await?;
    cluster.node(node, ConnectionType::Group).await
}

fn group() -> StrBytes {
    StrBytes::from_static_str(SUBSCRIBERS)
}

fn events() -> TopicName {
    TopicName::new(EVENTS).expect("a valid topic name")
}
