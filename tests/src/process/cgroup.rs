//! Control groups. Only the root user can create them.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};
use tempfile::TempDir;

use super::{run_checked, wait};

const ROOT: &str = "/sys/fs/cgroup";
/// The time limit for the processes of a group to exit.
const EXIT_LIMIT: Duration = Duration::from_secs(30);

/// A cgroup that is removed with its descendants when it is dropped.
#[derive(Debug)]
pub struct Cgroup(TempDir);

impl Cgroup {
    /// Creates a group of version 2, without limits.
    pub fn create() -> Result<Self> {
        let mounts = ["/sys/fs/cgroup/unified", ROOT].map(Path::new);
        let mount = mounts.into_iter().find(|mount| mount.join("cgroup.procs").exists());
        Self::below(mount.context("cgroup2 is not mounted")?)
    }

    /// Creates a group whose processes are killed if they need more than this many bytes.
    pub fn with_memory(bytes: u64) -> Result<Self> {
        let version_1 = Path::new(ROOT).join("memory");
        let (group, limit, swap) = if version_1.exists() {
            (Self::below(&version_1)?, "memory.limit_in_bytes", "memory.swappiness")
        } else {
            (Self::below(Path::new(ROOT))?, "memory.max", "memory.swap.max")
        };
        fs::write(group.0.path().join(limit), bytes.to_string()).context("limit the memory")?;
        let _fails_without_swap = fs::write(group.0.path().join(swap), "0");
        Ok(group)
    }

    /// Returns a command that enters the group, and then runs its arguments as a program.
    pub fn command(&self) -> Command {
        let mut command = Command::new("sh");
        command.args(["-ec", r#"echo $$ > "$0/cgroup.procs"; exec "$@""#]).arg(self.0.path());
        command
    }

    fn below(mount: &Path) -> Result<Self> {
        TempDir::with_prefix_in("sapwood-test-", mount).map(Self).context("create a cgroup")
    }
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        // A cgroup cannot be removed until its processes have exited.
        let mut find = Command::new("find");
        find.arg(self.0.path()).args(["-type", "d", "-delete"]);
        let remove = || run_checked("find", &mut find, EXIT_LIMIT).ok();
        drop(wait::until("an empty cgroup", EXIT_LIMIT, remove));
    }
}
