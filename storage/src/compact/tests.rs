//! Runs compaction passes over whole logs, and compares the result with what a consumer would read
//! from the original log.

use std::collections::BTreeMap;
use std::io::IoSlice;
use std::path::Path;
use std::sync::Arc;

use proptest::prelude::*;
use protocol::batch::{BatchBuilder, BatchOptions, Compression, Header, Record, RecordBatch};
use protocol::control::{EndTransactionMarker, Outcome};
use protocol::ids::{Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs};

use super::rewrite::Step;
use super::schedule::{DirtyRange, Policy};
use super::swap::{OldFiles, finish, live_path};
use super::*;
use crate::disk::{Disk, DiskFile, Fault, MemDisk, OpenMode};
use crate::producer::{Kind, ProducedBatch, Producers};
use crate::segment::Batches;
use crate::segment::txn_index::{AbortedTransaction, TxnIndex};

const DIR: &str = "/data/t-0";
const RETENTION_MS: i64 = 1000;
const NOW: TimestampMs = TimestampMs(1_000_000);

fn dir() -> &'static Path {
    Path::new(DIR)
}

/// One step in building a test log, usually a batch.
#[derive(Clone, Debug)]
enum LogItem {
    /// A batch of records. Each record is given as its key, and a flag that is true if it has a
    /// value.
    Data {
        producer: Option<i64>,
        transactional: bool,
        codec: Compression,
        records: Vec<(u8, bool)>,
    },
    /// The end of a producer's transaction.
    End { producer: i64, commit: bool },
    /// The next batch begins a new segment.
    Roll,
}

fn keys(records: &[(u8, bool)]) -> LogItem {
    LogItem::Data {
        producer: None,
        transactional: false,
        codec: Compression::None,
        records: records.into(),
    }
}

fn sent(producer: i64, transactional: bool, keys: &[u8]) -> LogItem {
    let records = keys.iter().map(|key| (*key, true)).collect();
    LogItem::Data { producer: Some(producer), transactional, codec: Compression::None, records }
}

/// A log as the broker sees it: the files of its sealed segments, and the state of its producers.
struct World {
    disk: MemDisk,
    segments: Vec<SegmentSummary>,
    producers: Producers,
    aborted: Vec<AbortedTransaction>,
    end: Offset,
}

impl World {
    fn new(items: &[LogItem]) -> Self {
        let disk = MemDisk::new();
        disk.create_dir(dir()).expect("the disk has space");
        disk.sync_dir(Path::new("/data")).expect("no fault");
        disk.sync_dir(Path::new("/")).expect("no fault");
        let segments = Vec::new();
        let producers = Producers::new(Offset::ZERO);
        let aborted = Vec::new();
        let mut world = Self { disk, segments, producers, aborted, end: Offset::ZERO };
        let mut content = Vec::new();
        for item in items {
            match world.batch(item) {
                Some(batch) => content.extend_from_slice(batch.bytes()),
                None => world.roll(&mut content),
            }
        }
        world.roll(&mut content);
        world
    }

