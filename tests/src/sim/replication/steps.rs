//! The steps of the simulated replicas. Each returns what it did, or `None` if it was not possible.

use std::time::Duration;

use engine::controller::{
    AlterPartition, AlterReassignments, BrokerGone, CompleteHandovers, ElectLeaders, Heartbeat,
    IsrChange, Reassign, RegisterBroker, ReplicasLost, SealedPartition, UnregisterBroker,
};
use engine::partition::{
    Fetch, IsrProposal, LeaderOffsets, Offsets, PartitionRequest, ProposalStatus, Reader,
    Truncation,
};
use protocol::ErrorCode;
use protocol::batch::{BatchBuilder, BatchOptions};
use protocol::ids::{LeaderEpoch, NodeId, Offset, TimestampMs};
use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom;
use storage::producer::Origin;
use uuid::Uuid;

use super::World;
use super::control::{PARTITION, TOPIC, TOPIC_ID};
use super::node::{Node, Process};

/// `replica.lag.time.max.ms`.
const LAG_MAX: Duration = Duration::from_secs(10);

/// The fetch size: a few batches.
const FETCH_BYTES: usize = 400;

/// Something that can happen next.
pub(super) struct Step {
    pub(super) name: &'static str,
    /// The usual relative frequency.
    base_weight: u32,
    pub(super) take: fn(&mut World, NodeId) -> Option<String>,
}

const fn step(
    name: &'static str,
    base_weight: u32,
    take: fn(&mut World, NodeId) -> Option<String>,
) -> Step {
    Step { name, base_weight, take }
}

const START: Step = step("start", 8, World::start);
const HEARTBEAT: Step = step("heartbeat", 15, World::heartbeat);
const APPLY_METADATA: Step = step("metadata", 40, World::apply_metadata);
const FETCH: Step = step("fetch", 70, World::fetch);
const DELIVER: Step = step("delivery", 100, |world, _| world.deliver(false));
const DELIVER_LATE: Step = step("late delivery", 4, |world, _| world.deliver(true));
const FLUSH: Step = step("sync", 40, World::flush);
const PROPOSE: Step = step("proposal", 20, World::propose);
const TIME_OUT: Step = step("timeout", 6, World::time_out);

/// All steps.
pub(super) const STEPS: &[Step] = &[
    START,
    HEARTBEAT,
    APPLY_METADATA,
    FETCH,
    DELIVER,
    DELIVER_LATE,
    FLUSH,
    PROPOSE,
    TIME_OUT,
    step("append", 20, World::append),
    step("delay", 3, |world, _| world.delay()),
    step("lost message", 1, |world, _| world.lose_message()),
    step("power cut", 1, World::crash),
    step("lost disk", 1, World::lose_disk),
    step("fencing", 1, World::fence),
    step("unregistration", 1, World::unregister),
    step("preferred election", 1, |world, _| world.elect()),
    step("reassignment", 1, |world, _| world.reassign()),
];

/// The steps of a cluster without faults, in an order in which each makes progress.
pub(super) const HEALING: &[Step] = &[
    START,
    HEARTBEAT,
    APPLY_METADATA,
    TIME_OUT,
    FETCH,
    PROPOSE,
    DELIVER,
    DELIVER,
    DELIVER,
    DELIVER,
    FLUSH,
];

impl Step {
    /// Draws the relative frequency for one run. Each of the rarest steps, mostly faults, is left
    /// out of half of the runs.
    pub(super) fn weight(&self, rng: &mut SmallRng) -> u32 {
        let is_left_out = self.base_weight == 1 && rng.random();
        if is_left_out { 0 } else { self.base_weight * [1, 2, 4][rng.random_range(0..3)] }
    }
}

/// A message in flight.
pub(super) struct Message {
    /// The broker that has sent the request, and the number of that request.
    requester: (NodeId, u64),
    content: Content,
    /// True if it is stuck, as on a connection that has stalled.
    is_late: bool,
}

#[derive(Debug)]
enum Content {
    Fetch { leader: NodeId, broker_epoch: i64, wanted: PartitionRequest },
    Records { epoch: LeaderEpoch, records: Vec<u8>, offsets: LeaderOffsets },
    Diverging { epoch: LeaderEpoch, truncation: Truncation },
    FetchFailed,
    Proposal(AlterPartition),
    Decision(Result<(), ErrorCode>),
}

