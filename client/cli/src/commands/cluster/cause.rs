//! The causes of failed checks. A dead broker fails several, and an operator must see it first.

use client::cluster::Partition;
use client::health::{Finding, NodeFacts, Severity};

use super::snapshot::ClusterSnapshot;
use crate::commands::health_report::sentence;
use crate::output::shortened;

/// Returns the causes, the worst first.
pub(crate) fn all(snapshot: &ClusterSnapshot) -> Vec<Finding> {
    // A broker with a bad certificate would be mistaken for one that is down.
    if let Some(cause) = certificate(snapshot) {
        return vec![cause];
    }
    let facts = snapshot.node_facts();
    let mut causes = Vec::new();
    // During an outage, a broker that returns may bring the missing records.
    if facts.unavailable.is_empty() && !facts.lacks_controller {
        causes.extend(lost_replicas(snapshot));
    }
    causes.extend(outages(&facts));
    causes
}

fn outages(facts: &NodeFacts) -> Vec<Finding> {
    let mut findings = Vec::new();
    for outage in facts.outages() {
        // The cluster works without a minority of its controllers.
        let affects_clients = facts.lacks_controller || !outage.brokers.is_empty();
        let severity = if affects_clients { Severity::Error } else { Severity::Warning };
        let mut sentences = outage.details;
        sentences.push(outage.advice);
        findings.push(Finding { severity, cause: outage.cause, advice: sentences.join(" ") });
    }
    findings
}

/// Finds a broker that is running, but fails the TLS handshake.
fn certificate(snapshot: &ClusterSnapshot) -> Option<Finding> {
    let (id, reason) =
        snapshot.unreachable.iter().find(|(_, reason)| reason.is_about_certificate)?;
    Some(Finding {
        severity: Severity::Error,
        cause: format!("Broker {id} is running, but TLS fails ({}).", reason.detail),
        advice: sentence(reason.advice.as_ref()?),
    })
}

/// Finds partitions that wait for an unclean election: all their replicas are online, but none is
/// eligible to lead.
fn lost_replicas(snapshot: &ClusterSnapshot) -> Option<Finding> {
    let is_lost =
        |one: &Partition| one.leader.is_none() && one.in_sync.is_empty() && one.offline.is_empty();
    let topics = snapshot.view.topics.values().filter(|topic| topic.partitions.iter().any(is_lost));
    let names = shortened(topics.map(|topic| topic.name.to_string()).collect());
    let first = names.first()?;
    Some(Finding {
        severity: Severity::Error,
        cause: format!(
            "Partitions of {} have no replica that is known to have every acknowledged record.",
            names.join(", ")
        ),
        advice: format!(
            "If the lost disk cannot be brought back, accept the loss with `sapwood topic elect --unclean {first}`."
        ),
    })
}
