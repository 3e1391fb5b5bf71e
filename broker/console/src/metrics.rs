//! Serves `/metrics`, in Prometheus' text format.

use std::sync::Arc;

use axum::extract::{Extension, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use client::health::{PipelineFacts, ProblemKind};
use protocol::impersonation::Impersonation;
use server::Broker;
use server::coordinators::positions::Group;
use server::link;
use server::telemetry::rows::*;
use server::telemetry::{Compat, Page};
use tokio::task::JoinError;

use super::allowance::Allowance;
use super::derived::Threads;
use super::observer::ANSWER_WAIT;
use super::search::Turns;
use super::state::Console;
use super::{observe, transactions};

/// The maximum number of subjects of one kind of problem that get a series of their own.
const SUBJECTS_MAX: usize = 10;

/// Limits the pages that are rendered at once, because a page can only be charged when its size is known.
static RENDERING: Turns = Turns::new(4, 2);

/// Handles `/metrics`.
pub(crate) async fn page(
    State(console): State<Console>,
    user: Option<Extension<Impersonation>>,
) -> Response {
    let _turn = match console.broker().zip(user) {
        Some((broker, Extension(user))) => {
            Some(RENDERING.take(&Allowance::of(broker, &user)).await)
        }
        None => None,
    };
    let compat = console.compat.clone();
    match text(&console, &compat).await {
        Ok(text) => ([(header::CONTENT_TYPE, Page::CONTENT_TYPE)], text).into_response(),
        Err(error) => {
            let message = format!("cannot render the metrics: {error}\n");
            (StatusCode::INTERNAL_SERVER_ERROR, message).into_response()
        }
    }
}

/// Returns the page. While the broker recovers, the page contains only the process metrics.
pub(crate) async fn text(console: &Console, compat: &[Compat]) -> Result<String, JoinError> {
    let Some(broker) = console.broker() else {
        let mut page = Page::new(compat);
        observe::process(console, &mut page);
        return Ok(page.finish(&DROPPED_SERIES));
    };
    let (groups, facts) =
        tokio::join!(broker.groups_with_lag(ANSWER_WAIT), facts_to_report(console, broker));
    let transactions = transactions::coordinated(broker).await;
    let (broker, compat, console) = (broker.clone(), compat.to_vec(), console.clone());
    let threads = Threads::now();
    // This looks at every partition and at the file systems, which could block a thread that serves clients.
    let write = move || {
        broker.metrics().page(&compat, |page| {
            observe::process(&console, page);
            observe::broker(&broker, page);
            link::metrics::observe(&broker, page);
            observe::groups(&groups, page);
            pipeline(&broker, &groups, page);
            if let Some(facts) = &facts {
                problems(facts, page);
            }
            observe::transactions(&broker, &transactions, page);
            console.derived.observe(&broker, threads, page);
        })
    };
    tokio::task::spawn_blocking(write).await
}

/// Returns the facts about pipelines on the one broker that reports their problems, so that a round of scrapes collects them once.
async fn facts_to_report(console: &Console, broker: &Broker) -> Option<Arc<PipelineFacts>> {
    let reporter = broker.image().brokers().active().map(|it| it.id).min()?;
    if reporter == broker.node_id() { Some(console.pipelines(ANSWER_WAIT).await) } else { None }
}

/// Adds the problems that the verdict finds in pipelines.
fn problems(facts: &PipelineFacts, page: &mut Page) {
    let problems = facts.problems();
    for kind in ProblemKind::ALL {
        let mut found =
            problems.iter().filter(|it| it.kind == kind && it.needs_attention()).peekable();
        if found.peek().is_none() {
            page.sample(&PIPELINE_PROBLEMS, &[kind.name(), ""], 0.0);
        }
        for problem in found.by_ref().take(SUBJECTS_MAX) {
            page.sample(&PIPELINE_PROBLEMS, &[kind.name(), &problem.subject], 1.0);
        }
        if let others @ 1.. = found.count() {
            page.sample(&PIPELINE_PROBLEMS, &[kind.name(), "(others)"], others as f64);
        }
    }
}

/// Adds the lag of groups as a time, and the use of quotas.
fn pipeline(broker: &Broker, groups: &[Group], page: &mut Page) {
    let seconds = |ms: i64| ms as f64 / 1000.0;
    for group in groups {
        group
            .backlogs
            .first()
            .into_iter()
            .for_each(|it| page.sample(&GROUP_IDLE, &[&it.group], seconds(it.idle_ms)));
        for it in &group.backlogs {
            let labels = [&*it.group, &*it.topic];
            let times = [
                (&GROUP_LAG_SECONDS, it.age_ms.or(Some(0))),
                (&GROUP_STALLED, Some(it.stalled_ms)),
                (&GROUP_CATCH_UP, it.catch_up_ms),
                (&GROUP_EXPIRES, it.expires_ms),
            ];
            times
                .into_iter()
                .filter_map(|(row, ms)| Some((row, ms?)))
                .for_each(|(row, ms)| page.sample(row, &labels, seconds(ms)));
            page.sample(&GROUP_DELETED_UNREAD, &labels, it.deleted_unread as f64);
        }
    }
    for it in broker.quota_usage() {
        let (labels, (limit, used)) = (
            [&it.key, &it.user, &it.client_id, &it.address, &it.topic].map(String::as_str),
            it.limit_and_use(),
        );
        page.sample(&QUOTA_LIMIT, &labels, limit);
        page.sample(&QUOTA_USED, &labels, used);
        page.sample(&QUOTA_THROTTLED, &labels, seconds(it.throttled_ms));
    }
}
