//! Files that were truncated or removed while the log was closed: it opens with what is left, and
//! reports what is missing.

use std::path::{Path, PathBuf};

use protocol::ids::Offset;
use storage::disk::{Disk, DiskFile, MemDisk, OpenMode};
use storage::log::{LogConfig, Lost, OpenContext};

use crate::support::{DIR, append, batch, mem_disk, open, open_context, open_with};

fn config() -> LogConfig {
    LogConfig { segment_bytes: 1000, ..LogConfig::default() }
}

fn segment(base: i64) -> PathBuf {
    Path::new(DIR).join(format!("{base:020}.log"))
}

/// Returns the records missing after `damage`, from a log that starts at `start` and has ten
/// records in segments of three.
fn lost_range(clean: bool, start: i64, damage: impl Fn(&MemDisk)) -> Option<(i64, i64)> {
    let disk = mem_disk();
    let mut log = open(&disk.any(), config());
    for time in 0..10 {
        append(&mut log, batch(&[time], 200)).expect("appended");
    }
    log.advance_start(Offset(start)).expect("within the log");
    if start > 2 {
        let removal = log.delete_before_start().expect("deleted").removal;
        removal.expect("a segment").run().expect("removed");
    }
    let end = log.close().expect("closed");
    damage(&disk);
    let open_context = OpenContext { log_start_offset: Offset(start), ..open_context(clean, end) };
    let (log, report) = open_with(&disk.any(), Path::new(DIR), config(), open_context);
    assert_eq!(report.lost, log.lost());
    // Open the log again, with the values that its checkpoints would now have.
    let recovery_point = log.end_offset();
    let log_start_offset = log.start_offset();
    let open_context = OpenContext { recovery_point, log_start_offset, ..open_context };
    drop(log);
    let again = open_with(&disk.any(), Path::new(DIR), config(), open_context).1.lost;
    assert_eq!(again, None, "it is reported once");
    report.lost.map(|Lost { from, up_to }| (from.get(), up_to.get()))
}

fn cut(disk: &MemDisk, base: i64, len: u64) {
    let file = disk.open(&segment(base), OpenMode::Write).expect("there");
    file.set_len(len).expect("truncated");
}

/// Missing records used to go unnoticed, after a clean shutdown as well as after a crash.
#[test]
fn missing_records_are_reported() {
    let size = batch(&[0], 200).size_in_bytes() as u64;
    for clean in [true, false] {
        let remove = |bases: &'static [i64]| {
            move |disk: &MemDisk| {
                for base in bases.iter() {
                    disk.remove_file(&segment(*base)).expect("removed");
                }
            }
        };
        assert_eq!(lost_range(clean, 0, |_| ()), None);
        assert_eq!(lost_range(clean, 4, |_| ()), None, "deleted records are not missing");
        assert_eq!(lost_range(clean, 0, remove(&[9])), Some((9, 10)));
        assert_eq!(lost_range(clean, 0, remove(&[6, 9])), Some((6, 10)));
        assert_eq!(lost_range(clean, 0, |disk| cut(disk, 9, size / 2)), Some((9, 10)));
        assert_eq!(lost_range(clean, 0, |disk| cut(disk, 9, 0)), Some((9, 10)));
    }
    assert_eq!(lost_range(true, 4, remove_first), Some((4, 6)));
}

fn remove_first(disk: &MemDisk) {
    disk.remove_file(&segment(3)).expect("removed");
}

#[test]
fn a_flipped_length_in_the_last_batch_is_not_a_torn_tail() {
    for bit in 0..32 {
        let disk = mem_disk();
        let last = batch(&[0], 200);
        let length = (last.header().batch_length ^ (1 << bit)).to_be_bytes();
        append(&mut open(&disk.any(), config()), last).expect("appended");
        let file = disk.open(&segment(0), OpenMode::Write).expect("there");
        file.write_at(&[std::io::IoSlice::new(&length)], 8).expect("damaged");
        file.sync().expect("synced");
        let (log, _) =
            open_with(&disk.any(), Path::new(DIR), config(), open_context(false, Offset::ZERO));
        assert_eq!(log.suspect_from(), Some(Offset::ZERO), "bit {bit}");
        assert!(disk.info(&segment(0).with_extension("damaged")).is_ok(), "bit {bit}");
    }
}

/// Recovery used to panic when it indexed such a batch.
#[test]
fn an_offset_beyond_the_reach_of_the_indexes_is_damage() {
    for clean in [true, false] {
        let flip = |disk: &MemDisk| disk.corrupt(&segment(9), 2).expect("there");
        assert_eq!(lost_range(clean, 0, flip), Some((9, 10)));
    }
}

#[test]
fn a_lost_sector_that_ends_within_a_length_is_a_torn_tail() {
    let disk = mem_disk();
    let mut log = open(&disk.any(), LogConfig::default());
    // The second batch begins 11 bytes before the end of a sector, and its length has one bit in
    // them.
    let first = (0..501).map(|len| batch(&[1], len)).find(|it| it.size_in_bytes() == 501);
    for batch in [first.expect("a batch of that size"), batch(&[1], 300)] {
        append(&mut log, batch).expect("the disk has space");
    }
    drop(log);
    let file = disk.open(&segment(0), OpenMode::Write);
    file.and_then(|file| file.zero(501..512)).expect("the segment");
    let log = open(&disk.any(), LogConfig::default());
    assert_eq!((log.end_offset(), log.suspect_from()), (Offset(1), None));
}
