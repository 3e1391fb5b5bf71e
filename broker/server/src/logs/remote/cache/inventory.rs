//! The inventory of the cache: decides which load starts next, and which items are evicted for it.
//! It does no I/O.
//!
//! - An item counts from the start of its load. All fit into the capacity, unless a single one is
//!   larger.
//! - Consumed items are evicted once half of the capacity is in use. The allocator keeps freed
//!   memory for a second, and that needs headroom too.
//! - Tenants are served round-robin. A tenant's loads for waiting readers come before its
//!   read-ahead.
//! - A tenant loads only within its share, in which the items that it has consumed do not count.
//! - An item that a reader waits for stays until it is read, or for [`HOLD`]. So a small cache is
//!   slow, but makes progress.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::time::Duration;

use engine::machine::Instant;

use crate::scheduling::Tenant;

/// The time for which a reader's access protects an item, or keeps its load in the queue.
const HOLD: Duration = Duration::from_secs(5);
/// The time after which an unused item is freed.
const IDLE_MAX: Duration = Duration::from_secs(60);
/// The maximum number of loads in progress.
const LOADS_MAX: usize = 128;
/// The maximum number of a tenant's loads that wait. Read-ahead gets half of them.
const QUEUED_MAX: usize = 512;

/// The items of the cache, with a value for each.
#[derive(Debug)]
pub(super) struct Inventory<K, V> {
    items: BTreeMap<K, Item<V>>,
    tenants: BTreeMap<Tenant, TenantItems<K>>,
    /// The memory of the items that are loading or ready.
    used: usize,
    queued: usize,
    loading: usize,
    /// A logical clock that orders the requests and the starts of loads.
    steps: u64,
}

/// The priority of an item. Items with a lower one are evicted first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Priority {
    /// Its last reader has gone beyond it.
    Consumed,
    /// A reader will probably need it.
    Ahead,
    /// A reader is within it.
    Read,
    /// A reader waits for it.
    Awaited,
}

/// The memory of the cache, and that of one tenant.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    pub(super) capacity: usize,
    pub(super) share: usize,
}

#[derive(Debug)]
struct Item<V> {
    value: V,
    owner: Tenant,
    bytes: usize,
    stage: Stage,
    priority: Priority,
    touched_at: Instant,
    /// Its place in the queue.
    number: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Queued,
    Loading,
    Ready,
}

/// The items of a tenant.
#[derive(Debug)]
struct TenantItems<K> {
    items: usize,
    queued: BTreeSet<(Reverse<Priority>, u64, K)>,
    /// The ready items for each priority, oldest first.
    ready: [BTreeSet<(Instant, K)>; 4],
    /// The memory that counts against its share.
    charged_bytes: usize,
    /// The step at which its last load has started.
    last_load_step: u64,
}

/// The outcome of the eviction for a load.
enum EvictionOutcome {
    Fits,
    /// The load must wait, and others may pass it.
    Refused,
    /// The load must wait, and blocks all others so that it gets the next free memory.
    Blocking,
}

impl<K, V> Default for Inventory<K, V> {
    fn default() -> Self {
        let items = BTreeMap::new();
        let tenants = BTreeMap::new();
        Self { items, tenants, used: 0, queued: 0, loading: 0, steps: 0 }
    }
}

impl<K: Copy + Ord, V> Inventory<K, V> {
    pub(super) fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    pub(super) fn has_queued(&self) -> bool {
        self.queued > 0
    }

    pub(super) fn used_bytes(&self) -> usize {
        self.used
    }

    pub(super) fn get(&self, key: K) -> Option<&V> {
        self.items.get(&key).map(|item| &item.value)
    }

    pub(super) fn range(
        &self,
        keys: RangeInclusive<K>,
    ) -> impl DoubleEndedIterator<Item = (K, &V)> {
        self.items.range(keys).map(|(key, item)| (*key, &item.value))
    }

    /// Queues the load of an item that takes this many bytes, unless it exists or the tenant's
    /// queue is full.
    pub(super) fn request(
        &mut self,
        (key, value, bytes): (K, V, usize),
        tenant: &Tenant,
        priority: Priority,
        now: Instant,
    ) {
        let limit = if priority == Priority::Awaited { QUEUED_MAX } else { QUEUED_MAX / 2 };
        if self.queued_by(tenant) < limit && !self.items.contains_key(&key) {
            self.steps += 1;
            let owner = tenant.clone();
            let stage = Stage::Queued;
            let number = self.steps;
            self.link(key, Item { value, owner, bytes, stage, priority, touched_at: now, number });
        }
    }

