//! Tests of the simulation itself: saved content, and devices that fail independently.

use std::io::IoSlice;
use std::path::Path;

use super::*;
use crate::disk::{DiskFile, OpenMode, is_resource_exhausted};

const FIRST: &str = "/first";
const SECOND: &str = "/second";

fn disk() -> MemDisk {
    let disk = MemDisk::new();
    for dir in [FIRST, SECOND] {
        disk.mount(Path::new(dir));
        disk.create_dir(Path::new(dir)).expect("no fault");
    }
    disk.sync_dir(Path::new("/")).expect("no fault");
    disk
}

fn file(disk: &MemDisk, dir: &str) -> MemFile {
    disk.open(&Path::new(dir).join("log"), OpenMode::Create).expect("a file")
}

fn write(file: &MemFile, text: &str, at: u64) -> io::Result<()> {
    file.write_at(&[IoSlice::new(text.as_bytes())], at)
}

/// Returns the saved content of the file in a directory, without the zeros at its end.
fn saved(disk: &MemDisk, dir: &str) -> Option<String> {
    let (_, saved) = disk.saved_files(Path::new(dir)).pop()?;
    let text = String::from_utf8(saved.to_bytes()).expect("text");
    Some(text.trim_end_matches('\0').to_owned())
}

#[test]
fn only_synced_data_is_saved() {
    let disk = disk();
    let log = file(&disk, FIRST);
    write(&log, "one", 0).expect("the disk has space");
    log.sync().expect("no fault");
    assert_eq!(saved(&disk, FIRST), None, "its name may be lost");
    disk.sync_dir(Path::new(FIRST)).expect("no fault");
    write(&log, " two", 3).expect("the disk has space");
    assert_eq!(saved(&disk, FIRST).as_deref(), Some("one"));
    let before = disk.saved_files(Path::new(FIRST)).pop().expect("it is there").1;
    let again = disk.saved_files(Path::new(FIRST)).pop().expect("it is there").1;
    assert!(again.is_unchanged_since(&before));
    log.sync().expect("no fault");
    let later = disk.saved_files(Path::new(FIRST)).pop().expect("it is there").1;
    assert!(!later.is_unchanged_since(&before));
    assert_eq!(saved(&disk, FIRST).as_deref(), Some("one two"));
}

#[test]
fn devices_fill_up_and_fail_independently() {
    let disk = disk();
    let [first, second] = [FIRST, SECOND].map(|dir| file(&disk, dir));
    disk.set_free_bytes(Path::new(FIRST), Some(2));
    assert!(is_resource_exhausted(&write(&first, "one", 0).expect_err("it is full")));
    assert_eq!(disk.free_bytes(Path::new(FIRST)).expect("no fault"), 2);
    write(&second, "one", 0).expect("this one has space");
    disk.set_free_bytes(Path::new(FIRST), None);
    write(&first, "one", 0).expect("the disk has space");

    disk.set_broken(Path::new(FIRST), true);
    assert!(first.sync().is_err() && disk.sync_dir(Path::new(FIRST)).is_err());
    second.sync().expect("this one works");
    disk.set_broken(Path::new(FIRST), false);
    first.sync().expect("it works again, and has nothing to save");
    disk.sync_dir(Path::new(FIRST)).expect("no fault");
    assert_eq!(saved(&disk, FIRST).as_deref(), Some(""), "the failed sync has lost it");
}

#[test]
fn a_directory_can_be_restored_from_a_copy() {
    let disk = disk();
    let log = file(&disk, FIRST);
    write(&log, "one", 0).expect("the disk has space");
    let copy = disk.copy(Path::new(FIRST));
    write(&log, "two", 0).expect("the disk has space");
    disk.kill();
    disk.restore(Path::new(FIRST), copy.as_ref());
    disk.crash(1);
    assert_eq!(saved(&disk, FIRST).as_deref(), Some("one"));
    disk.restore(Path::new(FIRST), None);
    assert!(disk.list(Path::new(FIRST)).is_err());
}
