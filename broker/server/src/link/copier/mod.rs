//! A copier: copies partitions from one broker of the source, as a consumer that reads uncommitted
//! records.
//!
//! A consumer sees only records below the source's high watermark, so the copy is never ahead of
//! it. Whenever the leader epoch changes on either side, a partition passes three steps:
//!
//! 1. The controller raises the leader epoch here above the source's.
//! 2. The source confirms that it still has the last record of the copy, or the copy is truncated
//!    ([`alignment`]).
//! 3. Records are fetched ([`fetch`]). Each fetch names the source's leader epoch, so another
//!    leader rejects it (KIP-320).

mod alignment;
mod fetch;
mod gaps;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use client::Cluster;
use engine::controller::{ApiError, RaiseLeaderEpochs};
use engine::partition::CopyPosition;
use protocol::ids::{LeaderEpoch, NodeId, TopicId};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use super::sources::LinkSource;
use crate::link::LinkManager;
use crate::link::stop_topic;
use crate::logs::hosted::HostedPartition;
use crate::logs::hosted::Key;

/// The time for which the source may hold a fetch that finds no records.
const FETCH_WAIT: Duration = Duration::from_millis(500);

/// The same while other partitions are about to become ready. Also the pause if none is ready.
const SHORT_WAIT: Duration = Duration::from_millis(50);

/// The time for which a partition is paused after an error.
const PAUSE: Duration = Duration::from_millis(500);

/// The partitions of one copier.
pub(super) type Assignment = Arc<Vec<Assigned>>;

/// A partition to copy.
#[derive(Clone, Debug)]
pub(super) struct Assigned {
    pub(super) hosted: Arc<HostedPartition>,
    /// The topic id at the source; [`TopicId::ZERO`] if it has none.
    pub(super) source_id: TopicId,
    /// The leader epoch at the source.
    pub(super) source_epoch: LeaderEpoch,
}

/// A partition and its position at the start of an iteration of the copier.
type PositionedPartition = (Assigned, CopyPosition);

/// The copier's soft state for one partition.
#[derive(Clone, Copy, Debug, Default)]
struct PartitionState {
    /// The leader epochs, here and at the source, for which the logs are known to agree.
    aligned: Option<(LeaderEpoch, LeaderEpoch)>,
    /// An epoch in a batch of the source, which the leader epoch here must exceed.
    seen_epoch: Option<LeaderEpoch>,
    paused_until: Option<Instant>,
}

/// The partitions of an iteration, by their next step.
#[derive(Default)]
struct FetchPlan {
    to_raise: Vec<(Key, LeaderEpoch)>,
    to_align: Vec<PositionedPartition>,
    to_fetch: Vec<PositionedPartition>,
}

/// The task that copies partitions from one broker of a link's source.
pub(super) struct Copier {
    manager: Arc<LinkManager>,
    source: Arc<LinkSource>,
    /// A handle with its own connection for fetches.
    cluster: Cluster,
    leader: NodeId,
    /// Tells the router to refresh the source's metadata.
    is_stale: Arc<AtomicBool>,
    states: BTreeMap<Key, PartitionState>,
    /// The number of times that a partition has received records. The order of a fetch rotates by
    /// it, so that none starves.
    served: usize,
}

impl Copier {
    pub(super) fn new(
        manager: &Arc<LinkManager>,
        source: &Arc<LinkSource>,
        leader: NodeId,
        is_stale: &Arc<AtomicBool>,
    ) -> Self {
        Self {
            manager: Arc::clone(manager),
            source: Arc::clone(source),
            cluster: source.cluster.with_dedicated_connections(),
            leader,
            is_stale: Arc::clone(is_stale),
            states: BTreeMap::new(),
            served: 0,
        }
    }

