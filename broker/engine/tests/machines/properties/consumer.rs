//! Consumer protocol groups have the state machine properties. Also, no partition has two readers,
//! and in a stable group each partition has one.
//!
//! The clients remember their assignments. They revoke partitions late, lose replies, fall silent,
//! leave and come back. Meanwhile topics are created, extended and deleted, some brokers see these
//! changes late, and the coordinator is lost and rebuilt.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use proptest::prelude::*;
use protocol::ErrorCode;
use protocol::consumer as embedded;
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicName, TopicPartition};
use sapwood_engine::group::consumer::{
    ConsumerGroup, ConsumerGroupState, PartitionSet, PatternMatch, TopicIdPartition,
};
use sapwood_engine::group::*;
use sapwood_engine::machine::Ticket;
use sapwood_engine::metadata::{Image, Topic};

use super::{Step, Subject, TestHost, Violation, check_all_properties, replayed};
use crate::topics;

/// The coordinator, with limits low enough for a short run to reach them.
struct Groups;

impl Subject for Groups {
    type Machine = Coordinator;
    type HardState = Stored;

    fn fresh(&self) -> Coordinator {
        Coordinator::new(GroupConfig { consumer_size_max: 4, ..GroupConfig::default() })
    }

    fn hard(&self, machine: &Coordinator) -> Stored {
        machine.stored().clone()
    }

    fn tick(&self) -> Option<Input> {
        Some(Input::Tick)
    }

    fn check(&self, machine: &Coordinator) -> Result<(), String> {
        machine.check()
    }
}

const CLIENTS: u8 = 5;
/// This client joins with the classic protocol, but only if the group has members. If the others
/// leave, the group becomes classic.
const CLASSIC: u8 = 3;
/// The last topic is deleted at some point.
const TOPICS: [&str; 3] = ["logs", "more", "gone"];
/// A pattern that matches all topics, which some members subscribe to.
const PATTERN: &str = ".*";
const GROUP: &str = "g";

/// A client's next action, encoded in small numbers.
#[derive(Clone, Copy, Debug)]
struct Action {
    wait: u8,
    kind: u8,
    client: u8,
    variant: u8,
}

fn actions() -> impl Strategy<Value = Vec<Action>> {
    let one = (0u8..12, 0u8..24, 0..CLIENTS, any::<u8>());
    let one = one.prop_map(|(wait, kind, client, variant)| Action { wait, kind, client, variant });
    proptest::collection::vec(one, 1..90)
}

/// A client's state.
#[derive(Clone, Debug, Default)]
struct Client {
    epoch: i32,
    /// The current assignment.
    assigned: PartitionSet,
    /// The partitions that it reads, including revoked ones that it has not released yet.
    reads: PartitionSet,
    /// The owned partitions in its last heartbeat, received or not. The next heartbeat lists them
    /// again only if they have changed.
    reported: Option<PartitionSet>,
    /// The number of starts. Each start gets a new member id.
    starts: u8,
    /// True if a member that uses the classic protocol was told to rejoin.
    must_rejoin: bool,
}

impl Client {
    fn id(&self, client: u8) -> MemberId {
        format!("{client}-{}", self.starts).into()
    }
}

struct Run {
    host: TestHost<'static, Groups>,
    clients: BTreeMap<u8, Client>,
    image: Arc<Image>,
    /// An earlier metadata image, which some brokers still have.
    older: Arc<Image>,
    steps: Vec<Step<Input>>,
    outputs_seen: usize,
}

impl Run {
    fn begin() -> Self {
        let clients = (0..CLIENTS).map(|client| (client, Client::default()));
        let image = image(&[3, 0, 2]);
        Self {
            host: TestHost::new(&Groups),
            clients: clients.collect(),
            older: Arc::clone(&image),
            image,
            steps: Vec::new(),
            outputs_seen: 0,
        }
    }

