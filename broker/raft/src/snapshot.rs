//! A snapshot on disk: the minimal list of records that rebuilds an image, and the image's position
//! in the log.
//!
//! ```text
//! __cluster_metadata-0/00000000000000004711-0000000012.checkpoint      <last index>-<its term>
//!
//! magic     u32   "SWMS"
//! crc       u32   CRC-32 (IEEE) of everything after it
//! version   u8    0
//! position  the last entry's log id, then the membership at that point
//! records   to the end
//! ```
//!
//! A snapshot is written under a temporary name, synced and renamed. The old snapshot is removed
//! only after the directory has been synced too. So a complete snapshot exists whenever one is
//! needed. An unreadable snapshot is never skipped silently, since the entries that it replaced may
//! be gone.
//!
//! All of this blocks on the disk, and a large image takes a while to write or read. It must run on
//! [`platform::Workers`].

use std::fmt;
use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use engine::metadata::codec::{CodecError, Field, Reader};
use engine::metadata::{Image, Record, framing};
use parking_lot::Mutex;
use storage::disk::{self, AnyDisk, Disk, DiskFile, OpenMode};

use super::types::{LeaderId, LogId, Membership, SnapshotMeta, StoredMembership};

const MAGIC: u32 = u32::from_be_bytes(*b"SWMS");
const VERSION: u8 = 0;
const SUFFIX: &str = ".checkpoint";
const UNFINISHED: &str = ".unfinished";

/// A snapshot as passed to and from openraft.
pub(crate) type Snapshot = openraft::Snapshot<LeaderId, Membership, SnapshotBytes>;

/// The position of the newest snapshot on disk. openraft must not purge entries beyond it.
pub(crate) type SavedPosition = Arc<Mutex<Option<SnapshotMeta>>>;

/// An image and its position in the log.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct AppliedState {
    pub(crate) last_applied: Option<LogId>,
    pub(crate) membership: StoredMembership,
    pub(crate) image: Image,
}

impl AppliedState {
    /// Returns the index of the next entry.
    pub(crate) fn next(&self) -> u64 {
        self.last_applied.map_or(0, |last| last.index + 1)
    }

    /// Returns openraft's description of a snapshot of this state.
    pub(crate) fn meta(&self) -> SnapshotMeta {
        SnapshotMeta { last_log_id: self.last_applied, last_membership: self.membership.clone() }
    }

    /// Encodes the snapshot, for the disk and for other nodes.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut checked = Vec::new();
        VERSION.put(&mut checked);
        self.last_applied.put(&mut checked);
        self.membership.put(&mut checked);
        let level = self.image.features().metadata_version();
        framing::encode(&self.image.to_records(), level, &mut checked);
        with_checksum(MAGIC, &checked)
    }

    /// Decodes a snapshot.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut input = verify_checksum(bytes, MAGIC, VERSION, "the metadata snapshot")?;
        let last_applied = Field::take(&mut input)?;
        let membership = Field::take(&mut input)?;
        let records: Vec<Record> = framing::decode(input.bytes(input.left())?)?;
        Ok(Self { last_applied, membership, image: Image::default().apply(&records) })
    }
}

/// Returns the content of a file, preceded by its magic number and its checksum.
pub(crate) fn with_checksum(magic: u32, checked: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(checked.len() + 8);
    magic.put(&mut bytes);
    crc32fast::hash(checked).put(&mut bytes);
    bytes.extend_from_slice(checked);
    bytes
}

/// Checks the magic number, the checksum and the version of a file from [`with_checksum`], and
/// returns the rest.
pub(crate) fn verify_checksum<'a>(
    bytes: &'a [u8],
    magic: u32,
    known: u8,
    what: &'static str,
) -> Result<Reader<'a>, DecodeError> {
    let mut input = Reader::new(bytes);
    let found = u32::take(&mut input)?;
    let crc = u32::take(&mut input)?;
    let checked = input.bytes(input.left())?;
    if found != magic || crc32fast::hash(checked) != crc {
        return Err(DecodeError::Damaged);
    }
    let mut input = Reader::new(checked);
    match u8::take(&mut input)? {
        version if version == known => Ok(input),
        version => Err(CodecError::UnknownVersion { what, version, known }.into()),
    }
}

/// An error in decoding a snapshot.
#[derive(Debug, PartialEq, thiserror::Error)]
pub(crate) enum DecodeError {
    /// The checksum does not match.
    #[error("checksum mismatch")]
    Damaged,
    /// This release does not understand the content.
    #[error(transparent)]
    Unsupported(#[from] CodecError),
}

/// The bytes of a snapshot. They are read lazily, since openraft mostly needs only the position.
pub(crate) struct SnapshotBytes(Box<dyn FnOnce() -> io::Result<Vec<u8>> + Send>);

impl SnapshotBytes {
    /// Wraps the bytes that another node has sent.
    pub(crate) fn received(bytes: Vec<u8>) -> Self {
        Self(Box::new(|| Ok(bytes)))
    }

