//! Checks the advertised addresses of the brokers and the health of the cluster.

use client::admin::Admin;
use client::cluster::{Broker, Cluster, Lane, Wanted};
use client::error::Kind;
use client::platform::is_loopback;
use protocol::messages::ApiKey;

use super::finding::Finding;
use super::{clocks, disks, replication, transactions};
use crate::commands::cluster::checks;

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

/// Checks each broker and the cluster's health.
pub(super) async fn all(cluster: Cluster) -> Vec<Finding> {
    let view = match cluster.refresh(Wanted::Brokers).await {
        Ok(view) => view,
        Err(error) => return vec![Finding::failed("cluster", &error)],
    };
    let mut findings = Vec::new();
    for broker in view.brokers.values() {
        findings.push(advertised(&cluster, broker).await);
    }
    let admin = Admin::new(cluster);
    // If the user is not authorized to inspect the cluster, report that only once, with advice.
    if let Err(error) = admin.quorum().await
        && error.kind() == Kind::Denied
    {
        findings.push(Finding::failed("rights", &error));
        return findings;
    }
    match checks::without_disks(&admin).await {
        Ok(checks) => findings.extend(checks.into_iter().map(|check| match check.is_ok() {
            true => Finding::ok(check.name, "yes"),
            false => Finding::error(check.name, check.problems.join("; "), None),
        })),
        Err(error) => findings.push(Finding::failed("health", &error)),
    }
    // Ignore errors: the checks above already report unavailable metadata, and the user may not be authorized to read topic settings.
    findings.extend(replication::all(&admin).await.unwrap_or_default());
    findings.extend(disks::all(&admin).await);
    findings.extend(clocks::all(&admin).await);
    findings.push(transactions::hanging(&admin).await);
    findings
}

/// Checks that a broker is reachable at its advertised address, and supports the APIs that are needed.
async fn advertised(cluster: &Cluster, broker: &Broker) -> Finding {
    let check = format!("broker {} at {}", broker.id, broker.address);
    let connection = match cluster.node(broker.id, Lane::Ordinary).await {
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
    let bootstrap = cluster.options().bootstrap.iter();
    if is_loopback(&broker.address.host) && bootstrap.clone().all(|given| !is_loopback(&given.host))
    {
        return Finding::warning(
            check,
            "it advertises a loopback address, which clients on other machines cannot reach",
            format!("set advertised.listeners on broker {}", broker.id),
        );
    }
    Finding::ok(check, "responds at its advertised address")
}
