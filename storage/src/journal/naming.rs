//! `meta.properties` names a journal by its salt. So does an empty file in the journal, which
//! reveals a `meta.properties` that was edited, or restored from a backup. That file exists only
//! while both agree.

use std::io;
use std::path::PathBuf;

use super::DIR_NAME;
use crate::dir::{IdentityError, LogDir, OpenError};
use crate::disk::{Disk, OpenMode, if_exists, remove_tree};

const SUFFIX: &str = ".salt";

/// Declares that the journal may hold acknowledged records from now on.
pub(super) fn attach(dir: &LogDir, salt: u64) -> io::Result<()> {
    dir.set_journal_salt(Some(salt))?;
    dir.disk().open(&marker(dir, salt), OpenMode::Create)?;
    dir.disk().sync_dir(&dir.path().join(DIR_NAME))
}

/// Declares that the segments hold all records.
pub(super) fn detach(dir: &LogDir) -> io::Result<()> {
    for salt in marked_salts(dir)? {
        dir.disk().remove_file(&marker(dir, salt))?;
    }
    if_exists(dir.disk().sync_dir(&dir.path().join(DIR_NAME)))?;
    dir.set_journal_salt(None)
}

/// Returns the salt of the journal that the last process has left, and removes a journal that no
/// longer counts.
///
/// A journal that has lost its name is refused, because ignoring it would lose records. But a clean
/// shutdown needs no journal: one that remains is left over from an earlier copy of the dir.
pub(super) fn salt(dir: &LogDir) -> Result<Option<u64>, OpenError> {
    let path = dir.path();
    let named = dir.identity().journal_salt;
    let unreadable = |error| OpenError::Io { path: path.into(), doing: "read its journal", error };
    let marked = marked_salts(dir).map_err(unreadable)?;
    if let Some(&salt) = marked.first()
        && named.is_none_or(|named| !marked.contains(&named))
        && !dir.last_shutdown().is_clean()
    {
        return Err(OpenError::Identity {
            path: path.into(),
            why: IdentityError::Journal { salt },
        });
    }
    let remove =
        || remove_tree(dir.disk(), &path.join(DIR_NAME)).and_then(|()| dir.disk().sync_dir(path));
    if named.is_none()
        && let Err(error) = if_exists(remove())
    {
        tracing::warn!(log_dir = %path.display(), %error, "cannot remove an obsolete journal");
    }
    Ok(named)
}

fn marked_salts(dir: &LogDir) -> io::Result<Vec<u64>> {
    let entries = if_exists(dir.disk().list(&dir.path().join(DIR_NAME)))?.unwrap_or_default();
    Ok(entries.iter().filter_map(|entry| entry.name.strip_suffix(SUFFIX)?.parse().ok()).collect())
}

fn marker(dir: &LogDir, salt: u64) -> PathBuf {
    dir.path().join(DIR_NAME).join(format!("{salt}{SUFFIX}"))
}
