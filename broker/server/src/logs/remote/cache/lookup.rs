//! A lookup: finds the items of the cache that a read needs, and asks for those that are absent.
//!
//! A chunk of a large remote segment can be located only with the remote segment's index. A loaded
//! chunk no longer needs the index. Chunks have different sizes, but never overlap.

use std::sync::Arc;

use engine::machine::Instant;
use engine::partition::RemotePlan;
use futures::channel::oneshot::Sender;
use protocol::ErrorCode;
use protocol::ids::Offset;
use storage::remote::{EpochRangeId, RemoteSegmentIndex, RemoteSegmentName};

use super::chunk::{CachedChunk, Extent};
use super::inventory::{Inventory, Priority};
use super::loader::Load;
use super::streams::Window;
use super::{LoadCompletion, NotRead};
use crate::logs::hosted;
use crate::scheduling::Tenant;

/// One attempt of a reader, under the lock of the cache.
pub(super) struct Lookup<'a> {
    pub(super) inventory: &'a mut Inventory<Key, Slot>,
    pub(super) tenant: &'a Tenant,
    pub(super) window: Window,
    pub(super) now: Instant,
}

/// Identifies the index of a remote segment, or one of its chunks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key {
    remote_segment: (hosted::Key, EpochRangeId, Offset),
    /// The first offset of a chunk.
    chunk: Option<Offset>,
}

/// An item of the cache.
#[derive(Debug)]
pub(super) struct Slot {
    /// `None` for an index.
    extent: Option<Extent>,
    pub(super) content: Content,
}

#[derive(Debug)]
pub(super) enum Content {
    /// Replacing this wakes the readers.
    Pending {
        load: Box<Load>,
        completion: LoadCompletion,
        _sender: Sender<()>,
    },
    Index(Arc<RemoteSegmentIndex>),
    CachedChunk(Arc<CachedChunk>),
    /// The load has failed at this time. Readers get an error for a moment, so that they do not
    /// flood the store.
    Failed(Instant),
}

impl Key {
    fn new(name: &RemoteSegmentName, chunk: Option<Offset>) -> Self {
        Self {
            remote_segment: (
                name.partition,
                name.remote_segment.epoch_range,
                name.remote_segment.first,
            ),
            chunk,
        }
    }
}

