//! The group coordinator has the state machine properties. In addition, every request is either
//! answered once or still waiting (parked), and a compacted log rebuilds the same state as the full
//! log.
//!
//! Random requests would rarely get past validation. So the generator draws a *plan* of small
//! numbers, and clients that remember their member ids and generations turn it into requests. Those
//! requests are the input of the test run.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use proptest::prelude::*;
use protocol::ErrorCode;
use protocol::control::{EndTransactionMarker, Outcome};
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, ProducerId, TopicId, TopicName};
use sapwood_engine::group::*;
use sapwood_engine::machine::{BatchKind, Producer, Release, Ticket};

use super::{Step, Subject, TestHost, Violation, check_all_properties, replayed, run_steps};

/// The coordinator, with limits low enough for a short run to reach them.
struct Groups(GroupConfig);

impl Default for Groups {
    fn default() -> Self {
        Self(GroupConfig {
            size_max: 2,
            pending_members_max: 2,
            offset_metadata_max: 4,
            offsets_retention: Duration::from_secs(120),
            offsets_retention_check_interval: Duration::from_secs(30),
            record_bytes_max: 700,
            new_member_join_timeout: Duration::from_secs(50),
            ..GroupConfig::default()
        })
    }
}

impl Subject for Groups {
    type Machine = Coordinator;
    type HardState = Stored;

