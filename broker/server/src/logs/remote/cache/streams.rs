//! Streams: detects sequential readers of remote segments, for adaptive read-ahead.
//!
//! The chunks and the read-ahead of a stream grow with the bytes that it has read in sequence, so a
//! reader that jumps around causes little more traffic than it receives. The streams of a tenant
//! divide its share of the cache, so that they do not evict each other.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use engine::machine::Instant;
use protocol::ids::Offset;

use crate::logs::hosted::Key;
use crate::scheduling::Tenant;

/// The bounds for the size of a chunk.
const CHUNK_BYTES_MIN: usize = 64 << 10;
const CHUNK_BYTES_MAX: usize = 8 << 20;
/// The bounds for the first chunk of a stream. Within them, it is as large as the read.
const FIRST_BYTES_MIN: usize = 256 << 10;
const FIRST_BYTES_MAX: usize = 1 << 20;
/// The maximum number of streams of a tenant. Further readers get no read-ahead.
const STREAMS_MAX: usize = 2_048;
/// The idle time after which a stream ends, if it has read in sequence, and otherwise.
const SEQUENTIAL_IDLE_MAX: Duration = Duration::from_secs(60);
const IDLE_MAX: Duration = Duration::from_secs(5);

/// The streams of all tenants.
#[derive(Debug, Default)]
pub(super) struct Streams(BTreeMap<Tenant, ByPosition>);

/// The streams of a tenant, by their partitions and the ends of their last reads.
type ByPosition = BTreeMap<(Key, Offset), Stream>;

#[derive(Clone, Copy, Debug)]
struct Stream {
    /// The start of its last read. The next one may repeat a part of it, as those of share groups
    /// do.
    from: Offset,
    /// The bytes that it has read in sequence.
    sequential_bytes: usize,
    is_sequential: bool,
    used_at: Instant,
}

/// The figures from which the window of a stream is calculated.
#[derive(Clone, Copy, Debug)]
pub(super) struct StreamActivity {
    sequential_bytes: usize,
    /// The number of streams of its tenant.
    streams: usize,
}

/// The amounts that a stream may load.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Window {
    pub(super) chunk_bytes: u64,
    /// The bytes after its current chunk.
    pub(super) ahead_bytes: u64,
}

impl Streams {
    /// Returns the number of tenants that read.
    pub(super) fn tenants(&self) -> usize {
        self.0.len()
    }

    /// Records an attempt to read, which continues a stream or begins one.
    pub(super) fn record_read(
        &mut self,
        tenant: &Tenant,
        key: Key,
        from: Offset,
        now: Instant,
    ) -> StreamActivity {
        let streams = self.0.entry(tenant.clone()).or_default();
        let new = Stream { from, sequential_bytes: 0, is_sequential: false, used_at: now };
        let (next, stream) = take(streams, key, from).unwrap_or((from, new));
        if streams.len() < STREAMS_MAX {
            streams.insert((key, next), Stream { used_at: now, ..stream });
        }
        StreamActivity { sequential_bytes: stream.sequential_bytes, streams: streams.len() }
    }

    /// Records that a stream has read these offsets. Only new ones enlarge its window.
    pub(super) fn advance(&mut self, tenant: &Tenant, key: Key, read: Range<Offset>, bytes: usize) {
        let Some(streams) = self.0.get_mut(tenant) else { return };
        let Some((next, mut stream)) = take(streams, key, read.start) else { return };
        if read.end > next {
            let new = (read.end.get() - next.get()) as f64;
            let new_bytes = bytes as f64 * new / (read.end.get() - read.start.get()) as f64;
            stream.is_sequential = stream.sequential_bytes > 0;
            stream.sequential_bytes = stream.sequential_bytes.saturating_add(new_bytes as usize);
        }
        streams.insert((key, next.max(read.end)), Stream { from: read.start, ..stream });
    }

    /// Ends a stream whose read at `from` has reached the local start.
    pub(super) fn end(&mut self, tenant: &Tenant, key: Key, from: Offset) {
        if let Some(streams) = self.0.get_mut(tenant) {
            take(streams, key, from);
        }
    }

