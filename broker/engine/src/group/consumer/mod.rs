//! The consumer protocol (KIP-848): the coordinator assigns partitions to the members, and they
//! keep consuming during a rebalance.
//!
//! A member sends a single kind of request, the heartbeat. It contains the member's subscription
//! and partitions; the response contains its assignment. The coordinator computes a *target*
//! assignment for each member, and moves each member to its target independently: first, members
//! revoke the partitions that they should not own; then these partitions go to their new owners.
//! All other partitions are read without interruption.
//!
//! # The epochs
//!
//! | epoch | is bumped when |
//! |---|---|
//! | group epoch | members join, leave, or change their subscriptions; the topics change |
//! | assignment epoch | targets are computed for the group epoch |
//! | member epoch | the member has revoked everything outside its target; its epoch is then set to the assignment epoch |
//!
//! A member that sends an epoch other than its own is fenced: it revokes all partitions, and
//! rejoins with epoch 0.
//!
//! # The states of a member
//!
//! ```text
//!                             ┌── it owns partitions outside the target ──► Revoking ── it has revoked them ───► ?
//!  Stable ── new target ──► ? ┼── others still own some of its target ────► Waiting ── at its next heartbeat ──► ?
//!                             └── otherwise ──────────────────────────────► Stable
//! ```
//!
//! # Hard and soft state
//!
//! All state is hard (durable), except the timers and each group's `SoftState`. Hard state is
//! stored in Kafka's own record formats, one [`ConsumerEntry`](super::records::ConsumerEntry) per
//! record. One heartbeat may produce several entries, and each one builds on those before it
//! (`draft`). The group epoch is written first: if only some of the entries survive a crash, the
//! next heartbeat does the rest.
//!
//! Only an assignment visits all members, and a large group batches its assignments
//! (`assignment_interval`). Its members also keep their epochs while their targets stay the same
//! (`member_epoch`).

mod assignors;
mod classic;
mod commit;
mod conversion;
mod describe;
mod draft;
mod group;
mod heartbeat;
mod leave;
mod pattern_search;
mod reconcile;
mod soft_state;
mod state;
mod subscriptions;

pub use assignors::known_assignor;
pub use group::ConsumerGroup;
pub use pattern_search::PatternSearch;
pub(super) use soft_state::SoftState;
pub use state::ConsumerGroupState;

use std::collections::BTreeSet;
use std::sync::Arc;

use protocol::ids::{PartitionIndex, TopicId, TopicName};

/// A partition, identified by its topic id and index.
pub type TopicIdPartition = (TopicId, PartitionIndex);

/// A set of partitions, which may belong to different topics.
pub type PartitionSet = BTreeSet<TopicIdPartition>;

/// The member epoch in the heartbeat of a member that joins.
pub(super) const JOIN_EPOCH: i32 = 0;
/// The member epoch in the heartbeat of a member that leaves.
pub(super) const LEAVE_EPOCH: i32 = -1;
/// The member epoch in the heartbeat of a static member that leaves temporarily.
pub(super) const STATIC_LEAVE_EPOCH: i32 = -2;

/// A pattern, and the topics that match it.
pub type PatternMatch = (Arc<str>, BTreeSet<TopicName>);
