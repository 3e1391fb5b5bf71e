//! The record layouts of share groups (KIP-932) and streams groups (KIP-1071).

use uuid::Uuid;

use super::{GroupKey, MemberKey, RecordValue, kinds};
use crate::StrBytes;
use crate::layout::layouts;
use crate::messages::share::{NamedPartitions, TopicPartitions};
use crate::messages::share_state::StateBatch;
use crate::messages::streams::{Assignment, Endpoint, KeyValue, Topology};

kinds! {
    // `__consumer_offsets`
    10 "share member": MemberKey => ShareMemberValue, up to 0, flexible from 0;
    11 "share group": GroupKey => ShareGroupValue, up to 0, flexible from 0;
    12 "share assignment epoch": GroupKey => ShareTargetEpochValue, up to 0, flexible from 0;
    13 "share target": MemberKey => ShareTargetValue, up to 0, flexible from 0;
    14 "share assignment": MemberKey => ShareCurrentValue, up to 0, flexible from 0;
    15 "share partitions": GroupKey => SharePartitionsValue, up to 0, flexible from 0;
    17 "streams group": GroupKey => StreamsGroupValue, up to 0, flexible from 0;
    19 "streams member": MemberKey => StreamsMemberValue, up to 0, flexible from 0;
    20 "streams assignment epoch": GroupKey => StreamsTargetEpochValue, up to 0, flexible from 0;
    21 "streams target": MemberKey => Assignment, up to 0, flexible from 0;
    22 "streams assignment": MemberKey => StreamsCurrentValue, up to 0, flexible from 0;
    23 "topology": GroupKey => Topology, up to 0, flexible from 0;
    // `__share_group_state`
    0 "share snapshot": ShareStateKey => ShareSnapshotValue, up to 0, flexible from 0;
    1 "share update": ShareStateKey => ShareUpdateValue, up to 0, flexible from 0;
}

layouts! {
    /// A member of a share group, and its subscription.
    ShareMemberValue { rack_id: Option<StrBytes>, client_id: StrBytes, client_host: StrBytes, subscribed_topic_names: Vec<StrBytes>, }
    /// The epoch of a share group.
    ShareGroupValue { epoch: i32, metadata_hash: i64, }
    /// The group epoch that the targets were computed for.
    ShareTargetEpochValue { assignment_epoch: i32, 0 => assignment_timestamp: i64, }
    /// The partitions that a member should read.
    ShareTargetValue { topic_partitions: Vec<TopicPartitions>, }
    /// The partitions that a member was told to read.
    ShareCurrentValue { member_epoch: i32, previous_member_epoch: i32, state: i8, assigned_partitions: Vec<TopicPartitions>, }
    /// The partitions in which a group has a state at a share coordinator, or may have one.
    SharePartitionsValue {
        initializing_topics: Vec<NamedPartitions>, initialized_topics: Vec<NamedPartitions>, deleting_topics: Vec<NamedTopic>,
    }
    /// A topic.
    NamedTopic { topic_id: Uuid, topic_name: StrBytes, }

    /// The epoch of a streams group.
    StreamsGroupValue {
        epoch: i32, metadata_hash: i64, 0 => validated_topology_epoch: i32 = -1, 1 => last_assignment_configs: Option<Vec<KeyValue>>,
        2 => stored_description_topology_epoch: i32 = -1, 3 => failed_description_topology_epoch: i32 = -1,
    }
    /// A member of a streams group.
    StreamsMemberValue {
        instance_id: Option<StrBytes>, rack_id: Option<StrBytes>, client_id: StrBytes, client_host: StrBytes,
        rebalance_timeout_ms: i32 = -1, topology_epoch: i32, process_id: StrBytes, user_endpoint: Option<Endpoint>,
        client_tags: Vec<KeyValue>,
    }
    /// The group epoch that the targets were computed for.
    StreamsTargetEpochValue { assignment_epoch: i32, 0 => assignment_timestamp: i64, }
    /// The tasks that a member owns.
    StreamsCurrentValue {
        member_epoch: i32, previous_member_epoch: i32, state: i8, active_tasks: Vec<OwnedTasks>, standby_tasks: Vec<OwnedTasks>,
        warmup_tasks: Vec<OwnedTasks>, active_tasks_pending_revocation: Vec<OwnedTasks>, standby_tasks_pending_revocation: Vec<OwnedTasks>,
        warmup_tasks_pending_revocation: Vec<OwnedTasks>,
    }
    /// Tasks of one subtopology. Active tasks have the epochs in which they were assigned.
    OwnedTasks { subtopology_id: StrBytes, partitions: Vec<i32>, 0 => assignment_epochs: Option<Vec<i32>>, }

    /// The key of a share-partition.
    ShareStateKey { group_id: StrBytes, topic_id: Uuid, partition: i32, }
    /// The whole state of a share-partition.
    ShareSnapshotValue {
        snapshot_epoch: i32, state_epoch: i32, leader_epoch: i32, start_offset: i64, 0 => delivery_complete_count: i32 = -1,
        create_timestamp: i64, write_timestamp: i64, state_batches: Vec<StateBatch>,
    }
    /// A change to it. The start offset −1 keeps the current one.
    ShareUpdateValue {
        snapshot_epoch: i32, leader_epoch: i32, start_offset: i64, 0 => delivery_complete_count: i32 = -1, state_batches: Vec<StateBatch>,
    }
}
