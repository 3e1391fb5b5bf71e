//! Adoption: turns the log dirs of a stopped Apache Kafka node into Sapwood's, in place. Partitions
//! are not touched.
//!
//! | step of [`adopt`] | after a crash |
//! |---|---|
//! | 1. write `sapwood-last-process` in each log dir | the dirs are still Kafka's |
//! | 2. rename Kafka's metadata log to [`KEPT_METADATA_DIR`] | startup is refused; the next adoption reads the renamed log |
//! | 3. write the file that stops Kafka, and the adopted metadata | the same |
//! | 4. give each dir an ID, if Kafka before 3.7 has not | the same |
//! | 5. write `sapwood-log-dirs` in each dir, the metadata dir last | the same, until the last one is durable |

use std::io;
use std::path::{Path, PathBuf};

use super::apache_kafka::{
    KEPT_METADATA_DIR, METADATA_DIR, is_kafkas_log, is_our_journal, names_in,
};
use super::identity::{self, Identity, IdentityError};
use super::{
    OpenError, Owner, SIBLINGS_FILE_NAME, clean_shutdown, foreign, last_process, siblings,
};
use crate::checkpoint::replace;
use crate::disk::{AnyDisk, Disk, if_exists};

/// A file in the directory of the metadata log. Kafka cannot parse the name as an offset, and exits
/// with an error that quotes it. Otherwise, a Kafka that was started by mistake would begin an
/// empty metadata log, and could delete the partitions.
const GUARD_FILE_NAME: &str = "owned-by-sapwood.index";

/// A log dir or the metadata dir of a Kafka node.
#[derive(Clone, Debug)]
pub struct KafkaDir {
    /// The dir's path.
    pub path: PathBuf,
    /// The identity that the dir has after the adoption. It has a cluster ID and a directory ID.
    pub identity: Identity,
    /// True if Kafka has closed every log in the dir.
    pub is_clean: bool,
    /// True if the directory ID is not in `meta.properties` yet.
    has_new_id: bool,
}

/// The progress of the adoption of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AdoptionStage {
    /// Kafka's metadata log is in its place.
    NotBegun,
    /// Kafka's metadata log has been renamed, and Sapwood has not run yet.
    Begun,
    /// Sapwood has run, so Kafka's metadata is outdated.
    Finished,
    /// There are two metadata logs of Kafka, because Kafka was started after an adoption.
    Ambiguous,
    /// The metadata log is missing.
    NoLog,
}

impl KafkaDir {
    /// Reads the identity of a dir, and checks it against `owner`. Returns `None` if the dir is
    /// missing or empty. Changes nothing.
    ///
    /// # Errors
    /// [`OpenError`].
    pub fn read(disk: &AnyDisk, path: &Path, owner: &Owner) -> Result<Option<Self>, OpenError> {
        let failed = |operation| move |error| OpenError::Io { path: path.into(), operation, error };
        let refused = |reason| OpenError::Identity { path: path.into(), reason };
        let entries = if_exists(disk.list(path)).map_err(failed("list the directory"))?;
        let entries = entries.unwrap_or_default();
        foreign::refuse_unidentified(path, &entries)?;
        let stored = Identity::read(disk, path).map_err(failed("read meta.properties"))?;
        let Some(stored) = stored.transpose().map_err(refused)? else { return Ok(None) };
        if stored.cluster_id.is_none() {
            return Err(refused(IdentityError::Missing { key: "cluster.id" }));
        }
        Ok(Some(Self {
            path: path.into(),
            identity: stored.claim(owner).map_err(refused)?,
            is_clean: entries.iter().any(|entry| entry.name == clean_shutdown::FILE_NAME),
            has_new_id: stored.directory_id.is_none(),
        }))
    }
}

impl AdoptionStage {
    /// Returns the stage of the node with these dirs.
    ///
    /// # Errors
    /// An I/O error.
    pub fn of(disk: &AnyDisk, log_dirs: &[KafkaDir], metadata: &KafkaDir) -> io::Result<Self> {
        let names = names_in(disk, &metadata.path.join(METADATA_DIR))?;
        let is_kept = names_in(disk, &metadata.path)?.iter().any(|name| name == KEPT_METADATA_DIR);
        if names.iter().any(|name| is_our_journal(name)) {
            return Ok(Self::Finished);
        }
        if names.iter().any(|name| is_kafkas_log(name)) {
            return Ok(if is_kept { Self::Ambiguous } else { Self::NotBegun });
        }
        for dir in log_dirs {
            if last_process::names_a_process(disk, &dir.path)? {
                return Ok(Self::Finished);
            }
        }
        Ok(if is_kept { Self::Begun } else { Self::NoLog })
    }
}

