//! The health report about pipelines, from the rules of [`client::health`], as findings of the
//! console.

use client::health::{self, PipelineFacts, Problem, ProblemKind};
use server::Broker;

use super::diagnosis::{Finding, Severity};
use super::viewer::Viewer;

/// The maximum number of facts to evaluate on a thread that also serves clients.
const INLINE_FACTS_MAX: usize = 500;

/// The state of the pipelines, as far as a viewer may see it.
#[derive(Debug)]
pub(super) struct Pipelines {
    findings: Vec<Finding>,
    /// The text for pipelines without problems.
    pub(super) summary: String,
}

impl Pipelines {
    pub(super) fn evaluate(broker: &Broker, facts: &PipelineFacts, viewer: &Viewer) -> Self {
        let sizes = facts.reports.iter().map(|report| {
            let writers: usize = report.topics.iter().map(|topic| 1 + topic.writers.len()).sum();
            writers + report.refusals.len() + report.backlogs.len()
        });
        broker.platform().workers.block_in_place_if(sizes.sum::<usize>() > INLINE_FACTS_MAX, || {
            let facts = viewer.restrict(facts);
            let findings = Problem::merged(&facts.problems()).into_iter().map(finding).collect();
            Self { findings, summary: facts.summary() }
        })
    }

    /// Returns all findings, the worst first. Those of the cluster precede those of the same
    /// severity, because they may be the cause.
    pub(super) fn merged_with(self, mut of_cluster: Vec<Finding>) -> Vec<Finding> {
        of_cluster.extend(self.findings);
        of_cluster.sort_by_key(|finding| finding.severity);
        of_cluster
    }
}

fn finding((kind, found): (ProblemKind, health::Finding)) -> Finding {
    use ProblemKind as K;
    let details = match kind {
        K::LimitReached
        | K::LimitNear
        | K::RefusedLogin
        | K::RefusedAccess
        | K::RefusedTopic
        | K::RefusedRecords
        | K::RefusedJoin
        | K::SilentClient => "/clients",
        K::SilentTopic => "/topics",
        K::DeletedUnread
        | K::SlowCommits
        | K::NeverCommitted
        | K::StuckGroup
        | K::StoppedGroup
        | K::UnreadTopic => "/groups",
    };
    let severity = match found.severity {
        health::Severity::Error => Severity::Critical,
        health::Severity::Warning => Severity::Degraded,
        health::Severity::Notice => Severity::Notice,
    };
    let health::Finding { cause, advice, .. } = found;
    Finding { severity, cause, effects: Vec::new(), advice, details: details.into() }
}
