//! A round-robin queue with one priority class. A tenant with a thousand partitions therefore does
//! not delay one with a single partition.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};

use engine::metadata::QuotaEntity;

/// The class in which an item is queued.
#[derive(Debug)]
pub(crate) enum QueuePosition {
    /// Before all tenants.
    Priority,
    /// Behind the other items of this tenant.
    Tenant(QuotaEntity),
}

#[derive(Debug)]
pub(crate) struct RoundRobinQueue<T> {
    priority: VecDeque<T>,
    /// The tenants that have items, in round-robin order.
    order: VecDeque<QuotaEntity>,
    items: BTreeMap<QuotaEntity, VecDeque<T>>,
}

impl<T> Default for RoundRobinQueue<T> {
    fn default() -> Self {
        Self { priority: VecDeque::new(), order: VecDeque::new(), items: BTreeMap::new() }
    }
}

impl<T> RoundRobinQueue<T> {
    pub(crate) fn push(&mut self, position: QueuePosition, item: T) {
        let QueuePosition::Tenant(tenant) = position else {
            self.priority.push_back(item);
            return;
        };
        match self.items.entry(tenant) {
            Entry::Occupied(mut entry) => entry.get_mut().push_back(item),
            Entry::Vacant(entry) => {
                self.order.push_back(entry.key().clone());
                entry.insert(VecDeque::new()).push_back(item);
            }
        }
    }

    pub(crate) fn pop(&mut self) -> Option<T> {
        debug_assert_eq!(self.order.len(), self.items.len(), "each tenant has one position");
        if let Some(item) = self.priority.pop_front() {
            return Some(item);
        }
        let tenant = self.order.pop_front()?;
        let items = self.items.get_mut(&tenant).expect("a tenant in the order has items");
        let item = items.pop_front();
        if items.is_empty() {
            self.items.remove(&tenant);
        } else {
            self.order.push_back(tenant);
        }
        item
    }
}

#[cfg(test)]
mod tests {
    use engine::metadata::EntityName;

    use super::*;

    #[test]
    fn a_quiet_tenant_waits_for_one_item_of_a_busy_one() {
        let mut queue = RoundRobinQueue::default();
        let of =
            |name: &str| QueuePosition::Tenant(QuotaEntity::Topic(EntityName::Name(name.into())));
        for item in 1..=3 {
            queue.push(of("busy"), item);
        }
        queue.push(of("quiet"), 10);
        queue.push(QueuePosition::Priority, 0);
        assert_eq!(Vec::from_iter(std::iter::from_fn(|| queue.pop())), [0, 1, 10, 2, 3]);
    }
}