    fn play(&mut self, plan: &[Action]) -> Result<(), Violation> {
        plan.iter().try_for_each(|action| self.perform(*action))
    }

    fn perform(&mut self, Action { wait, kind, client, variant }: Action) -> Result<(), Violation> {
        let wait = Duration::from_millis(u64::from(wait).pow(4) * 2);
        match kind {
            0..=17 if client == CLASSIC => self.send_classic(client, variant, wait),
            0..=17 => self.send_consumer(client, variant, wait),
            18 => self.leave(client, variant, wait),
            19 => self.change_topics(variant),
            21 => self.commit(client, wait),
            20 => self.host.restart(),
            _ => self.host.wait(wait),
        }
    }

    fn change_topics(&mut self, variant: u8) -> Result<(), Violation> {
        let before = TOPICS.map(|name| {
            let count = self.image.topic(name).map_or(0, |topic| topic.partitions.len());
            i32::try_from(count).expect("a small count")
        });
        let is_deleted = variant > 170;
        let counts = [
            before[0].max(3 + i32::from(variant % 4)),
            before[1].max(i32::from(variant / 4 % 4)),
            if is_deleted { 0 } else { before[2] },
        ];
        self.older = std::mem::replace(&mut self.image, image(&counts));
        if !is_deleted || before[2] == 0 {
            return Ok(());
        }
        // An image that still had the deleted topic could assign its partitions to two members,
        // though neither could read them.
        self.older = Arc::clone(&self.image);
        let input = Input::TopicsDeleted(vec![topic(TOPICS[2])]);
        let step = Step { wait: Duration::ZERO, input };
        self.host.step(&step)?;
        self.steps.push(step);
        Ok(())
    }

    /// Commits offsets for the partitions that the member reads. This succeeds if its epoch is
    /// current.
    fn commit(&mut self, client: u8, wait: Duration) -> Result<(), Violation> {
        let known = self.clients[&client].clone();
        let position = |partition| CommitPartition {
            partition,
            offset: Offset(1),
            leader_epoch: LeaderEpoch::NONE,
            metadata: "".into(),
        };
        let topics = known.reads.iter().map(|(id, partition)| CommitTopic {
            name: topic(&topics::name(*id)),
            id: *id,
            partitions: vec![position(*partition)],
        });
        let request = OffsetCommit {
            group: GROUP.into(),
            generation: Generation(known.epoch),
            member_id: known.id(client),
            instance_id: None,
            retention: None,
            knows_group_id_not_found: true,
            topics: topics.collect(),
        };
        let Reply::OffsetCommit(reply) = self.exchange(request.into(), wait)? else {
            return Err("a commit got another kind of reply".into());
        };
        let mut outcomes = reply.topics.iter().flat_map(|topic| &topic.partitions);
        let is_refused = outcomes.any(|(_, error)| !error.is_none());
        let current = self.group().and_then(|group| group.current.get(&known.id(client)));
        if current.is_some_and(|current| current.epoch == known.epoch) && is_refused {
            Err(format!("{client} cannot commit its partitions: {reply:?}"))
        } else {
            Ok(())
        }
    }

    /// The topics that match the pattern in this image.
    fn matches(image: &Image) -> PatternMatch {
        (PATTERN.into(), image.topics().iter().map(|topic| topic.name.clone()).collect())
    }

