//! The delivery of records to share groups (KIP-932).
//!
//! A *share-partition* is one partition as one group sees it. The partition's leader tracks its
//! records in a [`Window`], and stores their outcomes at a [`Coordinator`], whose log is a
//! partition of `__share_group_state`. The members of a group belong to the [group
//! coordinator](crate::group).

mod input;
mod machine;
mod ranges;
mod state;
#[cfg(test)]
mod tests;
mod window;

pub use input::*;
pub use machine::{BATCH_BYTES_MAX, Coordinator, ShareConfig};
pub use state::{Key, Outcome, Record, State};
pub use window::*;