    /// Records a tenant's access to an item, and updates the item's priority.
    pub(super) fn touch(&mut self, key: K, tenant: &Tenant, priority: Priority, now: Instant) {
        let Some(item) = self.items.get(&key) else { return };
        // Read-ahead must not prolong the protection of an item whose reader has left.
        if priority == Priority::Ahead && item.priority == Priority::Awaited {
            return;
        }
        // A reader must not wait in the long queue of another tenant.
        let takes_over = match item.stage {
            Stage::Queued => self.queued_by(tenant) + 1 < self.queued_by(&item.owner),
            Stage::Loading | Stage::Ready => item.priority == Priority::Consumed,
        };
        self.change(key, |item| {
            item.touched_at = now;
            item.priority = match (priority, item.stage) {
                (Priority::Ahead, _) => item.priority.max(priority),
                (_, Stage::Ready) => priority,
                (_, Stage::Queued | Stage::Loading) => Priority::Awaited,
            };
            if takes_over {
                item.owner = tenant.clone();
            }
        });
    }

    /// Starts the next load, if it fits. Returns its key and its bytes.
    pub(super) fn start_next(&mut self, limits: Limits, now: Instant) -> Option<(K, usize)> {
        if self.queued == 0 || self.loading >= LOADS_MAX {
            return None;
        }
        let first_of = |tenant_items: &TenantItems<K>| {
            Some((tenant_items.last_load_step, tenant_items.queued.first()?.2))
        };
        for (_, key) in BTreeSet::from_iter(self.tenants.values().filter_map(first_of)) {
            let Item { owner, bytes, priority, .. } = &self.items[&key];
            let owner = owner.clone();
            let bytes = *bytes;
            let is_awaited = *priority == Priority::Awaited;
            match self.evict_for((&owner, bytes, is_awaited), limits, now) {
                EvictionOutcome::Fits => {}
                EvictionOutcome::Refused => continue,
                EvictionOutcome::Blocking => return None,
            }
            self.change(key, |item| item.stage = Stage::Loading);
            self.steps += 1;
            self.tenants.get_mut(&owner)?.last_load_step = self.steps;
            return Some((key, bytes));
        }
        None
    }

    /// Ends a load, whose item takes this many bytes from now on.
    pub(super) fn finish(&mut self, key: K, bytes: usize, now: Instant, fill: impl FnOnce(&mut V)) {
        self.change(key, |item| {
            item.stage = Stage::Ready;
            item.bytes = bytes;
            item.touched_at = now;
            fill(&mut item.value);
        });
    }

    /// Removes the items that are idle, that are queued without a reader, or whose value is
    /// outdated.
    pub(super) fn expire(&mut self, now: Instant, is_outdated: impl Fn(&V) -> bool) {
        let has_expired = |item: &Item<V>| match item.stage {
            Stage::Queued => now.since(item.touched_at) >= HOLD,
            Stage::Loading => false,
            Stage::Ready => now.since(item.touched_at) >= IDLE_MAX || is_outdated(&item.value),
        };
        let expired = self.items.iter().filter(|(_, item)| has_expired(item));
        for key in Vec::from_iter(expired.map(|(key, _)| *key)) {
            self.unlink(key);
        }
        self.tenants.retain(|_, tenant_items| tenant_items.items > 0);
    }

    fn evict_for(
        &mut self,
        (tenant, bytes, is_awaited): (&Tenant, usize, bool),
        Limits { capacity, share }: Limits,
        now: Instant,
    ) -> EvictionOutcome {
        while let Some(own) =
            self.tenants.get(tenant).filter(|items| exceeds(items.charged_bytes, bytes, share))
        {
            let victim = own.stale(now).or_else(|| own.least_needed().filter(|_| is_awaited));
            let Some((_, key)) = victim else { return EvictionOutcome::Refused };
            self.unlink(key);
        }
        while exceeds(self.used, bytes, capacity / 2)
            && let Some((_, key)) = self.oldest_consumed()
        {
            self.unlink(key);
        }
        while exceeds(self.used, bytes, capacity) {
            let all = || self.tenants.values();
            let of_largest = || {
                let eligible = all().filter(|items| is_awaited || items.charged_bytes > share);
                let candidates =
                    eligible.filter_map(|items| Some((items.charged_bytes, items.least_needed()?)));
                candidates.max().map(|(_, victim)| victim)
            };
            let victim = all().filter_map(|items| items.stale(now)).min().or_else(of_largest);
            let Some((_, key)) = victim else {
                return if is_awaited {
                    EvictionOutcome::Blocking
                } else {
                    EvictionOutcome::Refused
                };
            };
            self.unlink(key);
        }
        EvictionOutcome::Fits
    }