    /// Ends the idle streams.
    pub(super) fn expire(&mut self, now: Instant) {
        self.0.retain(|_, streams| {
            streams.retain(|_, stream| {
                let limit = if stream.is_sequential { SEQUENTIAL_IDLE_MAX } else { IDLE_MAX };
                now.since(stream.used_at) < limit
            });
            !streams.is_empty()
        });
    }
}

/// Removes the stream that a read at `from` continues. Returns it after the end of its last read.
fn take(streams: &mut ByPosition, key: Key, from: Offset) -> Option<(Offset, Stream)> {
    let (&(partition, next), stream) = streams.range((key, from)..).next()?;
    if partition != key || stream.from > from {
        return None;
    }
    Some((next, streams.remove(&(key, next))?))
}

impl StreamActivity {
    /// Returns the window for a read of `wanted` bytes, by a tenant that may hold `share` bytes.
    pub(super) fn window(self, share: usize, wanted: usize) -> Window {
        // A quarter is left for indexes, and for chunks that end with a large batch.
        let stream_bytes = (share - share / 4) / self.streams;
        let first = wanted.clamp(FIRST_BYTES_MIN, FIRST_BYTES_MAX);
        let chunk = self.sequential_bytes.saturating_mul(2).max(first).min(stream_bytes / 3);
        let chunk = chunk.clamp(CHUNK_BYTES_MIN, CHUNK_BYTES_MAX);
        let ahead = self.sequential_bytes.saturating_mul(4).min(stream_bytes.saturating_sub(chunk));
        Window { chunk_bytes: chunk as u64, ahead_bytes: ahead as u64 }
    }
}

#[cfg(test)]
mod tests {
    use protocol::ids::{PartitionIndex, TopicId};

    use super::*;

    const MIB: usize = 1 << 20;
    const SHARE: usize = 224 * MIB;

    /// Reads ten offsets with a mebibyte, and returns the window of that read.
    fn read(streams: &mut Streams, user: &str, partition: i32, from: i64) -> Window {
        let tenant = Tenant::Principal(user.into());
        let key = (TopicId::ZERO, PartitionIndex(partition));
        let activity = streams.record_read(&tenant, key, Offset(from), Instant::default());
        streams.advance(&tenant, key, Offset(from)..Offset(from + 10), MIB);
        activity.window(SHARE, MIB)
    }

    #[test]
    fn sequential_readers_of_one_partition_each_read_ahead_eight_full_chunks() {
        let mut streams = Streams::default();
        let mut step =
            |at: i64| [0, 9_000].map(|from| read(&mut streams, "ada", 0, from + 10 * at));
        assert_eq!(step(0), [Window { chunk_bytes: 1 << 20, ahead_bytes: 0 }; 2]);
        for at in 1..16 {
            step(at);
        }
        assert_eq!(step(16), [Window { chunk_bytes: 8 << 20, ahead_bytes: 64 << 20 }; 2]);
    }

    #[test]
    fn jumps_and_repeated_reads_do_not_grow_the_window() {
        let mut streams = Streams::default();
        for at in 0..100 {
            assert_eq!(read(&mut streams, "eve", 0, 100 * at).ahead_bytes, 0);
            assert!(read(&mut streams, "ada", 0, 0).ahead_bytes <= 4 << 20);
        }
        streams.expire(Instant(IDLE_MAX));
        assert_eq!(streams.tenants(), 0);
    }

    #[test]
    fn the_windows_of_many_partitions_fit_into_the_share_and_still_read_ahead() {
        let mut streams = Streams::default();
        let mut read_all = |from| {
            Vec::from_iter((0..200).map(|partition| read(&mut streams, "ada", partition, from)))
        };
        read_all(0);
        let windows = read_all(10);
        assert!(windows.iter().all(|window| window.ahead_bytes >= 2 * window.chunk_bytes));
        let total: u64 = windows.iter().map(|window| window.chunk_bytes + window.ahead_bytes).sum();
        assert!(total <= SHARE as u64);
    }
}
