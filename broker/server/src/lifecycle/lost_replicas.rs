//! Lost replicas: a starting broker tells the controller which of its replicas lack records, before
//! it is unfenced.
//!
//! Replicas in the ISR and eligible replicas (KIP-966) are assumed to have every acknowledged
//! record, whether their brokers are up or not. A disk that was replaced or restored from an older
//! copy, or a directory that was deleted, silently breaks that assumption: the broker would create
//! an empty log and could be elected, and the good replicas would be truncated to match it. So the
//! broker reports the loss while it is still fenced, and the replica cannot rejoin the ISR until it
//! has copied the records again.

use std::io;
use std::sync::Arc;

use engine::controller::{RegisterBroker, ReplicasLost, SubmitError};
use protocol::ErrorCode;
use protocol::ids::{PartitionIndex, TopicId, TopicPartition};
use storage::dir::Process;
use tokio::time::sleep;
use tracing::{error, warn};

use super::error::StartError;
use super::heartbeats::register_again;
use super::reconciler::Reconciler;
use super::registration::RETRY_BACKOFF;
use crate::Broker;

/// The maximum number of partitions that a log message names.
const NAMED_MAX: usize = 5;

/// A replica, by its topic's name and id.
pub(super) type Replica = (TopicPartition, TopicId);

impl Reconciler {
    /// Returns this broker's in-sync or eligible replicas that have lost records. Must be called
    /// before missing logs are created.
    pub(super) fn lost_replicas(&self) -> Vec<Replica> {
        let broker = &self.broker;
        let image = self.broker.image();
        let mut lost = Vec::new();
        for topic in image.topics().iter() {
            for (partition, metadata) in topic.numbered() {
                let is_assumed_complete = metadata.isr.contains(&broker.node.id)
                    || metadata.eligible.contains(&broker.node.id);
                let id = TopicPartition { topic: topic.name.clone(), partition };
                if is_assumed_complete && self.has_lost(&id, topic.id, partition) {
                    lost.push((id, topic.id));
                }
            }
        }
        lost
    }

    /// Returns whether the logs on disk show that a replica has lost acknowledged records.
    fn has_lost(&self, id: &TopicPartition, topic: TopicId, index: PartitionIndex) -> bool {
        let dirs = &self.broker.partitions.dirs;
        let local = self.local.topics.get(&id.topic);
        let local = local.and_then(|local| local.partitions.get(&index));
        if local.is_none_or(|local| local.topic_id != topic) {
            // The log may be in the trash. If it is not, the loss is reported before another log is
            // created.
            let image = self.broker.image();
            if let Some(restored) = image.trash().restored(topic)
                && index.get() < restored.partitions
            {
                return false;
            }
            // A log can only have had records if a checkpoint lists it. If the directory is left
            // over from a deleted topic with the same name, the checkpoint entry refers to that
            // topic.
            let is_listed = dirs.iter().any(|dir| dir.lists(id));
            return !dirs.are_intact() || (is_listed && local.is_none());
        }
        match self.hosted_of(id, topic) {
            Some(hosted) => {
                let has_gap = hosted.lock().is_ok_and(|partition| partition.log().lost().is_some());
                has_gap || dirs[hosted.log_dir()].is_outdated()
            }
            // A log that cannot be opened may still be complete.
            None => dirs.dir_of_unopened(id).is_some_and(|log_dir| dirs[log_dir].is_outdated()),
        }
    }
}

/// Reports lost replicas to the controller, and waits for its confirmation.
pub(super) async fn report(
    broker: &Arc<Broker>,
    (registration, process): &(RegisterBroker, Process),
    lost: Vec<Replica>,
) -> Result<(), StartError> {
    if !lost.is_empty() {
        log_losses(&lost);
        // In a single-node cluster, the controller has no other broker to elect.
        if !broker.node.controller.is_alone() {
            report_losses(broker, registration, &lost).await?;
        }
    }
    // Only now may the evidence of an outdated log dir be overwritten. After an earlier crash, the
    // next start finds the same losses.
    let process = *process;
    let marked =
        broker.blocking(move |broker| broker.partitions.dirs.mark_dirs_current(process)).await;
    Ok(marked.map_err(io::Error::other)??)
}

fn log_losses(lost: &[Replica]) {
    let named: Vec<String> = lost.iter().take(NAMED_MAX).map(|(id, _)| id.to_string()).collect();
    let count = lost.len();
    let partitions = named.join(", ");
    error!(
        count,
        partitions,
        "records of these replicas are missing: a disk or a directory was replaced, deleted or restored from an older copy. They are copied \
         from other replicas, if those still have them"
    );
}

async fn report_losses(
    broker: &Broker,
    registration: &RegisterBroker,
    lost: &[Replica],
) -> Result<(), StartError> {
    let partitions: Vec<_> = lost.iter().map(|(id, topic)| (*topic, id.partition)).collect();
    loop {
        let id = broker.node.id;
        let epoch = broker.epoch();
        let partitions = partitions.clone();
        match broker.node.controller.submit(ReplicasLost { id, epoch, partitions }).await {
            // An operator has removed this broker since it registered.
            Ok(Err(refusal)) if refusal.code == ErrorCode::StaleBrokerEpoch => {
                register_again(broker, registration).await;
                sleep(RETRY_BACKOFF).await;
            }
            Ok(outcome) => return outcome.map_err(StartError::Refused),
            Err(error @ SubmitError::Stopped) => return Err(error.into()),
            // This broker must not lead before the controller has recorded the losses, however long
            // that takes.
            Err(error) => {
                warn!(%error, "cannot report the incomplete replicas to the controller; trying again");
                sleep(RETRY_BACKOFF).await;
            }
        }
    }
}
