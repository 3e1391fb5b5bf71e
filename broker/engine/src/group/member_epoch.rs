//! The member epochs of large consumer groups, share groups and streams groups.
//!
//! In Kafka, every member moves to each new assignment epoch, even if its target is the same. That
//! takes a record, and here also a sync, so one more member would cost a write for each of the
//! others. In a large group, a member therefore keeps its epoch until its assignment changes.
//!
//! This does not weaken fencing: an epoch is compared only with those of the same member, and it
//! rises whenever that member gains or has revoked a partition. The exception is a member that
//! rejoins before the next assignment. It gets the epoch that it had before, but perhaps not its
//! partitions. So a member never keeps the epoch at which it has joined.

use super::assignment_interval::is_large;

/// Returns whether a member that owns exactly its target may keep `epoch`, in a group with this
/// number of members. `previous` is the epoch that it had before that one. An epoch below 1 stands
/// for a member that is joining or has left.
pub(super) fn may_keep(epoch: i32, previous: i32, members: usize) -> bool {
    epoch > 0 && previous > 0 && is_large(members)
}

/// Like [`may_keep`], for a share group. Its epochs fence no commits, so a member may also keep
/// that of its join.
pub(super) fn may_keep_share_epoch(epoch: i32, members: usize) -> bool {
    epoch > 0 && is_large(members)
}
