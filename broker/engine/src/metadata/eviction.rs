//! Eviction: chooses the deleted topics that are removed from the trash early.
//!
//! Live topics take precedence over the trash. The tenant with the largest share of the trash is
//! evicted from first (max-min fairness), so no tenant can displace the deleted topics of one that
//! uses less.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, VecDeque};
use std::sync::Arc;

use super::{Image, QuotaEntity, QuotaKey, TrashedTopic};

/// The maximum number of partitions and missed markers in the trash.
pub const TRASH_ENTRIES_MAX: u64 = 100_000;

/// A deleted topic, and the amount that it holds of a resource.
pub type TrashUsage<'a> = (&'a Arc<TrashedTopic>, u64);

/// Chooses deleted topics that together hold at least `excess`, or else all of them. Each tenant's
/// topics are chosen in the order given.
pub fn choose<'a>(
    image: &Image,
    trash_usages: &[TrashUsage<'a>],
    excess: u64,
) -> Vec<TrashUsage<'a>> {
    let mut tenants = BTreeMap::<String, VecDeque<TrashUsage<'a>>>::new();
    for trash_usage in trash_usages {
        tenants.entry(tenant(image, trash_usage.0)).or_default().push_back(*trash_usage);
    }
    let mut queues = Vec::from_iter(tenants.into_values());
    let totals = queues.iter().map(|queue| queue.iter().map(|(_, amount)| amount).sum::<u64>());
    let mut largest: BinaryHeap<_> = totals.zip(0_usize..).collect();
    let mut chosen = Vec::new();
    let mut freed = 0;
    while freed < excess
        && let Some((total, tenant)) = largest.pop()
    {
        if let Some((topic, amount)) = queues[tenant].pop_front() {
            chosen.push((topic, amount));
            freed += amount;
            largest.push((total - amount, tenant));
        }
    }
    // A large topic may have made the earlier choices needless.
    let mut needed = Vec::new();
    for (topic, amount) in chosen {
        if freed - amount < excess {
            needed.push((topic, amount));
        } else {
            freed -= amount;
        }
    }
    needed
}

/// Returns the deleted topics that do not fit into a quota beside the live ones, oldest first.
/// `used` returns the amount that the live ones use.
///
/// The newest one stays while live topics use less than a tenth of the quota: it may have exceeded
/// the quota before its deletion.
pub fn beyond_quotas<'a>(
    image: &Image,
    key: QuotaKey,
    oldest_first: &[TrashUsage<'a>],
    used: impl Fn(&QuotaEntity) -> u64,
) -> Vec<TrashUsage<'a>> {
    let mut by_entity = BTreeMap::<QuotaEntity, (u64, Vec<TrashUsage<'a>>)>::new();
    for trash_usage in oldest_first {
        for (quota, entity) in image.quotas().of_topic(key, &trash_usage.0.topic.name) {
            by_entity
                .entry(entity)
                .or_insert((quota.limit() as u64, Vec::new()))
                .1
                .push(*trash_usage);
        }
    }
    let mut evicted = Vec::new();
    for (entity, (limit, mut trash_usages)) in by_entity {
        let live = used(&entity);
        let total = live + trash_usages.iter().map(|(_, amount)| amount).sum::<u64>();
        if live.saturating_mul(10) < limit {
            trash_usages.pop();
        }
        evicted.extend(choose(image, &trash_usages, total.saturating_sub(limit)));
    }
    evicted
}

/// Returns the deleted topics that exceed the quotas of partitions.
pub fn beyond_partition_quotas(image: &Image) -> Vec<TrashUsage<'_>> {
    let all = image.trash().oldest_first().into_iter();
    let trash_usages =
        Vec::from_iter(all.map(|trashed| (trashed, trashed.topic.partitions.len() as u64)));
    beyond_quotas(image, QuotaKey::Partitions, &trash_usages, |entity| {
        image.partitions_of(entity) as u64
    })
}

