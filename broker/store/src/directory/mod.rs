//! A store in a directory, which all brokers share, for example with NFS.

mod threads;
mod tree;

use std::io::ErrorKind;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{fmt, io};

use bytes::Bytes;
use futures::future::BoxFuture;
use platform::{Cursor, Page, Store, StoreError};

use self::threads::Threads;
use self::tree::Tree;
use crate::failure::{Failure, Operation};

/// The maximum number of threads that a hung mount can block.
const THREADS_MAX: usize = 16;

/// The time limit for an operation, including its wait for a thread.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The size of a page of a listing. Each page reads all names in its directories, so it is larger
/// than a cloud's.
const PAGE_OBJECTS: usize = 10_000;

/// The prefix of the backups. The first backup precedes all other objects, and one always remains.
const BACKUPS_PREFIX: &str = "backups/";

/// A store that keeps each object in the file that its key names.
#[derive(Debug)]
pub(crate) struct DirectoryStore {
    tree: Arc<Tree>,
    threads: Threads,
    /// True if the last listing of the backups had any. The next backup is then not meant to be the
    /// first.
    had_backups: AtomicBool,
}

impl DirectoryStore {
    /// Creates the store. The first backup creates the directory, if it does not exist.
    pub(crate) fn new(root: PathBuf, is_read_only: bool) -> Self {
        let tree = Arc::new(Tree::new(root, is_read_only));
        Self {
            tree,
            threads: Threads::new(THREADS_MAX, TIMEOUT),
            had_backups: AtomicBool::new(false),
        }
    }

    fn attempt<'a, T: Send + 'static>(
        &'a self,
        operation: Operation,
        key: &'a str,
        work: impl FnOnce(&Tree, &str) -> Result<T, Failure> + Send + 'static,
    ) -> BoxFuture<'a, Result<T, StoreError>> {
        let tree = Arc::clone(&self.tree);
        let own_key = key.to_owned();
        Box::pin(async move {
            let outcome = self.threads.run(move || work(&tree, &own_key)).await;
            outcome.map_err(|failure| failure.into_error(operation, self, key))
        })
    }
}

impl Store for DirectoryStore {
    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>) -> BoxFuture<'a, Result<(), StoreError>> {
        let had_backups = self.had_backups.load(Ordering::Relaxed);
        self.attempt(Operation::Put, key, move |tree, key| {
            if had_backups && key.starts_with(BACKUPS_PREFIX) {
                // A backup in an empty mount point would make that look like the store.
                require_backup(tree)?;
            }
            check_mounted(tree, key)?;
            tree.write(key, &parts)?;
            // The directory may have been unmounted in between.
            check_mounted(tree, key)
        })
    }

    fn get<'a>(
        &'a self,
        key: &'a str,
        range: Range<u64>,
    ) -> BoxFuture<'a, Result<Bytes, StoreError>> {
        self.attempt(Operation::Get, key, move |tree, key| {
            let Some(bytes) = tree.read(key, range)? else {
                check_mounted(tree, key)?;
                return Err(Failure::not_found());
            };
            Ok(bytes)
        })
    }

    fn list<'a>(
        &'a self,
        prefix: &'a str,
        from: &'a Cursor,
    ) -> BoxFuture<'a, Result<Page, StoreError>> {
        let after = match from {
            Cursor::Start => None,
            Cursor::After(key) | Cursor::Token(key) => Some(key.clone()),
        };
        let listed = self.attempt(Operation::List, prefix, move |tree, prefix| {
            let objects = tree.list(prefix, after.as_deref(), PAGE_OBJECTS)?;
            // A directory that has objects is mounted. A new cluster must see them, even without a
            // backup.
            if objects.is_empty() {
                check_mounted(tree, prefix)?;
            }
            Ok(objects)
        });
        Box::pin(async move {
            let objects = listed.await?;
            if prefix == BACKUPS_PREFIX && *from == Cursor::Start {
                self.had_backups.store(!objects.is_empty(), Ordering::Relaxed);
            }
            let last = objects.get(PAGE_OBJECTS - 1);
            let next = last.map(|object| Cursor::Token(object.key.clone()));
            Ok(Page { objects, next })
        })
    }

    fn delete<'a>(&'a self, key: &'a str) -> BoxFuture<'a, Result<(), StoreError>> {
        self.attempt(Operation::Delete, key, |tree, key| tree.remove(key).map_err(Failure::from))
    }
}

impl fmt::Display for DirectoryStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "file://{}", self.tree.root().to_string_lossy().trim_end_matches('/'))
    }
}

/// Refuses all keys except those of backups, unless the directory already has a backup.
///
/// A directory that is not mounted looks empty. It must not accept records, which the mount would
/// hide, nor report any as missing.
fn check_mounted(tree: &Tree, key: &str) -> Result<(), Failure> {
    if key.starts_with(BACKUPS_PREFIX) { Ok(()) } else { require_backup(tree) }
}

fn require_backup(tree: &Tree) -> Result<(), Failure> {
    if !tree.list(BACKUPS_PREFIX, None, 1)?.is_empty() {
        return Ok(());
    }
    Err(Failure::refused(
        "the directory has no backup; check that it is mounted, that all brokers share it, and that \
         remote.store.url names it",
    ))
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem => Self::refused(format!(
                "{error}; let the broker's user read and write the directory"
            )),
            ErrorKind::NotADirectory => Self::refused(format!("{error}; check remote.store.url")),
            ErrorKind::InvalidInput => Self::refused(error.to_string()),
            ErrorKind::StorageFull | ErrorKind::QuotaExceeded => {
                Self::unavailable(format!("{error}; give the directory more space"))
            }
            _ => Self::unavailable(format!("{error}; check the directory's mount")),
        }
    }
}
