//! The writer of incremental segments: it reads one object at a time, and puts a few at once.
//!
//! Each object reserves all its memory at once, in the same FIFO queue as the remote segments. So
//! the two kinds of uploads can neither deadlock nor starve each other.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use futures::stream::{FuturesUnordered, StreamExt};
use parking_lot::Mutex;
use platform::StoreError;
use storage::remote::{IncrementalSegmentDirectory, IncrementalSegmentName, IncrementalSlice};
use tokio::sync::SemaphorePermit;

use super::IncrementalSegments;
use super::pending_batches::{PendingBatches, drop_behind};
use crate::logs::Partitions;
use crate::logs::dirs::LogDirId;
use crate::logs::reads::{joined, run_cold};
use crate::logs::remote::upload::{CHUNK_BYTES, TENANT, Uploader};
use crate::scheduling::Tenant;

/// The number of objects that are put at once.
const PUTS_MAX: usize = 4;

/// The number of partitions that one job in the read queue of a disk serves.
const GROUP_MAX: usize = 64;

/// The state that the workers share.
struct Writer<'a> {
    uploader: &'a Uploader,
    incremental_segments: Mutex<&'a mut IncrementalSegments>,
    /// Locked by the worker that reads. It is sorted by log dir.
    waiting: tokio::sync::Mutex<VecDeque<PendingBatches>>,
}

/// The content of an incremental segment.
#[derive(Default)]
struct Content {
    directory: IncrementalSegmentDirectory,
    chunks: Vec<Bytes>,
    bytes: u64,
}

/// The batches that one such job has read.
struct Chunk {
    slices: Vec<IncrementalSlice>,
    batches: Bytes,
    /// The partitions of its group that have more.
    rest: VecDeque<PendingBatches>,
}

/// Writes the batches of the partitions that are not behind, until a PUT fails. It skips a
/// partition that cannot be read.
pub(super) async fn run(
    uploader: &Uploader,
    incremental_segments: &mut IncrementalSegments,
    pending: Vec<PendingBatches>,
) {
    let mut located = locate(&uploader.partitions, pending).await;
    drop_behind(&mut located, PendingBatches::stable_bytes, object_bytes(&uploader.partitions));
    located.sort_by_cached_key(PendingBatches::bytes);
    let waiting = tokio::sync::Mutex::new(by_log_dir(located));
    let writer =
        Writer { uploader, incremental_segments: Mutex::new(incremental_segments), waiting };
    let mut workers = FuturesUnordered::new();
    for _ in 0..PUTS_MAX {
        workers.push(writer.work());
    }
    // The first failure ends all workers. The bucket has logged it.
    while let Some(Ok(())) = workers.next().await {}
}

impl Writer<'_> {
    async fn work(&self) -> Result<(), StoreError> {
        let node = &self.uploader.partitions.node;
        while let Some((content, _reserved)) = self.read_object().await {
            if content.directory.0.is_empty() {
                continue;
            }
            let mut parts = content.chunks;
            parts.insert(0, content.directory.encode());
            let series = self.incremental_segments.lock().series;
            let node_id = node.id;
            let number = node.platform.random.seed();
            let hashed = parts.clone();
            let named = node
                .platform
                .workers
                .run(move || IncrementalSegmentName::of(series, node_id, number, &hashed))
                .await;
            let Ok(name) = named else { break };
            self.uploader.put(&name.key(), parts).await?;
            self.incremental_segments.lock().add(name, &content.directory);
        }
        Ok(())
    }

    /// Reads the next object, and returns it with its share of the budget. Like a remote segment,
    /// it may exceed its size by one batch.
    async fn read_object(&self) -> Option<(Content, SemaphorePermit<'_>)> {
        let partitions = &self.uploader.partitions;
        let mut waiting = self.waiting.lock().await;
        if waiting.is_empty() {
            return None;
        }
        let bytes_max = object_bytes(partitions);
        let bytes = waiting.iter().map(PendingBatches::bytes).sum::<u64>().min(bytes_max);
        let reserved = self.uploader.reserve(bytes).await;
        let mut content = Content::default();
        while content.bytes < bytes_max {
            let Some((log_dir, group)) = take_group(&mut waiting) else { break };
            let remaining_bytes = CHUNK_BYTES.min(bytes_max - content.bytes);
            let read =
                move |partitions: &Partitions| read_chunk(partitions, group, remaining_bytes);
            let Some(chunk) = read_from_disk(partitions, log_dir, read).await else { continue };
            content.add(chunk.slices, chunk.batches);
            for pending in chunk.rest.into_iter().rev() {
                waiting.push_front(pending);
            }
        }
        Some((content, reserved))
    }
}

