//! Manual assignment: the request chooses the brokers of each partition.

use std::collections::BTreeSet;

use protocol::ErrorCode;
use protocol::ids::NodeId;

use super::ApiError;
use crate::metadata::Brokers;

/// Checks the assignments of partitions that must each have `replication_factor` replicas.
pub(super) fn check(
    assignments: &[Vec<NodeId>],
    replication_factor: usize,
    brokers: &Brokers,
) -> Result<(), ApiError> {
    for replicas in assignments {
        check_one(replicas, replication_factor, brokers)?;
    }
    Ok(())
}

fn check_one(
    replicas: &[NodeId],
    replication_factor: usize,
    brokers: &Brokers,
) -> Result<(), ApiError> {
    if replicas.is_empty() {
        return Err(invalid("a partition has an empty replica list".into()));
    }
    let mut seen = BTreeSet::new();
    for id in replicas {
        if brokers.get(*id).is_none() {
            return Err(invalid(format!(
                "a partition is assigned to broker {id}, which is not registered"
            )));
        }
        if !seen.insert(id) {
            return Err(invalid(format!("a partition is assigned to broker {id} twice")));
        }
    }
    if replicas.len() != replication_factor {
        let message = format!(
            "all partitions must have the same number of replicas: one has {}, others have {replication_factor}",
            replicas.len()
        );
        return Err(invalid(message));
    }
    if !replicas.iter().any(|id| brokers.may_lead(*id)) {
        return Err(invalid(
            "a partition is assigned only to brokers that are fenced or shutting down".into(),
        ));
    }
    Ok(())
}

pub(super) fn invalid(message: String) -> ApiError {
    ApiError::new(ErrorCode::InvalidReplicaAssignment, message)
}
