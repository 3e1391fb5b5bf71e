//! A random walk through the faults of network, disks and processes.
//!
//! Each step breaks the network in a different way, or heals it, and meanwhile does something to one machine or to all. The cluster need
//! not make progress during the walk: with enough faults it cannot. Its guarantees are checked at the end.

use std::collections::BTreeSet;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use crate::process::lab::{CLIENTS, Host, Lab, Machine, Way, between};
use crate::process::wait;

/// The duration of a fault: from barely noticeable to longer than a broker session.
const LENGTHS_MS: std::ops::Range<u64> = 100..6_000;

/// A fault of a machine, which ends with the step.
#[derive(Clone, Copy, Debug)]
enum Mishap {
    Nothing,
    Killed,
    Frozen,
    WithoutPower,
    FullDisk,
    HangingDisk,
    NarrowLink,
}

const MISHAPS: [Mishap; 7] = [
    Mishap::Nothing,
    Mishap::Killed,
    Mishap::Frozen,
    Mishap::WithoutPower,
    Mishap::FullDisk,
    Mishap::HangingDisk,
    Mishap::NarrowLink,
];

/// A random sequence of faults.
#[derive(Debug)]
pub struct Walk {
    dice: StdRng,
}

impl Walk {
    /// Creates a walk. The same seed gives the same steps.
    pub fn new(seed: u64) -> Self {
        Self { dice: StdRng::seed_from_u64(seed) }
    }

    /// Takes the next step, and prints what it does.
    pub fn step(&mut self, lab: &mut Lab) {
        let hosts: Vec<Host> = lab.machines.iter().map(|machine| machine.host).collect();
        let cut = self.cut(&hosts);
        let mishap = *MISHAPS.choose(&mut self.dice).expect("the list is not empty");
        // One time in five, all machines are affected.
        let victims = match self.dice.random_ratio(1, 5) {
            true => hosts,
            false => vec![*hosts.choose(&mut self.dice).expect("the list is not empty")],
        };
        let length = Duration::from_millis(self.dice.random_range(LENGTHS_MS));
        println!("{mishap:?} {victims:?} for {length:?}, cut {cut:?}");
        lab.network.cut(cut).expect("cut the network");
        for victim in &victims {
            begin(mishap, *victim, lab);
        }
        wait::pause(length);
        for victim in &victims {
            end(mishap, *victim, lab);
        }
    }

    /// Heals the network.
    pub fn end(self, lab: &mut Lab) {
        lab.network.heal().expect("the network heals");
    }

    /// Chooses the directions to cut: none, one host from all others or from clients, or random ones.
    fn cut(&mut self, hosts: &[Host]) -> BTreeSet<Way> {
        let one = [*hosts.choose(&mut self.dice).expect("the list is not empty")];
        let all = between(hosts, hosts);
        match self.dice.random_range(0..6) {
            0 | 1 => BTreeSet::new(),
            2 => between(&one, hosts),
            3 => between(&one, &[CLIENTS]),
            4 => between(&one, hosts).into_iter().filter(|(from, _)| one[0] == *from).collect(),
            _ => all.into_iter().filter(|_| self.dice.random_ratio(1, 3)).collect(),
        }
    }
}

fn machine(lab: &mut Lab, Host(id): Host) -> &mut Machine {
    &mut lab.machines[usize::from(id) - 1]
}

fn begin(mishap: Mishap, victim: Host, lab: &mut Lab) {
    let begun = match mishap {
        Mishap::Nothing => Ok(()),
        Mishap::Killed => machine(lab, victim).kill(),
        Mishap::Frozen => {
            machine(lab, victim).freeze();
            Ok(())
        }
        Mishap::WithoutPower => {
            let Lab { machines, network, .. } = lab;
            machines[usize::from(victim.0) - 1].cut_power(network)
        }
        Mishap::FullDisk => machine(lab, victim).disk.fill(0),
        Mishap::HangingDisk => machine(lab, victim).disk.hang(),
        Mishap::NarrowLink => lab.network.narrow(victim, Some(500)),
    };
    begun.unwrap_or_else(|error| panic!("{mishap:?} {victim:?}: {error:#}"));
}

fn end(mishap: Mishap, victim: Host, lab: &mut Lab) {
    let ended = match mishap {
        Mishap::Nothing => Ok(()),
        Mishap::Killed => machine(lab, victim).restart_alone(),
        Mishap::Frozen => {
            machine(lab, victim).thaw();
            Ok(())
        }
        Mishap::WithoutPower => {
            let Lab { machines, network, .. } = lab;
            let machine = &mut machines[usize::from(victim.0) - 1];
            machine.power_on(network).and_then(|()| machine.restart_alone())
        }
        Mishap::FullDisk => machine(lab, victim).disk.make_room(),
        Mishap::HangingDisk => machine(lab, victim).disk.go_on(),
        Mishap::NarrowLink => lab.network.narrow(victim, None),
    };
    ended.unwrap_or_else(|error| panic!("after {mishap:?} {victim:?}: {error:#}"));
}
