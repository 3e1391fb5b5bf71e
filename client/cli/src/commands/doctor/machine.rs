//! Checks this machine: its limits, and the disk for a broker's data.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;
use std::time::{Duration, Instant};

use super::finding::Finding;

/// A partition in use needs one or two file descriptors, and a connection needs one.
const OPEN_FILES_MIN: u64 = 10_000;
/// Linux's default. Each active segment that is memory-mapped needs one mapping.
const MAPS_MIN: u64 = 65_530;
/// The number of syncs to measure.
const SYNCS: usize = 32;
/// The sync time above which acks=all is slow, since every producer waits for the sync.
const SYNC_MAX: Duration = Duration::from_millis(20);

/// Checks the limits of processes started from this shell.
pub(super) fn limits() -> Vec<Finding> {
    let mut findings = Vec::new();
    if let Some(files) = open_files() {
        let detail = format!("up to {files} at once");
        findings.push(if files < OPEN_FILES_MIN {
            Finding::warning("open files", detail, "ulimit -n 100000, or LimitNOFILE= in the unit")
        } else {
            Finding::ok("open files", detail)
        });
    }
    if let Some(maps) = max_maps() {
        let detail = format!("vm.max_map_count is {maps}");
        findings.push(if maps < MAPS_MIN {
            Finding::warning("memory maps", detail, "sysctl vm.max_map_count=262144")
        } else {
            Finding::ok("memory maps", detail)
        });
    }
    findings
}

fn open_files() -> Option<u64> {
    let limits = fs::read_to_string("/proc/self/limits").ok()?;
    let line = limits.lines().find(|line| line.starts_with("Max open files"))?;
    let soft = line.split_whitespace().nth(3)?;
    if soft == "unlimited" { Some(u64::MAX) } else { soft.parse().ok() }
}

fn max_maps() -> Option<u64> {
    fs::read_to_string("/proc/sys/vm/max_map_count").ok()?.trim().parse().ok()
}

/// Measures the sync time of the directory's disk.
pub(super) fn disk(dir: &Path) -> Vec<Finding> {
    let check = format!("disk of {}", dir.display());
    match sync_time(dir) {
        Err(error) => {
            let advice = Some("use a directory that this user can write to".to_owned());
            vec![Finding::error(check, format!("cannot write there: {error}"), advice)]
        }
        Ok(median) => {
            let detail =
                format!("a sync of 4 KiB takes {} µs (median of {SYNCS})", median.as_micros());
            let advice = "acks=all waits for each sync: use a faster disk, or set write.caching=true on topics that may lose their last records in a power failure";
            vec![if median > SYNC_MAX {
                Finding::warning(check, detail, advice)
            } else {
                Finding::ok(check, detail)
            }]
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "measures the sync time")]
fn sync_time(dir: &Path) -> io::Result<Duration> {
    let path = dir.join(format!(".sapwood-doctor-{}", std::process::id()));
    let measured = (|| {
        let mut file = File::create(&path)?;
        let mut times = Vec::with_capacity(SYNCS);
        for _ in 0..SYNCS {
            let start = Instant::now();
            file.write_all(&[0; 4096])?;
            file.sync_data()?;
            times.push(start.elapsed());
        }
        times.sort_unstable();
        Ok(times[SYNCS / 2])
    })();
    // Remove the file even after an error.
    let _ = fs::remove_file(&path);
    measured
}
