//! Checks the leader epochs of the batches against `leader-epoch-checkpoint`.

use std::io;
use std::path::Path;

use protocol::ids::{LeaderEpoch, Offset};
use storage::log::epoch::{EpochCache, FILE_NAME};

use super::report::Problem;
use crate::commands::log::files::has_journal;

/// The first offset at which an epoch appears in the log.
#[derive(Clone, Copy, Debug)]
pub(super) struct FirstOffset {
    pub(super) epoch: LeaderEpoch,
    pub(super) offset: Offset,
}

/// Returns the problem with the checkpoint, if there is one. The checkpoint is read after the log,
/// because a broker writes a new epoch to it after appending the epoch's first records, and seconds
/// later if they were written to the journal.
pub(super) fn verify(dir: &Path, first_offsets: &[FirstOffset]) -> io::Result<Option<Problem>> {
    let path = dir.join(FILE_NAME);
    let may_lag = has_journal(&dir.join(".."));
    let bytes = match std::fs::read(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let needed =
                !may_lag && first_offsets.iter().any(|first| first.epoch >= LeaderEpoch(0));
            let what = "the file is missing, so the start offsets of the leader epochs are unknown";
            return Ok(needed.then(|| Problem::of(&path, what)));
        }
        read => read?,
    };
    Ok(match EpochCache::parse(&bytes) {
        Err(error) => Some(Problem::of(&path, error.to_string())),
        Ok(known) => first_offsets
            .iter()
            .filter(|first| {
                !may_lag || known.latest().is_some_and(|entry| first.epoch <= entry.epoch)
            })
            .find_map(|first| mismatch(&known, *first, &path)),
    })
}

fn mismatch(known: &EpochCache, first: FirstOffset, path: &Path) -> Option<Problem> {
    let FirstOffset { epoch, offset } = first;
    let cached = known.epoch_at(offset);
    let is_deleted =
        known.earliest().is_some_and(|entry| offset < entry.start_offset && epoch <= entry.epoch);
    // Records that predate leader epochs have no epoch.
    if epoch < LeaderEpoch(0) || is_deleted || cached == Some(epoch) {
        return None;
    }
    let cached = cached.map_or_else(|| "none".into(), |cached| cached.to_string());
    let what =
        format!("it has leader epoch {cached} for offset {offset}, but the batch has {epoch}");
    Some(Problem::of(path, what).offset(offset))
}
