//! Detects memory pressure: checks whether the page cache can still grow.
//!
//! While the machine has unused memory and the container is below its limit, a page that is read
//! from a device displaces no other page.

use std::fs;
use std::path::Path;

use rustix::system;

/// Memory is short if less than `1 / FREE_DIVISOR` of it is free. The system reserves about 1% for
/// itself.
const FREE_DIVISOR: u64 = 16;

/// Returns whether data that is read from now on displaces other data in the page cache.
pub(super) fn is_short() -> bool {
    let machine = system::sysinfo();
    is_short_of(machine.freeram, machine.totalram)
        || container().is_some_and(|(used, limit)| is_short_of(limit.saturating_sub(used), limit))
}

fn is_short_of(free: u64, total: u64) -> bool {
    free < total / FREE_DIVISOR
}

/// Returns the memory usage and limit of the process's control group, including the page cache, or
/// `None` if there is no limit.
fn container() -> Option<(u64, u64)> {
    let groups = fs::read_to_string("/proc/self/cgroup").ok()?;
    groups.lines().find_map(|line| {
        let mut parts = line.splitn(3, ':').skip(1);
        let controllers = parts.next()?;
        let group = parts.next()?;
        let (root, used, limit) = match controllers {
            "" => ("/sys/fs/cgroup", "memory.current", "memory.max"),
            "memory" => ("/sys/fs/cgroup/memory", "memory.usage_in_bytes", "memory.limit_in_bytes"),
            _ => return None,
        };
        let number =
            |dir: &Path, name| fs::read_to_string(dir.join(name)).ok()?.trim().parse().ok();
        // A container often sees only its own control group, which appears as the root.
        let own = Path::new(root).join(group.trim_start_matches('/'));
        [own.as_path(), Path::new(root)]
            .into_iter()
            .find_map(|dir| Some((number(dir, used)?, number(dir, limit)?)))
    })
}
