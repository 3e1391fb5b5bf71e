//! Compares the [unverified](UnverifiedReason) replicas with their peers, and acts on the results.
//!
//! Such a replica may lack acknowledged records, so it must not lead. This task polls the other
//! in-sync and eligible replicas for their intact ranges, until [`Comparison`] decides to trust the
//! replica or to copy its suspect part again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::controller::{Condition, RaiseLeaderEpochs, ReplicasLost};
use engine::metadata::Image;
use engine::partition::{Comparison, UnverifiedReason, VerificationStep};
use futures::future::join_all;
use protocol::ids::{NodeId, Offset, TopicPartition};
use protocol::log_end::IntactRange;
use tokio::time::{Instant, sleep};
use tracing::{error, info, warn};

use super::Replication;
use super::leaderless::describe_replicas;
use crate::logs::hosted::{HostedPartition, Key};

/// The first pause between two polls of the peers. It grows by a quarter up to [`PAUSE_MAX`].
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// The timeout of a request to the controller.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The intact range that each peer has reported for each partition.
type PeerRanges = BTreeMap<NodeId, BTreeMap<TopicPartition, IntactRange>>;

/// The task that verifies replicas.
pub(crate) struct ReplicaVerifier {
    replication: Arc<Replication>,
    pending: BTreeMap<Key, PendingVerification>,
}

/// The progress of one replica's verification.
struct PendingVerification {
    since: Instant,
    /// The lowest log end that a trusted peer has reported. Reaching it ends the verification.
    target: Option<Offset>,
    /// True once the wait for silent peers has been logged.
    is_logged: bool,
    /// True once the controller has raised the leader epoch of the schema registry's topic.
    has_raised_epoch: bool,
}

/// The result of one comparison.
struct ComparisonOutcome {
    step: VerificationStep,
    /// True if the log still has the evidence of damage.
    is_suspect: bool,
}

impl ReplicaVerifier {
    pub(crate) fn new(replication: &Arc<Replication>) -> Self {
        Self { replication: Arc::clone(replication), pending: BTreeMap::new() }
    }

    /// Ends the verifications that need no peer, such as all those of a single broker.
    pub(crate) async fn resolve_alone(mut self) {
        self.resolve(&self.unverified_replicas(), &PeerRanges::new()).await;
    }

    /// Runs until it is aborted.
    pub(super) async fn run(mut self) {
        let mut pause = PAUSE_MIN;
        loop {
            let replicas = self.unverified_replicas();
            if replicas.is_empty() {
                self.pending.clear();
                self.replication.partitions.events.verification_began.notified().await;
                pause = PAUSE_MIN;
                continue;
            }
            let peer_ranges = self.call_peers(&replicas).await;
            self.resolve(&replicas, &peer_ranges).await;
            sleep(pause).await;
            pause = PAUSE_MAX.min(pause * 5 / 4);
        }
    }

    fn unverified_replicas(&self) -> Vec<Arc<HostedPartition>> {
        let mut all = self.replication.partitions.registry.partitions();
        let image = self.replication.node.image();
        // A log on its way to the trash has no peers to ask, and must keep the evidence of any
        // damage.
        let is_live = |hosted: &HostedPartition| {
            image.topic(&hosted.id.topic).is_some_and(|topic| topic.id == hosted.topic_id)
        };
        all.retain(|hosted| {
            hosted.unverified_reason().is_some()
                && (is_live(hosted) || image.trash().deleted_at(hosted.topic_id).is_none())
        });
        all
    }

    /// Asks the other in-sync and eligible replicas for their intact ranges.
    async fn call_peers(&self, replicas: &[Arc<HostedPartition>]) -> PeerRanges {
        let replication = &*self.replication;
        let image = self.replication.node.image();
        let mut wanted: BTreeMap<NodeId, Vec<&TopicPartition>> = BTreeMap::new();
        for hosted in replicas {
            for id in complete_replicas(&image, hosted) {
                wanted.entry(id).or_default().push(&hosted.id);
            }
        }
        wanted.remove(&replication.node.id);
        let calls = wanted
            .iter()
            .map(|(id, all)| describe_replicas(&replication.node, *id, all, IntactRange::of));
        let peer_ranges = join_all(calls).await;
        wanted.into_keys().zip(peer_ranges).collect()
    }

    /// Takes the next step in the verification of each replica.
    async fn resolve(&mut self, replicas: &[Arc<HostedPartition>], peer_ranges: &PeerRanges) {
        let replication = Arc::clone(&self.replication);
        let node = &replication.node;
        let image = node.image();
        let mut lost = Vec::new();
        for hosted in replicas {
            let complete = complete_replicas(&image, hosted);
            let Some(evaluation) = self.evaluate(hosted, &complete, peer_ranges) else { continue };
            match evaluation.step {
                VerificationStep::Wait => {}
                VerificationStep::Trust if !evaluation.is_suspect => {
                    self.set_unverified_reason(hosted, None);
                }
                // The log is damaged, but no peer has a better one, so the loss is accepted.
                VerificationStep::Trust => {
                    if !self.skip_schema_ids(hosted, &image).await {
                        continue;
                    }
                    error!(
                        partition = %hosted.id,
                        "no other replica is known to have the records that this one may lack; serving the rest"
                    );
                    self.clear_suspect(hosted, None).await;
                }
                // The damage no longer matters, but the end of the log remains to be verified.
                VerificationStep::ClearSuspect => {
                    let config = replication.partitions.resolve_topic(&image, &hosted.id.topic);
                    let unverified_reason = if config.write_caching {
                        UnverifiedReason::Unsynced
                    } else {
                        UnverifiedReason::Crash
                    };
                    self.clear_suspect(hosted, Some(unverified_reason)).await;
                }
                // The controller could still elect this replica, so it must leave the ISR and the
                // eligible replicas before it discards any record.
                VerificationStep::Recopy if complete.contains(&node.id) => lost.push(hosted.key()),
                VerificationStep::Recopy => recopy(&replication, hosted).await,
            }
        }
        if !lost.is_empty() {
            let report = ReplicasLost { id: node.id, epoch: node.epoch(), partitions: lost };
            // The next iteration repeats a report that had no effect.
            drop(node.controller.submit_within(report, REQUEST_TIMEOUT).await);
        }
    }

