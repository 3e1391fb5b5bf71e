//! The directory with the generated files, and their permissions.

use std::fs::{self, OpenOptions, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt, chown, fchown};
use std::path::{Path, PathBuf};

use cli::Failure;
use client::properties::Properties;

use super::authority::Authority;

/// The Unix group that the packaged service runs as.
const SERVICE_GROUP: &str = "sapwood";

/// The users that may read a file. Its owner always can.
#[derive(Clone, Copy)]
pub(super) enum Readers {
    Owner,
    Brokers,
    Everyone,
}

pub(super) struct Files {
    /// The absolute path of the directory.
    pub(super) dir: PathBuf,
    /// The group that brokers run with, if they do not run as the owner of the files.
    group: Option<u32>,
}

impl Files {
    /// Opens the directory, or creates it. `group` is a name or a number; for root, the default is
    /// the group of the service.
    pub(super) fn open(dir: &Path, group: Option<&str>) -> Result<Self, Failure> {
        let unknown = |name| Failure::usage(format!("group {name:?} not found in /etc/group"));
        let group = match group {
            Some(name) => Some(group_id(name).ok_or_else(|| unknown(name))?),
            None => group_id(SERVICE_GROUP).filter(|_| rustix::process::geteuid().is_root()),
        };
        let open = || {
            if !dir.exists() {
                fs::create_dir_all(dir)?;
                // Override the umask, so that brokers can reach their files.
                fs::set_permissions(dir, Permissions::from_mode(0o755))?;
            }
            fs::canonicalize(dir)
        };
        let failed = |error| Failure::other(&format!("create {}", dir.display()), &error);
        Ok(Self { dir: open().map_err(failed)?, group })
    }

    /// Writes a new file. Fails if it exists.
    pub(super) fn create(&self, name: &str, text: &str, readers: Readers) -> Result<(), Failure> {
        self.create_at(&self.dir.join(name), text, readers)
    }

    fn create_at(&self, path: &Path, text: &str, readers: Readers) -> Result<(), Failure> {
        let (group, mode) = match (readers, self.group) {
            (Readers::Everyone, _) => (None, 0o644),
            (Readers::Brokers, Some(group)) => (Some(group), 0o640),
            (Readers::Brokers | Readers::Owner, _) => (None, 0o600),
        };
        let create = || -> io::Result<()> {
            let mut file =
                OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
            fchown(&file, None, group)?;
            file.set_permissions(Permissions::from_mode(mode))?;
            file.write_all(text.as_bytes())?;
            file.sync_all()
        };
        create().map_err(|error| {
            Failure::other(&format!("write {}", path.display()), &error)
                .advise("choose another directory, or remove the existing files")
        })
    }

    /// Writes a file, which may exist. In that case it keeps its owner and permissions. A broker
    /// never sees half of it. A symbolic link stays, and its target is replaced.
    pub(super) fn replace(&self, name: &str, text: &str, readers: Readers) -> Result<(), Failure> {
        let path = self.dir.join(name);
        let path = fs::canonicalize(&path).unwrap_or(path);
        let mut new = path.clone();
        new.as_mut_os_string().push(".new");
        // An interrupted run may have left this file. If it cannot be removed, `create` says so.
        let _ = fs::remove_file(&new);
        let old = fs::metadata(&path).ok();
        self.create_at(&new, text, if old.is_some() { Readers::Owner } else { readers })?;
        let replace = || -> io::Result<()> {
            if let Some(old) = old {
                chown(&new, Some(old.uid()), Some(old.gid()))?;
                fs::set_permissions(&new, old.permissions())?;
            }
            fs::rename(&new, &path)
        };
        replace().map_err(|error| Failure::other(&format!("replace {}", path.display()), &error))
    }

    /// Reads a file that an earlier run has written.
    pub(super) fn read(&self, name: &str) -> Result<String, Failure> {
        let path = self.dir.join(name);
        fs::read_to_string(&path).map_err(|error| {
            Failure::other(&format!("read {}", path.display()), &error)
                .advise("restore the file from your backup of this directory")
        })
    }

    /// Reads the authority whose key is in this file.
    pub(super) fn authority(&self, name: &str) -> Result<Authority, Failure> {
        Authority::new(Some(&self.read(name)?))
            .map_err(|error| Failure::other(&format!("use {name}"), &error))
    }

    /// Reads all `.properties` files that can be read.
    pub(super) fn properties(&self) -> Vec<Properties> {
        let paths =
            fs::read_dir(&self.dir).into_iter().flatten().flatten().map(|entry| entry.path());
        let paths = paths.filter(|path| path.extension().is_some_and(|end| end == "properties"));
        paths.filter_map(|path| Properties::parse(&fs::read(path).ok()?).ok()).collect()
    }
}

/// Looks a group up in `/etc/group`, since a static binary has no name service.
fn group_id(name: &str) -> Option<u32> {
    name.parse().ok().or_else(|| {
        let groups = fs::read_to_string("/etc/group").ok()?;
        let entry = groups.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))?;
        entry.split(':').nth(1)?.parse().ok()
    })
}
