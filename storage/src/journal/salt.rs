//! The salt: a random number that identifies a journal, and is part of each of its blocks.
//!
//! A log dir has a journal if and only if its `meta.properties` has a salt. The journal's directory
//! repeats the salt in the name of an empty marker file, which reveals a `meta.properties` that was
//! edited, or restored from a backup. The marker is created after the salt is stored, and removed
//! before the salt is, so no crash leaves a marker without its salt.

use std::io;
use std::path::PathBuf;

use super::DIR_NAME;
use crate::dir::{IdentityError, LogDir, OpenError};
use crate::disk::{Disk, OpenMode, if_exists, remove_tree};

const SUFFIX: &str = ".salt";

/// Records durably that the journal may hold acknowledged records from now on.
pub(super) fn attach(dir: &LogDir, salt: u64) -> io::Result<()> {
    dir.set_journal_salt(Some(salt))?;
    dir.disk().open(&marker(dir, salt), OpenMode::Create)?;
    dir.disk().sync_dir(&dir.path().join(DIR_NAME))
}

/// Records durably that the segments hold all records, so that recovery no longer needs the
/// journal.
pub(super) fn detach(dir: &LogDir) -> io::Result<()> {
    for salt in marked_salts(dir)? {
        dir.disk().remove_file(&marker(dir, salt))?;
    }
    if_exists(dir.disk().sync_dir(&dir.path().join(DIR_NAME)))?;
    dir.set_journal_salt(None)
}

/// Returns the salt of the journal that the last process has left. Without a salt, it removes what
/// remains of an obsolete journal.
///
/// # Errors
/// If the journal has a marker whose salt `meta.properties` lacks, because ignoring that journal
/// would lose records. But a clean shutdown needs no journal: one that remains after it is left
/// over from an earlier copy of the dir.
pub(super) fn recover(dir: &LogDir) -> Result<Option<u64>, OpenError> {
    let path = dir.path();
    let stored = dir.identity().journal_salt;
    let unreadable =
        |error| OpenError::Io { path: path.into(), operation: "read its journal", error };
    let marked = marked_salts(dir).map_err(unreadable)?;
    let agrees_with_marker = stored.is_some_and(|stored| marked.contains(&stored));
    if let Some(&salt) = marked.first()
        && !agrees_with_marker
        && !dir.last_shutdown().is_clean()
    {
        let reason = IdentityError::Journal { salt };
        return Err(OpenError::Identity { path: path.into(), reason });
    }
    if stored.is_none() {
        assert!(
            marked.is_empty() || dir.last_shutdown().is_clean(),
            "a journal that may have acknowledged records is never removed"
        );
        if let Err(error) = if_exists(remove_journal(dir)) {
            tracing::warn!(log_dir = %path.display(), %error, "cannot remove an obsolete journal");
        }
    }
    Ok(stored)
}

fn remove_journal(dir: &LogDir) -> io::Result<()> {
    remove_tree(dir.disk(), &dir.path().join(DIR_NAME))?;
    dir.disk().sync_dir(dir.path())
}

/// Returns the salts of all marker files. There is normally one at most.
fn marked_salts(dir: &LogDir) -> io::Result<Vec<u64>> {
    let entries = if_exists(dir.disk().list(&dir.path().join(DIR_NAME)))?.unwrap_or_default();
    Ok(entries.iter().filter_map(|entry| entry.name.strip_suffix(SUFFIX)?.parse().ok()).collect())
}

fn marker(dir: &LogDir, salt: u64) -> PathBuf {
    dir.path().join(DIR_NAME).join(format!("{salt}{SUFFIX}"))
}
