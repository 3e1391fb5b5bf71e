//! The files and subdirectories of the store. All of this blocks.
//!
//! Several brokers change the tree at once, without locks. That works because a directory can be
//! removed only while it is empty, and a write keeps a file in its directory from start to end.

use std::collections::BTreeSet;
use std::fs::{self, File, Metadata};
use std::io::{self, ErrorKind, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use platform::Object;
use uuid::Uuid;

/// The beginning of the name of a file that is being written.
const TEMPORARY_PREFIX: &str = ".sapwood-";

/// The age from which a temporary file counts as abandoned. If a wrong clock makes one look so old,
/// its write fails and is repeated.
const STALE_AGE: Duration = Duration::from_secs(24 * 3600);

/// The number of attempts to create a file in a directory that others keep removing.
const CREATE_ATTEMPTS: usize = 100;

/// A directory with one file for each object. Files whose names begin with a dot are not objects.
#[derive(Debug)]
pub(super) struct Tree {
    root: PathBuf,
    is_read_only: bool,
    /// True once a write has found or created the root.
    has_root: AtomicBool,
}

impl Tree {
    pub(super) fn new(root: PathBuf, is_read_only: bool) -> Self {
        Self { root, is_read_only, has_root: AtomicBool::new(false) }
    }

    pub(super) fn root(&self) -> &Path {
        &self.root
    }

    /// Writes an object durably, all at once.
    pub(super) fn write(&self, key: &str, parts: &[Bytes]) -> io::Result<()> {
        let path = self.path_of(key)?;
        let existing = self.root.ancestors().find(|dir| dir.exists()).unwrap_or(&self.root);
        // Write, sync, rename: a reader sees either the whole object or none.
        let temporary = path.with_file_name(format!("{TEMPORARY_PREFIX}{}", Uuid::new_v4()));
        let written =
            self.write_file(&temporary, parts).and_then(|()| fs::rename(&temporary, &path));
        if written.is_err() {
            // A later listing removes the file if this fails too.
            let _ = self.remove_file(&temporary);
            return written;
        }
        // Another write may have created any of these directories, and not yet have synced it.
        for dir in path.ancestors().skip(1).take_while(|dir| dir.starts_with(existing)) {
            sync_dir(dir)?;
        }
        Ok(())
    }

    /// Reads the part of the range that the object has, or returns `None` if it does not exist.
    pub(super) fn read(&self, key: &str, range: Range<u64>) -> io::Result<Option<Bytes>> {
        let Some(file) = if_present(File::open(self.path_of(key)?))? else { return Ok(None) };
        let end = range.end.min(file.metadata()?.len());
        let length = usize::try_from(end.saturating_sub(range.start)).map_err(io::Error::other)?;
        let mut bytes = vec![0; length];
        file.read_exact_at(&mut bytes, range.start)?;
        Ok(Some(bytes.into()))
    }

    /// Lists up to `limit` objects below a prefix, sorted by the names in their paths. With
    /// `after`, it begins after that key.
    pub(super) fn list(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> io::Result<Vec<Object>> {
        let mut objects = Vec::new();
        self.list_dir(prefix.trim_end_matches('/'), after, limit, &mut objects)?;
        Ok(objects)
    }

    fn list_dir(
        &self,
        dir: &str,
        after: Option<&str>,
        limit: usize,
        objects: &mut Vec<Object>,
    ) -> io::Result<()> {
        // If `after` lies in this directory, the entries before the one that leads to it are done.
        let below = after.and_then(|key| key.strip_prefix(dir)?.strip_prefix('/'));
        let mut first =
            below.and_then(|rest| rest.split('/').next()).unwrap_or_default().to_owned();
        loop {
            let names = self.first_names(dir, &first, limit)?;
            for name in &names {
                let key = format!("{dir}/{name}");
                let Some(metadata) = if_present(fs::metadata(self.path_of(&key)?))? else {
                    continue;
                };
                if metadata.is_dir() {
                    self.list_dir(&key, after, limit, objects)?;
                } else if after != Some(&key) {
                    objects.push(Object { key, bytes: metadata.len() });
                }
                if objects.len() == limit {
                    return Ok(());
                }
            }
            let Some(last) = names.last().filter(|_| names.len() == limit) else { return Ok(()) };
            // No name lies between these two.
            first = format!("{last}\0");
        }
    }

    /// Returns the `limit` lowest names in a directory, from `first` on. Removes the abandoned
    /// files that it finds.
    fn first_names(&self, dir: &str, first: &str, limit: usize) -> io::Result<BTreeSet<String>> {
        let mut names = BTreeSet::new();
        let Some(entries) = if_present(fs::read_dir(self.path_of(dir)?))? else { return Ok(names) };
        for entry in entries {
            let entry = entry?;
            let Ok(name) = entry.file_name().into_string() else { continue };
            if name.starts_with(TEMPORARY_PREFIX)
                && !self.is_read_only
                && entry.metadata().is_ok_and(|metadata| is_stale(&metadata))
            {
                // The listing is right even if the file stays.
                let _ = self.remove_file(&entry.path());
            }
            if !name.starts_with('.') && name.as_str() >= first {
                names.insert(name);
            }
            if names.len() > limit {
                names.pop_last();
            }
        }
        Ok(names)
    }

    /// Removes an object, if it exists.
    pub(super) fn remove(&self, key: &str) -> io::Result<()> {
        self.remove_file(&self.path_of(key)?)
    }

    /// Removes a file durably, and then the directories below the root that have become empty.
    fn remove_file(&self, path: &Path) -> io::Result<()> {
        assert!(path.starts_with(&self.root), "only files below the root are removed");
        if_present(fs::remove_file(path))?;
        if_present(path.parent().map_or(Ok(()), sync_dir))?;
        for dir in path.ancestors().skip(1).take_while(|dir| *dir != self.root) {
            // This fails for the first directory that is not empty.
            if if_present(fs::remove_dir(dir)).is_err() {
                break;
            }
        }
        Ok(())
    }

    fn write_file(&self, path: &Path, parts: &[Bytes]) -> io::Result<()> {
        let mut file = self.create_with_dirs(path)?;
        for part in parts {
            file.write_all(part)?;
        }
        file.sync_all()
    }

    /// Creates a file and its directories, which a deletion may remove until the file exists.
    fn create_with_dirs(&self, path: &Path) -> io::Result<File> {
        let create = || {
            path.parent().map_or(Ok(()), |dir| self.create_dirs(dir))?;
            File::create_new(path)
        };
        for _ in 1..CREATE_ATTEMPTS {
            match create() {
                Err(error)
                    if matches!(
                        error.kind(),
                        ErrorKind::NotFound | ErrorKind::StaleNetworkFileHandle
                    ) => {}
                outcome => return outcome,
            }
        }
        create()
    }

    /// Creates a directory and its parents. It creates the root only once: one that has vanished is
    /// probably no longer mounted.
    fn create_dirs(&self, dir: &Path) -> io::Result<()> {
        if !self.has_root.load(Ordering::Relaxed) {
            fs::create_dir_all(&self.root)?;
            self.has_root.store(true, Ordering::Relaxed);
        }
        let below_root = Vec::from_iter(dir.ancestors().take_while(|dir| *dir != self.root));
        for dir in below_root.into_iter().rev() {
            if let Err(error) = fs::create_dir(dir)
                && error.kind() != ErrorKind::AlreadyExists
            {
                return Err(error);
            }
        }
        Ok(())
    }

    /// Returns the path of a key, which is always below the root.
    fn path_of(&self, key: &str) -> io::Result<PathBuf> {
        if key.split('/').any(|name| name.is_empty() || name.starts_with('.')) {
            return Err(io::Error::new(ErrorKind::InvalidInput, "the key is invalid"));
        }
        Ok(self.root.join(key))
    }
}

fn sync_dir(dir: &Path) -> io::Result<()> {
    File::open(dir)?.sync_all()
}

fn is_stale(metadata: &Metadata) -> bool {
    metadata.modified().is_ok_and(|time| time.elapsed().is_ok_and(|age| age > STALE_AGE))
}

/// Turns the error for a missing file into `None`.
fn if_present<T>(outcome: io::Result<T>) -> io::Result<Option<T>> {
    match outcome {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        outcome => outcome.map(Some),
    }
}
