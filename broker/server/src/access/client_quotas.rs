//! Client quotas: tracks how far clients have exceeded their quotas on this broker (KIP-13).
//!
//! A client that exceeds a quota is throttled until its average rate is back within the quota. It
//! gets its response first and waits afterwards, so that it does not mistake the delay for an
//! unresponsive broker (KIP-219). Creating or deleting partitions and opening connections cannot be
//! undone, so these are refused if the client is too far over its quota.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use config::BrokerConfig;
use engine::machine::Instant;
use engine::metadata::{Image, Quota, QuotaEntity, QuotaKey};
use parking_lot::Mutex;

use super::usage::{Pauses, RecentRate};
use crate::logs::StoredBytes;
use crate::scheduling::throttle::Throttle;

/// The maximum throttle time per response. Any remaining excess counts toward the next response.
const PAUSE_MAX: Duration = Duration::from_secs(11);

/// The same for producers. Their records cannot be held back in any other way, so the pause must
/// cover even a large batch.
const PRODUCER_PAUSE_MAX: Duration = Duration::from_secs(300);

/// The maximum throttle time for the `request_percentage` quota. It is short so that throttled
/// clients can still send heartbeats.
const REQUEST_TIME_PAUSE_MAX: Duration = Duration::from_secs(1);

/// The allowed burst of partition changes, in seconds' worth of quota, as in Kafka. `Throttle`
/// allows one more second on top of this.
const MUTATION_BURST: Duration = Duration::from_secs(10);

/// The maximum time that a new connection is delayed.
pub(crate) const CONNECTION_DELAY_MAX: Duration = Duration::from_secs(10);

/// The number of tracked clients above which idle ones are evicted.
const EVICTION_THRESHOLD: usize = 10_000;

/// The number of tables over which the entities are spread, so that requests rarely share a lock.
const SHARDS: usize = 32;

#[derive(Debug, Default)]
pub(crate) struct ClientQuotas {
    tracked: [Mutex<ThrottleTable>; SHARDS],
    /// Limits all new connections together.
    connections: Throttle,
    /// The bytes on this broker's disks, for each entity with a storage quota.
    pub(crate) stored: StoredBytes,
}

/// The state of one quota, which the clients of one entity share.
#[derive(Debug, Default)]
struct QuotaState {
    throttle: Throttle,
    usage: Mutex<Usage>,
}

/// The recent use of a quota.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Usage {
    pub(super) since: Instant,
    pub(super) rate: RecentRate,
    pub(super) pauses: Pauses,
}

impl QuotaState {
    fn count(&self, used: usize, pause: Duration, now: Instant) {
        let mut usage = self.usage.lock();
        usage.rate.add(used as u64, now);
        usage.pauses.add(pause, now);
    }

    fn admit(
        &self,
        used: usize,
        rate: f64,
        pause_max: Duration,
        now: Instant,
    ) -> Result<Duration, Duration> {
        let admitted = self.throttle.admit(used, rate, pause_max, now);
        self.count(admitted.map_or(0, |_| used), admitted.unwrap_or_else(|wait| wait), now);
        admitted
    }
}

/// The throttles of the clients that have used their quotas recently.
#[derive(Debug, Default)]
struct ThrottleTable {
    throttles: BTreeMap<(QuotaKey, QuotaEntity), Arc<QuotaState>>,
    /// The number of throttles that the last eviction kept.
    kept: usize,
}

impl ThrottleTable {
    /// Evicts idle clients whenever the number of clients has doubled, so that the average cost per
    /// request is constant.
    fn evict_idle(&mut self, now: Instant) {
        if self.throttles.len() >= (EVICTION_THRESHOLD / SHARDS).max(2 * self.kept) {
            // Another thread may be about to charge a throttle that it holds.
            let is_needed =
                |one: &Arc<QuotaState>| Arc::strong_count(one) > 1 || !one.throttle.is_idle(now);
            self.throttles.retain(|_, throttle| is_needed(throttle));
            self.kept = self.throttles.len();
        }
    }
}

/// The quota that applies to a client, and the entity whose clients share it.
pub(crate) type AppliedQuota = (Quota, QuotaEntity);

impl ClientQuotas {
    /// Charges usage to a quota. Returns how long the client is throttled.
    pub(crate) fn charge(
        &self,
        key: QuotaKey,
        quota: AppliedQuota,
        used: usize,
        now: Instant,
    ) -> Duration {
        let (shared, rate) = self.throttle(key, quota, now);
        shared.throttle.record(used, rate, now);
        let pause_max = match key {
            QuotaKey::RequestTime => REQUEST_TIME_PAUSE_MAX,
            QuotaKey::Produced => PRODUCER_PAUSE_MAX,
            _ => PAUSE_MAX,
        };
        let pause = shared.throttle.delay(rate, now).min(pause_max);
        shared.count(used, pause, now);
        pause
    }

    /// Returns whether this broker stores at least `factor` as much as a storage quota allows.
    pub(crate) fn is_full(&self, (quota, entity): &AppliedQuota, factor: f64) -> bool {
        self.stored.of(entity).is_some_and(|bytes| bytes as f64 >= factor * quota.limit())
    }

    /// Returns the recent use of all quotas that limit a rate.
    pub(super) fn usage(&self) -> Vec<(QuotaKey, QuotaEntity, Usage)> {
        let mut all = BTreeMap::new();
        for shard in &self.tracked {
            let tracked = shard.lock();
            all.extend(tracked.throttles.iter().map(|(of, it)| (of.clone(), *it.usage.lock())));
        }
        all.into_iter().map(|((key, entity), usage)| (key, entity, usage)).collect()
    }

