//! The simulation: whole brokers with their clients, disks and network on one thread, in virtual
//! time and from one seed.
//!
//! ```text
//!              seed ─► plan: topics, clients, faults
//!                                 │
//!  writers, readers, members ─► network ─► brokers ─► disks    nemesis: power cuts, kills, slow, full, failing disks,
//!             └────────► history ◄───────────┘                          cut and silent connections
//!                           │
//!                           └─► check: the guarantees against the logs
//! ```
//!
//! The code under test is the code that ships: the broker from its configuration to its logs, Raft,
//! and our client. Four things are simulated, each behind an interface in the production code: the
//! disk ([`storage::disk::MemDisk`]), the streams between clients and brokers (`network`), the
//! object `store`, and time, which jumps from event to event. All randomness comes from the seed,
//! so a seed always gives the same run.
//!
//! `docs/decisions/simulation.md` says what the simulation cannot see.

mod alternating_leaders;
mod check;
mod checkpoints;
mod clients;
mod creations;
mod decisions;
mod dirs;
mod durability;
mod fault;
mod fleet;
mod guaranteed;
mod history;
mod journals;
mod leaderless;
mod link;
mod log;
mod metadata;
mod mutations;
mod nemesis;
mod network;
mod panics;
mod partial;
mod plan;
mod process;
mod queue;
mod replicas;
mod replication;
mod run;
mod saved;
mod seeds;
mod shape;
mod store;
mod topics;
mod workload;
mod world;

pub use check::Violation;
pub use history::{Event, RecordId, Timed};
pub use log::write_log;
pub use mutations::{By, Mutation, SWITCH, mutations};
pub use nemesis::FaultCounts;
pub use partial::PartialFailure;
pub use run::{Outcome, Scale, run};
pub use seeds::{assert_repeatable, check_seeds};
