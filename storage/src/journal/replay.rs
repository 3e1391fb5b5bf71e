//! Replay: after a crash, copies the journal's entries back into their segments. The log's own
//! recovery follows, and derives the indexes, the leader epochs and the state of the producers from
//! the batches.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use bytes::Bytes;
use protocol::ids::{Offset, TopicId};

use super::block::{Extent, blocks};
use super::target::Target;
use super::{LogId, file_name};
use crate::checkpoint::partition_metadata;
use crate::disk::{AnyDisk, Disk, DiskFile, OpenMode, if_exists, read_exact_at};
use crate::files::OpenFiles;
use crate::segment::name::{FileKind, FileName, FileState};

/// The number of adjacent entries that one write restores.
const ENTRIES_PER_WRITE: usize = 64;

/// The entries that the last process has left. Their bytes stay on the disk until they are applied.
#[derive(Debug)]
pub(super) struct Replay {
    path: PathBuf,
    logs: BTreeMap<LogId, Vec<Entry>>,
    /// The evidence that entries may be missing. A torn last block is no damage: it was never
    /// acknowledged.
    pub(super) damage: Option<String>,
    /// The topics with entries whose id no directory has. Only a log without an id needs them.
    unclaimed_topics: OnceLock<BTreeSet<TopicId>>,
}

/// An extent, and the place of its copy.
#[derive(Debug)]
struct Entry {
    extent: Extent,
    file: u32,
    at: u32,
}

/// The result of a replay for one log.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Replayed {
    /// The offset below which all records were durable.
    pub(crate) durable: Offset,
    /// True if the log has used a journal that is now damaged, if its entries do not fit its
    /// segments, or if it has lost the id that would find them.
    pub(crate) is_incomplete: bool,
}

impl Replay {
    /// Reads the journal in the directory `path`.
    pub(super) fn read(
        disk: &AnyDisk,
        path: PathBuf,
        salt: u64,
        file_bytes: usize,
    ) -> io::Result<Self> {
        let mut found = BTreeMap::new();
        let mut whole = Vec::new();
        let mut buffer = vec![0; file_bytes];
        for entry in if_exists(disk.list(&path))?.unwrap_or_default() {
            let Ok(file) = entry.name.parse::<u32>() else { continue };
            let name = path.join(entry.name);
            let len = disk.open(&name, OpenMode::Read).and_then(|it| it.read_at(&mut buffer, 0));
            let len = len.map_err(|why| io::Error::other(format!("{}: {why}", name.display())))?;
            if len == file_bytes {
                whole.push(file);
            }
            found.extend(blocks(&buffer[..len], salt).map(|it| (it.header.sequence, (file, it))));
        }
        let mut logs = BTreeMap::<_, Vec<_>>::new();
        let Some(newest) = found.last_key_value().map(|(_, (_, block))| block.header) else {
            let damage = Some("it has no intact block".into());
            return Ok(Self { path, logs, damage, unclaimed_topics: OnceLock::new() });
        };
        let file = (0..newest.files).find(|file| !whole.contains(file));
        let block = (newest.tail..newest.sequence).find(|number| !found.contains_key(number));
        let damage = file
            .map(|file| format!("its file {} is missing or too short", file_name(file)))
            .or(block.map(|block| format!("its block {block} is damaged or missing")));
        for (file, block) in found.split_off(&newest.tail).into_values() {
            for (extent, copy) in block.entries {
                let entry = Entry { extent, file, at: copy.start as u32 };
                logs.entry(extent.log).or_default().push(entry);
            }
        }
        Ok(Self { path, logs, damage, unclaimed_topics: OnceLock::new() })
    }

    pub(super) fn has_entries_for(&self, disk: &AnyDisk, folder: &Path) -> bool {
        let names = disk.list(folder).unwrap_or_default();
        names
            .iter()
            .filter_map(|name| LogId::parse(&name.name))
            .any(|id| self.logs.contains_key(&id))
    }

