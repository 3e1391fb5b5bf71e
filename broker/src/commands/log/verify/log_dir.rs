//! Checks the files that all partitions of a log dir share.

use std::io;
use std::path::PathBuf;

use storage::checkpoint::offsets;
use storage::dir::Identity;

use super::report::Problem;
use super::segment::check_file;
use crate::commands::log::files::Content;

/// Returns the problems found in these files.
pub(super) fn verify(entries: &[PathBuf]) -> io::Result<Vec<Problem>> {
    let mut problems = Vec::new();
    for path in entries {
        let problem = match Content::of(path) {
            Some(Content::Identity) => check_file(path, Identity::parse)?,
            Some(Content::Checkpoint(_)) => check_file(path, offsets::parse)?,
            _ => None,
        };
        problems.extend(problem);
    }
    Ok(problems)
}
