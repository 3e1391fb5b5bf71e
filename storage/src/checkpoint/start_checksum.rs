//! The checksum of the log start offsets, which Kafka's checkpoint lacks. A leader whose start
//! offset had a wrong digit would make its followers delete their records.

use std::io;
use std::path::Path;

use super::offsets::to_text;
use super::{Checkpoint, Offsets, appendable};
use crate::disk::{AnyDisk, read_file, write_file};

/// The name of the file in a log dir.
pub const FILE_NAME: &str = ".log-start-checksum";

/// Returns the checksum of a checkpoint in Kafka's format. That of an appendable one is the
/// checksum of its last block.
pub(crate) fn of(starts: &Offsets) -> u32 {
    protocol::crc32c::crc32c(to_text(starts).as_bytes())
}

/// Stores the checksum. The caller writes the checkpoint next, and syncs the directory.
pub(crate) fn write(disk: &AnyDisk, log_dir: &Path, checksum: u32) -> io::Result<()> {
    if is_stored(disk, log_dir, checksum) != Some(true) {
        write_file(disk, &log_dir.join(FILE_NAME), line(checksum).as_bytes())?;
    }
    Ok(())
}

/// Returns whether the stored checksum matches the offsets that were read from the checkpoint, or
/// `None` if there is none.
pub fn matches(disk: &AnyDisk, log_dir: &Path, starts: &Offsets) -> Option<bool> {
    let path = log_dir.join(Checkpoint::LogStart.file_name());
    let content = read_file(disk, &path).unwrap_or_default();
    let checksum = match content.strip_prefix(appendable::HEAD.as_bytes()).map(appendable::parse) {
        Some(Ok((offsets, checksum))) if offsets == *starts => checksum,
        _ => of(starts),
    };
    is_stored(disk, log_dir, checksum)
}

fn is_stored(disk: &AnyDisk, log_dir: &Path, checksum: u32) -> Option<bool> {
    Some(read_file(disk, &log_dir.join(FILE_NAME)).ok()? == line(checksum).as_bytes())
}

fn line(checksum: u32) -> String {
    format!("{checksum:08x}\n")
}
