//! Counters and gauges that any thread can update without waiting.
//!
//! All operations are relaxed: metrics do not synchronize threads, and readers do not need more
//! than a recent value.

use std::sync::atomic::{AtomicI64, AtomicU64, AtomicUsize, Ordering};

/// The number of shards in a [`ShardedCounter`]. It exceeds the usual number of threads that
/// update a counter concurrently.
const SHARDS: usize = 8;

/// A counter for low-contention use: rare events, or events that few threads count concurrently,
/// such as per-topic events.
#[derive(Debug, Default)]
pub struct Counter(AtomicU64);

impl Counter {
    /// Adds `count`.
    pub fn add(&self, count: u64) {
        self.0.fetch_add(count, Ordering::Relaxed);
    }

    /// Adds one.
    pub fn increment(&self) {
        self.add(1);
    }

    /// Returns the current value.
    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// A value that can go up and down.
#[derive(Debug, Default)]
pub struct Gauge(AtomicI64);

impl Gauge {
    /// Adds `change`, which can be negative.
    pub fn add(&self, change: i64) {
        self.0.fetch_add(change, Ordering::Relaxed);
    }

    /// Sets the value.
    pub fn set(&self, value: i64) {
        self.0.store(value, Ordering::Relaxed);
    }

    /// Adds one until the returned guard is dropped.
    pub fn hold(&self) -> GaugeGuard<'_> {
        self.add(1);
        GaugeGuard(self)
    }

    /// Returns the current value.
    pub fn get(&self) -> i64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// A guard that keeps a gauge raised by one; see [`Gauge::hold`].
#[derive(Debug)]
pub struct GaugeGuard<'a>(&'a Gauge);

impl Drop for GaugeGuard<'_> {
    fn drop(&mut self) {
        self.0.add(-1);
    }
}

/// A counter that every thread updates on every request. Threads rarely share a cache line, so the
/// cost of an update does not grow with the number of cores.
#[derive(Debug, Default)]
pub struct ShardedCounter([Shard; SHARDS]);

/// A shard. Its alignment keeps it on its own pair of cache lines, since processors fetch them in
/// pairs.
#[derive(Debug, Default)]
#[repr(align(128))]
struct Shard(AtomicU64);

impl ShardedCounter {
    /// Adds `count`.
    pub fn add(&self, count: u64) {
        self.0[shard()].0.fetch_add(count, Ordering::Relaxed);
    }

    /// Adds one.
    pub fn increment(&self) {
        self.add(1);
    }

    /// Returns the current value.
    pub fn get(&self) -> u64 {
        self.0.iter().map(|shard| shard.0.load(Ordering::Relaxed)).sum()
    }
}

/// Returns the shard of this thread. Threads are assigned to shards round-robin.
fn shard() -> usize {
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    thread_local! {
        static THREAD_SHARD: usize = NEXT.fetch_add(1, Ordering::Relaxed) % SHARDS;
    }
    THREAD_SHARD.with(|shard| *shard)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_of_several_threads_add_up() {
        let sharded = ShardedCounter::default();
        let plain = Counter::default();
        std::thread::scope(|scope| {
            for _ in 0..2 * SHARDS {
                scope.spawn(|| {
                    for _ in 0..1000 {
                        sharded.increment();
                        plain.add(2);
                    }
                });
            }
        });
        assert_eq!(sharded.get(), 16_000);
        assert_eq!(plain.get(), 32_000);
    }

    #[test]
    fn a_gauge_can_increase_and_decrease() {
        let gauge = Gauge::default();
        gauge.add(3);
        gauge.add(-5);
        assert_eq!(gauge.get(), -2);
        gauge.set(7);
        let held = gauge.hold();
        assert_eq!(gauge.get(), 8);
        drop(held);
        assert_eq!(gauge.get(), 7);
    }
}
