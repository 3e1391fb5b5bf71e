//! Tests of the journal, on a disk that loses unsynced data.

use openraft::EntryPayload;
use proptest::prelude::*;
use storage::dir::DirectoryId;
use storage::disk::{Fault, MemDisk, read_file};

use super::*;
use crate::types::{self, Batch};

const DIR: &str = "/log/__cluster_metadata-0";

/// Options with segments so small that every test has several.
const SMALL: JournalOptions =
    JournalOptions { segment_bytes: 2_048, step_bytes: 1_024, headroom_bytes: 512 };

fn open(disk: &MemDisk) -> Result<(Journal, Contents), OpenError> {
    disk.create_dir(Path::new("/log")).expect("the directory can be created");
    disk.sync_dir(Path::new("/")).expect("the disk works");
    Journal::open(disk.any(), Path::new(DIR), SMALL)
}

fn me() -> DirectoryId {
    DirectoryId::from_random(1 << 100)
}

fn log_id(index: u64) -> LogId {
    types::log_id(1, me(), index)
}

fn entry(index: u64, bytes: usize) -> JournalRecord {
    let records = vec![index as u8; bytes].into();
    JournalRecord::Entry(Entry {
        log_id: log_id(index),
        payload: EntryPayload::Normal(Batch { records }),
    })
}

fn write(journal: &mut Journal, records: &[JournalRecord]) {
    journal.write(records).expect("the disk works");
    journal.sync().expect("the disk works");
}

fn purge(journal: &mut Journal, upto: LogId) -> io::Result<()> {
    journal.write(&[JournalRecord::Purge(upto)])?;
    journal.sync()?;
    journal.remove_purged()
}

#[test]
fn a_new_journal_is_empty_and_its_records_survive_a_restart() {
    let disk = MemDisk::new();
    let (mut journal, contents) = open(&disk).expect("an empty directory is a new journal");
    assert_eq!(contents, Contents::default());
    write(&mut journal, &[JournalRecord::Vote(Vote::new(1, me())), entry(0, 10), entry(1, 0)]);
    write(
        &mut journal,
        &[
            JournalRecord::Truncate { last: Some(log_id(0)) },
            entry(1, 7),
            JournalRecord::Vote(Vote::new_committed(2, me())),
        ],
    );
    let (_, contents) = open(&disk).expect("the journal is readable");
    assert_eq!(contents.vote, Some(Vote::new_committed(2, me())));
    let records: Vec<JournalRecord> =
        contents.entries.into_values().map(JournalRecord::Entry).collect();
    assert_eq!(records, [entry(0, 10), entry(1, 7)]);
}

#[test]
fn purging_removes_segments_but_keeps_the_vote() {
    let disk = MemDisk::new();
    let (mut journal, _) = open(&disk).expect("an empty directory is a new journal");
    write(&mut journal, &[JournalRecord::Vote(Vote::new_committed(3, me()))]);
    for index in 0..40 {
        write(&mut journal, &[entry(index, 300)]);
    }
    let segments = || disk.list(Path::new(DIR)).expect("the directory exists").len();
    let before = segments();
    assert!(before > 3, "{before} segments");
    purge(&mut journal, log_id(35)).expect("the disk works");
    assert!(segments() < before, "{} segments are left", segments());
    let (_, contents) = open(&disk).expect("the journal is readable");
    assert_eq!(contents.vote, Some(Vote::new_committed(3, me())));
    assert_eq!(contents.purged, Some(log_id(35)));
    assert_eq!(contents.entries.into_keys().collect::<Vec<_>>(), [36, 37, 38, 39]);
}

#[test]
fn a_log_purged_beyond_its_last_entry_continues_from_there() {
    let disk = MemDisk::new();
    let (mut journal, _) = open(&disk).expect("an empty directory is a new journal");
    write(&mut journal, &[entry(0, 10)]);
    purge(&mut journal, log_id(100)).expect("the disk works");
    write(&mut journal, &[entry(101, 10)]);
    let (_, contents) = open(&disk).expect("the journal is readable");
    assert_eq!(contents.purged, Some(log_id(100)));
    assert_eq!(contents.entries.into_keys().collect::<Vec<_>>(), [101]);
}

