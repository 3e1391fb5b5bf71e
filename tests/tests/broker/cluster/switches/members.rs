//! Group members commit when their coordinator moves, so that no record is read twice.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use client::admin::LinkAction::{Finish, Switch, SwitchBack};
use client::consumer::{Assignor, Consumer, ConsumerOptions};
use client::offsets::OffsetAt;
use futures::future::join_all;
use protocol::ErrorCode;
use protocol::ids::PartitionIndex;
use protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use protocol::messages::{ConsumerGroupHeartbeatRequest, GroupId, OffsetCommitRequest, TopicName};
use sapwood_tests::process::wait;
use sapwood_tests::raw_client::{RawClient, member};

use super::{Joined, LIMIT};

/// Returns the options of a member that commits only when its group rebalances.
fn options(group: &str, assignor: Assignor, instance: Option<&str>) -> ConsumerOptions {
    ConsumerOptions {
        instance: instance.map(Into::into),
        reset: Some(OffsetAt::Start),
        auto_commit: Some(Duration::from_secs(3600)),
        assignors: vec![assignor],
        heartbeat_interval: Duration::from_millis(200),
        ..ConsumerOptions::in_group(group)
    }
}

impl Joined {
    /// Reads the topic in a group until `is_done`, and adds the values to `read`.
    async fn consume(
        &self,
        options: ConsumerOptions,
        read: &RefCell<Vec<i64>>,
        is_done: &Cell<bool>,
    ) {
        let mut consumer = Consumer::new(self.here.cluster(), options);
        consumer.subscribe([self.topic.clone()]).expect("a subscription");
        while !is_done.get() {
            for record in consumer.poll(Duration::from_millis(100)).await.expect("no error") {
                let value = record.value.expect("a value");
                read.borrow_mut().push(String::from_utf8_lossy(&value).parse().expect("a number"));
            }
        }
    }

    /// Waits until a group has two members, each with a partition.
    async fn await_stable(&self, group: &str) {
        let is_stable = async || {
            let described = self.here.admin().describe_groups(&[group]).await.expect("a response");
            described[0].1.as_ref().is_ok_and(|it| {
                it.members.iter().filter(|member| member.assignment.len() == 1).count() == 2
            })
        };
        wait::until_async(group, LIMIT, is_stable).await.expect("the group is stable");
    }
}

#[tokio::test]
#[ignore = "slow: switches three times"]
async fn eager_static_and_cooperative_members_read_each_record_once_in_both_directions() {
    let (link, is_done) = (Joined::with_partitions(2).await, Cell::new(false));
    let groups = ["eager", "static", "cooperative"];
    let read: [RefCell<Vec<i64>>; 3] = Default::default();
    let members = ["a", "b"].into_iter().flat_map(|name| {
        [
            link.consume(options(groups[0], Assignor::Range, None), &read[0], &is_done),
            link.consume(options(groups[1], Assignor::Range, Some(name)), &read[1], &is_done),
            link.consume(options(groups[2], Assignor::CooperativeSticky, None), &read[2], &is_done),
        ]
    });
    let switching = async {
        for (round, action) in (0_i64..).zip([Switch, SwitchBack, Switch, Finish]) {
            for group in groups {
                link.await_stable(group).await;
            }
            let record =
                |at: i32| link.record(2 * round + i64::from(at)).partition(PartitionIndex(at));
            link.here.write([record(0), record(1)]).await.expect("records");
            let expected: Vec<i64> = (0..2 * round + 2).collect();
            for (group, read) in groups.iter().zip(&read) {
                let has_all = async || expected.iter().all(|it| read.borrow().contains(it));
                wait::until_async(group, LIMIT, has_all).await.expect("no record is skipped");
                read.borrow_mut().sort_unstable();
                assert_eq!(*read.borrow(), expected, "group {group} before {action}");
            }
            link.change(action).await;
        }
        is_done.set(true);
    };
    tokio::join!(join_all(members), switching);
}

#[tokio::test]
#[ignore = "slow: switches twice"]
async fn a_member_of_the_consumer_protocol_commits_before_any_other_joins() {
    let link = Joined::start().await;
    link.here.write([link.record(0), link.record(1)]).await.expect("records");
    let mut client = RawClient::connect(link.brokers[1].address());
    let newcomer = member("readers").with_member_id("new".into());
    for (action, offset) in [(Switch, 1), (SwitchBack, 2)] {
        let joined = client.join(&member("readers"));
        assert_eq!(joined.assignment.map(|it| it.topic_partitions.len()), Some(1));
        let heartbeat = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(GroupId("readers".into()))
            .with_member_id("raw".into())
            .with_member_epoch(joined.member_epoch);
        link.change(action).await;

        let waits = ErrorCode::CoordinatorLoadInProgress.code();
        assert_eq!(client.call(1, &newcomer).error_code, waits, "{action}");
        let assignment = wait::until_slowly("an assignment", LIMIT, || {
            let response = client.call(1, &heartbeat);
            assert_eq!(response.error_code, 0, "{action}");
            response.assignment
        });
        assert_eq!(assignment.expect("in time").topic_partitions.len(), 0, "{action}");
        assert_eq!(commit(&mut client, joined.member_epoch, offset), 0, "{action}");
        let released = heartbeat.clone().with_topic_partitions(Some(Vec::new()));
        assert_eq!(client.call(1, &released).error_code, 0, "{action}");

        assert_eq!(client.call(1, &heartbeat).error_code, ErrorCode::UnknownMemberId.code());
        assert_ne!(commit(&mut client, joined.member_epoch, 0), 0, "it owns nothing any more");
        assert_eq!(link.committed(&link.here).await, Some(offset), "{action}");
    }
}

/// Commits an offset as the member with this epoch, and returns the error code.
fn commit(client: &mut RawClient, epoch: i32, offset: i64) -> i16 {
    let partition = OffsetCommitRequestPartition::default().with_committed_offset(offset);
    let topic = OffsetCommitRequestTopic::default()
        .with_name(TopicName("orders".into()))
        .with_partitions(vec![partition]);
    let request = OffsetCommitRequest::default()
        .with_group_id(GroupId("readers".into()))
        .with_member_id("raw".into())
        .with_generation_id_or_member_epoch(epoch)
        .with_topics(vec![topic]);
    client.call(9, &request).topics[0].partitions[0].error_code
}
