//! Metrics of the process: memory, CPU time, file descriptors and threads.
//!
//! The names are the standard ones of Prometheus client libraries, so that existing dashboards
//! work. The values come from `/proc`, so these metrics are only available on Linux.

use std::fs;

use super::definition::MetricDefinition;
use super::definitions::{
    DISK_READ, DISK_WRITTEN, PROCESS_CPU, PROCESS_FDS, PROCESS_MAX_FDS, PROCESS_MEMORY,
    PROCESS_START, PROCESS_THREADS,
};
use super::page::Page;

/// The unit of CPU time in `/proc` (`USER_HZ`), which is a hundredth of a second on all supported
/// Linux systems.
const TICKS_PER_SECOND: f64 = 100.0;

/// Adds the metrics of this process.
pub fn observe_process(page: &mut Page) {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let stat = fs::read_to_string("/proc/self/stat").unwrap_or_default();
    let system_stat = fs::read_to_string("/proc/stat").unwrap_or_default();
    let limits = fs::read_to_string("/proc/self/limits").unwrap_or_default();
    let io_stats = fs::read_to_string("/proc/self/io").unwrap_or_default();
    let open = fs::read_dir("/proc/self/fd").map(|entries| entries.count() as f64).ok();
    let mut add_sample = |definition: &'static MetricDefinition, value: Option<f64>| {
        if let Some(value) = value {
            page.sample(definition, &[], value);
        }
    };
    add_sample(&PROCESS_MEMORY, field(&status, "VmRSS:").map(|kilobytes| kilobytes * 1024.0));
    add_sample(&PROCESS_THREADS, field(&status, "Threads:"));
    add_sample(&PROCESS_MAX_FDS, field(&limits, "Max open files"));
    add_sample(&PROCESS_CPU, cpu_seconds(&stat));
    add_sample(&PROCESS_START, start_seconds(&stat, &system_stat));
    add_sample(&PROCESS_FDS, open);
    // Not available in every container.
    add_sample(&DISK_READ, field(&io_stats, "read_bytes:"));
    add_sample(&DISK_WRITTEN, field(&io_stats, "write_bytes:"));
}

/// Returns the first number after `name` at the start of a line.
fn field(text: &str, name: &str) -> Option<f64> {
    let line = text.lines().find_map(|line| line.strip_prefix(name))?;
    line.split_whitespace().next()?.parse().ok()
}

/// Returns the user and system time: the 14th and 15th fields of `/proc/self/stat`.
fn cpu_seconds(stat: &str) -> Option<f64> {
    Some(ticks(stat, 14)? + ticks(stat, 15)?)
}

/// Returns the start time. The 22nd field of `/proc/self/stat` gives it relative to the boot time.
fn start_seconds(stat: &str, system_stat: &str) -> Option<f64> {
    Some(field(system_stat, "btime")? + ticks(stat, 22)?)
}

/// Returns a field, converted from ticks to seconds. Parsing starts after the second field (the
/// process name), because that field may contain spaces.
fn ticks(stat: &str, number: usize) -> Option<f64> {
    let (_, rest) = stat.rsplit_once(')')?;
    let ticks: f64 = rest.split_whitespace().nth(number - 3)?.parse().ok()?;
    Some(ticks / TICKS_PER_SECOND)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_found_by_name() {
        assert_eq!(field("Name:\tx\nVmRSS:\t  2048 kB\n", "VmRSS:"), Some(2048.0));
        assert_eq!(
            field("Max open files            20000   20000  files", "Max open files"),
            Some(20_000.0)
        );
        assert_eq!(field("", "VmRSS:"), None);
    }

    #[test]
    fn cpu_time_is_found_after_a_process_name_with_blanks_and_brackets() {
        let stat = "1 (a b) c) S 1 1 1 0 -1 4194560 1 0 0 0 150 50 0 0 20 0 3 0";
        assert_eq!(cpu_seconds(stat), Some(2.0));
        let began = format!("{stat} 700");
        assert_eq!(start_seconds(&began, "cpu 1 2\nbtime 1000\n"), Some(1007.0));
        assert_eq!(cpu_seconds(""), None);
    }
}
