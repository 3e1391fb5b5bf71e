//! The names on a simulated disk: those that are visible, and those that a power cut would leave.
//!
//! Names and open handles keep their files alive. A file's memory is freed when its last handle is
//! closed and no name is left, not even one that a power cut could restore. A removed name can be
//! restored until its directory is synced.

use std::collections::BTreeMap;
use std::io;
use std::path::{Component, Path};
use std::sync::{Arc, Mutex};

use protocol::ids::TimestampMs;

use super::content::{Content, Saved};
use super::{DirEntry, SplitMix64};
use crate::lock;

/// A file, independent of its names.
#[derive(Debug)]
pub(super) struct Inode {
    pub(super) content: Content,
    /// The disk's eviction count at the time when the file's pages were last read into memory.
    pub(super) warm_since: u64,
    /// The value of the disk's `incarnation` counter (power cuts and process exits) when the file
    /// was locked, or `None` if it is unlocked.
    pub(super) locked_in: Option<u64>,
    /// The index of its [volume](super::volume).
    pub(super) volume: Option<usize>,
}

/// A copy of a directory and everything in it, outside any tree.
pub(super) type Copied = Arc<Mutex<Directory>>;

/// The file or directory that a name refers to.
#[derive(Clone, Debug)]
enum Node {
    File(Arc<Mutex<Inode>>),
    Directory(Arc<Mutex<Directory>>),
}

type Names = BTreeMap<String, Node>;
/// Names that change together: a rename removes one name and adds another in a single step.
type Step = Vec<(String, Option<Node>)>;

#[derive(Debug, Default)]
pub(super) struct Directory {
    now: Names,
    durable: Names,
    /// The steps from `durable` to `now`, in order, each with its change number.
    pending: Vec<(u64, Step)>,
}

/// All files and directories that have a name.
#[derive(Debug, Default)]
pub(super) struct Tree {
    root: Arc<Mutex<Directory>>,
    /// The number of changes so far. The power can be cut at each of them.
    pub(super) changes: u64,
    /// The change number up to which the file system's journal of names and lengths is durable.
    journaled: u64,
}

impl Directory {
    fn step(&mut self, change: u64, step: Step) {
        apply(&mut self.now, step.clone());
        self.pending.push((change, step));
    }

    fn sync(&mut self) {
        for (_, step) in self.pending.drain(..) {
            apply(&mut self.durable, step);
        }
    }

    /// Keeps a random prefix of the unsynced steps: file systems journal names in order. Returns
    /// the last change that is kept.
    fn crash(&mut self, random: &mut SplitMix64) -> u64 {
        if self.pending.is_empty() {
            return 0;
        }
        let mut last = 0;
        let kept = random.below(self.pending.len() as u64 + 1) as usize;
        for (change, step) in self.pending.drain(..).take(kept) {
            apply(&mut self.durable, step);
            last = change;
        }
        self.now.clone_from(&self.durable);
        last
    }
}

fn apply(names: &mut Names, step: Step) {
    for (name, node) in step {
        match node {
            Some(node) => names.insert(name, node),
            None => names.remove(&name),
        };
    }
}

impl Tree {
    pub(super) fn find_file(&self, path: &Path) -> io::Result<Arc<Mutex<Inode>>> {
        match self.find(path)? {
            Node::File(inode) => Ok(inode),
            Node::Directory(_) => Err(io::ErrorKind::IsADirectory.into()),
        }
    }

    pub(super) fn create_file(
        &self,
        path: &Path,
        now: TimestampMs,
        warm_since: u64,
        volume: Option<usize>,
    ) -> io::Result<Arc<Mutex<Inode>>> {
        let inode = Inode { content: Content::new(now), warm_since, locked_in: None, volume };
        let inode = Arc::new(Mutex::new(inode));
        self.link(path, Node::File(inode.clone()))?;
        Ok(inode)
    }

    pub(super) fn create_dir(&self, path: &Path) -> io::Result<()> {
        if self.find(path).is_ok() {
            return Ok(());
        }
        if let Some(parent) = path.parent() {
            self.create_dir(parent)?;
        }
        self.link(path, Node::Directory(Arc::default()))
    }

