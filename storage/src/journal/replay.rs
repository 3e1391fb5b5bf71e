//! Replay: after a crash, copies the journal's entries back into their segments.
//!
//! This is physical redo logging, as in ext4's journal: an entry has the bytes of a segment and
//! their position, so applying it twice does no harm. The journal is read once for its log dir
//! ([`Replay::read`]), and then applied to each partition before that is opened
//! ([`Replay::apply`]). The log's own recovery follows, and derives the indexes, the leader epochs
//! and the state of the producers from the batches.
//!
//! An intact journal restores every record that it has made durable, and no truncated one:
//!
//! - An entry begins where the durable bytes of its log end, so the entries leave no hole.
//! - The tail passes an entry only after its segment has been synced.
//! - A log syncs its segments and revokes its [id](LogId) before it changes any of their bytes.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use bytes::Bytes;
use protocol::ids::{Offset, TopicId};

use super::block::{Block, Extent, Header, blocks};
use super::target::ReplayTarget;
use super::{LogId, file_name};
use crate::checkpoint::partition_metadata;
use crate::disk::{AnyDisk, Disk, DiskFile, OpenMode, if_exists, read_exact_at};
use crate::files::OpenFiles;
use crate::log::suspect;
use crate::segment::name::{FileKind, FileName, FileState};

/// The number of adjacent entries that one write restores.
const ENTRIES_PER_WRITE: usize = 64;

/// The entries that the last process has left. Their bytes stay on the disk until they are applied.
#[derive(Debug)]
pub(super) struct Replay {
    path: PathBuf,
    /// The entries of each log, the oldest first. No list is empty.
    logs: BTreeMap<LogId, Vec<Entry>>,
    /// The evidence that entries may be missing. A torn last block is no damage: it was never
    /// acknowledged. Damage to the newest blocks looks the same, so the writer adds an empty block
    /// when appends pause.
    pub(super) damage: Option<String>,
    /// The topics with entries whose id no directory has. Only a log without an id needs them.
    unclaimed_topics: OnceLock<BTreeSet<TopicId>>,
}

/// An extent, and the place of its copy.
#[derive(Debug)]
struct Entry {
    extent: Extent,
    /// The number of the journal's file that has the copy.
    file: u32,
    /// The position of the copy in that file, in bytes.
    position: u32,
}

/// The intact parts of the journal's files.
struct Contents {
    /// The numbers of the files that have their full length.
    complete_files: Vec<u32>,
    /// Each intact block with the number of its file, including stale ones in reused files.
    blocks_by_sequence: BTreeMap<u64, (u32, Block)>,
}

/// The result of a replay for one log.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Replayed {
    /// The offset below which all records were durable.
    pub(crate) durable: Offset,
}

impl Replay {
    /// Reads the journal in the directory `path`, whose files have `file_bytes` each.
    ///
    /// Missing or damaged parts are no error, and only set [`Self::damage`]. A file that exists but
    /// cannot be read is one.
    pub(super) fn read(
        disk: &AnyDisk,
        path: PathBuf,
        salt: u64,
        file_bytes: usize,
    ) -> io::Result<Self> {
        let mut contents = Contents::read(disk, &path, salt, file_bytes)?;
        let mut replay =
            Self { path, logs: BTreeMap::new(), damage: None, unclaimed_topics: OnceLock::new() };
        let Some((_, (_, newest_block))) = contents.blocks_by_sequence.last_key_value() else {
            replay.damage = Some("it has no intact block".into());
            return Ok(replay);
        };
        let newest = newest_block.header;
        replay.damage = contents.find_damage(newest);

        // The records of the blocks before the tail were synced in their segments.
        let needed_blocks = contents.blocks_by_sequence.split_off(&newest.tail);
        for (file, block) in needed_blocks.into_values() {
            for (extent, copy) in block.entries {
                assert_eq!(copy.len(), extent.len as usize, "a block has whole extents");
                let entry = Entry { extent, file, position: copy.start as u32 };
                replay.logs.entry(extent.log).or_default().push(entry);
            }
        }
        Ok(replay)
    }

