//! Copies of a log dir that mix the files of two moments, as `cp`, `rsync` and restores leave them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use protocol::ids::Offset;
use storage::disk::{Disk, MemDisk, read_file, write_file};
use storage::journal::{DIR_NAME, LogId};
use storage::log::Log;

use super::{LOGS, Machine, partition, records, seeds};
use crate::support::mem_disk;

type Files = BTreeMap<PathBuf, Vec<u8>>;

/// A log dir at one moment.
struct Snapshot {
    files: Files,
    /// The records of each log, including those that a compaction has removed.
    written: [BTreeMap<Offset, i64>; LOGS],
}

impl Snapshot {
    fn of(machine: &Machine) -> Self {
        let root = Path::new("data");
        let mut files = Files::new();
        let names = (0..LOGS).map(|at| partition(at).to_string()).chain([DIR_NAME.into()]);
        for dir in names.map(|name| root.join(name)).chain([root.into()]) {
            for entry in machine.disk.list(&dir).into_iter().flatten().filter(|it| !it.is_dir) {
                let path = dir.join(entry.name);
                files
                    .insert(path.clone(), read_file(&machine.disk.any(), &path).expect("the file"));
            }
        }
        Self { files, written: machine.written.clone() }
    }

    fn only(&self, is_wanted: impl Fn(&Path) -> bool) -> impl Iterator<Item = (PathBuf, Vec<u8>)> {
        self.files.clone().into_iter().filter(move |(path, _)| is_wanted(path))
    }
}

fn is_id(path: &Path) -> bool {
    path.file_name().and_then(|name| LogId::parse(name.to_str()?)).is_some()
}

fn is_journal(path: &Path) -> bool {
    path.parent().is_some_and(|dir| dir.ends_with(DIR_NAME)) || path.ends_with("meta.properties")
}

/// Returns a disk with these files. A later file replaces an earlier one with its name.
fn disk_with(files: impl Iterator<Item = (PathBuf, Vec<u8>)>) -> MemDisk {
    let disk = mem_disk();
    for (path, bytes) in files {
        disk.create_dir(path.parent().expect("a directory")).expect("the disk has space");
        write_file(&disk.any(), &path, &bytes).expect("the disk has space");
    }
    disk
}

/// Returns a machine and two snapshots of it. The later one follows a power cut in a third of the
/// cases, and a restart in another.
fn history(seed: u64) -> (Machine, Snapshot, Snapshot) {
    let mut machine = Machine { topics: Some([0; LOGS]), ..Machine::new(seed) };
    let mut process = machine.restart("new");
    machine.run(&mut process, 1 + seed as usize % 23).expect("no fault");
    let earlier = Snapshot::of(&machine);
    if seed % 3 == 1 {
        machine.disk.kill();
        process = machine.restart("between the copies");
    }
    machine.run(&mut process, 1 + seed as usize % 13).expect("no fault");
    if seed % 3 == 2 {
        machine.disk.crash(seed);
    }
    let later = Snapshot::of(&machine);
    (machine, earlier, later)
}

/// Returns the records of the logs after a start on this disk.
fn start_on(machine: &mut Machine, disk: MemDisk, case: &str) -> Vec<BTreeMap<Offset, i64>> {
    machine.disk = disk;
    let process = machine.start().unwrap_or_else(|error| panic!("{case}: {error}"));
    process.logs.iter().map(records).collect()
}

/// Regression: without its id, a log silently lacked the records that only the journal had.
#[test]
fn a_log_that_has_lost_its_id_is_complete_or_suspect() {
    let mut shortened = 0;
    for number in (2..90).step_by(3) {
        let (mut machine, _, later) = history(number);
        let expected = start_on(&mut machine, disk_with(later.only(|_| true)), "with its id");
        let subdir = partition(0).to_string();
        let is_own_id =
            |path: &Path| is_id(path) && path.parent().is_some_and(|dir| dir.ends_with(&subdir));
        machine.disk = disk_with(later.only(|path| !is_own_id(path)));
        let process = machine.start().expect("it starts");
        let log = &process.logs[0];
        if records(log) != expected[0] {
            shortened += 1;
            assert!(log.suspect_from().is_some(), "history {number} loses records silently");
        }
    }
    assert!(shortened > 0, "no history needs the journal");
}

