//! Release: gives the log dirs of a stopped node to Apache Kafka, in place. Partitions are not
//! touched.
//!
//! | step | after a crash |
//! |---|---|
//! | 1. create an empty segment at the offset of Kafka's snapshot | the dirs are Sapwood's; Kafka does not start without the snapshot |
//! | 2. write the snapshot under a pending name | neither program starts; [`finish_release`] continues |
//! | 3. move Sapwood's metadata log and [`KEPT_METADATA_DIR`] into subdirectories | the same |
//! | 4. convert the checkpoints of each dir, and remove Sapwood's files | the same |
//! | 5. rename the snapshot | the dirs are Kafka's |
//!
//! The old logs stay inside the directory of the metadata log, because Kafka takes every directory
//! beside it for a partition.

use std::io;
use std::path::{Path, PathBuf};

use protocol::ids::Offset;

use super::apache_kafka::{
    BOOTSTRAP_FILE, KEPT_METADATA_DIR, METADATA_DIR, RELEASE_SUFFIX, names_in,
};
use super::checkpoint_file::convert_for_kafka;
use super::last_process::LAST_PROCESS_FILE_NAME;
use super::{SIBLINGS_FILE_NAME, generations, scrub_position};
use crate::checkpoint::replace;
use crate::checkpoint::start_checksum;
use crate::disk::{AnyDisk, Disk, OpenMode, if_exists};
use crate::segment::name::FileKind;

/// The subdirectory for Sapwood's metadata log.
const OUR_LOG: &str = "sapwood";

/// The subdirectory for the metadata log that Kafka had before the adoption.
const EARLIER_LOG: &str = "before-adoption";

/// Performs steps 1 and 2 in the metadata dir. The snapshot has this file name, and ends at
/// `end`. The caller holds the locks of all dirs.
///
/// # Errors
/// An I/O error.
pub fn begin_release(
    disk: &AnyDisk,
    metadata_dir: &Path,
    name: &str,
    end: Offset,
    snapshot: &[u8],
) -> io::Result<()> {
    let dir = metadata_dir.join(METADATA_DIR);
    disk.open(&FileKind::Log.path(&dir, end), OpenMode::Create)?;
    disk.sync_dir(&dir)?;
    replace(disk, &dir, &format!("{name}{RELEASE_SUFFIX}"), snapshot)
}

/// Returns the file name of the snapshot, if a release has begun and is not finished.
///
/// # Errors
/// An I/O error.
pub fn pending_release(disk: &AnyDisk, metadata_dir: &Path) -> io::Result<Option<String>> {
    let names = names_in(disk, &metadata_dir.join(METADATA_DIR))?;
    Ok(names.iter().find_map(|name| name.strip_suffix(RELEASE_SUFFIX)).map(str::to_owned))
}

/// Performs steps 3 to 5 for the pending snapshot with this name. `dirs` are all dirs of the node,
/// including `metadata_dir`.
///
/// # Errors
/// An I/O error. The call can be repeated.
pub fn finish_release(
    disk: &AnyDisk,
    metadata_dir: &Path,
    dirs: &[PathBuf],
    name: &str,
) -> io::Result<()> {
    let dir = metadata_dir.join(METADATA_DIR);
    let ours = dir.join(OUR_LOG);
    let pending = format!("{name}{RELEASE_SUFFIX}");
    // The names of the snapshot and of its segment begin with the same offset.
    let segment = name.split_once('-').map(|(offset, _)| format!("{offset}.log"));
    disk.create_dir(&ours)?;
    // An earlier attempt may have been killed before it synced the pending snapshot's name.
    disk.sync_dir(&dir)?;
    for entry in disk.list(&dir)? {
        if !entry.is_dir && entry.name != pending && Some(&entry.name) != segment.as_ref() {
            disk.rename(&dir.join(&entry.name), &ours.join(&entry.name))?;
        }
    }
    if_exists(disk.rename(&metadata_dir.join(KEPT_METADATA_DIR), &dir.join(EARLIER_LOG)))?;
    // Kafka reads this file at each start, and fails if a later release has written it.
    if_exists(disk.rename(&metadata_dir.join(BOOTSTRAP_FILE), &ours.join(BOOTSTRAP_FILE)))?;
    disk.sync_dir(&ours)?;
    disk.sync_dir(&dir)?;
    for log_dir in dirs {
        convert_for_kafka(disk, log_dir)?;
    }
    remove_own_files(disk, dirs)?;
    disk.rename(&dir.join(pending), &dir.join(name))?;
    disk.sync_dir(&dir)
}