    /// Builds the batch of an item at the log's end. Returns `None` for [`LogItem::Roll`].
    fn batch(&mut self, item: &LogItem) -> Option<RecordBatch> {
        let (batch, kind) = match item {
            LogItem::Roll => return None,
            LogItem::Data { producer, transactional, codec, records } => {
                let id = ProducerId(producer.unwrap_or(-1));
                let state = self.producers.get(id);
                let next = state.map_or(Sequence(0), |state| state.last_sequence().plus(1));
                let idempotent = producer.is_some();
                let mut builder = BatchBuilder::new(BatchOptions {
                    compression: *codec,
                    producer_id: id,
                    producer_epoch: if idempotent { ProducerEpoch(0) } else { ProducerEpoch::NONE },
                    base_sequence: if idempotent { next } else { Sequence::NONE },
                    transactional: *transactional,
                    ..BatchOptions::default()
                });
                for (at, (key, has_value)) in (0..).zip(records) {
                    let offset = self.end.plus(at);
                    let value = has_value.then(|| format!("value {offset}"));
                    let header = Header::new("h", Some(offset.to_string()));
                    let timestamp = TimestampMs(offset.get() * 7 % 100);
                    builder.append(
                        timestamp,
                        Some(&[*key]),
                        value.as_deref().map(str::as_bytes),
                        &[header],
                    );
                }
                (builder.build(self.end), Kind::Data { transactional: *transactional })
            }
            LogItem::End { producer, commit } => {
                let mut builder = BatchBuilder::new(BatchOptions {
                    producer_id: ProducerId(*producer),
                    producer_epoch: ProducerEpoch(0),
                    transactional: true,
                    control: true,
                    ..BatchOptions::default()
                });
                let key = [0, 0, 0, u8::from(*commit)];
                builder.append(TimestampMs(5), Some(&key), Some(&[0; 6]), &[]);
                let outcome = if *commit { Outcome::Commit } else { Outcome::Abort };
                (
                    builder.build(self.end),
                    Kind::Marker(EndTransactionMarker { outcome, coordinator_epoch: 0 }),
                )
            }
        };
        let batch = batch.expect("a legal batch");
        let completed = self.producers.apply(NOW, &produced(&batch, kind));
        self.aborted.extend(completed.as_ref().and_then(AbortedTransaction::of));
        self.end = batch.header().next_offset();
        self.producers.advance_end(self.end);
        self.producers.advance_high_watermark(self.end);
        Some(batch)
    }

    /// Writes the batches since the last roll to a sealed segment.
    fn roll(&mut self, content: &mut Vec<u8>) {
        if content.is_empty() {
            return;
        }
        let base = self.segments.last().map_or(Offset::ZERO, |segment| segment.end);
        let file = self
            .disk
            .open(&live_path(dir(), base), OpenMode::CreateNew)
            .expect("the disk has space");
        file.write_at(&[IoSlice::new(content)], 0).expect("the disk has space");
        file.sync().expect("no fault");
        self.disk.sync_dir(dir()).expect("no fault");
        self.segments.push(segment(base, self.end, content.len() as u64));
        content.clear();
    }

    fn dirty_range(&self, from: Offset) -> DirtyRange {
        let policy = Policy { dirty_ratio_min: 0.0, lag_ms_min: 0, lag_ms_max: i64::MAX };
        let stable = self.producers.last_stable_offset(self.end, Offset::ZERO);
        DirtyRange::of(&self.segments, from, stable, NOW, &policy)
    }

    fn last_records(&self) -> BTreeMap<ProducerId, LastRecord> {
        let last_record = |state: &crate::producer::ProducerState| LastRecord {
            last_data_offset: state.last_batch().map(|batch| batch.last_offset),
            epoch: state.epoch,
        };
        self.producers.iter().map(|(id, state)| (id, last_record(state))).collect()
    }

    /// Runs one pass starting at `from`, and returns where the next pass would start. Fails on a
    /// disk error.
    fn pass(
        &mut self,
        from: Offset,
        now: TimestampMs,
        map_bytes: usize,
    ) -> Result<Offset, CompactError> {
        let producers = self.last_records();
        let limits = CompactionLimits {
            delete_retention_ms: RETENTION_MS,
            keeps_expired_from: Offset(i64::MAX),
            segment_bytes: 2000,
            map_bytes_max: map_bytes,
            decompressed_bytes_max: 1 << 20,
        };
        let segments = self.segments.clone();
        let disk = self.disk.clone();
        let pass = CompactionPass {
            disk: &disk.any(),
            dir: dir(),
            segments: &segments,
            dirty_range: self.dirty_range(from),
            aborted: &self.aborted,
            producers: &producers,
            now,
            limits,
            throttle: ThrottleFn::unlimited(),
        };
        let map = pass.read()?;
        let mut rewriter = pass.rewriter(&map);
        while let Some(step) = rewriter.next_group()? {
            let Step::Swap(swap) = step else { continue };
            let sync_dir = disk.open_dir(dir())?;
            swap.commit(&disk.any(), &sync_dir)?;
            swap.install(&disk.any(), &sync_dir, OldFiles::Retire)?;
            self.segments.retain(|segment| !swap.replaced().contains(&segment.base));
            self.segments.push(segment(swap.base(), swap.end(), swap.stats().bytes_after));
            self.segments.sort_unstable_by_key(|segment| segment.base);
        }
        Ok(map.end())
    }

