//! The member epochs of large consumer groups, share groups and streams groups.
//!
//! In Kafka, every member moves to each new assignment epoch, even if its target is the same. That
//! takes a record, and here also a sync, so one more member would cost a write for each of the
//! others. In a large group, a member therefore keeps its epoch until its assignment changes.
//!
//! This does not weaken fencing: an epoch is compared only with those of the same member, and it
//! rises whenever that member gains or has revoked a partition.

use super::assignment_interval::is_large;

/// Returns whether a member that owns exactly its target may keep this epoch, in a group with this
/// number of members. An epoch below 1 stands for a member that is joining or has left.
pub(super) fn may_keep(epoch: i32, members: usize) -> bool {
    epoch > 0 && is_large(members)
}
