//! Cuts between the brokers in real network namespaces, while clients with default settings reach
//! all of them (docs/decisions/leases.md). The brokers have their default timeouts too.

use std::collections::BTreeSet;
use std::time::Duration;

use sapwood_tests::peers::shipper::{Client, Library, Role};
use sapwood_tests::process::lab::{Filter, Host, Lab, Way, between};
use sapwood_tests::process::{Properties, http, wait};

/// `broker.session.timeout.ms`.
const SESSION_MS: i64 = 9_000;
/// The longest time for which a cut may stop a producer or a consumer.
const PAUSE_MAX: Duration = Duration::from_secs(15);
const CUT_TIME: Duration = Duration::from_secs(25);
/// The size of a line. It needs more than one packet.
const LINE_BYTES: usize = 2_000;
const CONSOLE_PORT: u16 = 9644;

/// The clients of each library, with their topics.
const CLIENTS: [(Role, &str); 4] = [
    (Role::Ship(20), "plain"),
    (Role::Ship(20), "protected"),
    (Role::Read, "protected"),
    (Role::Transact, "ledger"),
];

/// The links that a cut affects. Broker 1 leads all partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Extent {
    OneBroker,
    FromOneBroker,
    ToOneBroker,
    TwoOfFiveBrokers,
    OneLink,
}

impl Extent {
    fn ways(self) -> BTreeSet<Way> {
        let mut ways = match self {
            Self::TwoOfFiveBrokers => between(&[1, 4].map(Host), &[2, 3, 5].map(Host)),
            Self::OneLink => between(&[Host(1)], &[Host(2)]),
            _ => between(&[Host(1)], &[Host(2), Host(3)]),
        };
        match self {
            Self::FromOneBroker => ways.retain(|(from, _)| *from == Host(1)),
            Self::ToOneBroker => ways.retain(|(_, to)| *to == Host(1)),
            _ => {}
        }
        ways
    }
}

fn with_console(host: Host, properties: &mut Properties) {
    properties
        .set("min.insync.replicas", "2")
        .set("offsets.topic.num.partitions", "5")
        .set("transaction.state.log.num.partitions", "5")
        .set("http.listener", &format!("{}:{CONSOLE_PORT}", host.ip()));
}

fn run(lab: &Lab, words: &str) -> String {
    let output = lab.run_cli(&Vec::from_iter(words.split(' ')));
    assert_eq!(output.code, Some(0), "{words}: {output:?}");
    output.out
}