    /// Reads the bytes. Blocks on the disk.
    pub(crate) fn read(self) -> io::Result<Vec<u8>> {
        (self.0)()
    }
}

impl fmt::Debug for SnapshotBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SnapshotBytes")
    }
}

/// The snapshots in a node's directory: normally one, except while it is being replaced. Clones
/// share their state.
#[derive(Clone, Debug)]
pub(crate) struct Snapshots {
    disk: AnyDisk,
    dir: PathBuf,
    saved: SavedPosition,
    /// The size of the snapshot that was read or written last.
    bytes: Arc<AtomicU64>,
    /// Locked while a snapshot is written or opened. False after [`Snapshots::close`], when another
    /// `RaftHost` may be using the directory.
    open: Arc<Mutex<bool>>,
}

/// The reason why a snapshot cannot be opened.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SnapshotError {
    /// An I/O error.
    #[error("{path}: {source}")]
    Io {
        /// The directory or file.
        path: PathBuf,
        /// The error.
        source: io::Error,
    },
    /// The snapshot is unreadable.
    #[error("{path}: {reason}")]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The reason.
        reason: DecodeError,
    },
}

impl Snapshots {
    /// Opens an existing directory, and returns the content of the newest snapshot. Removes
    /// leftovers of an interrupted [`Snapshots::save`].
    pub(crate) fn open(
        disk: AnyDisk,
        dir: &Path,
    ) -> Result<(Self, Option<AppliedState>), SnapshotError> {
        let open = Arc::new(Mutex::new(true));
        let snapshots = Self {
            disk,
            dir: dir.into(),
            saved: SavedPosition::default(),
            bytes: Arc::default(),
            open,
        };
        let names = snapshots.names().map_err(|source| snapshots.error(dir, source))?;
        for name in names.iter().filter(|name| name.ends_with(UNFINISHED)) {
            let path = dir.join(name);
            snapshots.disk.remove_file(&path).map_err(|source| snapshots.error(&path, source))?;
        }
        // The names are sorted, and begin with the index.
        let Some(newest) = names.iter().rfind(|name| name.ends_with(SUFFIX)) else {
            return Ok((snapshots, None));
        };
        let path = dir.join(newest);
        let bytes = disk::read_file(&snapshots.disk, &path);
        let bytes = bytes.map_err(|source| snapshots.error(&path, source))?;
        let state = AppliedState::decode(&bytes)
            .map_err(|reason| SnapshotError::Unreadable { path, reason })?;
        *snapshots.saved.lock() = Some(state.meta());
        snapshots.bytes.store(bytes.len() as u64, Ordering::Relaxed);
        Ok((snapshots, Some(state)))
    }

    /// Returns the position of the newest snapshot on disk.
    pub(crate) fn saved(&self) -> SavedPosition {
        Arc::clone(&self.saved)
    }

    /// Returns the size of the last snapshot, or 0 if there is none.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Returns the newest snapshot. It stays readable after it has been replaced.
    pub(crate) fn newest(&self) -> io::Result<Option<Snapshot>> {
        let _open = self.open.lock();
        let Some(meta) = self.saved.lock().clone() else {
            return Ok(None);
        };
        let path = self.dir.join(name(meta.last_log_id.as_ref()));
        let file = self.disk.open(&path, OpenMode::Read)?;
        let read = move || {
            let mut bytes = vec![0; usize::try_from(file.size()?).map_err(io::Error::other)?];
            disk::read_exact_at(&file, &mut bytes, 0).map(|()| bytes)
        };
        Ok(Some(Snapshot { meta, snapshot: SnapshotBytes(Box::new(read)) }))
    }

    /// Returns the placeholder that openraft gets if there is no snapshot.
    pub(crate) fn placeholder() -> Snapshot {
        let read = || Err(io::Error::new(io::ErrorKind::NotFound, "there is no snapshot yet"));
        Snapshot { meta: SnapshotMeta::default(), snapshot: SnapshotBytes(Box::new(read)) }
    }

    /// Saves a snapshot and removes the older ones. The snapshot is durable when this returns.
    pub(crate) fn save(&self, state: &AppliedState) -> io::Result<()> {
        let open = self.open.lock();
        if !*open {
            return Err(io::Error::other("the metadata log is closed"));
        }
        let meta = state.meta();
        let name = name(meta.last_log_id.as_ref());
        let path = self.dir.join(&name);
        let unfinished = self.dir.join(format!("{name}{UNFINISHED}"));
        let bytes = state.encode();
        let written = self.write(&unfinished, &bytes);
        if let Err(error) = written {
            // The disk may be full, so free the space. The unfinished file is useless.
            let _ = self.disk.remove_file(&unfinished);
            return Err(error);
        }
        self.disk.rename(&unfinished, &path)?;
        self.disk.sync_dir(&self.dir)?;
        // The names begin with the index, so they sort by age.
        let mut snapshots = self.names()?;
        snapshots.retain(|other| other.ends_with(SUFFIX));
        // A snapshot from the leader may have been installed while this one was being built. It
        // must remain the current one, because the log may have been purged up to it.
        let is_newest = snapshots.iter().all(|other| *other <= name);
        if is_newest {
            *self.saved.lock() = Some(meta);
            self.bytes.store(bytes.len() as u64, Ordering::Relaxed);
        }
        // The new snapshot is durable, so the older ones are no longer needed.
        for other in &snapshots {
            if *other < name {
                self.disk.remove_file(&self.dir.join(other))?;
            }
        }
        Ok(())
    }

