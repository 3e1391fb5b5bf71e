//! Proposals: a leader asks the controller to commit its new remote segments and its new log start,
//! and applies the result when its image shows it.
//!
//! A response is not enough, and a lost one does no harm: the leader repeats a proposal until the
//! metadata has it.
//!
//! This never waits for the store, and writes to no log dir. A broker without a store needs it too,
//! or the start of a log that another broker has uploaded could never move.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use config::TopicConfig;
use engine::controller::{RemoteProposal, UpdateRemoteLogs};
use engine::metadata::Image;
use parking_lot::Mutex;
use protocol::ids::LeaderEpoch;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until, timeout_at};
use tracing::warn;

use crate::logs::Partitions;
use crate::logs::hosted::{HostedPartition, Key, Partition};

/// The pause between two requests.
const PAUSE: Duration = Duration::from_secs(1);

/// The pause between two requests while a client waits.
const SHORT_PAUSE: Duration = Duration::from_millis(50);

/// The maximum number of partitions in one request.
const PROPOSALS_MAX: usize = 1_000;

/// The timeout of a request to the controller.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The partitions that may have something to propose.
#[derive(Debug, Default)]
pub(in crate::logs) struct Proposals {
    /// No other lock is taken under this one.
    waiting: Mutex<BTreeSet<Key>>,
    added: Notify,
    expedited: Notify,
}

impl Proposals {
    /// Adds a partition to the next request.
    pub(in crate::logs) fn enqueue(&self, key: Key) {
        self.waiting.lock().insert(key);
        self.added.notify_one();
    }

    /// Sends the next request early, because a client waits for it.
    pub(in crate::logs) fn expedite(&self) {
        self.expedited.notify_one();
    }

    fn is_empty(&self) -> bool {
        self.waiting.lock().is_empty()
    }
}

/// Returns the epoch in which this broker leads a locked partition, if the image shows the same
/// one.
pub(in crate::logs) fn current_epoch(
    image: &Image,
    hosted: &HostedPartition,
    partition: &Partition,
) -> Option<LeaderEpoch> {
    let known = image.topics().by_id(hosted.topic_id)?.partition(hosted.id.partition)?;
    let epoch = partition.leader().ok()?.epoch();
    (epoch == known.leader_epoch).then_some(epoch)
}

/// Runs until it is aborted.
pub(in crate::logs) async fn run(partitions: Arc<Partitions>) {
    let queue = &partitions.proposals;
    let mut is_failing = false;
    loop {
        while queue.is_empty() {
            queue.added.notified().await;
        }
        let began = Instant::now();
        let proposals = partitions
            .blocking(|partitions| partitions.collect_proposals())
            .await
            .unwrap_or_default();
        if proposals.is_empty() && queue.is_empty() {
            continue;
        }
        let submitted = submit(&partitions, &proposals).await;
        if let Err(reason) = &submitted
            && !is_failing
        {
            warn!(%reason, "cannot commit uploaded remote segments and log starts; trying again every second");
        }
        is_failing = submitted.is_err();
        // Apply what has just been committed, so that a waiting client gets its response now.
        partitions.run_pass(|partitions| drop(partitions.collect_proposals())).await;
        sleep_until(began + SHORT_PAUSE).await;
        _ = timeout_at(began + PAUSE, queue.expedited.notified()).await;
    }
}

async fn submit(partitions: &Partitions, proposals: &[RemoteProposal]) -> Result<(), String> {
    for chunk in proposals.chunks(PROPOSALS_MAX) {
        let request = UpdateRemoteLogs { proposals: chunk.to_vec() };
        let reply = partitions.node.controller.submit_within(request, REQUEST_TIMEOUT).await;
        reply.map_err(|error| error.to_string())?.map_err(|refusal| refusal.to_string())?;
    }
    Ok(())
}

impl Partitions {
    /// Proposes the new remote segments and the new log start of a locked leader, if it has any.
    pub(crate) fn propose_update(&self, hosted: &HostedPartition, partition: &Partition) {
        if partition.remote_update().is_some() {
            self.proposals.enqueue(hosted.key());
        }
    }

    /// Adds a locked partition to the next request, if it has something to propose.
    pub(in crate::logs) fn record_proposal(
        &self,
        hosted: &HostedPartition,
        partition: &Partition,
        config: &TopicConfig,
    ) {
        if self.proposal(hosted, partition, config).is_some() {
            self.proposals.enqueue(hosted.key());
        }
    }

    /// Returns the change that a leader needs in the metadata. A proposal without an update removes
    /// the whole remote log, whose objects then become garbage.
    fn proposal(
        &self,
        hosted: &HostedPartition,
        partition: &Partition,
        config: &TopicConfig,
    ) -> Option<RemoteProposal> {
        let is_compacted = partition.tier()?.log().is_compacted;
        let leader_epoch = partition.leader().ok()?.epoch();
        let offsets = partition.offsets();
        let removes_remote_log = if is_compacted {
            // A compacted log is never offloaded. Without further uploads, its remote segments
            // would only make the cleaner keep tombstones forever.
            !config.cleanup_policy.compact || !self.backs_up(hosted, config)
        } else {
            // A topic that has become compacted needs the other kind of remote log.
            let serves_backups = config.remote_backup_enable && !config.cleanup_policy.compact;
            // Offloaded records have no other copy, so they keep the remote log until they expire.
            let is_all_local = offsets.start == offsets.local_start;
            !serves_backups && !config.remote_storage_enable && is_all_local
        };
        let update = if removes_remote_log { None } else { Some(partition.remote_update()?) };
        Some(RemoteProposal { partition: hosted.key(), leader_epoch, update })
    }

    /// Applies the image to the queued partitions, and returns the proposals that it still lacks.
    /// Their partitions stay in the queue. Blocks.
    fn collect_proposals(&self) -> Vec<RemoteProposal> {
        let waiting = std::mem::take(&mut *self.proposals.waiting.lock());
        let mut proposals = Vec::new();
        for key in waiting {
            if let Some(proposal) = self.collect_proposal(key) {
                proposals.push(proposal);
            }
        }
        proposals
    }

    fn collect_proposal(&self, key: Key) -> Option<RemoteProposal> {
        let (hosted, config) = self.hosted_with_config(key)?;
        let Ok(mut partition) = hosted.lock_briefly() else {
            // A slow disk may recover, but a poisoned partition stays out of service.
            if !hosted.is_poisoned() {
                self.proposals.enqueue(key);
            }
            return None;
        };
        // The image is read under the lock, so that it cannot predate the leadership. In another
        // epoch, the reconciler will take over.
        let image = self.image();
        let epoch = current_epoch(&image, &hosted, &partition)?;
        let is_awaited = partition.tier()?.is_awaited();
        // This is where a committed log start takes effect on the leader.
        if let Some(remote_log) = image.remote().log(key)
            && partition.follow_remote(epoch, remote_log)
        {
            if partition.has_unwritten_start() {
                self.dirs[hosted.log_dir()].want_checkpoints();
            }
            // An offload has waited for these remote segments, and retention repeats it.
            if is_awaited {
                self.want_retention();
            }
        }
        let proposal = self.proposal(&hosted, &partition, &config)?;
        self.proposals.enqueue(key);
        Some(proposal)
    }
}
