//! The transaction coordinator has the state machine properties. In addition, no two clients get
//! the same producer id and epoch, and a transaction's outcome is final.
//!
//! As with groups, the generator draws a plan of small numbers, and clients that remember their
//! producer ids turn it into requests. The transaction markers that the coordinator requests are
//! written after a random delay, or never.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use proptest::prelude::*;
use protocol::ErrorCode;
use protocol::control::Outcome;
use protocol::ids::{PartitionIndex, ProducerEpoch, ProducerId, TopicName, TopicPartition};
use sapwood_engine::machine::{Machine, Release, Ticket};
use sapwood_engine::txn::*;

use super::{START, Step, Subject, TestHost, Violation, check_all_properties, replayed, run_steps};

/// The coordinator, with limits low enough for a short run to reach them. One of the producer ids
/// has few epochs left.
struct Transactions(TransactionConfig);

impl Default for Transactions {
    fn default() -> Self {
        Self(TransactionConfig {
            timeout_max: Duration::from_secs(60),
            id_expiration: Duration::from_secs(200),
            expiry_interval: Duration::from_secs(50),
            ..TransactionConfig::default()
        })
    }
}

impl Subject for Transactions {
    type Machine = Coordinator;
    type HardState = BTreeMap<TransactionalId, Box<Transaction>>;

    fn fresh(&self) -> Coordinator {
        let mut coordinator = Coordinator::new(self.0.clone());
        let nearly_exhausted =
            Producer { id: ProducerId(1_000), epoch: ProducerEpoch(i16::MAX - 6) };
        let value = Transaction::empty(nearly_exhausted, Duration::from_secs(60), START);
        coordinator.apply(&Record { id: "bank".into(), value: Some(value) });
        coordinator
    }

    fn hard(&self, machine: &Coordinator) -> Self::HardState {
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
    let one = (0u8..12, 0u8..20, 0u8..4, any::<u8>());
    let one = one.prop_map(|(wait, kind, client, variant)| Action { wait, kind, client, variant });
    proptest::collection::vec(one, 1..70)
}

/// The state of the clients, and the markers that the coordinator has requested. Each transactional
/// id is shared by two clients.
#[derive(Default)]
struct Clients {
    tickets: u64,
    producers: BTreeMap<u8, Producer>,
    markers: Vec<Markers>,
}

const NO_PRODUCER: Producer = Producer { id: ProducerId(-1), epoch: ProducerEpoch(0) };

fn id(client: u8) -> TransactionalId {
    if client.is_multiple_of(2) { "copier" } else { "bank" }.into()
}

fn partitions(variant: u8) -> BTreeSet<TopicPartition> {
    let topic = TopicName::new("logs").expect("a topic name");
    let partition =
        |partition| TopicPartition { topic: topic.clone(), partition: PartitionIndex(partition) };
    (0..=i32::from(variant % 3)).map(partition).collect()
}

impl Clients {
    fn step(&mut self, action: Action) -> Step<Input> {
        self.tickets += 1;
        let wait = Duration::from_millis(u64::from(action.wait).pow(4));
        Step { wait, input: self.input(action, Ticket(self.tickets)) }
    }

