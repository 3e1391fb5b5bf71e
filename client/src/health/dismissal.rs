//! Dismissals: an operator's statement that a warning is expected.
//!
//! Each is a member `KIND:NAME:TIME` of the cluster-wide setting [`DISMISSALS_KEY`], where the time
//! is in milliseconds since 1970, by the brokers' clocks. It covers a warning of that kind about
//! that name, if its cause had already begun at that time. So nothing has to delete it when the
//! problem ends: the next occurrence begins later.

use std::collections::{BTreeMap, BTreeSet};

use protocol::extension::Pipelines;

use super::display;
use super::problem::{Problem, ProblemKind};
use super::report::Severity;

/// The key of the brokers' setting that holds the dismissals.
pub const DISMISSALS_KEY: &str = "health.dismissed.findings";

/// The age from which a dismissal that covers no problem is removed. Until then, its problem may
/// only be hidden by a failover.
const KEPT_MS: i64 = 3_600_000;

/// The time for which the cause of a problem has lasted. Only such a problem can be dismissed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Occurrence {
    /// The topic, the group, or the address of the client. It is not safe to print.
    name: String,
    lasted_ms: i64,
    is_dismissed: bool,
}

impl Occurrence {
    /// Returns the value for [`Problem::occurrence`].
    pub(super) fn of(name: &str, lasted_ms: i64) -> Option<Self> {
        Some(Self { name: name.to_owned(), lasted_ms, is_dismissed: false })
    }
}

impl Problem {
    /// Returns the id by which an operator can dismiss it, such as `silent_topic:logs`, which is
    /// not safe to print. Returns `None` unless it is a warning whose beginning is known.
    pub fn dismissal_id(&self) -> Option<String> {
        let occurrence = self.occurrence.as_ref()?;
        (self.finding.severity == Severity::Warning).then(|| id(self.kind, &occurrence.name))
    }

    /// Returns whether `word` is its kind, or its `KIND:NAME`, even if it cannot be dismissed.
    pub fn is_selected_by(&self, word: &str) -> bool {
        let name = self.occurrence.as_ref().map_or(&self.subject, |occurrence| &occurrence.name);
        word == self.kind.name() || word == id(self.kind, name)
    }

    /// Returns whether an operator has dismissed it, which has made it a notice.
    pub fn is_dismissed(&self) -> bool {
        self.occurrence.as_ref().is_some_and(|occurrence| occurrence.is_dismissed)
    }
}

/// The dismissals that the brokers report.
#[derive(Debug)]
pub(super) struct Dismissals<'a> {
    /// The members of the setting, each with its time, by id.
    by_id: BTreeMap<&'a str, BTreeSet<(i64, &'a str)>>,
    /// The time of the fastest clock. The same clock dates a dismissal and measures its age, so
    /// its error cancels out.
    now_ms: i64,
}

impl<'a> Dismissals<'a> {
    /// Ignores the members of the setting that are malformed.
    pub(super) fn of(reports: &'a [Pipelines]) -> Self {
        let mut by_id = BTreeMap::<_, BTreeSet<_>>::new();
        for member in reports.iter().flat_map(|report| &report.dismissals) {
            if let Some((id, time_ms)) = parse(member) {
                by_id.entry(id).or_default().insert((time_ms, member.as_str()));
            }
        }
        let now_ms = reports.iter().map(|report| report.wall_time_ms).max().unwrap_or(0);
        Self { by_id, now_ms }
    }