    fn oldest_consumed(&self) -> Option<(Instant, K)> {
        self.tenants
            .values()
            .filter_map(|tenant_items| tenant_items.oldest(Priority::Consumed))
            .min()
    }

    fn queued_by(&self, tenant: &Tenant) -> usize {
        self.tenants.get(tenant).map_or(0, |tenant_items| tenant_items.queued.len())
    }

    fn change(&mut self, key: K, change: impl FnOnce(&mut Item<V>)) {
        if let Some(mut item) = self.unlink(key) {
            change(&mut item);
            self.link(key, item);
        }
    }

    fn link(&mut self, key: K, item: Item<V>) {
        let tenant_items = self.tenants.entry(item.owner.clone()).or_insert_with(TenantItems::new);
        tenant_items.items += 1;
        tenant_items.charged_bytes += item.charged_bytes();
        self.used += item.used_bytes();
        match item.stage {
            Stage::Queued => {
                tenant_items.queued.insert((Reverse(item.priority), item.number, key));
                self.queued += 1;
            }
            Stage::Loading => self.loading += 1,
            Stage::Ready => {
                tenant_items.ready[item.priority as usize].insert((item.touched_at, key));
            }
        }
        self.items.insert(key, item);
    }

    fn unlink(&mut self, key: K) -> Option<Item<V>> {
        let item = self.items.remove(&key)?;
        let tenant_items = self.tenants.get_mut(&item.owner).expect("each item has an owner");
        tenant_items.items -= 1;
        tenant_items.charged_bytes -= item.charged_bytes();
        self.used -= item.used_bytes();
        match item.stage {
            Stage::Queued => {
                tenant_items.queued.remove(&(Reverse(item.priority), item.number, key));
                self.queued -= 1;
            }
            Stage::Loading => self.loading -= 1,
            Stage::Ready => {
                tenant_items.ready[item.priority as usize].remove(&(item.touched_at, key));
            }
        }
        Some(item)
    }
}

/// Returns whether more bytes would exceed a limit. A single item never does, or a large batch
/// could not be read at all.
fn exceeds(bytes: usize, more: usize, limit: usize) -> bool {
    bytes > 0 && bytes + more > limit
}

impl<V> Item<V> {
    fn used_bytes(&self) -> usize {
        if self.stage == Stage::Queued { 0 } else { self.bytes }
    }

    fn charged_bytes(&self) -> usize {
        if self.priority == Priority::Consumed { 0 } else { self.used_bytes() }
    }
}

impl<K: Copy + Ord> TenantItems<K> {
    fn new() -> Self {
        Self {
            items: 0,
            queued: BTreeSet::new(),
            ready: Default::default(),
            charged_bytes: 0,
            last_load_step: 0,
        }
    }

    fn oldest(&self, priority: Priority) -> Option<(Instant, K)> {
        self.ready[priority as usize].first().copied()
    }

    /// Returns the oldest item that has not been accessed for [`HOLD`].
    fn stale(&self, now: Instant) -> Option<(Instant, K)> {
        let priorities = [Priority::Ahead, Priority::Read, Priority::Awaited].into_iter();
        priorities
            .filter_map(|priority| self.oldest(priority))
            .min()
            .filter(|(at, _)| now.since(*at) >= HOLD)
    }