/// Performs the steps in the module documentation. `metadata` may be one of `log_dirs`. The caller
/// holds the locks of all dirs, and has checked that the stage is [`AdoptionStage::NotBegun`] or
/// [`AdoptionStage::Begun`].
///
/// # Errors
/// An I/O error. The adoption can be repeated.
pub fn adopt(
    disk: &AnyDisk,
    log_dirs: &[KafkaDir],
    metadata: &KafkaDir,
    write_metadata: impl FnOnce() -> io::Result<()>,
) -> io::Result<()> {
    // The first start then reports every in-sync replica that it cannot find, instead of serving it
    // empty.
    for dir in log_dirs {
        last_process::mark_blank(disk, &dir.path)?;
    }
    let log = metadata.path.join(METADATA_DIR);
    if AdoptionStage::of(disk, log_dirs, metadata)? == AdoptionStage::NotBegun {
        disk.rename(&log, &metadata.path.join(KEPT_METADATA_DIR))?;
    }
    // An earlier attempt may have been killed between the rename and this sync.
    disk.sync_dir(&metadata.path)?;
    disk.create_dir(&log)?;
    disk.sync_dir(&metadata.path)?;
    replace(disk, &log, GUARD_FILE_NAME, b"")?;
    write_metadata()?;
    // The metadata dir comes last, so that the node cannot start before all other dirs are done.
    let mut all_dirs: Vec<_> = log_dirs.iter().filter(|dir| dir.path != metadata.path).collect();
    let is_separate = all_dirs.len() == log_dirs.len();
    all_dirs.push(metadata);
    for dir in &all_dirs {
        if dir.has_new_id {
            replace(disk, &dir.path, identity::FILE_NAME, dir.identity.to_text().as_bytes())?;
        }
    }
    let known = |dir: &KafkaDir| Some((dir.identity.directory_id?, dir.path.display().to_string()));
    let metadata_id = if is_separate { metadata.identity.directory_id } else { None };
    let present = log_dirs.iter().filter_map(known).collect();
    let text = siblings::to_text(present, &metadata.path, metadata_id);
    for dir in &all_dirs {
        replace(disk, &dir.path, SIBLINGS_FILE_NAME, text.as_bytes())?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use protocol::ids::NodeId;

    use super::*;
    use crate::checkpoint::read_if_exists;
    use crate::dir::{DirectoryId, LogDir, check_siblings, refuse_foreign};
    use crate::disk::MemDisk;

    const DIRS: [&str; 2] = ["/a", "/b"];
    const ADOPTED: &str = "/a/adopted";

    fn owner(number: u128) -> Owner {
        let fresh_directory_id = DirectoryId::from_random(number << 8);
        Owner { node_id: NodeId(1), cluster_id: None, fresh_directory_id }
    }

    /// Returns a disk with two dirs of Kafka 3.3, which has no directory IDs.
    fn kafkas_disk() -> MemDisk {
        let disk = MemDisk::new();
        let log = Path::new("/a").join(METADATA_DIR);
        disk.create_dir(&log).expect("the disk has space");
        disk.create_dir(Path::new("/b")).expect("the disk has space");
        disk.sync_dir(Path::new("/")).expect("no fault");
        let identity = b"#\n#Sat Nov 21 14:06:32 UTC 2026\nnode.id=1\nversion=1\ncluster.id=c\n";
        for dir in DIRS {
            replace(&disk.any(), Path::new(dir), identity::FILE_NAME, identity)
                .expect("the disk has space");
        }
        replace(&disk.any(), &log, "0.log", b"records").expect("the disk has space");
        disk
    }

    fn read(disk: &MemDisk, first_id: u128) -> Vec<KafkaDir> {
        let read =
            |(dir, id)| KafkaDir::read(&disk.any(), Path::new(dir), &owner(id)).expect("readable");
        DIRS.into_iter().zip(first_id..).filter_map(read).collect()
    }

    fn run(disk: &MemDisk, dirs: &[KafkaDir]) -> io::Result<()> {
        let metadata = dirs.first().expect("two dirs");
        adopt(&disk.any(), dirs, metadata, || {
            replace(&disk.any(), Path::new("/a"), "adopted", b"image")
        })
    }

    /// Checks that a broker finds the adopted metadata and all its dirs.
    fn assert_adopted(disk: &MemDisk) {
        assert!(read_if_exists(&disk.any(), Path::new(ADOPTED)).expect("readable").is_some());
        let open = |dir| LogDir::open(&disk.any(), Path::new(dir), &owner(9)).expect("it is ours");
        let [a, b] = DIRS.map(open);
        check_siblings(&[&a, &b], true, &[]).expect("both dirs are there");
        check_siblings(&[&a], true, &[]).expect_err("one dir is missing");
    }

    #[test]
    fn after_a_power_cut_at_any_step_a_start_is_refused_until_the_adoption_is_repeated() {
        for seed in 0..8 {
            for cut in 1.. {
                let disk = kafkas_disk();
                let dirs = read(&disk, 1);
                disk.cut_power_after(cut);
                let is_done = run(&disk, &dirs).is_ok();
                disk.crash(seed);
                if refuse_foreign(&disk.any(), Path::new("/a")).is_err() {
                    assert!(!is_done, "seed {seed}: a finished adoption is not durable");
                    let dirs = read(&disk, 3);
                    let stage =
                        AdoptionStage::of(&disk.any(), &dirs, dirs.first().expect("two dirs"));
                    assert!(
                        matches!(stage, Ok(AdoptionStage::NotBegun | AdoptionStage::Begun)),
                        "{stage:?}"
                    );
                    run(&disk, &dirs).expect("no fault");
                }
                assert_adopted(&disk);
                let kept = Path::new("/a").join(KEPT_METADATA_DIR).join("0.log");
                assert_eq!(
                    read_if_exists(&disk.any(), &kept).expect("readable"),
                    Some(b"records".into())
                );
                if is_done {
                    break;
                }
            }
        }
    }
}
