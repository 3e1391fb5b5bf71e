//! `sapwood doctor --dismiss`: turns warnings of the health report into notes, for everyone.

use std::collections::BTreeSet;
use std::io::Write;

use client::admin::Admin;
use client::health::{Problem, ProblemKind};
use client::untrusted::{printable, shell_word};
use client::wording::shortened;

use crate::commands::cluster::snapshot::ClusterSnapshot;
use crate::commands::health_report::{PipelineReports, SEE_HEALTH};
use crate::failure::Failure;

/// Dismisses the warnings that each of `wanted` selects, or none if one selects nothing.
pub(super) async fn run(
    admin: &Admin,
    wanted: &[String],
    out: &mut (dyn Write + Send),
) -> Result<(), Failure> {
    let snapshot = Box::pin(ClusterSnapshot::of(admin)).await?;
    let brokers = snapshot.responding().map(|broker| broker.id);
    let collected = PipelineReports::ask(admin, brokers).await.with_unreachable(&snapshot);
    let plan = match collected.facts.plan_dismissal(wanted) {
        Ok(plan) => plan,
        Err(unknown) => return Err(nothing_to_dismiss(unknown, &collected)),
    };
    admin.dismiss(&plan).await?;
    for problem in &plan.problems {
        writeln!(out, "dismissed: {}", problem.finding.cause)?;
    }
    Ok(())
}

/// Explains why `wanted` selects no warning that can be dismissed.
fn nothing_to_dismiss(wanted: &str, collected: &PipelineReports) -> Failure {
    let kind = wanted.split_once(':').map_or(wanted, |(kind, _)| kind);
    let kinds = ProblemKind::ALL.map(ProblemKind::name);
    if !kinds.contains(&kind) {
        return Failure::usage(format!("unknown kind of finding \"{kind}\""))
            .advise("use KIND:NAME or KIND, such as silent_topic:logs")
            .suggest(kind, kinds.into_iter());
    }

    let problems = collected.facts.problems();
    let selected = Vec::from_iter(problems.iter().filter(|problem| problem.is_selected_by(wanted)));
    if selected.iter().any(|problem| !problem.is_dismissed()) {
        return Failure::usage(format!("{wanted} cannot be dismissed")).because(
            "errors, notes, and warnings about limits, slow commits or groups that fall behind \
            stay until their cause ends",
        );
    }
    if !selected.is_empty() {
        return Failure::existing(format!("{wanted} is already dismissed"));
    }

    let failure = Failure::missing(format!("{wanted} matches no current warning"));
    if collected.lacks_report() {
        return failure.because("not all brokers report their pipelines").advise(SEE_HEALTH);
    }
    let of_kind = problems.iter().filter(|problem| problem.kind.name() == kind);
    let mut ids = dismissal_ids(of_kind);
    if ids.is_empty() {
        ids = shortened(dismissal_ids(problems.iter()));
    }
    if ids.is_empty() {
        return failure.because("none of the findings that you may see can be dismissed");
    }
    failure.advise(format!("these can be dismissed: {}", ids.join(", ")))
}

/// Returns the ids of the problems that can be dismissed, sorted, and quoted for a shell.
fn dismissal_ids<'a>(problems: impl Iterator<Item = &'a Problem>) -> Vec<String> {
    let ids = BTreeSet::from_iter(problems.filter_map(Problem::dismissal_id));
    ids.iter().map(|id| shell_word(&printable(id))).collect()
}
