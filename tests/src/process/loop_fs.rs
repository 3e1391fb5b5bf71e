//! A small file system in a loop-mounted file, which a test can fill, or subject to a power cut.

use super::{run_checked, wait};
use anyhow::{Context, Result, bail};
use std::fs::{self, File};
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(60);
/// `EXT4_IOC_SHUTDOWN`, which XFS has too, and its flag to discard the journal too, so that
/// unsynced data is lost.
const SHUTDOWN: libc::c_ulong = 0x8004_587d;
const NO_LOG_FLUSH: u32 = 2;

/// A mounted file system. Dropping it unmounts it and removes its image.
#[derive(Debug)]
pub struct LoopFs {
    dir: TempDir,
    mounted: bool,
}

impl LoopFs {
    /// Creates and mounts an ext4 file system of this size. Fails without root and loop devices.
    pub fn mount(megabytes: u64) -> Result<Self> {
        Self::mount_as("ext4", megabytes)
    }

    /// Like [`LoopFs::mount`], with another type of file system.
    pub fn mount_as(kind: &str, megabytes: u64) -> Result<Self> {
        anyhow::ensure!(may_mount(), "this test needs root and loop devices");
        let dir = TempDir::new().context("a directory for the image")?;
        let mut fs = Self { dir, mounted: false };
        fs::create_dir(fs.path()).context("create the mount point")?;
        File::create(fs.image())?.set_len(megabytes << 20).context("create the image")?;
        let mkfs = format!("mkfs.{kind}");
        run_checked(&mkfs, Command::new(&mkfs).arg("-q").arg(fs.image()), LIMIT)?;
        fs.mount_image()?;
        Ok(fs)
    }

    /// The mount point.
    pub fn path(&self) -> PathBuf {
        self.dir.path().join("mounted")
    }

    /// Cuts the power: no unsynced data reaches the image, not even from the journal.
    pub fn cut_power(&self) -> Result<()> {
        shut_down(&self.path())
    }

    /// Restores the power: mounts the image again, and ext4 replays its journal.
    pub fn power_on(&mut self) -> Result<()> {
        // The descriptor that cut the power may still be open: a process that another test is
        // starting has a copy of it until its exec.
        let retried =
            wait::until_slowly("the file system to be unused", LIMIT, || self.unmount().ok());
        if retried.is_err() {
            self.unmount()?;
        }
        // A mount namespace of another test may still hold the dead file system, which would then
        // be mounted again. This detaches it.
        fs::remove_dir(self.path()).and_then(|()| fs::create_dir(self.path()))?;
        self.mount_image()
    }

    fn mount_image(&mut self) -> Result<()> {
        let mut mount = Command::new("mount");
        run_checked("mount", mount.args(["-o", "loop"]).arg(self.image()).arg(self.path()), LIMIT)?;
        self.mounted = true;
        Ok(())
    }

    fn unmount(&mut self) -> Result<()> {
        run_checked("umount", Command::new("umount").arg(self.path()), LIMIT)?;
        self.mounted = false;
        Ok(())
    }

    fn image(&self) -> PathBuf {
        self.dir.path().join("image")
    }
}

impl Drop for LoopFs {
    fn drop(&mut self) {
        if self.mounted && self.unmount().is_err() {
            // A file is still open. A lazy unmount takes effect when the file is closed.
            let lazily =
                run_checked("umount", Command::new("umount").arg("--lazy").arg(self.path()), LIMIT);
            if let Err(error) = lazily {
                eprintln!("cannot unmount {}: {error:#}", self.path().display());
            }
        }
    }
}

/// Cuts the power of the ext4 file system mounted at `root`.
pub(super) fn shut_down(root: &Path) -> Result<()> {
    let root = File::open(root).context("open the root of the file system")?;
    let flag = NO_LOG_FLUSH;
    if ioctl_shutdown(&root, &flag) != 0 {
        bail!("EXT4_IOC_SHUTDOWN: {}", std::io::Error::last_os_error());
    }
    Ok(())
}

/// Returns whether this user may mount images on this machine.
pub(super) fn may_mount() -> bool {
    // SAFETY: the call has no preconditions and cannot fail.
    #[expect(unsafe_code, reason = "a system call without arguments")]
    let is_root = unsafe { libc::geteuid() } == 0;
    is_root && Path::new("/dev/loop-control").exists()
}

#[expect(unsafe_code, reason = "cutting the power takes an ioctl")]
fn ioctl_shutdown(root: &File, flag: &u32) -> libc::c_int {
    // SAFETY: the descriptor is open for the duration of the call, and this ioctl reads one u32
    // through the pointer.
    unsafe { libc::ioctl(root.as_raw_fd(), SHUTDOWN, std::ptr::from_ref(flag)) }
}

/// Creates a file of this size, which takes up space until it is removed.
pub fn ballast(path: &Path, megabytes: u64) -> Result<()> {
    let mut fallocate = Command::new("fallocate");
    run_checked("fallocate", fallocate.args(["-l", &format!("{megabytes}M")]).arg(path), LIMIT)
        .map(drop)
}
