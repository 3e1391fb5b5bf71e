//! A random walk through the faults of network, disks and processes.
//!
//! Each step breaks the network in a different way, or heals it, and at the same time injects a
//! fault into one machine or all of them. The cluster need not make progress during the walk: with
//! enough faults it cannot. Its guarantees are checked at the end.

use std::collections::BTreeSet;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use crate::process::lab::{CLIENTS, Flow, Host, Lab, Machine, between};
use crate::process::wait;

/// The duration of a fault: from barely noticeable to longer than a broker session.
const LENGTHS_MS: std::ops::Range<u64> = 100..6_000;

/// A fault of a machine, which ends with the step.
#[derive(Clone, Copy, Debug)]
enum Fault {
    Nothing,
    Killed,
    Frozen,
    WithoutPower,
    FullDisk,
    HangingDisk,
    LowBandwidth,
}

const FAULTS: [Fault; 7] = [
    Fault::Nothing,
    Fault::Killed,
    Fault::Frozen,
    Fault::WithoutPower,
    Fault::FullDisk,
    Fault::HangingDisk,
    Fault::LowBandwidth,
];

/// A random sequence of faults.
#[derive(Debug)]
pub struct Walk {
    rng: StdRng,
}

impl Walk {
    /// Creates a walk. The same seed gives the same steps.
    pub fn new(seed: u64) -> Self {
        Self { rng: StdRng::seed_from_u64(seed) }
    }

    /// Takes the next step, and prints what it does.
    pub fn step(&mut self, lab: &mut Lab) {
        let hosts: Vec<Host> = lab.machines.iter().map(|machine| machine.host).collect();
        let cut = self.cut(&hosts);
        let fault = *FAULTS.choose(&mut self.rng).expect("the list is not empty");
        // One time in five, all machines are affected.
        let victims = if self.rng.random_ratio(1, 5) {
            hosts
        } else {
            vec![*hosts.choose(&mut self.rng).expect("the list is not empty")]
        };
        let length = Duration::from_millis(self.rng.random_range(LENGTHS_MS));
        println!("{fault:?} {victims:?} for {length:?}, network partition {cut:?}");
        lab.network.cut(cut).expect("partition the network");
        for victim in &victims {
            begin(fault, *victim, lab);
        }
        wait::pause(length);
        for victim in &victims {
            end(fault, *victim, lab);
        }
    }

    /// Heals the network.
    pub fn end(self, lab: &mut Lab) {
        lab.network.heal().expect("the network heals");
    }

    /// Chooses the directions to cut: none, those between one host and the others or the clients,
    /// those out of one host, or a random set.
    fn cut(&mut self, hosts: &[Host]) -> BTreeSet<Flow> {
        let one = [*hosts.choose(&mut self.rng).expect("the list is not empty")];
        let all = between(hosts, hosts);
        match self.rng.random_range(0..6) {
            0 | 1 => BTreeSet::new(),
            2 => between(&one, hosts),
            3 => between(&one, &[CLIENTS]),
            4 => between(&one, hosts).into_iter().filter(|(from, _)| one[0] == *from).collect(),
            _ => all.into_iter().filter(|_| self.rng.random_ratio(1, 3)).collect(),
        }
    }
}

fn machine(lab: &mut Lab, Host(id): Host) -> &mut Machine {
    &mut lab.machines[usize::from(id) - 1]
}

fn begin(fault: Fault, victim: Host, lab: &mut Lab) {
    let begun = match fault {
        Fault::Nothing => Ok(()),
        Fault::Killed => machine(lab, victim).kill(),
        Fault::Frozen => {
            machine(lab, victim).freeze();
            Ok(())
        }
        Fault::WithoutPower => {
            let Lab { machines, network, .. } = lab;
            machines[usize::from(victim.0) - 1].cut_power(network)
        }
        Fault::FullDisk => machine(lab, victim).disk.fill(0),
        Fault::HangingDisk => machine(lab, victim).disk.hang(),
        Fault::LowBandwidth => lab.network.limit_bandwidth(victim, Some(500)),
    };
    begun.unwrap_or_else(|error| panic!("{fault:?} {victim:?}: {error:#}"));
}

fn end(fault: Fault, victim: Host, lab: &mut Lab) {
    let ended = match fault {
        Fault::Nothing => Ok(()),
        Fault::Killed => machine(lab, victim).restart_without_waiting(),
        Fault::Frozen => {
            machine(lab, victim).thaw();
            Ok(())
        }
        Fault::WithoutPower => {
            let Lab { machines, network, .. } = lab;
            let machine = &mut machines[usize::from(victim.0) - 1];
            machine.power_on(network).and_then(|()| machine.restart_without_waiting())
        }
        Fault::FullDisk => machine(lab, victim).disk.free_space(),
        Fault::HangingDisk => machine(lab, victim).disk.resume(),
        Fault::LowBandwidth => lab.network.limit_bandwidth(victim, None),
    };
    ended.unwrap_or_else(|error| panic!("after {fault:?} {victim:?}: {error:#}"));
}