#[test]
fn mixed_copies_get_no_entry_that_was_written_for_other_bytes() {
    // Here the rest of a torn batch follows the restored one, and was once taken for a later
    // format.
    let torn = (95, 9_569);
    let histories = seeds().flat_map(|seed| (0..100).map(move |it| (seed, seed * 100 + it)));
    for (seed, number) in histories.chain([torn]) {
        let (mut machine, earlier, later) = history(number);
        let case = |what: &str| format!("\nseed {seed}: history {number}, {what}");
        let expected = start_on(&mut machine, disk_with(later.only(|_| true)), &case("no mix"));

        // A copy over an earlier one keeps the ids and the files of the journal that have gone
        // since.
        let leftovers = earlier.only(|path| is_id(path) || is_journal(path));
        // If only the earlier copy has a journal, the broker advises to name it in meta.properties.
        let has_journal = later.files.keys().any(|path| path.extension() == Some("salt".as_ref()));
        let advised = earlier.only(|path| !has_journal && path.ends_with("meta.properties"));
        let disk = disk_with(leftovers.chain(later.only(|_| true)).chain(advised));
        let what = case("leftovers");
        assert_eq!(start_on(&mut machine, disk, &what), expected, "{what}");

        // A restore brings back only the earlier journal and its ids.
        let rest = || later.only(|path| !is_id(path) && !is_journal(path));
        let alone = disk_with(rest().chain(later.only(|path| path.ends_with("meta.properties"))));
        let alone = start_on(&mut machine, alone, &case("no journal"));
        let restored = earlier.only(|path| is_id(path) || is_journal(path));
        let disk = disk_with(rest().chain(restored));
        let what = case("an earlier journal");
        for (at, found) in start_on(&mut machine, disk, &what).iter().enumerate() {
            let is_kept = |(offset, time)| found.get(offset) == Some(time);
            assert!(alone[at].iter().all(is_kept), "{what}: log {at} has lost a record");
            let was_written = |(offset, time)| {
                [&earlier, &later].iter().any(|it| it.written[at].get(offset) == Some(time))
            };
            assert!(found.iter().all(was_written), "{what}: log {at} has a foreign record");
        }
    }
}

/// Regression: the entries were revoked before the marker was durable, so a second start trusted
/// the log.
#[test]
fn a_log_that_does_not_fit_its_entries_is_suspect_after_a_crash_during_the_start() {
    let suspects = |machine: &mut Machine| {
        let process = machine.start().expect("it starts");
        Vec::from_iter(process.logs.iter().map(Log::suspect_from))
    };
    let mut affected = 0;
    for number in 0..300 {
        let (mut machine, earlier, later) = history(number);
        let has_recreated_log = machine.topics != Some([0; LOGS]);
        if has_recreated_log {
            continue;
        }
        // The segments are older than the journal, so its entries would leave a hole.
        let mixed_copy = || {
            let segments = earlier.only(|path| !is_id(path) && !is_journal(path));
            disk_with(segments.chain(later.only(|path| is_id(path) || is_journal(path))))
        };
        machine.disk = mixed_copy();
        let expected = suspects(&mut machine);
        if expected.iter().all(Option::is_none) {
            continue;
        }
        affected += 1;
        for step in 1.. {
            machine.disk = mixed_copy();
            machine.disk.cut_power_after(step);
            if machine.start().is_ok() {
                break;
            }
            machine.disk.kill();
            assert_eq!(suspects(&mut machine), expected, "history {number}, step {step}");
        }
        if affected == 3 {
            return;
        }
    }
    panic!("only {affected} histories have entries that do not fit");
}
