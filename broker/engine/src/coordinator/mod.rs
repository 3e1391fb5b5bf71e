//! Runs coordinators: state machines whose log is a partition of an internal topic, such as
//! `__consumer_offsets`.
//!
//! A [`CoordinatorTerm`] is the coordinator of such a partition during one leader epoch. It loads
//! the partition into a machine ([`Loader`]), and then serves requests (`host`). The records for
//! each input are appended and applied at once, so that the next input sees them; the outputs are
//! released when the partition has acknowledged the records (`parked`). [`PartitionMachine`] is the
//! interface of such a machine.
//!
//! Nothing here waits or reads a clock. The caller locks the partition, passes requests as they
//! arrive, and asks for the [`NextStep`] whenever the partition has acknowledged more records, or a
//! deadline has passed.

mod host;
mod load;
mod machine;
mod parked;
mod term;

pub use host::DiskWatch;
pub use load::{LoadCounts, LoadError, Loader};
pub use machine::PartitionMachine;
pub use term::{CoordinatorTerm, NextStep};
