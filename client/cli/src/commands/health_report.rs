//! Collects the facts for the health report, with which `doctor` and `top` begin.

use std::cmp::Reverse;
use std::time::Duration;

use client::admin::Admin;
use client::error::Error;
use client::health::{Finding, HealthReport, PipelineFacts, Problem, Severity};
use futures::future::join_all;
use protocol::ErrorCode;
use protocol::extension::DescribePipelines;
use protocol::ids::NodeId;
use tokio::time::timeout;

use super::cluster::cause;
use super::cluster::checks::{self, Check};
use super::cluster::snapshot::{CONNECT_TIMEOUT, ClusterSnapshot};

/// The time after which a cluster that has not described itself counts as down.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(10);

const SEE_DOCTOR: &str = "`sapwood doctor` checks everything.";
/// The advice for a broker whose report is missing.
pub(super) const SEE_HEALTH: &str = "`sapwood cluster health` checks each broker.";

/// Returns the health report of the cluster and its pipelines. A request that fails becomes a
/// finding.
///
/// It costs one request for the metadata of all topics, two small ones, and one to each broker,
/// which responds from its memory.
pub(super) async fn health_report(admin: &Admin) -> HealthReport {
    let snapshot = match timeout(SNAPSHOT_TIMEOUT, Box::pin(ClusterSnapshot::of(admin))).await {
        Ok(Ok(snapshot)) => snapshot,
        Ok(Err(error)) => return single_finding(failure(&error)),
        Err(_) => {
            return single_finding(finding(
                Severity::Error,
                "the cluster does not respond",
                SEE_DOCTOR,
            ));
        }
    };
    let pipelines = PipelineReports::ask(admin, snapshot.responding().map(|broker| broker.id));
    let (of_cluster, pipelines) = tokio::join!(of_cluster(admin, &snapshot), pipelines);
    let pipelines = pipelines.with_unreachable(&snapshot);
    let mut findings = Vec::from_iter(of_cluster.into_iter().chain(pipelines.silent_broker()));
    findings.extend(
        Problem::merged(&pipelines.facts.problems()).into_iter().map(|(_, finding)| finding),
    );
    findings.sort_by_key(|finding| Reverse(finding.severity));
    let cluster = match snapshot.controller {
        Ok(_) => "The cluster is healthy.",
        Err(_) => "The brokers respond, but the state of the controllers is unknown.",
    };
    HealthReport { findings, summary: format!("{cluster} {}", pipelines.summary()) }
}

/// The responses of the brokers to a request for their facts about pipelines.
#[derive(Debug)]
pub(super) struct PipelineReports {
    pub(super) facts: PipelineFacts,
    /// True if a broker does not know the request.
    is_unsupported: bool,
    /// The first broker that has failed to respond.
    silent: Option<NodeId>,
}

impl PipelineReports {
    /// Asks these brokers, and waits a few seconds at most.
    pub(super) async fn ask(admin: &Admin, brokers: impl Iterator<Item = NodeId>) -> Self {
        Self::ask_with(admin, brokers, &DescribePipelines::default()).await
    }

    /// Like [`Self::ask`], but may ask only for the writes to some topics.
    pub(super) async fn ask_with(
        admin: &Admin,
        brokers: impl Iterator<Item = NodeId>,
        request: &DescribePipelines,
    ) -> Self {
        let ask = |id| async move {
            let response = admin.ask(id, request, "describe the pipelines");
            (id, timeout(CONNECT_TIMEOUT, response).await)
        };
        let mut all = Self { facts: PipelineFacts::default(), is_unsupported: false, silent: None };
        for (id, response) in join_all(brokers.map(ask)).await {
            match response {
                Ok(Ok(report)) => all.facts.reports.push(report),
                Ok(Err(error)) if error.code() == Some(ErrorCode::UnsupportedVersion) => {
                    all.is_unsupported = true;
                }
                _ => all.silent = all.silent.or(Some(id)),
            }
        }
        all.facts.are_complete = !all.is_unsupported && all.silent.is_none();
        all
    }

    /// Records the live brokers that were not asked, because they are unreachable.
    pub(super) fn with_unreachable(mut self, snapshot: &ClusterSnapshot) -> Self {
        self.facts.are_complete &= snapshot.unreachable.is_empty();
        self
    }

    /// Returns whether the report of a broker is missing, although the cluster supports them.
    pub(super) fn lacks_report(&self) -> bool {
        !self.facts.are_complete && !self.is_unsupported
    }

    /// Describes pipelines that have no problem.
    pub(super) fn summary(&self) -> String {
        if self.is_unsupported {
            "Its pipelines are not checked, because that needs Sapwood.".into()
        } else {
            self.facts.summary()
        }
    }

    /// Reports a broker that has a connection, but does not respond on it.
    pub(super) fn silent_broker(&self) -> Option<Finding> {
        let cause = format!("broker {} does not respond in time", self.silent?);
        Some(finding(Severity::Warning, &cause, SEE_HEALTH))
    }
}

/// Returns the causes of an outage, or else the warnings and the worst condition of partitions.
async fn of_cluster(admin: &Admin, snapshot: &ClusterSnapshot) -> Vec<Finding> {
    let mut findings = cause::all(snapshot);
    for finding in &mut findings {
        finding.advice = format!("{} {SEE_DOCTOR}", finding.advice);
    }
    if findings.iter().all(|finding| finding.severity != Severity::Error) {
        findings.extend(of_partitions(admin, snapshot).await);
    }
    findings
}

async fn of_partitions(admin: &Admin, snapshot: &ClusterSnapshot) -> Option<Finding> {
    let checks = match timeout(CONNECT_TIMEOUT, checks::of_partitions(admin, snapshot)).await {
        Ok(Ok(checks)) => checks,
        Ok(Err(error)) => return Some(failure(&error)),
        Err(_) => {
            return Some(finding(Severity::Warning, "some replicas are not in sync", SEE_DOCTOR));
        }
    };
    let [leaders, replicas, writes] =
        <[Check; 3]>::try_from(checks).expect("there are three checks");
    let conditions = [
        (leaders, Severity::Error, "partitions are offline"),
        (writes, Severity::Error, "partitions reject writes"),
        (replicas, Severity::Warning, "partitions are under-replicated"),
    ];
    let (check, severity, statement) = conditions.into_iter().find(|(check, ..)| !check.is_ok())?;
    Some(finding(severity, &format!("{statement}: {}", check.problems.join(", ")), SEE_DOCTOR))
}

fn single_finding(finding: Finding) -> HealthReport {
    HealthReport { findings: vec![finding], summary: String::new() }
}

fn failure(error: &Error) -> Finding {
    let advice = error.advice().map_or_else(|| SEE_DOCTOR.to_owned(), |advice| sentence(&advice));
    finding(Severity::Error, &error.to_string(), &advice)
}

fn finding(severity: Severity, phrase: &str, advice: &str) -> Finding {
    Finding { severity, cause: sentence(phrase), advice: advice.to_owned() }
}

/// Turns the phrase of an error or a check into a sentence.
pub(super) fn sentence(phrase: &str) -> String {
    let mut chars = phrase.chars();
    let first = String::from_iter(chars.next().map(|first| first.to_ascii_uppercase()));
    format!("{first}{}.", chars.as_str().trim_end_matches('.'))
}
