//! Tests the metadata files as written by the first release (`tests/fixtures/metadata-30`). Every
//! later release must read them.
//!
//! When a format changes, these files stay as they are. Their tests still read them, but no longer
//! compare them with newly written files. The new format gets its own directory, named after the
//! `metadata.version` that introduced it. Missing files are written if `SAPWOOD_REGENERATE` is set.

#[path = "../../engine/src/metadata/samples.rs"]
mod samples;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use engine::metadata::*;
use openraft::EntryPayload;
use protocol::ids::NodeId;
use storage::dir::{
    ClusterId, DirectoryId, LogDir, Owner, SIBLINGS_FILE_NAME, check_siblings, record_siblings,
};
use storage::disk::{Disk, DiskFile, MemDisk, OpenMode, read_file};

use self::samples::one_of_each;
use super::journal::{Contents, Journal, JournalOptions, JournalRecord};
use super::snapshot::{AppliedState, Snapshots};
use super::types::{Batch, Entry, LogId, Member, Membership, StoredMembership, Vote, log_id};

const DIR: &str = "/log";

/// Like `one_of_each`, but without the removal records.
fn one_of_each_without_removals() -> Vec<Record> {
    let is_removal =
        |record: &Record| matches!(record, Record::RemoveBroker(_) | Record::RemoveTopic(_));
    one_of_each().into_iter().filter(|record| !is_removal(record)).collect()
}

fn me() -> DirectoryId {
    DirectoryId::from_random(0x0123_4567_89ab_cdef << 64)
}

fn at(index: u64) -> LogId {
    log_id(3, me(), index)
}

fn entry(index: u64, payload: EntryPayload<Batch, Membership>) -> Entry {
    Entry { log_id: at(index), payload }
}

fn membership() -> Membership {
    let endpoint = Endpoint {
        listener: "CONTROLLER".into(),
        host: "one".into(),
        port: 9093,
        security_protocol: 0,
    };
    let known = KnownFeature { name: METADATA_VERSION.into(), levels: 30..=30 };
    let member = Member { node_id: NodeId(1), endpoints: vec![endpoint], features: vec![known] };
    Membership::new(vec![BTreeSet::from([me()])], BTreeMap::from([(me(), member)]))
        .expect("the voter is a member")
}

fn records() -> EntryPayload<Batch, Membership> {
    let mut records = Vec::new();
    framing::encode(&without_newer_records(one_of_each()), MetadataVersion::FIRST, &mut records);
    EntryPayload::Normal(Batch { records: records.into() })
}

/// Drops the records that the first level does not allow: credentials, ACLs, quotas and delegation
/// tokens.
fn without_newer_records(records: Vec<Record>) -> Vec<Record> {
    let is_newer = |record: &Record| {
        matches!(
            record,
            Record::ScramCredential(_)
                | Record::Acl(_)
                | Record::Quota(_)
                | Record::DelegationToken(_)
        )
    };
    records.into_iter().filter(|record| !is_newer(record)).collect()
}

/// Returns the content of a fixture, and checks that this release writes the same bytes.
fn fixture(name: &str, written: &[u8]) -> Vec<u8> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/metadata-30").join(name);
    if std::env::var_os("SAPWOOD_REGENERATE").is_some() && !path.exists() {
        let dir = path.parent().expect("the path has a parent");
        std::fs::create_dir_all(dir).expect("the directory can be created");
        std::fs::write(&path, written).expect("the fixture can be written");
    }
    let fixture = std::fs::read(&path).expect("the fixture exists");
    assert!(fixture == written, "the format of {name} has changed: this requires a new version");
    fixture
}

fn disk_with(files: &[(&str, Vec<u8>)]) -> MemDisk {
    let disk = MemDisk::new();
    disk.create_dir(Path::new(DIR)).expect("the disk is new");
    for (name, bytes) in files {
        let file = disk.open(&Path::new(DIR).join(name), OpenMode::CreateNew).expect("it is new");
        file.write_at(&[std::io::IoSlice::new(bytes)], 0).expect("the disk works");
    }
    disk
}

#[test]
fn a_journal_of_the_first_release_is_readable() {
    let name = "00000000000000000000.journal";
    let entries = [
        entry(0, EntryPayload::Membership(membership())),
        entry(1, EntryPayload::Blank),
        entry(2, records()),
        entry(3, EntryPayload::Blank),
    ];
    let disk = MemDisk::new();
    let small = JournalOptions { segment_bytes: 1 << 20, step_bytes: 512, headroom_bytes: 512 };
    let (mut journal, _) = Journal::open(disk.any(), Path::new(DIR), small).expect("it is new");
    let written = entries.iter().cloned().map(JournalRecord::Entry);
    let before = [JournalRecord::Vote(Vote::new(3, me()))].into_iter().chain(written);
    let after = [
        JournalRecord::Vote(Vote::new_committed(3, me())),
        JournalRecord::Truncate { last: Some(at(2)) },
        JournalRecord::Purge(at(0)),
    ];
    for records in [before.collect::<Vec<_>>(), after.into()] {
        journal.write(&records).expect("the disk works");
        journal.sync().expect("the disk works");
    }
    let written = read_file(&disk.any(), &Path::new(DIR).join(name)).expect("the file exists");

    let disk = disk_with(&[(name, fixture(name, &written))]);
    let (_, contents) = Journal::open(disk.any(), Path::new(DIR), small).expect("it is readable");
    let expected = Contents {
        vote: Some(Vote::new_committed(3, me())),
        purged: Some(at(0)),
        entries: entries[1..3].iter().map(|entry| (entry.log_id.index, entry.clone())).collect(),
    };
    assert_eq!(contents, expected);
}

#[test]
fn a_snapshot_of_the_first_release_is_readable() {
    let name = "00000000000000000002-0000000003.checkpoint";
    let state = AppliedState {
        last_applied: Some(at(2)),
        membership: StoredMembership::new(Some(at(0)), membership()),
        image: Image::default().apply(&without_newer_records(one_of_each_without_removals())),
    };
    let disk = disk_with(&[(name, fixture(name, &state.encode()))]);
    let (_, found) = Snapshots::open(disk.any(), Path::new(DIR)).expect("it is readable");
    assert_eq!(found, Some(state));
}

#[test]
fn a_log_dir_of_the_first_release_keeps_its_owner_and_siblings() {
    let path = Path::new(DIR);
    let cluster_id = ClusterId::new("4L6g3nShT-eMCtK--X86sw");
    let owner =
        Owner { node_id: NodeId(1), cluster_id: cluster_id.clone(), fresh_directory_id: me() };
    let disk = MemDisk::new();
    let dir = LogDir::open(&disk.any(), path, &owner).expect("it is new");
    record_siblings(&[&dir], path, None).expect("the disk works");
    let file = |name| {
        let written = read_file(&disk.any(), &path.join(name)).expect("the file exists");
        (name, fixture(name, &written))
    };
    let disk = disk_with(&["meta.properties", SIBLINGS_FILE_NAME].map(file));

    let other = DirectoryId::from_random(1 << 100);
    let later = Owner { cluster_id: None, fresh_directory_id: other, ..owner };
    let dir = LogDir::open(&disk.any(), path, &later).expect("it is this node's");
    assert_eq!(dir.identity().directory_id, Some(me()));
    assert_eq!(dir.identity().cluster_id, cluster_id);
    check_siblings(&[&dir], true, &[]).expect("all siblings exist");
    check_siblings(&[&dir], false, &[]).expect_err("the metadata log is missing");
}
