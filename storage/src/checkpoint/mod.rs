//! Checkpoints: small files that are replaced atomically, so that a crash leaves either the old or
//! the new content.
//!
//! A log dir has Kafka's four offset checkpoints, text files with one offset per partition
//! ([`Checkpoint`]). Each partition's directory has `leader-epoch-checkpoint`
//! ([`crate::log::epoch`]) and `partition.metadata` ([`partition_metadata`]).
//!
//! Only a large offset checkpoint is [`appendable`]. All others are written by [`replace`]. It
//! writes a temporary file next to the old one, syncs it, renames it over the old one, and syncs
//! the directory. Without the last step the rename may be lost (measured: the old content reappears
//! after a power cut). The new content is durable when `replace` returns.
//!
//! A checkpoint may be outdated but never wrong, since it is written after the state that it
//! describes. Readers can continue without an offset checkpoint or a leader epoch checkpoint; see
//! `FORMAT.md`.

pub mod appendable;
pub mod lines;
pub mod offsets;
pub mod partition_metadata;
pub mod start_checksum;

use std::io;
use std::path::{Path, PathBuf};

pub use self::lines::Malformed;
pub use self::offsets::{Checkpoint, Offsets};
use crate::disk::{AnyDisk, Disk, if_exists, read_file, write_file};

/// An error when reading a checkpoint.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The disk failed, so the log dir has failed.
    #[error("{path}: {error}", path = path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// The underlying error.
        #[source]
        error: io::Error,
    },
    /// The content is invalid. The caller reports it. Unless the file is `partition.metadata`, it
    /// can be treated as missing.
    #[error("{path}: {reason}", path = path.display())]
    Malformed {
        /// The file.
        path: PathBuf,
        /// The reason.
        #[source]
        reason: Malformed,
    },
}

/// Replaces the file `name` in `dir` atomically and durably: a crash leaves the old content or the
/// new.
///
/// # Errors
/// After a failed write, the old content is still there. After a failed sync, the content is
/// unknown: the log dir has failed.
pub fn replace(disk: &AnyDisk, dir: &Path, name: &str, content: &[u8]) -> io::Result<()> {
    write_file(disk, &dir.join(name), content)?;
    disk.sync_dir(dir)
}

/// Reads a small file. Returns `None` if it does not exist.
pub fn read_if_exists(disk: &AnyDisk, path: &Path) -> io::Result<Option<Vec<u8>>> {
    if_exists(read_file(disk, path))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::{Fault, MemDisk};

    #[test]
    fn a_power_cut_at_any_step_leaves_the_old_content_or_the_new() {
        let dir = Path::new("/data");
        for seed in 0..20 {
            for cut in 1..=6 {
                let disk = MemDisk::new();
                disk.create_dir(dir).expect("the disk has space");
                disk.sync_dir(Path::new("/")).expect("no fault");
                replace(&disk.any(), dir, "meta", b"old").expect("no fault");
                disk.cut_power_after(cut);
                let replaced = replace(&disk.any(), dir, "meta", b"new and longer").is_ok();
                disk.crash(seed);
                let found = read_if_exists(&disk.any(), &dir.join("meta"))
                    .expect("readable")
                    .expect("there");
                let good = if replaced {
                    found == b"new and longer"
                } else {
                    found == b"old" || found == b"new and longer"
                };
                assert!(good, "seed {seed}, power cut after {cut} changes: {found:?}");
                replace(&disk.any(), dir, "meta", b"last").expect("leftovers do no harm");
            }
        }
    }

    #[test]
    fn a_failed_sync_or_rename_is_an_error() {
        let dir = Path::new("/data");
        for fault in [Fault::Sync, Fault::SyncDir, Fault::Rename, Fault::Write] {
            let disk = MemDisk::new();
            disk.create_dir(dir).expect("the disk has space");
            disk.inject(fault, 1);
            assert!(replace(&disk.any(), dir, "meta", b"content").is_err(), "{fault:?}");
        }
    }
}
