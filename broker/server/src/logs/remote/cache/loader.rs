//! The loader: gets the items of the cache from the store, within
//! `remote.log.manager.fetch.max.bytes.per.second`.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use engine::machine::Instant;
use engine::metadata::RemoteOffsetRange;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use platform::{Store, StoreError, StoreErrorKind};
use storage::remote::{RemoteSegmentIndex, RemoteSegmentName};
use tokio::time::sleep;

use super::chunk::{CachedChunk, Extent};
use super::lookup::{Content, Key, Slot};
use super::{Cache, State};
use crate::logs::Partitions;
use crate::logs::remote::Remote;
use crate::scheduling::throttle::Throttle;

/// The interval at which idle items are freed, and the minimum time before a failed load is
/// repeated.
const TICK: Duration = Duration::from_millis(500);
/// The memory that an item counts beyond its content. This also bounds the number of items.
const OVERHEAD_BYTES: usize = 16 << 10;

/// A request for an item.
#[derive(Clone, Debug)]
pub(super) enum Load {
    Index(RemoteSegmentName),
    CachedChunk(RemoteSegmentName, Arc<RemoteSegmentIndex>, Extent),
    /// A small remote segment as one chunk, with its index.
    Whole(RemoteSegmentName),
}

impl Load {
    pub(super) fn name(&self) -> &RemoteSegmentName {
        let (Self::Index(name) | Self::CachedChunk(name, ..) | Self::Whole(name)) = self;
        name
    }

    pub(super) fn extent(&self) -> Option<Extent> {
        match self {
            Self::Index(_) => None,
            Self::CachedChunk(_, _, extent) => Some(extent.clone()),
            Self::Whole(name) => Some(Extent::whole(&name.remote_segment)),
        }
    }

    /// Returns the bytes to ask for. An index is longer only if its remote segment has hundreds of
    /// aborted transactions.
    pub(super) fn range(&self) -> Range<u64> {
        let bytes = self.name().remote_segment.bytes;
        let index_end =
            bytes + RemoteSegmentIndex::bytes_max(self.name()).min((16 << 10) + bytes / 1_024);
        match self {
            Self::Index(_) => bytes..index_end,
            Self::CachedChunk(_, _, extent) => extent.positions.clone(),
            Self::Whole(_) => 0..index_end,
        }
    }

    pub(super) fn expected_bytes(&self) -> usize {
        let Range { start, end } = self.range();
        (end - start) as usize + OVERHEAD_BYTES
    }

    /// Checks the response. Returns the item and its memory, or a description of the damage.
    pub(super) fn decode(&self, mut bytes: Bytes) -> Result<(Content, usize), String> {
        let name = self.name();
        let index_in = |bytes: &[u8]| {
            RemoteSegmentIndex::decode(name, bytes).map_err(|error| error.to_string())
        };
        let (chunk, index_bytes) = match self {
            Self::Index(_) => {
                let index = index_in(&bytes)?;
                let memory = index.memory_bytes();
                return Ok((Content::Index(Arc::new(index)), memory));
            }
            Self::CachedChunk(_, index, extent) => {
                (CachedChunk::verify(bytes, (&name.remote_segment, index.as_ref()), extent)?, 0)
            }
            Self::Whole(_) => {
                let batches = bytes.split_to(bytes.len().min(name.remote_segment.bytes as usize));
                let index = index_in(&bytes)?;
                let extent = Extent::whole(&name.remote_segment);
                (
                    CachedChunk::verify(batches, (&name.remote_segment, &index), &extent)?,
                    bytes.len(),
                )
            }
        };
        let memory = chunk.memory_bytes() + index_bytes;
        Ok((Content::CachedChunk(Arc::new(chunk)), memory))
    }
}