    fn fresh(&self) -> Coordinator {
        Coordinator::new(self.0.clone())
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

/// A client's next action, encoded in small numbers.
#[derive(Clone, Copy, Debug)]
struct Action {
    wait: u8,
    kind: u8,
    client: u8,
    variant: u8,
}

fn actions() -> impl Strategy<Value = Vec<Action>> {
    let one = (0u8..10, 0u8..24, 0u8..6, any::<u8>());
    let one = one.prop_map(|(wait, kind, client, variant)| Action { wait, kind, client, variant });
    proptest::collection::vec(one, 1..70)
}

/// A client's state.
#[derive(Clone, Default)]
struct Client {
    id: MemberId,
    generation: Generation,
    /// The members that it must assign partitions to; empty for a follower.
    assignees: Vec<MemberId>,
}

/// The clients of a run. The last two are static members with the same instance id.
struct Clients {
    tickets: u64,
    states: BTreeMap<u8, Client>,
    /// The transactional producers, each shared by half of the clients.
    producers: [Producer; 2],
}

impl Default for Clients {
    fn default() -> Self {
        let producers = [7, 8].map(|id| Producer::first(ProducerId(id)));
        Self { tickets: 0, states: BTreeMap::new(), producers }
    }
}

const TOPICS: [&str; 2] = ["logs", "old"];

impl Clients {
    fn group(client: u8) -> GroupId {
        GroupId::from(if client.is_multiple_of(3) { "other" } else { "g" })
    }

    fn instance(client: u8) -> Option<InstanceId> {
        (client >= 4).then(|| InstanceId::from("i"))
    }

    fn step(&mut self, action: Action) -> Step<Input> {
        self.tickets += 1;
        let wait = Duration::from_millis(u64::from(action.wait).pow(3) * 10);
        Step { wait, input: self.input(action, Ticket(self.tickets)) }
    }

    fn input(&mut self, action: Action, ticket: Ticket) -> Input {
        let Action { kind, client, variant, .. } = action;
        let group = Self::group(client);
        let request: Request = match kind {
            0..=4 => self.join(client, variant).into(),
            5..=8 => self.sync(client, variant).into(),
            9..=11 => self.heartbeat(client).into(),
            12 | 13 => self.commit(client, variant).into(),
            14 => self.leave(client, variant).into(),
            15 => {
                let require_stable = variant.is_multiple_of(2);
                OffsetFetch { group, member: None, topics: None, require_stable }.into()
            }
            16 if variant < 40 => DeleteGroup { group }.into(),
            16 => DescribeGroup { group }.into(),
            17 => OffsetDelete { group, topics: topics(variant) }.into(),
            18 if variant < 40 => {
                let topics = topics(variant).into_iter().map(|topic| topic.name);
                return Input::TopicsDeleted(topics.collect());
            }
            18 => ListGroups::default().into(),
            19..=21 => {
                let producer = self.producers[usize::from(client % 2)];
                let commit = self.commit(client, variant);
                StageOffsets { producer, verified_at: None, commit }.into()
            }
            22 => self.end(client, variant).into(),
            _ => return Input::Tick,
        };
        Input::Request(ticket, request)
    }

    fn known(&self, client: u8) -> Client {
        self.states.get(&client).cloned().unwrap_or_default()
    }

    fn join(&self, client: u8, variant: u8) -> JoinGroup {
        let omits_member_id = variant.is_multiple_of(5);
        let names = match variant % 3 {
            0 => &["range"][..],
            1 => &["range", "sticky"],
            _ => &["sticky", "range"],
        };
        let topic = TOPICS[usize::from(variant / 64 % 2)];
        let subscription = [&[0, 1, 0, 0, 0, 1, 0, topic.len() as u8], topic.as_bytes()].concat();
        let protocol =
            |name: &&str| Protocol { name: (*name).into(), metadata: subscription.clone().into() };
        JoinGroup {
            group: Self::group(client),
            member_id: if omits_member_id { MemberId::default() } else { self.known(client).id },
            instance_id: Self::instance(client),
            client_id: format!("c{client}").into(),
            client_host: "/127.0.0.1".into(),
            client_port: 50_000,
            unique: self.tickets.to_string().into(),
            session_timeout: Duration::from_secs(6 + u64::from(variant % 7) * 6),
            rebalance_timeout: Duration::from_secs(u64::from(variant % 11) * 8),
            protocol_type: if variant > 245 { "connect" } else { "consumer" }.into(),
            protocols: names.iter().map(protocol).collect(),
            reason: None,
            requires_known_member_id: variant.is_multiple_of(2),
            supports_skipping_assignment: variant.is_multiple_of(4),
            image: Default::default(),
        }
    }

    fn sync(&self, client: u8, variant: u8) -> SyncGroup {
        let Client { id, generation, assignees } = self.known(client);
        let size = if variant > 230 { 700 } else { usize::from(variant % 4) };
        SyncGroup {
            group: Self::group(client),
            generation,
            member_id: id,
            instance_id: Self::instance(client),
            protocol_type: None,
            protocol: None,
            assignments: assignees
                .into_iter()
                .map(|member| (member, Bytes::from(vec![b'x'; size])))
                .collect(),
            image: Default::default(),
        }
    }

    fn heartbeat(&self, client: u8) -> Heartbeat {
        let Client { id, generation, .. } = self.known(client);
        Heartbeat {
            group: Self::group(client),
            generation,
            member_id: id,
            instance_id: Self::instance(client),
        }
    }

    fn commit(&self, client: u8, variant: u8) -> OffsetCommit {
        let Client { id, generation, .. } = self.known(client);
        let is_anonymous = variant < 30;
        let partition = CommitPartition {
            partition: PartitionIndex(i32::from(variant % 3)),
            offset: Offset(i64::from(variant)),
            leader_epoch: LeaderEpoch(1),
            metadata: "m".repeat(usize::from(variant % 6)).into(),
        };
        let topic = |topic: FetchTopic| CommitTopic {
            name: topic.name,
            id: TopicId::ZERO,
            partitions: vec![partition.clone()],
        };
        OffsetCommit {
            group: Self::group(client),
            generation: if is_anonymous { Generation::NONE } else { generation },
            member_id: if is_anonymous { MemberId::default() } else { id },
            instance_id: Self::instance(client).filter(|_| !is_anonymous),
            retention: variant.is_multiple_of(9).then_some(Duration::from_secs(40)),
            knows_group_id_not_found: variant.is_multiple_of(2),
            topics: topics(variant).into_iter().map(topic).collect(),
        }
    }

    /// Ends a transaction, with either transaction version. In version 2 the producer continues
    /// with the next epoch.
    fn end(&mut self, client: u8, variant: u8) -> EndStaged {
        let producer = &mut self.producers[usize::from(client % 2)];
        let bumps_epoch = variant.is_multiple_of(2);
        if bumps_epoch {
            *producer = producer.next().expect("a small number");
        }
        let outcome = if variant < 100 { Outcome::Abort } else { Outcome::Commit };
        let marker = EndTransactionMarker { outcome, coordinator_epoch: 0 };
        EndStaged { producer: *producer, marker, bumps_epoch }
    }

    fn leave(&self, client: u8, variant: u8) -> LeaveGroup {
        let by_name = variant.is_multiple_of(2);
        let member = LeavingMember {
            member_id: if by_name { MemberId::default() } else { self.known(client).id },
            instance_id: Self::instance(client),
            reason: None,
        };
        LeaveGroup { group: Self::group(client), members: vec![member] }
    }

    fn on_reply(&mut self, client: u8, reply: &Reply) {
        let Reply::JoinGroup(reply) = reply else { return };
        if !reply.member_id.is_empty() {
            let assignees = reply.members.iter().map(|member| member.member_id.clone()).collect();
            let id = reply.member_id.clone();
            let generation = reply.generation;
            self.states.insert(client, Client { id, generation, assignees });
        }
    }
}

fn topics(variant: u8) -> Vec<FetchTopic> {
    let one = |name: &&str| FetchTopic {
        name: TopicName::new(name).expect("a topic name"),
        id: TopicId::ZERO,
        partitions: (0..3).map(PartitionIndex).collect(),
    };
    TOPICS.iter().take(1 + usize::from(variant % 2)).map(one).collect()
}

/// Plays the plan, and returns the requests that the clients sent.
fn run(subject: &Groups, plan: &[Action]) -> Result<Vec<Step<Input>>, Violation> {
    let mut host = TestHost::new(subject);
    let mut clients = Clients::default();
    let mut senders = BTreeMap::new();
    let mut steps = Vec::new();
    let mut outputs_seen = 0;
    for action in plan {
        let step = clients.step(*action);
        senders.extend(step.input.ticket().map(|ticket| (ticket, action.client)));
        host.step(&step)?;
        steps.push(step);
        for (_, output) in &host.outputs[outputs_seen..] {
            if let Some(&client) = senders.get(&output.ticket) {
                clients.on_reply(client, &output.reply);
            }
        }
        outputs_seen = host.outputs.len();
    }
    Ok(steps)
}

/// Compacts a log: keeps the last committed record of each key, and everything from the first
/// undecided record on.
fn compacted(log: &[Record]) -> Vec<Record> {
    let end = |at: usize, producer: Producer| {
        log[at..].iter().find_map(|later| match later.batch_kind() {
            BatchKind::Marker(by, marker) if by.id == producer.id => Some(marker.outcome),
            _ => None,
        })
    };
    let transaction_outcome = |at: usize| match log[at].batch_kind() {
        BatchKind::Transaction(producer) => end(at, producer),
        BatchKind::Plain | BatchKind::Marker(..) => Some(Outcome::Commit),
    };
    let first_unstable =
        (0..log.len()).find(|at| transaction_outcome(*at).is_none()).unwrap_or(log.len());
    let is_marker = |at: usize| matches!(log[at].batch_kind(), BatchKind::Marker(..));
    let keyed = (0..first_unstable)
        .filter(|at| !is_marker(*at) && transaction_outcome(*at) == Some(Outcome::Commit));
    let last: BTreeMap<_, _> = keyed.map(|at| (log[at].encode().key, at)).collect();
    let last: BTreeSet<_> = last.into_values().collect();
    let is_kept = |at: &usize| *at >= first_unstable || is_marker(*at) || last.contains(at);
    (0..log.len()).filter(is_kept).map(|at| log[at].clone()).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, ..ProptestConfig::default() })]

    #[test]
    fn the_coordinator_has_the_four_properties(plan in actions()) {
        let subject = Groups::default();
        let steps = run(&subject, &plan).map_err(TestCaseError::fail)?;
        check_all_properties(&subject, &steps).map_err(TestCaseError::fail)?;
    }

    #[test]
    fn every_request_is_answered_once_or_parked(plan in actions()) {
        let subject = Groups::default();
        let steps = run(&subject, &plan).map_err(TestCaseError::fail)?;
        let host = run_steps(&subject, &steps).map_err(TestCaseError::fail)?;
        let mut open: BTreeSet<_> = steps.iter().filter_map(|step| step.input.ticket()).collect();
        for (_, output) in &host.outputs {
            prop_assert!(open.remove(&output.ticket), "{:?} was answered twice", output.ticket);
        }
        let parked: BTreeSet<_> = host.machine.parked().collect();
        prop_assert_eq!(&open, &parked);
        let abandoned: BTreeSet<_> = host.machine.abandon(ErrorCode::NotCoordinator).iter().map(|output| output.ticket).collect();
        prop_assert_eq!(open, abandoned);
    }

    /// Every parked request eventually gets a response (KAFKA-7610, 9752, 12890).
    #[test]
    fn every_parked_request_is_answered_eventually(plan in actions()) {
        let subject = Groups::default();
        let steps = run(&subject, &plan).map_err(TestCaseError::fail)?;
        let mut host = run_steps(&subject, &steps).map_err(TestCaseError::fail)?;
        host.wait(Duration::from_secs(600)).map_err(TestCaseError::fail)?;
        prop_assert_eq!(host.machine.parked().count(), 0);
        let has_members = host.machine.stored().groups().any(|(_, group)| group.has_members());
        prop_assert!(!has_members, "a silent member was not evicted");
    }

    #[test]
    fn a_compacted_log_restores_the_same_state(plan in actions()) {
        let subject = Groups::default();
        let steps = run(&subject, &plan).map_err(TestCaseError::fail)?;
        let host = run_steps(&subject, &steps).map_err(TestCaseError::fail)?;
        let rebuilt = replayed(&subject, &compacted(&host.log));
        let groups = |machine: &Coordinator| {
            let groups = machine.stored().groups();
            groups.map(|(id, group)| (id.clone(), group.clone())).collect::<Vec<_>>()
        };
        prop_assert_eq!(groups(&rebuilt), groups(&host.machine));
    }

    #[test]
    fn every_record_survives_encoding_and_decoding(plan in actions()) {
        let subject = Groups::default();
        let steps = run(&subject, &plan).map_err(TestCaseError::fail)?;
        for record in run_steps(&subject, &steps).map_err(TestCaseError::fail)?.log {
            // A record's batch, not the record itself, says whether it is transactional or a
            // marker.
            if record.batch_kind() != BatchKind::Plain {
                continue;
            }
            let bytes = record.encode();
            prop_assert_eq!(Record::decode(bytes.key, bytes.value), Ok(Some(record)));
        }
    }

    /// Replies that depend on the log wait until it is committed. The broker may lose all
    /// uncommitted records, so a reply that is sent at once must not claim that anything was
    /// stored.
    #[test]
    fn only_errors_and_heartbeats_are_sent_before_the_commit(plan in actions()) {
        let subject = Groups::default();
        let steps = run(&subject, &plan).map_err(TestCaseError::fail)?;
        for (release, output) in run_steps(&subject, &steps).map_err(TestCaseError::fail)?.outputs {
            let is_harmless = match &output.reply {
                Reply::JoinGroup(reply) => !reply.error.is_none(),
                Reply::SyncGroup(reply) => !reply.error.is_none(),
                Reply::Heartbeat(_) => true,
                Reply::OffsetCommit(reply) | Reply::StageOffsets(reply) => {
                    let mut outcomes = reply.topics.iter().flat_map(|topic| &topic.partitions);
                    outcomes.all(|(_, error)| !error.is_none())
                }
                _ => false,
            };
            prop_assert!(release == Release::Committed || is_harmless, "{output:?} was sent before the commit");
        }
    }
}

