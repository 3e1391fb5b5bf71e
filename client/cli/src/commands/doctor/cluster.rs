//! Checks the advertised addresses of the brokers and the health of the cluster.

use client::cluster::{Broker, Cluster, ConnectionType};
use client::error::Kind;
use client::health::Severity;
use protocol::messages::ApiKey;

use super::finding::{CheckStatus, Finding, PASSED, RIGHTS};
use super::{disks, pipelines, queues, risks, store, transactions};
use crate::commands::cluster::cause;
use crate::commands::cluster::checks::{self, Check};
use crate::commands::cluster::survey::{Survey, Unreachable, responsive_admin};

/// The APIs that producers and consumers need.
const NEEDED: &[ApiKey] = &[
    ApiKey::Metadata,
    ApiKey::Produce,
    ApiKey::Fetch,
    ApiKey::ListOffsets,
    ApiKey::FindCoordinator,
    ApiKey::JoinGroup,
    ApiKey::OffsetCommit,
];

/// Checks each broker and the cluster's health. Returns the causes of an outage, and the other
/// findings.
pub(super) async fn all(cluster: &Cluster) -> (Vec<Finding>, Vec<Finding>) {
    let admin = responsive_admin(cluster).await;
    let survey = match Survey::of(&admin).await {
        Ok(survey) => survey,
        Err(error) => return (Vec::new(), vec![Finding::failed("cluster", &error)]),
    };
    let mut causes = Vec::new();
    let mut findings = Vec::new();
    if let Some(refusal) = refused_login(&survey) {
        causes.push(refusal);
    } else {
        for found in cause::all(&survey) {
            if found.severity == Severity::Error {
                causes.push(Finding::of_rule("cause", found));
            } else {
                findings.push(Finding::of_rule("controllers", found));
            }
        }
    }
    for broker in survey.view.brokers.values() {
        findings.push(advertised(admin.cluster(), &survey, broker).await);
    }
    findings.extend(risks::of_connections(cluster.options(), &survey).await);
    findings.extend(pipelines::all(&admin, &survey).await);
    // If the user is not authorized to inspect the cluster, report that only once, with advice.
    if let Err(error) = &survey.controller
        && error.kind() == Kind::Denied
    {
        findings.push(Finding { status: CheckStatus::Warning, ..Finding::failed(RIGHTS, error) });
        return (causes, findings);
    }
    findings.extend(checks::of_nodes(&survey).into_iter().map(finding));
    findings.extend(disks::all(&admin, &survey).await);
    findings.extend(Box::pin(store::all(&admin, &survey)).await);
    match checks::of_partitions(&admin, &survey).await {
        Ok(checks) => findings.extend(checks.into_iter().map(finding)),
        Err(error) => findings.push(Finding::failed("health", &error)),
    }
    let probed = checks::of_requests(&admin, &survey).await;
    let is_served = probed.iter().all(Check::is_ok);
    findings.extend(probed.into_iter().map(finding));
    findings.extend(risks::of_topics(&admin, &survey).await);
    findings.extend(risks::of_brokers(&admin, &survey).await);
    findings.push(transactions::hanging(&admin, &survey, is_served).await);
    if is_served && survey.unreachable.is_empty() {
        findings.extend(queues::all(&admin).await);
    }
    (causes, findings)
}

/// Finds a broker whose own login the others refuse, which looks like a broken network to all other
/// checks.
fn refused_login(survey: &Survey) -> Option<Finding> {
    for (id, failures) in &survey.peer_failures {
        let refusal = failures.iter().find(|failure| failure.is_login_refused);
        if let Some(other) = refusal.and_then(|failure| failure.broker) {
            let detail = format!(
                "broker {other} refuses the login of broker {id}: the brokers' own password or user has changed"
            );
            let advice = "restore it with `sapwood user passwd`, or update sasl.jaas.config and restart each broker; docs/operating/security.md shows how to change it without an outage";
            return Some(Finding::error("cause", detail, Some(advice.into())));
        }
    }
    None
}

fn finding(Check { name, problems }: Check) -> Finding {
    if problems.is_empty() {
        Finding::ok(name, PASSED)
    } else {
        Finding::error(name, problems.join("; "), None)
    }
}

/// Checks that a broker is reachable at its advertised address, and supports the APIs that are
/// needed.
async fn advertised(cluster: &Cluster, survey: &Survey, broker: &Broker) -> Finding {
    let check = format!("broker {} at {}", broker.id, broker.address);
    if let Some(Unreachable { detail, advice, .. }) = survey.unreachable.get(&broker.id) {
        return Finding::error(check, detail, advice.clone());
    }
    let connection = match cluster.node(broker.id, ConnectionType::Ordinary).await {
        Ok(connection) => connection,
        Err(error) => return Finding::failed(&check, &error),
    };
    let refused = |api: &&ApiKey| connection.versions().pick(**api, connection.address()).is_err();
    let missing: Vec<String> =
        NEEDED.iter().filter(refused).map(|api| format!("{api:?}")).collect();
    if !missing.is_empty() {
        let detail = format!("no common version of {}", missing.join(", "));
        return Finding::error(check, detail, Some("use Kafka 2.1 or newer".into()));
    }
    Finding::ok(check, "responds at its advertised address")
}
