//! Network partitions between brokers in real namespaces, while clients with default settings reach
//! all of them (docs/decisions/leases.md). The brokers have their default timeouts too.

use std::collections::BTreeSet;
use std::time::Duration;

use protocol::ErrorCode;
use protocol::fields::text;
use protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use protocol::messages::{
    AddPartitionsToTxnRequest, EndTxnRequest, FindCoordinatorRequest, InitProducerIdRequest,
    TransactionalId,
};
use sapwood_tests::peers::KafkaRelease;
use sapwood_tests::peers::shipper::{Client, History, Library, Operation, Role};
use sapwood_tests::process::lab::{Filter, Flow, Host, Lab, between};
use sapwood_tests::process::{Properties, http, wait};
use sapwood_tests::raw_client::RawClient;
use sapwood_tests::raw_producer::RawProducer;

/// `broker.session.timeout.ms`.
const SESSION_MS: i64 = 9_000;
/// The longest time for which a network partition may stop a producer or a consumer.
const PAUSE_MAX: Duration = Duration::from_secs(15);
const PARTITION_DURATION: Duration = Duration::from_secs(25);
/// The size of a line. It needs more than one packet.
const LINE_BYTES: usize = 2_000;
const BROKER_PORT: u16 = 9092;
const CONSOLE_PORT: u16 = 9644;

/// The clients of each library, with their topics.
const CLIENTS: [(Role, &str); 4] = [
    (Role::Ship(20), "plain"),
    (Role::Ship(20), "protected"),
    (Role::Read, "protected"),
    (Role::Transact, "ledger"),
];

/// The links that a network partition affects. Broker 1 leads all partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Extent {
    OneBroker,
    FromOneBroker,
    ToOneBroker,
    TwoOfFiveBrokers,
    OneLink,
}

impl Extent {
    fn brokers(self) -> u8 {
        if self == Self::TwoOfFiveBrokers { 5 } else { 3 }
    }

    fn flows(self) -> BTreeSet<Flow> {
        let mut flows = match self {
            Self::TwoOfFiveBrokers => between(&[1, 4].map(Host), &[2, 3, 5].map(Host)),
            Self::OneLink => between(&[Host(1)], &[Host(2)]),
            _ => between(&[Host(1)], &[Host(2), Host(3)]),
        };
        match self {
            Self::FromOneBroker => flows.retain(|(from, _)| *from == Host(1)),
            Self::ToOneBroker => flows.retain(|(_, to)| *to == Host(1)),
            _ => {}
        }
        flows
    }
}

fn configure(host: Host, properties: &mut Properties) {
    properties
        .set("min.insync.replicas", "2")
        .set("offsets.topic.num.partitions", "5")
        .set("transaction.state.log.num.partitions", "5")
        .set("transaction.state.log.replication.factor", "3")
        .set("transaction.state.log.min.isr", "2")
        .set("http.listener", &format!("{}:{CONSOLE_PORT}", host.ip()));
}

fn run(lab: &Lab, words: &str) -> String {
    let output = lab.run_cli(&Vec::from_iter(words.split(' ')));
    assert_eq!(output.code, Some(0), "{words}: {output:?}");
    output.out
}

