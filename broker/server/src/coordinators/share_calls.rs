//! Requests to the coordinators of a share group, on whichever brokers they are.

use std::sync::Arc;
use std::time::Duration;

use client::connection::Call;
use engine::reconcile::CoordinatorKind;
use engine::share::{Key, Reply, Request, Stored};
use futures::{StreamExt, stream};
use protocol::ErrorCode;
use protocol::fields::text;
use protocol::ids::{NodeId, PartitionIndex, TopicId, TopicName};
use protocol::messages::share_state::*;
use tokio::time::{Instant, timeout, timeout_at};

use super::Coordinators;
use crate::auto_creation::TopicCreator;
use crate::peers::ConnectionClass;

/// The first delay before a request is repeated. It doubles up to [`BACKOFF_MAX`]. New metadata
/// ends it at once.
const BACKOFF_MIN: Duration = Duration::from_millis(10);
const BACKOFF_MAX: Duration = Duration::from_secs(1);
/// The maximum number of requests to share coordinators in flight for one request of a client.
const IN_FLIGHT_MAX: usize = 256;

/// Sends requests about partitions of a group to their share coordinators, and returns the replies
/// in the same order.
pub(crate) async fn call_states(
    coordinators: &Coordinators,
    group: &str,
    requests: Vec<(TopicId, i32, Request)>,
    wait: Duration,
) -> Vec<Result<Reply, ErrorCode>> {
    let deadline = Instant::now() + wait;
    let group = Arc::<str>::from(group);
    if !requests.is_empty() {
        drop(timeout_at(deadline, create_state_topic(coordinators)).await);
    }
    let call = |(topic, index, request)| {
        let key = Key { group: group.clone(), topic, partition: PartitionIndex(index) };
        async move {
            let decided = timeout_at(deadline, decide(coordinators, &key, &request, |_| ()));
            decided.await.unwrap_or(Err(ErrorCode::CoordinatorNotAvailable))
        }
    };
    // A call takes kilobytes, which no tenant is charged for, so it is created only when it starts.
    stream::iter(requests).map(call).buffered(IN_FLIGHT_MAX).collect().await
}

impl Coordinators {
    /// Asks the share coordinators for the progress of a group in these partitions. Returns `None`
    /// unless all of them respond in time.
    pub(super) async fn share_progress(
        &self,
        group: &str,
        partitions: &[(TopicId, i32)],
        wait: Duration,
    ) -> Option<Vec<Stored>> {
        let requests =
            partitions.iter().map(|&(topic, index)| (topic, index, Request::Summarize)).collect();
        let stored = |reply| if let Ok(Reply::State(stored)) = reply { Some(stored) } else { None };
        call_states(self, group, requests, wait).await.into_iter().map(stored).collect()
    }
}

/// Repeats a request until a share coordinator has decided on it. `failed` gets each other error.
pub(crate) async fn decide(
    coordinators: &Coordinators,
    key: &Key,
    request: &Request,
    mut failed: impl FnMut(ErrorCode),
) -> Result<Reply, ErrorCode> {
    use ErrorCode::{FencedLeaderEpoch, FencedStateEpoch, InvalidRequest};
    let mut images = coordinators.node.controller.subscribe();
    let mut backoff = BACKOFF_MIN;
    loop {
        drop(images.borrow_and_update());
        match call(coordinators, key, request.clone()).await {
            Err(code) if !matches!(code, FencedLeaderEpoch | FencedStateEpoch | InvalidRequest) => {
                failed(code)
            }
            decided => return decided,
        }
        if let Ok(Err(_)) = timeout(backoff, images.changed()).await {
            return Err(ErrorCode::CoordinatorNotAvailable);
        }
        backoff = (2 * backoff).min(BACKOFF_MAX);
    }
}

/// Creates `__share_group_state` unless it exists.
pub(crate) async fn create_state_topic(coordinators: &Coordinators) {
    if coordinators.node.image().topic(TopicName::SHARE_GROUP_STATE).is_none() {
        let creator = TopicCreator::new(&coordinators.node, &coordinators.partitions);
        Box::pin(creator.auto_create(vec![CoordinatorKind::Share.topic()])).await;
    }
}

