//! The brokers of a cluster that run on this machine.

use std::cell::RefCell;

use client::cluster::ClusterView;

use super::{BrokerProcess, Usage};

/// The processes of the brokers that we can inspect.
#[derive(Clone, Debug, Default)]
pub struct LocalBrokers {
    processes: Vec<BrokerProcess>,
    /// The last known usage of each process. The time that a broker has used still counts after it
    /// has died.
    known: RefCell<Vec<Usage>>,
}

impl LocalBrokers {
    /// Finds the processes of a cluster's brokers, in the order of their ids.
    pub fn of(view: &ClusterView) -> Self {
        let mut processes = Vec::new();
        for broker in view.brokers.values() {
            let found = BrokerProcess::at(&broker.address.host, broker.address.port);
            // One process may serve several addresses.
            processes.extend(found.filter(|process| !processes.contains(process)));
        }
        let known = vec![Usage::default(); processes.len()].into();
        Self { processes, known }
    }

    /// Returns the processes.
    pub fn processes(&self) -> &[BrokerProcess] {
        &self.processes
    }

    /// Returns the resources that each process has used since it began.
    pub fn usage_of_each(&self) -> Vec<Usage> {
        let mut known = self.known.borrow_mut();
        for (process, usage) in self.processes.iter().zip(known.iter_mut()) {
            *usage = process.usage().unwrap_or(Usage { cpu: usage.cpu, ..Usage::default() });
        }
        known.clone()
    }

    /// Returns the resources that they have used together, or `None` if there are no processes.
    pub fn usage(&self) -> Option<Usage> {
        self.usage_of_each().into_iter().reduce(|one, other| Usage {
            cpu: one.cpu + other.cpu,
            memory_bytes: one.memory_bytes + other.memory_bytes,
            memory_peak_bytes: one.memory_peak_bytes + other.memory_peak_bytes,
        })
    }
}
