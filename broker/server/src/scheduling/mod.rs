//! Scheduling: shares threads, bandwidth and memory, so that no tenant, slow job or hung disk holds
//! up the others.

pub(crate) mod blocking;
mod decompression;
mod fair_scheduler;
pub(crate) mod limit_refusals;
mod memory_pools;
pub(crate) mod round_robin;
mod stored_state;
mod tenant;
mod tenant_limiter;
pub(crate) mod throttle;
pub(crate) mod work_queue;

pub(crate) use self::decompression::DecompressionLimits;
pub use self::fair_scheduler::{FairScheduler, Origin};
pub use self::memory_pools::{MemoryPool, MemoryPools, Reservation};
pub(crate) use self::memory_pools::{
    OVERCOMMIT_TIME_SLICE, OvercommitLimit, OversizePermit, PermitSlot, QueryPermit,
};
pub(crate) use self::stored_state::{StoredReservation, StoredState};
pub use self::tenant::{ANONYMOUS, Tenant};
pub use self::tenant_limiter::{Permit, TenantLimiter, TenantPermit};
pub use self::work_queue::WorkQueue;