    /// Restores the segments in a partition's directory, and revokes the log's id, because recovery
    /// may rewrite them. Recovery makes that durable.
    pub(super) fn apply(&self, files: &OpenFiles, folder: &Path) -> io::Result<Replayed> {
        let disk = files.disk();
        let listed = if_exists(disk.list(folder))?.unwrap_or_default();
        let names = || listed.iter().map(|entry| entry.name.as_str());
        let is_segment = |it: &FileName| (it.kind, it.state) == (FileKind::Log, FileState::Live);
        let bases =
            names().filter_map(FileName::parse).filter(is_segment).map(|it| it.base).collect();
        let ids: Vec<_> = names().filter_map(LogId::parse).collect();
        let is_incomplete = self.damage.is_some() && !ids.is_empty();
        let mut replayed = Replayed { is_incomplete, ..Replayed::default() };
        if ids.is_empty() && self.may_have_unclaimed_entries(disk, folder) {
            tracing::error!(folder = %folder.display(), "the journal has records that no partition claims, and this one has lost its .journal-id file. If the machine has lost power, its newest records may be missing. It copies them from another replica, or else serves the records that it has");
            replayed.is_incomplete = true;
        }
        for (id, entries) in ids.iter().filter_map(|id| self.logs.get_key_value(id)) {
            // The file of such an id is left over from an earlier copy of the directory.
            if ids.iter().any(|other| other.succeeds(*id))
                || has_other_topic(disk, folder, entries[0].extent.topic)
            {
                disk.remove_file(&id.path(folder))?;
                continue;
            }
            if self.restore(files, folder, &bases, entries)? {
                let ends = entries.iter().map(|entry| entry.extent.end);
                replayed.durable = ends.fold(replayed.durable, Offset::max);
            } else {
                tracing::warn!(folder = %folder.display(), "the journal does not fit a segment, and is not applied to it");
                replayed.is_incomplete = true;
            }
            id.revoke(disk, folder)?;
        }
        Ok(replayed)
    }

    /// Returns whether entries that no directory claims may belong to the log in `folder`. An entry
    /// names its topic, but not its partition.
    fn may_have_unclaimed_entries(&self, disk: &AnyDisk, folder: &Path) -> bool {
        // A new log has no topic id yet, and an unreadable one is reported when the log is opened.
        let Ok(Some(topic)) = partition_metadata::read(disk, folder) else { return false };
        self.unclaimed_topics.get_or_init(|| self.find_unclaimed_topics(disk)).contains(&topic)
    }

    fn find_unclaimed_topics(&self, disk: &AnyDisk) -> BTreeSet<TopicId> {
        let log_dir = self.path.parent().expect("a journal is inside its log dir");
        let mut claimed = BTreeSet::new();
        for folder in disk.list(log_dir).unwrap_or_default().iter().filter(|entry| entry.is_dir) {
            for file in disk.list(&log_dir.join(&folder.name)).unwrap_or_default() {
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

    /// Restores the segments of one log, which have these `bases`. Returns `false` at the first
    /// entry that does not fit.
    fn restore(
        &self,
        files: &OpenFiles,
        folder: &Path,
        bases: &BTreeSet<Offset>,
        entries: &[Entry],
    ) -> io::Result<bool> {
        let are_adjacent = |one: &Entry, next: &Entry| {
            one.extent.position + one.extent.len == next.extent.position
        };
        for entries in entries.chunk_by(|one, next| one.extent.segment == next.extent.segment) {
            let base = entries[0].extent.segment;
            // A segment's name is durable before its first entry, so retention has deleted a
            // missing one.
            if !bases.contains(&base) {
                continue;
            }
            let next = bases.range(base..).nth(1).copied();
            let mut target = Target::open(files, folder, (base, next), self.damage.is_some())?;
            for run in entries.chunk_by(are_adjacent).flat_map(|run| run.chunks(ENTRIES_PER_WRITE))
            {
                if !target
                    .restore(run[0].extent.position.into(), &self.bytes(files.disk(), run)?)?
                {
                    return target.sync().map(|()| false);
                }
            }
            target.sync()?;
        }
        Ok(true)
    }

    /// Reads the batches of adjacent entries.
    fn bytes(&self, disk: &AnyDisk, run: &[Entry]) -> io::Result<Bytes> {
        let mut bytes = Vec::new();
        for entries in run.chunk_by(|one, next| one.file == next.file) {
            let file = disk.open(&self.path.join(file_name(entries[0].file)), OpenMode::Read)?;
            for entry in entries {
                let start = bytes.len();
                bytes.resize(start + entry.extent.len as usize, 0);
                read_exact_at(&file, &mut bytes[start..], entry.at.into())?;
            }
        }
        Ok(bytes.into())
    }
}

/// Returns whether a partition's directory belongs to another topic. An unreadable topic id is
/// reported when the log is opened.
fn has_other_topic(disk: &AnyDisk, folder: &Path, topic: TopicId) -> bool {
    let found = partition_metadata::read(disk, folder).ok().flatten();
    topic != TopicId::ZERO && found.is_some_and(|found| found != topic)
}
