//! Scheduling: shares threads, bandwidth and memory, so that no tenant, slow job or hung disk holds up the others.

mod accounts;
pub(crate) mod blocking;
mod fair_scheduler;
pub(crate) mod limit_refusals;
mod slots;
mod stored_state;
mod tenant;
mod tenant_limiter;
pub(crate) mod throttle;
pub(crate) mod turns;
mod unpacking;
pub(crate) mod work_queue;

pub use self::accounts::{Account, Accounts, Charge};
pub(crate) use self::accounts::{
    OVERDRAFT_TURN, OvercommitPermit, OverdraftLimit, PermitSlot, QueryPermit,
};
pub use self::fair_scheduler::{FairScheduler, Origin};
pub(crate) use self::stored_state::{StoredCharge, StoredState};
pub use self::tenant::{ANONYMOUS, Tenant};
pub use self::tenant_limiter::{Permit, TenantLimiter, TenantPermit};
pub(crate) use self::unpacking::Unpacking;
pub use self::work_queue::WorkQueue;
