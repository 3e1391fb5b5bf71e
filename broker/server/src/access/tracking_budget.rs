//! The part of a tenant's memory pool that the lists of clients, writers and failed jobs may use.
//!
//! These lists only inform the operator, so they leave most of the pool to the state that the
//! tenant's clients need.

use crate::scheduling::MemoryPool;
use crate::telemetry::choices::MemoryCategory;

/// The headroom that must remain for other state, as a multiple of the memory of the lists.
const HEADROOM_FACTOR: usize = 4;
/// The limit in a large memory pool. Each report copies the lists, which must stay cheap.
const BYTES_MAX: usize = 24 << 20;

/// Returns whether the tenant may add entries of this many bytes.
pub(crate) fn covers(memory_pool: &MemoryPool, more: usize) -> bool {
    let bytes = memory_pool.held(MemoryCategory::Activity) + more;
    bytes <= BYTES_MAX && memory_pool.can_retain(HEADROOM_FACTOR * bytes)
}

/// Returns whether the tenant has used more than half of this budget.
pub(super) fn is_scarce(memory_pool: &MemoryPool) -> bool {
    !covers(memory_pool, memory_pool.held(MemoryCategory::Activity))
}
