//! Replay: after a crash, copies the journal's entries back into their segments. The log's own recovery follows, and derives the
//! indexes, the leader epochs and the state of the producers from the batches.

use std::collections::BTreeMap;
use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};

use protocol::ids::Offset;

use super::block::{Extent, blocks};
use super::{LogId, file_name};
use crate::disk::{Disk, DiskFile, OpenMode, has_run_out, if_exists, read_exact_at};
use crate::segment::name::FileKind;

/// The number of adjacent entries that one write restores.
const ENTRIES_PER_WRITE: usize = 64;

/// The entries that the last process has left. Their bytes stay on the disk until they are applied.
#[derive(Debug)]
pub(super) struct Replay {
    path: PathBuf,
    logs: BTreeMap<LogId, Vec<Entry>>,
    /// The evidence that entries may be missing. A torn last block is no damage: it was never acknowledged.
    pub(super) damage: Option<String>,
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
    /// True if the log has used a journal that is now damaged.
    pub(crate) is_incomplete: bool,
}

impl Replay {
    /// Reads the journal in the directory `path`.
    pub(super) fn read<D: Disk>(
        disk: &D,
        path: PathBuf,
        salt: u64,
        file_bytes: usize,
    ) -> io::Result<Self> {
        let (mut found, mut whole, mut buffer) = (BTreeMap::new(), Vec::new(), vec![0; file_bytes]);
        for entry in if_exists(disk.list(&path))?.unwrap_or_default() {
            let Ok(file) = entry.name.parse::<u32>() else { continue };
            let name = path.join(entry.name);
            let len = disk.open(&name, OpenMode::Read).and_then(|it| it.read_at(&mut buffer, 0));
            let len = len.map_err(|why| io::Error::other(format!("{}: {why}", name.display())))?;
            whole.extend((len == file_bytes).then_some(file));
            found.extend(blocks(&buffer[..len], salt).map(|it| (it.header.sequence, (file, it))));
        }
        let mut logs = BTreeMap::<_, Vec<_>>::new();
        let Some(newest) = found.last_key_value().map(|(_, (_, block))| block.header) else {
            return Ok(Self { path, logs, damage: Some("it has no intact block".into()) });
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
        Ok(Self { path, logs, damage })
    }

    pub(super) fn has_entries_for<D: Disk>(&self, disk: &D, folder: &Path) -> bool {
        let names = disk.list(folder).unwrap_or_default();
        names.iter().filter_map(|it| LogId::parse(&it.name)).any(|id| self.logs.contains_key(&id))
    }

    /// Restores the segments in a partition's directory, and gives the log the id `fresh`, because recovery may rewrite them.
    /// Recovery makes that id durable.
    pub(super) fn apply<D: Disk>(
        &self,
        disk: &D,
        folder: &Path,
        fresh: LogId,
    ) -> io::Result<Replayed> {
        let mut replayed = Replayed::default();
        let names = if_exists(disk.list(folder))?.unwrap_or_default();
        for id in names.iter().filter_map(|entry| LogId::parse(&entry.name)) {
            replayed.is_incomplete = self.damage.is_some();
            let Some(entries) = self.logs.get(&id) else { continue };
            for entries in entries.chunk_by(|one, next| one.extent.segment == next.extent.segment) {
                let path = FileKind::Log.path(folder, entries[0].extent.segment);
                // A segment's name is durable before its first entry, so retention has deleted a missing one.
                if let Some(segment) = if_exists(disk.open(&path, OpenMode::Write))? {
                    self.restore(disk, &segment, entries)?;
                }
            }
            let ends = entries.iter().map(|entry| entry.extent.end);
            replayed.durable = ends.fold(replayed.durable, Offset::max);
            match disk.rename(&id.path(folder), &fresh.path(folder)) {
                Err(error) if has_run_out(&error) => disk.remove_file(&id.path(folder))?,
                renamed => renamed?,
            }
        }
        Ok(replayed)
    }

    /// Writes even the bytes that look right, because a page whose sync has failed is clean in the cache, but not on the disk.
    fn restore<D: Disk>(&self, disk: &D, segment: &D::File, entries: &[Entry]) -> io::Result<()> {
        let are_adjacent = |one: &Entry, next: &Entry| {
            one.extent.position + one.extent.len == next.extent.position
        };
        let mut bytes = Vec::new();
        for run in entries.chunk_by(are_adjacent).flat_map(|run| run.chunks(ENTRIES_PER_WRITE)) {
            bytes.clear();
            for entries in run.chunk_by(|one, next| one.file == next.file) {
                let file =
                    disk.open(&self.path.join(file_name(entries[0].file)), OpenMode::Read)?;
                for entry in entries {
                    let start = bytes.len();
                    bytes.resize(start + entry.extent.len as usize, 0);
                    read_exact_at(&file, &mut bytes[start..], entry.at.into())?;
                }
            }
            segment.write_at(&[IoSlice::new(&bytes)], run[0].extent.position.into())?;
        }
        segment.sync()
    }
}