    /// Returns the batches of all segments, read from the files. Asserts that there are no gaps
    /// between segments.
    fn batches(&self) -> Vec<RecordBatch> {
        let names = self.disk.list(dir()).expect("readable").into_iter().map(|entry| entry.name);
        let bases: Vec<i64> =
            names.filter_map(|name| name.strip_suffix(".log")?.parse().ok()).collect();
        let mut all = Vec::new();
        let mut next = Offset::ZERO;
        for base in bases.into_iter().map(Offset) {
            assert_eq!(base, next, "segments are contiguous");
            let file =
                self.disk.any().open(&live_path(dir(), base), OpenMode::Read).expect("there");
            let size = file.size().expect("readable");
            let mut batches = Batches::new(Arc::new(file), 0, size);
            while let Some(batch) = batches.next_intact().expect("whole") {
                assert!(batch.header().base_offset >= next, "offsets ascend");
                next = batch.header().next_offset();
                all.push(batch);
            }
        }
        assert_eq!(next, self.end, "the end offset does not change");
        all
    }

    /// Returns the records that a read-committed consumer gets, by offset.
    fn committed(&self) -> BTreeMap<Offset, Record> {
        let batches = self.batches();
        let data = batches.iter().filter(|batch| !batch.header().is_control());
        data.filter(|batch| !self.is_aborted(batch))
            .flat_map(|batch| batch.records().expect("whole"))
            .map(|record| record.expect("whole"))
            .map(|record| (record.offset, record))
            .collect()
    }

    fn is_aborted(&self, batch: &RecordBatch) -> bool {
        let header = batch.header();
        header.is_transactional()
            && self.aborted.iter().any(|transaction| {
                transaction.producer_id == header.producer_id
                    && (transaction.first_offset..transaction.marker_offset)
                        .contains(&header.base_offset)
            })
    }
}

fn segment(base: Offset, end: Offset, bytes: u64) -> SegmentSummary {
    SegmentSummary {
        base,
        end,
        bytes,
        first_timestamp: TimestampMs(0),
        largest_timestamp: TimestampMs(0),
    }
}

fn produced(batch: &RecordBatch, kind: Kind) -> ProducedBatch {
    let header = batch.header();
    ProducedBatch {
        producer_id: header.producer_id,
        producer_epoch: header.producer_epoch,
        base_sequence: header.base_sequence,
        base_offset: header.base_offset,
        last_offset_delta: header.last_offset_delta,
        max_timestamp: header.max_timestamp,
        kind,
    }
}

/// The last record of each key.
fn latest(records: &BTreeMap<Offset, Record>) -> BTreeMap<Vec<u8>, Record> {
    let keyed =
        |record: &Record| (record.key.as_deref().unwrap_or_default().to_vec(), record.clone());
    records.values().map(keyed).collect()
}

fn offsets(records: &BTreeMap<Offset, Record>) -> Vec<i64> {
    records.keys().map(|offset| offset.get()).collect()
}

const AMPLE: usize = 1 << 16;

#[test]
fn the_last_record_of_each_key_keeps_its_offset() {
    let mut world = World::new(&[
        keys(&[(1, true), (2, true), (1, true)]),
        LogItem::Roll,
        keys(&[(2, true)]),
        keys(&[(3, true), (3, true)]),
    ]);
    let before = world.committed();
    assert_eq!(world.pass(Offset(0), NOW, AMPLE).expect("no fault"), Offset(6));
    let after = world.committed();
    assert_eq!(offsets(&after), [2, 3, 5]);
    assert!(
        after.iter().all(|(offset, record)| before.get(offset) == Some(record)),
        "nothing is changed"
    );
    assert_eq!(world.segments.len(), 1, "two small segments become one");
}

