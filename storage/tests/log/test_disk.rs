//! Checks that the real and the simulated disk obey the `Disk` contract, and that the simulated
//! disk loses unsynced data in a power cut.

use std::convert::identity;
use std::io::{Error, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use storage::disk::{
    AnyDisk, AnyFile, Disk, DiskFile, DiskMap, Fault, MemDisk, OpenMode, Work,
    is_resource_exhausted, read_file,
};

/// Makes a real file use the code for systems other than Linux.
fn portable(file: AnyFile) -> AnyFile {
    let AnyFile::Os(file) = file else { panic!("only real files have such code") };
    AnyFile::Os(file.into_portable())
}

/// Checks the contract that every disk must obey.
fn keeps_the_contract(disk: &AnyDisk, root: &Path) {
    keeps_the_contract_with(disk, root, identity);
}

fn keeps_the_contract_with(disk: &AnyDisk, root: &Path, adapt: fn(AnyFile) -> AnyFile) {
    let path = root.join("a");
    let other = root.join("b");
    let file = disk.open(&path, OpenMode::CreateNew).map(adapt).expect("a new file");
    assert!(disk.open(&path, OpenMode::CreateNew).is_err(), "the file exists");

    file.write_at(&[IoSlice::new(b"hello "), IoSlice::new(b""), IoSlice::new(b"log")], 2)
        .expect("written");
    assert_eq!(read_file(disk, &path).expect("read"), b"\0\0hello log");
    file.allocate(8192).expect("allocated");
    assert_eq!(file.size().expect("size"), 8192);
    file.zero(2..7).expect("zeroed");
    let mut start = [1; 11];
    assert_eq!(file.read_at(&mut start, 0).expect("read"), 11);
    assert_eq!(&start, b"\0\0\0\0\0\0\0 log");

    let map = file.map(1 << 20, 11).expect("mapped").expect("the disk supports mmap");
    map.append(11, &[IoSlice::new(b"!"), IoSlice::new(b"?")]);
    file.write_at(&[IoSlice::new(b"through the file")], 13).expect("written");
    map.publish(29);
    file.allocate(1 << 16).expect("allocated");
    map.allocated(1 << 16);
    map.append(10_000, &[IoSlice::new(b"far")]);
    assert_eq!(&map.clone().slice(7..29)[..], b" log!?through the file");
    let far = map.clone().slice(9_999..10_003);
    map.release(0..1 << 16);
    file.forget_cached(0..u64::MAX).expect("forgotten");
    assert_eq!(&map.clone().slice(7..11)[..], b" log", "what was written is not lost");
    file.sync().expect("synced");
    drop((map, file));

    disk.rename(&path, &other).expect("renamed");
    disk.sync_dir(root).expect("synced");
    let names: Vec<_> =
        disk.list(root).expect("listed").into_iter().map(|entry| entry.name).collect();
    assert_eq!(names, ["b"]);
    assert_eq!(disk.info(&other).expect("info").len, 1 << 16);
    disk.remove_file(&other).expect("removed");
    assert_eq!(&far[..], b"\0far", "a slice outlives the file's name");
    assert!(disk.free_bytes(root).expect("space") > 0);
}

#[test]
fn the_operating_systems_disk_keeps_the_contract() {
    let root = tempfile::tempdir().expect("a directory");
    keeps_the_contract(&AnyDisk::OS, root.path());
}

#[test]
fn the_portable_code_keeps_the_contract() {
    let root = tempfile::tempdir().expect("a directory");
    keeps_the_contract_with(&AnyDisk::OS, root.path(), portable);
}

#[test]
fn native_and_portable_files_zero_exactly_the_given_range() {
    for adapt in [identity, portable] {
        let root = tempfile::tempdir().expect("a directory");
        let path = root.path().join("a");
        let file = AnyDisk::OS.open(&path, OpenMode::Create).map(adapt).expect("made");
        let mut content = vec![1; 200_000];
        file.write_at(&[IoSlice::new(&content)], 0).expect("written");
        file.zero(3..150_001).expect("zeroed");
        content[3..150_001].fill(0);
        assert!(read_file(&AnyDisk::OS, &path).expect("read") == content);
    }
}

#[test]
fn native_and_portable_locks_are_held_until_their_file_is_closed() {
    for adapt in [identity, portable] {
        let root = tempfile::tempdir().expect("a directory");
        let open = || AnyDisk::OS.open(&root.path().join("lock"), OpenMode::Create).map(adapt);
        let first = open().expect("opened");
        let second = open().expect("opened");
        assert!(first.try_lock().expect("locked"));
        assert!(!second.try_lock().expect("asked"));
        drop(first);
        assert!(second.try_lock().expect("locked"));
    }
}

#[test]
fn the_simulated_disk_keeps_the_contract() {
    let disk = MemDisk::new();
    disk.create_dir(Path::new("data/t-0")).expect("a directory");
    keeps_the_contract(&disk.any(), Path::new("data/t-0"));
}

#[test]
fn either_disk_keeps_the_contract() {
    let root = tempfile::tempdir().expect("a directory");
    keeps_the_contract(&AnyDisk::OS, root.path());
    keeps_the_contract(&MemDisk::new().any(), Path::new(""));
}

#[test]
fn a_slice_keeps_its_map_alive_on_either_disk() {
    let root = tempfile::tempdir().expect("a directory");
    let file = AnyDisk::OS.open(&root.path().join("a"), OpenMode::Create).expect("made");
    file.write_at(&[IoSlice::new(b"log")], 0).expect("written");
    let map = file.map(3, 3).expect("mapped").expect("mmap works");
    let slice = map.clone().slice(1..3);
    assert_eq!((&slice[..], Arc::strong_count(&map)), (&b"og"[..], 2));
}

#[test]
fn a_lock_is_held_until_its_file_is_closed() {
    let disk = MemDisk::new();
    let path = PathBuf::from("lock");
    let first = disk.open(&path, OpenMode::Create).expect("opened");
    let second = disk.open(&path, OpenMode::Create).expect("opened");
    assert!(first.try_lock().expect("locked"));
    assert!(!second.try_lock().expect("asked"));
    drop(first);
    assert!(second.try_lock().expect("locked"));
}

#[test]
fn a_power_cut_keeps_synced_data_and_some_of_the_rest() {
    let mut whole = 0;
    let mut torn = 0;
    for seed in 0..64 {
        let disk = MemDisk::new();
        let path = PathBuf::from("a");
        let file = disk.open(&path, OpenMode::Create).expect("made");
        file.write_at(&[IoSlice::new(&[1; 8192])], 0).expect("written");
        file.sync().expect("synced");
        disk.sync_dir(Path::new("")).expect("synced");
        file.write_at(&[IoSlice::new(&[2; 8192])], 8192).expect("written");
        disk.crash(seed);
        assert!(file.size().is_err(), "old handles are invalid");

        let content = read_file(&disk.any(), &path).expect("the name was synced");
        assert_eq!(content[..8192], [1; 8192], "synced data is kept");
        whole +=
            usize::from(content.len() == 16384 && content[8192..].iter().all(|byte| *byte == 2));
        torn += usize::from(content[8192..].contains(&0) && content[8192..].contains(&2));
    }
    assert!(whole > 0 && torn > 0, "both happen: {whole} whole, {torn} torn");
}

#[test]
fn handles_of_a_dead_process_cannot_change_the_disk() {
    let disk = MemDisk::new();
    let path = Path::new("a");
    let other = Path::new("b");
    let root = Path::new("");
    let dead = disk.for_current_process();
    let file = dead.open(path, OpenMode::Create).expect("made");
    file.write_at(&[IoSlice::new(b"log")], 0).expect("written");
    file.sync().expect("synced");
    dead.sync_dir(root).expect("synced");
    let map = file.map(3, 3).expect("mapped").expect("mmap works");
    disk.crash(0);

    let current = disk.for_current_process();
    current.set_latency(Work::Sync, Duration::from_secs(1));
    current.sync_dir(root).expect("the next process can sync");
    let seen = disk.changes();
    for dead in [&dead, &dead.clone(), &dead.for_current_process()] {
        let results = [
            dead.open(path, OpenMode::Read).map(drop),
            dead.open(other, OpenMode::Create).map(drop),
            dead.create_dir(other),
            dead.list(root).map(drop),
            dead.info(path).map(drop),
            dead.rename(path, other),
            dead.remove_file(path),
            dead.remove_dir(path),
            dead.sync_dir(root),
            dead.free_bytes(root).map(drop),
            file.write_at(&[IoSlice::new(b"!!!")], 0),
            file.set_len(0),
            file.sync(),
        ];
        for result in results {
            assert_eq!(result.expect_err("dead").to_string(), "the power is off");
        }
        assert_eq!(
            dead.take_elapsed(),
            Duration::ZERO,
            "the wait time of the next process must not count"
        );
    }
    map.publish(3);
    drop((file, map));
    assert_eq!((current.take_elapsed(), disk.changes()), (Duration::from_secs(1), seen));
    assert_eq!(read_file(&current.any(), path).expect("there"), b"log");
    assert_eq!(current.list(root).expect("listed").len(), 1);
}

#[test]
fn renames_are_atomic_across_a_power_cut() {
    let mut kept = 0;
    let mut lost = 0;
    for seed in 0..32 {
        let disk = MemDisk::new();
        disk.open(Path::new("old"), OpenMode::Create).expect("made");
        disk.sync_dir(Path::new("")).expect("synced");
        disk.rename(Path::new("old"), Path::new("new")).expect("renamed");
        disk.crash(seed);
        let found = disk.list(Path::new("")).expect("listed");
        assert_eq!(found.len(), 1);
        kept += usize::from(found[0].name == "new");
        lost += usize::from(found[0].name == "old");
    }
    assert!(kept > 0 && lost > 0);
}

#[test]
fn a_page_whose_sync_failed_is_lost_although_the_next_sync_succeeds() {
    let disk = MemDisk::new();
    let file = disk.open(Path::new("a"), OpenMode::Create).expect("made");
    disk.sync_dir(Path::new("")).expect("synced");
    file.allocate(4096).expect("allocated");
    file.sync().expect("synced");
    file.write_at(&[IoSlice::new(b"lost")], 0).expect("written");
    disk.inject(Fault::Sync, 1);
    assert!(file.sync().is_err());
    file.sync().expect("the second sync falsely succeeds");
    disk.crash(1);
    assert_eq!(read_file(&disk.any(), Path::new("a")).expect("read")[..4], [0; 4]);
}

#[test]
fn a_full_disk_refuses_to_allocate_and_changes_nothing() {
    let disk = MemDisk::new();
    disk.set_capacity(Some(10_000));
    let file = disk.open(Path::new("a"), OpenMode::Create).expect("made");
    file.allocate(8192).expect("fits");
    let error = file.allocate(16384).expect_err("does not fit");
    assert_eq!(error.kind(), std::io::ErrorKind::StorageFull);
    assert_eq!(file.size().expect("size"), 8192);
    file.write_at(&[IoSlice::new(b"still works")], 0).expect("allocated space can be written");
}

#[test]
fn only_errors_of_exhausted_resources_are_temporary() {
    let is_temporary = |code: &i32| is_resource_exhausted(&Error::from_raw_os_error(*code));
    assert!([libc::ENOSPC, libc::EDQUOT, libc::EMFILE, libc::ENFILE].iter().all(is_temporary));
    assert!(![libc::EIO, libc::EROFS, libc::ENOENT].iter().any(is_temporary));
}

/// Returns the resident memory of this process, in bytes.
fn resident_bytes() -> u64 {
    let statm = std::fs::read_to_string("/proc/self/statm").expect("procfs is readable");
    let pages = statm.split(' ').nth(1).and_then(|pages| pages.parse::<u64>().ok());
    pages.expect("the second number") * 4096
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn allocated_space_uses_no_memory() {
    let disk = MemDisk::new();
    let before = resident_bytes();
    for iteration in 0..100 {
        let path = PathBuf::from(format!("{iteration}"));
        let file = disk.open(&path, OpenMode::Create).expect("made");
        disk.sync_dir(Path::new("")).expect("synced");
        file.allocate(1 << 40).expect("allocated");
        file.write_at(&[IoSlice::new(b"far")], 1 << 39).expect("written");
        file.sync().expect("synced");
        disk.crash(iteration);
        let mut found = [1; 5];
        let file = disk.open(&path, OpenMode::Read).expect("there");
        file.read_at(&mut found, (1 << 39) - 1).expect("read");
        assert_eq!((&found, file.size().expect("size")), (b"\0far\0", 1 << 40));
    }
    assert!(resident_bytes() - before < 64 << 20, "allocation must not use memory");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn a_removed_file_frees_its_memory_with_its_last_map() {
    const LEN: usize = 64 << 20;
    let disk = MemDisk::new();
    let path = Path::new("a");
    let before = resident_bytes();
    for _ in 0..4 {
        let file = disk.open(path, OpenMode::CreateNew).expect("made");
        for at in (0..LEN).step_by(1 << 20) {
            file.write_at(&[IoSlice::new(&[7; 1 << 20])], at as u64).expect("written");
        }
        let map = file.map(LEN as u64, LEN as u64).expect("mapped").expect("mmap works");
        drop(file);
        disk.remove_file(path).expect("removed");
        disk.sync_dir(Path::new("")).expect("synced");
        assert_eq!(map.slice(LEN as u64 - 1..LEN as u64)[..], [7], "held by its map");
    }
    assert!(resident_bytes() - before < 2 * LEN as u64, "all four files must be freed");
}

#[test]
fn a_slow_disk_reports_how_long_its_work_took() {
    let disk = MemDisk::new();
    let ms = Duration::from_millis;
    disk.set_latency(Work::Sync, ms(100));
    disk.set_latency(Work::Read, ms(9));
    let file = disk.open(Path::new("a"), OpenMode::Create).expect("made");
    file.write_at(&[IoSlice::new(b"log")], 0).expect("written");
    read_file(&disk.any(), Path::new("a")).expect("read");
    assert_eq!(disk.take_elapsed(), ms(0), "page cache reads and writes are instant");
    file.sync().expect("synced");
    disk.sync_dir(Path::new("")).expect("synced");
    disk.evict();
    read_file(&disk.any(), Path::new("a")).expect("read");
    assert_eq!((disk.take_elapsed(), disk.take_elapsed()), (ms(209), ms(0)));
    disk.crash(0);
    read_file(&disk.any(), Path::new("a")).expect("read");
    assert_eq!(disk.take_elapsed(), ms(0));
}
