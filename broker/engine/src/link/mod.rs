//! The rules of a link: the [preconditions](Check) of the commands that create, switch and finish
//! it.
//!
//! ```text
//! create ──► copying ──switch──► switched ──finish──► ordinary topics
//! ```
//!
//! A link switches once and as a whole, while its clients are stopped. `finish --force` ends it in
//! either state. The module is pure: brokers compare the clusters, and report
//! [`FailedPrecondition`]s.

mod batches;
mod observation;
mod preconditions;

pub use batches::have_diverged;
pub use observation::{Observation, SourceEnd};
pub use preconditions::{Check, Command, FailedPrecondition, list};
