//! An allowance: the part of a tenant's memory pool that its HTTP requests may use
//! (docs/decisions/console.md).
//!
//! The console sends its own requests to the brokers as that tenant. It therefore never waits for
//! memory, which only those requests could free, and it reserves no more than stored state may, so
//! that they are still admitted.

use std::sync::Arc;

use protocol::impersonation::Impersonation;
use server::Broker;
use server::scheduling::{MemoryPool, Reservation, Tenant};
use server::telemetry::choices::MemoryCategory;

/// A tenant that holds no more than this is served even if the budget is exhausted. The number of
/// connections bounds the sum.
const GUARANTEED_BYTES: usize = 1 << 20;

/// An HTTP port's access to the memory pool of a user.
#[derive(Clone, Debug)]
pub struct Allowance(MemoryPool);

impl Allowance {
    /// Returns the allowance of the tenant that this user belongs to.
    pub fn of(broker: &Broker, user: &Impersonation) -> Self {
        let principal = Arc::<str>::from(user.principal.as_str());
        Self(broker.memory_pools().of(&Tenant::of(Some(&principal), user.address)))
    }

    /// Returns the whole memory pool of the tenant.
    pub fn memory_pool(&self) -> &MemoryPool {
        &self.0
    }

    /// Returns the tenant.
    pub fn tenant(&self) -> &Tenant {
        self.0.tenant()
    }

    /// Reserves memory that cannot be refused any more.
    pub fn reserve(&self, bytes: usize) -> Reservation {
        self.0.reserve(MemoryCategory::Console, bytes)
    }

    /// Reserves memory, unless the tenant holds too much already.
    pub fn try_reserve(&self, bytes: usize) -> Option<Reservation> {
        (self.held() <= GUARANTEED_BYTES || self.has_headroom(bytes)).then(|| self.reserve(bytes))
    }

    /// Changes the size of a reservation before its memory is allocated. Returns false, and changes
    /// nothing, if the tenant has no headroom.
    pub fn try_resize(&self, reservation: &mut Reservation, bytes: usize) -> bool {
        let more = bytes.saturating_sub(reservation.bytes());
        let fits = more == 0 || self.held() + more <= GUARANTEED_BYTES || self.has_headroom(more);
        if fits {
            reservation.resize(bytes);
        }
        fits
    }

    /// Reserves the memory of a step that holds a permit, and that never waits for the client. It
    /// counts like a request, and the number of permits bounds the sum.
    pub fn reserve_for_step(&self, bytes: usize) -> Reservation {
        self.0.reserve(MemoryCategory::Requests, bytes)
    }

    /// Returns whether this many more bytes are within the tenant's share of the budget.
    pub fn has_headroom(&self, more: usize) -> bool {
        self.0.can_retain(self.held().saturating_add(more))
    }

    /// Returns whether the tenant must give up a stream, because its share has shrunk far below its
    /// memory usage.
    pub fn is_exceeded(&self) -> bool {
        self.held() > 2 * GUARANTEED_BYTES && !self.0.can_retain(self.held() / 2)
    }

    fn held(&self) -> usize {
        self.0.held(MemoryCategory::Console)
    }
}
