//! With default settings on both sides, an acknowledged line survives the loss of any one broker,
//! and no shipper gets an error that makes it drop a line.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Result;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use sapwood_tests::fixtures::cluster::leader_and_isr;
use sapwood_tests::peers::shipper::{Client, Library, Role};
use sapwood_tests::process::lab::{CLIENTS, Host, Lab, between};
use sapwood_tests::process::wait;

const LIMIT: Duration = Duration::from_secs(120);
const BROKERS: [Host; 3] = [Host(1), Host(2), Host(3)];
/// The shippers create it by writing to it, so it has one partition.
const TOPIC: &str = "logs";
/// The lines that each shipper writes in a second.
const RATE: u32 = 50;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Kill,
    /// The broker reaches no other one, but its clients still reach it.
    CutFromBrokers,
    CutFromAll,
    /// The disk fails under the running broker, which then gets an empty one.
    LostDisk,
    PowerFailure,
}

const KINDS: [Kind; 5] =
    [Kind::Kill, Kind::CutFromBrokers, Kind::CutFromAll, Kind::LostDisk, Kind::PowerFailure];

/// A fault of one broker.
#[derive(Clone, Copy, Debug)]
struct Fault {
    kind: Kind,
    victim: Host,
    /// True if it lasts until the victim has left the ISR. Otherwise, it may end unnoticed.
    awaits_failover: bool,
    /// The time that it lasts beyond that.
    length: Duration,
}

#[test]
#[ignore = "soak tier"]
fn default_shippers_lose_no_line_in_a_hundred_faults_of_a_default_cluster() {
    let seed = number_in("SAPWOOD_SEED").unwrap_or(1);
    println!("SAPWOOD_SEED={seed} repeats these faults");
    let mut rng = StdRng::seed_from_u64(seed);
    let installed = [Library::Java, Library::Librdkafka, Library::Sarama]
        .map(|library| library.install().expect("the client"));
    let mut lab = Lab::start(3, |_, properties| properties.keep_only_addresses_and_directories())
        .expect("the cluster starts");
    let shippers = installed.map(|client| {
        let start = || client.start(Role::ShipVerbosely(RATE), &lab.bootstrap(), TOPIC, 0);
        lab.clients.run(start).expect("the shipper starts")
    });

    let began = wait::now();
    let mut counts: BTreeMap<Kind, usize> = BTreeMap::new();
    let mut times_ms = Vec::new();
    for number in 0..number_in("SAPWOOD_FAULTS").unwrap_or(100) {
        let leader = await_recovery(&lab, &shippers);
        let fault = Fault::choose(&mut rng, leader);
        println!("{:4} s: fault {number}: {fault:?}; {leader:?} leads", began.elapsed().as_secs());
        times_ms.push(wait::wall_ms());
        fault.inject(&mut lab).unwrap_or_else(|error| panic!("{fault:?}: {error:#}"));
        *counts.entry(fault.kind).or_default() += 1;
    }
    await_recovery(&lab, &shippers);
    println!("{counts:?}");

    let histories = shippers.map(|shipper| shipper.finish().expect("no line is dropped"));
    let topic = lab.run_cli(&["topic", "consume", TOPIC, "-e"]);
    assert_eq!(topic.code, Some(0), "{}", topic.err);
    let mut lost_by_fault: BTreeMap<usize, usize> = BTreeMap::new();
    for history in histories {
        let (lost, duplicated) = history.lost_and_duplicated(&topic.out);
        let lines = history.operations.len();
        let library = history.library;
        println!("{library:?}: {lines} lines, {} lost, {duplicated} duplicated", lost.len());
        for (error, count) in &history.errors {
            println!("  {count} times: {error}");
        }
        for line in lost {
            // A fault loses lines that were acknowledged during it, or just before it.
            let later = times_ms.partition_point(|time_ms| *time_ms <= line.ended_ms + 200);
            *lost_by_fault.entry(later.saturating_sub(1)).or_default() += 1;
        }
    }
    assert_eq!(lost_by_fault, BTreeMap::new(), "faults and their lost lines");
}

fn number_in(variable: &str) -> Option<u64> {
    std::env::var(variable).ok().map(|text| text.parse().expect("a number"))
}

/// Returns the topic's leader and ISR, as this broker knows them.
fn state(lab: &Lab, Host(id): Host) -> Option<(i32, Vec<i32>)> {
    let address = lab.machines[usize::from(id) - 1].broker.address();
    lab.clients.run(|| leader_and_isr(address, TOPIC))
}

/// Waits until the cluster is healthy and all shippers write again. Returns the leader.
fn await_recovery(lab: &Lab, shippers: &[Client]) -> Host {
    let since_ms = wait::wall_ms();
    for shipper in shippers {
        shipper.await_progress_since(since_ms).expect("lines are acknowledged");
    }
    let health = || lab.run_cli(&["cluster", "health"]);
    let leader = wait::until_slowly("a healthy cluster", LIMIT, || {
        let mut leader = None;
        for broker in BROKERS {
            let (id, _) = state(lab, broker).filter(|(_, isr)| isr.len() == BROKERS.len())?;
            leader = u8::try_from(id).ok().map(Host);
        }
        // After a lost disk, the node must also be a voter again.
        leader.filter(|_| health().code == Some(0))
    });
    leader.unwrap_or_else(|late| panic!("{late}: {:?}", health()))
}

impl Fault {
    /// Chooses a fault. Three of five hit the leader.
    fn choose(rng: &mut StdRng, Host(leader): Host) -> Self {
        let distance = [0, 0, 0, 1, 2].choose(rng).expect("the list is not empty");
        Self {
            kind: *KINDS.choose(rng).expect("the list is not empty"),
            victim: Host((leader - 1 + distance) % 3 + 1),
            awaits_failover: rng.random_bool(0.5),
            length: Duration::from_millis(rng.random_range(0..1_500)),
        }
    }

    /// Begins the fault, waits, and repairs it.
    fn inject(self, lab: &mut Lab) -> Result<()> {
        let index = usize::from(self.victim.0) - 1;
        let others = Vec::from_iter(BROKERS.into_iter().filter(|host| *host != self.victim));
        let machine = &mut lab.machines[index];
        match self.kind {
            Kind::Kill => machine.kill()?,
            Kind::CutFromBrokers => lab.network.cut(between(&[self.victim], &others))?,
            Kind::CutFromAll => {
                lab.network.cut(between(&[self.victim], &[others[0], others[1], CLIENTS]))?;
            }
            Kind::LostDisk => machine.disk.cut_power()?,
            Kind::PowerFailure => machine.cut_power(&mut lab.network)?,
        }

        if self.awaits_failover {
            let id = i32::from(self.victim.0);
            let has_left = || state(lab, others[0]).filter(|(_, isr)| !isr.contains(&id));
            wait::until_slowly("the broker to leave the ISR", LIMIT, has_left)?;
        }
        wait::pause(self.length);

        let machine = &mut lab.machines[index];
        match self.kind {
            Kind::CutFromBrokers | Kind::CutFromAll => return lab.network.heal(),
            Kind::Kill => {}
            Kind::LostDisk => {
                machine.kill()?;
                machine.disk.replace()?;
            }
            Kind::PowerFailure => machine.power_on(&mut lab.network)?,
        }
        machine.restart()
    }
}
