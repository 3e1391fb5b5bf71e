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

use super::pipeline::{ApiEntry, entry};

pub(super) const APIS: &[ApiEntry] = &[
    entry::<messages::AddRaftVoterRequest>(),
    entry::<messages::AlterReplicaLogDirsRequest>(),
    entry::<messages::ApiVersionsRequest>(),
    entry::<messages::DescribeClusterRequest>(),
    entry::<messages::DescribeLogDirsRequest>(),
    entry::<messages::DescribeQuorumRequest>(),
    entry::<messages::RemoveRaftVoterRequest>(),
    entry::<messages::UnregisterBrokerRequest>(),
    entry::<messages::UpdateFeaturesRequest>(),
];
