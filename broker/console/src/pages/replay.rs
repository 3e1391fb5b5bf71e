//! The dead letters of a share group: their number on the group's page, and the form that replays
//! them.

use std::time::Duration;

use axum::extract::Path;
use axum::response::Redirect;
use client::Error;
use client::replay::{Backlog, Partitioning, Replay, Report, position_group};
use client::untrusted::command_line;
use client::wording::counted;
use maud::{Html, html};
use protocol::acl::{Operation, ResourceType};
use protocol::ids::TopicName;
use server::scheduling::TenantLimiter;
use tokio::time::{Instant, timeout};

use super::context::PageContext;
use super::form::{Done, Form};
use super::layout::percent_encode;
use super::numbers;
use crate::query::{ClusterQuery, sentence};

/// The time for which a replay waits for a permit, and the time after which it reads no more dead
/// letters. Both leave a part of the form's time for the last transaction.
const PERMIT_WAIT: Duration = Duration::from_secs(2);
const READING_TIME: Duration = Duration::from_secs(5);
/// The size of the largest batch that the console replays from.
const BATCH_BYTES_MAX: usize = 4 << 20;
/// The reservation for a replay: a batch of dead letters and one of originals, each compressed and
/// decompressed, and the jobs, as records and in batches.
const REPLAY_BYTES: usize = 7 * BATCH_BYTES_MAX;
/// The number of failures that a message names.
const FAILURES_MAX: usize = 10;

/// Limits the replays that run at once on this broker.
static REPLAY_LIMITER: TenantLimiter = TenantLimiter::new(2, 1);

/// Renders the number of dead letters that wait, and the form.
pub(super) async fn section(
    context: &PageContext,
    cluster_query: &ClusterQuery,
    group: &str,
    topic: &TopicName,
) -> Html {
    let backlog = cluster_query.call(Backlog::of_group(&cluster_query.admin, group, topic)).await;
    let position = position_group(group);
    let needs = (Operation::Write, ResourceType::TransactionalId, position.as_str());
    let controls = html! {
        p.whole {
            "The records go back to their topics, where every group sees them again. Dead letters of other groups are skipped. "
            "For many records or large ones, use " code { (command_line("sapwood queue replay", group, "")) } "."
        }
        label {
            span { "If a record cannot be replayed" }
            select name="skip" { option value="0" { "stop there" } option value="1" { "skip it permanently" } }
        }
        label { span { "Type " code { (group) } " to confirm" } input name="group" required autocomplete="off"; }
        button.primary { "Replay dead letters" }
    };
    let form =
        context.form(&format!("/groups/{}/replay", percent_encode(group)), Some(needs), &controls);
    html! {
        h2 { "Dead letters" }
        @match backlog.map(|backlog| backlog.offsets()) {
            Ok(count) => {
                p { "Not replayed yet: " strong { (numbers::whole(count)) } " in " a href={ "/topics/" (topic) "/records" } { (topic) } }
                @if count > 0 { (context.disclosure("Replay dead letters", "group", &form)) }
            }
            Err(error) => p.quiet { "Their number is unknown. " (sentence(&error)) },
        }
    }
}

pub(super) async fn replay(Path(name): Path<String>, form: Form) -> Redirect {
    let back = format!("/groups/{}", percent_encode(&name));
    let change = async {
        if form.fields.text("group") != name {
            return Err(Error::Invalid(format!(
                "nothing was replayed: type \"{name}\" to confirm"
            )));
        }
        let plan = plan(&name, form.fields.text("skip") == "1");
        let busy = || Error::Invalid("the console is busy: try again later".into());
        let _permit = timeout(PERMIT_WAIT, REPLAY_LIMITER.acquire(form.allowance().tenant()))
            .await
            .map_err(|_| busy())?;
        let _reservation = form.allowance().try_reserve(REPLAY_BYTES).ok_or_else(busy)?;
        let mut report = Report::default();
        let result = plan.run(&form.admin, &mut report).await;
        let summary = summary(&plan, &report);
        match result {
            Ok(()) if report.failures.is_empty() => {
                Ok(Done { message: summary + ".", next: back.clone() })
            }
            Ok(()) => Err(Error::Invalid(summary)),
            Err(error) if report.remaining.is_none() => Err(error),
            Err(error) => Err(Error::Invalid(format!("{} {summary}", sentence(&error)))),
        }
    };
    form.finish(&back, change).await
}

fn plan(group: &str, skips_failures: bool) -> Replay {
    Replay {
        group: group.to_owned(),
        partitioning: Partitioning::Auto,
        from_start: false,
        is_dry_run: false,
        replayed_max: usize::MAX,
        skips_failures,
        failures_max: FAILURES_MAX,
        // The page shows only the final summary, and no progress.
        announce: |_| Ok(()),
        batch_bytes_max: BATCH_BYTES_MAX,
        deadline: Some(Instant::now() + READING_TIME),
    }
}

/// Returns sentences about a replay, without the last full stop.
fn summary(plan: &Replay, report: &Report) -> String {
    let mut sentences = vec![format!("Replayed {}", counted(report.total(), "dead letter"))];
    if report.skipped > 0 {
        let records = counted(report.skipped, "record");
        sentences.push(format!("Skipped {records} of other groups"));
    }
    if report.deleted > 0 {
        sentences.push(format!("Deleted before their replay: {}", numbers::whole(report.deleted)));
    }
    let outcome =
        if plan.skips_failures { "was skipped permanently" } else { "cannot be replayed" };
    sentences.extend(report.failures.iter().map(|failure| {
        format!("Offset {} of {} {outcome}: {}", failure.offset, failure.partition, failure.reason)
    }));
    let remaining = report.remaining.filter(|count| *count > 0);
    sentences.extend(remaining.map(|count| format!("Still to replay: {}", numbers::whole(count))));
    sentences.join(". ")
}
