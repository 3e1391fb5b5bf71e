//! Programs from Debian packages, unpacked into cargo's target directory instead of installed. This
//! needs no privileges, starts no services, and does not change the machine.

use super::install;
use crate::process::run_checked;
use anyhow::Result;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(600);

/// A directory into which packages were unpacked, with the same layout as `/`.
#[derive(Debug, Clone)]
pub struct Root(PathBuf);

impl Root {
    /// Unpacks these packages. Dependencies beyond a base system must be listed too.
    pub fn unpacked(name: &str, packages: &[&str]) -> Result<Self> {
        install::once(name, &packages.join(" "), |dir| unpack(dir, packages)).map(Self)
    }

    /// Returns the path of a file, given its path on an installed system without the leading slash.
    pub fn path(&self, path: &str) -> PathBuf {
        self.0.join(path)
    }

    /// Returns a command that runs this program with the unpacked shared libraries.
    pub fn command(&self, path: &str) -> Command {
        let mut command = Command::new(self.path(path));
        let triplet = format!("{}-linux-gnu", std::env::consts::ARCH);
        command.env("LD_LIBRARY_PATH", self.path("usr/lib").join(triplet));
        command
    }
}

fn unpack(dir: &Path, packages: &[&str]) -> Result<()> {
    if download(dir, packages).is_err() {
        // A newly created machine has no package lists yet.
        run_checked("apt-get update", Command::new("apt-get").args(["update", "-qq"]), LIMIT)?;
        download(dir, packages)?;
    }
    let mut shell = Command::new("sh");
    shell
        .current_dir(dir)
        .args(["-ec", "for package in *.deb; do dpkg -x \"$package\" .; rm \"$package\"; done"]);
    run_checked("dpkg -x", &mut shell, LIMIT).map(drop)
}

fn download(dir: &Path, packages: &[&str]) -> Result<()> {
    // When run as root, apt would download as an unprivileged user that cannot write to this
    // directory.
    let mut apt = Command::new("apt-get");
    apt.current_dir(dir).args(["download", "-qq", "-o", "APT::Sandbox::User=root"]).args(packages);
    run_checked("apt-get download", &mut apt, LIMIT).map(drop)
}
