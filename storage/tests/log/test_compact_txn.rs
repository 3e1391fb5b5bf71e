//! Compaction of a log with transactions: a read-committed consumer must find the same keys as
//! without compaction.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use proptest::prelude::*;
use protocol::batch::{BatchBuilder, BatchOptions, RecordBatch};
use protocol::control::{EndTransactionMarker, Outcome};
use protocol::ids::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs};
use storage::compact::schedule::Policy;
use storage::compact::{CompactionLimits, ThrottleFn};
use storage::disk::MemDisk;
use storage::log::{LeaderAppend, Log, LogConfig};
use storage::producer::Origin;

use crate::support::{flush, mem_disk, open, read_all};

const POLICY: Policy = Policy { dirty_ratio_min: 0.0, lag_ms_min: 0, lag_ms_max: i64::MAX };
const COMPACTION_LIMITS: CompactionLimits = CompactionLimits {
    delete_retention_ms: 1000,
    keeps_expired_from: Offset(i64::MAX),
    segment_bytes: 600,
    map_bytes_max: 1 << 16,
    decompressed_bytes_max: 1 << 20,
};

#[derive(Clone, Debug)]
enum Step {
    /// Producer 0 writes without a transaction. A record without a value deletes its key.
    Write {
        producer: u8,
        key: u8,
        has_value: bool,
    },
    End {
        producer: u8,
        outcome: Outcome,
    },
    Compact {
        after_ms: i64,
    },
    Reopen,
}

fn step() -> impl Strategy<Value = Step> {
    let outcome = prop_oneof![Just(Outcome::Commit), Just(Outcome::Abort)];
    prop_oneof![
        12 => (0..3u8, 0..4u8, prop::bool::weighted(0.8))
            .prop_map(|(producer, key, has_value)| Step::Write { producer, key, has_value }),
        6 => (1..3u8, outcome).prop_map(|(producer, outcome)| Step::End { producer, outcome }),
        2 => (0..1500i64).prop_map(|after_ms| Step::Compact { after_ms }),
        1 => Just(Step::Reopen),
    ]
}

/// A partition, and everything that was ever written to it.
struct World {
    disk: MemDisk,
    log: Log,
    written: Vec<Written>,
    sequences: BTreeMap<u8, i32>,
    cleaned: Offset,
    now: TimestampMs,
}

#[derive(Clone, Debug)]
struct Written {
    offset: Offset,
    key: u8,
    has_value: bool,
    /// The producer whose open transaction must commit before this record counts.
    open: Option<u8>,
}

/// The last record of each key that has a value.
type Keys = BTreeMap<u8, Offset>;

fn config() -> LogConfig {
    LogConfig {
        segment_bytes: 600,
        index_interval_bytes: 100,
        compact: true,
        ..LogConfig::default()
    }
}

impl World {
    fn new() -> Self {
        let disk = mem_disk();
        let log = open(&disk.any(), config());
        let written = Vec::new();
        let sequences = BTreeMap::new();
        Self { disk, log, written, sequences, cleaned: Offset::ZERO, now: TimestampMs(1000) }
    }

    fn append(&mut self, batch: RecordBatch, origin: Origin) -> Offset {
        let leader_append = LeaderAppend { epoch: LeaderEpoch(0), now: self.now, origin };
        let end = self.log.end_offset();
        self.log.append_leader(vec![batch], leader_append).expect("appended");
        self.replicated();
        end
    }

    fn replicated(&mut self) {
        let end = self.log.end_offset();
        self.log.producers_mut().advance_high_watermark(end);
    }

    fn write(&mut self, producer: u8, key: u8, has_value: bool) {
        let mut options = BatchOptions::default();
        if producer > 0 {
            let sequence = self.sequences.entry(producer).or_default();
            options = BatchOptions {
                producer_id: ProducerId(producer.into()),
                producer_epoch: ProducerEpoch(0),
                base_sequence: Sequence(*sequence),
                transactional: true,
                ..options
            };
            *sequence += 1;
        }
        let mut builder = BatchBuilder::new(options);
        let value = has_value.then_some([key; 20]);
        builder.append(self.now, Some(&[key]), value.as_ref().map(<[u8; 20]>::as_slice), &[]);
        let batch = builder.build(Offset::ZERO).expect("a batch");
        let offset = self.append(batch, Origin::Client { verified: true });
        let open = Some(producer).filter(|producer| *producer > 0);
        self.written.push(Written { offset, key, has_value, open });
    }

