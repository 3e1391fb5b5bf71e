//! The messages of streams groups (KIP-1071).

use crate::StrBytes;
use crate::layout::layouts;

layouts! {
    /// A member joins its group, reports its tasks, or leaves. Fields that are `None` have not
    /// changed.
    StreamsGroupHeartbeatRequest {
        group_id: StrBytes, member_id: StrBytes, member_epoch: i32, endpoint_information_epoch: i32, instance_id: Option<StrBytes>,
        rack_id: Option<StrBytes>, rebalance_timeout_ms: i32 = -1, topology: Option<Topology>, active_tasks: Option<Vec<TaskIds>>,
        standby_tasks: Option<Vec<TaskIds>>, warmup_tasks: Option<Vec<TaskIds>>, process_id: Option<StrBytes>,
        user_endpoint: Option<Endpoint>, client_tags: Option<Vec<KeyValue>>, task_offsets: Option<Vec<TaskOffset>>,
        task_end_offsets: Option<Vec<TaskOffset>>, shutdown_application: bool,
    }
    /// The topics that an application reads and writes.
    Topology { epoch: i32, subtopologies: Vec<Subtopology>, }
    /// A part of a topology. It has a task for each partition of its sources.
    Subtopology {
        subtopology_id: StrBytes, source_topics: Vec<StrBytes>, source_topic_regex: Vec<StrBytes>, state_changelog_topics: Vec<TopicInfo>,
        repartition_sink_topics: Vec<StrBytes>, repartition_source_topics: Vec<TopicInfo>, copartition_groups: Vec<CopartitionGroup>,
    }
    /// An internal topic. Numbers are 0 unless the application has fixed them.
    TopicInfo { name: StrBytes, partitions: i32, replication_factor: i16, topic_configs: Vec<KeyValue>, }
    /// Sources that need equally many partitions, as indexes into the lists of their subtopology.
    CopartitionGroup { source_topics: Vec<i16>, source_topic_regex: Vec<i16>, repartition_source_topics: Vec<i16>, }
    /// A setting or a tag.
    KeyValue { key: StrBytes, value: StrBytes, }
    /// The address at which a member serves interactive queries.
    Endpoint { host: StrBytes, port: u16, }
    /// Tasks of one subtopology.
    TaskIds { subtopology_id: StrBytes, partitions: Vec<i32>, }
    /// The sum of the changelog offsets of a task.
    TaskOffset { subtopology_id: StrBytes, partition: i32, offset: i64, }

    /// The epoch of a member, and its tasks if they have changed.
    StreamsGroupHeartbeatResponse {
        throttle_time_ms: i32, error_code: i16, error_message: Option<StrBytes>, member_id: StrBytes, member_epoch: i32,
        heartbeat_interval_ms: i32, acceptable_recovery_lag_legacy: i32 [0..=0], task_offset_interval_ms: i32,
        acceptable_recovery_lag: i64 [1..] = -1, status: Option<Vec<Status>>, active_tasks: Option<Vec<TaskIds>>,
        standby_tasks: Option<Vec<TaskIds>>, warmup_tasks: Option<Vec<TaskIds>>, topology_description_required: bool [1..],
        endpoint_information_epoch: i32, partitions_by_user_endpoint: Option<Vec<EndpointToPartitions>>,
    }
    /// A reason why a member has no tasks.
    Status { status_code: i8, status_detail: StrBytes, }
    /// The partitions whose state an endpoint serves.
    EndpointToPartitions { user_endpoint: Endpoint, active_partitions: Vec<TopicPartition>, standby_partitions: Vec<TopicPartition>, }
    /// Partitions of one topic.
    TopicPartition { topic: StrBytes, partitions: Vec<i32>, }

    /// Asks for the members of streams groups.
    StreamsGroupDescribeRequest { group_ids: Vec<StrBytes>, include_authorized_operations: bool, include_topology_description: bool [1..], }
    /// The descriptions of streams groups.
    StreamsGroupDescribeResponse { throttle_time_ms: i32, groups: Vec<DescribedGroup>, }
    /// The description of a streams group.
    DescribedGroup {
        error_code: i16, error_message: Option<StrBytes>, group_id: StrBytes, group_state: StrBytes, group_epoch: i32,
        assignment_epoch: i32, topology: Option<DescribedTopology>, members: Vec<Member>, authorized_operations: i32 = i32::MIN,
        topology_description: Option<TopologyDescription> [1..], topology_description_status: i8 [1..],
        assignor_name: Option<StrBytes> [1..],
    }
    /// A topology, with the partition counts of its internal topics.
    DescribedTopology { epoch: i32, subtopologies: Option<Vec<DescribedSubtopology>>, }
    /// A part of it.
    DescribedSubtopology {
        subtopology_id: StrBytes, source_topics: Vec<StrBytes>, repartition_sink_topics: Vec<StrBytes>,
        state_changelog_topics: Vec<TopicInfo>, repartition_source_topics: Vec<TopicInfo>,
    }
    /// The description of a member.
    Member {
        member_id: StrBytes, member_epoch: i32, instance_id: Option<StrBytes>, rack_id: Option<StrBytes>, client_id: StrBytes,
        client_host: StrBytes, topology_epoch: i32, process_id: StrBytes, user_endpoint: Option<Endpoint>, client_tags: Vec<KeyValue>,
        task_offsets: Vec<TaskOffset>, task_end_offsets: Vec<TaskOffset>, assignment: Assignment, target_assignment: Assignment,
        is_classic: bool,
    }
    /// The tasks of a member.
    Assignment { active_tasks: Vec<TaskIds>, standby_tasks: Vec<TaskIds>, warmup_tasks: Vec<TaskIds>, }
    /// The processors of a topology. Only a plug-in of Apache Kafka stores them.
    TopologyDescription { subtopologies: Vec<TopologyDescriptionSubtopology>, global_stores: Vec<TopologyDescriptionGlobalStore>, }
    /// The processors of a subtopology.
    TopologyDescriptionSubtopology { subtopology_id: StrBytes, nodes: Vec<TopologyDescriptionNode>, }
    /// A processor.
    TopologyDescriptionNode {
        name: StrBytes, node_type: i8, source_topics: Vec<StrBytes>, sink_topic: Option<StrBytes>, stores: Vec<StrBytes>,
        successors: Vec<StrBytes>,
    }
    /// The processors of a global store.
    TopologyDescriptionGlobalStore { source: TopologyDescriptionNode, processor: TopologyDescriptionNode, }
}

impl Topology {
    /// Returns the names of all topics. A name may be repeated.
    pub fn topics(&self) -> impl Iterator<Item = &StrBytes> {
        self.subtopologies.iter().flat_map(|part| {
            let internal =
                part.repartition_source_topics.iter().chain(&part.state_changelog_topics);
            part.source_topics
                .iter()
                .chain(&part.repartition_sink_topics)
                .chain(internal.map(|topic| &topic.name))
        })
    }
}
