//! The API versions that the codec supports.
//!
//! Each row has the API key, its request and response, the versions that can be decoded and
//! encoded, and the first *flexible* version (KIP-482: compact lengths, tagged fields, newer
//! headers). A broker serves a subset of these versions, which its own list of APIs defines.
//!
//! The `kafka-protocol` crate has a similar table, but that table lacks the versions that Kafka 4.0
//! has dropped. A row marked `manual` has a codec in a module of `codec`. Rows marked `layout` have
//! structs of our own, with a derived codec. A test encodes and decodes every version of every row.
//!
//! After changing a row, run `protocol/generate-schemas` to update the validator.

use std::ops::RangeInclusive;

use crate::ApiKey;
use crate::messages::*;

/// Passes the table to another macro, with a row for each API.
macro_rules! with_apis {
    ($then:ident) => {
        $then! {
            Produce: ProduceRequest => ProduceResponse, 0..=13, flexible from 9, shared;
            Fetch: FetchRequest => FetchResponse, 0..=18, flexible from 12, shared;
            ListOffsets: ListOffsetsRequest => ListOffsetsResponse, 0..=11, flexible from 6, manual;
            Metadata: MetadataRequest => MetadataResponse, 0..=13, flexible from 9, plain;
            OffsetCommit: OffsetCommitRequest => OffsetCommitResponse, 0..=10, flexible from 8, plain;
            OffsetFetch: OffsetFetchRequest => OffsetFetchResponse, 0..=10, flexible from 6, plain;
            FindCoordinator: FindCoordinatorRequest => FindCoordinatorResponse, 0..=6, flexible from 3, plain;
            JoinGroup: JoinGroupRequest => JoinGroupResponse, 0..=9, flexible from 6, plain;
            Heartbeat: HeartbeatRequest => HeartbeatResponse, 0..=4, flexible from 4, plain;
            LeaveGroup: LeaveGroupRequest => LeaveGroupResponse, 0..=5, flexible from 4, plain;
            SyncGroup: SyncGroupRequest => SyncGroupResponse, 0..=5, flexible from 4, plain;
            DescribeGroups: DescribeGroupsRequest => DescribeGroupsResponse, 0..=6, flexible from 5, plain;
            ListGroups: ListGroupsRequest => ListGroupsResponse, 0..=5, flexible from 3, plain;
            SaslHandshake: SaslHandshakeRequest => SaslHandshakeResponse, 0..=1, flexible from NEVER, plain;
            ApiVersions: ApiVersionsRequest => ApiVersionsResponse, 0..=5, flexible from 3, plain;
            CreateTopics: CreateTopicsRequest => CreateTopicsResponse, 0..=7, flexible from 5, plain;
            DeleteTopics: DeleteTopicsRequest => DeleteTopicsResponse, 0..=6, flexible from 4, plain;
            DeleteRecords: DeleteRecordsRequest => DeleteRecordsResponse, 0..=2, flexible from 2, plain;
            InitProducerId: InitProducerIdRequest => InitProducerIdResponse, 0..=5, flexible from 2, plain;
            OffsetForLeaderEpoch: OffsetForLeaderEpochRequest => OffsetForLeaderEpochResponse, 0..=4, flexible from 4, plain;
            AddPartitionsToTxn: AddPartitionsToTxnRequest => AddPartitionsToTxnResponse, 0..=5, flexible from 3, plain;
            AddOffsetsToTxn: AddOffsetsToTxnRequest => AddOffsetsToTxnResponse, 0..=4, flexible from 3, plain;
            EndTxn: EndTxnRequest => EndTxnResponse, 0..=5, flexible from 3, plain;
            WriteTxnMarkers: WriteTxnMarkersRequest => WriteTxnMarkersResponse, 1..=2, flexible from 1, plain;
            TxnOffsetCommit: TxnOffsetCommitRequest => TxnOffsetCommitResponse, 0..=5, flexible from 3, plain;
            DescribeAcls: DescribeAclsRequest => DescribeAclsResponse, 0..=3, flexible from 2, plain;
            CreateAcls: CreateAclsRequest => CreateAclsResponse, 0..=3, flexible from 2, plain;
            DeleteAcls: DeleteAclsRequest => DeleteAclsResponse, 0..=3, flexible from 2, plain;
            DescribeConfigs: DescribeConfigsRequest => DescribeConfigsResponse, 0..=4, flexible from 4, plain;
            AlterConfigs: AlterConfigsRequest => AlterConfigsResponse, 0..=2, flexible from 2, plain;
            AlterReplicaLogDirs: AlterReplicaLogDirsRequest => AlterReplicaLogDirsResponse, 0..=2, flexible from 2, plain;
            DescribeLogDirs: DescribeLogDirsRequest => DescribeLogDirsResponse, 0..=5, flexible from 2, plain;
            SaslAuthenticate: SaslAuthenticateRequest => SaslAuthenticateResponse, 0..=2, flexible from 2, plain;
            CreatePartitions: CreatePartitionsRequest => CreatePartitionsResponse, 0..=3, flexible from 2, plain;
            CreateDelegationToken: CreateDelegationTokenRequest => CreateDelegationTokenResponse, 0..=3, flexible from 2, plain;
            RenewDelegationToken: RenewDelegationTokenRequest => RenewDelegationTokenResponse, 0..=2, flexible from 2, plain;
            ExpireDelegationToken: ExpireDelegationTokenRequest => ExpireDelegationTokenResponse, 0..=2, flexible from 2, plain;
            DescribeDelegationToken: DescribeDelegationTokenRequest => DescribeDelegationTokenResponse, 0..=3, flexible from 2, plain;
            DeleteGroups: DeleteGroupsRequest => DeleteGroupsResponse, 0..=3, flexible from 2, plain;
            ElectLeaders: ElectLeadersRequest => ElectLeadersResponse, 0..=2, flexible from 2, plain;
            IncrementalAlterConfigs: IncrementalAlterConfigsRequest => IncrementalAlterConfigsResponse, 0..=1, flexible from 1, plain;
            AlterPartitionReassignments: AlterPartitionReassignmentsRequest => AlterPartitionReassignmentsResponse, 0..=1, flexible from 0, plain;
            ListPartitionReassignments: ListPartitionReassignmentsRequest => ListPartitionReassignmentsResponse, 0..=0, flexible from 0, plain;
            OffsetDelete: OffsetDeleteRequest => OffsetDeleteResponse, 0..=0, flexible from NEVER, plain;
            DescribeClientQuotas: DescribeClientQuotasRequest => DescribeClientQuotasResponse, 0..=1, flexible from 1, plain;
            AlterClientQuotas: AlterClientQuotasRequest => AlterClientQuotasResponse, 0..=1, flexible from 1, plain;
            DescribeUserScramCredentials: DescribeUserScramCredentialsRequest => DescribeUserScramCredentialsResponse, 0..=0, flexible from 0, plain;
            AlterUserScramCredentials: AlterUserScramCredentialsRequest => AlterUserScramCredentialsResponse, 0..=0, flexible from 0, plain;
            DescribeQuorum: DescribeQuorumRequest => DescribeQuorumResponse, 0..=2, flexible from 0, plain;
            UpdateFeatures: UpdateFeaturesRequest => UpdateFeaturesResponse, 0..=2, flexible from 0, plain;
            DescribeCluster: DescribeClusterRequest => DescribeClusterResponse, 0..=2, flexible from 0, plain;
            DescribeProducers: DescribeProducersRequest => DescribeProducersResponse, 0..=0, flexible from 0, plain;
            UnregisterBroker: UnregisterBrokerRequest => UnregisterBrokerResponse, 0..=0, flexible from 0, plain;
            DescribeTransactions: DescribeTransactionsRequest => DescribeTransactionsResponse, 0..=0, flexible from 0, plain;
            ListTransactions: ListTransactionsRequest => ListTransactionsResponse, 0..=2, flexible from 0, plain;
            ConsumerGroupHeartbeat: ConsumerGroupHeartbeatRequest => ConsumerGroupHeartbeatResponse, 0..=1, flexible from 0, plain;
            ConsumerGroupDescribe: ConsumerGroupDescribeRequest => ConsumerGroupDescribeResponse, 0..=1, flexible from 0, plain;
            GetTelemetrySubscriptions: GetTelemetrySubscriptionsRequest => GetTelemetrySubscriptionsResponse, 0..=0, flexible from 0, plain;
            PushTelemetry: PushTelemetryRequest => PushTelemetryResponse, 0..=0, flexible from 0, plain;
            ListConfigResources: ListConfigResourcesRequest => ListConfigResourcesResponse, 0..=1, flexible from 0, plain;
            DescribeTopicPartitions: DescribeTopicPartitionsRequest => DescribeTopicPartitionsResponse, 0..=0, flexible from 0, plain;
            ShareGroupHeartbeat: ShareGroupHeartbeatRequest => ShareGroupHeartbeatResponse, 1..=1, flexible from 0, layout;
            ShareGroupDescribe: ShareGroupDescribeRequest => ShareGroupDescribeResponse, 1..=1, flexible from 0, layout;
            ShareFetch: ShareFetchRequest => ShareFetchResponse, 1..=2, flexible from 0, shared;
            ShareAcknowledge: ShareAcknowledgeRequest => ShareAcknowledgeResponse, 1..=2, flexible from 0, layout;
            AddRaftVoter: AddRaftVoterRequest => AddRaftVoterResponse, 0..=0, flexible from 0, plain;
            RemoveRaftVoter: RemoveRaftVoterRequest => RemoveRaftVoterResponse, 0..=0, flexible from 0, plain;
            InitializeShareGroupState: InitializeShareGroupStateRequest => InitializeShareGroupStateResponse, 0..=0, flexible from 0, layout;
            ReadShareGroupState: ReadShareGroupStateRequest => ReadShareGroupStateResponse, 0..=0, flexible from 0, layout;
            WriteShareGroupState: WriteShareGroupStateRequest => WriteShareGroupStateResponse, 0..=1, flexible from 0, layout;
            DeleteShareGroupState: DeleteShareGroupStateRequest => DeleteShareGroupStateResponse, 0..=0, flexible from 0, layout;
            ReadShareGroupStateSummary: ReadShareGroupStateSummaryRequest => ReadShareGroupStateSummaryResponse, 0..=1, flexible from 0, layout;
            StreamsGroupHeartbeat: StreamsGroupHeartbeatRequest => StreamsGroupHeartbeatResponse, 0..=1, flexible from 0, layout;
            StreamsGroupDescribe: StreamsGroupDescribeRequest => StreamsGroupDescribeResponse, 0..=1, flexible from 0, layout;
            DescribeShareGroupOffsets: DescribeShareGroupOffsetsRequest => DescribeShareGroupOffsetsResponse, 0..=1, flexible from 0, layout;
            AlterShareGroupOffsets: AlterShareGroupOffsetsRequest => AlterShareGroupOffsetsResponse, 0..=0, flexible from 0, layout;
            DeleteShareGroupOffsets: DeleteShareGroupOffsetsRequest => DeleteShareGroupOffsetsResponse, 0..=0, flexible from 0, layout;
        }
    };
}
pub(crate) use with_apis;