    /// Sends the heartbeat of a client that has adopted its assignment, or is slow to release
    /// revoked partitions.
    fn send_consumer(&mut self, client: u8, variant: u8, wait: Duration) -> Result<(), Violation> {
        let known = self.clients.get_mut(&client).expect("the client exists");
        let is_slow = variant.is_multiple_of(5);
        known.reads = if is_slow {
            known.reads.union(&known.assigned).copied().collect()
        } else {
            known.assigned.clone()
        };
        let joins = known.epoch == 0;
        let is_full_request = joins || variant.is_multiple_of(3);
        let reads = (is_full_request || known.reported.as_ref() != Some(&known.reads))
            .then(|| known.reads.clone());
        known.reported = Some(known.reads.clone());
        let known = known.clone();
        let pattern = is_full_request.then(|| (variant % 4 == 2).then(|| PATTERN.into()));
        let has_pattern = matches!(pattern, Some(Some(_)));
        let topics = || {
            if has_pattern {
                BTreeSet::new()
            } else {
                TOPICS[usize::from(variant > 200)..].iter().map(|name| topic(name)).collect()
            }
        };
        // Classic members report partitions by topic name. To convert a classic group, the
        // coordinator needs an image with these topics.
        let is_late = variant % 13 == 5 && self.group().is_some();
        let image = if is_late { &self.older } else { &self.image };
        let request = ConsumerHeartbeat {
            group: GROUP.into(),
            member_id: known.id(client),
            epoch: known.epoch,
            // Java's client sends the instance id in each heartbeat; franz-go sends it only when it
            // resends all unchanged fields.
            instance_id: (client == 0 && is_full_request).then(|| "static".into()),
            rack: None,
            client_id: "c".into(),
            client_host: "/h".into(),
            rebalance_timeout: is_full_request.then_some(Duration::from_secs(20)),
            topics: is_full_request.then(topics),
            pattern,
            matched: has_pattern.then(|| Self::matches(image)),
            assignor: ["uniform", "range"].get(usize::from(variant % 7)).map(|name| (*name).into()),
            owned: reads,
            session_timeout: Duration::from_secs(30),
            assignment_interval: Duration::from_secs(1),
            image: Arc::clone(image),
            classic: None,
        };
        let mut reply = self.call(request.clone(), wait)?;
        if let Ok(response) = &reply
            && response.stale_pattern.is_some()
        {
            let matches = Some(Self::matches(&request.image));
            let again = ConsumerHeartbeat { epoch: response.epoch, matched: matches, ..request };
            let assigned = response.assigned.clone();
            reply = self.call(again, Duration::ZERO)?;
            reply = reply.map(|reply| ConsumerHeartbeatReply {
                assigned: reply.assigned.or(assigned),
                ..reply
            });
        }
        if variant.is_multiple_of(11) {
            return Ok(());
        }
        let known = self.clients.get_mut(&client).expect("the client exists");
        match reply {
            Ok(reply) => {
                known.epoch = reply.epoch;
                known.assigned = reply.assigned.unwrap_or(known.assigned.clone());
            }
            // The client drops its partitions and rejoins.
            Err(_) => *known = Client { starts: known.starts, ..Client::default() },
        }
        Ok(())
    }

    /// Joins and syncs with the classic protocol, or sends a heartbeat. The assignor is eager or
    /// cooperative, depending on `variant`.
    fn send_classic(&mut self, client: u8, variant: u8, wait: Duration) -> Result<(), Violation> {
        self.host.wait(wait)?;
        let is_alone = self.group().is_none_or(|group| group.members.is_empty());
        let known = self.clients.get_mut(&client).expect("the client exists");
        if is_alone && known.epoch == 0 {
            return Ok(());
        }
        if known.epoch > 0 && !known.must_rejoin {
            let group = GROUP.into();
            let member_id = known.id(client);
            let generation = Generation(known.epoch);
            let heartbeat = Heartbeat { group, generation, member_id, instance_id: None };
            let Reply::Heartbeat(error) = self.exchange(heartbeat.into(), Duration::ZERO)? else {
                return Err("a heartbeat got another kind of reply".into());
            };
            return self.handle_error(client, error);
        }
        if variant.is_multiple_of(2) {
            known.reads = PartitionSet::new();
        }
        let join = self.classic_join(client);
        match self.try_exchange(join.into(), Duration::ZERO)? {
            Some(Reply::JoinGroup(joined)) if joined.error.is_none() => {
                self.sync_classic(client, joined)
            }
            Some(Reply::JoinGroup(refused)) => self.handle_error(client, refused.error),
            // The group has become classic and waits for the client's previous member id to rejoin.
            // The client gives up instead of waiting.
            _ => self.handle_error(client, ErrorCode::UnknownMemberId),
        }
    }

