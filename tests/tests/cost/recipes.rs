//! The recipes: for each API, a request that names many items.
//!
//! The requests refer to existing topics and groups where possible, and change nothing that later
//! recipes need.

use std::fmt::Debug;

use bytes::Bytes;
use protocol::StrBytes;
use protocol::codec::RequestBody;
use protocol::messages::{self, *};

use super::items::{Items, Kind};

/// A test that sends the request of every recipe.
pub(crate) trait Sender {
    /// Sends requests of one API. `request` creates one for a version and its items.
    fn every<R: RequestBody<Response: Debug>>(&mut self, request: impl Fn(i16, Items<'_>) -> R);
}

/// Passes the recipe of every API to the sender.
pub(crate) fn all(sender: &mut impl Sender) {
    data(sender);
    groups(sender);
    share_groups(sender);
    share_states(sender);
    streams_groups(sender);
    administration(sender);
}

fn text(text: &'static str) -> StrBytes {
    StrBytes::from_static_str(text)
}

fn group() -> GroupId {
    GroupId(text("t0"))
}

/// Users, ACLs and quotas.
fn security(sender: &mut impl Sender) {
    sender.every::<DescribeAclsRequest>(|_, _| {
        const ANY: i8 = 1;
        DescribeAclsRequest::default()
            .with_resource_type_filter(ANY)
            .with_pattern_type_filter(ANY)
            .with_operation(ANY)
            .with_permission_type(ANY)
    });
    sender.every::<CreateAclsRequest>(|_, items| {
        let entry = |name| create_acls_request::AclCreation::default().with_resource_name(name);
        CreateAclsRequest::default().with_creations(items.resources(entry))
    });
    sender.every::<DeleteAclsRequest>(|_, items| {
        use delete_acls_request::DeleteAclsFilter;
        let filter = |name| DeleteAclsFilter::default().with_resource_name_filter(Some(name));
        DeleteAclsRequest::default().with_filters(items.resources(filter))
    });
    sender.every::<DescribeUserScramCredentialsRequest>(|_, items| {
        use describe_user_scram_credentials_request::UserName;
        let users = items.resources(|name| UserName::default().with_name(name));
        DescribeUserScramCredentialsRequest::default().with_users(Some(users))
    });
    sender.every::<AlterUserScramCredentialsRequest>(|_, items| {
        use alter_user_scram_credentials_request::ScramCredentialDeletion;
        let user = |name| ScramCredentialDeletion::default().with_name(name).with_mechanism(1);
        AlterUserScramCredentialsRequest::default().with_deletions(items.resources(user))
    });
    sender.every::<DescribeClientQuotasRequest>(|_, items| {
        use describe_client_quotas_request::ComponentData;
        let part =
            |name| ComponentData::default().with_entity_type(text("user")).with_match(Some(name));
        DescribeClientQuotasRequest::default().with_components(items.resources(part))
    });
    sender.every::<AlterClientQuotasRequest>(|_, items| {
        use alter_client_quotas_request::{EntityData, EntryData};
        let entry = |name| {
            let user = EntityData::default().with_entity_type(text("user"));
            EntryData::default().with_entity(vec![user.with_entity_name(Some(name))])
        };
        AlterClientQuotasRequest::default().with_entries(items.resources(entry))
    });
    sender.every::<CreateDelegationTokenRequest>(|_, items| {
        use create_delegation_token_request::CreatableRenewers;
        let renewer = |name| {
            CreatableRenewers::default().with_principal_type(text("User")).with_principal_name(name)
        };
        CreateDelegationTokenRequest::default().with_renewers(items.resources(renewer))
    });
    sender.every::<RenewDelegationTokenRequest>(|_, _| RenewDelegationTokenRequest::default());
    sender.every::<ExpireDelegationTokenRequest>(|_, _| ExpireDelegationTokenRequest::default());
    sender.every::<DescribeDelegationTokenRequest>(|_, items| {
        use describe_delegation_token_request::DescribeDelegationTokenOwner;
        let owner = |name| DescribeDelegationTokenOwner::default().with_principal_name(name);
        DescribeDelegationTokenRequest::default().with_owners(Some(items.resources(owner)))
    });
}

/// Records and offsets.
fn data(sender: &mut impl Sender) {
    sender.every::<ApiVersionsRequest>(|_, _| ApiVersionsRequest::default());
    sender.every::<MetadataRequest>(|version, items| {
        use metadata_request::MetadataRequestTopic;
        let topics = items.topics(|name| MetadataRequestTopic::default().with_name(Some(name)));
        let request = MetadataRequest::default().with_topics(Some(topics));
        let request = request.with_allow_auto_topic_creation(version < 4);
        match version {
            8..=10 => request.with_include_cluster_authorized_operations(true),
            _ => request,
        }
    });
    sender.every::<ProduceRequest>(|version, items| {
        use produce_request::{PartitionProduceData, TopicProduceData};
        let topics = items.topics(|name| {
            let partitions = items.parts(|index| {
                PartitionProduceData::default().with_index(index).with_records(Some(Bytes::new()))
            });
            let topic = TopicProduceData::default().with_partition_data(partitions);
            let id = items.id(&name);
            if version >= 13 { topic.with_topic_id(id) } else { topic.with_name(name) }
        });
        ProduceRequest::default().with_acks(-1).with_timeout_ms(1000).with_topic_data(topics)
    });
    sender.every::<FetchRequest>(|version, items| {
        use fetch_request::{FetchPartition, FetchTopic};
        let topics = items.topics(|name| {
            let partitions = items.parts(|index| {
                FetchPartition::default().with_partition(index).with_partition_max_bytes(1024)
            });
            let topic = FetchTopic::default().with_partitions(partitions);
            let id = items.id(&name);
            if version >= 13 { topic.with_topic_id(id) } else { topic.with_topic(name) }
        });
        let request = FetchRequest::default().with_max_bytes(4096).with_topics(topics);
        if version >= 15 { request } else { request.with_replica_id(BrokerId(-1)) }
    });
    sender.every::<ListOffsetsRequest>(|_, items| {
        use list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
        let topics = items.topics(|name| {
            let partitions = items.parts(|index| {
                ListOffsetsPartition::default().with_partition_index(index).with_timestamp(0)
            });
            ListOffsetsTopic::default().with_name(name).with_partitions(partitions)
        });
        ListOffsetsRequest::default().with_replica_id(BrokerId(-1)).with_topics(topics)
    });
    sender.every::<OffsetForLeaderEpochRequest>(|_, items| {
        use offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
        let topics = items.topics(|name| {
            let partitions =
                items.parts(|index| OffsetForLeaderPartition::default().with_partition(index));
            OffsetForLeaderTopic::default().with_topic(name).with_partitions(partitions)
        });
        OffsetForLeaderEpochRequest::default().with_topics(topics)
    });
    sender.every::<InitProducerIdRequest>(|_, items| {
        let id = items.resources(TransactionalId).into_iter().next();
        InitProducerIdRequest::default().with_transactional_id(id)
    });
    sender.every::<DeleteRecordsRequest>(|_, items| {
        use delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
        let topics = items.topics(|name| {
            let partitions =
                items.parts(|index| DeleteRecordsPartition::default().with_partition_index(index));
            DeleteRecordsTopic::default().with_name(name).with_partitions(partitions)
        });
        DeleteRecordsRequest::default().with_topics(topics)
    });
    transactions(sender);
    sender.every::<DescribeProducersRequest>(|_, items| {
        let topics = items.topics(|name| {
            describe_producers_request::TopicRequest::default()
                .with_name(name)
                .with_partition_indexes(items.parts(|index| index))
        });
        DescribeProducersRequest::default().with_topics(topics)
    });
}

/// Transactions that do not exist.
fn transactions(sender: &mut impl Sender) {
    let id = || TransactionalId(text("nobody"));
    sender.every::<AddPartitionsToTxnRequest>(|version, items| {
        use add_partitions_to_txn_request::{
            AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
        };
        let topics = items.topics(|name| {
            let partitions = items.parts(|index| index);
            AddPartitionsToTxnTopic::default().with_name(name).with_partitions(partitions)
        });
        let request = AddPartitionsToTxnRequest::default();
        if version < 4 {
            return request
                .with_v3_and_below_transactional_id(id())
                .with_v3_and_below_topics(topics);
        }
        let transaction = AddPartitionsToTxnTransaction::default()
            .with_transactional_id(id())
            .with_verify_only(true)
            .with_topics(topics);
        request.with_transactions(vec![transaction])
    });
    sender.every::<AddOffsetsToTxnRequest>(|_, _| {
        AddOffsetsToTxnRequest::default().with_transactional_id(id()).with_group_id(group())
    });
    sender.every::<TxnOffsetCommitRequest>(|_, items| {
        use txn_offset_commit_request::{
            TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
        };
        let topics = items.topics(|name| {
            let partitions = items.parts(|index| {
                TxnOffsetCommitRequestPartition::default().with_partition_index(index)
            });
            TxnOffsetCommitRequestTopic::default().with_name(name).with_partitions(partitions)
        });
        TxnOffsetCommitRequest::default()
            .with_transactional_id(id())
            .with_group_id(group())
            .with_topics(topics)
    });
    sender.every::<EndTxnRequest>(|_, _| EndTxnRequest::default().with_transactional_id(id()));
    sender.every::<WriteTxnMarkersRequest>(|_, items| {
        use write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
        // The partitions do not exist: a marker would change what later recipes find.
        let partition_indexes = items.parts(|index| -1 - index);
        let topics = items.topics(|name| {
            WritableTxnMarkerTopic::default()
                .with_name(name)
                .with_partition_indexes(partition_indexes.clone())
        });
        WriteTxnMarkersRequest::default()
            .with_markers(vec![WritableTxnMarker::default().with_topics(topics)])
    });
    sender.every::<DescribeTransactionsRequest>(|_, items| {
        DescribeTransactionsRequest::default()
            .with_transactional_ids(items.resources(TransactionalId))
    });
    sender.every::<ListTransactionsRequest>(|version, items| {
        let request = ListTransactionsRequest::default();
        match (version, items.kind) {
            (2.., Kind::Parts) => {
                // This is the longest pattern that the decoder accepts.
                let pattern =
                    StrBytes::from_string(r"(\w{1,50}){1,20}".repeat(items.size.min(2047)));
                request.with_transactional_id_pattern(Some(pattern))
            }
            (_, Kind::OnePart) => request,
            _ => request.with_state_filters(items.resources(|name| name)),
        }
    });
}

/// Groups, their members and their offsets.
fn groups(sender: &mut impl Sender) {
    sender.every::<FindCoordinatorRequest>(|version, items| {
        let keys = items.resources(|name| name);
        match version {
            0..=3 => FindCoordinatorRequest::default().with_key(text("t0")),
            _ => FindCoordinatorRequest::default().with_coordinator_keys(keys),
        }
    });
    sender.every::<JoinGroupRequest>(|_, items| {
        use join_group_request::JoinGroupRequestProtocol;
        let protocol = |name| {
            JoinGroupRequestProtocol::default()
                .with_name(name)
                .with_metadata(Bytes::from_static(b"\0\0\0\0\0\0"))
        };
        JoinGroupRequest::default()
            .with_group_id(GroupId(text("joined")))
            .with_protocol_type(text("consumer"))
            .with_session_timeout_ms(6_000)
            .with_protocols(items.resources(protocol))
    });
    sender.every::<SyncGroupRequest>(|version, items| {
        use sync_group_request::SyncGroupRequestAssignment;
        let assignment = |name| SyncGroupRequestAssignment::default().with_member_id(name);
        let request = SyncGroupRequest::default()
            .with_group_id(GroupId(text("joined")))
            .with_assignments(items.resources(assignment));
        match version {
            0..=4 => request,
            _ => request
                .with_protocol_type(Some(text("consumer")))
                .with_protocol_name(Some(text("range"))),
        }
    });
    sender.every::<HeartbeatRequest>(|_, _| HeartbeatRequest::default().with_group_id(group()));
    sender.every::<ConsumerGroupHeartbeatRequest>(|_, items| {
        ConsumerGroupHeartbeatRequest::default()
            .with_group_id(GroupId(text("consumers")))
            .with_member_id(text("one"))
            .with_rebalance_timeout_ms(60_000)
            .with_topic_partitions(Some(Vec::new()))
            .with_subscribed_topic_names(Some(items.topics(|name| name)))
    });
    sender.every::<ConsumerGroupDescribeRequest>(|_, items| {
        ConsumerGroupDescribeRequest::default().with_group_ids(items.groups(|group| group))
    });
    sender.every::<LeaveGroupRequest>(|version, items| {
        use leave_group_request::MemberIdentity;
        let request = LeaveGroupRequest::default().with_group_id(GroupId(text("joined")));
        match version {
            0..=2 => request,
            _ => request.with_members(
                items.resources(|name| MemberIdentity::default().with_member_id(name)),
            ),
        }
    });
    sender.every::<OffsetCommitRequest>(|version, items| {
        use offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
        let topics = items.topics(|name| {
            let partitions = items
                .parts(|index| OffsetCommitRequestPartition::default().with_partition_index(index));
            let topic = OffsetCommitRequestTopic::default().with_partitions(partitions);
            let id = items.id(&name);
            if version >= 10 { topic.with_topic_id(id) } else { topic.with_name(name) }
        });
        OffsetCommitRequest::default().with_group_id(GroupId(text("commits"))).with_topics(topics)
    });
    sender.every::<OffsetFetchRequest>(|version, items| match version {
        0..=7 => {
            let topics = items.topics(|name| {
                offset_fetch_request::OffsetFetchRequestTopic::default()
                    .with_name(name)
                    .with_partition_indexes(items.parts(|index| index))
            });
            OffsetFetchRequest::default().with_group_id(group()).with_topics(Some(topics))
        }
        _ => {
            let groups = items.groups(|group| {
                offset_fetch_request::OffsetFetchRequestGroup::default()
                    .with_group_id(group)
                    .with_topics(None)
            });
            OffsetFetchRequest::default().with_groups(groups)
        }
    });
    sender.every::<OffsetDeleteRequest>(|_, items| {
        use offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
        let topics = items.topics(|name| {
            let partitions = items
                .parts(|index| OffsetDeleteRequestPartition::default().with_partition_index(index));
            OffsetDeleteRequestTopic::default().with_name(name).with_partitions(partitions)
        });
        OffsetDeleteRequest::default().with_group_id(GroupId(text("commits"))).with_topics(topics)
    });
    sender.every::<DescribeGroupsRequest>(|_, items| {
        DescribeGroupsRequest::default().with_groups(items.groups(|group| group))
    });
    sender.every::<ListGroupsRequest>(|version, items| match version {
        0..=3 => ListGroupsRequest::default(),
        _ => ListGroupsRequest::default().with_states_filter(items.resources(|state| state)),
    });
    sender.every::<DeleteGroupsRequest>(|_, items| {
        let unknown = |name: GroupId| GroupId(StrBytes::from_string(format!("{}?", &**name)));
        DeleteGroupsRequest::default().with_groups_names(items.groups(unknown))
    });
}

/// Topics, configs, and the cluster.
fn administration(sender: &mut impl Sender) {
    const TOPIC: i8 = 2;
    sender.every::<CreateTopicsRequest>(|_, items| {
        use create_topics_request::{CreatableTopic, CreatableTopicConfig};
        let topics = items.topics(|name| {
            let config = |index| {
                CreatableTopicConfig::default()
                    .with_name(items.text(index))
                    .with_value(Some(text("1")))
            };
            CreatableTopic::default()
                .with_name(name)
                .with_num_partitions(1)
                .with_replication_factor(1)
                .with_configs(items.parts(config).split_off(1))
        });
        CreateTopicsRequest::default()
            .with_topics(topics)
            .with_timeout_ms(1000)
            .with_validate_only(true)
    });
    sender.every::<CreatePartitionsRequest>(|_, items| {
        use create_partitions_request::{CreatePartitionsAssignment, CreatePartitionsTopic};
        let topics = items.topics(|name| {
            let assigned =
                |id| CreatePartitionsAssignment::default().with_broker_ids(vec![BrokerId(id)]);
            CreatePartitionsTopic::default()
                .with_name(name)
                .with_count(11)
                .with_assignments(Some(items.parts(assigned)))
        });
        CreatePartitionsRequest::default()
            .with_topics(topics)
            .with_timeout_ms(1000)
            .with_validate_only(true)
    });
    sender.every::<DescribeTopicPartitionsRequest>(|_, items| {
        let topics = items.topics(|name| {
            describe_topic_partitions_request::TopicRequest::default().with_name(name)
        });
        DescribeTopicPartitionsRequest::default()
            .with_topics(topics)
            .with_response_partition_limit(i32::MAX)
    });
    sender.every::<DescribeClusterRequest>(|_, _| DescribeClusterRequest::default());
    sender.every::<DescribeConfigsRequest>(|_, items| {
        let resources = items.resources(|name| {
            describe_configs_request::DescribeConfigsResource::default()
                .with_resource_type(TOPIC)
                .with_resource_name(name)
                .with_configuration_keys(Some(items.parts(|index| items.text(index))))
        });
        DescribeConfigsRequest::default().with_resources(resources).with_include_synonyms(true)
    });
    sender.every::<AlterConfigsRequest>(|_, items| {
        use alter_configs_request::{AlterConfigsResource, AlterableConfig};
        let resources = items.resources(|name| {
            let config = |index| {
                AlterableConfig::default()
                    .with_name(items.text(index))
                    .with_value(Some(items.text(index)))
            };
            AlterConfigsResource::default()
                .with_resource_type(TOPIC)
                .with_resource_name(name)
                .with_configs(items.parts(config))
        });
        AlterConfigsRequest::default().with_resources(resources).with_validate_only(true)
    });
    sender.every::<IncrementalAlterConfigsRequest>(|_, items| {
        use incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
        const APPEND: i8 = 2;
        let resources = items.resources(|name| {
            let config = |index| {
                AlterableConfig::default()
                    .with_name(if index == 0 { text("cleanup.policy") } else { items.text(index) })
                    .with_config_operation(APPEND)
                    .with_value(Some(items.text(index)))
            };
            AlterConfigsResource::default()
                .with_resource_type(TOPIC)
                .with_resource_name(name)
                .with_configs(items.parts(config))
        });
        IncrementalAlterConfigsRequest::default().with_resources(resources).with_validate_only(true)
    });
    sender.every::<ListConfigResourcesRequest>(|version, items| match version {
        0 => ListConfigResourcesRequest::default(),
        _ => ListConfigResourcesRequest::default()
            .with_resource_types(items.parts(|index| if index % 2 == 0 { TOPIC } else { 4 })),
    });
    sender.every::<AlterReplicaLogDirsRequest>(|_, items| {
        use alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
        let topics = items.topics(|name| {
            AlterReplicaLogDirTopic::default().with_name(name).with_partitions(items.parts(|at| at))
        });
        let dir = AlterReplicaLogDir::default().with_path(text("/nowhere")).with_topics(topics);
        AlterReplicaLogDirsRequest::default().with_dirs(vec![dir])
    });
    sender.every::<DescribeLogDirsRequest>(|_, items| {
        let topics = items.topics(|name| {
            describe_log_dirs_request::DescribableLogDirTopic::default()
                .with_topic(name)
                .with_partitions(items.parts(|index| index))
        });
        DescribeLogDirsRequest::default().with_topics(Some(topics))
    });
    sender.every::<DescribeQuorumRequest>(|_, items| {
        let topic = messages::TopicName(text("__cluster_metadata"));
        let topics = items.topics(|_| {
            let partition = |index| {
                describe_quorum_request::PartitionData::default().with_partition_index(index)
            };
            describe_quorum_request::TopicData::default()
                .with_topic_name(topic.clone())
                .with_partitions(items.parts(partition))
        });
        DescribeQuorumRequest::default().with_topics(topics)
    });
    sender.every::<ElectLeadersRequest>(|_, items| {
        let topics = items.topics(|name| {
            elect_leaders_request::TopicPartitions::default()
                .with_topic(name)
                .with_partitions(items.parts(|index| index))
        });
        ElectLeadersRequest::default().with_topic_partitions(Some(topics)).with_timeout_ms(1000)
    });
    sender.every::<AlterPartitionReassignmentsRequest>(|_, items| {
        use alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
        let topics = items.topics(|name| {
            let stays = |index| {
                ReassignablePartition::default()
                    .with_partition_index(index)
                    .with_replicas(Some(vec![BrokerId(1)]))
            };
            ReassignableTopic::default().with_name(name).with_partitions(items.parts(stays))
        });
        AlterPartitionReassignmentsRequest::default().with_topics(topics).with_timeout_ms(1000)
    });
    sender.every::<ListPartitionReassignmentsRequest>(|_, items| {
        let topics = items.topics(|name| {
            list_partition_reassignments_request::ListPartitionReassignmentsTopics::default()
                .with_name(name)
                .with_partition_indexes(items.parts(|index| index))
        });
        ListPartitionReassignmentsRequest::default().with_topics(Some(topics)).with_timeout_ms(1000)
    });
    sender.every::<AddRaftVoterRequest>(|_, items| {
        let listener = |name| {
            add_raft_voter_request::Listener::default().with_name(name).with_host(text("nowhere"))
        };
        AddRaftVoterRequest::default()
            .with_cluster_id(None)
            .with_voter_id(1)
            .with_voter_directory_id(uuid::Uuid::from_u128(7 << 64))
            .with_listeners(items.resources(listener))
    });
    sender.every::<RemoveRaftVoterRequest>(|_, _| RemoveRaftVoterRequest::default());
    sender.every::<UnregisterBrokerRequest>(|_, _| {
        UnregisterBrokerRequest::default().with_broker_id(BrokerId(7))
    });
    sender.every::<UpdateFeaturesRequest>(|_, items| {
        use update_features_request::FeatureUpdateKey;
        let updates = items.resources(|name| FeatureUpdateKey::default().with_feature(name));
        UpdateFeaturesRequest::default().with_feature_updates(updates)
    });
    security(sender);
    sender.every::<SaslHandshakeRequest>(|_, _| SaslHandshakeRequest::default());
    sender.every::<SaslAuthenticateRequest>(|_, items| {
        SaslAuthenticateRequest::default().with_auth_bytes(vec![0; items.size].into())
    });
    sender.every::<DeleteTopicsRequest>(|version, items| {
        let unknown = |name: TopicName| TopicName(StrBytes::from_string(format!("{}?", &**name)));
        let request = DeleteTopicsRequest::default().with_timeout_ms(30_000);
        match version {
            0..=5 => request.with_topic_names(items.topics(unknown)),
            _ => {
                let topic = |name| {
                    delete_topics_request::DeleteTopicState::default()
                        .with_name(Some(unknown(name)))
                };
                request.with_topics(items.topics(topic))
            }
        }
    });
}

fn share_groups(sender: &mut impl Sender) {
    use messages::share::*;
    let group_id = || text("queue");
    let member_id = || text("AAAAAAAAAAAAAAAAAAAABw");
    sender.every(|_, items| ShareGroupHeartbeatRequest {
        group_id: group_id(),
        member_id: member_id(),
        subscribed_topic_names: Some(items.resources(|name| name)),
        ..Default::default()
    });
    sender.every(|_, items| ShareGroupDescribeRequest {
        group_ids: items.resources(|name| name),
        include_authorized_operations: true,
    });
    let topics = |items: Items<'_>, batches: usize| {
        let batch = AcknowledgementBatch { acknowledge_types: vec![1], ..Default::default() };
        let partition = |partition_index| AcknowledgePartition {
            partition_index,
            acknowledgement_batches: vec![batch.clone(); batches],
        };
        items.resources(|name| AcknowledgeTopic {
            topic_id: items.id(&name),
            partitions: items.parts(partition),
        })
    };
    let group = || Some(group_id());
    let member = || Some(member_id());
    sender.every(|_, items| ShareFetchRequest {
        group_id: group(),
        member_id: member(),
        max_records: 1,
        topics: topics(items, 0),
        ..Default::default()
    });
    sender.every(|_, items| ShareAcknowledgeRequest {
        group_id: group(),
        member_id: member(),
        share_session_epoch: 1,
        is_renew_ack: false,
        topics: topics(items, 1),
    });
    sender.every(|_, items| {
        let topics = items.resources(|topic_name| WantedTopic {
            topic_name,
            partitions: items.parts(|index| index),
        });
        DescribeShareGroupOffsetsRequest {
            groups: vec![WantedGroup { group_id: group_id(), topics: Some(topics) }],
        }
    });
    sender.every(|_, items| {
        let partition = |partition_index| AlterPartition { partition_index, start_offset: 0 };
        let topics = items
            .resources(|topic_name| AlterTopic { topic_name, partitions: items.parts(partition) });
        AlterShareGroupOffsetsRequest { group_id: text("empty"), topics }
    });
    sender.every(|_, items| DeleteShareGroupOffsetsRequest {
        group_id: text("empty"),
        topics: items.resources(|topic_name| DeleteTopic { topic_name }),
    });
}

fn share_states(sender: &mut impl Sender) {
    use messages::share_state::*;
    macro_rules! every {
        ($($request:ident: $topic:ident, $partition:ident;)*) => {$(
            sender.every(|_, items| {
                let mut request = $request::default();
                request.group_id = text("state");
                request.topics = items.resources(|name| {
                    let partitions = items.parts(|partition| {
                        let mut one = $partition::default();
                        one.partition = partition;
                        one
                    });
                    $topic { topic_id: items.id(&name), partitions }
                });
                request
            });
        )*};
    }
    every! {
        InitializeShareGroupStateRequest: InitializeStateData, InitialState;
        ReadShareGroupStateRequest: ReadStateData, Reading;
        WriteShareGroupStateRequest: WriteStateData, StateChange;
        ReadShareGroupStateSummaryRequest: ReadStateData, Reading;
        DeleteShareGroupStateRequest: DeleteStateData, Deleting;
    }
}

fn streams_groups(sender: &mut impl Sender) {
    use messages::streams::*;
    sender.every(|_, items| {
        let source_topics = items.resources(|name| name);
        let part = Subtopology { source_topics, ..Default::default() };
        StreamsGroupHeartbeatRequest {
            group_id: text("app"),
            member_id: text("one"),
            rebalance_timeout_ms: 60_000,
            topology: Some(Topology { epoch: 0, subtopologies: vec![part] }),
            active_tasks: Some(Vec::new()),
            standby_tasks: Some(Vec::new()),
            warmup_tasks: Some(Vec::new()),
            task_offsets: Some(
                items.parts(|partition| TaskOffset { partition, ..Default::default() }),
            ),
            ..Default::default()
        }
    });
    sender.every(|_, items| StreamsGroupDescribeRequest {
        group_ids: items.resources(|name| name),
        ..Default::default()
    });
}
