//! Checkpoints, as a power cut would leave them.
//!
//! Recovery trusts a log up to its recovery point. If that point is beyond the synced records,
//! recovery mistakes torn records for complete ones, or reports a loss that never happened.

use std::path::Path;

use protocol::ids::{NodeId, TopicPartition};
use storage::checkpoint::offsets::parse;
use storage::checkpoint::{Checkpoint, Offsets};
use storage::disk::MemDisk;

use super::check::is_compacted;
use super::world::World;

/// Returns a node's recovery points. Includes only uncompacted partitions that are in the same log
/// dir as the checkpoint and that still have records before their recovery point.
pub(super) fn recovery_points(world: &World, id: NodeId) -> Offsets {
    let disk = world.disk(id);
    let mut points = Offsets::new();
    for dir in world.shape.dirs() {
        let starts = read(disk, &dir, Checkpoint::LogStart);
        points.extend(read(disk, &dir, Checkpoint::RecoveryPoint).into_iter().filter(
            |(topic_partition, point)| {
                starts.get(topic_partition) < Some(point)
                    && !may_end_in_a_gap(topic_partition)
                    && !disk.saved_files(&dir.join(topic_partition.to_string())).is_empty()
            },
        ));
    }
    points
}

/// After truncation, a compacted log may have a gap between its last record and its log end offset.
fn may_end_in_a_gap(topic_partition: &TopicPartition) -> bool {
    topic_partition.topic.is_internal() || is_compacted(topic_partition)
}

fn read(disk: &MemDisk, dir: &Path, checkpoint: Checkpoint) -> Offsets {
    let file = disk.saved_files(dir).into_iter().find(|(name, _)| name == checkpoint.file_name());
    let Some((_, saved)) = file else { return Offsets::new() };
    let mut text = saved.to_bytes();
    // The last page of the file is padded with zeros.
    text.retain(|byte| *byte != 0);
    parse(&text).expect("a crash never damages a checkpoint")
}
