//! The facts: the last figures of each source, and their age.

use std::time::Duration;

use client::error::Error;
use client::health::HealthReport;
use protocol::extension::TopicActivity;
use tokio::time::Instant;

use super::{Item, Point, Tone, Value};
use crate::commands::top::poll::{Clients, Groups, Partitions, Report, Sample, Source};

/// The time that a report may be late before its figures count as old.
const GRACE: Duration = Duration::from_secs(6);

/// The last figures of each source. A failure keeps them, and marks them as old.
#[derive(Debug, Default)]
pub(crate) struct Facts {
    pub(crate) clients: Clients,
    pub(crate) partitions: Partitions,
    pub(crate) groups: Groups,
    pub(crate) health_report: Option<HealthReport>,
    statuses: [PollStatus; Source::COUNT],
}

#[derive(Debug, Default)]
struct PollStatus {
    answered_at: Option<Instant>,
    /// The time between the last answer and the next request.
    pause: Duration,
    /// The failure of the last request.
    error: Option<Error>,
}

impl Facts {
    pub(super) fn apply(&mut self, report: Report, now: Instant) {
        let status = &mut self.statuses[report.source as usize];
        let response = match report.result {
            Ok(response) => response,
            Err(error) => {
                status.error = Some(error);
                return;
            }
        };
        *status = PollStatus { answered_at: Some(now), pause: report.pause, error: None };
        match response {
            Sample::Clients(clients) => self.clients = clients,
            Sample::Partitions(partitions) => self.partitions = partitions,
            Sample::Groups(groups) => self.groups = groups,
            Sample::HealthReport(health_report) => self.health_report = Some(health_report),
        }
    }

    pub(crate) fn has_answered(&self, source: Source) -> bool {
        self.statuses[source as usize].answered_at.is_some()
    }

    /// Returns the time between two requests to a source.
    pub(crate) fn pause(&self, source: Source) -> Duration {
        self.statuses[source as usize].pause
    }

    /// Returns whether the last request to a source has succeeded, and the next answer is not
    /// overdue.
    pub(crate) fn is_current(&self, source: Source, now: Instant) -> bool {
        let PollStatus { answered_at, pause, error } = &self.statuses[source as usize];
        error.is_none() && answered_at.is_some_and(|at| now < at + *pause + GRACE)
    }

    /// Returns the most important reason why the figures of a source are old or incomplete.
    pub(crate) fn caveat(&self, source: Source, now: Instant) -> Option<(Tone, String)> {
        if let Some(outage) = self.outage(Source::Clients, now) {
            return Some((Tone::Bad, format!("The cluster does not answer. {outage}")));
        }
        let unavailable = Vec::from_iter(self.clients.unavailable.iter().map(ToString::to_string));
        let warning = match unavailable.as_slice() {
            [] => self.outage(source, now),
            [id] => Some(format!("Broker {id} does not answer, so its figures are missing.")),
            ids => Some(format!(
                "Brokers {} do not answer, so their figures are missing.",
                ids.join(", ")
            )),
        };
        let denial =
            "Without Describe on the cluster, you see only your own traffic, and no sizes.";
        let denial = self.partitions.is_denied.then(|| (Tone::Dim, denial.to_owned()));
        warning.map(|text| (Tone::Warning, text)).or(denial)
    }

    fn outage(&self, source: Source, now: Instant) -> Option<String> {
        let PollStatus { answered_at, error, .. } = &self.statuses[source as usize];
        let age = answered_at.map(|at| Value::time(Duration::from_secs((now - at).as_secs())));
        match (age, error) {
            _ if self.is_current(source, now) => None,
            (Some(age), Some(error)) => Some(format!("The figures are {age} old: {error}")),
            (Some(age), None) => Some(format!("The figures are {age} old.")),
            (None, error) => error.as_ref().map(|error| format!("There are no figures: {error}")),
        }
    }

    /// Returns the two figures that an item's charts show, as far as they are current.
    pub(super) fn point(&self, item: &Item, now: Instant) -> Point {
        let source = match item {
            Item::Partition(_) => Source::Partitions,
            Item::Group(_) => Source::Groups,
            _ => Source::Clients,
        };
        self.figures(item).filter(|_| self.is_current(source, now)).unwrap_or_default()
    }

    fn figures(&self, item: &Item) -> Option<Point> {
        Some(match item {
            Item::Cluster => traffic(self.clients.topics.values()).map(Some),
            Item::Topic(name) => traffic(self.clients.topics.get(name)).map(Some),
            Item::Client(name) => traffic(&self.clients.all.get(name)?.topics).map(Some),
            Item::Partition(id) => {
                let partition = self.partitions.get(id)?;
                [partition.records_per_second, partition.size_bytes]
            }
            Item::Group(name) => {
                let group = self.groups.all.get(name)?;
                [group.lag(None), group.backlog(None).map(|backlog| backlog.age_ms.unwrap_or(0))]
            }
        })
    }

    /// Returns the items with traffic or lag.
    pub(super) fn active(&self) -> impl Iterator<Item = Item> {
        let topics = self.clients.topics.iter().filter(|(_, topic)| traffic([*topic]) != [0, 0]);
        let groups = self.groups.all.iter().filter(|(_, group)| group.lag(None) > Some(0));
        let clients = self.clients.all.iter().filter(|(_, client)| client.bytes() != (0, 0));
        let partitions =
            self.partitions.all.iter().filter(|partition| partition.records_per_second > Some(0));
        (topics.map(|(name, _)| Item::Topic(name.clone())))
            .chain(groups.map(|(name, _)| Item::Group(name.clone())))
            .chain(clients.map(|(name, _)| Item::Client(name.clone())))
            .chain(partitions.map(|partition| Item::Partition(partition.id.clone())))
    }
}

/// Returns the total rates of bytes that are written and read.
pub(super) fn traffic<'a>(topics: impl IntoIterator<Item = &'a TopicActivity>) -> [i64; 2] {
    topics.into_iter().fold([0, 0], |[written, read]: [i64; 2], topic| {
        [written.saturating_add(topic.bytes_in), read.saturating_add(topic.bytes_out)]
    })
}
