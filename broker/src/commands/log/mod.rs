//! `sapwood log`: inspects partitions on disk. It never writes anything, so a broker may be
//! running.
//!
//! ```text
//!   Entries   the entries of an index file
//!   dump      prints the contents of files, as text, JSON or YAML
//!   verify    reports what is wrong with partitions and log dirs, and where
//! ```

pub(super) mod decode;
mod dump;
mod entries;
mod files;
pub(super) mod time;
mod verify;

use std::process::ExitCode;

use super::run_with_output;

/// The commands of `sapwood log`.
#[derive(Debug, clap::Subcommand)]
pub enum LogCommand {
    /// Print the contents of segments, indexes, snapshots and checkpoints
    Dump(dump::Dump),
    /// Check partitions and log dirs, and report what is wrong and where
    Verify(verify::Verify),
}

impl LogCommand {
    /// Runs the command. Exit code 1 means that something is wrong with the files.
    pub fn run(&self) -> ExitCode {
        match self {
            Self::Dump(dump) => run_with_output(|out| dump.run(out)),
            Self::Verify(verify) => cli::perform(async |out| verify.run(out)),
        }
    }
}