#[test]
fn a_purge_of_a_later_term_does_not_hide_the_entries_after_it() {
    let disk = MemDisk::new();
    let (mut journal, _) = open(&disk).expect("an empty directory is a new journal");
    for index in 0..20 {
        write(&mut journal, &[entry(index, 10)]);
    }
    write(&mut journal, &[JournalRecord::Purge(types::log_id(9, me(), 10))]);
    // The head of the next segment has the last entry.
    let segments = || disk.list(Path::new(DIR)).expect("the directory exists").len();
    while segments() == 1 {
        write(&mut journal, &[JournalRecord::Vote(Vote::new(9, me()))]);
    }
    for index in 20..60 {
        write(&mut journal, &[entry(index, 300)]);
    }
    purge(&mut journal, log_id(22)).expect("the disk works");
    let (_, contents) = open(&disk).expect("the journal is readable");
    assert_eq!(contents.entries.into_keys().collect::<Vec<_>>(), (23..60).collect::<Vec<_>>());
}

#[test]
fn a_journal_of_a_newer_release_is_rejected_by_name() {
    let disk = MemDisk::new();
    let (mut journal, _) = open(&disk).expect("an empty directory is a new journal");
    write(&mut journal, &[entry(0, 10)]);
    let path = Path::new(DIR).join(segment_name(0));
    let open_error = |bytes: &[u8]| {
        let file = disk.open(&path, OpenMode::Write).expect("the file exists");
        file.write_at(&[IoSlice::new(bytes)], 0).expect("the disk works");
        open(&disk).map(drop).expect_err("it comes from a newer release").to_string()
    };
    let mut newer = Vec::new();
    let head = JournalRecord::Head { last: None, vote: None };
    let kind = head.kind();
    let version = record::VERSION + 1;
    let body = head.body();
    Frame { sequence: 0, synced: 0, kind, version, body: &body }.put(&mut newer);
    let reason = open_error(&newer);
    assert!(reason.contains("00000000000000000000.journal: a metadata log record has version 1"));
    let reason = open_error(b"SWJ2");
    assert!(reason.contains("journal has format version 2"), "{reason}");
}

/// Returns the names and contents of the journal's files.
fn files(disk: &MemDisk) -> BTreeMap<String, Vec<u8>> {
    let mut files = BTreeMap::new();
    for entry in disk.list(Path::new(DIR)).expect("the directory exists") {
        let path = Path::new(DIR).join(&entry.name);
        let bytes = read_file(&disk.any(), &path).expect("the file exists");
        files.insert(entry.name, bytes);
    }
    files
}

#[test]
fn a_last_segment_without_readable_frames_is_an_error_and_is_kept() {
    let contents: [(&[u8], &str); 4] = [
        (b"", "is damaged at byte 0"),
        (&[0; 1_024], "is damaged at byte 0"),
        (&[0xa5; 1_024], "is damaged at byte 0"),
        (b"SWJ2 and a frame of a later release", "has format version 2"),
    ];
    // The journal has one segment, or several.
    for entries in [1, 20] {
        for (content, expected) in contents {
            let disk = MemDisk::new();
            let (mut journal, _) = open(&disk).expect("an empty directory is a new journal");
            for index in 0..entries {
                write(&mut journal, &[entry(index, 300)]);
            }
            write_file(&disk.any(), &journal.active.segment.path, content).expect("the disk works");
            let before = files(&disk);

            let reason = open(&disk).map(drop).expect_err("confirmed records are unreadable");
            assert!(reason.to_string().contains(expected), "{reason}");
            assert!(files(&disk) == before, "the files have changed: {reason}");
        }
    }
}

#[test]
fn a_truncated_segment_is_an_error() {
    let disk = MemDisk::new();
    let (mut journal, _) = open(&disk).expect("an empty directory is a new journal");
    write(&mut journal, &[entry(0, 100), entry(1, 100)]);
    for len in (0..journal.active.end).rev() {
        journal.active.file.set_len(len).expect("the disk works");
        assert!(matches!(open(&disk), Err(OpenError::Damaged { .. })), "{len} bytes are left");
    }
}