    /// Admits the creation or deletion of partitions. The `Err` value is the time to wait before a
    /// retry.
    pub(crate) fn admit_mutations(
        &self,
        quota: AppliedQuota,
        partitions: usize,
        now: Instant,
    ) -> Result<(), Duration> {
        let (throttle, rate) = self.throttle(QuotaKey::Mutations, quota, now);
        throttle.admit(partitions, rate, MUTATION_BURST, now).map(drop)
    }

    fn throttle(&self, key: QuotaKey, quota: AppliedQuota, now: Instant) -> (Arc<QuotaState>, f64) {
        let (quota, shared_entity) = quota;
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(&shared_entity);
        let mut tracked = self.tracked[hash as usize % SHARDS].lock();
        tracked.evict_idle(now);
        let rate = match key {
            // The quota is a percentage of a processor; the rate is in microseconds per second.
            QuotaKey::RequestTime => quota.limit() * 10_000.0,
            _ => quota.limit(),
        };
        let new = || {
            Arc::new(QuotaState {
                usage: Mutex::new(Usage { since: now, ..Usage::default() }),
                ..QuotaState::default()
            })
        };
        (Arc::clone(tracked.throttles.entry((key, shared_entity)).or_insert_with(new)), rate)
    }

    /// Returns how long a new connection waits, according to `max.connection.creation.rate` and the
    /// quota of its address, or `None` if that is too long.
    pub(crate) fn connection_delay(
        &self,
        image: &Image,
        config: &BrokerConfig,
        from: IpAddr,
        now: Instant,
    ) -> Option<Duration> {
        let address = from.to_canonical().to_string();
        let quota =
            image.quotas().find_named(QuotaKey::Connections, QuotaEntity::Address, &address);
        let own = quota.map_or(Ok(Duration::ZERO), |quota| {
            let (throttle, rate) = self.throttle(QuotaKey::Connections, quota, now);
            throttle.admit(1, rate, CONNECTION_DELAY_MAX, now)
        });
        let rate = f64::from(config.network.max_connection_creation_rate.max(1));
        let all = self.connections.admit(1, rate, CONNECTION_DELAY_MAX, now);
        Some(own.ok()?.max(all.ok()?))
    }
}

#[cfg(test)]
mod tests {
    use engine::metadata::{EntityName, QuotaClient, QuotaRecord};

    use super::*;

    #[test]
    fn only_the_client_that_exceeds_its_quota_pauses() {
        let entity = QuotaClient { user: None, client_id: Some(EntityName::Default) };
        let entity = QuotaEntity::Client(entity);
        let record = |key, quota| {
            QuotaRecord { entity: entity.clone(), key, quota: Some(Quota::new(quota)) }.into()
        };
        let records = [record(QuotaKey::Produced, 1_000.0), record(QuotaKey::RequestTime, 50.0)];
        let image = Image::default().apply(&records);
        let clients = ClientQuotas::default();
        let at = |seconds| Instant(Duration::from_secs(seconds));
        let charge_for = |key, client, used, now| {
            let quota = image.quotas().find(key, "ada", client).expect("there is one");
            clients.charge(key, quota, used, at(now)).as_secs()
        };
        let charge = |client, used, now| charge_for(QuotaKey::Produced, client, used, now);
        assert_eq!(charge("web", 1_000, 100), 0);
        assert_eq!(charge("web", 3_000, 100), 3);
        assert_eq!(charge("app", 1_000, 100), 0, "each client has its own quota");
        assert_eq!(charge("web", 0, 103), 0);
        assert_eq!(charge("web", 100_000, 103), 100, "a large batch counts in full");
        assert_eq!(charge("web", 1_000_000, 103), 300, "the maximum pause");
        let time = |micros, now| charge_for(QuotaKey::RequestTime, "web", micros, now);
        assert_eq!(time(500_000, 200), 0, "half a processor");
        assert_eq!((time(500_000, 200), time(5_000_000, 201)), (1, 1), "for heartbeats");
    }

    #[test]
    fn mutations_are_refused_until_the_rate_is_below_the_quota_again() {
        let entity =
            QuotaEntity::Client(QuotaClient { user: Some(EntityName::Default), client_id: None });
        let quota = (Quota::new(2.0), entity);
        let clients = ClientQuotas::default();
        let at = |seconds| Instant(Duration::from_secs(seconds));
        let admit = |count, now| clients.admit_mutations(quota.clone(), count, at(now));
        assert_eq!(admit(30, 100), Ok(()), "a topic is created completely or not at all");
        assert_eq!(admit(1, 100), Err(Duration::from_secs(4)));
        assert_eq!(admit(1, 104), Ok(()));
    }

    /// Regression test: the eviction drained every throttle at one byte per second, so no client's
    /// excess ever shrank.
    #[test]
    fn idle_client_ids_are_evicted_and_do_not_affect_other_clients() {
        let clients = ClientQuotas::default();
        let charge = |client: &str, used, millis| {
            let entity =
                QuotaClient { user: None, client_id: Some(EntityName::Name(client.into())) };
            let quota = (Quota::new(1_000.0), QuotaEntity::Client(entity));
            clients.charge(QuotaKey::Produced, quota, used, Instant(Duration::from_millis(millis)))
        };
        charge("greedy", 1_000_000, 0);
        for millis in 0..3 * EVICTION_THRESHOLD as u64 {
            assert_eq!(charge(&millis.to_string(), 10, millis), Duration::ZERO);
            if millis.is_multiple_of(1_000) {
                assert_eq!(charge("modest", 500, millis), Duration::ZERO, "after {millis} ms");
            }
        }
        assert_eq!(charge("greedy", 0, 3 * EVICTION_THRESHOLD as u64), PRODUCER_PAUSE_MAX);
        assert!(clients.usage().len() <= EVICTION_THRESHOLD);
    }
}