/// Runs the loads, until it is aborted. It sleeps while the cache is empty.
pub(super) async fn run(partitions: Arc<Partitions>, remote: Arc<Remote>) {
    let cache = &remote.cache;
    // After a panic, nothing would finish the loads that were in progress.
    *cache.state.lock() = State::default();
    let throttle = Throttle::default();
    let mut running = FuturesUnordered::new();
    let mut next_tick = Instant::default();
    loop {
        let now = cache.clock.instant();
        if now >= next_tick {
            cache.expire(now);
            next_tick = now.after(TICK);
        }
        let rate = partitions.config().remote.fetch_max_bytes_per_second.max(1) as f64;
        while throttle.delay(rate, now).is_zero()
            && let Some((key, bytes, load)) = cache.start_next(now)
        {
            throttle.record(bytes - OVERHEAD_BYTES, rate, now);
            running.push(Box::pin(complete(&partitions, &remote, key, load)));
        }
        let pause = Some(throttle.delay(rate, now)).filter(|pause| !pause.is_zero());
        let pause = pause.unwrap_or(TICK).min(next_tick.since(now));
        let is_in_use = cache.report_use();
        tokio::select! {
            biased;
            Some(()) = running.next() => {}
            () = cache.changed.notified() => {}
            () = sleep(pause), if is_in_use => {}
        }
    }
}

/// Loads an item, and puts it or its failure into the cache.
async fn complete(partitions: &Partitions, remote: &Remote, key: Key, load: Load) {
    let cache = &remote.cache;
    let name = *load.name();
    let decoded = match cache.get(&load).await {
        Ok(bytes) => {
            let decoded = partitions.node.platform.workers.run(move || load.decode(bytes));
            Some(decoded.await.unwrap_or_else(|panic| Err(panic.to_string())))
        }
        Err(error) if error.kind == StoreErrorKind::NotFound => Some(Err(error.message)),
        // The bucket has logged it.
        Err(_) => None,
    };
    if let Some(Err(problem)) = &decoded {
        cache.record_missing(&name.key(), problem);
        remote.uploads.record_damage(RemoteOffsetRange::of_remote_segment(&name));
    }
    let now = cache.clock.instant();
    let (content, bytes) = decoded.and_then(Result::ok).unwrap_or((Content::Failed(now), 0));
    let fill = |slot: &mut Slot| slot.content = content;
    cache.state.lock().inventory.finish(key, bytes + OVERHEAD_BYTES, now, fill);
}

impl Cache {
    fn start_next(&self, now: Instant) -> Option<(Key, usize, Load)> {
        let mut state = self.state.lock();
        let limits = self.limits(&state);
        let (key, bytes) = state.inventory.start_next(limits, now)?;
        match &state.inventory.get(key)?.content {
            Content::Pending { load, .. } => Some((key, bytes, Load::clone(load))),
            _ => None,
        }
    }

    async fn get(&self, load: &Load) -> Result<Bytes, StoreError> {
        let name = load.name();
        let Range { start, end } = load.range();
        let key = name.key();
        let end_max = name.remote_segment.bytes + RemoteSegmentIndex::bytes_max(name);
        let bytes = self.bucket.get(&key, start..end).await?;
        let may_be_truncated =
            end > name.remote_segment.bytes && end < end_max && bytes.len() as u64 == end - start;
        if !may_be_truncated {
            return Ok(bytes);
        }
        drop(bytes);
        self.bucket.get(&key, start..end_max).await
    }

    fn expire(&self, now: Instant) {
        let may_retry =
            |slot: &Slot| matches!(slot.content, Content::Failed(at) if now.since(at) >= TICK);
        let mut state = self.state.lock();
        state.streams.expire(now);
        state.inventory.expire(now, may_retry);
    }

    /// Updates the metric, and returns whether anything is left to expire.
    fn report_use(&self) -> bool {
        let state = self.state.lock();
        self.metrics.totals.remote_cache_bytes.set(state.inventory.used_bytes() as i64);
        !state.inventory.is_empty() || state.streams.tenants() > 0
    }
}
