//! Alignment: makes the log here end at an offset from which the source's log continues it.
//!
//! The copy is truncated only if a new leader at the source explains the difference, some of the
//! copy remains, and no uploaded record is lost. Otherwise, the topic may have been recreated, so
//! copying stops and an operator decides.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use client::admin::{Admin, Isolation, OffsetAt};
use client::offsets::{EpochEnd, ReadEpoch, epoch_ends};
use protocol::ids::{LeaderEpoch, Offset, TopicPartition};

use super::{Copier, PositionedPartition};

impl Copier {
    /// Asks the source where the epoch of each partition's last record ends (KIP-320).
    pub(super) async fn align(&mut self, partitions: &[PositionedPartition]) {
        let mut epoch_queries = BTreeMap::new();
        let mut pending = BTreeMap::new();
        for positioned in partitions {
            let (assigned, position) = positioned;
            let read = position.last_epoch;
            let leader = assigned.source_epoch;
            if position.last_epoch == LeaderEpoch::NONE {
                self.record_aligned(positioned);
            } else if leader != LeaderEpoch::NONE && leader < read {
                self.is_stale.store(true, Ordering::Relaxed);
                let problem = format!(
                    "the source reports leader epoch {leader}, but the copy has epoch {read}"
                );
                self.fail(assigned.hosted.key(), problem);
            } else {
                epoch_queries.insert(assigned.hosted.id.clone(), ReadEpoch { read, leader });
                pending.insert(assigned.hosted.id.clone(), positioned);
            }
        }
        let answers = epoch_ends(&self.cluster, &epoch_queries).await;
        for (partition, answer) in answers {
            let Some(positioned) = pending.remove(&partition) else { continue };
            match answer {
                Ok(Some(end)) => self.compare(positioned, end).await,
                // The source keeps no epochs, or is older than Kafka 2.3. A fetch still detects a
                // log that is shorter than the copy.
                Ok(None) | Err(client::Error::Unsupported { .. }) => {
                    self.record_aligned(positioned)
                }
                Err(error) => self.fail_at_source(positioned.0.hosted.key(), &error),
            }
        }
    }

    fn record_aligned(&mut self, (assigned, position): &PositionedPartition) {
        self.state(assigned.hosted.key()).aligned =
            Some((position.leader_epoch, assigned.source_epoch));
    }

    async fn compare(&mut self, positioned: &PositionedPartition, source: EpochEnd) {
        let (assigned, position) = positioned;
        // The response may be late. Meanwhile, this broker may have followed another leader beyond
        // the end that it names.
        let unchanged = assigned
            .hosted
            .lock()
            .ok()
            .filter(|partition| partition.copy_position() == Some(*position));
        let diverged = unchanged.map(|partition| {
            let offset = partition.diverges_at(source.epoch, source.end)?;
            Some((offset, partition.can_continue_from(offset)))
        });
        let has_new_leader = assigned.source_epoch > position.last_epoch;
        match diverged {
            // The copy has moved, so the next iteration asks again.
            None => {}
            Some(None) => self.record_aligned(positioned),
            // A change of leader at the source explains the lost records, and the copy can follow.
            Some(Some((offset, true))) if has_new_leader => self.move_end(positioned, offset).await,
            Some(Some((offset, _))) => self.stop(positioned, offset).await,
        }
    }

    /// Handles fetches that were outside the source's log. Each is either before its start or
    /// beyond its end.
    pub(super) async fn out_of_range(&mut self, partitions: &[PositionedPartition]) {
        let wanted: BTreeMap<TopicPartition, OffsetAt> =
            partitions.iter().map(|(one, _)| (one.hosted.id.clone(), OffsetAt::Start)).collect();
        let admin = Admin::new(self.cluster.clone());
        let starts = admin.list_offsets(&wanted, Isolation::ReadUncommitted).await;
        let view = self.cluster.view();
        for positioned in partitions {
            let (assigned, position) = positioned;
            let id = &assigned.hosted.id;
            let key = assigned.hosted.key();
            let is_same_leader =
                view.partition(id).is_some_and(|one| one.leader_epoch == assigned.source_epoch);
            let start = starts.as_ref().map(|starts| starts.get(id).map(Result::as_ref));
            match start {
                Err(error) | Ok(Some(Err(error))) => self.fail_at_source(key, error),
                Ok(Some(Ok(listed))) if is_same_leader => match listed.offset {
                    // The source has deleted the records that the copy needs next.
                    Some(start) if start > position.end => self.move_end(positioned, start).await,
                    // The source's log is shorter than the copy, without a change of leader.
                    Some(_) => self.stop(positioned, position.end).await,
                    None => self.fail(key, "the source does not report its log start".into()),
                },
                Ok(_) => self.fail(key, "the partition has changed at the source".into()),
            }
        }
    }

    async fn stop(&mut self, positioned: &PositionedPartition, offset: Offset) {
        let hosted = &positioned.0.hosted;
        let reason = format!(
            "the source's log of partition {} does not continue the copy at offset {offset}; the source has lost records, or the topic \
             was recreated",
            hosted.id.partition
        );
        self.stop_if_unchanged(positioned, &reason).await;
        self.fail(hosted.key(), reason);
    }

    /// Truncates the log to `offset`, or restarts it there.
    async fn move_end(&mut self, (assigned, position): &PositionedPartition, offset: Offset) {
        let hosted = &assigned.hosted;
        let position = *position;
        let moving = self.manager.partitions.truncate_log(hosted, move |partition, lower| {
            partition.align_with_source(position, offset, lower)
        });
        let moved = moving.await;
        let id = &hosted.id;
        let was = position.end;
        match moved {
            Ok(end) if end < was => {
                self.source.metrics.truncated_records.add(was.get().abs_diff(end.get()));
                self.source.report(format!(
                    "truncated {id} from offset {was} to {end}: the source has lost those records in a change of leader"
                ));
            }
            Ok(end) => {
                self.manager.partitions.dirs[hosted.log_dir()].want_checkpoints();
                if was > Offset::ZERO {
                    self.source.report(format!(
                        "{id} continues at offset {end}: the source deleted the records from offset {was} on before they were copied"
                    ));
                }
            }
            Err(error) => self.fail(hosted.key(), format!("cannot truncate the log: {error}")),
        }
    }
}