    /// Waits for any write in progress, and prevents further writes.
    pub(crate) fn close(&self) {
        *self.open.lock() = false;
    }

    fn write(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        let file = self.disk.open(path, OpenMode::Create)?;
        file.set_len(0)?;
        file.allocate(bytes.len() as u64)?;
        file.write_at(&[IoSlice::new(bytes)], 0)?;
        file.sync()
    }

    fn names(&self) -> io::Result<Vec<String>> {
        Ok(self.disk.list(&self.dir)?.into_iter().map(|entry| entry.name).collect())
    }

    fn error(&self, path: &Path, source: io::Error) -> SnapshotError {
        SnapshotError::Io { path: path.into(), source }
    }
}

/// Returns whether a directory contains a snapshot.
pub(crate) fn is_in(disk: &AnyDisk, dir: &Path) -> bool {
    disk.list(dir).unwrap_or_default().iter().any(|entry| entry.name.ends_with(SUFFIX))
}

fn name(last: Option<&LogId>) -> String {
    let (index, term) = last.map_or((0, 0), |last| (last.index, last.leader_id.term));
    format!("{index:020}-{term:010}{SUFFIX}")
}

#[cfg(test)]
mod tests {
    use storage::dir::DirectoryId;
    use storage::disk::MemDisk;

    use super::*;
    use crate::types::log_id;

    fn at(term: u64, index: u64) -> AppliedState {
        let last_applied = Some(log_id(term, DirectoryId::from_random(1 << 100), index));
        AppliedState { last_applied, ..AppliedState::default() }
    }

    fn open(disk: &MemDisk) -> (Snapshots, Option<AppliedState>) {
        Snapshots::open(disk.any(), Path::new("/")).expect("the snapshots are readable")
    }

    #[test]
    fn the_newest_snapshot_is_kept_regardless_of_the_write_order() {
        let disk = MemDisk::new();
        let (snapshots, none) = open(&disk);
        assert_eq!(none, None);
        for (term, index) in [(1, 16), (2, 103), (1, 40)] {
            snapshots.save(&at(term, index)).expect("the disk works");
        }
        assert_eq!(open(&disk).1, Some(at(2, 103)));
        let newest = snapshots.newest().expect("the snapshot opens").expect("there is a snapshot");
        assert_eq!(newest.meta.last_log_id, at(2, 103).last_applied);
        snapshots.save(&at(2, 200)).expect("the disk works");
        let bytes = newest.snapshot.read().expect("it can be read after it was replaced");
        assert_eq!(AppliedState::decode(&bytes), Ok(at(2, 103)));
    }

    #[test]
    fn reading_does_not_remove_an_unfinished_snapshot() {
        let disk = MemDisk::new();
        let (snapshots, _) = open(&disk);
        snapshots.save(&at(1, 16)).expect("the disk works");
        let unfinished = Path::new("/").join(format!("x{SUFFIX}{UNFINISHED}"));
        snapshots.write(&unfinished, b"half").expect("the disk works");
        snapshots.newest().expect("the snapshot opens");
        assert!(disk.info(&unfinished).is_ok(), "it is removed only at startup");
        open(&disk);
        assert!(disk.info(&unfinished).is_err());
    }

    #[test]
    fn no_snapshot_is_written_after_closing() {
        let disk = MemDisk::new();
        let (snapshots, _) = open(&disk);
        snapshots.close();
        assert!(snapshots.save(&at(1, 16)).is_err());
        assert_eq!(disk.list(Path::new("/")).map(|names| names.len()).ok(), Some(0));
    }

    #[test]
    fn a_snapshot_of_a_newer_release_is_rejected_by_name() {
        let mut checked = vec![VERSION + 1];
        None::<LogId>.put(&mut checked);
        let mut bytes = Vec::new();
        MAGIC.put(&mut bytes);
        crc32fast::hash(&checked).put(&mut bytes);
        bytes.extend_from_slice(&checked);
        let disk = MemDisk::new();
        let (snapshots, _) = open(&disk);
        snapshots.write(&Path::new("/").join(name(None)), &bytes).expect("the disk works");
        let reason = Snapshots::open(disk.any(), Path::new("/")).map(drop).expect_err("too new");
        assert_eq!(
            reason.to_string(),
            "/00000000000000000000-0000000000.checkpoint: the metadata snapshot has version 1, but this release supports up to 0: it \
             comes from a newer release. Run that release or a later one"
        );
    }
}
