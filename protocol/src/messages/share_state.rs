//! The messages between brokers and share coordinators (KIP-932). Fields with a tag from 10,000
//! exist only in Sapwood.

use uuid::Uuid;

use crate::StrBytes;
use crate::layout::layouts;

layouts! {
    /// Creates or resets the state of share-partitions. With `keeps_existing`, a late repetition
    /// cannot reset one that is in use.
    InitializeShareGroupStateRequest { group_id: StrBytes, topics: Vec<InitializeStateData>, 10_000 => keeps_existing: bool, }
    /// The partitions of one topic.
    InitializeStateData { topic_id: Uuid, partitions: Vec<InitialState>, }
    /// A new state. The start offset −1 leaves the choice to the leader.
    InitialState { partition: i32, state_epoch: i32, start_offset: i64, }
    /// The results of an initialization.
    InitializeShareGroupStateResponse { results: Vec<TopicResult>, }
    /// The results in one topic.
    TopicResult { topic_id: Uuid, partitions: Vec<PartitionResult>, }
    /// The result in one partition.
    PartitionResult { partition: i32, error_code: i16, error_message: Option<StrBytes>, }

    /// Reads the state for a new leader, which fences the earlier ones.
    ReadShareGroupStateRequest { group_id: StrBytes, topics: Vec<ReadStateData>, }
    /// The partitions of one topic.
    ReadStateData { topic_id: Uuid, partitions: Vec<Reading>, }
    /// A leader. `epoch_starts` lists the leader epochs in its log, and ends with its own.
    Reading { partition: i32, leader_epoch: i32, 10_000 => epoch_starts: Vec<EpochStart>, }
    /// The first offset of a leader epoch.
    EpochStart { epoch: i32, offset: i64, }
    /// The states.
    ReadShareGroupStateResponse { results: Vec<ReadStateResult>, }
    /// The states in one topic.
    ReadStateResult { topic_id: Uuid, partitions: Vec<PartitionState>, }
    /// The state of a share-partition.
    PartitionState {
        partition: i32, error_code: i16, error_message: Option<StrBytes>, state_epoch: i32, start_offset: i64,
        state_batches: Vec<StateBatch>,
    }
    /// A range of records with the same state.
    StateBatch { first_offset: i64, last_offset: i64, delivery_state: i8, delivery_count: i16, }

    /// Stores changes to the state.
    WriteShareGroupStateRequest { group_id: StrBytes, topics: Vec<WriteStateData>, }
    /// The changes in one topic.
    WriteStateData { topic_id: Uuid, partitions: Vec<StateChange>, }
    /// The changes in one partition. The start offset −1 keeps the current one.
    StateChange {
        partition: i32, state_epoch: i32, leader_epoch: i32, start_offset: i64, delivery_complete_count: i32 [1..] = -1,
        state_batches: Vec<StateBatch>,
    }
    /// The results of a write.
    WriteShareGroupStateResponse { results: Vec<TopicResult>, }

    /// Deletes the state.
    DeleteShareGroupStateRequest { group_id: StrBytes, topics: Vec<DeleteStateData>, }
    /// The partitions of one topic.
    DeleteStateData { topic_id: Uuid, partitions: Vec<Deleting>, }
    /// One partition.
    Deleting { partition: i32, }
    /// The results of a deletion.
    DeleteShareGroupStateResponse { results: Vec<TopicResult>, }

    /// Reads the state without its ranges. It does not fence earlier leaders.
    ReadShareGroupStateSummaryRequest { group_id: StrBytes, topics: Vec<ReadStateData>, }
    /// The summaries.
    ReadShareGroupStateSummaryResponse { results: Vec<ReadStateSummaryResult>, }
    /// The summaries in one topic.
    ReadStateSummaryResult { topic_id: Uuid, partitions: Vec<StateSummary>, }
    /// The summary of a share-partition.
    StateSummary {
        partition: i32, error_code: i16, error_message: Option<StrBytes>, state_epoch: i32, leader_epoch: i32, start_offset: i64 = -1,
        delivery_complete_count: i32 [1..] = -1,
    }
}