/// The steps of the brokers.
impl World {
    /// Starts a broker, which registers and reports a lost disk.
    pub(super) fn start(&mut self, id: NodeId) -> Option<String> {
        self.node(id).process.is_none().then_some(())?;
        let serial = self.next_serial();
        let epoch = self.register(id, serial);
        if std::mem::take(&mut self.node(id).has_unreported_loss) {
            let lost = ReplicasLost { id, epoch, partitions: vec![(TOPIC_ID, PARTITION)] };
            self.control.call(lost).expect("the epoch is current");
        }
        let image = self.control.images.len() - 1;
        let node = self.nodes.get_mut(&id)?;
        node.process = Some(Process::new(serial, epoch, image));
        node.reconcile(self.control.image(), self.control.now());
        Some(format!("broker {id} has epoch {epoch}"))
    }

    fn register(&mut self, id: NodeId, serial: u64) -> i64 {
        let registration = RegisterBroker {
            id,
            cluster_id: None,
            incarnation: Uuid::from_u128(serial.into()),
            log_dirs: vec![Uuid::from_u128(id.get().unsigned_abs().into())],
            endpoints: Vec::new(),
            rack: None,
            fenced: true,
        };
        self.control.call(registration).expect("the node id is its own")
    }

    /// Sends a heartbeat, and registers again if the operator has removed the broker.
    pub(super) fn heartbeat(&mut self, id: NodeId) -> Option<String> {
        let Process { serial, broker_epoch: epoch, .. } = *self.node(id).process.as_ref()?;
        let want_fence = false;
        let want_shut_down = false;
        let read_only = false;
        let heartbeat = Heartbeat {
            id,
            epoch,
            caught_up: true,
            want_fence,
            is_stopping: false,
            want_shut_down,
            read_only,
        };
        if self.control.call(heartbeat).is_err() {
            self.node(id).process.as_mut()?.broker_epoch = self.register(id, serial);
        }
        self.hand_over(id);
        Some(format!("broker {id}"))
    }

    /// Gives up the leadership if the broker's metadata names a successor. If that one lacks
    /// records, this is a handover whose time limit has passed.
    fn hand_over(&mut self, id: NodeId) -> Option<()> {
        let (process, replica) = self.nodes.get_mut(&id)?.serving()?;
        let known = self.control.images[process.image].partition(TOPIC, PARTITION)?;
        if known.successor.is_none() || !replica.seal(known.partition_epoch) {
            return None;
        }
        let partitions = vec![SealedPartition {
            topic_id: TOPIC_ID,
            partition: PARTITION,
            partition_epoch: known.partition_epoch,
            caught_up: replica.caught_up_followers(),
        }];
        self.control.call(CompleteHandovers { id, epoch: process.broker_epoch, partitions }).ok()
    }

    /// Gives a broker a newer image, but not always the newest.
    fn apply_metadata(&mut self, id: NodeId) -> Option<String> {
        let node = self.nodes.get_mut(&id)?;
        let images = &self.control.images;
        let process = node.process.as_mut().filter(|one| one.image + 1 < images.len())?;
        process.image = self.rng.random_range(process.image + 1..images.len());
        let image = &images[process.image];
        node.reconcile(image, self.control.now());
        Some(format!("broker {id} learns {:?}", image.partition(TOPIC, PARTITION)))
    }

    fn append(&mut self, id: NodeId) -> Option<String> {
        let number = i64::try_from(self.next_serial()).ok()?;
        let mut batch = BatchBuilder::new(BatchOptions::default());
        batch.append(TimestampMs(number), None, None, &[]);
        let batch = batch.build(Offset::ZERO).ok()?;
        let origin = Origin::Client { verified: false };
        let appended = self.node(id).serving()?.1.append(vec![batch], TimestampMs(0), origin);
        Some(format!("broker {id} at {}", appended.ok()?.last_offset))
    }

    fn flush(&mut self, id: NodeId) -> Option<String> {
        let (_, replica) = self.node(id).serving()?;
        drop(replica.flushed(replica.unflushed()?.run().expect("the disk works")));
        Some(format!("broker {id} up to {}", replica.offsets().flushed))
    }