    /// Returns whether any entry belongs to the partition in `partition_dir`.
    pub(super) fn has_entries_for(&self, disk: &AnyDisk, partition_dir: &Path) -> io::Result<bool> {
        for file in if_exists(disk.list(partition_dir))?.unwrap_or_default() {
            if LogId::parse(&file.name).is_some_and(|id| self.logs.contains_key(&id)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Restores the segments in a partition's directory, and revokes the log's id if it has
    /// entries, because recovery may rewrite them. The revocation becomes durable when recovery
    /// syncs the directory.
    ///
    /// If records may be missing, it first marks the log as suspect on the disk, because the
    /// evidence would not survive a crash or a failure of the recovery.
    pub(super) fn apply(&self, files: &OpenFiles, partition_dir: &Path) -> io::Result<Replayed> {
        let disk = files.disk();
        let mut base_offsets = BTreeSet::new();
        let mut ids = Vec::new();
        for file in if_exists(disk.list(partition_dir))?.unwrap_or_default() {
            if let Some(name) = FileName::parse(&file.name)
                && name.kind == FileKind::Log
                && name.state == FileState::Live
            {
                base_offsets.insert(name.base);
            }
            if let Some(id) = LogId::parse(&file.name) {
                ids.push(id);
            }
        }

        // The lost blocks of a damaged journal may have had entries of any log that has an id.
        if self.damage.is_some() && !ids.is_empty() {
            suspect::mark_end(disk, partition_dir)?;
        }
        if ids.is_empty() && self.may_have_unclaimed_entries(disk, partition_dir) {
            tracing::error!(directory = %partition_dir.display(), "the journal has records that no partition claims, and this one has lost its .journal-id file. If the machine has lost power, its newest records may be missing. It copies them from another replica, or else serves the records that it has");
            suspect::mark_end(disk, partition_dir)?;
        }
        let mut replayed = Replayed::default();
        for id in &ids {
            let Some(entries) = self.logs.get(id) else { continue };
            // The file of such an id is left over from an earlier copy of the directory. Its
            // entries would bring back records that were truncated, or those of another topic.
            let is_superseded = ids.iter().any(|other| other.succeeds(*id));
            if is_superseded || has_other_topic(disk, partition_dir, entries[0].extent.topic) {
                disk.remove_file(&id.path(partition_dir))?;
                continue;
            }
            let fits = self.restore(files, partition_dir, &base_offsets, entries)?;
            if fits {
                for entry in entries {
                    replayed.durable = replayed.durable.max(entry.extent.end);
                }
            } else {
                tracing::warn!(directory = %partition_dir.display(), "the journal does not fit a segment, and is not applied to it");
            }
            // Retention deletes only segments that have a successor.
            let is_beyond_segments =
                |entry: &Entry| base_offsets.last() < Some(&entry.extent.segment);
            if !fits || entries.iter().any(is_beyond_segments) {
                suspect::mark_end(disk, partition_dir)?;
            }
            // The restored bytes are synced, so the entries are not needed after another crash.
            id.revoke(disk, partition_dir)?;
        }
        Ok(replayed)
    }

    /// Returns whether entries that no directory claims may belong to the log in `partition_dir`.
    /// An entry names its topic, but not its partition.
    fn may_have_unclaimed_entries(&self, disk: &AnyDisk, partition_dir: &Path) -> bool {
        // A new log has no topic id yet, and an unreadable one is reported when the log is opened.
        let Ok(Some(topic)) = partition_metadata::read(disk, partition_dir) else { return false };
        self.unclaimed_topics.get_or_init(|| self.find_unclaimed_topics(disk)).contains(&topic)
    }

    fn find_unclaimed_topics(&self, disk: &AnyDisk) -> BTreeSet<TopicId> {
        let log_dir = self.path.parent().expect("a journal is inside its log dir");
        let mut claimed = BTreeSet::new();
        for subdir in disk.list(log_dir).unwrap_or_default().iter().filter(|entry| entry.is_dir) {
            for file in disk.list(&log_dir.join(&subdir.name)).unwrap_or_default() {
                claimed.extend(LogId::parse(&file.name));
            }
        }
        let mut topics = BTreeSet::new();
        for (id, entries) in &self.logs {
            // A log that has revoked its entries, or was replayed already, has a later id.
            let next = claimed.range(id..).next();
            if !next.is_some_and(|next| next == id || next.succeeds(*id)) {
                topics.insert(entries[0].extent.topic);
            }
        }
        topics
    }

    /// Restores and syncs the segments of one log, which have these base offsets. Returns `false`
    /// at the first entry that does not fit.
    fn restore(
        &self,
        files: &OpenFiles,
        partition_dir: &Path,
        base_offsets: &BTreeSet<Offset>,
        entries: &[Entry],
    ) -> io::Result<bool> {
        for of_segment in entries.chunk_by(|one, next| one.extent.segment == next.extent.segment) {
            let base = of_segment[0].extent.segment;
            // A segment's name is durable before its first entry, so retention has deleted a
            // missing one.
            if !base_offsets.contains(&base) {
                continue;
            }
            let next_base = base_offsets.range(base..).nth(1).copied();
            let allows_holes = self.damage.is_some();
            let mut target =
                ReplayTarget::open(files, partition_dir, base, next_base, allows_holes)?;
            let fits = self.restore_segment(files.disk(), &mut target, of_segment)?;
            // Even a part must be durable, because the caller revokes all entries of the log.
            target.sync()?;
            if !fits {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Writes the entries of one segment, with one write for several adjacent ones. Returns `false`
    /// at the first write that does not fit.
    fn restore_segment(
        &self,
        disk: &AnyDisk,
        target: &mut ReplayTarget,
        entries: &[Entry],
    ) -> io::Result<bool> {
        for adjacent in entries.chunk_by(are_adjacent) {
            for of_write in adjacent.chunks(ENTRIES_PER_WRITE) {
                let position = u64::from(of_write[0].extent.position);
                let batches = self.read_batches(disk, of_write)?;
                if !target.restore(position, &batches)? {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// Reads the batches of adjacent entries from the journal's files.
    fn read_batches(&self, disk: &AnyDisk, entries: &[Entry]) -> io::Result<Bytes> {
        assert!(entries.is_sorted_by(are_adjacent), "one write cannot skip a gap in the segment");
        let mut bytes = Vec::new();
        for of_file in entries.chunk_by(|one, next| one.file == next.file) {
            let file = disk.open(&self.path.join(file_name(of_file[0].file)), OpenMode::Read)?;
            for entry in of_file {
                let start = bytes.len();
                bytes.resize(start + entry.extent.len as usize, 0);
                read_exact_at(&file, &mut bytes[start..], entry.position.into())?;
            }
        }
        Ok(bytes.into())
    }
}

impl Contents {
    fn read(disk: &AnyDisk, path: &Path, salt: u64, file_bytes: usize) -> io::Result<Self> {
        let mut complete_files = Vec::new();
        let mut blocks_by_sequence = BTreeMap::new();
        let mut buffer = vec![0; file_bytes];
        for entry in if_exists(disk.list(path))?.unwrap_or_default() {
            // The files with blocks are named by their numbers.
            let Ok(file) = entry.name.parse::<u32>() else { continue };
            let name = path.join(entry.name);
            let len = disk
                .open(&name, OpenMode::Read)
                .and_then(|opened| opened.read_at(&mut buffer, 0))
                .map_err(|reason| io::Error::other(format!("{}: {reason}", name.display())))?;
            // Journal files are preallocated, so a short one was damaged after it was written.
            if len == file_bytes {
                complete_files.push(file);
            }
            // A short file may still hold acknowledged blocks, so keep every intact one.
            for block in blocks(&buffer[..len], salt) {
                blocks_by_sequence.insert(block.header.sequence, (file, block));
            }
        }
        Ok(Self { complete_files, blocks_by_sequence })
    }

    /// Returns the evidence that acknowledged blocks are missing, given the newest intact header.
    fn find_damage(&self, newest: Header) -> Option<String> {
        // Such a file may have had blocks after the newest one, whose loss nothing else would
        // reveal.
        for file in 0..newest.files {
            if !self.complete_files.contains(&file) {
                return Some(format!("its file {} is missing or too short", file_name(file)));
            }
        }
        // Each block is durable before the next one is written, so a crash leaves no gap.
        for sequence in newest.tail..newest.sequence {
            if !self.blocks_by_sequence.contains_key(&sequence) {
                return Some(format!("its block {sequence} is damaged or missing"));
            }
        }
        None
    }
}

/// Returns whether the second entry begins at the byte of the segment at which the first one ends.
fn are_adjacent(first: &Entry, second: &Entry) -> bool {
    first.extent.position + first.extent.len == second.extent.position
}

/// Returns whether a partition's directory belongs to another topic. An unreadable topic id is
/// reported when the log is opened.
fn has_other_topic(disk: &AnyDisk, partition_dir: &Path, topic: TopicId) -> bool {
    let found = partition_metadata::read(disk, partition_dir).ok().flatten();
    topic != TopicId::ZERO && found.is_some_and(|found| found != topic)
}