    fn input(&mut self, action: Action, ticket: Ticket) -> Input {
        let Action { kind, client, variant, .. } = action;
        let id = id(client);
        let known = self.producers.get(&client).copied();
        let producer = known.unwrap_or(NO_PRODUCER);
        let request: Request = match kind {
            0..=3 => {
                let timeout = Duration::from_secs(u64::from(variant % 70));
                let expected = known.filter(|_| variant.is_multiple_of(3));
                let fresh = ProducerId(i64::try_from(ticket.0).expect("a small number"));
                InitProducer { id, timeout, expected, fresh }.into()
            }
            4..=8 => AddPartitions { id, producer, partitions: partitions(variant) }.into(),
            9 => VerifyPartitions { id, producer, partitions: partitions(variant) }.into(),
            10..=13 => {
                let outcome = if variant < 90 { Outcome::Abort } else { Outcome::Commit };
                // Half of the requests use transaction version 2.
                let fresh = ProducerId(i64::try_from(ticket.0).expect("a small number"));
                let next = producer.next().unwrap_or(Producer::first(fresh));
                let next = variant.is_multiple_of(2).then_some(next);
                EndTransaction { id, producer, outcome, next }.into()
            }
            14 => DescribeTransaction { id }.into(),
            15 => ListTransactions::default().into(),
            _ if self.markers.is_empty() => return Input::Tick,
            _ => {
                let at = usize::from(variant) % self.markers.len();
                let written = self.markers.swap_remove(at);
                return Input::Written(written.id, written.decision);
            }
        };
        Input::Request(ticket, request)
    }
}

/// Plays the plan, and returns the inputs of the machine.
fn run(subject: &Transactions, plan: &[Action]) -> Result<Vec<Step<Input>>, Violation> {
    let mut host = TestHost::new(subject);
    let mut clients = Clients::default();
    let mut senders = BTreeMap::new();
    let mut steps = Vec::new();
    let mut outputs_seen = 0;
    for action in plan {
        let step = clients.step(*action);
        if let Input::Request(ticket, _) = &step.input {
            senders.insert(*ticket, action.client);
        }
        host.step(&step)?;
        steps.push(step);
        for (_, output) in &host.outputs[outputs_seen..] {
            match output {
                Output::Reply(
                    ticket,
                    Reply::InitProducer(Ok(producer)) | Reply::EndTransaction(Ok(producer)),
                ) => {
                    clients.producers.insert(senders[ticket], *producer);
                }
                Output::Markers(markers) => clients.markers.push(markers.clone()),
                Output::Reply(..) => {}
            }
        }
        outputs_seen = host.outputs.len();
    }
    Ok(steps)
}

/// The last decision sent to the partitions, by transactional id.
fn last_decisions(outputs: &[(Release, Output)]) -> BTreeMap<TransactionalId, u64> {
    let decisions = outputs.iter().filter_map(|(_, output)| match output {
        Output::Markers(markers) => Some((markers.id.clone(), markers.decision)),
        Output::Reply(..) => None,
    });
    decisions.collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, ..ProptestConfig::default() })]

    #[test]
    fn the_coordinator_has_the_four_properties(plan in actions()) {
        let subject = Transactions::default();
        let steps = run(&subject, &plan).map_err(TestCaseError::fail)?;
        check_all_properties(&subject, &steps).map_err(TestCaseError::fail)?;
    }

    #[test]
    fn every_request_is_answered_once_in_time(plan in actions()) {
        let subject = Transactions::default();
        let steps = run(&subject, &plan).map_err(TestCaseError::fail)?;
        let mut host = run_steps(&subject, &steps).map_err(TestCaseError::fail)?;
        host.wait(Duration::from_secs(20)).map_err(TestCaseError::fail)?;
        let requests = steps.iter().filter_map(|step| match &step.input {
            Input::Request(ticket, _) => Some(*ticket),
            Input::Written(..) | Input::Tick | Input::TickWithoutWallClock => None,
        });
        let mut open: BTreeSet<_> = requests.collect();
        for (release, output) in &host.outputs {
            let Output::Reply(ticket, reply) = output else { continue };
            prop_assert!(open.remove(ticket), "{ticket:?} was answered twice");
            let is_refusal = matches!(
                reply,
                Reply::InitProducer(Err(_)) | Reply::AddPartitions(Err(_)) | Reply::EndTransaction(Err(_))
            );
            prop_assert!(*release == Release::Committed || is_refusal, "{output:?} was sent before the commit");
        }
        prop_assert!(open.is_empty(), "not answered: {open:?}");
        prop_assert_eq!(host.machine.parked().count(), 0);
    }

    /// A new producer fences all earlier ones, and the outcome of a transaction is decided once.
    #[test]
    fn new_producers_fence_old_ones_and_outcomes_are_final(plan in actions()) {
        let subject = Transactions::default();
        let steps = run(&subject, &plan).map_err(TestCaseError::fail)?;
        let host = run_steps(&subject, &steps).map_err(TestCaseError::fail)?;
        let mut last = BTreeMap::new();
        let mut before = BTreeMap::new();
        for Record { id, value } in &host.log {
            let Some(value) = value else {
                before.remove(id);
                continue;
            };
            let highest = last.entry(value.producer.id).or_insert(value.producer.epoch);
            prop_assert!(value.producer.epoch >= *highest, "{id} goes back to {:?}", value.producer);
            *highest = value.producer.epoch;
            let previous: Option<&Transaction> = before.insert(id.clone(), value);
            let earlier = previous.map(|previous| previous.state);
            let is_legal = match (earlier, value.state) {
                (None, state) => state == State::Empty,
                (Some(State::Preparing(one)), state) => state == State::Complete(one),
                (Some(State::Ongoing), state) => matches!(state, State::Ongoing | State::Preparing(_)),
                // The coordinator repeats the record before it refuses a commit.
                (Some(_), _) if previous == Some(value) => true,
                (Some(_), state) => {
                    matches!(state, State::Empty | State::Ongoing | State::Complete(Outcome::Abort))
                }
            };
            prop_assert!(is_legal, "{id} goes from {earlier:?} to {:?}", value.state);
        }
        for (_, output) in &host.outputs {
            let Output::Reply(_, reply) = output else { continue };
            if let Reply::InitProducer(Ok(producer)) | Reply::EndTransaction(Ok(producer)) = reply {
                prop_assert!(producer.epoch.get() < i16::MAX, "{producer:?} cannot be fenced");
            }
        }
    }

    /// Two clients with the same transactional id never get the same producer id and epoch:
    /// partitions could not tell them apart.
    #[test]
    fn no_two_clients_get_the_same_producer_id_and_epoch(plan in actions()) {
        let subject = Transactions::default();
        let steps = run(&subject, &plan).map_err(TestCaseError::fail)?;
        let host = run_steps(&subject, &steps).map_err(TestCaseError::fail)?;
        let sent = plan.iter().zip(&steps).filter_map(|(action, step)| match &step.input {
            Input::Request(ticket, _) => Some((*ticket, action.client)),
            Input::Written(..) | Input::Tick | Input::TickWithoutWallClock => None,
        });
        let senders: BTreeMap<Ticket, u8> = sent.collect();
        let mut owners = BTreeMap::new();
        for (_, output) in &host.outputs {
            if let Output::Reply(ticket, Reply::InitProducer(Ok(producer)) | Reply::EndTransaction(Ok(producer))) = output {
                let client = senders[ticket];
                let epoch = (producer.id, producer.epoch);
                prop_assert_eq!(*owners.entry(epoch).or_insert(client), client, "{:?}", producer);
            }
        }
    }

    /// The acknowledgment of an earlier transaction's markers may arrive late.
    #[test]
    fn a_transaction_completes_only_when_its_own_markers_are_written(plan in actions()) {
        let subject = Transactions::default();
        let steps = run(&subject, &plan).map_err(TestCaseError::fail)?;
        let mut host = TestHost::new(&subject);
        for Step { wait, input } in steps {
            host.wait(wait).map_err(TestCaseError::fail)?;
            let before = host.machine.stored().clone();
            let decided = last_decisions(&host.outputs);
            host.step(&Step { wait: Duration::ZERO, input: input.clone() }).map_err(TestCaseError::fail)?;
            for (id, now) in host.machine.stored() {
                let was = before.get(id).map(|before| before.state);
                if matches!((was, now.state), (Some(State::Preparing(_)), State::Complete(_))) {
                    prop_assert_eq!(&input, &Input::Written(id.clone(), decided[id]));
                }
            }
        }
    }

    /// A producer that ends a transaction and gets a new epoch knows the outcome for certain.
    #[test]
    fn a_transaction_has_the_outcome_that_its_producer_was_told(plan in actions()) {
        let subject = Transactions::default();
        let steps = run(&subject, &plan).map_err(TestCaseError::fail)?;
        let host = run_steps(&subject, &steps).map_err(TestCaseError::fail)?;
        let requests = steps.iter().filter_map(|step| match &step.input {
            Input::Request(ticket, Request::EndTransaction(request)) => Some((*ticket, request)),
            _ => None,
        });
        let requests: BTreeMap<Ticket, &EndTransaction> = requests.collect();
        for (_, output) in &host.outputs {
            let Output::Reply(ticket, Reply::EndTransaction(Ok(_))) = output else { continue };
            let EndTransaction { id, producer, outcome, next: Some(_) } = requests[ticket] else { continue };
            let is_of_producer = |record: &&Record| {
                record.id == *id && record.value.as_ref().is_some_and(|value| value.ended_by == Some(*producer))
            };
            let ends: BTreeSet<_> = host.log.iter().filter(is_of_producer).filter_map(|record| record.value.as_ref()).map(|value| value.state.name()).collect();
            let expected = [State::Preparing(*outcome).name(), State::Complete(*outcome).name()];
            prop_assert!(!ends.is_empty() && ends.iter().all(|state| expected.contains(state)), "{producer:?} was told {outcome:?}: {ends:?}");
        }
    }

    /// Otherwise, the request would begin a transaction that its producer takes for aborted.
    #[test]
    fn no_partition_is_added_after_an_abort_that_overtook_the_request(plan in actions()) {
        let subject = Transactions::default();
        let steps = run(&subject, &plan).map_err(TestCaseError::fail)?;
        let mut host = TestHost::new(&subject);
        let mut adds = BTreeMap::new();
        for step in &steps {
            host.step(step).map_err(TestCaseError::fail)?;
            match &step.input {
                Input::Request(ticket, Request::AddPartitions(add)) => {
                    adds.insert(*ticket, (&add.id, add.producer));
                }
                Input::Request(_, Request::EndTransaction(end))
                    if end.outcome == Outcome::Abort && end.next.is_none() =>
                {
                    for ticket in host.machine.parked() {
                        prop_assert_ne!(adds.get(&ticket), Some(&(&end.id, end.producer)));
                    }
                }
                _ => {}
            }
        }
    }

    #[test]
    fn a_compacted_log_restores_the_same_state(plan in actions()) {
        let subject = Transactions::default();
        let steps = run(&subject, &plan).map_err(TestCaseError::fail)?;
        let host = run_steps(&subject, &steps).map_err(TestCaseError::fail)?;
        let keyed = host.log.iter().map(|record| (record.encode().key, record.clone()));
        let last: BTreeMap<_, _> = keyed.collect();
        let compacted: Vec<_> = last.into_values().collect();
        let rebuilt = replayed(&subject, &compacted);
        prop_assert_eq!(rebuilt.stored(), host.machine.stored());
    }
}

