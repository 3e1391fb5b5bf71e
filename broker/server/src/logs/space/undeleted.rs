//! Undeleted partitions: their leaders end the transactions that were open at the deletion, as the
//! topic's history says.

use std::sync::Arc;
use std::time::Duration;

use engine::metadata::Image;

use crate::logs::Partitions;
use crate::logs::hosted::{HostedPartition, Partition};

/// The interval at which the open transactions are checked.
const INTERVAL: Duration = Duration::from_millis(500);

/// Ends the old transactions as their outcomes become known, until it is aborted.
pub(super) async fn run(partitions: Arc<Partitions>) {
    loop {
        while !partitions.undeleted.lock().is_empty() {
            tokio::time::sleep(INTERVAL).await;
            partitions.run_pass(Partitions::retry_undeleted).await;
        }
        partitions.events.undeleted_waits.notified().await;
    }
}

impl Partitions {
    /// Writes the markers that a locked partition has missed in the trash, and remembers it if some
    /// are still to come. Blocks.
    pub(crate) fn end_old_transactions(
        &self,
        image: &Image,
        hosted: &Arc<HostedPartition>,
        partition: &mut Partition,
    ) {
        let Some(history) = image.trash().history(hosted.topic_id) else { return };
        let end = partition.offsets().end;
        let now = self.node.peers.wall_time();
        let transaction_outcome =
            |producer, began| history.transaction_outcome(producer, &hosted.id, began);
        let are_ended = hosted.write(|| {
            partition.end_old_transactions(history.state.epoch, transaction_outcome, now)
        });
        let markers = partition.offsets().end.get() - end.get();
        if markers > 0 {
            tracing::info!(partition = %hosted.id, markers, "ended the transactions that were open when the topic was deleted");
            self.flush_queue.enqueue(hosted);
        }
        // A full disk may accept the marker later. A failed one has fenced the log, which the
        // maintenance reports.
        if !are_ended.unwrap_or(false) {
            self.undeleted.lock().insert(hosted.id.clone(), Arc::clone(hosted));
            self.events.undeleted_waits.notify_one();
        }
    }

    /// Retries the partitions that still have such a transaction. Blocks.
    fn retry_undeleted(&self) {
        let waiting = std::mem::take(&mut *self.undeleted.lock());
        for (id, hosted) in waiting.into_iter().filter(|(_, hosted)| !hosted.is_retired()) {
            match hosted.lock_briefly() {
                // The image must not be older than the one that has made this broker the leader.
                Ok(mut partition) => {
                    self.end_old_transactions(&self.image(), &hosted, &mut partition)
                }
                Err(_) => {
                    self.undeleted.lock().entry(id).or_insert(Arc::clone(&hosted));
                }
            }
        }
    }
}
