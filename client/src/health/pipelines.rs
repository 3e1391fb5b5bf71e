//! The facts about pipelines from all brokers. docs/decisions/health-report.md explains the rules
//! that evaluate them.

use std::collections::BTreeSet;

use protocol::extension::Pipelines;

use super::problem::Problem;
use super::{groups, limits, refusals, silence, timing};
use crate::wording::counted;

/// The reports of the live brokers about pipelines.
#[derive(Clone, Debug, Default)]
pub struct PipelineFacts {
    /// One report from each broker that has given one.
    pub reports: Vec<Pipelines>,
    /// True if no live broker's report is missing.
    pub are_complete: bool,
}

impl PipelineFacts {
    /// Returns the problems, the most severe first, and causes before their effects. A kind has one
    /// problem for each subject.
    pub fn problems(&self) -> Vec<Problem> {
        let mut refused = refusals::persistent(&self.reports);
        let mut problems = Vec::from_iter(refused.iter().copied().map(refusals::problem));
        problems.extend(limits::problems(&self.reports));
        problems.extend(groups::problems(&self.reports));
        let commit_waits = self.reports.iter().flat_map(|report| &report.commit_waits);
        problems.extend(commit_waits.map(groups::slow_commits));
        // A client that waits for a topic or a group can still write to other topics.
        refused.retain(|refusal| !refusals::only_waits(refusal));
        // The missing broker may get all the writes.
        if self.are_complete {
            problems.extend(silence::problems(&self.reports, &refused));
        }
        problems.sort_by_key(Problem::rank);
        let mut seen = BTreeSet::new();
        problems.retain(|problem| seen.insert((problem.kind, problem.subject.clone())));
        problems
    }

    /// Describes pipelines that have no problem, and says if facts are missing.
    pub fn summary(&self) -> String {
        if !self.are_complete {
            return "The state of the pipelines is unknown, because not all brokers report it."
                .into();
        }
        let topics = self.reports.iter().flat_map(|report| &report.topics);
        let busy =
            topics.filter(|writes| !timing::has_ended(&writes.timing)).map(|writes| &writes.topic);
        let mut summary = match BTreeSet::from_iter(busy).len() {
            0 => "No client is writing records at the moment.".to_owned(),
            busy => format!("Clients write to {}, and no group is stuck.", counted(busy, "topic")),
        };
        if self.reports.iter().any(|report| report.is_restricted) {
            summary += " This covers only the topics, groups and clients that you may describe.";
        }
        summary
    }

    /// Returns the time since the last write to a topic, in milliseconds. Brokers know only the
    /// writes since they started.
    pub fn last_write_ms(&self, topic: &str) -> Option<i64> {
        let topics = self.reports.iter().flat_map(|report| &report.topics);
        let times =
            topics.filter(|writes| writes.topic == topic).map(|writes| writes.timing.idle_ms);
        if self.are_complete { times.min() } else { None }
    }
}