    pub(super) fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        let directory = self.directory(dir)?;
        let entry = |(name, node): (&String, &Node)| DirEntry {
            name: name.clone(),
            is_dir: matches!(node, Node::Directory(_)),
        };
        Ok(lock(&directory).now.iter().map(entry).collect())
    }

    pub(super) fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let node = self.find(from)?;
        let (old_dir, old_name) = self.parent(from)?;
        let (new_dir, new_name) = self.parent(to)?;
        if Arc::ptr_eq(&old_dir, &new_dir) {
            lock(&old_dir).step(self.changes, vec![(old_name, None), (new_name, Some(node))]);
        } else {
            lock(&new_dir).step(self.changes, vec![(new_name, Some(node))]);
            lock(&old_dir).step(self.changes, vec![(old_name, None)]);
        }
        Ok(())
    }

    pub(super) fn remove(&self, path: &Path) -> io::Result<()> {
        self.find(path)?;
        let (dir, name) = self.parent(path)?;
        lock(&dir).step(self.changes, vec![(name, None)]);
        Ok(())
    }

    pub(super) fn sync_dir(&mut self, dir: &Path) -> io::Result<()> {
        lock(&*self.directory(dir)?).sync();
        self.journaled = self.changes;
        Ok(())
    }

    /// Returns the files whose names are certain to survive a power cut. There are none if the
    /// directory itself might not survive.
    pub(super) fn saved_files(&self, dir: &Path) -> Vec<(String, Saved)> {
        let files = self.saved_entries(dir).into_iter().filter_map(|(name, node)| match node {
            Node::File(inode) => Some((name, lock(&inode).content.saved())),
            Node::Directory(_) => None,
        });
        files.collect()
    }

    /// Like [`Self::saved_files`], but returns the subdirectories.
    pub(super) fn saved_subdirs(&self, dir: &Path) -> Vec<String> {
        let entries = self.saved_entries(dir).into_iter();
        entries
            .filter(|(_, node)| matches!(node, Node::Directory(_)))
            .map(|(name, _)| name)
            .collect()
    }

    fn saved_entries(&self, dir: &Path) -> Vec<(String, Node)> {
        let mut directory = self.root.clone();
        for component in dir.components() {
            let Component::Normal(name) = component else { continue };
            let next = name.to_str().and_then(|name| lock(&directory).durable.get(name).cloned());
            let Some(Node::Directory(next)) = next else { return Vec::new() };
            directory = next;
        }
        lock(&directory).durable.clone().into_iter().collect()
    }

    /// Returns a copy of a directory as readers see it. Everything in the copy is durable.
    pub(super) fn copy(&self, directory: &Path) -> Option<Copied> {
        self.directory(directory).ok().map(|directory| copy(&lock(&directory)))
    }

    /// Replaces a directory with a copy of `content`, or removes it. This is durable, together with
    /// all earlier changes in the parent directory.
    pub(super) fn restore(&self, directory: &Path, content: Option<&Copied>) {
        let Ok((parent_dir, name)) = self.parent(directory) else { return };
        let node = content.map(|content| Node::Directory(copy(&lock(content))));
        let mut parent_dir = lock(&parent_dir);
        parent_dir.step(self.changes, vec![(name, node)]);
        parent_dir.sync();
    }

    /// Returns the total size of all named files below a directory, including allocated space.
    pub(super) fn bytes(&self, directory: &Path) -> u64 {
        let mut bytes = 0;
        let Ok(directory) = self.directory(directory) else { return 0 };
        each_directory(&directory, &mut |directory| {
            for node in directory.now.values() {
                if let Node::File(inode) = node {
                    bytes += lock(inode).content.len();
                }
            }
        });
        bytes
    }

    /// Returns the number of named files and directories.
    pub(super) fn inodes(&self) -> u64 {
        let mut inodes = 0;
        each_directory(&self.root, &mut |directory| inodes += directory.now.len() as u64);
        inodes
    }

    pub(super) fn crash(&mut self, random: &mut SplitMix64) {
        let journaled = &mut self.journaled;
        each_directory(&self.root, &mut |directory| {
            *journaled = directory.crash(random).max(*journaled)
        });
        each_directory(&self.root, &mut |directory| {
            for node in directory.now.values() {
                if let Node::File(inode) = node {
                    lock(inode).content.crash(*journaled, random);
                }
            }
        });
    }

    fn link(&self, path: &Path, node: Node) -> io::Result<()> {
        let (dir, name) = self.parent(path)?;
        lock(&dir).step(self.changes, vec![(name, Some(node))]);
        Ok(())
    }

    fn find(&self, path: &Path) -> io::Result<Node> {
        let mut found = Node::Directory(self.root.clone());
        for component in path.components() {
            let Component::Normal(name) = component else { continue };
            let name = name.to_str().ok_or(io::ErrorKind::InvalidInput)?;
            let Node::Directory(directory) = found else {
                return Err(io::ErrorKind::NotADirectory.into());
            };
            found = lock(&directory).now.get(name).cloned().ok_or(io::ErrorKind::NotFound)?;
        }
        Ok(found)
    }

    fn parent(&self, path: &Path) -> io::Result<(Arc<Mutex<Directory>>, String)> {
        let name =
            path.file_name().and_then(|name| name.to_str()).ok_or(io::ErrorKind::InvalidInput)?;
        Ok((self.directory(path.parent().unwrap_or(Path::new("")))?, name.to_owned()))
    }

    fn directory(&self, path: &Path) -> io::Result<Arc<Mutex<Directory>>> {
        match self.find(path)? {
            Node::Directory(directory) => Ok(directory),
            Node::File(_) => Err(io::ErrorKind::NotADirectory.into()),
        }
    }
}

fn copy(directory: &Directory) -> Copied {
    let copied = |node: &Node| match node {
        Node::File(inode) => {
            let Inode { content, warm_since, volume, .. } = &*lock(inode);
            let warm_since = *warm_since;
            let volume = *volume;
            let inode = Inode { content: content.copy(), warm_since, locked_in: None, volume };
            Node::File(Arc::new(Mutex::new(inode)))
        }
        Node::Directory(inner) => Node::Directory(copy(&lock(inner))),
    };
    let now: Names =
        directory.now.iter().map(|(name, node)| (name.clone(), copied(node))).collect();
    Arc::new(Mutex::new(Directory { durable: now.clone(), now, pending: Vec::new() }))
}

/// Calls `visit` for a directory, and then recursively, in name order, for the subdirectories that
/// exist after that call.
fn each_directory(directory: &Mutex<Directory>, visit: &mut impl FnMut(&mut Directory)) {
    let mut directory = lock(directory);
    visit(&mut directory);
    for node in directory.now.values() {
        if let Node::Directory(inner) = node {
            each_directory(inner, visit);
        }
    }
}
