//! `sapwood doctor --dismiss`: turns warnings of the health report into notes, for everyone.

use std::collections::BTreeSet;
use std::io::Write;

use client::admin::Admin;
use client::health::Problem;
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
        Err(unknown) => return Err(no_such_warning(unknown, &collected)),
    };
    admin.dismiss(&plan).await?;
    for problem in &plan.problems {
        writeln!(out, "dismissed: {}", problem.finding.cause)?;
    }
    Ok(())
}

fn no_such_warning(unknown: &str, collected: &PipelineReports) -> Failure {
    let failure = Failure::missing(format!("there is no warning {unknown} to dismiss"));
    if collected.lacks_report() {
        return failure.because("not all brokers report their pipelines").advise(SEE_HEALTH);
    }
    let problems = collected.facts.problems();
    let ids = BTreeSet::from_iter(problems.iter().filter_map(Problem::dismissal_id));
    if ids.is_empty() {
        return failure.because("none of the current findings can be dismissed");
    }
    let ids = shortened(ids.iter().map(|id| shell_word(&printable(id))).collect());
    failure.advise(format!("these can be dismissed: {}", ids.join(", ")))
}
