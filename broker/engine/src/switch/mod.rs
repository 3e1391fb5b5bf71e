//! The switch: the decisions that move the topics of a link to this cluster, or back to the source.
//!
//! [`Switch`] is the state machine of one command, and decides from [`Observation`]s of both clusters. [`Ledger`] finds the producers that
//! still write to the source directly. [`Arrivals`] lets the members of groups commit after a move.
//! The module is pure; `link::change` drives it, and `api::relay` forwards and holds requests.
//! docs/decisions/switch.md explains why a switch loses nothing.

mod arrivals;
mod checks;
mod ledger;
mod machine;
mod observation;
mod plan;
#[cfg(test)]
mod tests;

pub use arrivals::{Arrivals, ArrivingGroup};
pub use checks::connected_members;
pub use ledger::Ledger;
pub use machine::{Event, HOLD_MAX, Outcome, Step, Switch};
pub use observation::{DirectMember, Observation, SourceEnd};
pub use plan::{Direction, Plan};
pub use protocol::link::{MovingGroup, Progress};
