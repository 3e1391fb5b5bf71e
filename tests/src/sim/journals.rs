//! Saved journals: the entries that a replay would find after a power cut.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use protocol::ids::NodeId;
use storage::dir::Identity;
use storage::disk::{MemDisk, Saved};
use storage::journal::{Block, DIR_NAME, Extent, LogId, blocks};

/// The journals of a cluster, as they were last read. Clones share their state.
#[derive(Clone, Debug, Default)]
pub(super) struct SavedJournals(Arc<Mutex<BTreeMap<(NodeId, PathBuf), SavedJournal>>>);

#[derive(Debug, Default)]
struct SavedJournal {
    /// `meta.properties`, and the salt in it.
    identity: Option<(Saved, Option<u64>)>,
    files: BTreeMap<String, (Saved, Bytes, Vec<Block>)>,
}

impl SavedJournals {
    /// Returns the entries of a log in the journal of a log dir.
    pub(super) fn entries(
        &self,
        (node, disk): (NodeId, &MemDisk),
        dir: &Path,
        log: LogId,
    ) -> Vec<(Extent, Bytes)> {
        let mut all = self.0.lock();
        let journal = all.entry((node, dir.into())).or_default();
        journal.read(disk, dir);
        let blocks = || {
            journal.files.values().flat_map(|(_, bytes, all)| all.iter().map(move |it| (it, bytes)))
        };
        let newest = blocks().map(|(block, _)| block.header).max_by_key(|it| it.sequence);
        let live = blocks()
            .filter(|(it, _)| newest.is_some_and(|newest| it.header.sequence >= newest.tail));
        live.flat_map(|(block, bytes)| {
            let own = block.entries.iter().filter(|(extent, _)| extent.log == log);
            own.map(|(extent, copy)| (*extent, bytes.slice(copy.clone())))
        })
        .collect()
    }
}

impl SavedJournal {
    fn read(&mut self, disk: &MemDisk, dir: &Path) {
        let mut before = std::mem::take(&mut self.files);
        let identity =
            disk.saved_files(dir).into_iter().find(|(name, _)| name == "meta.properties");
        let Some((_, saved)) = identity else { return };
        if !self.identity.as_ref().is_some_and(|(known, _)| saved.is_unchanged_since(known)) {
            let mut text = saved.to_bytes();
            text.retain(|byte| *byte != 0);
            self.identity =
                Some((saved, Identity::parse(&text).ok().and_then(|it| it.journal_salt)));
            before.clear();
        }
        let Some((_, Some(salt))) = self.identity else { return };
        for (name, saved) in disk.saved_files(&dir.join(DIR_NAME)) {
            let same = before.remove(&name).filter(|(known, ..)| saved.is_unchanged_since(known));
            let read = || {
                let bytes = Bytes::from(saved.to_bytes());
                let blocks = blocks(&bytes, salt).collect();
                (saved, bytes, blocks)
            };
            self.files.insert(name, same.unwrap_or_else(read));
        }
    }
}
