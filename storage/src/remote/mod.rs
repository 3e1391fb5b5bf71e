//! The part of a log that is in an object store (KIP-405): its objects, and the metadata that says which of them count.
//!
//! Each object is written once, and a name never stands for two contents. This module does no I/O.

mod remote_log;
mod run;
mod run_error;
mod run_index;
mod tail;
mod tail_directory;

pub use remote_log::{Generation, RemoteLog, RemoteUpdate, Span};
pub use run::{RUNS_PREFIX, Run, RunName, SpanId};
pub use run_error::{RunError, verified_batches};
pub use run_index::RunIndex;
pub use tail::{Series, TAILS_PREFIX, TailName};
pub use tail_directory::{TailDirectory, TailSlice};

#[cfg(test)]
mod tests;
