//! Records which process used a log dir last, so that an older copy of the dir can be recognized.
//!
//! ```text
//! 0b9a5c0e-6a2e-4b5b-9a53-6f0f3c1c2f11 5d0f1f6e-52c5-4a3e-8d70-2f0b7a2b9e55
//! ```
//!
//! Each broker process generates an ID. Before it registers with the controller, it writes two IDs
//! into every dir: its own, and that of the previous registration (its own again if there is none).
//! A dir in which neither ID matches the last registration was restored from an older copy, and may
//! lack acknowledged records.

use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};

use uuid::{Builder, Uuid, Version};

use super::LogDir;
use super::siblings::SIBLINGS_FILE_NAME;
use crate::checkpoint::{read_if_exists, replace};
use crate::disk::{AnyDisk, Disk, DiskFile, OpenMode, is_resource_exhausted};

/// The name of the file in each log dir.
pub(super) const LAST_PROCESS_FILE_NAME: &str = "sapwood-last-process";

/// The state of a dir, compared with how the broker left it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Freshness {
    /// Nothing is missing.
    Current,
    /// The dir is new, or an operator has accepted the loss of another dir ([`SIBLINGS_FILE_NAME`]
    /// is missing).
    Blank,
    /// The dir was restored from an older copy.
    Outdated,
}

impl Freshness {
    /// Returns the line that records this state at the end of the file. The line stays there until
    /// the loss is reported to the controller, so that a crash cannot hide the loss.
    fn line(self) -> &'static str {
        match self {
            Self::Current => "",
            Self::Blank => "blank\n",
            Self::Outdated => "outdated\n",
        }
    }
}

/// A broker process, and the last one that registered before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Process {
    /// The id with which the process is about to register.
    pub id: Uuid,
    /// The id of the last registration, if there is one.
    pub registered: Option<Uuid>,
}

impl Process {
    /// Returns the id of a new process. Its UUID version is 8, whereas Kafka uses version 4.
    #[must_use]
    pub fn new_id(random: Uuid) -> Uuid {
        Builder::from_custom_bytes(random.into_bytes()).into_uuid()
    }

    fn is_sapwood_id(id: Uuid) -> bool {
        id.get_version() == Some(Version::Custom)
    }
}

impl LogDir {
    /// Compares the dir with the last registered process. Call this before
    /// [`super::record_siblings`].
    ///
    /// # Errors
    /// An I/O error.
    pub fn freshness(&self, registered: Option<Uuid>) -> io::Result<Freshness> {
        let text = read_if_exists(&self.disk, &self.last_process())?.unwrap_or_default();
        let text = String::from_utf8_lossy(&text);
        let has_siblings =
            read_if_exists(&self.disk, &self.path.join(SIBLINGS_FILE_NAME))?.is_some();
        if !has_siblings && text.is_empty() {
            return Ok(Freshness::Blank);
        }
        // After an adoption, the last registration is Kafka's, which does not write the file.
        let is_known = |id: Uuid| {
            !Process::is_sapwood_id(id)
                || text.split_whitespace().any(|known| known.parse() == Ok(id))
        };
        let has_missed_a_process = registered.is_some_and(|id| !is_known(id));
        if has_missed_a_process || text.ends_with(Freshness::Outdated.line()) {
            Ok(Freshness::Outdated)
        } else if !has_siblings || text.ends_with(Freshness::Blank.line()) {
            Ok(Freshness::Blank)
        } else {
            Ok(Freshness::Current)
        }
    }

    /// Records the process that uses the dir now, and the state in which it found the dir.
    ///
    /// # Errors
    /// An I/O error.
    pub fn record_process(&self, process: Process, freshness: Freshness) -> io::Result<()> {
        let registered = process.registered.unwrap_or(process.id);
        let text = format!("{} {registered}\n{}", process.id, freshness.line());
        match replace(&self.disk, &self.path, LAST_PROCESS_FILE_NAME, text.as_bytes()) {
            // A broker must be able to start on a full disk, so that an operator can delete
            // records.
            Err(full) if is_resource_exhausted(&full) => self.overwrite(&text, full),
            replaced => replaced,
        }
    }

    /// Overwrites the file in place, which needs no space. That is only atomic within one sector,
    /// and if the length stays the same.
    fn overwrite(&self, text: &str, otherwise: io::Error) -> io::Result<()> {
        let old = read_if_exists(&self.disk, &self.last_process())?;
        if old.is_none_or(|old| old.len() != text.len()) {
            return Err(otherwise);
        }
        let file = self.disk.open(&self.last_process(), OpenMode::Write)?;
        file.write_at(&[IoSlice::new(text.as_bytes())], 0)?;
        file.sync()
    }

    fn last_process(&self) -> PathBuf {
        self.path.join(LAST_PROCESS_FILE_NAME)
    }
}

/// Makes a dir that no process has used yet count as [blank](Freshness::Blank), although it has a
/// list of siblings.
pub(super) fn mark_blank(disk: &AnyDisk, log_dir: &Path) -> io::Result<()> {
    replace(disk, log_dir, LAST_PROCESS_FILE_NAME, Freshness::Blank.line().as_bytes())
}

/// Returns whether a process has recorded itself in a dir.
pub(super) fn names_a_process(disk: &AnyDisk, log_dir: &Path) -> io::Result<bool> {
    let text = read_if_exists(disk, &log_dir.join(LAST_PROCESS_FILE_NAME))?;
    Ok(text.is_some_and(|text| text != Freshness::Blank.line().as_bytes()))
}
