//! Tests of the controller.

mod brokers;
mod configs;
mod eligible;
mod formation;
mod handovers;
mod indexes;
mod links;
mod lists;
mod partitions;
mod remote;
mod schemas;
mod stalled_fetches;
mod topics;
mod uploads;

use std::time::Duration;

use protocol::ErrorCode;
use protocol::ids::{PartitionIndex, TimestampMs, TopicId};
use uuid::Uuid;

use super::*;
use crate::machine::Effects;
use crate::metadata::Partition;

/// A controller with an in-memory log. The records of each input are applied at once.
pub(super) struct Harness {
    pub(super) controller: Controller,
    pub(super) log: Vec<Record>,
    pub(super) now: Now,
    ids: u128,
}

impl Harness {
    /// Creates the controller of a new cluster.
    pub(super) fn new(options: Options) -> Self {
        Self::with_rules(options, Arc::new(AnyConfig))
    }

    pub(super) fn with_rules(options: Options, rules: Arc<dyn ConfigRules>) -> Self {
        let controller = Controller::new(Image::default(), Arc::new(options), rules);
        let now = Now { instant: Instant(Duration::from_secs(1)), wall: TimestampMs(0) };
        Self { controller, log: Vec::new(), now, ids: 0 }
    }

    /// Creates a controller with these brokers, all active.
    pub(super) fn with_brokers(ids: &[i32]) -> Self {
        let mut harness = Self::new(Options::default());
        for id in ids {
            harness.call(registration(*id, false)).expect("registered");
        }
        harness
    }

    /// Submits a request, applies its records and returns the reply.
    pub(super) fn call<R: TypedRequest>(&mut self, request: R) -> R::Reply {
        let mut answers = self.handle(Input::Request(Ticket(1), request.into()));
        let answer = answers.pop().expect("every request gets a reply");
        R::reply(answer.reply).expect("the reply matches the request")
    }

    pub(super) fn tick(&mut self) {
        self.handle(Input::Tick);
    }

    pub(super) fn later(&mut self, wait: Duration) {
        self.now.instant = self.now.instant.after(wait);
    }

    fn handle(&mut self, input: Input) -> Vec<Response> {
        let mut out = Effects::new();
        self.controller.handle(self.now, input, &mut out);
        let (records, outputs) = out.into_parts();
        for record in records.iter() {
            self.controller.apply(record);
        }
        self.log.extend(records);
        outputs.into_iter().map(|(_, answer)| answer).collect()
    }

    pub(super) fn new_topic(
        &mut self,
        name: &str,
        partitions: i32,
        replication_factor: i16,
    ) -> NewTopic {
        self.ids += 1;
        NewTopic {
            name: name.into(),
            id: TopicId(Uuid::from_u128(self.ids)),
            partitions,
            replication_factor,
            assignments: Vec::new(),
            configs: Vec::new(),
        }
    }

    pub(super) fn create(
        &mut self,
        name: &str,
        partitions: i32,
        replication_factor: i16,
    ) -> CreatedTopic {
        let topic = self.new_topic(name, partitions, replication_factor);
        self.create_one(topic).expect("created")
    }

    pub(super) fn create_one(&mut self, topic: NewTopic) -> Result<CreatedTopic, ApiError> {
        let mut reply = self.call(CreateTopics { topics: vec![topic], validate_only: false });
        reply.pop().expect("one reply for one topic")
    }

    /// Plays the role of the live leaders after brokers have failed: each leader proposes an ISR
    /// without the failed brokers.
    pub(super) fn shrink_isrs(&mut self) {
        let image = self.controller.image().clone();
        let serves = |id: &NodeId| image.brokers().check_in_sync(*id, None, false).is_ok();
        for topic in image.topics().iter() {
            for (index, partition) in topic.numbered() {
                let Some(leader) = partition.leader else { continue };
                let stays = |id: &NodeId| *id == leader || serves(id);
                let isr: Vec<NodeId> = partition.isr.iter().copied().filter(stays).collect();
                if *isr == *partition.isr {
                    continue;
                }
                let change = IsrChange {
                    topic_id: topic.id,
                    partition: index,
                    leader_epoch: partition.leader_epoch,
                    partition_epoch: partition.partition_epoch,
                    isr,
                    joining: Vec::new(),
                };
                let broker_epoch = image.brokers().get(leader).expect("it leads").epoch;
                let request =
                    AlterPartition { broker: leader, broker_epoch, partitions: vec![change] };
                let outcomes = self.call(request).expect("a current epoch");
                for outcome in outcomes {
                    drop(outcome.expect("the ISR shrinks"));
                }
            }
        }
    }

    /// Creates a topic with one partition, which the first of these replicas leads.
    pub(super) fn create_on(&mut self, name: &str, replicas: &[i32]) {
        let mut topic = self.new_topic(name, -1, -1);
        topic.assignments = vec![(PartitionIndex(0), nodes(replicas))];
        self.create_one(topic).expect("created");
    }

    /// Returns the heartbeat of a healthy broker.
    pub(super) fn heartbeat(&self, id: i32) -> Heartbeat {
        let id = NodeId(id);
        Heartbeat {
            id,
            epoch: self.controller.image().brokers().get(id).expect("registered").epoch,
            caught_up: true,
            want_fence: false,
            is_stopping: false,
            want_shut_down: false,
            read_only: false,
        }
    }

    /// Returns the request with which the leader of a topic's first partition ends its handover.
    pub(super) fn sealed(&self, topic: &str, caught_up: &[i32]) -> CompleteHandovers {
        let partition = self.partition(topic, 0);
        let leader = self.heartbeat(partition.leader.expect("it has a leader").get());
        let sealed = SealedPartition {
            topic_id: self.controller.image().topic(topic).expect("it exists").id,
            partition: PartitionIndex(0),
            partition_epoch: partition.partition_epoch,
            caught_up: nodes(caught_up),
        };
        CompleteHandovers { id: leader.id, epoch: leader.epoch, partitions: vec![sealed] }
    }

    /// Plays the role of the leader of a topic's first partition, whose successor has caught up.
    pub(super) fn hand_over(&mut self, topic: &str) {
        let successor = self.partition(topic, 0).successor.expect("a handover has begun");
        let request = self.sealed(topic, &[successor.get()]);
        self.call(request).expect("a current epoch");
    }

    pub(super) fn partition(&self, topic: &str, partition: i32) -> Partition {
        let partition = self.controller.image().partition(topic, PartitionIndex(partition));
        (**partition.expect("it exists")).clone()
    }
}

pub(super) fn registration(id: i32, fenced: bool) -> RegisterBroker {
    RegisterBroker {
        id: NodeId(id),
        cluster_id: None,
        incarnation: Uuid::from_u128(id as u128),
        log_dirs: Vec::new(),
        endpoints: Vec::new(),
        rack: None,
        fenced,
    }
}

pub(super) fn nodes(ids: &[i32]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

pub(super) fn code<T: std::fmt::Debug>(result: Result<T, ApiError>) -> ErrorCode {
    result.expect_err("the request is rejected").code
}