#[test]
fn a_roll_that_lacks_space_or_descriptors_leaves_a_readable_journal() {
    for fault in [Fault::Allocate, Fault::Name, Fault::Open] {
        // The fault hits each step of a roll in turn.
        for nth in 1..=4 {
            let disk = MemDisk::new();
            let (mut journal, _) = open(&disk).expect("an empty directory is a new journal");
            journal.reserve(10_000);
            disk.inject(fault, nth);
            for index in 0..40 {
                write(&mut journal, &[entry(index, 300)]);
            }
            let (_, contents) = open(&disk).unwrap_or_else(|error| panic!("{fault:?}: {error}"));
            assert_eq!(contents.entries.len(), 40);
        }
    }
}

#[test]
fn damage_to_synced_records_is_an_error() {
    let disk = MemDisk::new();
    let (mut journal, _) = open(&disk).expect("an empty directory is a new journal");
    for index in 0..4 {
        write(&mut journal, &[entry(index, 100)]);
    }
    let path = Path::new(DIR).join(segment_name(0));
    disk.corrupt(&path, 150).expect("the file exists");
    assert!(matches!(open(&disk), Err(OpenError::Damaged { .. })));
}

#[test]
fn a_missing_segment_is_an_error() {
    let disk = MemDisk::new();
    let (mut journal, _) = open(&disk).expect("an empty directory is a new journal");
    for index in 0..40 {
        write(&mut journal, &[entry(index, 300)]);
    }
    let names = disk.list(Path::new(DIR)).expect("the directory exists");
    disk.remove_file(&Path::new(DIR).join(&names[1].name)).expect("the file exists");
    assert!(matches!(open(&disk), Err(OpenError::Damaged { .. })));
}

#[test]
fn no_writes_are_accepted_after_a_failed_sync() {
    let disk = MemDisk::new();
    let (mut journal, _) = open(&disk).expect("an empty directory is a new journal");
    disk.inject(Fault::Sync, 1);
    journal.write(&[entry(0, 10)]).expect("writing works");
    assert!(journal.sync().is_err());
    assert!(journal.sync().is_err(), "a second sync could lie");
    assert!(journal.write(&[entry(1, 10)]).is_err());
}

#[test]
fn records_of_a_failed_sync_do_not_count_as_durable() {
    let disk = MemDisk::new();
    let (mut journal, _) = open(&disk).expect("an empty directory is a new journal");
    write(&mut journal, &[entry(0, 10)]);
    disk.inject(Fault::Sync, 1);
    journal.write(&[entry(1, 10)]).expect("writing works");
    assert!(journal.sync().is_err());
    drop(journal);

    let (mut journal, contents) = open(&disk).expect("the journal is readable");
    assert_eq!(contents.last(), Some(log_id(0)));
    write(&mut journal, &[entry(1, 20)]);
    disk.crash(1);
    let (_, contents) = open(&disk).expect("the confirmed records exist");
    assert_eq!(contents.last(), Some(log_id(1)));
}

#[test]
fn on_a_full_disk_votes_and_small_entries_use_the_headroom() {
    let disk = MemDisk::new();
    let (mut journal, _) = open(&disk).expect("an empty directory is a new journal");
    disk.inject(Fault::Allocate, 1);
    let free_bytes = journal.reserve(4_000);
    assert!(free_bytes >= SMALL.headroom_bytes, "{free_bytes} bytes are free");
    disk.set_capacity(Some(0));
    assert_eq!(journal.reserve(4_000), free_bytes, "a full disk adds no space");
    write(&mut journal, &[JournalRecord::Vote(Vote::new(9, me())), entry(0, 50)]);
    let (_, contents) = open(&disk).expect("the journal is readable");
    assert_eq!(contents.vote, Some(Vote::new(9, me())));
}