    /// Compares a replica with its peers. Returns `None` if it is verified by now, or if its disk
    /// does not work.
    fn evaluate(
        &mut self,
        hosted: &HostedPartition,
        complete: &[NodeId],
        peer_ranges: &PeerRanges,
    ) -> Option<ComparisonOutcome> {
        let unverified_reason = hosted.unverified_reason()?;
        let node = &self.replication.node;
        let dirs = &self.replication.partitions.dirs;
        let has_disk_failed = dirs[hosted.log_dir()].condition() == Condition::Failed;
        let mut partition = hosted.lock_briefly().ok()?;
        if has_disk_failed {
            return None;
        }

        // A silent peer stays in the list as `None`, because the decision may depend on it.
        let mut peers = Vec::new();
        for id in complete {
            if *id != node.id {
                peers.push(peer_ranges.get(id).and_then(|ranges| ranges.get(&hosted.id)).copied());
            }
        }
        let pending = self.pending.entry(hosted.key()).or_insert(PendingVerification {
            since: Instant::now(),
            target: None,
            is_logged: false,
            has_raised_epoch: false,
        });
        // The target never rises, or a follower under load would never reach it.
        for peer in peers.iter().flatten() {
            if peer.is_trusted && pending.target.is_none_or(|target| peer.end < target) {
                pending.target = Some(peer.end);
            }
        }

        let comparison = Comparison {
            unverified_reason,
            own: partition.intact_range(false),
            is_suspect: partition.log().suspect_from().is_some(),
            is_complete: complete.contains(&node.id),
            peers: &peers,
            target: pending.target,
            has_waited: pending.since.elapsed() >= node.config().node.broker_session_timeout,
        };
        let step = comparison.verification_step();
        // A replica that has lost its log start offset would serve deleted records again.
        let may_lack_start = dirs[hosted.log_dir()].are_starts_damaged();
        if step == VerificationStep::Trust && comparison.is_complete && may_lack_start {
            partition.restore_start(&peers);
        }
        let is_stuck =
            step == VerificationStep::Wait && comparison.has_waited && pending.target.is_none();
        if is_stuck && !pending.is_logged {
            pending.is_logged = true;
            warn!(
                partition = %hosted.id, ?unverified_reason, ?complete,
                "this replica may lack records, and does not lead before it was compared with the others. Start their brokers, or \
                 accept the loss with an unclean election"
            );
        }
        Some(ComparisonOutcome { step, is_suspect: comparison.is_suspect })
    }

    /// Raises the leader epoch of the schema registry's topic, so that the schema ids in its lost
    /// records are not assigned again. Returns false if the controller has not responded, in which
    /// case the verification must not end yet.
    async fn skip_schema_ids(&mut self, hosted: &HostedPartition, image: &Image) -> bool {
        if !image.is_registry_topic(&hosted.id.topic) {
            return true;
        }
        let Some(metadata) = image.partition(&hosted.id.topic, hosted.id.partition) else {
            return true;
        };
        let Some(pending) = self.pending.get_mut(&hosted.key()) else { return true };
        if !pending.has_raised_epoch {
            let partitions = vec![(hosted.key(), metadata.unused_epoch())];
            let request = RaiseLeaderEpochs { partitions };
            let controller = &self.replication.node.controller;
            let reply = controller.submit_within(request, REQUEST_TIMEOUT).await;
            pending.has_raised_epoch = reply.is_ok();
        }
        pending.has_raised_epoch
    }

    fn set_unverified_reason(
        &mut self,
        hosted: &HostedPartition,
        unverified_reason: Option<UnverifiedReason>,
    ) {
        self.pending.remove(&hosted.key());
        self.replication.partitions.set_unverified_reason(hosted, unverified_reason);
    }

    /// Removes the evidence of damage from the disk. If that fails, the replica stays unverified,
    /// and the next iteration tries again.
    async fn clear_suspect(
        &mut self,
        hosted: &Arc<HostedPartition>,
        unverified_reason: Option<UnverifiedReason>,
    ) {
        let replica = Arc::clone(hosted);
        let clear = move || replica.lock().ok()?.log_mut().clear_suspect().ok();
        if let Ok(Some(())) = self.replication.node.platform.workers.run(clear).await {
            self.set_unverified_reason(hosted, unverified_reason);
            self.replication.partitions.following.refresh(hosted);
        }
    }
}

/// Returns the in-sync and eligible replicas.
fn complete_replicas(image: &Image, hosted: &HostedPartition) -> Vec<NodeId> {
    let topic = image.topics().by_id(hosted.topic_id);
    let partition = topic.and_then(|topic| topic.partition(hosted.id.partition));
    partition.map(|metadata| [&*metadata.isr, &*metadata.eligible].concat()).unwrap_or_default()
}

/// Truncates the suspect part of a log, so that the fetcher copies it again.
async fn recopy(replication: &Arc<Replication>, hosted: &Arc<HostedPartition>) {
    let discarding = replication
        .partitions
        .truncate_log(hosted, |partition, lower| partition.discard_suspect(lower));
    // This fails until the replica follows a leader.
    if let Ok(from) = discarding.await {
        info!(partition = %hosted.id, %from, "copying a damaged replica again from its leader");
        replication.partitions.following.refresh(hosted);
    }
}
