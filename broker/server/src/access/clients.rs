//! The activity of clients: who writes and reads how much, who is throttled, and who gets errors.
//!
//! Clients invent their own names, so each entry is reserved from its tenant's memory pool. The
//! clients that exceed the tenant's budget share one entry, and cannot hide those of another
//! tenant. A connection keeps its entry, so a request costs no lookup.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};
use std::time::Duration;

use engine::machine::Instant;
use parking_lot::Mutex;
use platform::SharedMutex;
use protocol::extension::{ClientActivity, ClientError, ClientName, TopicActivity};
use protocol::ids::{TopicId, TopicName};
use protocol::{Acks, ApiKey, ErrorCode};

use super::tracking_budget;
use super::usage::{Pauses, RecentRate};
use crate::scheduling::{MemoryPool, Reservation, Tenant};
use crate::telemetry::choices::MemoryCategory;

/// The memory of an entry with a dozen topics.
const ENTRY_BYTES: usize = 2 << 10;
/// The maximum number of topics in an entry. Each write searches them.
const TOPICS_MAX: usize = 64;
/// The length after which a name is truncated, in bytes.
const NAME_BYTES_MAX: usize = 128;
/// The time for which a client without connections stays in the list, unless memory is scarce.
const KEPT_FOR: Duration = Duration::from_secs(600);
/// The time before a client's last write within which its other writes count for its `acks`.
const ACKS_WINDOW: Duration = Duration::from_secs(60);
/// The name of the shared entries.
pub(super) const OTHERS: &str = "(others)";

/// The clients of this broker.
#[derive(Debug, Default)]
pub(crate) struct Clients(SharedMutex<Table>);

#[derive(Debug, Default)]
struct Table {
    by_address: BTreeMap<IpAddr, BTreeMap<Name, Arc<Activity>>>,
    evicted_at: Option<Instant>,
}

/// A principal, a client id, and the name and version of the software.
type Name = [Box<str>; 3];

/// The activity of all connections with the same address and name.
#[derive(Debug)]
pub(crate) struct Activity {
    pub(crate) name: Arc<ClientName>,
    connections: AtomicI32,
    is_follower: AtomicBool,
    counts: Mutex<Counts>,
    reservation: Reservation,
}

#[derive(Debug, Default)]
struct Counts {
    since: Instant,
    last_request: Instant,
    last_write: Option<Instant>,
    /// The weakest `acks` of its recent writes, and the time of the last such write.
    weakest_acks: Option<(Acks, Instant)>,
    /// The topics that it has written in the second of its last write. Each eviction pass empties
    /// it, so it needs no limit.
    just_written: BTreeSet<TopicId>,
    requests: RecentRate,
    /// The bytes written to and read from each topic.
    topics: Vec<(TopicName, [RecentRate; 2])>,
    other_topics: [RecentRate; 2],
    pauses: Pauses,
    last_error: Option<(ApiKey, ErrorCode, Option<TopicName>, Instant)>,
}

/// The direction of traffic.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Direction {
    In,
    Out,
}

/// Counts a connection in its client's entry until it is dropped.
#[derive(Debug)]
pub(crate) struct ActivityGuard {
    pub(crate) activity: Arc<Activity>,
    /// The client id that the entry was chosen for.
    pub(crate) client_id: Box<str>,
}