/// The placeholder for the first flexible version of an API that has no flexible version.
pub(crate) const NEVER: i16 = i16::MAX;

macro_rules! tables {
    ($($key:ident: $request:ident => $response:ident, $versions:expr, flexible from $flexible:expr, $kind:ident;)*) => {
        /// All APIs that the codec supports, and their versions.
        pub const SUPPORTED: &[(ApiKey, RangeInclusive<i16>)] = &[$((ApiKey::$key, $versions),)*];

        /// Returns the versions of `key` that can be decoded and encoded; `None` if the API is not
        /// supported.
        pub const fn supported(key: ApiKey) -> Option<RangeInclusive<i16>> {
            match key {
                $(ApiKey::$key => Some($versions),)*
                _ => None,
            }
        }

        /// Returns the first version of `key` with compact lengths and tagged fields.
        const fn flexible_from(key: ApiKey) -> i16 {
            match key {
                $(ApiKey::$key => $flexible,)*
                _ => NEVER,
            }
        }

        $(
            impl super::codec::ApiBody for $request {
                const KEY: ApiKey = ApiKey::$key;
                const IS_REQUEST: bool = true;
            }
            impl super::codec::ApiBody for $response {
                const KEY: ApiKey = ApiKey::$key;
                const IS_REQUEST: bool = false;
            }
            impl super::codec::RequestBody for $request {
                type Response = $response;
            }
        )*
    };
}