/// Checks that the generated plans cover every state and record type. Otherwise a changed generator
/// could make the properties hold vacuously.
#[test]
fn the_generated_plans_cover_every_state_and_record_type() {
    use proptest::strategy::ValueTree;
    use proptest::test_runner::TestRunner;
    let subject = Groups::default();
    let mut runner = TestRunner::deterministic();
    let mut seen = BTreeSet::new();
    for _ in 0..200 {
        let plan = actions().new_tree(&mut runner).expect("a plan").current();
        let steps = run(&subject, &plan).expect("the properties hold");
        let host = run_steps(&subject, &steps).expect("the properties hold");
        for (_, output) in &host.outputs {
            match &output.reply {
                Reply::DescribeGroup(group) => drop(seen.insert(group.state.name())),
                Reply::SyncGroup(reply) => drop(seen.insert(reply.error.name())),
                Reply::JoinGroup(reply) => drop(seen.insert(reply.error.name())),
                _ => {}
            }
        }
        for record in &host.log {
            seen.insert(match record {
                Record::Offset { value: None, .. } => "offset tombstone",
                Record::Offset { value: Some(_), .. } => "offset",
                Record::Group { value: None, .. } => "group tombstone",
                Record::Group { value: Some(value), .. } if value.members.is_empty() => {
                    "empty group"
                }
                Record::Group { value: Some(_), .. } => "group with members",
                Record::Staged { .. } => "staged",
                Record::Ended { .. } => "ended",
                Record::Consumer { .. } => "consumer protocol",
                Record::Share(..) => "share",
                Record::Streams(..) => "streams",
            });
        }
    }
    let wanted = [
        "Empty",
        "PreparingRebalance",
        "CompletingRebalance",
        "Stable",
        "Dead",
        "offset tombstone",
        "offset",
        "group tombstone",
        "empty group",
        "group with members",
        "staged",
        "ended",
        "FENCED_INSTANCE_ID",
        "UNKNOWN_MEMBER_ID",
        "ILLEGAL_GENERATION",
        "REBALANCE_IN_PROGRESS",
        "GROUP_MAX_SIZE_REACHED",
        "MEMBER_ID_REQUIRED",
        "INCONSISTENT_GROUP_PROTOCOL",
        "UNKNOWN_SERVER_ERROR",
    ];
    let missing: Vec<_> = wanted.iter().filter(|name| !seen.contains(*name)).collect();
    assert!(missing.is_empty(), "not covered: {missing:?}");
}
