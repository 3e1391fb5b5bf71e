//! The disk of a host: a small ext4 file system in memory, which a test can fill, freeze, or
//! subject to a power cut.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};

use super::namespaces::Namespaces;
use super::network::Host;
use crate::process::loop_fs::{ballast, shut_down};
use crate::process::run_checked;

const LIMIT: Duration = Duration::from_secs(60);

/// A disk.
#[derive(Debug)]
pub struct Disk {
    namespaces: Namespaces,
    image: PathBuf,
    path: PathBuf,
    hangs: bool,
}

impl Disk {
    pub(super) fn new(
        dir: &Path,
        host: Host,
        namespaces: &Namespaces,
        megabytes: u64,
    ) -> Result<Self> {
        let image = dir.join("images").join(host.0.to_string());
        let path = dir.join(format!("disk-{}", host.0));
        fs::create_dir(&path).context("create the mount point")?;
        let disk = Self { namespaces: namespaces.clone(), image, path, hangs: false };
        let created = disk.namespaces.run(|| File::create(&disk.image)?.set_len(megabytes << 20));
        created.context("create the image")?;
        disk.format()?;
        disk.mount()?;
        Ok(disk)
    }

    /// The mount point on the host.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The free space, in megabytes.
    pub fn free(&self) -> Result<u64> {
        let stats = self.namespaces.run(|| rustix::fs::statvfs(&self.path)).context("statvfs")?;
        Ok((stats.f_bavail * stats.f_frsize).div_ceil(1 << 20))
    }

    /// Fills the disk, except for this many megabytes. A disk with less free space stays as it is.
    pub fn fill(&self, left: u64) -> Result<()> {
        let more = self.free()?.saturating_sub(left);
        self.namespaces.run(|| {
            let taken = fs::metadata(self.ballast()).map_or(0, |file| file.len() >> 20);
            ballast(&self.ballast(), taken + more)
        })
    }

    /// Frees the space again, and syncs so that the change survives a power cut.
    pub fn free_space(&self) -> Result<()> {
        let removed = self.namespaces.run(|| {
            fs::remove_file(self.ballast())?;
            File::open(&self.path)?.sync_all()
        });
        removed.context("remove the ballast file")
    }

    /// Freezes the disk: processes that write to it block, and cannot be killed meanwhile.
    pub fn hang(&mut self) -> Result<()> {
        self.freeze("--freeze")?;
        self.hangs = true;
        Ok(())
    }

    /// Unfreezes the disk. Nothing is lost.
    pub fn resume(&mut self) -> Result<()> {
        if std::mem::take(&mut self.hangs) {
            self.freeze("--unfreeze")?;
        }
        Ok(())
    }

    /// Cuts the power: unsynced data is lost, and processes that use the disk get errors until they
    /// end.
    pub fn cut_power(&mut self) -> Result<()> {
        self.resume()?;
        self.namespaces.run(|| shut_down(&self.path))
    }

    /// Restores the power. No process may be using the disk.
    pub fn power_on(&self) -> Result<()> {
        self.unmount()?;
        self.mount()
    }

    /// Puts an empty disk in its place. No process may be using the disk.
    pub fn replace(&self) -> Result<()> {
        self.unmount()?;
        self.format()?;
        self.mount()
    }

    fn format(&self) -> Result<()> {
        let mut mkfs = Command::new("mkfs.ext4");
        mkfs.args(["-q", "-F"]).arg(&self.image);
        self.namespaces.run(|| run_checked("mkfs.ext4", &mut mkfs, LIMIT)).map(drop)
    }

    fn unmount(&self) -> Result<()> {
        let mut umount = Command::new("umount");
        umount.arg(&self.path);
        self.namespaces.run(|| run_checked("umount", &mut umount, LIMIT)).map(drop)
    }

    fn mount(&self) -> Result<()> {
        let mut mount = Command::new("mount");
        mount.args(["-o", "loop"]).arg(&self.image).arg(&self.path);
        self.namespaces.run(|| run_checked("mount", &mut mount, LIMIT)).map(drop)
    }

    fn freeze(&self, how: &str) -> Result<()> {
        let mut fsfreeze = Command::new("fsfreeze");
        fsfreeze.arg(how).arg(&self.path);
        self.namespaces.run(|| run_checked("fsfreeze", &mut fsfreeze, LIMIT)).map(drop)
    }

    fn ballast(&self) -> PathBuf {
        self.path.join("ballast")
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // Unfreeze the disk, or a process that is blocked on it could not be killed and reaped.
        if let Err(error) = self.resume() {
            eprintln!("cannot unfreeze {}: {error:#}", self.path.display());
        }
    }
}