with_apis!(tables);

/// Returns whether this version of `key` has compact lengths and tagged fields (KIP-482). All
/// versions after the first flexible one are flexible, including unknown ones.
pub const fn is_flexible(key: ApiKey, version: i16) -> bool {
    version >= flexible_from(key)
}

/// Returns the oldest version of `key` that the crate's codec supports, if Kafka 4.0 has dropped
/// older ones (KIP-896); otherwise 0. Older bodies are translated to and from this version.
pub const fn oldest_current(key: ApiKey) -> i16 {
    use ApiKey::*;
    match key {
        Fetch => 4,
        Produce => 3,
        OffsetCommit | CreateTopics | OffsetForLeaderEpoch => 2,
        OffsetFetch | DeleteTopics | DescribeConfigs | AlterReplicaLogDirs | DescribeLogDirs => 1,
        DescribeAcls | CreateAcls | DeleteAcls => 1,
        CreateDelegationToken | RenewDelegationToken => 1,
        ExpireDelegationToken | DescribeDelegationToken => 1,
        _ => 0,
    }
}

/// Returns whether the codec supports this version of `key`.
pub fn is_supported(key: ApiKey, version: i16) -> bool {
    supported(key).is_some_and(|versions| versions.contains(&version))
}

/// Returns the header version for a request of this version. Headers of flexible versions can have
/// tagged fields.
pub const fn request_header_version(key: ApiKey, version: i16) -> i16 {
    if is_flexible(key, version) { 2 } else { 1 }
}

/// Returns the header version for a response of this version. It is always 0 for ApiVersions,
/// because the client does not know yet which versions the broker supports (KIP-511).
pub const fn response_header_version(key: ApiKey, version: i16) -> i16 {
    if is_flexible(key, version) && !matches!(key, ApiKey::ApiVersions) { 1 } else { 0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn header_versions_match_those_of_the_crate() {
        for (key, versions) in SUPPORTED {
            let theirs =
                kafka_protocol::messages::ApiKey::try_from(*key as i16).expect("a known key");
            for version in versions.clone() {
                assert_eq!(
                    theirs.request_header_version(version),
                    request_header_version(*key, version),
                    "{key:?} {version}"
                );
                assert_eq!(
                    theirs.response_header_version(version),
                    response_header_version(*key, version),
                    "{key:?} {version}"
                );
            }
        }
    }

    #[test]
    fn rows_ascend_by_key() {
        assert!(SUPPORTED.is_sorted_by_key(|(key, _)| *key as i16));
    }
}
