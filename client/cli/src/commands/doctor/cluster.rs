//! Checks the advertised addresses of the brokers and the health of the cluster.

use client::cluster::{Broker, Cluster, ConnectionType};
use client::error::Kind;
use client::health::Severity;
use protocol::messages::ApiKey;

use super::finding::{CheckStatus, Finding, PASSED, PERMISSIONS};
use super::{disks, pipelines, queues, risks, store, transactions};
use crate::commands::cluster::cause;
use crate::commands::cluster::checks::{self, Check};
use crate::commands::cluster::snapshot::{ClusterSnapshot, Unreachable, responsive_admin};
use crate::commands::topic::compression;

/// The APIs that producers and consumers need.
const REQUIRED_APIS: &[ApiKey] = &[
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
    let snapshot = match ClusterSnapshot::of(&admin).await {
        Ok(snapshot) => snapshot,
        Err(error) => return (Vec::new(), vec![Finding::failed("cluster", &error)]),
    };
    let mut causes = Vec::new();
    let mut findings = Vec::new();
    if let Some(refusal) = refused_login(&snapshot) {
        causes.push(refusal);
    } else {
        for found in cause::all(&snapshot) {
            if found.severity == Severity::Error {
                causes.push(Finding::of_rule("cause", found));
            } else {
                findings.push(Finding::of_rule("controllers", found));
            }
        }
    }
    for broker in snapshot.view.brokers.values() {
        findings.push(check_broker(admin.cluster(), &snapshot, broker).await);
    }
    findings.extend(risks::of_connections(cluster.options(), &snapshot).await);
    findings.extend(pipelines::all(&admin, &snapshot).await);
    // If the user is not authorized to inspect the cluster, report that only once, with advice.
    if let Err(error) = &snapshot.controller
        && error.kind() == Kind::Denied
    {
        findings
            .push(Finding { status: CheckStatus::Warning, ..Finding::failed(PERMISSIONS, error) });
        return (causes, findings);
    }
    findings.extend(checks::of_nodes(&snapshot).into_iter().map(finding));
    let (of_disks, replicas) = disks::all(&admin, &snapshot).await;
    findings.extend(of_disks);
    findings.extend(Box::pin(store::all(&admin, &snapshot)).await);
    match checks::of_partitions(&admin, &snapshot).await {
        Ok(checks) => findings.extend(checks.into_iter().map(finding)),
        Err(error) => findings.push(Finding::failed("health", &error)),
    }
    let probed = checks::of_requests(&admin, &snapshot).await;
    let probes_passed = probed.iter().all(Check::is_ok);
    findings.extend(probed.into_iter().map(finding));
    findings.extend(risks::of_topics(&admin, &snapshot).await);
    findings.extend(risks::of_brokers(&admin, &snapshot).await);
    findings.push(transactions::hanging(&admin, &snapshot, probes_passed).await);
    if probes_passed && snapshot.unreachable.is_empty() {
        findings.extend(queues::all(&admin).await);
        let savings = compression::savings(&admin, &replicas).await;
        findings.extend(savings.into_iter().map(Finding::from));
    }
    (causes, findings)
}

/// Finds a broker whose own login the others refuse, which looks like a broken network to all other
/// checks.
fn refused_login(snapshot: &ClusterSnapshot) -> Option<Finding> {
    for (id, failures) in &snapshot.peer_failures {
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
async fn check_broker(cluster: &Cluster, snapshot: &ClusterSnapshot, broker: &Broker) -> Finding {
    let check = format!("broker {} at {}", broker.id, broker.address);
    if let Some(Unreachable { detail, advice, .. }) = snapshot.unreachable.get(&broker.id) {
        return Finding::error(check, detail, advice.clone());
    }
    let connection = match cluster.node(broker.id, ConnectionType::Ordinary).await {
        Ok(connection) => connection,
        Err(error) => return Finding::failed(&check, &error),
    };
    let is_unsupported =
        |api: &&ApiKey| connection.versions().pick(**api, connection.address()).is_err();
    let missing: Vec<String> =
        REQUIRED_APIS.iter().filter(is_unsupported).map(|api| format!("{api:?}")).collect();
    if !missing.is_empty() {
        let detail = format!("no common version of {}", missing.join(", "));
        return Finding::error(check, detail, Some("use Kafka 2.1 or newer".into()));
    }
    Finding::ok(check, "responds at its advertised address")
}