/// Puts Kafka's own metadata log back, on a node that was adopted but has never joined a cluster.
/// `dirs` include `metadata_dir`.
///
/// # Errors
/// An I/O error. The call can be repeated.
pub fn undo_adoption(disk: &AnyDisk, metadata_dir: &Path, dirs: &[PathBuf]) -> io::Result<()> {
    let dir = metadata_dir.join(METADATA_DIR);
    let kept = metadata_dir.join(KEPT_METADATA_DIR);
    // Nothing is removed unless there is a log to put back.
    disk.list(&kept)?;
    remove_own_files(disk, dirs)?;
    // Journals sort first. Once they are gone, the node is at an earlier step of its adoption.
    for name in names_in(disk, &dir)? {
        disk.remove_file(&dir.join(name))?;
        disk.sync_dir(&dir)?;
    }
    if_exists(disk.remove_dir(&dir))?;
    disk.rename(&kept, &dir)?;
    disk.sync_dir(metadata_dir)
}

/// Removes the files that mark the dirs as Sapwood's, and syncs each dir.
fn remove_own_files(disk: &AnyDisk, dirs: &[PathBuf]) -> io::Result<()> {
    for dir in dirs {
        for name in [
            SIBLINGS_FILE_NAME,
            LAST_PROCESS_FILE_NAME,
            generations::FILE_NAME,
            scrub_position::FILE_NAME,
            start_checksum::FILE_NAME,
        ] {
            if_exists(disk.remove_file(&dir.join(name)))?;
        }
        disk.sync_dir(dir)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkpoint::read_if_exists;
    use crate::dir::refuse_foreign;
    use crate::disk::MemDisk;

    const SNAPSHOT: &str = "00000000000000000007-0000000002.checkpoint";

    fn metadata_dir() -> &'static Path {
        Path::new("/a")
    }

    /// Returns the disk of an adopted node that has run.
    fn our_disk() -> MemDisk {
        let disk = MemDisk::new();
        for (dir, file) in [(METADATA_DIR, "0.journal"), (KEPT_METADATA_DIR, "0.log")] {
            disk.create_dir(&metadata_dir().join(dir)).expect("the disk has space");
            replace(&disk.any(), &metadata_dir().join(dir), file, b"records")
                .expect("the disk has space");
        }
        disk.sync_dir(Path::new("/")).expect("no fault");
        for file in ["meta.properties", SIBLINGS_FILE_NAME, BOOTSTRAP_FILE] {
            replace(&disk.any(), metadata_dir(), file, b"").expect("the disk has space");
        }
        disk
    }

    fn has(disk: &MemDisk, file: &str) -> bool {
        read_if_exists(&disk.any(), &metadata_dir().join(METADATA_DIR).join(file))
            .expect("readable")
            .is_some()
    }

    fn release(disk: &MemDisk) -> io::Result<()> {
        if pending_release(&disk.any(), metadata_dir())?.is_none() {
            begin_release(&disk.any(), metadata_dir(), SNAPSHOT, Offset(7), b"snapshot")?;
        }
        finish_release(&disk.any(), metadata_dir(), &[metadata_dir().into()], SNAPSHOT)
    }

    #[test]
    fn after_a_power_cut_at_any_step_the_dir_is_intact_or_refused_until_the_release_is_repeated() {
        for seed in 0..8 {
            for cut in 1.. {
                let disk = our_disk();
                disk.cut_power_after(cut);
                let is_done = release(&disk).is_ok();
                disk.crash(seed);
                if refuse_foreign(&disk.any(), metadata_dir()).is_ok() {
                    assert!(has(&disk, "0.journal") && !has(&disk, SNAPSHOT), "{seed}, {cut}");
                }
                if !has(&disk, SNAPSHOT) {
                    assert!(!is_done, "seed {seed}: a finished release is not durable");
                    release(&disk).expect("no fault");
                }
                let entries = disk.list(&metadata_dir().join(METADATA_DIR)).expect("readable");
                let files = entries.iter().filter(|entry| !entry.is_dir);
                let files: Vec<&str> = files.map(|entry| entry.name.as_str()).collect();
                assert_eq!(files, [SNAPSHOT, "00000000000000000007.log"]);
                let names = names_in(&disk.any(), metadata_dir()).expect("readable");
                assert_eq!(names, [METADATA_DIR, "meta.properties"]);
                refuse_foreign(&disk.any(), metadata_dir()).expect_err("the dir is Kafka's");
                if is_done {
                    // Only checked here, because a power cut can tear a rename between two
                    // directories of the simulated disk.
                    assert!(has(&disk, "sapwood/0.journal") && has(&disk, "before-adoption/0.log"));
                    break;
                }
            }
        }
    }

    #[test]
    fn undoing_an_adoption_puts_kafkas_log_back() {
        let disk = our_disk();
        undo_adoption(&disk.any(), metadata_dir(), &[metadata_dir().into()]).expect("no fault");
        let names = names_in(&disk.any(), metadata_dir()).expect("readable");
        assert_eq!(names, [METADATA_DIR, BOOTSTRAP_FILE, "meta.properties"]);
        assert!(has(&disk, "0.log") && !has(&disk, "0.journal"));
        undo_adoption(&disk.any(), metadata_dir(), &[metadata_dir().into()])
            .expect_err("there is nothing to put back");
        assert!(has(&disk, "0.log"));
    }
}
