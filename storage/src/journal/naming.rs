//! `meta.properties` names a journal by its salt. So does an empty file in the journal, which reveals a `meta.properties` that was
//! edited, or restored from a backup. That file exists only while both agree.

use std::io;
use std::path::PathBuf;

use super::DIR_NAME;
use crate::dir::{IdentityError, LogDir, OpenError};
use crate::disk::{Disk, OpenMode, if_exists};

const SUFFIX: &str = ".salt";

/// Declares that the journal may hold acknowledged records from now on.
pub(super) fn attach<D: Disk>(dir: &LogDir<D>, salt: u64) -> io::Result<()> {
    dir.set_journal_salt(Some(salt))?;
    dir.disk().open(&marker(dir, salt), OpenMode::Create)?;
    dir.disk().sync_dir(&dir.path().join(DIR_NAME))
}

/// Declares that the segments hold all records.
pub(super) fn detach<D: Disk>(dir: &LogDir<D>) -> io::Result<()> {
    if let Some(salt) = marked_salt(dir)? {
        dir.disk().remove_file(&marker(dir, salt))?;
    }
    if_exists(dir.disk().sync_dir(&dir.path().join(DIR_NAME)))?;
    dir.set_journal_salt(None)
}

/// Returns the salt of the journal that the last process has left.
///
/// A journal that has lost its name is refused. Ignoring it would lose records, and so would a replay after another release has run.
pub(super) fn salt<D: Disk>(dir: &LogDir<D>) -> Result<Option<u64>, OpenError> {
    let (path, named) = (dir.path().into(), dir.identity().journal_salt);
    match marked_salt(dir) {
        Ok(Some(salt)) if named != Some(salt) => {
            Err(OpenError::Identity { path, why: IdentityError::Journal { salt } })
        }
        Ok(_) => Ok(named),
        Err(error) => Err(OpenError::Io { path, doing: "read its journal", error }),
    }
}

fn marked_salt<D: Disk>(dir: &LogDir<D>) -> io::Result<Option<u64>> {
    let entries = if_exists(dir.disk().list(&dir.path().join(DIR_NAME)))?.unwrap_or_default();
    Ok(entries.iter().find_map(|entry| entry.name.strip_suffix(SUFFIX)?.parse().ok()))
}

fn marker<D: Disk>(dir: &LogDir<D>, salt: u64) -> PathBuf {
    dir.path().join(DIR_NAME).join(format!("{salt}{SUFFIX}"))
}
