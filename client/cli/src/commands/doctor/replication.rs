//! Checks that the topics of a cluster remain available when one broker stops.

use client::admin::Admin;
use client::cluster::Wanted;
use client::error::Error;

use super::finding::Finding;
use crate::commands::cluster::checks::shortened;
use crate::commands::topic::facts::TopicConfigs;

const CHECK: &str = "replication";

/// Returns a warning for each kind of topic that depends on a single broker. A single-broker cluster gets no warnings.
pub(super) async fn all(admin: &Admin) -> Result<Vec<Finding>, Error> {
    let view = admin.cluster().refresh(Wanted::All).await?;
    if view.brokers.len() < 2 {
        return Ok(Vec::new());
    }
    let configs = TopicConfigs::of(admin, view.topics.keys()).await?;
    let (mut single, mut strict) = (Vec::new(), Vec::new());
    for topic in view.topics.values() {
        let in_sync_min = configs.min_in_sync(&topic.name).unwrap_or(1);
        match topic.partitions.iter().map(|partition| partition.replicas.len()).min() {
            Some(1) => single.push(topic.name.to_string()),
            Some(replicas) if replicas <= in_sync_min => strict.push(topic.name.to_string()),
            _ => {}
        }
    }
    let warning = |topics: Vec<String>, problem: &str, advice: &str| {
        let names = shortened(topics).join(", ");
        (!names.is_empty()).then(|| Finding::warning(CHECK, format!("{problem}: {names}"), advice))
    };
    let warnings = [
        warning(
            single,
            "topics with a single replica are lost if that replica's disk fails",
            "add replicas with kafka-reassign-partitions.sh, and set default.replication.factor",
        ),
        warning(
            strict,
            "topics whose min.insync.replicas requires every replica refuse acks=all while one broker is down",
            "lower min.insync.replicas, or add replicas",
        ),
    ];
    let mut findings: Vec<Finding> = warnings.into_iter().flatten().collect();
    if findings.is_empty() {
        findings.push(Finding::ok(CHECK, "every topic tolerates the loss of a broker"));
    }
    Ok(findings)
}
