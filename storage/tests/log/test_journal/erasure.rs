//! The journal erases its copies of records.

use std::path::Path;
use std::time::Duration;

use storage::disk::{Disk, read_file};
use storage::journal::DIR_NAME;

use super::{LOGS, Machine, Process};

const PAUSE: Duration = Duration::from_millis(500);

/// Returns the content of each file of the journal.
fn files(machine: &Machine) -> Vec<Vec<u8>> {
    let dir = Path::new("data").join(DIR_NAME);
    let entries = machine.disk.list(&dir).expect("the journal");
    entries
        .iter()
        .map(|entry| read_file(&machine.disk.any(), &dir.join(&entry.name)).expect("a file"))
        .collect()
}

/// Returns whether the journal has a part of a long value. The values of [`Machine::append`]
/// consist of sevens.
fn has_value_of(machine: &Machine, bytes: usize) -> bool {
    files(machine).iter().any(|file| file.split(|byte| *byte != 7).any(|run| run.len() >= bytes))
}

fn write(machine: &mut Machine, process: &mut Process, at: usize, bytes: u64) {
    machine.append(process, at, bytes).expect("the disk has space");
    if process.journal(&process.tasks()).expect("no fault") == 0 {
        process.flush(at).expect("no fault");
    }
    machine.acknowledge(process);
}

#[test]
fn every_record_is_erased_from_the_journal_within_a_minute() {
    for (burst, period) in [1, 3, 8].into_iter().flat_map(|it| [1, 7, 50, 999].map(|to| (it, to))) {
        let mut machine = Machine::new(1);
        let case = format!("{burst} records, period {period}");
        let mut process = machine.restart("new");
        for at in 0..burst {
            write(&mut machine, &mut process, at % LOGS, 1500);
        }
        assert!(has_value_of(&machine, 1000), "{case}");
        for step in 1..=80 {
            if step % period == 0 {
                write(&mut machine, &mut process, step % LOGS, 10);
            }
            process.checkpoint(PAUSE).expect("no fault");
        }
        assert!(!has_value_of(&machine, 100), "{case}");
        machine.disk.crash(1);
        machine.restart(&case);
    }
}

#[test]
fn an_idle_log_dir_is_not_written_to() {
    let mut machine = Machine::new(1);
    let mut process = machine.restart("new");
    write(&mut machine, &mut process, 0, 1500);
    let is_idle = |_| process.checkpoint(PAUSE).is_ok() && process.journal.is_idle();
    assert!((0..80).any(is_idle) && !has_value_of(&machine, 100));
    let before = machine.disk.changes();
    for _ in 0..80 {
        process.checkpoint(PAUSE).expect("no fault");
    }
    assert_eq!(machine.disk.changes(), before);
}