/// Returns the deleted topics that exceed [`TRASH_ENTRIES_MAX`], largest first.
pub fn beyond_capacity(image: &Image) -> Vec<TrashUsage<'_>> {
    let entries = |trashed: &TrashedTopic| {
        let markers =
            image.trash().history(trashed.topic.id).map_or(0, |history| history.marker_count());
        (trashed.topic.partitions.len() + markers) as u64
    };
    let all = image.trash().oldest_first().into_iter();
    let mut trash_usages = Vec::from_iter(all.map(|trashed| (trashed, entries(trashed))));
    let total: u64 = trash_usages.iter().map(|(_, amount)| amount).sum();
    let Some(excess) = total.checked_sub(TRASH_ENTRIES_MAX) else { return Vec::new() };
    trash_usages.sort_by_key(|(_, amount)| Reverse(*amount));
    choose(image, &trash_usages, excess)
}

/// Returns the tenant of a deleted topic: its longest prefix with a quota, or else the principal
/// that has deleted it.
fn tenant(image: &Image, deleted: &TrashedTopic) -> String {
    let prefix = image.quotas().prefixes_of(&deleted.topic.name).next().map(ToString::to_string);
    let principal = || Some(image.trash().history(deleted.topic.id)?.state.deleted_by.to_string());
    prefix.or_else(principal).unwrap_or_default()
}

impl Image {
    /// Returns the number of live partitions that count against the quota of a topic or a prefix.
    pub fn partitions_of(&self, entity: &QuotaEntity) -> usize {
        match entity {
            _ if entity.prefix().is_some() => self.quotas().partitions_of_prefix(entity),
            QuotaEntity::Topic(super::EntityName::Name(name)) => {
                self.topic(name).map_or(0, |topic| topic.partitions.len())
            }
            _ => 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use protocol::ids::{NodeId, PartitionIndex, TimestampMs, TopicId, TopicName};
    use uuid::Uuid;

    use super::super::{
        PartitionRecord, TopicRecord, TrashState, TrashStateRecord, TrashTopicRecord,
    };
    use super::*;

    /// Returns an image in which these users have deleted topics with these numbers of partitions,
    /// in this order.
    fn trash_of(deletions: impl IntoIterator<Item = (&'static str, i32)>) -> Image {
        let mut image = Image::default();
        for (number, (user, partitions)) in (1..).zip(deletions) {
            let id = TopicId(Uuid::from_u128(number));
            let name = TopicName::new(user).expect("a name");
            image.fold(&TopicRecord { id, name }.into());
            for index in (0..partitions).map(PartitionIndex) {
                image.fold(&PartitionRecord::new(id, index, &[NodeId(1)], &[NodeId(1)]).into());
            }
            image.fold(&TrashTopicRecord { id, deleted_at: TimestampMs(number as i64) }.into());
            let state = TrashState { deleted_by: user.into(), ..TrashState::default() };
            image.fold(&TrashStateRecord { id, state }.into());
        }
        image
    }

    fn names(trash_usages: &[TrashUsage<'_>]) -> Vec<(String, u64)> {
        trash_usages
            .iter()
            .map(|(trashed, amount)| (trashed.topic.name.to_string(), *amount))
            .collect()
    }

    /// Regression: twenty empty topics erased the oldest deleted topic of another tenant.
    #[test]
    fn a_full_trash_evicts_the_largest_topic_of_the_tenant_that_uses_the_most() {
        for victim in [("other", 8), ("other", 6_000), ("tenant", 8)] {
            let image = trash_of([victim].into_iter().chain([("tenant", 5_000); 20]));
            let evicted = names(&beyond_capacity(&image));
            assert!(
                !evicted.is_empty()
                    && evicted.iter().all(|usage| *usage == ("tenant".into(), 5_000)),
                "{evicted:?}"
            );
        }
    }

    #[test]
    fn a_small_topic_stays_if_a_large_one_must_be_evicted_anyway() {
        let image = trash_of([("a", 1), ("a", 50), ("a", 50)]);
        let all = image.trash().oldest_first().into_iter();
        let trash_usages =
            Vec::from_iter(all.map(|trashed| (trashed, trashed.topic.partitions.len() as u64)));
        let chosen = |excess| {
            Vec::from_iter(choose(&image, &trash_usages, excess).iter().map(|usage| usage.1))
        };
        assert_eq!([0, 1, 2, 51, 999].map(chosen), [&[][..], &[1], &[50], &[1, 50], &[1, 50, 50]]);
    }
}