    fn classic_join(&self, client: u8) -> JoinGroup {
        let known = &self.clients[&client];
        let partition = |(id, partition): &TopicIdPartition| {
            let topic = self.image.topics().by_id(*id)?.name.clone();
            Some(TopicPartition { topic, partition: *partition })
        };
        let subscription = embedded::Subscription {
            topics: TOPICS.map(topic).into(),
            owned: known.reads.iter().filter_map(partition).collect(),
            ..embedded::Subscription::default()
        };
        JoinGroup {
            group: GROUP.into(),
            member_id: if known.epoch > 0 { known.id(client) } else { MemberId::default() },
            instance_id: None,
            client_id: client.to_string().into(),
            client_host: "/h".into(),
            client_port: 50_000,
            unique: known.starts.to_string().into(),
            session_timeout: Duration::from_secs(30),
            rebalance_timeout: Duration::from_secs(20),
            protocol_type: "consumer".into(),
            protocols: vec![Protocol { name: "range".into(), metadata: subscription.encode() }],
            reason: None,
            requires_known_member_id: false,
            supports_skipping_assignment: false,
            image: Arc::clone(&self.image),
        }
    }

    /// Asks for the assignment of a member that has joined. If the member is the leader, it assigns
    /// all partitions to itself.
    fn sync_classic(&mut self, client: u8, joined: JoinGroupReply) -> Result<(), Violation> {
        let partitions = |topic: &Arc<Topic>| {
            let partitions = (0..).map(PartitionIndex).take(topic.partitions.len());
            let topic = topic.name.clone();
            partitions.map(move |partition| TopicPartition { topic: topic.clone(), partition })
        };
        let everything = self.image.topics().iter().flat_map(partitions).collect();
        let everything = embedded::Assignment { partitions: everything, user_data: None };
        let leads = joined.leader == joined.member_id;
        let assignment = (joined.member_id.clone(), everything.encode());
        let sync = SyncGroup {
            group: GROUP.into(),
            generation: joined.generation,
            member_id: joined.member_id,
            instance_id: None,
            protocol_type: None,
            protocol: None,
            assignments: leads.then_some(assignment).into_iter().collect(),
            image: Arc::clone(&self.image),
        };
        self.clients.get_mut(&client).expect("the client exists").epoch = joined.generation.0;
        let Reply::SyncGroup(reply) = self.exchange(sync.into(), Duration::ZERO)? else {
            return Err("a sync got another kind of reply".into());
        };
        if !reply.error.is_none() {
            return self.handle_error(client, reply.error);
        }
        let assignment =
            embedded::Assignment::decode(&reply.assignment).expect("a consumer assignment");
        let resolve = |one: &TopicPartition| {
            (self.image.topic(&one.topic).expect("the assigned topic exists").id, one.partition)
        };
        let assignment: PartitionSet = assignment.partitions.iter().map(resolve).collect();
        let known = self.clients.get_mut(&client).expect("the client exists");
        // A cooperative member that has revoked partitions must rejoin.
        known.must_rejoin = !known.reads.is_subset(&assignment);
        (known.reads, known.assigned) = (assignment.clone(), assignment);
        self.check()
    }

    fn handle_error(&mut self, client: u8, error: ErrorCode) -> Result<(), Violation> {
        let known = self.clients.get_mut(&client).expect("the client exists");
        match error {
            ErrorCode::None => {}
            ErrorCode::RebalanceInProgress => known.must_rejoin = true,
            _ => *known = Client { starts: known.starts.wrapping_add(1), ..Client::default() },
        }
        self.check()
    }