/// Checks that the generated plans cover every state and every error.
#[test]
fn the_generated_plans_cover_every_state_and_error() {
    use proptest::strategy::ValueTree;
    use proptest::test_runner::TestRunner;
    let subject = Transactions::default();
    let mut runner = TestRunner::deterministic();
    let mut seen = BTreeSet::new();
    for _ in 0..300 {
        let plan = actions().new_tree(&mut runner).expect("a plan").current();
        let steps = run(&subject, &plan).expect("the properties hold");
        let host = run_steps(&subject, &steps).expect("the properties hold");
        for record in &host.log {
            seen.insert(record.value.as_ref().map_or("forgotten", |value| value.state.name()));
        }
        for (_, output) in &host.outputs {
            let Output::Reply(_, reply) = output else { continue };
            let error = match reply {
                Reply::InitProducer(Err(error))
                | Reply::AddPartitions(Err(error))
                | Reply::EndTransaction(Err(error)) => *error,
                _ => ErrorCode::None,
            };
            seen.insert(error.name());
        }
    }
    let wanted = [
        "Empty",
        "Ongoing",
        "PrepareCommit",
        "PrepareAbort",
        "CompleteCommit",
        "CompleteAbort",
        "forgotten",
        "PRODUCER_FENCED",
        "INVALID_PRODUCER_ID_MAPPING",
        "INVALID_TXN_STATE",
        "INVALID_TRANSACTION_TIMEOUT",
        "CONCURRENT_TRANSACTIONS",
    ];
    let missing: Vec<_> = wanted.iter().filter(|name| !seen.contains(*name)).collect();
    assert!(missing.is_empty(), "not covered: {missing:?}");
}