impl Lookup<'_> {
    /// Returns the chunk with the first batch that ends after `from`.
    pub(super) fn chunk(
        &mut self,
        name: &RemoteSegmentName,
        from: Offset,
    ) -> Result<(Key, Arc<CachedChunk>), NotRead> {
        let mut at = from;
        loop {
            let key = self.locate(name, at, Priority::Awaited);
            let Some(Slot { extent: Some(extent), content: Content::CachedChunk(chunk) }) =
                self.inventory.get(key)
            else {
                return Err(self.wait_for(key));
            };
            // The offset may lie in a gap after the last batch. The last chunk of a remote segment
            // has no such gap.
            let chunk = Arc::clone(chunk);
            at = extent.offsets.end;
            self.touch(key, Priority::Read);
            if chunk.end() > from {
                return Ok((key, chunk));
            }
        }
    }

    /// Returns the index of a remote segment.
    pub(super) fn index(
        &mut self,
        name: &RemoteSegmentName,
    ) -> Result<Arc<RemoteSegmentIndex>, NotRead> {
        self.index_or_request(name, Priority::Awaited)
            .ok_or_else(|| self.wait_for(Key::new(name, None)))
    }

    /// Asks for the chunks after the one that a plan reads, as far as the window allows.
    pub(super) fn read_ahead(&mut self, plan: &RemotePlan) {
        let Window { chunk_bytes, ahead_bytes } = self.window;
        let mut chunks = 0;
        let mut bytes = 0;
        'remote_segments: for name in plan.names() {
            let mut at = plan.from.max(name.remote_segment.first);
            while at < name.remote_segment.end.min(plan.limits.up_to) {
                let fits = bytes + chunk_bytes.min(name.remote_segment.bytes) <= ahead_bytes;
                if chunks > RemotePlan::AHEAD_MAX || (chunks > 0 && !fits) {
                    break 'remote_segments;
                }
                let key = self.locate(&name, at, Priority::Ahead);
                self.touch(key, Priority::Ahead);
                let Some(Slot { extent: Some(extent), .. }) = self.inventory.get(key) else {
                    break 'remote_segments;
                };
                bytes += if chunks > 0 { extent.bytes() } else { 0 };
                chunks += 1;
                at = extent.offsets.end;
            }
        }
        // Indexes are loaded further ahead, or each remote segment would hold up the chunks for the
        // time of a request.
        let mut distance = chunk_bytes;
        for name in plan.names().skip(1) {
            if distance > 2 * ahead_bytes.min(RemotePlan::AHEAD_MAX as u64 * chunk_bytes) {
                break;
            }
            if name.remote_segment.bytes > chunk_bytes && !self.has_whole(&name) {
                self.index_or_request(&name, Priority::Ahead);
            }
            distance += name.remote_segment.bytes;
        }
    }

    /// Returns the key of the chunk with an offset, or of the index if that is needed first. Asks
    /// for the item if it is absent.
    fn locate(&mut self, name: &RemoteSegmentName, at: Offset, priority: Priority) -> Key {
        let [index_key, here, last] =
            [None, Some(at), Some(name.remote_segment.end)].map(|chunk| Key::new(name, chunk));
        let before = self.inventory.range(index_key..=here).next_back();
        let before =
            before.map(|(key, slot)| (key, slot.extent.as_ref().map(|extent| extent.offsets.end)));
        let after = self.inventory.range(here..=last).next();
        let limit = after.and_then(|(_, slot)| Some(slot.extent.as_ref()?.positions.start));
        match before {
            Some((key, Some(end))) if at < end => return key,
            None if limit.is_none() && name.remote_segment.bytes <= self.window.chunk_bytes => {
                return self.request(Load::Whole(*name), priority);
            }
            _ => {}
        }
        let Some(index) = self.index_or_request(name, priority) else { return index_key };
        let mut positions = index.range(at, self.window.chunk_bytes);
        positions.end = positions.end.min(limit.unwrap_or(u64::MAX));
        let extent = Extent::between(&name.remote_segment, &index, positions);
        self.request(Load::CachedChunk(*name, index, extent), priority)
    }

    fn has_whole(&self, name: &RemoteSegmentName) -> bool {
        let first = self.inventory.get(Key::new(name, Some(name.remote_segment.first)));
        first.is_some_and(|slot| slot.extent == Some(Extent::whole(&name.remote_segment)))
    }

    /// Returns the index of a remote segment if it is loaded, and otherwise asks for it.
    fn index_or_request(
        &mut self,
        name: &RemoteSegmentName,
        priority: Priority,
    ) -> Option<Arc<RemoteSegmentIndex>> {
        let key = Key::new(name, None);
        match self.inventory.get(key).map(|slot| &slot.content) {
            Some(Content::Index(index)) => {
                let index = Arc::clone(index);
                self.touch(key, Priority::Read);
                return Some(index);
            }
            Some(_) => self.touch(key, Priority::Ahead),
            None => {
                self.request(Load::Index(*name), priority);
            }
        }
        None
    }

    /// Returns the outcome for a reader that needs an item which is not ready.
    fn wait_for(&mut self, key: Key) -> NotRead {
        let completion = match self.inventory.get(key).map(|slot| &slot.content) {
            Some(Content::Failed(_)) => return NotRead::Failed(ErrorCode::KafkaStorageError),
            Some(Content::Pending { completion, .. }) => completion.clone(),
            // The tenant's queue is full.
            _ => LoadCompletion::default(),
        };
        self.touch(key, Priority::Awaited);
        NotRead::Pending(completion)
    }

    fn request(&mut self, load: Load, priority: Priority) -> Key {
        let extent = load.extent();
        let bytes = load.expected_bytes();
        let key = Key::new(load.name(), extent.as_ref().map(|extent| extent.offsets.start));
        let (_sender, completion) = LoadCompletion::new_pending();
        let content = Content::Pending { load: Box::new(load), completion, _sender };
        self.inventory.request(
            (key, Slot { extent, content }, bytes),
            self.tenant,
            priority,
            self.now,
        );
        key
    }

    fn touch(&mut self, key: Key, priority: Priority) {
        self.inventory.touch(key, self.tenant, priority, self.now);
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use protocol::batch::{BatchBuilder, BatchOptions, RecordBatch};
    use protocol::ids::{LeaderEpoch, PartitionIndex, TimestampMs, TopicId};
    use storage::log::ReadLimits;
    use storage::remote::RemoteSegment;

    use super::super::inventory::Limits;
    use super::*;

    /// One remote segment with batches of 10 KB, and the cache of its reader.
    struct Reader {
        name: RemoteSegmentName,
        object: Bytes,
        inventory: Inventory<Key, Slot>,
        requests: usize,
    }

    impl Reader {
        fn new(offsets: &[i64]) -> Self {
            let batch = |offset: &i64| {
                let mut batch = BatchBuilder::new(BatchOptions::default());
                batch.append(TimestampMs(0), None, Some(&[7; 10_000][..]), &[]);
                batch.build(Offset(*offset)).expect("it has a record")
            };
            let batches: Vec<RecordBatch> = offsets.iter().map(batch).collect();
            let mut object =
                Vec::from_iter(batches.iter().flat_map(|batch| batch.bytes().to_vec()));
            let remote_segment = RemoteSegment {
                epoch_range: EpochRangeId { epoch: LeaderEpoch(0), number: 0 },
                first: Offset::ZERO,
                end: Offset(offsets[offsets.len() - 1] + 1),
                last_epoch: LeaderEpoch(0),
                max_timestamp: TimestampMs(0),
                bytes: object.len() as u64,
            };
            let name =
                RemoteSegmentName { partition: (TopicId::ZERO, PartitionIndex(0)), remote_segment };
            object.extend_from_slice(
                &RemoteSegmentIndex::build(&name, &batches, Vec::new()).encode(),
            );
            Self { name, object: object.into(), inventory: Inventory::default(), requests: 0 }
        }

        /// Returns the base offsets of a read, after the loads that it needs.
        fn read(&mut self, from: i64, up_to: i64, window: Window) -> Result<Vec<i64>, ErrorCode> {
            let plan = RemotePlan {
                partition: self.name.partition,
                remote_segments: vec![self.name.remote_segment],
                is_listed: true,
                from: Offset(from),
                limits: ReadLimits { max_bytes: 35_000, up_to: Offset(up_to), at_least_one: true },
                wants_aborted: false,
            };
            let tenant = &Tenant::Principal("ada".into());
            let now = Instant::default();
            loop {
                let mut lookup = Lookup { inventory: &mut self.inventory, tenant, window, now };
                let found = lookup.chunk(&self.name, plan.from);
                lookup.read_ahead(&plan);
                self.load();
                match found {
                    Ok((_, chunk)) => {
                        let batches = chunk.copy(&plan).batches;
                        return Ok(batches
                            .iter()
                            .map(|batch| batch.header().base_offset.get())
                            .collect());
                    }
                    Err(NotRead::Failed(code)) => return Err(code),
                    Err(NotRead::Pending(_)) => {}
                }
            }
        }

        fn load(&mut self) {
            let limits = Limits { capacity: 1 << 30, share: 1 << 30 };
            let now = Instant::default();
            while let Some((key, bytes)) = self.inventory.start_next(limits, now) {
                let Some(Slot { content: Content::Pending { load, .. }, .. }) =
                    self.inventory.get(key)
                else {
                    panic!("only a pending item is loaded");
                };
                let range = load.range();
                let end = self.object.len().min(range.end as usize);
                let decoded = load.decode(self.object.slice(range.start as usize..end));
                let content = decoded.map_or(Content::Failed(now), |(content, _)| content);
                self.inventory.finish(key, bytes, now, |slot| slot.content = content);
                self.requests += 1;
            }
        }
    }

    const SMALL: Window = Window { chunk_bytes: 64 << 10, ahead_bytes: 0 };
    const LARGE: Window = Window { chunk_bytes: 8 << 20, ahead_bytes: 0 };

    #[test]
    fn a_reader_gets_each_batch_once_across_gaps_and_chunks_of_any_size() {
        let offsets = Vec::from_iter((0..100).map(|index| 3 * index + 2));
        let mut reader = Reader::new(&offsets);
        assert_eq!(reader.read(150, 300, SMALL).expect("it is intact")[0], 152);
        let mut read = Vec::new();
        let mut from = 0;
        while from < 300 {
            let window = if from < 60 { SMALL } else { LARGE };
            read.extend(reader.read(from, 300, window).expect("it is intact"));
            from = read[read.len() - 1] + 1;
        }
        assert_eq!(read, offsets);
    }

    #[test]
    fn a_small_remote_segment_takes_one_request_and_a_read_stops_at_the_local_start() {
        let mut reader = Reader::new(&[0, 1, 2, 3, 4, 5, 9]);
        assert_eq!(reader.read(1, 10, LARGE), Ok(vec![1, 2, 3]));
        assert_eq!(reader.read(1, 3, LARGE), Ok(vec![1, 2]));
        assert_eq!(reader.read(6, 8, LARGE), Ok(vec![9]), "the reader must get past the gap");
        assert_eq!(reader.requests, 1);
    }

    #[test]
    fn read_ahead_ends_after_eight_chunks() {
        let mut reader = Reader::new(&Vec::from_iter(0..300));
        reader.read(0, 300, Window { ahead_bytes: 1 << 30, ..SMALL }).expect("it is intact");
        assert_eq!(reader.requests, 10, "the index, the chunk and eight more");
    }

    #[test]
    fn a_damaged_or_short_object_gives_a_retriable_error() {
        let damages: [fn(&mut Vec<u8>); 2] =
            [|object| object[5_000] ^= 1, |object| object.truncate(15_000)];
        for damage in damages {
            let mut reader = Reader::new(&[0, 1, 2]);
            let mut object = reader.object.to_vec();
            damage(&mut object);
            reader.object = object.into();
            assert_eq!(reader.read(0, 3, LARGE), Err(ErrorCode::KafkaStorageError));
        }
    }
}