#[test]
fn a_tombstone_is_removed_after_its_retention_time() {
    let mut world = World::new(&[keys(&[(1, true)]), keys(&[(1, false)]), keys(&[(2, true)])]);
    world.pass(Offset(0), NOW, AMPLE).expect("no fault");
    assert_eq!(offsets(&world.committed()), [1, 2], "the clock starts");
    world.pass(Offset(0), TimestampMs(NOW.get() + RETENTION_MS - 1), AMPLE).expect("no fault");
    assert_eq!(offsets(&world.committed()), [1, 2]);
    let kept = world.committed().get(&Offset(1)).map(|record| record.timestamp);
    assert_eq!(kept, Some(TimestampMs(7)), "the clock is not the record's time");
    world.pass(Offset(0), TimestampMs(NOW.get() + RETENTION_MS), AMPLE).expect("no fault");
    assert_eq!(offsets(&world.committed()), [2]);
}

#[test]
fn the_header_of_a_producers_last_batch_outlives_its_records() {
    let mut world =
        World::new(&[sent(7, false, &[1]), sent(7, false, &[1, 2]), keys(&[(1, true), (2, true)])]);
    world.pass(Offset(0), NOW, AMPLE).expect("no fault");
    let batches = world.batches();
    let last =
        batches.iter().find(|b| b.header().producer_id == ProducerId(7)).expect("its last batch");
    assert_eq!((last.header().record_count, last.header().last_sequence()), (0, Sequence(2)));
    let mut replayed = Producers::new(Offset::ZERO);
    replayed.apply(NOW, &produced(last, Kind::Data { transactional: false }));
    let [replayed, before] =
        [&replayed, &world.producers].map(|p| p.get(ProducerId(7)).expect("known"));
    assert_eq!(replayed.last_batch(), before.last_batch(), "a duplicate is still recognised");
}

#[test]
fn aborted_records_are_removed_at_once_and_markers_later() {
    let mut world = World::new(&[
        sent(1, true, &[1]),
        LogItem::End { producer: 1, commit: true },
        sent(1, true, &[1, 2]),
        LogItem::End { producer: 1, commit: false },
        sent(1, true, &[3]),
        LogItem::End { producer: 1, commit: true },
        keys(&[(3, true)]),
    ]);
    let controls = |world: &World| {
        let batches = world.batches();
        let controls = batches.iter().filter(|batch| batch.header().is_control());
        controls.map(|batch| batch.header().base_offset.get()).collect::<Vec<_>>()
    };
    world.pass(Offset(0), NOW, AMPLE).expect("no fault");
    assert_eq!(
        offsets(&world.committed()),
        [0, 7],
        "an aborted record does not hide a committed one"
    );
    assert_eq!(controls(&world), [1, 4, 6], "their records existed when the pass began");
    let index = world.disk.open(&dir().join("00000000000000000000.txnindex"), OpenMode::Read);
    assert_eq!(index.and_then(|file| file.size()).expect("there"), AbortedTransaction::LEN as u64);
    world.pass(Offset(0), NOW, AMPLE).expect("no fault");
    world.pass(Offset(0), TimestampMs(NOW.get() + RETENTION_MS), AMPLE).expect("no fault");
    assert_eq!(
        controls(&world),
        [1, 6],
        "the abort marker has expired; the last marker is needed for its producer"
    );
}

#[test]
fn open_transactions_and_records_beyond_the_map_are_not_compacted() {
    let mut world = World::new(&[
        keys(&[(1, true), (1, true)]),
        LogItem::Roll,
        sent(1, true, &[1]),
        LogItem::Roll,
        keys(&[(1, true), (1, true)]),
    ]);
    assert_eq!(world.pass(Offset(0), NOW, AMPLE).expect("no fault"), Offset(2));
    assert_eq!(offsets(&world.committed()), [1, 2, 3, 4]);
}