    fn fetch(&mut self, id: NodeId) -> Option<String> {
        let number = self.next_serial();
        let (process, replica) = self.node(id).serving().filter(|(one, _)| one.fetch.is_none())?;
        let leader = replica.following()?.leader;
        let wanted = replica.next_fetch_request(FETCH_BYTES)?;
        process.fetch = Some(number);
        let fetch = Content::Fetch { leader, broker_epoch: process.broker_epoch, wanted };
        self.send((id, number), fetch);
        Some(format!("broker {id} sends request {number}"))
    }

    /// Sends a new proposal to change the ISR, or retries a pending one.
    fn propose(&mut self, id: NodeId) -> Option<String> {
        let number = self.next_serial();
        let (process, replica) = self.nodes.get_mut(&id)?.serving()?;
        let brokers = self.control.images[process.image].brokers();
        let serves = |id, epoch| brokers.check_in_sync(id, epoch, false).is_ok();
        let new = replica.propose(self.control.now(), LAG_MAX, serves);
        let proposal = new.or_else(|| process.to_retry.pop())?;
        let IsrProposal { epoch, partition_epoch, in_sync, joining, .. } = proposal.clone();
        let change = IsrChange {
            topic_id: TOPIC_ID,
            partition: PARTITION,
            leader_epoch: epoch,
            partition_epoch,
            isr: in_sync,
            joining,
        };
        process.sent.insert(number, proposal);
        let broker_epoch = process.broker_epoch;
        let request = AlterPartition { broker: id, broker_epoch, partitions: vec![change] };
        self.send((id, number), Content::Proposal(request));
        Some(format!("broker {id} sends request {number}"))
    }

    /// Times out a broker's unanswered requests. They may still arrive.
    fn time_out(&mut self, id: NodeId) -> Option<String> {
        let process = self.node(id).process.as_mut()?;
        process.fetch = None;
        let unanswered = std::mem::take(&mut process.sent).into_values();
        process
            .to_retry
            .extend(unanswered.map(|one| IsrProposal { has_unanswered_attempt: true, ..one }));
        Some(format!("broker {id}"))
    }
}

/// The network.
impl World {
    fn send(&mut self, requester: (NodeId, u64), content: Content) {
        // ISR change proposals are rare and matter most, so delay many of them.
        let is_late = matches!(content, Content::Proposal(_)) && self.rng.random_ratio(1, 4);
        self.network.push(Message { requester, content, is_late });
    }

    fn any_message(&mut self, is_late: bool) -> Option<usize> {
        let candidates = self.network.iter().enumerate().filter(|(_, one)| one.is_late == is_late);
        let candidates: Vec<usize> = candidates.map(|(index, _)| index).collect();
        candidates.get(self.rng.random_range(0..candidates.len().max(1))).copied()
    }

    fn delay(&mut self) -> Option<String> {
        let index = self.any_message(false)?;
        self.network[index].is_late = true;
        Some(format!("request {}", self.network[index].requester.1))
    }

    fn lose_message(&mut self) -> Option<String> {
        let index = self.any_message(false)?;
        Some(format!("request {}", self.network.remove(index).requester.1))
    }

    fn deliver(&mut self, is_late: bool) -> Option<String> {
        let index = self.any_message(is_late)?;
        let Message { requester, content, .. } = self.network.remove(index);
        let what = match &content {
            Content::Records { records, .. } => format!("{} bytes", records.len()),
            content => format!("{content:?}"),
        };
        match content {
            Content::Fetch { leader, broker_epoch, wanted } => {
                let response = self.serve(leader, (requester.0, broker_epoch), wanted);
                self.send(requester, response.unwrap_or(Content::FetchFailed));
            }
            Content::Proposal(request) => {
                let decision = self.decide(request);
                self.send(requester, Content::Decision(decision));
            }
            Content::Decision(decision) => drop(self.handle_decision(requester, decision)),
            response => drop(self.handle_fetch_response(requester, response)),
        }
        Some(format!("request {} of broker {}: {what}", requester.1, requester.0))
    }

    fn serve(
        &mut self,
        leader: NodeId,
        follower: (NodeId, i64),
        wanted: PartitionRequest,
    ) -> Option<Content> {
        let now = self.control.now();
        let (id, broker_epoch) = follower;
        let (_, replica) = self.node(leader).serving()?;
        replica.update_follower(id, broker_epoch, &wanted, now).ok()?;
        let reader = Reader::Replica { id, broker_epoch };
        let fetch = Fetch { wanted, at_least_one: true, reader, followers_serve: false };
        let fetched = replica.fetch(&fetch).ok()?;
        let epoch = wanted.leader_epoch;
        if let Some((theirs, end)) = fetched.diverging {
            return Some(Content::Diverging {
                epoch,
                truncation: Truncation::Diverging(theirs, end),
            });
        }
        let records = fetched.plan.map(|plan| plan.load().expect("the disk works").concat());
        let Offsets { start, high_watermark, synced, .. } = fetched.offsets;
        let offsets = LeaderOffsets { start, high_watermark, synced };
        Some(Content::Records { epoch, records: records.unwrap_or_default(), offsets })
    }