fn start(brokers: u8, libraries: &[Library]) -> (Lab, Vec<(Role, &'static str, Client)>) {
    let lab = Lab::start(brokers, configure).expect("the cluster starts");
    run(&lab, "topic create plain --replica-assignment 1:2:3 -c min.acks=1");
    run(&lab, "topic create protected ledger --replica-assignment 1:2:3");
    let clients = start_clients(&lab, libraries);
    (lab, clients)
}

fn start_clients(lab: &Lab, libraries: &[Library]) -> Vec<(Role, &'static str, Client)> {
    let mut clients = Vec::new();
    for library in libraries {
        for (role, topic) in CLIENTS {
            let installed = library.install().expect("the client");
            let client =
                lab.clients.run(|| installed.start(role, &lab.bootstrap(), topic, LINE_BYTES));
            clients.push((role, topic, client.expect("the client starts")));
        }
    }
    for (_, _, client) in &clients {
        client.await_progress().expect("the client works");
    }
    clients
}

fn await_health(lab: &Lab) {
    let is_healthy = || (lab.run_cli(&["cluster", "health"]).code == Some(0)).then_some(());
    wait::until_slowly("a healthy cluster", Duration::from_secs(180), is_healthy).expect("in time");
}

/// Returns the lines that were acknowledged to a shipper, and that its topic lacks.
fn lost_lines(lab: &Lab, role: Role, topic: &str, history: &History) -> Vec<Operation> {
    if !matches!(role, Role::Ship(_)) {
        return Vec::new();
    }
    history.lost_and_duplicated(&run(lab, &format!("topic consume {topic} -e"))).0
}

/// Partitions the network, calls `inspect` before it heals, and returns the violated guarantees.
fn violated_guarantees(
    extent: Extent,
    filter: Filter,
    libraries: &[Library],
    inspect: impl FnOnce(&Lab),
) -> Vec<String> {
    let (mut lab, clients) = start(extent.brokers(), libraries);
    lab.network.filter(&extent.flows(), filter).expect("the network is cut");
    let from_ms = wait::wall_ms();
    wait::pause(PARTITION_DURATION);
    inspect(&lab);
    let to_ms = wait::wall_ms();
    lab.network.heal().expect("the network heals");
    await_health(&lab);

    let mut violations = Vec::new();
    for (role, topic, client) in clients {
        let history =
            client.finish().unwrap_or_else(|reason| panic!("{extent:?}, {filter:?}: {reason}"));
        let pause = history.longest_pause(from_ms, to_ms);
        let lost = lost_lines(&lab, role, topic, &history);
        let report = format!(
            "{extent:?}, {filter:?}: {:?} {role:?} {topic}: paused {pause:.1?}, lost {}",
            history.library,
            lost.len()
        );
        println!("{report}");
        let may_lose_until = if topic == "plain" { from_ms + SESSION_MS } else { 0 };
        // A transaction also needs the link between its leader and its coordinator, and two of the
        // three replicas of the coordinator's partition.
        let may_wait =
            role == Role::Transact && matches!(extent, Extent::OneLink | Extent::TwoOfFiveBrokers);
        let is_late = pause > PAUSE_MAX && !may_wait;
        if is_late || lost.iter().any(|line| line.ended_ms > may_lose_until) {
            violations.push(report);
        }
    }
    violations
}

/// Previously, the leader shrank the ISR to itself and refused `acks=all` for the whole fault,
/// while `cluster health` found nothing.
#[test]
fn a_wrong_mtu_is_bypassed() {
    let violations = violated_guarantees(
        Extent::OneBroker,
        Filter::LargePackets,
        &[Library::Librdkafka],
        |_| {},
    );
    assert_eq!(violations, [""; 0]);
}

/// Previously, both commands said that broker 1 was down, and advised to start it.
#[test]
fn a_broker_that_is_cut_off_is_named_with_its_links_and_never_as_down() {
    let inspect = |lab: &Lab| {
        for host in [Host(1), Host(2)] {
            for command in [&["doctor"][..], &["cluster", "health"]] {
                let output = lab.run_cli_via(host, &[command, &["-o", "json"]].concat());
                assert_eq!(output.code, Some(10), "{output:?}");
                assert!(output.out.contains("Broker 1 cannot reach broker 2"), "{output:?}");
                assert!(!output.out.contains("is down"), "{output:?}");
            }
        }
    };
    let violations =
        violated_guarantees(Extent::OneBroker, Filter::Drop, &[Library::Librdkafka], inspect);
    assert_eq!(violations, [""; 0]);
}

/// Previously, writes stopped for 33 to 42 seconds, and the console showed no cause.
#[test]
fn a_broken_link_is_bypassed_and_shown_by_the_console() {
    let inspect = |lab: &Lab| {
        let address = (Host(3).ip(), CONSOLE_PORT).into();
        let page = lab.clients.run(|| http::get(address, "/")).expect("a page").body;
        // If one of the two is the active controller, it fences the other and stops probing it.
        let directions = ["Broker 1 cannot reach broker 2", "Broker 2 cannot reach broker 1"];
        assert!(directions.iter().any(|direction| page.contains(direction)), "{page}");
        assert!(!page.contains(" down"), "{page}");
    };
    let violations =
        violated_guarantees(Extent::OneLink, Filter::Drop, &[Library::Librdkafka], inspect);
    assert_eq!(violations, [""; 0]);
}

/// Previously, the controller's responses to its heartbeats extended the lease of a leader that did
/// not learn of its replacement, and its console said that the cluster was healthy.
#[test]
#[ignore = "soak tier"]
fn a_broker_behind_a_firewall_gives_up_its_lease() {
    let inspect = |lab: &Lab| {
        let address = (Host(1).ip(), CONSOLE_PORT).into();
        let page = lab.clients.run(|| http::get(address, "/")).expect("a page").body;
        assert!(page.contains("This node (1) is cut off from the active controller"), "{page}");
        assert!(page.contains("cannot reach broker 1 (no metadata arrives)"), "{page}");
        let address = (Host(2).ip(), CONSOLE_PORT).into();
        let page = lab.clients.run(|| http::get(address, "/")).expect("a page").body;
        assert!(page.contains("down or unreachable from node 2"), "{page}");
        let health = lab.run_cli_via(Host(2), &["cluster", "health", "-o", "json"]);
        assert!(health.out.contains("cannot reach broker 1"), "{health:?}");
        assert!(!health.out.contains("no active controller"), "{health:?}");
    };
    let violations =
        violated_guarantees(Extent::ToOneBroker, Filter::Inbound, &[Library::Librdkafka], inspect);
    assert_eq!(violations, [""; 0]);
}

/// Returns the coordinator of a transactional id, if this broker knows one.
fn find_coordinator(broker: &mut RawClient, id: &TransactionalId) -> Option<Host> {
    const TRANSACTION: i8 = 1;
    let find = FindCoordinatorRequest::default().with_key_type(TRANSACTION).with_key(id.0.clone());
    let found = broker.call(1, &find);
    (found.error_code == 0).then(|| Host(u8::try_from(found.node_id.0).expect("a broker's id")))
}

/// A coordinator that has no controller keeps its lease for a moment after its followers have left.
/// Previously, it then gave a fatal error to the commit of a transaction that its successor began.
#[test]
fn a_replaced_coordinator_does_not_refuse_the_transaction_of_its_successor() {
    const LIMIT: Duration = Duration::from_secs(120);
    let mut lab = Lab::start(3, configure).expect("the cluster starts");
    run(&lab, "topic create ledger");
    let connect = |lab: &Lab, host: Host| {
        lab.clients.run(|| RawClient::connect((host.ip(), BROKER_PORT).into()))
    };
    let id = TransactionalId(text("bank"));

    let mut bootstrap = connect(&lab, Host(1));
    let old_host = wait::until("a coordinator", LIMIT, || find_coordinator(&mut bootstrap, &id));
    let old_host = old_host.expect("the transaction log is created");
    let mut old = connect(&lab, old_host);
    let init = InitProducerIdRequest::default()
        .with_transactional_id(Some(id.clone()))
        .with_transaction_timeout_ms(600_000);
    let producer = wait::until("a producer id", LIMIT, || {
        Some(old.call(4, &init)).filter(|response| response.error_code == 0)
    });
    let producer = producer.expect("the coordinator is loaded");

    let others = Vec::from_iter((1..=3).map(Host).filter(|host| *host != old_host));
    let flows = between(&[old_host], &others);
    lab.network.filter(&flows, Filter::ControllerPort).expect("the network is cut");
    let mut bootstrap = connect(&lab, others[0]);
    let new_host = wait::until("a new coordinator", LIMIT, || {
        find_coordinator(&mut bootstrap, &id).filter(|host| *host != old_host)
    });
    let mut new = connect(&lab, new_host.expect("the old one is fenced"));

    // With KIP-890, the partition's leader sends this request, so the producer learns nothing.
    let topic = AddPartitionsToTxnTopic::default()
        .with_name(text("ledger").into())
        .with_partitions(vec![0]);
    let add = AddPartitionsToTxnRequest::default()
        .with_v3_and_below_transactional_id(id.clone())
        .with_v3_and_below_producer_id(producer.producer_id)
        .with_v3_and_below_producer_epoch(producer.producer_epoch)
        .with_v3_and_below_topics(vec![topic]);
    let added = wait::until("the transaction", LIMIT, || {
        let topics = new.call(3, &add).results_by_topic_v3_and_below;
        (topics[0].results_by_partition[0].partition_error_code == 0).then_some(())
    });
    added.expect("the new coordinator is loaded");

    let commit = EndTxnRequest::default()
        .with_transactional_id(id)
        .with_producer_id(producer.producer_id)
        .with_producer_epoch(producer.producer_epoch)
        .with_committed(true);
    let refusal = ErrorCode::from_code(old.call(5, &commit).error_code);
    assert!(
        matches!(refusal, Some(ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable)),
        "{refusal:?} does not make the producer look for the new coordinator"
    );
    assert_eq!(new.call(5, &commit).error_code, 0);
}

/// The controllers still reach the old leader, so it is never fenced. Previously, its marker waited
/// for `replica.socket.timeout.ms`.
#[test]
fn a_marker_follows_its_partition_to_a_new_leader() {
    const LIMIT: Duration = Duration::from_secs(90);
    let configure = |host, properties: &mut Properties| {
        configure(host, properties);
        // No timeout rescues the marker within the limit, and the commit needs no other broker.
        properties
            .set("replica.socket.timeout.ms", "600000")
            .set("transaction.state.log.replication.factor", "1")
            .set("transaction.state.log.min.isr", "1");
    };
    let mut lab = Lab::start(3, configure).expect("the cluster starts");
    let mut bootstrap = lab.clients.run(|| RawClient::connect((Host(1).ip(), BROKER_PORT).into()));
    let id = TransactionalId(text("bank"));
    let coordinator = wait::until("a coordinator", LIMIT, || find_coordinator(&mut bootstrap, &id));
    let coordinator = coordinator.expect("the transaction log is created");
    let leader = Host(coordinator.0 % 3 + 1);
    let follower = Host(leader.0 % 3 + 1);
    let replicas = format!("{}:{}:{}", leader.0, follower.0, coordinator.0);
    run(&lab, &format!("topic create ledger --replica-assignment {replicas}"));
    let address = (leader.ip(), BROKER_PORT).into();
    let mut bank = lab.clients.run(|| RawProducer::connect(address, "bank", "ledger"));
    let is_complete = |bank: &mut RawProducer| (bank.state() == "CompleteCommit").then_some(());

    // The first marker opens the connection on which the second one will be lost.
    let first = bank.init(600_000);
    assert_eq!(bank.write(first, 0), ErrorCode::None);
    let second = bank.end(first, true).expect("the commit succeeds");
    wait::until("the first marker", LIMIT, || is_complete(&mut bank)).expect("in time");
    assert_eq!(bank.write(second, 0), ErrorCode::None);

    let flows = between(&[leader], &[coordinator, follower]);
    lab.network.filter(&flows, Filter::BrokerPort).expect("the network is cut");
    bank.end(second, true).expect("the commit succeeds");
    wait::until("the second marker", LIMIT, || is_complete(&mut bank)).expect("in time");
}

/// The coordinator closes the connection of an unanswered marker, but its kernel keeps
/// retransmitting. Previously, that abort marker then ended the next transaction, whose committed
/// records were lost.
#[test]
fn a_marker_that_arrives_after_its_retry_does_not_end_the_next_transaction() {
    const LIMIT: Duration = Duration::from_secs(90);
    // Linux retransmits after about 0.2, 0.6, 1.4, 3, 6 and 13 seconds.
    const UNTIL_FIFTH_RETRANSMISSION: Duration = Duration::from_secs(7);
    const UNTIL_SIXTH_RETRANSMISSION: Duration = Duration::from_secs(8);
    let configure = |host, properties: &mut Properties| {
        configure(host, properties);
        properties
            .set("replica.socket.timeout.ms", "3000")
            .set("min.insync.replicas", "1")
            .set("transaction.state.log.replication.factor", "1")
            .set("transaction.state.log.min.isr", "1");
    };
    let mut lab = Lab::start(3, configure).expect("the cluster starts");
    let mut bootstrap = lab.clients.run(|| RawClient::connect((Host(1).ip(), BROKER_PORT).into()));
    let id = TransactionalId(text("bank"));
    let coordinator = wait::until("a coordinator", LIMIT, || find_coordinator(&mut bootstrap, &id));
    let coordinator = coordinator.expect("the transaction log is created");
    let leader = Host(coordinator.0 % 3 + 1);
    run(&lab, &format!("topic create ledger --replica-assignment {}", leader.0));
    let address = (leader.ip(), BROKER_PORT).into();
    let bank = lab.clients.run(|| RawProducer::connect(address, "bank", "ledger"));
    let mut bank = bank.of_the_first_version();
    let producer = bank.init(600_000);
    let begin = |bank: &mut RawProducer, sequence| {
        let is_added = || (bank.add_partition(producer) == ErrorCode::None).then_some(());
        wait::until("the previous marker", LIMIT, is_added).expect("in time");
        let is_written = || (bank.write(producer, sequence) == ErrorCode::None).then_some(());
        wait::until("the record", LIMIT, is_written).expect("in time");
    };

    // The first marker opens the connection on which the second one will be delayed.
    begin(&mut bank, 0);
    bank.end(producer, true).expect("the commit succeeds");
    begin(&mut bank, 1);
    let flows = between(&[leader], &[coordinator]);
    lab.network.filter(&flows, Filter::BrokerPort).expect("the network is cut");
    bank.end(producer, false).expect("the abort succeeds");
    wait::pause(UNTIL_FIFTH_RETRANSMISSION);
    lab.network.heal().expect("the network heals");

    begin(&mut bank, 2);
    wait::pause(UNTIL_SIXTH_RETRANSMISSION);
    assert_eq!(bank.open().len(), 1, "the third transaction is still open");
}

fn check_each_filter(extent: Extent) {
    let mut violations = Vec::new();
    for filter in Filter::ALL {
        violations.extend(violated_guarantees(
            extent,
            filter,
            &[Library::Java, Library::Librdkafka],
            |_| {},
        ));
    }
    assert_eq!(violations, [""; 0]);
}

#[test]
#[ignore = "soak tier"]
fn clients_resume_after_each_isolation_of_one_broker() {
    check_each_filter(Extent::OneBroker);
}

#[test]
#[ignore = "soak tier"]
fn clients_resume_after_each_isolation_of_two_brokers() {
    check_each_filter(Extent::TwoOfFiveBrokers);
}

#[test]
#[ignore = "soak tier"]
fn clients_resume_after_each_failure_of_one_network_link() {
    check_each_filter(Extent::OneLink);
}

#[test]
#[ignore = "soak tier"]
fn clients_resume_after_an_asymmetric_network_partition() {
    for extent in [Extent::FromOneBroker, Extent::ToOneBroker] {
        let libraries = [Library::Java, Library::Librdkafka];
        assert_eq!(violated_guarantees(extent, Filter::Drop, &libraries, |_| {}), [""; 0]);
    }
}

/// Prints Kafka's figures for docs/decisions/leases.md. It has no `min.acks`.
#[test]
#[ignore = "soak tier"]
fn kafka_is_measured_under_the_same_network_partitions() {
    let kafka = KafkaRelease::install("4.3.1").expect("Kafka's jars");
    let cases = [
        (Extent::OneBroker, Filter::Drop),
        (Extent::OneBroker, Filter::LargePackets),
        (Extent::TwoOfFiveBrokers, Filter::Drop),
        (Extent::TwoOfFiveBrokers, Filter::BrokerPort),
        (Extent::OneLink, Filter::Reject),
    ];
    for (extent, filter) in cases {
        let launch = |properties: &Properties| {
            kafka.format(properties, &[])?;
            kafka.launch(properties)
        };
        let mut lab =
            Lab::start_other(extent.brokers(), configure, launch).expect("the cluster starts");
        let has_all_brokers = || {
            let listed = lab.run_cli(&["cluster", "brokers", "-o", "name"]).out;
            (listed.lines().count() == usize::from(extent.brokers())).then_some(())
        };
        wait::until_slowly("Kafka", Duration::from_secs(180), has_all_brokers).expect("in time");
        run(&lab, "topic create plain ledger protected --replica-assignment 1:2:3");
        let clients = start_clients(&lab, &[Library::Java, Library::Librdkafka]);

        lab.network.filter(&extent.flows(), filter).expect("the network is cut");
        let from_ms = wait::wall_ms();
        wait::pause(PARTITION_DURATION);
        let to_ms = wait::wall_ms();
        lab.network.heal().expect("the network heals");
        await_health(&lab);
        for (role, topic, client) in clients {
            let outcome = match client.finish() {
                Ok(history) => {
                    let pause = history.longest_pause(from_ms, to_ms);
                    let lost = lost_lines(&lab, role, topic, &history).len();
                    format!(
                        "{:?} {role:?} {topic}: paused {pause:.1?}, lost {lost}",
                        history.library
                    )
                }
                Err(reason) => format!("{role:?} {topic}: {reason}"),
            };
            println!("Kafka, {extent:?}, {filter:?}: {outcome}");
        }
    }
}

#[test]
#[ignore = "soak tier"]
fn min_acks_keeps_every_line_through_kills_and_power_cuts() {
    let (mut lab, clients) = start(3, &[Library::Java, Library::Librdkafka]);
    for iteration in 0..6 {
        let machine = &mut lab.machines[iteration % 3];
        if iteration < 3 {
            machine.kill().expect("the broker is killed");
        } else {
            machine.cut_power(&mut lab.network).expect("cut the power");
            machine.power_on(&mut lab.network).expect("restore the power");
        }
        machine.restart().expect("the broker restarts");
        await_health(&lab);
        run(&lab, "topic elect protected");
    }
    for (role, topic, client) in clients {
        let history = client.finish().expect("no fatal error");
        if topic == "protected" {
            let lost = lost_lines(&lab, role, topic, &history);
            assert!(lost.is_empty(), "{lost:?}");
        }
    }
}