#[test]
fn a_small_map_needs_more_passes_for_the_same_result() {
    let items: Vec<_> = (0..40u8).map(|n| keys(&[(n % 20, true), (n % 7, true)])).collect();
    let mut small = World::new(&items);
    let mut ample = World::new(&items);
    ample.pass(Offset(0), NOW, AMPLE).expect("no fault");
    let mut from = Offset(0);
    let mut passes = 0;
    while from < small.end {
        from = small.pass(from, NOW, 6 * OffsetMap::SLOT_LEN).expect("no fault");
        passes += 1;
    }
    assert!(passes > 3, "{passes} passes");
    assert_eq!(small.committed(), ample.committed());
}

#[test]
fn a_damaged_batch_stops_the_pass_without_changes() {
    let mut world = World::new(&[keys(&[(1, true)]), keys(&[(1, true)])]);
    let before = world.committed();
    world.disk.corrupt(&live_path(dir(), Offset(0)), 70).expect("within");
    let refused = world.pass(Offset(0), NOW, AMPLE).expect_err("damaged");
    assert!(matches!(refused, CompactError::Batch(_)), "{refused}");
    world.disk.corrupt(&live_path(dir(), Offset(0)), 70).expect("within");
    assert_eq!(world.committed(), before);
}

/// Regression test: the `.cleaned` file stayed until the next startup, and kept the disk full.
#[test]
fn a_failed_pass_removes_its_files() {
    for fault in [Fault::Allocate, Fault::Write, Fault::Sync, Fault::SyncDir] {
        let mut world = World::new(&[keys(&[(1, true)]), keys(&[(1, true)])]);
        let before = world.disk.list(dir()).expect("readable");
        world.disk.inject(fault, 1);
        world.pass(Offset(0), NOW, AMPLE).expect_err("it fails");
        assert_eq!(world.disk.list(dir()).expect("readable"), before, "{fault:?}");
    }
}

#[test]
fn a_power_cut_loses_no_records_and_the_next_pass_continues() {
    let items = [
        keys(&[(1, true), (2, true)]),
        sent(1, true, &[1]),
        LogItem::End { producer: 1, commit: false },
        LogItem::Roll,
        keys(&[(1, true), (3, false)]),
        LogItem::Roll,
        keys(&[(2, true), (1, true)]),
    ];
    let steps = {
        let mut world = World::new(&items);
        let before = world.disk.changes();
        world.pass(Offset(0), NOW, AMPLE).expect("no fault");
        world.disk.changes() - before
    };
    assert!(steps > 10);
    for cut in 0..=steps {
        for seed in 0..8 {
            let mut world = World::new(&items);
            let before = latest(&world.committed());
            world.disk.cut_power_after(cut);
            let _ = world.pass(Offset(0), NOW, AMPLE);
            world.disk.crash(seed);
            // The next start may crash too.
            world.disk.cut_power_after(seed);
            let _ = finish(&world.disk.any(), dir());
            world.disk.crash(seed + 100);
            finish(&world.disk.any(), dir()).expect("no fault");
            assert_eq!(latest(&world.committed()), before, "cut {cut}, seed {seed}");
            let names = world.disk.list(dir()).expect("readable");
            let is_leftover = |name: &str| name.ends_with(".swap") || name.ends_with(".cleaned");
            assert!(
                !names.iter().any(|entry| is_leftover(&entry.name)),
                "cut {cut}, seed {seed}: {names:?}"
            );
            assert_index_lists_aborted_transactions(&world);
        }
    }
}