    fn handle_fetch_response(
        &mut self,
        (id, number): (NodeId, u64),
        response: Content,
    ) -> Option<()> {
        let node = self.node(id);
        node.process.as_mut()?.fetch.take_if(|awaited| *awaited == number)?;
        match response {
            Content::Records { epoch, records, offsets } => {
                let replica = node.replica.as_mut()?;
                replica.append_copied(epoch, records.into(), offsets, TimestampMs(0)).ok()?;
            }
            Content::Diverging { epoch, truncation } => {
                node.forget_verified();
                node.replica.as_mut()?.truncate_to_leader(epoch, truncation, |_| Ok(())).ok()?;
            }
            _ => {}
        }
        Some(())
    }

    fn decide(&mut self, request: AlterPartition) -> Result<(), ErrorCode> {
        // The disk of the controller is full for a moment.
        if self.rng.random_ratio(1, 10) {
            return Err(ErrorCode::OperationNotAttempted);
        }
        let outcome = self.control.call(request).and_then(|mut outcomes| outcomes.remove(0));
        outcome.map(drop).map_err(|refusal| refusal.code)
    }

    fn handle_decision(
        &mut self,
        (id, number): (NodeId, u64),
        decision: Result<(), ErrorCode>,
    ) -> Option<()> {
        let (process, replica) = self.node(id).serving()?;
        let mut proposal = process.sent.remove(&number)?;
        if replica.proposal_rejected(&mut proposal, decision.err()?) == ProposalStatus::Retry {
            process.to_retry.push(proposal);
        }
        Some(())
    }
}

/// The faults, and the operator.
impl World {
    fn crash(&mut self, id: NodeId) -> Option<String> {
        self.node(id).process.as_ref()?;
        let seed = self.rng.random();
        self.node(id).crash(seed);
        Some(format!("broker {id}"))
    }

    /// Destroys a disk, but only if another replica is complete, and no reassignment that might
    /// delete that replica is in progress.
    fn lose_disk(&mut self, id: NodeId) -> Option<String> {
        let is_complete = |other: &NodeId| *other != id && !self.nodes[other].has_unreported_loss;
        let survives = self.control.electable_replicas().iter().any(is_complete);
        (survives && self.control.partition().reassignment.is_none()).then_some(())?;
        self.nodes.insert(id, Node::new(id));
        self.node(id).has_unreported_loss = true;
        Some(format!("broker {id}"))
    }

    /// Fences a broker, whether it is alive or not.
    fn fence(&mut self, id: NodeId) -> Option<String> {
        let epoch = self.control.image().brokers().get(id)?.epoch;
        self.control.call(BrokerGone { id, epoch }).ok()?;
        Some(format!("broker {id}"))
    }

    fn unregister(&mut self, id: NodeId) -> Option<String> {
        self.control.call(UnregisterBroker { id }).ok()?;
        Some(format!("broker {id}"))
    }

    fn elect(&mut self) -> Option<String> {
        self.control.call(ElectLeaders { partitions: None });
        Some(format!("{:?}", self.control.partition().leader))
    }

    /// Reassigns the partition, or cancels the reassignment. Does nothing while a disk loss is
    /// unreported: no cluster could survive a reassignment to that disk.
    fn reassign(&mut self) -> Option<String> {
        self.nodes.values().all(|node| !node.has_unreported_loss).then_some(())?;
        let mut target: Vec<NodeId> = self.nodes.keys().copied().collect();
        target.shuffle(&mut self.rng);
        target.truncate(self.rng.random_range(1..=target.len()));
        let replicas = self.rng.random_ratio(4, 5).then_some(target);
        let what = format!("to {replicas:?}");
        let partitions = vec![Reassign { topic: TOPIC.into(), partition: PARTITION, replicas }];
        self.control.call(AlterReassignments { partitions, may_change_factor: true });
        Some(what)
    }
}