impl Content {
    /// Appends batches. A slice that continues the last one is merged with it.
    fn add(&mut self, slices: Vec<IncrementalSlice>, batches: Bytes) {
        for slice in slices {
            match self.directory.0.last_mut() {
                Some(last) if last.partition == slice.partition && last.end == slice.first => {
                    last.end = slice.end;
                    last.bytes += slice.bytes;
                }
                _ => self.directory.0.push(IncrementalSlice { position: self.bytes, ..slice }),
            }
            self.bytes += slice.bytes;
        }
        self.chunks.push(batches);
    }
}

fn object_bytes(partitions: &Partitions) -> u64 {
    partitions.node.config().remote.object_bytes as u64
}

/// Finds the first batches, so that their sizes are known.
async fn locate(partitions: &Arc<Partitions>, pending: Vec<PendingBatches>) -> Vec<PendingBatches> {
    let mut waiting = by_log_dir(pending);
    let mut located = Vec::new();
    while let Some((log_dir, group)) = take_group(&mut waiting) {
        let locate_all = move |partitions: &Partitions| {
            Vec::from_iter(group.into_iter().filter_map(|pending| pending.locate(partitions)))
        };
        located.extend(read_from_disk(partitions, log_dir, locate_all).await.unwrap_or_default());
    }
    located
}

fn by_log_dir(mut pending: Vec<PendingBatches>) -> VecDeque<PendingBatches> {
    pending.sort_by_key(|pending| pending.log_dir);
    pending.into()
}

/// Takes the first partitions, as far as they are in one log dir.
fn take_group(
    waiting: &mut VecDeque<PendingBatches>,
) -> Option<(LogDirId, VecDeque<PendingBatches>)> {
    let log_dir = waiting.front()?.log_dir;
    let count =
        waiting.iter().take(GROUP_MAX).take_while(|pending| pending.log_dir == log_dir).count();
    Some((log_dir, waiting.drain(..count).collect()))
}

/// Runs reads in the queue of a disk, as the tenant of the uploads. Returns `None` if the disk does
/// not respond.
async fn read_from_disk<T: Send + 'static>(
    partitions: &Arc<Partitions>,
    log_dir: LogDirId,
    read: impl FnOnce(&Partitions) -> T + Send + 'static,
) -> Option<T> {
    let tenant = Tenant::Principal(TENANT.into());
    let shared = Arc::clone(partitions);
    run_cold(partitions, &tenant, log_dir, move || read(&shared)).await.ok()
}

/// Reads one partition after the other, until the batches fill `remaining_bytes`. Blocks.
fn read_chunk(
    partitions: &Partitions,
    mut rest: VecDeque<PendingBatches>,
    mut remaining_bytes: u64,
) -> Chunk {
    let mut slices = Vec::new();
    let mut chunks = Vec::new();
    while remaining_bytes > 0 {
        let Some(mut pending) = rest.pop_front() else { break };
        let Some((slice, batches)) = pending.read(partitions, remaining_bytes) else { continue };
        remaining_bytes = remaining_bytes.saturating_sub(slice.bytes);
        slices.push(slice);
        chunks.push(batches);
        if !pending.is_empty() {
            rest.push_front(pending);
        }
    }
    Chunk { slices, batches: joined(chunks), rest }
}

#[cfg(test)]
mod tests {
    use protocol::ids::{Offset, PartitionIndex, TopicId};

    use super::*;

    fn slice(index: i32, (first, end): (i64, i64), position: u64, bytes: u64) -> IncrementalSlice {
        let partition = (TopicId::ZERO, PartitionIndex(index));
        IncrementalSlice {
            partition,
            slice_sequence: 7,
            first: Offset(first),
            end: Offset(end),
            position,
            bytes,
        }
    }

    #[test]
    fn a_partition_has_one_slice_however_many_chunks_were_read() {
        let mut content = Content::default();
        content.add(vec![slice(0, (0, 5), 0, 2), slice(1, (5, 6), 0, 1)], Bytes::from("aab"));
        content.add(vec![slice(1, (6, 9), 0, 2), slice(2, (1, 2), 0, 1)], Bytes::from("bbc"));
        let slices = [slice(0, (0, 5), 0, 2), slice(1, (5, 9), 2, 3), slice(2, (1, 2), 5, 1)];
        assert_eq!(content.directory.0, slices);
        assert_eq!(content.bytes, 6);
    }
}
