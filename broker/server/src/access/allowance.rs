//! The allowance: the part of a tenant's account that the lists of clients and writers may take.
//!
//! These lists only inform the operator, so they leave most of the room to the state that the tenant's clients need.

use crate::scheduling::Account;
use crate::telemetry::choices::Holding;

/// The room that must remain for other state, as a multiple of the memory of the lists.
const ROOM_FACTOR: usize = 4;
/// The allowance under a large budget. Each report copies the lists, which must stay cheap.
const BYTES_MAX: usize = 24 << 20;

/// Returns whether the tenant may add entries of this many bytes.
pub(super) fn covers(account: &Account, more: usize) -> bool {
    let bytes = account.held(Holding::Activity) + more;
    bytes <= BYTES_MAX && account.can_keep(ROOM_FACTOR * bytes)
}

/// Returns whether the tenant has used more than half of its allowance.
pub(super) fn is_scarce(account: &Account) -> bool {
    !covers(account, account.held(Holding::Activity))
}
