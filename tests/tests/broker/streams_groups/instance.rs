//! An instance of a Kafka Streams application, as the coordinator sees it.

use std::time::Duration;

use protocol::messages::offset_commit_request::*;
use protocol::messages::streams::*;
use protocol::messages::{FindCoordinatorRequest, GroupId, TopicName};
use protocol::{ErrorCode, StrBytes};
use sapwood_tests::process::{Sapwood, wait};
use sapwood_tests::raw_client::RawClient;

pub(super) const LIMIT: Duration = Duration::from_secs(60);
const GROUP: StrBytes = StrBytes::from_static_str("app");

/// Returns a topology that reads the topic `input`, and has a state.
pub(super) fn topology() -> Topology {
    let subtopology = Subtopology {
        subtopology_id: "0".into(),
        source_topics: vec!["input".into()],
        state_changelog_topics: vec![internal("app-changelog")],
        ..Subtopology::default()
    };
    Topology { epoch: 0, subtopologies: vec![subtopology] }
}

pub(super) fn internal(name: &'static str) -> TopicInfo {
    TopicInfo { name: name.into(), ..TopicInfo::default() }
}

/// A member of the group `app`, in a process of its own.
pub(super) struct Instance {
    pub(super) client: RawClient,
    /// Its next heartbeat, which reports the tasks that it has.
    pub(super) next: StreamsGroupHeartbeatRequest,
    /// The partitions of its active, standby and warm-up tasks.
    pub(super) tasks: [Vec<i32>; 3],
}

impl Instance {
    /// Returns an instance whose first heartbeat joins the group.
    pub(super) fn new(client: RawClient, id: &'static str) -> Self {
        let next = StreamsGroupHeartbeatRequest {
            group_id: GROUP,
            member_id: id.into(),
            process_id: Some(id.into()),
            rebalance_timeout_ms: 600_000,
            topology: Some(topology()),
            active_tasks: Some(Vec::new()),
            standby_tasks: Some(Vec::new()),
            warmup_tasks: Some(Vec::new()),
            ..Default::default()
        };
        Self { client, next, tasks: Default::default() }
    }

    pub(super) fn of(broker: &Sapwood, id: &'static str) -> Self {
        Self::new(RawClient::connect(broker.address()), id)
    }

    /// Sends a heartbeat as soon as there is a coordinator, and ignores the response.
    pub(super) fn send(&mut self) -> StreamsGroupHeartbeatResponse {
        use ErrorCode::{CoordinatorLoadInProgress, CoordinatorNotAvailable, NotCoordinator};
        let early = [CoordinatorLoadInProgress, CoordinatorNotAvailable, NotCoordinator];
        let response = wait::until("a coordinator", LIMIT, || {
            self.client.call(3, &FindCoordinatorRequest::default().with_key(GROUP));
            let response = self.client.call(1, &self.next);
            early.iter().all(|error| error.code() != response.error_code).then_some(response)
        });
        response.expect("the coordinator responds")
    }

    /// Sends a heartbeat that must succeed, and takes the tasks of the response. Returns its
    /// statuses.
    pub(super) fn send_heartbeat(&mut self) -> Vec<Status> {
        let response = self.send();
        assert_eq!(response.error_code, 0, "{response:?}");
        let next = &mut self.next;
        (next.member_epoch, next.topology) = (response.member_epoch, None);
        if response.active_tasks.is_some() {
            let all = [response.active_tasks, response.standby_tasks, response.warmup_tasks];
            self.tasks = all
                .clone()
                .map(|ids| ids.into_iter().flatten().flat_map(|it| it.partitions).collect());
            [next.active_tasks, next.standby_tasks, next.warmup_tasks] = all;
        }
        response.status.unwrap_or_default()
    }

    /// Sends heartbeats until the topics of the topology are ready.
    pub(super) fn joined(mut self) -> Self {
        wait::until("the topics", LIMIT, || self.send_heartbeat().is_empty().then_some(()))
            .expect("topics");
        self
    }

    /// Reports how far the instance lags behind the changelog of each task.
    pub(super) fn lags(&mut self, lag: i64) {
        let at = |offset| {
            let task = |partition| TaskOffset { subtopology_id: "0".into(), partition, offset };
            Some((0..4).rev().map(task).collect())
        };
        (self.next.task_offsets, self.next.task_end_offsets) = (at(0), at(lag));
    }

    /// Commits an offset with this member epoch, and returns the error code.
    pub(super) fn commit(&mut self, epoch: i32, partition: i32) -> i16 {
        let partition = OffsetCommitRequestPartition::default().with_partition_index(partition);
        let topic = OffsetCommitRequestTopic::default()
            .with_name(TopicName("input".into()))
            .with_partitions(vec![partition]);
        let request = OffsetCommitRequest::default()
            .with_group_id(GroupId(GROUP))
            .with_member_id(self.next.member_id.clone())
            .with_generation_id_or_member_epoch(epoch)
            .with_topics(vec![topic]);
        self.client.call(9, &request).topics[0].partitions[0].error_code
    }

    pub(super) fn describe(&mut self) -> DescribedGroup {
        let request = StreamsGroupDescribeRequest { group_ids: vec![GROUP], ..Default::default() };
        self.client.call(1, &request).groups.remove(0)
    }
}

/// Lets the instances send heartbeats in turn until their group is stable. No active task may ever
/// have two owners.
#[expect(clippy::needless_pass_by_value, reason = "callers list the instances in place")]
pub(super) fn settle<const N: usize>(all: [&mut Instance; N]) {
    for iteration in 0..4 * N {
        all[iteration % N].send_heartbeat();
        let mut active: Vec<_> = all.iter().flat_map(|it| &it.tasks[0]).collect();
        active.sort_unstable();
        assert!(active.is_sorted_by(|one, next| one < next), "{active:?}");
    }
    assert_eq!(all[0].describe().group_state.as_str(), "Stable");
}
