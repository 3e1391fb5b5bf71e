//! The poller, which asks the brokers for the figures on the screen.
//!
//! Each [`Source`] has its own loop and connections, so a slow one delays no other. Its *cost* is
//! the number of items in its last answer. The cost sets the pause before the next request, and a
//! costly source is asked only while the screen shows it.

mod clients;
mod groups;
mod partitions;
pub(super) mod past_traffic;

use std::cell::Cell;
use std::time::Duration;

use client::admin::Admin;
use client::cluster::{Cluster, ClusterOptions};
use client::error::Error;
use client::health::HealthReport;
use protocol::extension::ListClients;
use tokio::sync::{mpsc, watch};

pub(super) use self::clients::{ClientName, Clients};
pub(super) use self::groups::{Group, Groups};
pub(super) use self::partitions::{Partition, Partitions};
use crate::commands::health_report::health_report;

/// The average rate at which one source may list items.
const ITEMS_PER_SECOND: f64 = 2_500.0;
/// The longest pause that a cost can cause.
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// The highest cost of a source that is asked even while it is hidden, so that its history has no
/// gaps.
const HIDDEN_COST_MAX: usize = 2_000;
/// The shortest pause between two health reports.
const HEALTH_PAUSE_MIN: Duration = Duration::from_secs(5);
/// The part of `--timeout` after which a broker counts as unavailable: 5 seconds by default.
const TIMEOUT_DIVISOR: u32 = 6;

/// The loops that ask the brokers.
pub(super) struct Poller {
    options: ClusterOptions,
    interval: Duration,
    interest: watch::Receiver<Interest>,
    reports: mpsc::Sender<Report>,
    costs: [Cell<usize>; Source::COUNT],
}

/// A kind of figures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    Clients,
    Partitions,
    Groups,
    HealthReport,
}

impl Source {
    pub(super) const COUNT: usize = 4;
}

/// The figures that the screen needs.
#[derive(Clone, Debug, Default)]
pub(super) struct Interest {
    pub(super) is_paused: bool,
    /// The sources of the figures on the screen.
    pub(super) sources: Vec<Source>,
    /// The group whose page is open.
    pub(super) open_group: Option<String>,
    /// The groups on the screen.
    pub(super) groups: Vec<String>,
}

/// The outcome of one poll of a source.
pub(super) struct Report {
    pub(super) source: Source,
    pub(super) result: Result<Sample, Error>,
    /// The time until the next poll.
    pub(super) pause: Duration,
}

/// The figures of one source.
pub(super) enum Sample {
    Clients(Clients),
    Partitions(Partitions),
    Groups(Groups),
    HealthReport(HealthReport),
}

impl Poller {
    pub(super) fn new(
        options: ClusterOptions,
        interval: Duration,
        interest: watch::Receiver<Interest>,
        reports: mpsc::Sender<Report>,
    ) -> Self {
        Self { options, interval, interest, reports, costs: Default::default() }
    }

    /// Sends reports until it is dropped. Returns only if the first request fails, as with a wrong
    /// address, login or product.
    pub(super) async fn run(&self) -> Error {
        let first = Admin::new(Cluster::lazily(self.options.clone()));
        if let Err(error) = first.ask_all(&ListClients {}, "list the clients").await {
            return error;
        }
        drop(first);
        let mut partitions = partitions::Sampler::default();
        let mut groups = groups::Sampler::default();
        tokio::join!(
            Box::pin(self.repeat(Source::Clients, async |admin| {
                Clients::ask(admin).await.map(Sample::Clients)
            })),
            Box::pin(self.repeat(Source::Partitions, async |admin| {
                partitions.ask(admin).await.map(Sample::Partitions)
            })),
            Box::pin(self.repeat(Source::Groups, async |admin| {
                let interest = self.interest.borrow().clone();
                groups.ask(admin, &interest).await.map(Sample::Groups)
            })),
            Box::pin(self.repeat(Source::HealthReport, async |admin| {
                Ok(Sample::HealthReport(Box::pin(health_report(admin)).await))
            })),
        );
        Error::Closed
    }

    async fn repeat(
        &self,
        source: Source,
        mut ask: impl AsyncFnMut(&Admin) -> Result<Sample, Error>,
    ) {
        let admin = self.short_timeout_admin();
        let cost = &self.costs[source as usize];
        let mut interest = self.interest.clone();
        while interest.wait_for(|interest| interest.wants(source, cost.get())).await.is_ok() {
            let result = ask(&admin).await;
            if let Ok(response) = &result {
                cost.set(self.cost(response));
            }
            let pause = pause(source, cost.get(), self.interval);
            if self.reports.send(Report { source, result, pause }).await.is_err() {
                return;
            }
            tokio::time::sleep(pause).await;
        }
    }

    fn cost(&self, response: &Sample) -> usize {
        match response {
            Sample::Clients(clients) => clients.cost(),
            Sample::Partitions(partitions) => partitions.all.len(),
            Sample::Groups(groups) => groups.cost(),
            // The health report looks at everything that the other sources list.
            Sample::HealthReport(_) => {
                self.costs[..Source::HealthReport as usize].iter().map(Cell::get).sum()
            }
        }
    }

    /// Returns a client that soon gives up on a broker that hangs, so that the figures of the
    /// others stay current.
    fn short_timeout_admin(&self) -> Admin {
        let mut options = self.options.clone();
        let limit = options.operation_timeout / TIMEOUT_DIVISOR;
        options.operation_timeout = limit;
        options.connection.request_timeout = limit;
        options.connection.connect_timeout = limit;
        Admin::new(Cluster::lazily(options))
    }
}

impl Interest {
    fn wants(&self, source: Source, cost: usize) -> bool {
        !self.is_paused && (cost <= HIDDEN_COST_MAX || self.sources.contains(&source))
    }
}

fn pause(source: Source, cost: usize, interval: Duration) -> Duration {
    let least =
        if source == Source::HealthReport { interval.max(HEALTH_PAUSE_MIN) } else { interval };
    Duration::from_secs_f64(cost as f64 / ITEMS_PER_SECOND).min(PAUSE_MAX).max(least)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_list_is_requested_less_often_and_only_while_it_is_shown() {
        let interval = Duration::from_secs(2);
        assert_eq!(pause(Source::Partitions, 100, interval), interval);
        assert_eq!(pause(Source::Partitions, 50_000, interval), Duration::from_secs(20));
        let interest = Interest { sources: vec![Source::Groups], ..Interest::default() };
        assert!(interest.wants(Source::Groups, 10_000));
        assert!(interest.wants(Source::Partitions, 100));
        assert!(!interest.wants(Source::Partitions, 50_000));
    }
}
