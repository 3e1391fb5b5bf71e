//! The messages between clients and brokers in a share group (KIP-932). The response to ShareFetch
//! is that of the crate.

use uuid::Uuid;

use crate::StrBytes;
use crate::layout::layouts;

layouts! {
    /// A member joins its group, stays in it, or leaves it.
    ShareGroupHeartbeatRequest {
        group_id: StrBytes, member_id: StrBytes, member_epoch: i32, rack_id: Option<StrBytes>,
        subscribed_topic_names: Option<Vec<StrBytes>>,
    }
    /// The epoch of a member, and its partitions if they have changed.
    ShareGroupHeartbeatResponse {
        throttle_time_ms: i32, error_code: i16, error_message: Option<StrBytes>, member_id: Option<StrBytes>, member_epoch: i32,
        heartbeat_interval_ms: i32, assignment: Option<Assignment>,
    }
    /// The partitions of a member.
    Assignment { topic_partitions: Vec<TopicPartitions>, }
    /// Partitions of one topic.
    TopicPartitions { topic_id: Uuid, partitions: Vec<i32>, }

    /// Asks for the members of share groups.
    ShareGroupDescribeRequest { group_ids: Vec<StrBytes>, include_authorized_operations: bool, }
    /// The descriptions of share groups.
    ShareGroupDescribeResponse { throttle_time_ms: i32, groups: Vec<DescribedGroup>, }
    /// The description of a share group.
    DescribedGroup {
        error_code: i16, error_message: Option<StrBytes>, group_id: StrBytes, group_state: StrBytes, group_epoch: i32,
        assignment_epoch: i32, assignor_name: StrBytes, members: Vec<Member>, authorized_operations: i32 = i32::MIN,
    }
    /// The description of a member.
    Member {
        member_id: StrBytes, rack_id: Option<StrBytes>, member_epoch: i32, client_id: StrBytes, client_host: StrBytes,
        subscribed_topic_names: Vec<StrBytes>, assignment: NamedAssignment,
    }
    /// The partitions of a member, with the names of their topics.
    NamedAssignment { topic_partitions: Vec<NamedPartitions>, }
    /// Partitions of one topic, with its name.
    NamedPartitions { topic_id: Uuid, topic_name: StrBytes, partitions: Vec<i32>, }

    /// Acknowledges records, and acquires more.
    ShareFetchRequest {
        group_id: Option<StrBytes>, member_id: Option<StrBytes>, share_session_epoch: i32, max_wait_ms: i32, min_bytes: i32,
        max_bytes: i32 = i32::MAX, max_records: i32, batch_size: i32, share_acquire_mode: i8 [2..], is_renew_ack: bool [2..],
        topics: Vec<AcknowledgeTopic>, forgotten_topics_data: Vec<TopicPartitions>,
    }
    /// Acknowledges records.
    ShareAcknowledgeRequest {
        group_id: Option<StrBytes>, member_id: Option<StrBytes>, share_session_epoch: i32, is_renew_ack: bool [2..],
        topics: Vec<AcknowledgeTopic>,
    }
    /// The acknowledgements in one topic.
    AcknowledgeTopic { topic_id: Uuid, partitions: Vec<AcknowledgePartition>, }
    /// The acknowledgements in one partition.
    AcknowledgePartition { partition_index: i32, acknowledgement_batches: Vec<AcknowledgementBatch>, }
    /// A range of offsets, with one type for all of them or one for each.
    AcknowledgementBatch { first_offset: i64, last_offset: i64, acknowledge_types: Vec<i8>, }
    /// The results of acknowledgements.
    ShareAcknowledgeResponse {
        throttle_time_ms: i32, error_code: i16, error_message: Option<StrBytes>, acquisition_lock_timeout_ms: i32 [2..],
        responses: Vec<ShareAcknowledgeTopicResponse>, node_endpoints: Vec<NodeEndpoint>,
    }
    /// The results in one topic.
    ShareAcknowledgeTopicResponse { topic_id: Uuid, partitions: Vec<PartitionData>, }
    /// The result in one partition.
    PartitionData { partition_index: i32, error_code: i16, error_message: Option<StrBytes>, current_leader: LeaderIdAndEpoch, }
    /// The leader that a client should use instead.
    LeaderIdAndEpoch { leader_id: i32, leader_epoch: i32, }
    /// The address of such a leader.
    NodeEndpoint { node_id: i32, host: StrBytes, port: i32, rack: Option<StrBytes>, }

    /// Asks for the start offsets of share groups.
    DescribeShareGroupOffsetsRequest { groups: Vec<WantedGroup>, }
    /// A group, and its partitions; `None` for all.
    WantedGroup { group_id: StrBytes, topics: Option<Vec<WantedTopic>>, }
    /// Partitions of one topic.
    WantedTopic { topic_name: StrBytes, partitions: Vec<i32>, }
    /// The start offsets of share groups.
    DescribeShareGroupOffsetsResponse { throttle_time_ms: i32, groups: Vec<GroupOffsets>, }
    /// The start offsets of one group.
    GroupOffsets { group_id: StrBytes, topics: Vec<TopicOffsets>, error_code: i16, error_message: Option<StrBytes>, }
    /// The start offsets in one topic.
    TopicOffsets { topic_name: StrBytes, topic_id: Uuid, partitions: Vec<PartitionOffset>, }
    /// The first unfinished record of a partition, and the number of unfinished records.
    PartitionOffset {
        partition_index: i32, start_offset: i64 = -1, leader_epoch: i32, lag: i64 [1..] = -1, error_code: i16,
        error_message: Option<StrBytes>,
    }

    /// Sets the start offsets of a group without members.
    AlterShareGroupOffsetsRequest { group_id: StrBytes, topics: Vec<AlterTopic>, }
    /// The new start offsets in one topic.
    AlterTopic { topic_name: StrBytes, partitions: Vec<AlterPartition>, }
    /// A new start offset.
    AlterPartition { partition_index: i32, start_offset: i64, }
    /// The results of setting start offsets.
    AlterShareGroupOffsetsResponse { throttle_time_ms: i32, error_code: i16, error_message: Option<StrBytes>, responses: Vec<AlteredTopic>, }
    /// The results in one topic.
    AlteredTopic { topic_name: StrBytes, topic_id: Uuid, partitions: Vec<AlteredPartition>, }
    /// The result in one partition.
    AlteredPartition { partition_index: i32, error_code: i16, error_message: Option<StrBytes>, }

    /// Deletes the state of a group without members in some topics.
    DeleteShareGroupOffsetsRequest { group_id: StrBytes, topics: Vec<DeleteTopic>, }
    /// Such a topic.
    DeleteTopic { topic_name: StrBytes, }
    /// The results of deleting the state.
    DeleteShareGroupOffsetsResponse {
        throttle_time_ms: i32, error_code: i16, error_message: Option<StrBytes>, responses: Vec<DeletedTopic>,
    }
    /// The result in one topic.
    DeletedTopic { topic_name: StrBytes, topic_id: Uuid, error_code: i16, error_message: Option<StrBytes>, }
}
