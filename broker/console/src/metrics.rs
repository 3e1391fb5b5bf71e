//! Serves `/metrics`, in Prometheus' text format.

use std::sync::Arc;

use axum::extract::{Extension, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use client::health::{PipelineFacts, ProblemKind, Severity};
use http_server::Allowance;
use protocol::impersonation::Impersonation;
use server::Broker;
use server::link;
use server::scheduling::TenantLimiter;
use server::telemetry::definitions::*;
use server::telemetry::{Compat, OTHERS, Page, PageLimits};
use tokio::task::JoinError;

use super::derived::Threads;
use super::observer::RESPONSE_WAIT;
use super::partition_metrics::{PartitionMetrics, reporter};
use super::state::Console;
use super::{group_metrics, observe, transactions};

/// The maximum number of subjects of one kind and severity that get a series of their own.
const SUBJECTS_MAX: usize = 100;

/// Limits the pages that are rendered at once, because a page can only reserve its memory when its
/// size is known.
static RENDER_LIMITER: TenantLimiter = TenantLimiter::new(4, 2);

/// Handles `/metrics`.
pub(crate) async fn page(
    State(console): State<Console>,
    user: Option<Extension<Impersonation>>,
) -> Response {
    let _permit = match console.broker().zip(user) {
        Some((broker, Extension(user))) => {
            Some(RENDER_LIMITER.acquire(Allowance::of(broker, &user).tenant()).await)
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
    let (lag, facts) = tokio::join!(
        broker.coordinators().groups_with_lag(RESPONSE_WAIT),
        facts_to_report(console, broker)
    );
    let transactions = transactions::coordinated(broker).await;
    let broker = broker.clone();
    let compat = compat.to_vec();
    let console = console.clone();
    let threads = Threads::now();
    // This looks at every partition and at the file systems, which could block a thread that serves
    // clients.
    let write = move || {
        // Move the whole sample, and not only its groups, so that the next one waits for this page.
        let lag = lag;
        let image = broker.image();
        let config = broker.config();
        let partitions_max = config.telemetry.metrics_partitions_max;
        let offsets_max = config.telemetry.metrics_group_offsets_max;
        let partitions = PartitionMetrics::read(&broker, &image, partitions_max);
        let limits = PageLimits {
            topics_max: partitions_max,
            chosen_topics: partitions.topics(),
            queues_max: offsets_max,
            has_details: config.telemetry.has_detailed_metrics(),
        };
        broker.metrics().page(&compat, &limits, |page| {
            observe::process(&console, page);
            observe::broker(&broker, &image, page);
            partitions.write(page);
            link::metrics::observe(broker.links(), page);
            group_metrics::write(&lag.groups, offsets_max, page);
            quotas(&broker, page);
            if let Some(facts) = &facts {
                problems(facts, page);
            }
            observe::transactions(&broker, &transactions, page);
            console.derived.observe(&broker, threads, page);
        })
    };
    tokio::task::spawn_blocking(write).await
}

/// Returns the facts about pipelines on the one broker that reports their problems, so that one
/// scrape of all brokers collects them once.
async fn facts_to_report(console: &Console, broker: &Broker) -> Option<Arc<PipelineFacts>> {
    let reporter = reporter(&broker.image())?;
    if reporter == broker.node_id() { Some(console.pipelines(RESPONSE_WAIT).await) } else { None }
}

/// Adds the problems that the health report finds in pipelines.
fn problems(facts: &PipelineFacts, page: &mut Page) {
    let problems = facts.problems();
    for kind in ProblemKind::ALL {
        let found = Vec::from_iter(
            problems.iter().filter(|problem| problem.kind == kind && problem.needs_attention()),
        );
        for (severity, label) in [(Severity::Error, "error"), (Severity::Warning, "warning")] {
            let mut alike = found.iter().filter(|problem| problem.finding.severity == severity);
            // With a zero, a selector that finds no series is known to be wrong.
            if alike.clone().next().is_none() {
                page.sample(&PIPELINE_PROBLEMS, &[kind.name(), label, ""], 0.0);
            }
            for problem in alike.by_ref().take(SUBJECTS_MAX) {
                page.sample(&PIPELINE_PROBLEMS, &[kind.name(), label, &problem.subject], 1.0);
            }
            if let others @ 1.. = alike.count() {
                page.sample(&PIPELINE_PROBLEMS, &[kind.name(), label, OTHERS], others as f64);
            }
        }
    }
    let dismissed = problems.iter().filter(|problem| problem.is_dismissed()).count();
    page.sample(&PIPELINE_DISMISSED, &[], dismissed as f64);
}

/// Adds the use of quotas.
fn quotas(broker: &Broker, page: &mut Page) {
    for usage in broker.access().quota_usage() {
        let labels = [&usage.key, &usage.user, &usage.client_id, &usage.address, &usage.topic]
            .map(String::as_str);
        let (limit, used) = usage.limit_and_use();
        page.sample(&QUOTA_LIMIT, &labels, limit);
        page.sample(&QUOTA_USED, &labels, used);
        page.sample(&QUOTA_THROTTLED, &labels, usage.throttled_ms as f64 / 1000.0);
    }
}
