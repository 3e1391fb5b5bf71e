//! The APIs that describe and change the cluster as a whole.

mod add_raft_voter;
mod alter_replica_log_dirs;
pub(super) mod api_versions;
mod describe_cluster;
mod describe_log_dirs;
mod describe_quorum;
mod remove_raft_voter;
mod unregister_broker;
mod update_features;

use protocol::messages;

use super::pipeline::{ApiEntry, row};

pub(super) const APIS: &[ApiEntry] = &[
    row::<messages::AddRaftVoterRequest>(),
    row::<messages::AlterReplicaLogDirsRequest>(),
    row::<messages::ApiVersionsRequest>(),
    row::<messages::DescribeClusterRequest>(),
    row::<messages::DescribeLogDirsRequest>(),
    row::<messages::DescribeQuorumRequest>(),
    row::<messages::RemoveRaftVoterRequest>(),
    row::<messages::UnregisterBrokerRequest>(),
    row::<messages::UpdateFeaturesRequest>(),
];
