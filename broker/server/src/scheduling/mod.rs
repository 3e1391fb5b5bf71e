//! Scheduling: shares threads and bandwidth, so that no tenant, slow job or hung disk holds up the others.

pub(crate) mod blocking;
mod tenant;
pub(crate) mod throttle;
pub(crate) mod turns;
pub(crate) mod work_queue;

pub use self::tenant::ANONYMOUS;
pub(crate) use self::tenant::Tenant;