impl Drop for ActivityGuard {
    fn drop(&mut self) {
        self.activity.connections.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Clients {
    /// Returns the entry for a connection.
    pub(crate) fn track(
        &self,
        memory_pool: &MemoryPool,
        address: IpAddr,
        [principal, client_id, software]: [&str; 3],
        now: Instant,
    ) -> ActivityGuard {
        let name = |parts: [&str; 3]| {
            parts.map(|part| Box::from(&part[..part.floor_char_boundary(NAME_BYTES_MAX)]))
        };
        let mut table = self.0.lock();
        let mut key = (address.to_canonical(), name([principal, client_id, software]));
        table.evict_idle(now);
        let known = table.by_address.get(&key.0);
        let is_new = known.is_none_or(|known| !known.contains_key(&key.1));
        if is_new && !tracking_budget::covers(memory_pool, ENTRY_BYTES) {
            key.1 = name([principal, OTHERS, OTHERS]);
            if matches!(memory_pool.tenant(), Tenant::Principal(_)) {
                key.0 = Ipv4Addr::UNSPECIFIED.into();
            }
        }
        let named = table.by_address.entry(key.0).or_default();
        let activity = named.entry(key.1).or_insert_with_key(|name| {
            let [principal, client_id, _] = name.clone().map(String::from);
            let name = ClientName { address: key.0.to_string(), principal, client_id };
            Arc::new(Activity::new(name, memory_pool, now))
        });
        activity.connections.fetch_add(1, Ordering::Relaxed);
        ActivityGuard { activity: Arc::clone(activity), client_id: client_id.into() }
    }

    /// Frees the memory of clients that have left or paused.
    pub(crate) fn evict_idle(&self, now: Instant) {
        self.0.lock().evict_idle(now);
    }

    /// Lists the clients whose principals `is_visible` accepts. Topics that `may_name` rejects are
    /// counted without their names.
    pub(crate) fn list(
        &self,
        now: Instant,
        is_visible: impl Fn(&str) -> bool,
        may_name: impl Fn(&str) -> bool,
    ) -> Vec<ClientActivity> {
        let mut table = self.0.lock();
        table.evict_idle(now);
        let all = table.by_address.iter().flat_map(|(address, named)| {
            named.iter().map(move |(name, activity)| (*address, name, activity))
        });
        let all = all.filter(|(_, [principal, ..], activity)| {
            is_visible(principal) && !activity.is_follower.load(Ordering::Relaxed)
        });
        let all: Vec<_> = all
            .map(|(address, name, activity)| (address, name.clone(), Arc::clone(activity)))
            .collect();
        drop(table);
        let describe = |(address, name, activity): (IpAddr, Name, Arc<Activity>)| {
            let [principal, client_id, software] = name.map(String::from);
            ClientActivity {
                principal,
                address: address.to_string(),
                client_id,
                software,
                ..activity.describe(now, &may_name)
            }
        };
        all.into_iter().map(describe).collect()
    }
}

impl Table {
    /// Drops the clients that have left, at most once per second. While their tenant is short of
    /// memory, they are dropped as soon as they have no rate.
    fn evict_idle(&mut self, now: Instant) {
        if self.evicted_at.is_some_and(|at| now.since(at) < Duration::from_secs(1)) {
            return;
        }
        self.by_address.retain(|_, named| {
            named.retain(|_, activity| {
                let mut counts = activity.counts.lock();
                counts.just_written.clear();
                let is_recent = if tracking_budget::is_scarce(activity.memory_pool()) {
                    !counts.requests.is_idle(now)
                } else {
                    now.since(counts.last_request) < KEPT_FOR
                };
                activity.connections.load(Ordering::Relaxed) > 0
                    || (is_recent && counts.is_worth_listing())
            });
            !named.is_empty()
        });
        self.evicted_at = Some(now);
    }
}

impl Counts {
    /// Returns whether the client has done anything that is worth listing after it has left.
    fn is_worth_listing(&self) -> bool {
        !self.topics.is_empty() || self.last_error.is_some() || self.pauses.total_ms() > 0
    }
}

impl Activity {
    fn new(name: ClientName, memory_pool: &MemoryPool, now: Instant) -> Self {
        Self {
            name: Arc::new(name),
            connections: AtomicI32::new(0),
            is_follower: AtomicBool::new(false),
            counts: Mutex::new(Counts { since: now, last_request: now, ..Counts::default() }),
            reservation: memory_pool.reserve(MemoryCategory::Activity, ENTRY_BYTES),
        }
    }

    /// Returns the memory pool in which the entry is reserved.
    pub(super) fn memory_pool(&self) -> &MemoryPool {
        self.reservation.memory_pool()
    }

    pub(crate) fn record_request(&self, now: Instant) {
        let mut counts = self.counts.lock();
        counts.last_request = now;
        counts.requests.add(1, now);
    }

    /// Hides the entry, because it belongs to another broker's replication.
    pub(crate) fn mark_follower(&self) {
        self.is_follower.store(true, Ordering::Relaxed);
    }

    /// Counts the bytes of a topic at the time of the latest request, which saves reading the
    /// clock.
    pub(crate) fn record_bytes(&self, topic: &TopicName, direction: Direction, bytes: usize) {
        let Counts { topics, other_topics, last_request: now, .. } = &mut *self.counts.lock();
        let mut index = topics.iter().position(|(name, _)| name == topic);
        if index.is_none() {
            // In a full list, the new topic replaces an idle one, if there is any.
            if topics.len() == TOPICS_MAX
                && let Some(idle) =
                    topics.iter().position(|(_, rates)| rates.iter().all(|rate| rate.is_idle(*now)))
            {
                topics.swap_remove(idle);
            }
            if topics.len() < TOPICS_MAX {
                index = Some(topics.len());
                topics.push((topic.clone(), Default::default()));
            }
        }
        let rates = match index {
            Some(index) => &mut topics[index].1,
            None => other_topics,
        };
        rates[direction as usize].add(bytes as u64, *now);
    }

    /// Records a write. Returns its time if it is the first to this topic in its second, so that
    /// shared tables are rarely locked.
    pub(crate) fn record_write(&self, topic: TopicId, acks: Acks) -> Option<Instant> {
        let Counts { last_write, weakest_acks, just_written, last_request: now, .. } =
            &mut *self.counts.lock();
        let is_weakest = weakest_acks
            .is_none_or(|(known, at)| !acks.is_stronger_than(known) || now.since(at) > ACKS_WINDOW);
        if is_weakest {
            *weakest_acks = Some((acks, *now));
        }
        if last_write.replace(*now).is_some_and(|before| before.0.as_secs() != now.0.as_secs()) {
            just_written.clear();
        }
        just_written.insert(topic).then_some(*now)
    }

    /// Returns whether the client is a producer, and has used this topic.
    pub(crate) fn has_written(&self, topic: &str) -> bool {
        let counts = self.counts.lock();
        counts.last_write.is_some() && counts.topics.iter().any(|(name, _)| name.as_str() == topic)
    }

    pub(crate) fn record_pause(&self, pause: Duration, now: Instant) {
        if !pause.is_zero() {
            self.counts.lock().pauses.add(pause, now);
        }
    }

    /// Records an error. If it has no topic, it keeps the topic of an equal error before it.
    pub(crate) fn record_error(&self, api: ApiKey, code: ErrorCode, topic: Option<&TopicName>) {
        // These are steps of the group protocol, and would displace real errors.
        if matches!(code, ErrorCode::MemberIdRequired | ErrorCode::RebalanceInProgress) {
            return;
        }
        let mut counts = self.counts.lock();
        let earlier = counts
            .last_error
            .take()
            .filter(|(last_api, last_code, ..)| (*last_api, *last_code) == (api, code));
        counts.last_error =
            Some((api, code, topic.cloned().or_else(|| earlier?.2), counts.last_request));
    }

    fn describe(&self, now: Instant, may_name: impl Fn(&str) -> bool) -> ClientActivity {
        let counts = self.counts.lock();
        let rate = |rate: RecentRate| rate.per_second(counts.since, now).ceil() as i64;
        let ms = |at| now.since(at).as_millis() as i64;
        let name = |topic: Option<&TopicName>| {
            topic.filter(|topic| may_name(topic)).map(ToString::to_string).unwrap_or_default()
        };
        let others = Some((None, counts.other_topics))
            .filter(|(_, rates)| !rates.iter().all(|rate| rate.is_idle(now)));
        let topics = counts.topics.iter().map(|(topic, rates)| (Some(topic), *rates)).chain(others);
        let topics = topics.map(|(topic, [written, read])| TopicActivity {
            topic: name(topic),
            bytes_in: rate(written),
            bytes_out: rate(read),
        });
        ClientActivity {
            connections: self.connections.load(Ordering::Relaxed),
            requests: rate(counts.requests),
            idle_ms: ms(counts.last_request),
            last_write_ms: counts.last_write.map(ms),
            acks: counts.weakest_acks.map(|(acks, _)| acks.code()),
            throttled_ms: counts.pauses.total_ms(),
            is_throttled: counts.pauses.is_recent(now),
            topics: topics.collect(),
            last_error: counts.last_error.as_ref().map(|(api, code, topic, at)| ClientError {
                api: *api as i16,
                code: code.code(),
                topic: name(topic.as_ref()),
                reason: String::new(),
                age_ms: ms(*at),
            }),
            ..ClientActivity::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scheduling::MemoryPools;

    fn memory_pool(memory_pools: &Arc<MemoryPools>, principal: &str) -> MemoryPool {
        memory_pools.of(&Tenant::Principal(principal.into()))
    }

    #[test]
    fn each_of_many_topics_needs_the_shared_table_once_in_a_second() {
        let ada = memory_pool(&MemoryPools::new(16 << 20, Arc::default()), "User:ada");
        let activity = Activity::new(ClientName::default(), &ada, Instant::default());
        let count_firsts = || {
            let topics = (0..1_000).map(|number| TopicId(uuid::Uuid::from_u128(number)));
            topics.filter_map(|topic| activity.record_write(topic, Acks::All)).count()
        };
        assert_eq!([count_firsts(), count_firsts()], [1_000, 0]);
        activity.record_request(Instant(Duration::from_secs(1)));
        assert_eq!(count_firsts(), 1_000);
    }

    #[test]
    fn excess_client_ids_share_an_entry_and_do_not_hide_other_tenants() {
        let memory_pools = MemoryPools::new(16 << 20, Arc::default());
        let clients = Clients::default();
        let now = Instant::default();
        let track = |user: &str, address: u32, id: &str| {
            let memory_pool = memory_pool(&memory_pools, user);
            clients.track(&memory_pool, Ipv4Addr::from(address).into(), [user, id, ""], now)
        };
        let invent = |number: u32| track("User:eve", number % 100 + 1, &format!("{number:x<200}"));
        let mut guards: Vec<_> = (0..10_000).map(invent).collect();
        guards.push(track("User:ada", 1, "benign"));
        let list = clients.list(now, |_| true, |_| true);
        assert!((100..1_000).contains(&list.len()), "{}", list.len());
        assert!(list.iter().any(|activity| activity.client_id == "benign"));
        assert_eq!(list.iter().filter(|activity| activity.client_id == OTHERS).count(), 1);
        assert_eq!(
            list.iter().map(|activity| activity.connections as usize).sum::<usize>(),
            guards.len()
        );
    }
}