async fn call(
    coordinators: &Coordinators,
    key: &Key,
    request: Request,
) -> Result<Reply, ErrorCode> {
    let location =
        coordinators.node.image().coordinator(TopicName::SHARE_GROUP_STATE, &key.to_string());
    match location.and_then(|(_, leader)| leader).ok_or(ErrorCode::CoordinatorNotAvailable)? {
        leader if leader == coordinators.node.id => {
            coordinators.call_share_coordinator(key.clone(), request).await
        }
        leader => {
            // A connection that has stopped responding must not hold up the members for a whole
            // request timeout.
            let limit = coordinators.node.config().queues.write_timeout + BACKOFF_MAX;
            timeout(limit, Box::pin(call_remote(coordinators, leader, key, request)))
                .await
                .map_err(|_| ErrorCode::RequestTimedOut)?
        }
    }
}

async fn call_remote(
    coordinators: &Coordinators,
    leader: NodeId,
    key: &Key,
    request: Request,
) -> Result<Reply, ErrorCode> {
    let group_id = text(&key.group);
    let topic_id = key.topic.0;
    let partition = key.partition.get();
    macro_rules! send {
        ($version:literal, $request:ident $({ $field:ident })?, $topic:ident, $item:expr) => {{
            let request = $request { group_id, topics: vec![$topic { topic_id, partitions: vec![$item] }], $($field)? };
            let results = coordinators.node.peers.call(leader, &request, $version).await?.results;
            let result = results.into_iter().flat_map(|topic| topic.partitions).next().ok_or(ErrorCode::UnknownServerError)?;
            check(result.error_code)?;
            result
        }};
    }
    match request {
        Request::Initialize { state_epoch, start, keeps_existing } => {
            let state = InitialState { partition, state_epoch, start_offset: start };
            send!(
                0,
                InitializeShareGroupStateRequest { keeps_existing },
                InitializeStateData,
                state
            )
        }
        Request::Write(change) => send!(1, WriteShareGroupStateRequest, WriteStateData, change),
        Request::Delete => {
            send!(0, DeleteShareGroupStateRequest, DeleteStateData, Deleting { partition })
        }
        Request::Read { leader_epoch, epoch_starts } => {
            let reading = Reading { partition, leader_epoch, epoch_starts };
            let result = send!(0, ReadShareGroupStateRequest, ReadStateData, reading);
            let state_epoch = result.state_epoch;
            let start = result.start_offset;
            let batches = result.state_batches;
            let stored = Stored { state_epoch, leader_epoch, start, batches, finished: 0 };
            return Ok(Reply::State(stored));
        }
        Request::Summarize => {
            let reading = Reading { partition, ..Reading::default() };
            let result = send!(1, ReadShareGroupStateSummaryRequest, ReadStateData, reading);
            let StateSummary { state_epoch, leader_epoch, start_offset: start, .. } = result;
            let finished = result.delivery_complete_count;
            let batches = Vec::new();
            return Ok(Reply::State(Stored {
                state_epoch,
                leader_epoch,
                start,
                finished,
                batches,
            }));
        }
    };
    Ok(Reply::Done)
}

/// Sends a request to the coordinator of a group's members.
pub(crate) async fn call_group_coordinator<R: Call>(
    coordinators: &Coordinators,
    class: ConnectionClass,
    group: &str,
    request: &R,
    version: i16,
) -> Result<R::Response, ErrorCode> {
    let leader = coordinators
        .node
        .image()
        .coordinator(TopicName::CONSUMER_OFFSETS, group)
        .ok_or(ErrorCode::GroupIdNotFound)?
        .1;
    let leader = leader.ok_or(ErrorCode::CoordinatorNotAvailable)?;
    Box::pin(coordinators.node.peers.call_in_class("peer", class, leader, request, version)).await
}

/// Converts the error code of a response.
pub(crate) fn check(code: i16) -> Result<(), ErrorCode> {
    if code == 0 {
        Ok(())
    } else {
        Err(ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError))
    }
}
