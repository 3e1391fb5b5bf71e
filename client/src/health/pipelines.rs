//! The facts about pipelines from all brokers. docs/decisions/health-report.md explains the rules
//! that evaluate them.

use std::collections::BTreeSet;

use protocol::extension::Pipelines;

use super::dismissal::Dismissals;
use super::problem::Problem;
use super::{dropouts, groups, limits, queues, refusals, silence, timing};
use crate::wording::counted;

/// The reports of the live brokers about pipelines.
#[derive(Clone, Debug, Default)]
pub struct PipelineFacts {
    /// One report from each broker that has given one.
    pub reports: Vec<Pipelines>,
    /// True if no live broker's report is missing.
    pub are_complete: bool,
}

/// The change that dismisses some warnings. [`Admin::dismiss`](crate::admin::Admin::dismiss) makes
/// it.
#[derive(Clone, Debug, Default)]
pub struct DismissalPlan {
    /// The warnings.
    pub problems: Vec<Problem>,
    /// The new members of the setting.
    pub(crate) added: Vec<String>,
    /// The members that are no longer needed.
    pub(crate) obsolete: Vec<String>,
}

impl PipelineFacts {
    /// Returns the problems, the most severe first, and causes before their effects. A kind has one
    /// problem for each subject. Those that are dismissed come last, as notices.
    pub fn problems(&self) -> Vec<Problem> {
        let mut refused = refusals::persistent(&self.reports);
        let mut problems = Vec::from_iter(refused.iter().copied().map(refusals::problem));
        problems.extend(limits::problems(&self.reports));
        problems.extend(dropouts::problems(&self.reports));
        problems.extend(groups::problems(&self.reports));
        problems.extend(queues::problems(&self.reports));
        let commit_waits = self.reports.iter().flat_map(|report| &report.commit_waits);
        problems.extend(commit_waits.map(groups::slow_commits));
        // A client that waits for a topic or a group can still write to other topics.
        refused.retain(|refusal| !refusals::only_waits(refusal));
        // The missing broker may get all the writes.
        if self.are_complete {
            problems.extend(silence::problems(&self.reports, &refused));
        }
        // This precedes the removal of duplicates, so that a client whose silence in one topic is
        // dismissed is still reported for another.
        let dismissals = Dismissals::of(&self.reports);
        for problem in &mut problems {
            dismissals.apply(problem);
        }
        problems.sort_by_key(Problem::rank);
        let mut seen = BTreeSet::new();
        problems.retain(|problem| seen.insert((problem.kind, problem.subject.clone())));
        problems
    }

    /// Plans the dismissal of warnings. Each of `wanted` is a [`Problem::dismissal_id`], or the
    /// name of a kind for all its warnings. The error is the first one that selects no warning.
    pub fn plan_dismissal<'a>(&self, wanted: &'a [String]) -> Result<DismissalPlan, &'a str> {
        let dismissals = Dismissals::of(&self.reports);
        let problems = self.problems();
        let mut plan = DismissalPlan::default();
        let mut used = BTreeSet::new();
        for problem in &problems {
            let Some(id) = problem.dismissal_id() else { continue };
            let selectors =
                Vec::from_iter(wanted.iter().filter(|word| problem.is_selected_by(word)));
            if !selectors.is_empty() {
                used.extend(selectors);
                plan.added.push(dismissals.member(&id));
                plan.problems.push(problem.clone());
            }
        }
        if let Some(unknown) = wanted.iter().find(|word| !used.contains(word)) {
            return Err(unknown.as_str());
        }
        // With a part of the facts, a dismissal that is in use could seem obsolete.
        if self.are_complete && self.reports.iter().all(|report| !report.is_restricted) {
            plan.obsolete = dismissals.obsolete(&problems).into_iter().map(String::from).collect();
        }
        Ok(plan)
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
        let dismissed = self.dismissed_count();
        let mut summary = match BTreeSet::from_iter(busy).len() {
            0 => "No client is writing records at the moment.".to_owned(),
            // A dismissed group may well be stuck.
            busy if dismissed > 0 => format!("Clients write to {}.", counted(busy, "topic")),
            busy => format!("Clients write to {}, and no group is stuck.", counted(busy, "topic")),
        };
        if dismissed > 0 {
            summary += &format!(" An operator has dismissed {}.", counted(dismissed, "warning"));
        }
        if self.reports.iter().any(|report| report.is_restricted) {
            summary += " This covers only the topics, groups and clients that you may describe.";
        }
        summary
    }

    fn dismissed_count(&self) -> usize {
        if self.reports.iter().all(|report| report.dismissals.is_empty()) {
            return 0;
        }
        self.problems().iter().filter(|problem| problem.is_dismissed()).count()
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
