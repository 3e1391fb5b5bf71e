//! The schemas of all supported APIs.
//!
//! `protocol/generate-schemas` generates this file from Apache Kafka's definitions. Do not edit it.

use super::schema::Schema;
use crate::ApiKey;

macro_rules! schemas {
    ($($key:ident: $module:ident,)*) => {
        $(mod $module;)*

        /// Returns the schemas of an API's request and response; `None` if the codec lacks the API.
        pub(super) const fn of(key: ApiKey) -> Option<(&'static Schema, &'static Schema)> {
            match key {
                $(ApiKey::$key => Some((&$module::REQUEST, &$module::RESPONSE)),)*
                _ => None,
            }
        }
    };
}

schemas! {
    Produce: produce,
    Fetch: fetch,
    ListOffsets: list_offsets,
    Metadata: metadata,
    OffsetCommit: offset_commit,
    OffsetFetch: offset_fetch,
    FindCoordinator: find_coordinator,
    JoinGroup: join_group,
    Heartbeat: heartbeat,
    LeaveGroup: leave_group,
    SyncGroup: sync_group,
    DescribeGroups: describe_groups,
    ListGroups: list_groups,
    SaslHandshake: sasl_handshake,
    ApiVersions: api_versions,
    CreateTopics: create_topics,
    DeleteTopics: delete_topics,
    DeleteRecords: delete_records,
    InitProducerId: init_producer_id,
    OffsetForLeaderEpoch: offset_for_leader_epoch,
    AddPartitionsToTxn: add_partitions_to_txn,
    AddOffsetsToTxn: add_offsets_to_txn,
    EndTxn: end_txn,
    WriteTxnMarkers: write_txn_markers,
    TxnOffsetCommit: txn_offset_commit,
    DescribeAcls: describe_acls,
    CreateAcls: create_acls,
    DeleteAcls: delete_acls,
    DescribeConfigs: describe_configs,
    AlterConfigs: alter_configs,
    AlterReplicaLogDirs: alter_replica_log_dirs,
    DescribeLogDirs: describe_log_dirs,
    SaslAuthenticate: sasl_authenticate,
    CreatePartitions: create_partitions,
    CreateDelegationToken: create_delegation_token,
    RenewDelegationToken: renew_delegation_token,
    ExpireDelegationToken: expire_delegation_token,
    DescribeDelegationToken: describe_delegation_token,
    DeleteGroups: delete_groups,
    ElectLeaders: elect_leaders,
    IncrementalAlterConfigs: incremental_alter_configs,
    AlterPartitionReassignments: alter_partition_reassignments,
    ListPartitionReassignments: list_partition_reassignments,
    OffsetDelete: offset_delete,
    DescribeClientQuotas: describe_client_quotas,
    AlterClientQuotas: alter_client_quotas,
    DescribeUserScramCredentials: describe_user_scram_credentials,
    AlterUserScramCredentials: alter_user_scram_credentials,
    DescribeQuorum: describe_quorum,
    UpdateFeatures: update_features,
    DescribeCluster: describe_cluster,
    DescribeProducers: describe_producers,
    UnregisterBroker: unregister_broker,
    DescribeTransactions: describe_transactions,
    ListTransactions: list_transactions,
    ConsumerGroupHeartbeat: consumer_group_heartbeat,
    ConsumerGroupDescribe: consumer_group_describe,
    GetTelemetrySubscriptions: get_telemetry_subscriptions,
    PushTelemetry: push_telemetry,
    ListConfigResources: list_config_resources,
    DescribeTopicPartitions: describe_topic_partitions,
    ShareGroupHeartbeat: share_group_heartbeat,
    ShareGroupDescribe: share_group_describe,
    ShareFetch: share_fetch,
    ShareAcknowledge: share_acknowledge,
    AddRaftVoter: add_raft_voter,
    RemoveRaftVoter: remove_raft_voter,
    InitializeShareGroupState: initialize_share_group_state,
    ReadShareGroupState: read_share_group_state,
    WriteShareGroupState: write_share_group_state,
    DeleteShareGroupState: delete_share_group_state,
    ReadShareGroupStateSummary: read_share_group_state_summary,
    StreamsGroupHeartbeat: streams_group_heartbeat,
    StreamsGroupDescribe: streams_group_describe,
    DescribeShareGroupOffsets: describe_share_group_offsets,
    AlterShareGroupOffsets: alter_share_group_offsets,
    DeleteShareGroupOffsets: delete_share_group_offsets,
}