    fn leave(&mut self, client: u8, variant: u8, wait: Duration) -> Result<(), Violation> {
        let known = self.clients.get_mut(&client).expect("the client exists");
        let id = known.id(client);
        let starts = known.starts.wrapping_add(1);
        // Some clients stop without leaving the group.
        let sends_leave = known.epoch > 0 && !variant.is_multiple_of(3);
        *known = Client { starts, ..Client::default() };
        if !sends_leave {
            return Ok(());
        }
        let request = ConsumerHeartbeat {
            group: GROUP.into(),
            member_id: id,
            epoch: if client == 0 { -2 } else { -1 },
            instance_id: (client == 0).then(|| "static".into()),
            rack: None,
            client_id: "c".into(),
            client_host: "/h".into(),
            rebalance_timeout: None,
            topics: None,
            pattern: None,
            matched: None,
            assignor: None,
            owned: None,
            session_timeout: Duration::from_secs(30),
            assignment_interval: Duration::from_secs(1),
            image: Arc::clone(&self.image),
            classic: None,
        };
        self.call(request, wait).map(drop)
    }

    fn call(
        &mut self,
        request: ConsumerHeartbeat,
        wait: Duration,
    ) -> Result<Result<ConsumerHeartbeatReply, ApiError>, Violation> {
        let Reply::ConsumerHeartbeat(reply) = self.exchange(request.into(), wait)? else {
            return Err("a heartbeat got another kind of reply".into());
        };
        self.check().map(|()| reply)
    }

    fn exchange(&mut self, request: Request, wait: Duration) -> Result<Reply, Violation> {
        let answer = self.try_exchange(request, wait)?;
        answer.ok_or_else(|| "a request was not answered".into())
    }

    fn try_exchange(
        &mut self,
        request: Request,
        wait: Duration,
    ) -> Result<Option<Reply>, Violation> {
        let ticket = Ticket(self.steps.len() as u64 + 1);
        let step = Step { wait, input: Input::Request(ticket, request) };
        self.host.step(&step)?;
        self.steps.push(step);
        let outputs = self.host.outputs.split_off(self.outputs_seen);
        let answer = outputs.iter().find(|(_, output)| output.ticket == ticket);
        let answer = answer.map(|(_, output)| output.reply.clone());
        self.host.outputs.extend(outputs);
        self.outputs_seen = self.host.outputs.len();
        Ok(answer)
    }

    fn group(&self) -> Option<&ConsumerGroup> {
        self.host.machine.stored().group(&GROUP.into())?.consumer.as_deref()
    }

    /// Checks that no partition is read by two members.
    fn check(&self) -> Result<(), Violation> {
        let mut taken = BTreeMap::new();
        for (client, known) in &self.clients {
            let is_in =
                self.group().is_some_and(|group| group.members.contains_key(&known.id(*client)));
            for partition in known.reads.iter().filter(|_| is_in && known.epoch > 0) {
                if let Some(other) = taken.insert(*partition, client) {
                    return Err(format!("{partition:?} is read by {other} and {client}"));
                }
            }
        }
        Ok(())
    }
}

fn topic(name: &str) -> TopicName {
    TopicName::new(name).expect("a topic name")
}

/// An image of a cluster whose topics have these partition counts.
fn image(counts: &[i32]) -> Arc<Image> {
    let counts: Vec<_> = TOPICS.into_iter().zip(counts.iter().copied()).collect();
    topics::image(&counts)
}

/// Previously, a heartbeat without the instance id erased that id, and another member got
/// partitions that this one was still reading.
#[test]
fn a_static_member_keeps_its_instance_id_when_a_heartbeat_omits_it() {
    let mut run = Run::begin();
    for is_full_request in [true, false, true] {
        let variant = if is_full_request { 3 } else { 1 };
        run.send_consumer(0, variant, Duration::from_secs(1)).expect("the heartbeat is answered");
        let group = run.group().expect("the group has a member");
        let names: Vec<_> =
            group.members.values().map(|member| member.instance_id.clone()).collect();
        assert_eq!(names, [Some("static".into())]);
    }
}

