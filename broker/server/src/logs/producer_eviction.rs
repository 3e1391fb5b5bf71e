//! Evicts the least recently used producer ids of a tenant that is short of memory
//! (docs/internals/stored-state.md).
//!
//! An evicted producer is like an expired one: its next batch may have any sequence (KIP-360). Only
//! a retry of its last batches would no longer be recognized, so the ids that may still retry are
//! evicted last. A producer with an open transaction always stays.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use protocol::ids::{ProducerId, TimestampMs};
use storage::producer::Producers;
use tracing::warn;

use super::Partitions;
use super::hosted::{HostedPartition, Partition};
use super::producer_reservations::PRODUCER_BYTES;
use crate::scheduling::Tenant;

/// The pause between two passes.
const PASS_PAUSE: Duration = Duration::from_millis(500);

/// A set of producer ids that may be evicted, and the usage at which they are.
struct Stage {
    /// The share of its limit from which a tenant loses these ids, in percent.
    from_percent: usize,
    /// The share down to which it loses them.
    to_percent: usize,
    /// The time for which an id must have been idle, in milliseconds.
    idle_ms_min: u64,
    /// The number of the tenant's newest ids that each partition keeps.
    kept_per_partition: usize,
}

const STAGES: [Stage; 2] = [
    // By default, clients have given up a batch after five minutes, so these ids have no retry left
    // to deduplicate.
    Stage { from_percent: 80, to_percent: 70, idle_ms_min: 300_000, kept_per_partition: 0 },
    // The alternative is a refusal. A follower does not know the tenants of its ids, so the number
    // that each partition keeps protects ordinary topics from a flood in others.
    Stage { from_percent: 85, to_percent: 80, idle_ms_min: 5_000, kept_per_partition: 100 },
];

/// Runs until it is aborted.
pub(super) async fn run(partitions: Arc<Partitions>) {
    loop {
        let tenants = partitions.node.stored_state.next_under_pressure().await;
        partitions.run_pass(move |partitions| partitions.evict_producers(&tenants)).await;
        tokio::time::sleep(PASS_PAUSE).await;
    }
}

impl Partitions {
    /// Releases the reservations and the snapshots of producers that a locked partition has just
    /// forgotten. Blocks.
    pub(super) fn reconcile_producers(
        &self,
        hosted: &HostedPartition,
        partition: &mut Partition,
        forgotten: usize,
    ) {
        let mut log = partition.log_mut();
        if forgotten > 0 {
            if let Err(error) = log.record_forgotten_producers(forgotten) {
                warn!(partition = %hosted.id, %error, "cannot remove an old producer snapshot");
            }
            hosted.record_change();
        }
        let now = self.node.platform.clock.instant();
        let stored = &self.node.stored_state;
        hosted.producer_reservations.lock().reconcile(stored, log.producers(), forgotten > 0, now);
    }

    fn evict_producers(&self, tenants: &BTreeSet<Tenant>) {
        let mut by_tenant: BTreeMap<&Tenant, Vec<Arc<HostedPartition>>> = BTreeMap::new();
        for hosted in self.registry.partitions() {
            for pool in hosted.producer_reservations.lock().memory_pools() {
                if let Some(tenant) = tenants.get(pool.tenant()) {
                    by_tenant.entry(tenant).or_default().push(Arc::clone(&hosted));
                }
            }
        }
        for (tenant, partitions) in by_tenant {
            for stage in &STAGES {
                self.evict_stage(tenant, &partitions, stage);
            }
        }
    }

    fn evict_stage(&self, tenant: &Tenant, partitions: &[Arc<HostedPartition>], stage: &Stage) {
        let stored = &self.node.stored_state;
        let usage = stored.usage(&stored.memory_pool(tenant));
        if !usage.reaches(stage.from_percent) {
            return;
        }
        let excess_bytes = usage.used.saturating_sub(usage.max / 100 * stage.to_percent);
        let mut left = excess_bytes.div_ceil(PRODUCER_BYTES);
        // Appends record a producer's last use with the same clock.
        let now = self.node.peers.wall_time();
        let evictable = |hosted: &HostedPartition, partition: &Partition| {
            let producers = partition.log().producers();
            let ids = hosted.producer_reservations.lock().charged_to(tenant, producers);
            stage.evictable(&ids, producers, now)
        };

        // The first pass finds the idle time that separates the oldest ids of all partitions.
        let mut idle_times = Vec::new();
        for hosted in partitions {
            let Ok(partition) = hosted.lock_briefly() else { continue };
            idle_times.extend(evictable(hosted, &partition).iter().map(|(idle_ms, _)| *idle_ms));
        }
        if idle_times.is_empty() || left == 0 {
            return;
        }
        let first_evicted = idle_times.len().saturating_sub(left);
        let idle_ms_min = *idle_times.select_nth_unstable(first_evicted).1;

        // The second pass decides again under each lock, because a producer may have written since.
        for hosted in partitions {
            let Ok(mut partition) = hosted.lock_briefly() else { continue };
            let mut evicted = 0;
            for (idle_ms, id) in evictable(hosted, &partition) {
                if idle_ms < idle_ms_min || evicted >= left {
                    continue;
                }
                let was_evicted = partition.untracked_mut().log_mut().producers_mut().evict(id);
                evicted += usize::from(was_evicted);
            }
            left -= evicted;
            self.node.metrics.totals.producers_evicted.add(evicted as u64);
            self.reconcile_producers(hosted, partition.untracked_mut(), evicted);
            if !partition.log().is_flushed() {
                self.flush_queue.enqueue_lazy(hosted);
            }
        }
    }
}

impl Stage {
    /// Returns those of `ids` that may be evicted, each with its idle time, the oldest first.
    fn evictable(
        &self,
        ids: &[ProducerId],
        producers: &Producers,
        now: TimestampMs,
    ) -> Vec<(u64, ProducerId)> {
        let mut idle = Vec::new();
        for &id in ids {
            if let Some(state) = producers.get(id).filter(|state| state.open_since.is_none()) {
                // After a clock has jumped back, the older ids seem to be from the future.
                let last_offset = state.last_batch().map(|batch| batch.last_offset);
                idle.push((now.get().abs_diff(state.touched.get()), last_offset, id));
            }
        }
        // A restart gives all ids the same time, so the offset breaks ties.
        idle.sort_unstable_by_key(|(idle_ms, offset, _)| (std::cmp::Reverse(*idle_ms), *offset));
        idle.truncate(idle.len().saturating_sub(self.kept_per_partition));
        idle.retain(|(idle_ms, ..)| *idle_ms >= self.idle_ms_min);
        idle.into_iter().map(|(idle_ms, _, id)| (idle_ms, id)).collect()
    }
}