/// Asserts that the index of a rewritten segment lists every aborted transaction.
fn assert_index_lists_aborted_transactions(world: &World) {
    let batches = world.batches();
    let rewritten = world.disk.open(&dir().join("00000000000000000000.txnindex"), OpenMode::Read);
    let Ok(file) = rewritten else {
        assert!(
            batches.iter().any(|batch| world.is_aborted(batch)),
            "the old segment is untouched"
        );
        return;
    };
    let bytes =
        crate::disk::read_file(&world.disk.any(), &dir().join("00000000000000000000.txnindex"));
    drop(file);
    let index = TxnIndex::parse(Offset(0), &bytes.expect("readable")).expect("whole");
    assert_eq!(index.entries(), world.aborted, "the marker is still there");
}

fn item() -> impl Strategy<Value = LogItem> {
    let records = prop::collection::vec((0..6u8, prop::bool::weighted(0.8)), 1..5);
    let codec =
        prop_oneof![Just(Compression::None), Just(Compression::Lz4), Just(Compression::Zstd)];
    prop_oneof![
        6 => (prop::option::of(0..3i64), codec, records).prop_map(|(producer, codec, records)| {
            LogItem::Data { producer, transactional: false, codec, records }
        }),
        3 => (0..3i64, prop::collection::vec((0..6u8, prop::bool::weighted(0.8)), 1..3)).prop_map(|(producer, records)| {
            LogItem::Data { producer: Some(producer), transactional: true, codec: Compression::None, records }
        }),
        2 => (0..3i64, any::<bool>()).prop_map(|(producer, commit)| LogItem::End { producer, commit }),
        2 => Just(LogItem::Roll),
    ]
}

/// Drops the items that a broker would reject: plain records within a transaction, and markers
/// outside a transaction.
fn legal(items: Vec<LogItem>) -> Vec<LogItem> {
    let mut open = [false; 3];
    let is_legal = |item: &LogItem| {
        let (LogItem::Data { producer: Some(producer), .. } | LogItem::End { producer, .. }) = item
        else {
            return true;
        };
        let open = open.get_mut(usize::try_from(*producer).expect("small")).expect("one of three");
        match item {
            LogItem::Data { transactional: true, .. } => {
                *open = true;
                true
            }
            LogItem::End { .. } => std::mem::replace(open, false),
            LogItem::Data { .. } | LogItem::Roll => !*open,
        }
    };
    items.into_iter().filter(is_legal).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 256, ..ProptestConfig::default() })]

    #[test]
    fn the_compacted_log_has_the_same_latest_values_as_the_whole_log(
        items in prop::collection::vec(item(), 1..40),
        map_slots in 5..40usize,
        waits in prop::collection::vec(0..2 * RETENTION_MS, 1..4),
    ) {
        let mut world = World::new(&legal(items));
        prop_assume!(!world.segments.is_empty());
        let original = world.committed();
        let is_put = |(_, record): &(&Vec<u8>, &Record)| record.value.is_some();
        let expected = latest(&original);
        let mut from = Offset(0);
        let mut now = NOW;
        for wait in waits {
            from = world.pass(from, now, map_slots * OffsetMap::SLOT_LEN).expect("no fault");
            now = TimestampMs(now.get() + wait);
            let after = world.committed();
            for (offset, record) in &after {
                prop_assert_eq!(original.get(offset), Some(record), "what stays is unchanged");
            }
            let got = latest(&after);
            let puts: Vec<_> = expected.iter().filter(is_put).collect();
            let got_puts: Vec<_> = got.iter().filter(is_put).collect();
            prop_assert_eq!(got_puts, puts, "no key is lost or reappears");
            for (key, record) in expected.iter().filter(|entry| !is_put(entry)) {
                let kept = got.get(key);
                prop_assert!(kept.is_none_or(|kept| kept == record), "a deleted key stays deleted");
                let in_time = now.get() < NOW.get() + RETENTION_MS;
                prop_assert!(kept.is_some() || !in_time, "a tombstone is kept for its retention time");
            }
            // Below the cleaner point, each key occurs only once.
            let mut clean: Vec<_> = after.range(..from).map(|(_, record)| record.key.clone()).collect();
            let count = clean.len();
            clean.sort();
            clean.dedup();
            prop_assert_eq!(clean.len(), count, "clean up to {}", from);
        }
    }
}
