//! The health report about pipelines, from the rules of [`client::health`], as findings of the
//! console.

use axum::extract::State;
use axum::response::Redirect;
use client::Error;
use client::health::{self, PipelineFacts, Problem, ProblemKind};
use maud::{Html, html};
use protocol::acl::Operation;
use server::Broker;

use super::context::PageContext;
use super::controls::on_cluster;
use super::diagnosis::{Finding, Severity};
use super::form::{Done, Form};
use super::viewer::Viewer;
use crate::auth::Mode;
use crate::state::{Console, SNAPSHOT_WAIT};

/// The maximum number of buttons below a finding. The others appear as these are dismissed.
const BUTTONS_MAX: usize = 10;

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
        broker.platform().workers.block_in_place_if(is_large(facts), || {
            let facts = viewer.restrict(facts);
            let problems = facts.problems();
            let merged = Problem::merged(&problems).into_iter().zip(Problem::alike(&problems));
            let findings =
                merged.map(|((kind, found), alike)| finding(kind, found, alike)).collect();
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

/// Returns the buttons that dismiss the problems behind a finding, if the viewer may use them.
pub(super) fn dismissal_form(context: &PageContext, finding: &Finding) -> Option<Html> {
    let (operation, resource, name) = on_cluster(Operation::AlterConfigs);
    let may_dismiss = context.mode == Mode::ReadWrite && context.may(operation, resource, name);
    if finding.dismissible.is_empty() || !may_dismiss {
        return None;
    }
    let buttons = html! {
        @for (id, subject) in &finding.dismissible {
            button name="id" value=(id) title="Make this a note for everyone, until it happens again or gets worse" {
                "Dismiss"
                @if finding.dismissible.len() > 1 { " " (subject) }
            }
        }
    };
    Some(context.form("/dismiss", None, &buttons))
}

/// Handles `/dismiss`. The broker that stores the dismissal checks the user's permission.
pub(super) async fn dismiss(
    State(console): State<Console>,
    viewer: Viewer,
    form: Form,
) -> Redirect {
    let change = async {
        let facts = console.pipelines(SNAPSHOT_WAIT).await;
        let wanted = [form.fields.text("id").to_owned()];
        let broker = console.broker().expect("a form needs a broker that has started");
        let plan = broker.platform().workers.block_in_place_if(is_large(&facts), || {
            viewer.restrict(&facts).plan_dismissal(&wanted)
        });
        let plan =
            plan.map_err(|_| Error::Invalid("this warning has ended, or is dismissed".into()))?;
        form.admin.dismiss(&plan).await?;
        console.forget_pipelines();
        let message = "Dismissed the warning. It returns if it happens again, or gets worse.";
        Ok(Done { message: message.into(), next: "/".into() })
    };
    form.finish("/", change).await
}

/// Returns whether there are too many facts to evaluate on a thread that also serves clients.
fn is_large(facts: &PipelineFacts) -> bool {
    let sizes = facts.reports.iter().map(|report| {
        let writers: usize = report.topics.iter().map(|topic| 1 + topic.writers.len()).sum();
        writers + report.refusals.len() + report.backlogs.len() + report.failed_jobs.len()
    });
    sizes.sum::<usize>() > INLINE_FACTS_MAX
}

fn finding(kind: ProblemKind, found: health::Finding, alike: &[Problem]) -> Finding {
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
        | K::FailingDeadLetters
        | K::FailingJobs
        | K::RebalanceLoop
        | K::FallingBehind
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
    let mut dismissible = Vec::new();
    for problem in alike.iter().take(BUTTONS_MAX) {
        if let Some(id) = problem.dismissal_id() {
            dismissible.push((id, problem.subject.clone()));
        }
    }
    Finding { severity, cause, effects: Vec::new(), advice, details: details.into(), dismissible }
}