    /// Returns an item that no reader waits for.
    fn least_needed(&self) -> Option<(Instant, K)> {
        self.oldest(Priority::Ahead).or_else(|| self.oldest(Priority::Read))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Instant = Instant(Duration::ZERO);

    /// An inventory with a capacity of four items of ten bytes.
    #[derive(Default)]
    struct SmallInventory(Inventory<u32, ()>);

    fn tenant(user: &str) -> Tenant {
        Tenant::Principal(user.into())
    }

    impl SmallInventory {
        fn request(&mut self, user: &str, priority: Priority, keys: impl IntoIterator<Item = u32>) {
            for key in keys {
                self.0.request((key, (), 10), &tenant(user), priority, START);
            }
        }

        fn touch(&mut self, user: &str, priority: Priority, key: u32) {
            self.0.touch(key, &tenant(user), priority, START);
        }

        /// Starts all loads that fit, then finishes them, and returns their keys.
        fn load(&mut self, share: usize, now: Instant) -> Vec<u32> {
            let next = || Some(self.0.start_next(Limits { capacity: 40, share }, now)?.0);
            let started = Vec::from_iter(std::iter::from_fn(next));
            assert!(self.0.used_bytes() <= 40);
            for key in &started {
                self.0.finish(*key, 10, now, |()| {});
            }
            started
        }
    }

    #[test]
    fn an_item_is_loaded_once_and_stays_until_it_is_read() {
        let mut cache = SmallInventory::default();
        cache.request("ada", Priority::Awaited, [0, 0, 1, 2, 3, 4, 5]);
        assert_eq!(cache.load(40, START), [0, 1, 2, 3]);
        assert!(cache.load(40, START).is_empty());
        cache.touch("ada", Priority::Read, 2);
        assert_eq!(cache.load(40, START), [4]);
        assert_eq!(cache.load(40, Instant(HOLD)), [5]);
    }

    #[test]
    fn consumed_items_are_evicted_first_and_read_ahead_evicts_no_others() {
        let mut cache = SmallInventory::default();
        cache.request("ada", Priority::Ahead, 0..6);
        assert_eq!(cache.load(40, START), [0, 1, 2, 3]);
        assert!(cache.load(40, START).is_empty());
        cache.touch("ada", Priority::Consumed, 1);
        cache.request("ada", Priority::Awaited, [9]);
        assert_eq!(cache.load(40, START), [9]);
        assert_eq!(Vec::from_iter(cache.0.range(0..=3).map(|(key, ())| key)), [0, 2, 3]);
    }

    #[test]
    fn consumed_items_leave_half_of_the_cache_free() {
        let mut cache = SmallInventory::default();
        for key in 0..10 {
            cache.request("ada", Priority::Awaited, [key]);
            assert_eq!(cache.load(40, START), [key]);
            cache.touch("ada", Priority::Consumed, key);
        }
        assert_eq!(Vec::from_iter(cache.0.range(0..=9).map(|(key, ())| key)), [8, 9]);
    }

    #[test]
    fn tenants_alternate_within_their_shares() {
        let mut cache = SmallInventory::default();
        cache.request("eve", Priority::Awaited, 0..100);
        cache.request("ada", Priority::Awaited, [100]);
        cache.touch("ada", Priority::Awaited, 99);
        assert_eq!(cache.load(20, START), [0, 99, 1, 100]);
        cache.touch("ada", Priority::Read, 99);
        assert!(cache.load(20, START).is_empty(), "eve has her share");
    }

    #[test]
    fn a_tenant_beyond_its_share_has_its_items_evicted() {
        let mut cache = SmallInventory::default();
        cache.request("eve", Priority::Ahead, 0..4);
        cache.load(40, START);
        cache.request("ada", Priority::Ahead, 10..14);
        assert_eq!(cache.load(20, START), [10, 11]);
    }

    #[test]
    fn an_item_that_exceeds_the_capacity_is_loaded_alone() {
        let mut cache = SmallInventory::default();
        cache.request("ada", Priority::Ahead, 0..2);
        cache.load(20, START);
        cache.0.request((9, (), 100), &tenant("bob"), Priority::Awaited, START);
        let limits = Limits { capacity: 40, share: 20 };
        assert_eq!(cache.0.start_next(limits, START), Some((9, 100)));
        assert_eq!(cache.0.used_bytes(), 100);
    }

    #[test]
    fn the_queue_is_bounded_and_nothing_outlasts_its_readers() {
        let mut cache = SmallInventory::default();
        cache.request("eve", Priority::Awaited, 0..10_000);
        assert_eq!(cache.0.queued, QUEUED_MAX);
        cache.load(40, START);
        cache.0.expire(Instant(HOLD), |()| false);
        assert_eq!((cache.0.has_queued(), cache.0.used_bytes()), (false, 40));
        cache.0.expire(Instant(IDLE_MAX), |()| false);
        assert!(cache.0.is_empty() && cache.0.tenants.is_empty());
    }
}
