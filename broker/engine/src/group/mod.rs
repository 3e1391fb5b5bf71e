//! Consumer groups, which divide the partitions of topics among their members and commit their
//! offsets.
//!
//! A [`Coordinator`] manages one partition of `__consumer_offsets`: all groups whose id hashes to
//! it (see [`partition_for`](crate::machine::partition_for)), and all their offsets. This module
//! has the classic protocol, in which the leader of the group computes the assignment, and the
//! coordinator only distributes it. The consumer protocol is in [`consumer`]. Members may rebalance
//! eagerly or cooperatively (KIP-429): the coordinator does not interpret their assignments.
//!
//! # The states of a group
//!
//! ```text
//!                 a first member joins
//!       ┌─────── Empty ───────────────────┐
//!       │          ▲                      ▼
//!       │          │ all have left  PreparingRebalance ◄──────────────────────┐
//!    deleted,      └─────────────── joins are parked                          │
//!    expired                              │ all have joined, or time is up    │ a member joins, leaves,
//!       │                                 ▼                                   │ times out, or changes
//!       ▼                           CompletingRebalance ──────────────────────┤ its protocols
//!      Dead                         syncs are parked                          │
//!                                         │ the leader sends the assignment   │
//!                                         ▼                                   │
//!                                       Stable ───────────────────────────────┘
//! ```
//!
//! | | Empty | PreparingRebalance | CompletingRebalance | Stable |
//! |---|---|---|---|---|
//! | JoinGroup, new | initial delay | parked | rebalance | rebalance |
//! | JoinGroup, again | UNKNOWN_MEMBER_ID | parked | answered; rebalance if protocols changed | the same; rebalance if it is the leader |
//! | SyncGroup | UNKNOWN_MEMBER_ID | REBALANCE_IN_PROGRESS | parked; from the leader: recorded | answered |
//! | Heartbeat | UNKNOWN_MEMBER_ID | REBALANCE_IN_PROGRESS | NONE | NONE |
//! | OffsetCommit, member | UNKNOWN_MEMBER_ID | stored | REBALANCE_IN_PROGRESS | stored |
//! | OffsetCommit, not a member | stored | UNKNOWN_MEMBER_ID | UNKNOWN_MEMBER_ID | UNKNOWN_MEMBER_ID |
//! | DeleteGroups | deleted | NON_EMPTY_GROUP | NON_EMPTY_GROUP | NON_EMPTY_GROUP |
//!
//! # Hard and soft state
//!
//! Hard state is [`Stored`], the content of the records: the last durable generation of each group,
//! and its offsets. Only [`apply`](crate::machine::Machine::apply) changes it. Everything else is
//! soft: the live (in-memory) groups, the parked requests and the timers. A live group starts from
//! its record and can be ahead of it:
//!
//! - **A generation starts before it is recorded.** The JoinGroup responses contain generation n +
//!   1 while the stored record still has n. Generation n + 1 is recorded with the leader's
//!   assignment. If the coordinator fails in between, the next one finds the group Stable in n: it
//!   fences the syncs and heartbeats for n + 1 with ILLEGAL_GENERATION, the members rejoin, and n +
//!   1 starts a second time. That is safe because no member owns partitions in n + 1 until it is
//!   recorded: commits are refused (REBALANCE_IN_PROGRESS), and assignments are sent only once the
//!   record is committed. Kafka does the same; recording the joins as well would cost a flush per
//!   rebalance and gain nothing.
//! - **The group becomes Stable at once**, when the generation's record is created; the assignments
//!   are sent when it is committed.
//! - **The departure of the last member is recorded at once**, as an empty generation: it starts
//!   the offset retention.
//! - **A static member's new id is recorded at once** (KAFKA-10284).
//! - **After a replay**, a group with members is Stable, and every member gets a full session
//!   timeout. Parked requests do not outlive the old coordinator: [`Coordinator::abandon`] answers
//!   them, and clients retry.
//!
//! Responses that clients may rely on (joins, assignments, committed offsets, descriptions) wait
//! for the log; errors and heartbeats do not.
//!
//! # The host
//!
//! The host replays the partition's records with [`Record::decode`] and `apply`. For every input,
//! it calls `handle`, encodes the records and appends them, applies them, and releases the outputs
//! when they are due. At `wake_at`, it sends [`Input::Tick`]. Member ids need a unique part, which
//! the host generates and passes with each join.
//!
//! # Omissions
//!
//! [Share groups](share) and [streams groups](streams) have their own modules. Authorization is
//! left to the host, which filters requests and responses.

mod assignment_interval;
pub mod backup;
mod classic;
mod commit;
mod config;
pub mod consumer;
mod context;
mod departures;
mod expiry;
mod footprint;
mod group_types;
mod ids;
mod input;
mod inspect;
mod join;
mod leave;
mod machine;
mod member;
mod member_epoch;
mod members;
mod messages;
mod multi_map;
mod offsets;
mod overlay;
mod protocols;
mod rebalance;
pub mod records;
pub mod roster;
mod session;
pub mod share;
mod size;
mod staged;
mod state;
mod stored;
pub mod streams;
mod subscription;
mod sync;
#[cfg(test)]
mod tests;
mod timers;
mod topic_moves;

pub use config::GroupConfig;
pub use group_types::Caller;
pub use ids::{Generation, GroupId, InstanceId, MemberId};
pub use input::{Input, Output, Reply, Request, TypedRequest};
pub use machine::Coordinator;
pub use messages::*;
pub use records::Record;
pub use state::GroupState;
pub use stored::{Offsets, Stored, StoredGroup};
pub use topic_moves::TopicMove;
