//! The checksum of the log start offsets, which Kafka's checkpoint lacks. A leader whose start offset had a wrong digit would make
//! its followers delete their records.

use std::io;
use std::path::Path;

use super::Offsets;
use super::offsets::to_text;
use crate::disk::{AnyDisk, read_file, write_file};

/// The name of the file in a log dir.
pub const FILE_NAME: &str = ".log-start-checksum";

/// Stores the checksum. It becomes durable with the checkpoint, which must be written next.
pub fn write(disk: &AnyDisk, log_dir: &Path, starts: &Offsets) -> io::Result<()> {
    if matches(disk, log_dir, starts) != Some(true) {
        write_file(disk, &log_dir.join(FILE_NAME), checksum(starts).as_bytes())?;
    }
    Ok(())
}

/// Returns whether the stored checksum matches, or `None` if there is none.
pub fn matches(disk: &AnyDisk, log_dir: &Path, starts: &Offsets) -> Option<bool> {
    Some(read_file(disk, &log_dir.join(FILE_NAME)).ok()? == checksum(starts).as_bytes())
}

fn checksum(starts: &Offsets) -> String {
    format!("{:08x}\n", protocol::crc32c::crc32c(to_text(starts).as_bytes()))
}