/// Checks that the generated plans cover every error.
#[test]
fn the_generated_plans_cover_every_error() {
    use proptest::strategy::ValueTree;
    use proptest::test_runner::TestRunner;
    let mut runner = TestRunner::deterministic();
    let mut seen = BTreeSet::new();
    for _ in 0..200 {
        let mut run = Run::begin();
        let plan = actions().new_tree(&mut runner).expect("a plan").current();
        run.play(&plan).expect("the properties hold");
        for (_, output) in &run.host.outputs {
            match &output.reply {
                Reply::ConsumerHeartbeat(Err(refused)) => drop(seen.insert(refused.code.name())),
                Reply::ConsumerHeartbeat(Ok(reply)) if reply.stale_pattern.is_some() => {
                    seen.insert("stale pattern");
                }
                Reply::OffsetCommit(reply) => {
                    let outcomes = reply.topics.iter().flat_map(|topic| &topic.partitions);
                    seen.extend(outcomes.map(|(_, error)| error.name()));
                }
                _ => {}
            }
        }
    }
    let wanted = [
        "NONE",
        "FENCED_MEMBER_EPOCH",
        "UNKNOWN_MEMBER_ID",
        "UNRELEASED_INSTANCE_ID",
        "GROUP_MAX_SIZE_REACHED",
        "stale pattern",
    ];
    let missing: Vec<_> = wanted.iter().filter(|name| !seen.contains(*name)).collect();
    assert!(missing.is_empty(), "not covered: {missing:?}");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, ..ProptestConfig::default() })]

    #[test]
    fn no_partition_is_read_by_two_members(plan in actions()) {
        Run::begin().play(&plan).map_err(TestCaseError::fail)?;
    }

    #[test]
    fn each_partition_has_one_reader_once_the_group_is_stable(plan in actions()) {
        let mut run = Run::begin();
        run.play(&plan).map_err(TestCaseError::fail)?;
        // Members that have died are evicted meanwhile.
        for round in 0..25 {
            for client in 0..4 {
                let send = if client == CLASSIC { Run::send_classic } else { Run::send_consumer };
                // Some replies are still lost in the first rounds, and the group must settle
                // without the help of any other event.
                let variant = if round < 10 && (round + client) % 3 == 0 { 11 } else { 1 };
                send(&mut run, client, variant, Duration::from_secs(1)).map_err(TestCaseError::fail)?;
            }
        }
        let group = run.group().expect("the group has members");
        prop_assert_eq!(group.state(), ConsumerGroupState::Stable);
        // Leave out the last client: it has died, and still lists the partitions of its last
        // assignment.
        let alive = run.clients.range(..4).map(|(_, client)| client);
        let read: PartitionSet = alive.flat_map(|client| client.reads.iter().copied()).collect();
        prop_assert_eq!(read.len(), run.image.topics().partition_count());
    }

    #[test]
    fn the_coordinator_has_the_four_properties(plan in actions()) {
        let mut run = Run::begin();
        run.play(&plan).map_err(TestCaseError::fail)?;
        check_all_properties(&Groups, &run.steps).map_err(TestCaseError::fail)?;
    }

    #[test]
    fn a_compacted_log_restores_the_same_state(plan in actions()) {
        let mut run = Run::begin();
        run.play(&plan).map_err(TestCaseError::fail)?;
        let log = &run.host.log;
        let last: BTreeMap<_, _> = log.iter().enumerate().map(|(at, record)| (record.encode().key, at)).collect();
        let kept: BTreeSet<_> = last.into_values().collect();
        let compacted: Vec<_> = kept.into_iter().map(|at| log[at].clone()).collect();
        let rebuilt = replayed(&Groups, &compacted);
        prop_assert_eq!(rebuilt.stored(), run.host.machine.stored());
    }
}
