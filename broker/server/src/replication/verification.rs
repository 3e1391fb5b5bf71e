//! Compares the [unverified](UnverifiedReason) replicas with their peers, and acts on the results.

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
use crate::logs::hosted::HostedPartition;
use crate::logs::hosted::Key;

/// The shortest and the longest pause between two rounds.
const PAUSES: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(1));
/// The timeout of a request to the controller.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The response of each peer for each partition.
type Answers = BTreeMap<NodeId, BTreeMap<TopicPartition, IntactRange>>;

/// The task that verifies replicas.
pub(crate) struct ReplicaVerifier {
    replication: Arc<Replication>,
    open: BTreeMap<Key, PendingVerification>,
}

struct PendingVerification {
    since: Instant,
    target: Option<Offset>,
    is_logged: bool,
    has_jumped: bool,
}

impl ReplicaVerifier {
    pub(crate) fn new(replication: &Arc<Replication>) -> Self {
        Self { replication: Arc::clone(replication), open: BTreeMap::new() }
    }

    /// Ends the verifications that need no peer, such as all those of a single broker.
    pub(crate) async fn resolve_alone(mut self) {
        self.resolve(&self.unverified(), &Answers::new()).await;
    }

    /// Runs until it is aborted.
    pub(super) async fn run(mut self) {
        let mut pause = PAUSES.0;
        loop {
            let replicas = self.unverified();
            if replicas.is_empty() {
                self.open.clear();
                self.replication.partitions.events.verification_began.notified().await;
                pause = PAUSES.0;
                continue;
            }
            let answers = self.call_peers(&replicas).await;
            self.resolve(&replicas, &answers).await;
            sleep(pause).await;
            pause = PAUSES.1.min(pause * 5 / 4);
        }
    }

    fn unverified(&self) -> Vec<Arc<HostedPartition>> {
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

    async fn call_peers(&self, replicas: &[Arc<HostedPartition>]) -> Answers {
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
        let answers = join_all(calls).await;
        wanted.into_keys().zip(answers).collect()
    }

    async fn resolve(&mut self, replicas: &[Arc<HostedPartition>], answers: &Answers) {
        let replication = Arc::clone(&self.replication);
        let image = self.replication.node.image();
        let mut partitions = Vec::new();
        for hosted in replicas {
            let complete = complete_replicas(&image, hosted);
            match self.judge(hosted, &complete, answers) {
                None | Some((VerificationStep::Wait, _)) => {}
                Some((VerificationStep::Trust, false)) => self.set_unverified_reason(hosted, None),
                Some((VerificationStep::Trust, true)) => {
                    if !self.skip_schema_ids(hosted, &image).await {
                        continue;
                    }
                    error!(partition = %hosted.id, "no other replica is known to have the records that this one may lack; serving the rest");
                    self.clear_suspect(hosted, None).await;
                }
                Some((VerificationStep::ClearSuspect, _)) => {
                    let config = replication.partitions.resolve_topic(&image, &hosted.id.topic);
                    let unverified_reason = if config.write_caching {
                        UnverifiedReason::Unsynced
                    } else {
                        UnverifiedReason::Crash
                    };
                    self.clear_suspect(hosted, Some(unverified_reason)).await;
                }
                Some((VerificationStep::Recopy, _)) if complete.contains(&replication.node.id) => {
                    partitions.push(hosted.key());
                }
                Some((VerificationStep::Recopy, _)) => recopy(&replication, hosted).await,
            }
        }
        if !partitions.is_empty() {
            let lost = ReplicasLost {
                id: replication.node.id,
                epoch: replication.node.epoch(),
                partitions,
            };
            // The next round repeats a report that had no effect.
            drop(replication.node.controller.submit_within(lost, REQUEST_TIMEOUT).await);
        }
    }

    /// Returns the next step and whether the log is suspect, or `None` if its disk does not work.
    fn judge(
        &mut self,
        hosted: &HostedPartition,
        complete: &[NodeId],
        answers: &Answers,
    ) -> Option<(VerificationStep, bool)> {
        let unverified_reason = hosted.unverified_reason()?;
        let me = self.replication.node.id;
        let works =
            self.replication.partitions.dirs[hosted.log_dir()].condition() != Condition::Failed;
        let mut partition = hosted.lock_briefly().ok().filter(|_| works)?;
        let others = complete.iter().filter(|id| **id != me);
        let peers: Vec<_> = others.map(|id| answers.get(id)?.get(&hosted.id).copied()).collect();
        let new = PendingVerification {
            since: Instant::now(),
            target: None,
            is_logged: false,
            has_jumped: false,
        };
        let open = self.open.entry(hosted.key()).or_insert(new);
        let trusted = peers.iter().flatten().filter(|peer| peer.is_trusted);
        open.target = trusted.map(|peer| peer.end).chain(open.target).min();
        let comparison = Comparison {
            unverified_reason,
            own: partition.intact_range(false),
            is_suspect: partition.log().suspect_from().is_some(),
            is_complete: complete.contains(&me),
            peers: &peers,
            target: open.target,
            has_waited: open.since.elapsed()
                >= self.replication.node.config().node.broker_session_timeout,
        };
        let verification_step = comparison.verification_step();
        let may_lack_start =
            self.replication.partitions.dirs[hosted.log_dir()].are_starts_damaged();
        if verification_step == VerificationStep::Trust && comparison.is_complete && may_lack_start
        {
            partition.restore_start(&peers);
        }
        let is_late = verification_step == VerificationStep::Wait
            && comparison.has_waited
            && open.target.is_none();
        if is_late && !std::mem::replace(&mut open.is_logged, true) {
            warn!(
                partition = %hosted.id, ?unverified_reason, ?complete,
                "this replica may lack records, and does not lead before it was compared with the others. Start their brokers, or \
                 accept the loss with an unclean election"
            );
        }
        Some((verification_step, comparison.is_suspect))
    }

    /// Makes the leader epoch of the registry's topic jump, because its lost records may have had
    /// schema ids. Returns false if the controller has not responded, so that the verification must
    /// last for another round.
    async fn skip_schema_ids(&mut self, hosted: &HostedPartition, image: &Image) -> bool {
        let known = image.partition(&hosted.id.topic, hosted.id.partition);
        let known = known.filter(|_| image.is_registry_topic(&hosted.id.topic));
        let open = self.open.get_mut(&hosted.key()).filter(|open| !open.has_jumped);
        let Some((known, open)) = known.zip(open) else { return true };
        let jump = RaiseLeaderEpochs { partitions: vec![(hosted.key(), known.unused_epoch())] };
        open.has_jumped =
            self.replication.node.controller.submit_within(jump, REQUEST_TIMEOUT).await.is_ok();
        open.has_jumped
    }

    fn set_unverified_reason(
        &mut self,
        hosted: &HostedPartition,
        unverified_reason: Option<UnverifiedReason>,
    ) {
        self.open.remove(&hosted.key());
        self.replication.partitions.set_unverified_reason(hosted, unverified_reason);
    }

    async fn clear_suspect(
        &mut self,
        hosted: &Arc<HostedPartition>,
        unverified_reason: Option<UnverifiedReason>,
    ) {
        let held = Arc::clone(hosted);
        let clear = move || held.lock().ok()?.log_mut().clear_suspect().ok();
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
    partition.map(|known| [&*known.isr, &*known.eligible].concat()).unwrap_or_default()
}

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