#[test]
fn without_space_for_a_new_segment_the_old_one_continues() {
    let disk = MemDisk::new();
    let (mut journal, _) = open(&disk).expect("an empty directory is a new journal");
    journal.reserve(10_000);
    // Make the disk as full as the files are now: there is space within them, but not for another
    // file.
    let full: u64 = disk
        .list(Path::new(DIR))
        .expect("the directory exists")
        .iter()
        .map(|entry| disk.info(&Path::new(DIR).join(&entry.name)).expect("a file").len)
        .sum();
    disk.set_capacity(Some(full));
    for index in 0..20 {
        write(&mut journal, &[entry(index, 300)]);
    }
    disk.set_capacity(None);
    for index in 20..40 {
        write(&mut journal, &[entry(index, 300)]);
    }
    let (_, contents) = open(&disk).expect("the journal is readable");
    assert_eq!(contents.entries.len(), 40);
}

/// A step of a test: records that are synced together, or a purge.
#[derive(Clone, Debug)]
enum Step {
    Append(Vec<usize>),
    Vote(u64),
    TruncateLast(u64),
    PurgeAllBut(u64),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        6 => prop::collection::vec(0usize..400, 1..4).prop_map(Step::Append),
        1 => (1u64..50).prop_map(Step::Vote),
        1 => (1u64..4).prop_map(Step::TruncateLast),
        1 => (1u64..8).prop_map(Step::PurgeAllBut),
    ];
    prop::collection::vec(step, 1..25)
}

impl Step {
    fn records(&self, model: &Contents) -> Vec<JournalRecord> {
        match self {
            Self::Append(sizes) => {
                let first = model.next_index();
                (first..).zip(sizes).map(|(index, size)| entry(index, *size)).collect()
            }
            Self::Vote(term) => vec![JournalRecord::Vote(Vote::new(*term, me()))],
            Self::TruncateLast(count) => {
                let last = model.entries.values().rev().nth(*count as usize);
                let last = last.map(|entry| entry.log_id).or(model.purged);
                vec![JournalRecord::Truncate { last }]
            }
            Self::PurgeAllBut(kept) => {
                let upto = model.entries.keys().rev().nth(*kept as usize);
                upto.map(|index| JournalRecord::Purge(log_id(*index))).into_iter().collect()
            }
        }
    }
}

/// Runs the steps until the power fails. Returns the confirmed state, and the possible states after
/// the interrupted step.
fn run_steps(
    journal: &mut Journal,
    steps: &[Step],
    mut model: Contents,
) -> (Contents, Vec<Contents>) {
    for step in steps {
        let records = step.records(&model);
        // Any prefix of the records that were written together may be on disk.
        let mut states = vec![model.clone()];
        for record in &records {
            let mut next = states.last().expect("there is a first stage").clone();
            assert!(next.add(record.clone()), "the model follows its own steps");
            states.push(next);
        }
        let done = match records.as_slice() {
            [JournalRecord::Purge(upto)] => purge(journal, *upto),
            records => journal.write(records).and_then(|()| journal.sync()),
        };
        if done.is_err() {
            return (model, states);
        }
        model = states.pop().expect("there is a last stage");
    }
    (model.clone(), vec![model])
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn a_power_cut_at_any_time_loses_no_confirmed_records(
        steps in steps(),
        more in steps(),
        cut in 0u64..120,
        again in 0u64..6,
        seed in any::<u64>(),
    ) {
        let disk = MemDisk::new();
        let (mut journal, contents) = open(&disk).expect("an empty directory is a new journal");
        disk.cut_power_after(cut);
        let (_, possible) = run_steps(&mut journal, &steps, contents);
        disk.crash(seed);

        // The power may fail again while the journal is being opened.
        disk.cut_power_after(again);
        let _ = Journal::open(disk.any(), Path::new(DIR), SMALL);
        disk.crash(seed ^ 1);

        let (mut journal, contents) = open(&disk).expect("a power cut damages nothing that was durable");
        prop_assert!(
            possible.contains(&contents),
            "found {:?}, possible were {:?}", contents, possible
        );

        let (model, _) = run_steps(&mut journal, &more, contents);
        drop(journal);
        disk.crash(seed ^ 2);
        let (_, contents) = open(&disk).expect("a power cut damages nothing that was durable");
        prop_assert_eq!(contents, model);
    }
}