    fn end(&mut self, producer: u8, outcome: Outcome) {
        if !self.written.iter().any(|one| one.open == Some(producer)) {
            return;
        }
        let marker = EndTransactionMarker { outcome, coordinator_epoch: 0 };
        let epoch = LeaderEpoch(0);
        let at = self.log.end_offset();
        let batch =
            marker.batch(ProducerId(producer.into()), ProducerEpoch(0), self.now, epoch, at);
        self.append(batch, Origin::Markers { transaction_version: 0 });
        match outcome {
            Outcome::Commit => {
                let uncommitted = self.written.iter_mut().filter(|one| one.open == Some(producer));
                for one in uncommitted {
                    one.open = None;
                }
            }
            Outcome::Abort => self.written.retain(|one| one.open != Some(producer)),
        }
    }

    fn last_stable(&self) -> Offset {
        self.log.producers().last_stable_offset(self.log.end_offset(), Offset::ZERO)
    }

    fn compact(&mut self) {
        flush(&mut self.log);
        let compaction = self.log.compaction(self.last_stable());
        let dirty_range =
            compaction.dirty_range(self.cleaned, self.now, &POLICY).expect("no fault");
        let cleaned = compaction.run(
            dirty_range,
            self.now,
            COMPACTION_LIMITS,
            ThrottleFn::unlimited(),
            |swap| {
                assert!(
                    self.log.swap_in(swap).expect("no fault").is_some(),
                    "no segment has changed"
                );
                ControlFlow::Continue(())
            },
        );
        self.cleaned = cleaned.expect("no fault").expect("no segment has changed");
    }

    /// Returns the expected keys.
    fn expected(&self) -> Keys {
        let end = self.last_stable();
        keys(
            self.written
                .iter()
                .filter(|one| one.offset < end)
                .map(|one| (one.key, one.has_value, one.offset)),
        )
    }

    /// Returns the keys that a read-committed consumer finds, given the batches and the list of
    /// aborted transactions.
    fn found(&self) -> Keys {
        let end = self.last_stable();
        let mut ahead = self.log.aborted_from(Offset::ZERO).run(end).expect("no fault");
        ahead.sort_by_key(|one| std::cmp::Reverse(one.first_offset));
        let mut aborted = BTreeSet::new();
        let mut found = Vec::new();
        for batch in read_all(&self.log, Offset::ZERO) {
            let header = batch.header();
            if header.base_offset >= end {
                break;
            }
            while let Some(next) = ahead.pop_if(|next| next.first_offset <= header.last_offset()) {
                aborted.insert(next.producer_id);
            }
            if header.is_control() {
                // An empty batch may remain to mark the end of a segment.
                let marker = EndTransactionMarker::of_batch(&batch).expect("whole");
                if marker.is_some_and(|marker| marker.outcome == Outcome::Abort) {
                    aborted.remove(&header.producer_id);
                }
            } else if !header.is_transactional() || !aborted.contains(&header.producer_id) {
                let records = batch.records().expect("whole").map(|record| record.expect("whole"));
                found.extend(
                    records
                        .map(|one| (one.key.expect("a key")[0], one.value.is_some(), one.offset)),
                );
            }
        }
        keys(found.into_iter())
    }
}

fn keys(records: impl Iterator<Item = (u8, bool, Offset)>) -> Keys {
    let mut keys = Keys::new();
    for (key, has_value, offset) in records {
        if has_value {
            keys.insert(key, offset);
        } else {
            keys.remove(&key);
        }
    }
    keys
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, ..ProptestConfig::default() })]

    #[test]
    fn compaction_is_invisible_to_read_committed_consumers(
        steps in prop::collection::vec(step(), 1..150),
    ) {
        let mut world = World::new();
        for step in steps {
            match step {
                Step::Write { producer, key, has_value } => world.write(producer, key, has_value),
                Step::End { producer, outcome } => world.end(producer, outcome),
                Step::Compact { after_ms } => {
                    world.now = TimestampMs(world.now.get() + after_ms);
                    world.compact();
                }
                Step::Reopen => {
                    flush(&mut world.log);
                    world.log = open(&world.disk.any(), config());
                    world.replicated();
                }
            }
            prop_assert_eq!(world.found(), world.expected());
        }
    }
}

/// The search used to interpret the missing index of a renamed segment as "nothing was aborted".
#[test]
fn searching_aborted_transactions_in_a_deleted_segment_fails() {
    let mut world = World::new();
    world.write(1, 0, true);
    world.end(1, Outcome::Abort);
    for at in 0..20 {
        world.write(0, at % 4, true);
    }
    flush(&mut world.log);
    world.log = open(&world.disk.any(), config());
    world.replicated();
    let search = world.log.aborted_from(Offset::ZERO);
    world.compact();
    let error = search.run(world.last_stable()).expect_err("the segment is gone");
    assert_eq!(error.kind(), std::io::ErrorKind::NotFound);
}
