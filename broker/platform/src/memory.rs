//! The memory that this process may use: that of the machine, or the limit of its control group.

use std::fs;
use std::path::Path;
use std::process::Command;

/// The size that is assumed if the system does not report one.
const UNKNOWN_BYTES: usize = 2 << 30;

/// Returns the memory in bytes.
pub(crate) fn of_process() -> usize {
    let machine = if cfg!(target_os = "macos") { of_mac() } else { of_linux() };
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let limits = groups.lines().filter_map(|line| group_limit(Path::new("/sys/fs/cgroup"), line));
    limits.fold(machine.unwrap_or(UNKNOWN_BYTES), usize::min)
}

fn of_linux() -> Option<usize> {
    let lines = fs::read_to_string("/proc/meminfo").ok()?;
    let total = lines.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    total.split_whitespace().next()?.parse::<usize>().ok()?.checked_mul(1024)
}

fn of_mac() -> Option<usize> {
    let output = Command::new("/usr/sbin/sysctl").args(["-n", "hw.memsize"]).output().ok()?;
    String::from_utf8_lossy(&output.stdout).trim().parse().ok()
}

/// Returns the lowest limit of the group in a line of `/proc/self/cgroup` and of its ancestors. A
/// container often sees its own group as the root.
fn group_limit(root: &Path, line: &str) -> Option<usize> {
    let mut parts = line.splitn(3, ':').skip(1);
    let (root, file) = match parts.next()? {
        "" => (root.to_owned(), "memory.max"),
        "memory" => (root.join("memory"), "memory.limit_in_bytes"),
        _ => return None,
    };
    let group = Path::new(parts.next()?.trim_start_matches('/'));
    let limit = |dir: &Path| -> Option<usize> {
        fs::read_to_string(root.join(dir).join(file)).ok()?.trim().parse().ok()
    };
    group.ancestors().filter_map(limit).min()
}
