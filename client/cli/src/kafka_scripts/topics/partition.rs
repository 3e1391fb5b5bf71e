//! Parsing partition and broker numbers.

use protocol::ids::NodeId;

use super::options::REPLICA_ASSIGNMENT;
use crate::kafka_scripts::{JavaException, Parsed, broker_ids, duplicates};

/// Parses `--replica-assignment 1:2,2:1`: the replicas of each partition.
pub(super) fn assignment(parsed: &Parsed) -> Result<Vec<Vec<NodeId>>, JavaException> {
    let Some(text) = parsed.value(REPLICA_ASSIGNMENT)?.filter(|text| !text.is_empty()) else {
        return Ok(Vec::new());
    };
    let mut all: Vec<Vec<NodeId>> = Vec::new();
    for (partition, list) in text.split(',').enumerate() {
        let brokers = list
            .split(':')
            .map(|id| broker_ids::parse(id.trim()))
            .collect::<Result<Vec<_>, _>>()?;
        check_duplicates(&brokers)?;
        if all.first().is_some_and(|first| first.len() != brokers.len()) {
            let message = format!(
                "Partition {partition} has different replication factor: {}",
                broker_ids::bracketed(&brokers)
            );
            return Err(JavaException::new(
                "org.apache.kafka.server.common.AdminOperationException",
                message,
            ));
        }
        all.push(brokers);
    }
    Ok(all)
}

fn check_duplicates(brokers: &[NodeId]) -> Result<(), JavaException> {
    let repeated = duplicates(brokers, broker_ids::hash);
    if repeated.is_empty() {
        return Ok(());
    }
    let repeated = broker_ids::joined(&repeated);
    let message = format!("Partition replica lists may not contain duplicate entries: {repeated}");
    Err(JavaException::new("org.apache.kafka.server.common.AdminCommandFailedException", message))
}
