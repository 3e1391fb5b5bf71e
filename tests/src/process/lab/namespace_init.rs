//! The init process of the namespaces: a process that holds the resources of a laboratory, and removes them when the test
//! ends, however it ends.
//!
//! It is the first process in a PID namespace, so the kernel kills all processes in the
//! namespace when it ends. Networks are freed with their last process, mounts with their namespace,
//! loop devices with their mounts, and the disk images are in memory. Only a directory remains,
//! which the init process removes. The test holds a pipe open, and the init process knows that the test has
//! ended when that pipe closes.

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::namespaces::Namespaces;
use crate::process::wait;

const END_MAX: Duration = Duration::from_secs(20);

/// The init process's script. It unfreezes disks first: processes that write to a frozen disk cannot be
/// killed, and the disk would stay frozen. It hides the host's DNS servers, which are out of reach:
/// Java would wait for each of them.
const SCRIPT: &str = r#"
mount --bind /dev/null /etc/resolv.conf 2>/dev/null
mkdir "$1/images" && mount -t tmpfs images "$1/images" && echo ready || exit
read -r _
for disk in "$1"/disk-*; do fsfreeze --unfreeze "$disk" 2>/dev/null; done
kill -KILL -1 2>/dev/null
umount --lazy "$1"/disk-* "$1/images" 2>/dev/null
rm -rf "$1"
"#;

/// The init process, with its directory and namespaces.
#[derive(Debug)]
pub(crate) struct NamespaceInit {
    process: Child,
    dir: PathBuf,
    namespaces: Namespaces,
}

impl NamespaceInit {
    pub(crate) fn start() -> Result<Self> {
        let dir = tempfile::Builder::new().prefix("sapwood-lab-").tempdir();
        let dir = dir.context("a directory for the laboratory")?.keep();
        let mut process = Command::new("unshare")
            .args(["--net", "--mount", "--pid", "--fork", "sh", "-c", SCRIPT, "namespace-init"])
            .arg(&dir)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .context("run unshare (util-linux)")?;
        let mut output = String::new();
        let out = process.stdout.take().expect("stdout is piped");
        BufReader::new(out).read_line(&mut output).context("read from the init process")?;
        ensure!(output == "ready\n", "the init process exited with {}", process.wait()?);
        let namespaces = Namespaces::of_children(process.id())?;
        Ok(Self { process, dir, namespaces })
    }

    /// The laboratory's directory. File systems that are mounted there are visible only inside the
    /// laboratory.
    pub(crate) fn dir(&self) -> &Path {
        &self.dir
    }

    pub(crate) fn namespaces(&self) -> &Namespaces {
        &self.namespaces
    }
}

impl Drop for NamespaceInit {
    fn drop(&mut self) {
        drop(self.process.stdin.take());
        // The init process ends after all processes in its namespace. The test has already reaped those
        // that it started.
        let ended = || self.process.try_wait().ok().flatten();
        if let Err(late) = wait::until("the init process to exit", END_MAX, ended) {
            eprintln!("{}: {late}", self.dir.display());
        }
    }
}
