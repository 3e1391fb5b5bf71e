//! The rule for topics and clients that have gone silent: their writes were steady, and the next
//! one is overdue on all brokers.

use std::collections::BTreeMap;

use protocol::extension::{ClientName, EventTiming, Pipelines, Refusal, TopicWrites};

use super::dismissal::Occurrence;
use super::display;
use super::problem::{Problem, ProblemKind};
use super::report::{Finding, Severity};
use super::timing::{has_ended, is_steady, max_wait_ms};

/// A silence is reported for this many times as long as the writes have lasted, so that a finished
/// bulk load is not reported for long.
const REPORTED_SPANS: i64 = 10;
/// The longest time for which a silence is reported, in milliseconds.
pub const SILENCE_REPORTED_MS_MAX: i64 = 24 * 3_600_000;
/// The longest time for which a client and its replacement write side by side.
const OVERLAP_MS_MAX: i64 = 300_000;

/// Returns the silent topics, and the silent clients of the other topics. It leaves out those that
/// a refusal explains.
pub(super) fn problems(reports: &[Pipelines], refused: &[&Refusal]) -> Vec<Problem> {
    let mut topics = BTreeMap::<&str, Vec<&TopicWrites>>::new();
    for writes in reports.iter().flat_map(|report| &report.topics) {
        topics.entry(&writes.topic).or_default().push(writes);
    }
    topics.into_iter().flat_map(|(name, seen)| Topic::of(name, &seen).problems(refused)).collect()
}

/// The writes to a topic through all brokers.
struct Topic<'a> {
    name: &'a str,
    timing: EventTiming,
    since_leader_change_ms: i64,
    /// Empty unless the brokers know all writers.
    writers: Vec<(&'a ClientName, EventTiming)>,
}

impl<'a> Topic<'a> {
    fn of(name: &'a str, seen: &[&'a TopicWrites]) -> Self {
        let mut writers = BTreeMap::<_, EventTiming>::new();
        if seen.iter().all(|writes| !writes.has_untracked_writers) {
            for writer in seen.iter().flat_map(|writes| &writes.writers) {
                let known = writers.entry(&writer.client).or_insert(writer.timing);
                *known = combined(*known, writer.timing);
            }
        }
        Self {
            name,
            timing: seen.iter().map(|writes| writes.timing).reduce(combined).unwrap_or_default(),
            since_leader_change_ms: seen
                .iter()
                .map(|writes| writes.since_leader_change_ms)
                .min()
                .unwrap_or(0),
            writers: writers.into_iter().collect(),
        }
    }

    fn problems(&self, refused: &[&Refusal]) -> Vec<Problem> {
        let is_refused = |client| refused.iter().any(|refusal| is_refusal_of(refusal, client));
        if self.is_silent(&self.timing) {
            let last = self
                .writers
                .iter()
                .min_by_key(|(_, timing)| timing.idle_ms)
                .map(|(client, _)| *client);
            let is_explained = last.is_some_and(is_refused);
            return Vec::from_iter((!is_explained).then(|| self.silent_topic(last)));
        }
        let silent = self.writers.iter().filter(|(client, timing)| {
            self.is_silent(timing) && !is_refused(client) && !self.is_replaced(client, timing)
        });
        silent.map(|(client, timing)| self.silent_client(client, timing)).collect()
    }

    /// Only a former leader may have seen the latest writes, so writers first get time to reach the
    /// new one.
    fn is_silent(&self, writes: &EventTiming) -> bool {
        let reported_ms = writes.span_ms.saturating_mul(REPORTED_SPANS);
        is_steady(writes)
            && writes.idle_ms.min(self.since_leader_change_ms) > max_wait_ms(writes)
            && writes.idle_ms < reported_ms.min(SILENCE_REPORTED_MS_MAX)
    }

    /// Returns whether the same user has begun to write under another name, as after a restart with
    /// a new address.
    fn is_replaced(&self, client: &ClientName, old: &EventTiming) -> bool {
        let overlap_ms = (old.span_ms / 2).min(OVERLAP_MS_MAX);
        self.writers.iter().any(|(other, new)| {
            new.idle_ms.saturating_add(new.span_ms) < old.idle_ms + overlap_ms
                && is_steady(new)
                && !has_ended(new)
                && other.principal == client.principal
        })
    }

    fn silent_topic(&self, last_writer: Option<&ClientName>) -> Problem {
        let topic = display::name(self.name);
        let idle = display::duration(self.timing.idle_ms);
        let check = last_writer.map_or_else(
            || "Check its producers.".to_owned(),
            |client| format!("Check its last writer, {}.", display::client(client)),
        );
        let finding = Finding {
            severity: Severity::Warning,
            cause: format!("Topic {topic} has gone silent: its last record arrived {idle} ago."),
            advice: self.advice(&self.timing, &check),
        };
        let subject = display::phrase(self.name);
        let occurrence = Occurrence::of(self.name, self.timing.idle_ms);
        Problem { kind: ProblemKind::SilentTopic, variant: 0, subject, finding, occurrence }
    }

    fn silent_client(&self, client: &ClientName, writes: &EventTiming) -> Problem {
        let subject = display::client_subject(client);
        let occurrence = Occurrence::of(&client.address, writes.idle_ms);
        let client = display::client(client);
        let idle = display::duration(writes.idle_ms);
        let topic = display::name(self.name);
        let finding = Finding {
            severity: Severity::Warning,
            cause: format!("Client {client} stopped writing to topic {topic} {idle} ago."),
            advice: self.advice(writes, "Check that it runs, and that it has input."),
        };
        Problem { kind: ProblemKind::SilentClient, variant: 0, subject, finding, occurrence }
    }

    fn advice(&self, writes: &EventTiming, check: &str) -> String {
        format!(
            "The writes had been steady for {}. {check} `sapwood client list --topic {}` shows who is connected.",
            display::duration(writes.span_ms),
            display::argument(self.name, "TOPIC"),
        )
    }
}

/// Combines the views of two brokers: the latest steady timing, with the latest write of either.
fn combined(one: EventTiming, other: EventTiming) -> EventTiming {
    let best = std::cmp::min_by_key(one, other, |timing| (!is_steady(timing), timing.idle_ms));
    EventTiming { idle_ms: one.idle_ms.min(other.idle_ms), ..best }
}

/// Returns whether a refusal is about this client. A client that fails early has not sent its id
/// yet.
fn is_refusal_of(Refusal { client: refused, .. }: &Refusal, client: &ClientName) -> bool {
    refused.address == client.address
        && (refused.client_id.is_empty() || refused.client_id == client.client_id)
}
