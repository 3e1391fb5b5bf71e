//! The use of quotas: the storage that topics occupy, and the figures that operators see.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::metadata::{EntityName, Quota, QuotaEntity, QuotaKey, Quotas};
use protocol::extension::QuotaUsage;

use super::Access;
use crate::logs::{Partitions, StorageUsage};

/// The maximum number of quotas that are reported. A default quota applies to as many entities as
/// clients invent.
const REPORTED_MAX: usize = 500;

/// The interval at which topics are compared with their storage quotas.
const STORAGE_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Measures the topics that have a storage quota, until it is aborted.
pub(super) async fn run(access: Arc<Access>, partitions: Arc<Partitions>) {
    let workers = &access.node.platform.workers;
    let mut images = access.node.controller.subscribe();
    while images.wait_for(|image| image.quotas().has_any(QuotaKey::Storage)).await.is_ok() {
        let mut next = Some(StorageUsage::default());
        while let Some(mut usage) = next {
            tokio::time::sleep(STORAGE_CHECK_INTERVAL).await;
            let access = Arc::clone(&access);
            let partitions = Arc::clone(&partitions);
            let measure = move || {
                partitions.check_storage_quotas(&mut usage, &access.quotas.stored);
                usage.has_quotas().then_some(usage)
            };
            next = workers.run(measure).await.unwrap_or_else(|failure| {
                platform::propagate_panic(failure);
                None
            });
        }
    }
}

impl Access {
    /// Returns the use of the quotas on this broker, starting with those that are closest to their
    /// limits.
    pub fn quota_usage(&self) -> Vec<QuotaUsage> {
        let image = self.node.image();
        let now = self.node.platform.clock.instant();
        let mut partitions = BTreeMap::<QuotaEntity, u64>::new();
        let is_limited = image.quotas().has_any(QuotaKey::Partitions);
        for topic in image.topics().iter().filter(|topic| is_limited && !topic.name.is_internal()) {
            for (_, entity) in image.quotas().of_topic(QuotaKey::Partitions, &topic.name) {
                *partitions.entry(entity).or_default() += topic.partitions.len() as u64;
            }
        }
        let stored = self.quotas.stored.all();
        let amounts = [(QuotaKey::Storage, stored), (QuotaKey::Partitions, partitions)].into_iter();
        let amounts = amounts.flat_map(|(key, used)| {
            used.into_iter().map(move |(entity, used)| (key, entity, used as f64, 0))
        });
        let rates = self.quotas.usage().into_iter().map(|(key, entity, usage)| {
            // Time is charged in microseconds, and limited in percent.
            let unit = if key == QuotaKey::RequestTime { 10_000.0 } else { 1.0 };
            (key, entity, usage.rate.per_second(usage.since, now) / unit, usage.pauses.total_ms())
        });
        let describe = |(key, entity, used, throttled_ms): (QuotaKey, QuotaEntity, f64, i64)| {
            let limit = limit_of(image.quotas(), key, &entity)?.limit();
            let [user, client_id, address, topic] =
                QuotaEntity::TYPES.map(|kind| part(&entity, kind).unwrap_or_default().to_owned());
            let [limit_thousandths, used_thousandths] =
                [limit, used].map(|value| (value * 1000.0) as i64);
            Some((
                used / limit,
                QuotaUsage {
                    user,
                    client_id,
                    address,
                    topic,
                    key: key.name().into(),
                    limit_thousandths,
                    used_thousandths,
                    throttled_ms,
                },
            ))
        };
        let mut all: Vec<_> = amounts.chain(rates).filter_map(describe).collect();
        all.sort_by(|(one, _), (other, _)| other.total_cmp(one));
        all.into_iter().take(REPORTED_MAX).map(|(_, usage)| usage).collect()
    }
}

fn part<'a>(entity: &'a QuotaEntity, kind: &str) -> Option<&'a str> {
    entity.parts().into_iter().find_map(|part| match part {
        (found, EntityName::Name(name)) if found == kind => Some(&**name),
        _ => None,
    })
}

/// Returns the limit that the clients of an entity share; `None` if it has been removed, or another
/// entity applies now.
fn limit_of(quotas: &Quotas, key: QuotaKey, entity: &QuotaEntity) -> Option<Quota> {
    let [user, client_id, address, topic] =
        QuotaEntity::TYPES.map(|kind| part(entity, kind).unwrap_or_default());
    let (quota, applied) = match entity {
        QuotaEntity::Client(_) => quotas.find(key, user, client_id)?,
        QuotaEntity::Address(_) => quotas.find_named(key, QuotaEntity::Address, address)?,
        QuotaEntity::Topic(_) => quotas.find_named(key, QuotaEntity::Topic, topic)?,
    };
    (applied == *entity).then_some(quota)
}