    /// Turns a problem that is dismissed into a notice. If it is not, and is often intended, adds
    /// the command that dismisses it to its advice.
    pub(super) fn apply(&self, problem: &mut Problem) {
        use ProblemKind as K;
        let Some(id) = problem.dismissal_id() else { return };
        let Problem { kind, finding, occurrence: Some(occurrence), .. } = problem else { return };
        let began_ms = self.now_ms.saturating_sub(occurrence.lasted_ms);
        // A time in the future would cover every occurrence until then.
        let covers = |(time_ms, _): &(i64, &str)| (began_ms..=self.now_ms).contains(time_ms);
        if self.by_id.get(id.as_str()).is_some_and(|members| members.iter().any(covers)) {
            occurrence.is_dismissed = true;
            finding.severity = Severity::Notice;
            finding.advice = format!(
                "It returns if it happens again, or gets worse. \
                `sapwood cluster config unset {DISMISSALS_KEY}` restores all dismissed findings."
            );
        } else if matches!(kind, K::SilentTopic | K::SilentClient | K::StoppedGroup) {
            let placeholder = format!("{}:NAME", kind.name());
            let id = display::argument(&id, &placeholder);
            finding.advice +=
                &format!(" If this is intended, run `sapwood doctor --dismiss {id}`.");
        }
    }

    /// Returns the member of the setting that dismisses a problem now.
    pub(super) fn member(&self, id: &str) -> String {
        format!("{id}:{}", self.now_ms)
    }

    /// Returns the members that are old, and cover none of these problems.
    pub(super) fn obsolete(&self, problems: &[Problem]) -> Vec<&'a str> {
        let mut in_use = BTreeSet::new();
        for problem in problems {
            if let Some(occurrence) = &problem.occurrence
                && occurrence.is_dismissed
            {
                in_use.insert(id(problem.kind, &occurrence.name));
            }
        }
        let mut obsolete = Vec::new();
        for (id, members) in &self.by_id {
            // The newest member covers whatever an older one does.
            let needed = usize::from(in_use.contains(*id));
            for (time_ms, member) in members.iter().rev().skip(needed) {
                if self.now_ms.abs_diff(*time_ms) > KEPT_MS.unsigned_abs() {
                    obsolete.push(*member);
                }
            }
        }
        obsolete
    }
}

/// Removes the dismissals that are about none of the report's facts. After
/// [`Pipelines::restrict`], they then name nothing that the user may not see.
pub fn retain_relevant_dismissals(report: &mut Pipelines) {
    use ProblemKind as K;
    if report.dismissals.is_empty() {
        return;
    }
    let mut topics = BTreeSet::new();
    let mut addresses = BTreeSet::new();
    let mut groups = BTreeSet::new();
    for writes in &report.topics {
        topics.insert(escaped(&writes.topic));
        addresses.extend(writes.writers.iter().map(|writer| escaped(&writer.client.address)));
    }
    addresses.extend(report.refusals.iter().map(|refusal| escaped(&refusal.client.address)));
    groups.extend(report.backlogs.iter().map(|backlog| escaped(&backlog.group)));
    groups.extend(report.dropouts.iter().map(|dropouts| escaped(&dropouts.group)));
    groups.extend(report.failed_jobs.iter().map(|jobs| escaped(&jobs.group)));
    report.dismissals.retain(|member| {
        let Some((kind, name)) = parse(member).and_then(|(id, _)| id.split_once(':')) else {
            return false;
        };
        match K::ALL.into_iter().find(|known| known.name() == kind) {
            None => false,
            Some(K::SilentTopic) => topics.contains(name),
            Some(
                K::SilentClient
                | K::RefusedLogin
                | K::RefusedAccess
                | K::RefusedTopic
                | K::RefusedRecords
                | K::RefusedJoin,
            ) => addresses.contains(name),
            Some(_) => groups.contains(name),
        }
    });
}

fn id(kind: ProblemKind, name: &str) -> String {
    format!("{}:{}", kind.name(), escaped(name))
}

/// Percent-encodes the separator of the setting's members.
fn escaped(name: &str) -> String {
    name.replace('%', "%25").replace(',', "%2C")
}

/// Splits a member of the setting into its id and its time.
fn parse(member: &str) -> Option<(&str, i64)> {
    let (id, time) = member.rsplit_once(':')?;
    Some((id, time.parse().ok()?))
}