fn start(brokers: u8, libraries: &[Library]) -> (Lab, Vec<(Role, &'static str, Client)>) {
    let lab = Lab::start(brokers, with_console).expect("a lab");
    run(&lab, "topic create plain ledger --replica-assignment 1:2:3");
    run(&lab, "topic create protected --replica-assignment 1:2:3 -c min.acks=all");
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
    (lab, clients)
}

/// Cuts the network, calls `inspect` before it heals, and returns the promises that were broken.
fn broken_promises(
    extent: Extent,
    filter: Filter,
    libraries: &[Library],
    inspect: impl FnOnce(&Lab),
) -> Vec<String> {
    let (mut lab, clients) =
        start(if extent == Extent::TwoOfFiveBrokers { 5 } else { 3 }, libraries);
    lab.network.filter(&extent.ways(), filter).expect("the network is cut");
    let from_ms = wait::wall_ms();
    wait::pause(CUT_TIME);
    inspect(&lab);
    let to_ms = wait::wall_ms();
    lab.network.heal().expect("the network heals");
    let is_healthy = || (lab.run_cli(&["cluster", "health"]).code == Some(0)).then_some(());
    wait::until("a healthy cluster", Duration::from_secs(90), is_healthy).expect("in time");

    let mut broken = Vec::new();
    for (role, topic, client) in clients {
        let history = client.finish().unwrap_or_else(|why| panic!("{extent:?}, {filter:?}: {why}"));
        let pause = history.longest_pause(from_ms, to_ms);
        let mut lost = Vec::new();
        if matches!(role, Role::Ship(_)) {
            lost = history.lost_and_doubled(&run(&lab, &format!("topic consume {topic} -e"))).0;
        }
        let report = format!(
            "{extent:?}, {filter:?}: {:?} {role:?} {topic}: paused {pause:.1?}, lost {}",
            history.library,
            lost.len()
        );
        println!("{report}");
        let may_lose_until = if topic == "plain" { from_ms + SESSION_MS } else { 0 };
        // A transaction also needs the link between its leader and its coordinator.
        let is_late = pause > PAUSE_MAX && role != Role::Transact;
        if is_late || lost.iter().any(|line| line.ended_ms > may_lose_until) {
            broken.push(report);
        }
    }
    broken
}

/// Previously, the leader shrank the ISR to itself and refused `acks=all` for the whole fault, while
/// `cluster health` found nothing.
#[test]
fn a_wrong_mtu_is_bypassed() {
    let broken =
        broken_promises(Extent::OneBroker, Filter::LargePackets, &[Library::Librdkafka], |_| {});
    assert_eq!(broken, [""; 0]);
}

/// Previously, all three said that broker 1 was down, and advised to start it.
#[test]
fn a_broker_that_is_cut_off_is_named_with_its_links_and_never_as_down() {
    let inspect = |lab: &Lab| {
        let console = || http::get((Host(2).ip(), CONSOLE_PORT).into(), "/").expect("a page").body;
        for host in [Host(1), Host(2)] {
            for command in [&["doctor"][..], &["cluster", "health"]] {
                let output = lab.run_cli_via(host, &[command, &["-o", "json"]].concat());
                assert_eq!(output.code, Some(10), "{output:?}");
                assert!(output.out.contains("Broker 1 cannot reach broker 2"), "{output:?}");
                assert!(!output.out.contains("is down"), "{output:?}");
            }
        }
        let page = lab.clients.run(console);
        assert!(page.contains("Broker 1 "), "{page}");
    };
    let broken = broken_promises(Extent::OneBroker, Filter::Drop, &[Library::Librdkafka], inspect);
    assert_eq!(broken, [""; 0]);
}

fn check_each_filter(extent: Extent) {
    let mut broken = Vec::new();
    for filter in Filter::ALL {
        broken.extend(broken_promises(
            extent,
            filter,
            &[Library::Java, Library::Librdkafka],
            |_| {},
        ));
    }
    assert_eq!(broken, [""; 0]);
}

#[test]
#[ignore = "soak tier"]
fn clients_resume_after_each_cut_of_one_broker() {
    check_each_filter(Extent::OneBroker);
}

#[test]
#[ignore = "soak tier"]
fn clients_resume_after_each_cut_of_two_brokers() {
    check_each_filter(Extent::TwoOfFiveBrokers);
}

#[test]
#[ignore = "soak tier"]
fn clients_resume_after_each_cut_of_one_link() {
    check_each_filter(Extent::OneLink);
}

#[test]
#[ignore = "soak tier"]
fn clients_resume_after_a_cut_in_one_direction() {
    for extent in [Extent::FromOneBroker, Extent::ToOneBroker] {
        let libraries = [Library::Java, Library::Librdkafka];
        assert_eq!(broken_promises(extent, Filter::Drop, &libraries, |_| {}), [""; 0]);
    }
}

#[test]
#[ignore = "soak tier"]
fn min_acks_keeps_every_line_through_kills_and_power_cuts() {
    let (mut lab, clients) = start(3, &[Library::Java, Library::Librdkafka]);
    for turn in 0..6 {
        let machine = &mut lab.machines[turn % 3];
        if turn < 3 {
            machine.kill().expect("the broker is killed");
        } else {
            machine.cut_power(&mut lab.network).expect("cut the power");
            machine.power_on(&mut lab.network).expect("restore the power");
        }
        machine.restart().expect("the broker restarts");
        let is_healthy = || (lab.run_cli(&["cluster", "health"]).code == Some(0)).then_some(());
        wait::until("a healthy cluster", Duration::from_secs(90), is_healthy).expect("in time");
        run(&lab, "topic elect protected");
    }
    for (role, topic, client) in clients {
        let history = client.finish().expect("no fatal error");
        if matches!(role, Role::Ship(_)) && topic == "protected" {
            let (lost, _) = history.lost_and_doubled(&run(&lab, "topic consume protected -e"));
            assert!(lost.is_empty(), "{lost:?}");
        }
    }
}
