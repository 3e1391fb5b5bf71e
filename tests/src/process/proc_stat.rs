//! CPU time and memory of a process, read from `/proc`.

use std::fs;
use std::path::PathBuf;

/// Clock ticks per second. Linux reports 100 to user space on every architecture.
const TICKS: f64 = 100.0;

/// The user and system time of a process and its threads, in seconds.
pub fn cpu_seconds(pid: u32) -> f64 {
    let stat = read(pid, "stat");
    let after_name = stat.rsplit_once(')').map_or("", |(_, rest)| rest);
    // Fields 14 and 15 of the line; the text after the name starts with field 3.
    after_name
        .split_whitespace()
        .skip(11)
        .take(2)
        .filter_map(|ticks| ticks.parse::<f64>().ok())
        .sum::<f64>()
        / TICKS
}

/// The resident memory of a process in bytes, without mapped files: a mapped log is page cache,
/// which the kernel can reclaim.
pub fn resident_bytes(pid: u32) -> u64 {
    status_bytes(pid, "RssAnon:")
}

/// The peak resident memory of a process since [`forget_peak_bytes`], in bytes, including mapped
/// files.
pub fn peak_bytes(pid: u32) -> u64 {
    status_bytes(pid, "VmHWM:")
}

/// Resets the peak to the current resident memory, and returns that.
pub fn forget_peak_bytes(pid: u32) -> u64 {
    let _best_effort =
        fs::write(PathBuf::from("/proc").join(pid.to_string()).join("clear_refs"), "5");
    peak_bytes(pid)
}

/// The bytes that a process has read from files and pipes with system calls, whether they were in
/// the page cache or not.
pub fn read_bytes(pid: u32) -> u64 {
    let io = read(pid, "io");
    io.lines().find_map(|line| line.strip_prefix("rchar: ")?.parse().ok()).unwrap_or_default()
}

fn status_bytes(pid: u32, name: &str) -> u64 {
    let status = read(pid, "status");
    let line = status.lines().find(|line| line.starts_with(name)).unwrap_or_default();
    line.split_whitespace().nth(1).and_then(|kib| kib.parse::<u64>().ok()).unwrap_or_default()
        * 1024
}

fn read(pid: u32, file: &str) -> String {
    fs::read_to_string(PathBuf::from("/proc").join(pid.to_string()).join(file)).unwrap_or_default()
}
