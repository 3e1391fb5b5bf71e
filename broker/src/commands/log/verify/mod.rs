//! `sapwood log verify`: checks partitions on disk, and reports what is wrong and where.
//!
//! It reads everything that a broker relies on: every batch with its checksum and its records, the
//! order of offsets and epochs, every index entry with its batch, snapshots, and checkpoints. It
//! writes nothing and takes no lock, so a broker may be running: files that disappear meanwhile are
//! skipped, and anything that looks wrong is read again before it is reported ([`segment`]).

mod epochs;
mod indexes;
mod log_dir;
mod partition;
mod progress;
mod report;
mod scan;
mod segment;

use std::io::Write;
use std::path::{Path, PathBuf};

use clap::Args;
use cli::Failure;
use cli::output::OutputArgs;

use super::files::{DirKind, cannot_read, list, partition_name};
use progress::Progress;
use report::Report;

/// The arguments of `sapwood log verify`.
#[derive(Debug, Args)]
#[command(
    after_help = "Exit codes: 0 no problems, 1 problems found. Gaps between offsets are normal in compacted \
                        topics; they are counted, but are not a problem."
)]
pub struct Verify {
    /// Partitions (such as DATA/orders-0) or whole log dirs
    #[arg(required = true, value_name = "PATH")]
    paths: Vec<PathBuf>,
    #[command(flatten)]
    output: OutputArgs,
}

impl Verify {
    /// Checks everything, and prints the results.
    pub(super) fn run(&self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        super::files::warn_of_journal(&self.paths);
        let mut dirs = Vec::new();
        let mut report = Report::default();
        for path in &self.paths {
            dirs.extend(partitions(path, &mut report)?);
        }
        let mut progress = Progress::over(&dirs);
        let mut read_result = Ok(());
        for dir in &dirs {
            match partition::verify(dir, &mut progress) {
                Ok(Some(partition)) => report.partitions.push(partition),
                // The partition was deleted in the meantime.
                Ok(None) => {}
                // Continue with the other directories: on a failing disk, their results matter all
                // the more.
                Err(error) => read_result = read_result.and(Err(cannot_read(dir, &error))),
            }
        }
        drop(progress);
        report.print(out, self.output)?;
        match report.problems() {
            0 => read_result,
            1 => Err(Failure::failed("1 problem was found")),
            count => Err(Failure::failed(format!("{count} problems were found"))),
        }
    }
}

/// Returns the partitions that a path refers to. For a log dir, this also checks the files that its
/// partitions share.
fn partitions(path: &Path, report: &mut Report) -> Result<Vec<PathBuf>, Failure> {
    if !std::fs::metadata(path).map_err(|error| cannot_read(path, &error))?.is_dir() {
        let what = format!("{} is a file", path.display());
        return Err(
            Failure::usage(what).advise("pass its directory; `sapwood log dump` reads files")
        );
    }
    if DirKind::of(path)? == DirKind::Partition {
        return Ok(vec![path.to_owned()]);
    }
    let entries = list(path)?;
    report.problems.extend(log_dir::verify(&entries).map_err(|e| cannot_read(path, &e))?);
    Ok(entries.into_iter().filter(|path| partition_name(path).is_some() && path.is_dir()).collect())
}
