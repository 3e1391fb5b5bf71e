//! Empty logs, and logs that only seem empty because their segments are missing.

use std::path::{Path, PathBuf};

use protocol::ids::{Offset, TimestampMs};
use storage::disk::{Disk, MemDisk, OpenMode};
use storage::files::{Budget, OpenFiles};
use storage::log::{Log, LogConfig, OpenError};

use crate::support::{
    DIR, append, batch, flush, in_epoch, mem_disk, open, open_context, open_with, read_all,
};

/// A truncation used to leave the segment's age unchanged, even if it removed all records. The next
/// append then tried to begin a segment whose name was already taken.
#[test]
fn a_log_truncated_to_nothing_accepts_appends() {
    let disk = mem_disk();
    let mut log = open(&disk.any(), LogConfig { segment_ms: 1000, ..LogConfig::default() });
    append(&mut log, batch(&[1], 100)).expect("appended");
    log.truncate_to(Offset::ZERO, |_| Ok(())).expect("truncated");
    let mut later = in_epoch(0);
    later.now = TimestampMs(5000);
    log.append_leader(vec![batch(&[1], 100)], later).expect("appended");
    assert_eq!(log.segments().count(), 1);
}

fn try_open(disk: &MemDisk, dir: &str, clean: bool, point: Offset) -> Result<Offset, OpenError> {
    let files = OpenFiles::new(disk.any(), Budget::default());
    let opened =
        Log::open(&files, Path::new(dir), LogConfig::default(), open_context(clean, point));
    opened.map(|(log, _)| log.end_offset())
}

/// A log without its segments used to restart at offset 0: consumers lost their position, and the
/// old files, once restored, conflicted with the new ones.
#[test]
fn a_log_without_its_segments_is_unchanged_and_opens_when_they_are_back() {
    let disk = mem_disk();
    let config = LogConfig { segment_bytes: 1000, ..LogConfig::default() };
    let mut log = open(&disk.any(), config);
    for time in 0..7 {
        append(&mut log, batch(&[time], 200)).expect("appended");
    }
    let end = log.close().expect("closed");
    let bases = [0, 3, 6].map(|base| format!("{base:020}.log"));
    let moved = |name: &String| (Path::new(DIR).join(name), PathBuf::from("data").join(name));
    for (here, there) in bases.iter().map(moved) {
        disk.rename(&here, &there).expect("moved away");
    }
    disk.open(&Path::new(DIR).join("litter.tmp"), OpenMode::Create).expect("made");

    let before = disk.changes();
    for (dir, clean) in [(DIR, true), (DIR, false), ("data/gone-0", false)] {
        let refused = try_open(&disk, dir, clean, end).expect_err("the segments are gone");
        assert!(matches!(refused, OpenError::Gone { up_to } if up_to == end), "{refused}");
    }
    assert_eq!(disk.changes(), before, "nothing is created or removed");

    for (here, there) in bases.iter().map(moved) {
        disk.rename(&there, &here).expect("moved back");
    }
    assert_eq!(try_open(&disk, DIR, false, end).expect("the segments are back"), end);
}

/// A full truncation used to leave the directory without any segment for a moment.
#[test]
fn a_log_that_starts_over_opens_after_a_power_cut() {
    for (start, seed) in [0, 30].into_iter().flat_map(|start| (0..8).map(move |seed| (start, seed)))
    {
        for cut in 0.. {
            let disk = mem_disk();
            let config = LogConfig { segment_bytes: 1000, ..LogConfig::default() };
            let mut log = open(&disk.any(), config);
            for time in 0..7 {
                append(&mut log, batch(&[time], 200)).expect("appended");
            }
            flush(&mut log);
            disk.cut_power_after(cut);
            let has_started = log.truncate_fully_and_start_at(Offset(start), |_| Ok(())).is_ok();
            drop(log);
            disk.crash(seed);
            let open_context = open_context(false, Offset(7));
            let (log, recovery) = open_with(&disk.any(), Path::new(DIR), config, open_context);
            // Only a start below the recovery point lowers it.
            assert!(start < 7 || recovery.lost.is_none(), "cut {cut}, seed {seed}: {recovery:?}");
            if has_started {
                assert_eq!((log.start_offset(), log.end_offset()), (Offset(start), Offset(start)));
                break;
            }
            assert!(read_all(&log, log.start_offset()).len() <= 7, "cut {cut}, seed {seed}");
        }
    }
}