    /// Copies until the sender of the assignment is dropped.
    pub(super) async fn run(mut self, assignment: watch::Receiver<Assignment>) {
        let manager = Arc::clone(&self.manager);
        let _running = manager.sources.copiers.hold();
        while assignment.has_changed().is_ok() {
            let partitions = Arc::clone(&assignment.borrow());
            let FetchPlan { to_raise, to_align, to_fetch } = self.plan(&partitions);
            let are_all_aligned = to_raise.is_empty() && to_align.is_empty();
            if !to_raise.is_empty() {
                self.raise(to_raise).await;
            }
            if !to_align.is_empty() {
                Box::pin(self.align(&to_align)).await;
            }
            if to_fetch.is_empty() {
                sleep(SHORT_WAIT).await;
            } else {
                Box::pin(
                    self.fetch(to_fetch, if are_all_aligned { FETCH_WAIT } else { SHORT_WAIT }),
                )
                .await;
            }
        }
    }

    /// Decides on the next step of each partition, and forgets the partitions that are no longer
    /// assigned.
    fn plan(&mut self, partitions: &[Assigned]) -> FetchPlan {
        let known = std::mem::take(&mut self.states);
        let now = Instant::now();
        let mut plan = FetchPlan::default();
        for assigned in partitions {
            let hosted = &assigned.hosted;
            let key = assigned.hosted.key();
            let state = known.get(&key).copied().unwrap_or_default();
            self.states.insert(key, state);
            if state.paused_until.is_some_and(|until| now < until) {
                continue;
            }
            if !self.manager.partitions.may_copy(hosted) {
                self.fail(key, "the log dir here is full or has failed".into());
                continue;
            }
            let position = self
                .manager
                .partitions
                .observe(hosted)
                .and_then(|partition| partition.copy_position());
            let Some(position) = position else { continue };
            let other_epoch =
                state.seen_epoch.max(position.is_truncated.then_some(position.leader_epoch));
            let epoch_to_exceed =
                assigned.source_epoch.max(other_epoch.unwrap_or(LeaderEpoch::NONE));
            if position.leader_epoch <= epoch_to_exceed {
                plan.to_raise.push((key, epoch_to_exceed));
            } else if state.aligned == Some((position.leader_epoch, assigned.source_epoch)) {
                plan.to_fetch.push((assigned.clone(), position));
            } else {
                plan.to_align.push((assigned.clone(), position));
            }
        }
        plan
    }

    async fn raise(&mut self, partitions: Vec<(Key, LeaderEpoch)>) {
        let request = RaiseLeaderEpochs { partitions: partitions.clone() };
        let raised = self.manager.node.controller.submit(request).await;
        if let Err(refusal) = raised.unwrap_or_else(|error| Err(ApiError::from(error))) {
            for (key, _) in partitions {
                self.fail(key, format!("cannot raise the leader epoch: {}", refusal.message));
            }
        }
    }

    /// Stops the topic, unless the copy has moved on. A response of the source says nothing about a
    /// later position.
    async fn stop_if_unchanged(&self, (assigned, position): &PositionedPartition, reason: &str) {
        let hosted = &assigned.hosted;
        if hosted.lock().is_ok_and(|partition| partition.copy_position() == Some(*position)) {
            stop_topic(&self.manager, &self.source, hosted.topic_id, reason).await;
        }
    }

    fn state(&mut self, key: Key) -> &mut PartitionState {
        self.states.entry(key).or_default()
    }

    /// Pauses a partition, and records the reason for the description of the link.
    fn fail(&mut self, key: Key, problem: String) {
        self.source.metrics.errors.increment();
        self.state(key).paused_until = Some(Instant::now() + PAUSE);
        let mut progress = self.source.progress.lock();
        let known = &mut progress.entry(key).or_default().problem;
        if known.as_ref() != Some(&problem) {
            let link = self.source.spec.name.as_str();
            let topic_id = key.0;
            let partition = key.1;
            tracing::debug!(link, %topic_id, %partition, problem, "cannot copy a partition");
            *known = Some(problem);
        }
    }

    /// Like [`Self::fail`], for an error from the source.
    fn fail_at_source(&mut self, key: Key, error: &client::Error) {
        if error.wants_metadata() {
            self.is_stale.store(true, Ordering::Relaxed);
        }
        self.fail(key, error.to_string());
    }
}
