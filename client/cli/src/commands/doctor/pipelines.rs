//! Checks the pipelines, with the rules of [`client::health`].

use client::admin::Admin;
use client::health::Problem;

use super::finding::{CheckStatus, Finding};
use crate::commands::cluster::snapshot::ClusterSnapshot;
use crate::commands::health_report::{PipelineReports, SEE_HEALTH};

/// The name of the check that passes if the pipelines have no problem.
pub(super) const CHECK: &str = "pipelines";

/// Returns a finding for each kind of problem, and a summary unless something needs attention.
pub(super) async fn all(admin: &Admin, snapshot: &ClusterSnapshot) -> Vec<Finding> {
    let brokers = snapshot.responding().map(|broker| broker.id);
    let collected = PipelineReports::ask(admin, brokers).await.with_unreachable(snapshot);
    let problems = Problem::merged(&collected.facts.problems()).into_iter();
    let mut findings =
        Vec::from_iter(collected.silent_broker().map(|finding| Finding::of_rule(CHECK, finding)));
    findings.extend(
        problems.map(|(kind, finding)| Finding::of_rule(&kind.name().replace('_', " "), finding)),
    );
    if findings.iter().all(|finding| finding.status == CheckStatus::Ok) {
        let summary = if collected.lacks_report() {
            Finding::warning(CHECK, collected.summary(), SEE_HEALTH)
        } else {
            Finding::ok(CHECK, collected.summary())
        };
        findings.push(Finding { has_sentences: true, ..summary });
    }
    findings
}
