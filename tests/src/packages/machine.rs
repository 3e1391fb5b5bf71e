//! A Debian system that is booted with systemd, and has rpm, Docker and Podman. It has its own
//! processes and network, so its services can use their usual ports.

use super::CleanRoot;
use crate::process::{Cgroup, Child, run_checked, wait};
use anyhow::{Context, Result};
use std::env::consts::ARCH;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(600);

const PACKAGES: &[&str] = &[
    "systemd",
    "systemd-container",
    "dbus",
    // Our packages recommend it, and a machine cannot download it.
    "ca-certificates",
    "rpm",
    "docker.io",
    "podman",
    "netavark",
    "skopeo",
    "curl",
];

/// Runs in new namespaces, and gives the machine a cgroup tree of its own.
const BOOT: &str = r#"
    mount -t tmpfs tmpfs /run
    umount --recursive --lazy /sys/fs/cgroup
    mount -t cgroup2 none /sys/fs/cgroup
    LD_LIBRARY_PATH=$1/usr/lib/$2-linux-gnu/systemd SYSTEMD_SECCOMP=0 exec "$1/usr/bin/systemd-nspawn" --directory "$1" --boot \
        --register=no --keep-unit --link-journal=no --console=passive --private-network --capability=all
"#;

/// A running machine. It is killed and deleted when it is dropped.
#[derive(Debug)]
pub struct Machine {
    unshare: Child,
    /// The process id of its systemd, as seen from outside.
    init: String,
    _cgroup: Cgroup,
    root: CleanRoot,
}

impl Machine {
    /// Boots a machine. Only the root user can do that.
    pub fn boot() -> Result<Self> {
        let root = CleanRoot::make("debian-machine", PACKAGES)?;
        // Docker then starts when it is first used.
        root.sh("systemctl disable docker.service containerd.service")?;
        let cgroup = Cgroup::create()?;
        let mut command = cgroup.command();
        command.args([
            "unshare",
            "--mount",
            "--cgroup",
            "--pid",
            "--fork",
            "--kill-child",
            "--mount-proc",
        ]);
        command.args(["sh", "-ec", BOOT, "boot"]).arg(&root.root).arg(ARCH);
        let unshare = Child::start("the machine", &mut command, &root.path("boot.log"))?;
        let child = |pid: String| {
            let children = fs::read_to_string(format!("/proc/{pid}/task/{pid}/children")).ok()?;
            children.split_whitespace().next().map(str::to_owned)
        };
        let booted = || {
            let init = child(child(unshare.pid().to_string())?)?;
            Path::new(&format!("/proc/{init}/root/run/dbus/system_bus_socket"))
                .exists()
                .then_some(())?;
            (fs::read_to_string(format!("/proc/{init}/comm")).ok()? == "systemd\n").then_some(init)
        };
        let init = wait::until("systemd", LIMIT, booted).with_context(|| unshare.output_tail())?;
        Ok(Self { unshare, init, _cgroup: cgroup, root })
    }

    /// The process id of its systemd, with which `nsenter` enters the machine.
    pub fn init(&self) -> &str {
        &self.init
    }

    /// Copies a file or a directory to `path`, which has no leading slash.
    pub fn copy(&self, source: &Path, path: &str) {
        let mut copy = Command::new("cp");
        copy.args(["--recursive", "--dereference"]).arg(source).arg(self.root.path(path));
        run_checked("cp", &mut copy, LIMIT).unwrap_or_else(|error| panic!("{error:#}"));
    }

    /// Runs a shell script as root, and returns its output.
    pub fn try_sh(&self, script: &str) -> Result<String> {
        let mut command = Command::new("nsenter");
        command
            .args(["--all", "--target", &self.init])
            .env_clear()
            .env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin");
        command.args([
            "systemd-run",
            "--wait",
            "--pipe",
            "--quiet",
            "--collect",
            "--property=KillMode=process",
        ]);
        // systemd replaces variables in the command line, and `$$` with `$`.
        command.args(["--uid=root", "sh", "-ec", &script.replace('$', "$$")]);
        run_checked("a shell on the machine", &mut command, LIMIT)
    }

    /// Like [`Machine::try_sh`], but panics if the script fails.
    pub fn sh(&self, script: &str) -> String {
        self.try_sh(script).unwrap_or_else(|error| panic!("{error:#}\n{}", self.journal()))
    }

    /// Repeats a script until it succeeds, and returns its output.
    pub fn until(&self, script: &str) -> String {
        let attempt = || self.try_sh(&format!("({script}) || {{ sleep 1; exit 1; }}")).ok();
        wait::until(script, LIMIT / 4, attempt).unwrap_or_else(|_| self.sh(script))
    }

    fn journal(&self) -> String {
        self.try_sh("journalctl --lines 40 --output cat")
            .unwrap_or_else(|_| self.unshare.output_tail())
    }
}
