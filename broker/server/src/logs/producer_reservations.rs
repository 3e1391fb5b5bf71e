//! The reservations for the producers of one partition. A tenant is charged for each producer id
//! that it is the first to use on the leader, until the id expires or is
//! [evicted](super::producer_eviction). The others, which were copied from a leader or loaded from
//! the disk, are *inherited*: they belong to no client.
//!
//! A partition accepts any sequence from a producer that it does not know. So after a refusal, the
//! batches that are in flight behind the refused one must fail too, even if memory is free by then.
//! An entry for each refused producer would use memory outside any limit. Instead, all new
//! producers of the tenant must begin with the sequence 0 for a while.

use std::collections::BTreeSet;
use std::time::Duration;

use engine::machine::Instant;
use protocol::ids::{ProducerId, Sequence};
use storage::producer::Producers;

use crate::scheduling::{MemoryPool, StoredReservation, StoredState, Tenant};
use crate::telemetry::choices::MemoryCategory;

const CATEGORY: MemoryCategory = MemoryCategory::Producers;
/// The memory of a producer's state, with its entries here and in the log.
pub(super) const PRODUCER_BYTES: usize = 256;
/// The time after a lack of headroom in which batches may still be in flight behind a refused one.
const IN_FLIGHT_MAX: Duration = Duration::from_secs(30);
/// The time after which a client has retried a refused batch, or given up.
const RETRY_MAX: Duration = Duration::from_secs(300);

/// The reservations for the producers of one partition. The caller holds the partition's lock.
#[derive(Debug, Default)]
pub(crate) struct ProducerReservations {
    /// Sorted by tenant.
    owners: Vec<Owner>,
    inherited: Option<StoredReservation>,
}

/// The producers of one tenant.
#[derive(Debug)]
struct Owner {
    ids: Vec<ProducerId>,
    reservation: StoredReservation,
    refusal: Option<Refusal>,
}

#[derive(Clone, Copy, Debug)]
struct Refusal {
    /// The last time that the tenant had no headroom.
    at: Instant,
    /// The producer that was refused last, and its first refused sequence.
    producer: ProducerId,
    sequence: Sequence,
}

impl ProducerReservations {
    /// Returns whether a tenant may append a batch of a producer that the partition does not know.
    pub(crate) fn admit(
        &mut self,
        stored: &StoredState,
        tenant: &Tenant,
        (producer, sequence): (ProducerId, Sequence),
        now: Instant,
    ) -> bool {
        let owner = self.owner(stored, tenant);
        let has_headroom = stored.admits_new(owner.reservation.memory_pool(), PRODUCER_BYTES);
        let earlier = owner
            .refusal
            .filter(|refusal| refusal.producer == producer && refusal.sequence < sequence);
        let may_overtake = |refusal: &Refusal| {
            earlier.is_some() || (sequence.get() > 0 && now.since(refusal.at) < IN_FLIGHT_MAX)
        };
        let at = match owner.refusal.filter(may_overtake) {
            _ if !has_headroom => now,
            Some(refusal) => refusal.at,
            None => return true,
        };
        let sequence = earlier.map_or(sequence, |earlier| earlier.sequence);
        owner.refusal = Some(Refusal { at, producer, sequence });
        false
    }

    /// Charges a producer whose first batch was appended.
    pub(crate) fn add(&mut self, stored: &StoredState, tenant: &Tenant, producer: ProducerId) {
        let owner = self.owner(stored, tenant);
        owner.ids.push(producer);
        owner.resize();
    }

    /// Releases the producers that are gone, and inherits those without a tenant. `has_forgotten`
    /// is true if some have just expired.
    pub(super) fn reconcile(
        &mut self,
        stored: &StoredState,
        producers: &Producers,
        has_forgotten: bool,
        now: Instant,
    ) {
        // A truncation removes producers too.
        let has_lost = has_forgotten || self.owned() > producers.len();
        for owner in &mut self.owners {
            owner.refusal.take_if(|refusal| now.since(refusal.at) >= RETRY_MAX);
            if has_lost {
                owner.ids.retain(|id| producers.get(*id).is_some());
                owner.ids.shrink_to_fit();
                owner.resize();
            }
        }
        self.owners.retain(|owner| !owner.ids.is_empty() || owner.refusal.is_some());
        self.owners.shrink_to_fit();
        self.inherit(stored, producers);
    }

    /// Charges the producers without a tenant, such as those that a follower has just copied.
    pub(crate) fn inherit(&mut self, stored: &StoredState, producers: &Producers) {
        let bytes = producers.len().saturating_sub(self.owned()) * PRODUCER_BYTES;
        let reservation = self.inherited.get_or_insert_with(|| stored.inherit(CATEGORY, 0));
        let has_grown = bytes > reservation.bytes();
        reservation.resize(bytes);
        if has_grown {
            stored.check_pressure(reservation.memory_pool());
        }
    }

    /// Returns the memory pools that are charged for producers here.
    pub(super) fn memory_pools(&self) -> impl Iterator<Item = &MemoryPool> {
        let inherited = self.inherited.iter().filter(|reservation| reservation.bytes() > 0);
        self.owners
            .iter()
            .map(|owner| &owner.reservation)
            .chain(inherited)
            .map(StoredReservation::memory_pool)
    }

    /// Returns the producers for which a tenant is charged.
    pub(super) fn charged_to(&self, tenant: &Tenant, producers: &Producers) -> Vec<ProducerId> {
        if self
            .inherited
            .as_ref()
            .is_some_and(|reservation| reservation.memory_pool().tenant() == tenant)
        {
            let owned = BTreeSet::from_iter(self.owners.iter().flat_map(|owner| &owner.ids));
            return producers.iter().map(|(id, _)| id).filter(|id| !owned.contains(id)).collect();
        }
        let owner =
            self.owners.iter().find(|owner| owner.reservation.memory_pool().tenant() == tenant);
        owner.map(|owner| owner.ids.clone()).unwrap_or_default()
    }

    /// Returns whether a refusal has yet to expire.
    pub(super) fn has_refusal(&self) -> bool {
        self.owners.iter().any(|owner| owner.refusal.is_some())
    }

    fn owned(&self) -> usize {
        self.owners.iter().map(|owner| owner.ids.len()).sum()
    }

    fn owner(&mut self, stored: &StoredState, tenant: &Tenant) -> &mut Owner {
        let found = self
            .owners
            .binary_search_by(|owner| owner.reservation.memory_pool().tenant().cmp(tenant));
        let index = found.unwrap_or_else(|index| {
            let reservation =
                StoredReservation::new(&stored.memory_pool(tenant), CATEGORY, size_of::<Owner>());
            self.owners.insert(index, Owner { ids: Vec::new(), reservation, refusal: None });
            index
        });
        &mut self.owners[index]
    }
}

impl Owner {
    fn resize(&mut self) {
        self.reservation.resize(size_of::<Self>() + self.ids.len() * PRODUCER_BYTES);
    }
}
