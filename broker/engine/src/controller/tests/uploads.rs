//! A random test of two replicas, the controller and a store.
//!
//! Elections are unclean, disks are lost, and a deposed leader continues until it reads the
//! metadata. Proposals, listings, writes and the deletions of the garbage collection are lost, late
//! or repeated.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;
use std::rc::Rc;

use protocol::batch::{BatchBuilder, BatchOptions, RecordBatch, batches};
use protocol::ids::{LeaderEpoch, NodeId, Offset, TimestampMs, TopicName, TopicPartition};
use storage::disk::MemDisk;
use storage::files::{Budget, OpenFiles};
use storage::log::{Log, LogConfig, OpenContext, ReadLimits};
use storage::producer::Origin;
use storage::remote::{RemoteLog, RemoteSegment, RemoteSegmentName};

use super::Harness;
use super::remote::{KEY, begin_epoch, epoch, submit, with_topic};
use crate::controller::RemoteProposal;
use crate::machine::Instant;
use crate::partition::{
    DeletionReason, LeaderOffsets, Leadership, LocalRetention, OffloadReason, Partition,
    RetentionContext, RetentionPolicy, Truncation,
};

const NOW: TimestampMs = TimestampMs(0);

type Replica = Partition<Rc<Cell<bool>>>;

/// A write that the store may or may not have done yet. Each batch has one record.
#[derive(Clone)]
struct Put {
    replica: usize,
    name: RemoteSegmentName,
    batches: Vec<RecordBatch>,
}

/// A listing on its way to a replica.
#[derive(Clone)]
struct Listing {
    replica: usize,
    epoch: LeaderEpoch,
    as_of: Offset,
    remote_segments: Vec<RemoteSegment>,
}

struct World {
    seed: u64,
    random: u64,
    harness: Harness,
    replicas: [Replica; 2],
    /// The replica that the metadata names.
    leader: usize,
    store: BTreeMap<String, Put>,
    puts: Vec<Put>,
    proposals: Vec<RemoteProposal>,
    listings: Vec<Listing>,
    /// The keys that a garbage collection has chosen.
    garbage: Vec<String>,
    /// Each record that has ever been in the committed remote log.
    committed: BTreeMap<Offset, RecordBatch>,
    /// The highest log start that the metadata has had.
    start: Offset,
    /// The highest offset that a deletion has named. No later record may disappear.
    deleted: Offset,
}

#[test]
fn no_order_of_events_loses_changes_or_undeletes_an_uploaded_record() {
    let mut offloading_seeds = 0;
    for seed in 0..200 {
        let mut world = World::new(seed);
        let mut has_offloaded = false;
        for _ in 0..500 {
            world.step();
            world.check_store();
            world.check_leader();
            let offsets = world.replicas[world.leader].offsets();
            has_offloaded |= offsets.start < offsets.local_start;
        }
        offloading_seeds += usize::from(has_offloaded);
        world.check_recovery();
    }
    assert!(offloading_seeds >= 50, "only {offloading_seeds} seeds have offloaded a record");
}

impl World {
    fn new(seed: u64) -> Self {
        Self {
            seed,
            random: seed,
            harness: with_topic(),
            replicas: [empty_replica(), empty_replica()],
            leader: 0,
            store: BTreeMap::new(),
            puts: Vec::new(),
            proposals: Vec::new(),
            listings: Vec::new(),
            garbage: Vec::new(),
            committed: BTreeMap::new(),
            start: Offset::ZERO,
            deleted: Offset::ZERO,
        }
    }

    fn random_below(&mut self, bound: usize) -> usize {
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.random >> 33) as usize % bound
    }

    fn step(&mut self) {
        let index = if self.random_below(5) == 0 { 1 - self.leader } else { self.leader };
        let count = 1 + self.random_below(3) as i64;
        // Most messages are recent.
        let age = if self.random_below(3) == 0 { self.random_below(8) } else { 0 };
        let offsets = self.replicas[index].offsets();
        match self.random_below(40) {
            0..5 => self.append(index),
            5 if age > 0 => self.elect(),
            6..10 => self.begin_upload(index, count),
            10..14 => self.write(age, true),
            14 => self.write(age, false),
            15..19 => self.propose(index),
            19..23 => self.deliver_proposal(age),
            23..28 => self.read_metadata(index),
            28..30 => self.list(index),
            30..32 => self.deliver_listing(age),
            32..34 => self.offload(index, offsets.local_start.plus(count)),
            34 if age > 0 => self.delete(index, offsets.start.plus(count)),
            35 => self.copy(count - 1),
            36 => self.choose_garbage(),
            37 => self.delete_garbage(),
            38 => drop(self.replicas[index].log_mut().try_roll()),
            _ => self.append(index),
        }
    }

    fn remote(&self) -> Option<RemoteLog> {
        self.harness.controller.image().remote().log(KEY).cloned()
    }

    fn has_current_leader(&self) -> bool {
        self.replicas[self.leader].leader().is_ok_and(|it| it.epoch() == epoch(&self.harness))
    }

    fn elect(&mut self) {
        self.leader = self.random_below(2);
        if self.random_below(4) == 0 {
            self.replicas[self.leader] = empty_replica();
        }
        begin_epoch(&mut self.harness);
    }

    fn read_metadata(&mut self, index: usize) {
        let epoch = epoch(&self.harness);
        let remote = self.remote();
        let is_new = !self.has_current_leader();
        let replica = &mut self.replicas[index];
        if index != self.leader {
            return replica.follow(NodeId(2), epoch);
        }
        if is_new {
            if let Some(remote) = &remote {
                replica.continue_remote(remote, |_| Ok(())).expect("the disk works");
            }
            replica.become_leader(Leadership::alone(NodeId(1), epoch), Instant::default());
            replica.take_over_remote(remote.as_ref());
        }
        if let Some(remote) = &remote {
            replica.follow_remote(epoch, remote);
            assert!(
                replica.offsets().start >= remote.start,
                "seed {}: a deleted record is back",
                self.seed
            );
        }
    }

    fn append(&mut self, index: usize) {
        let replica = &mut self.replicas[index];
        if replica.leader().is_ok() {
            let mut batch = BatchBuilder::new(BatchOptions::default());
            batch.append(NOW, None, Some(b"x"), &[]);
            let batch = batch.build(Offset::ZERO).expect("a batch");
            replica.append(vec![batch], NOW, Origin::Client { verified: false }).expect("it leads");
            sync(replica);
        }
    }

    /// Replaces the follower with a copy of the leader that lacks the last records.
    fn copy(&mut self, lacking: i64) {
        if !self.has_current_leader() {
            return;
        }
        let leader = &self.replicas[self.leader];
        let epoch = epoch(&self.harness);
        let start = leader.offsets().local_start;
        let end = leader.offsets().end.plus(-lacking);
        let records = read(leader, start..end);
        let records = Vec::from_iter(records.iter().flat_map(|batch| batch.bytes().to_vec()));
        let mut follower = empty_replica();
        follower.follow(NodeId(2), epoch);
        follower.truncate_to_leader(epoch, Truncation::StartAt(start), |_| Ok(())).expect("empty");
        let reported = LeaderOffsets { start, high_watermark: start, synced: start };
        follower.append_copied(epoch, records.into(), reported, NOW).expect("it follows");
        sync(&mut follower);
        self.replicas[1 - self.leader] = follower;
    }

    fn begin_upload(&mut self, index: usize, count: i64) {
        let number = self.random_below(1 << 30) as u64;
        let replica = &mut self.replicas[index];
        let Some(next) = replica.next_upload() else { return };
        let first = next.from;
        let end = if next.is_repeated { next.up_to } else { next.up_to.min(first.plus(count)) };
        let batches = read(replica, first..end);
        let last_epoch = batches.last().expect("it has records").header().partition_leader_epoch;
        let epoch_range = replica.begin_upload(&next, end, number).expect("nothing has changed");
        let remote_segment =
            RemoteSegment { epoch_range, first, end, last_epoch, max_timestamp: NOW, bytes: 1 };
        self.puts.push(Put {
            replica: index,
            name: RemoteSegmentName { partition: KEY, remote_segment },
            batches,
        });
    }

    fn write(&mut self, age: usize, is_answered: bool) {
        let Some(put) = self.puts.iter().nth_back(age) else { return };
        if let Some(before) = self.store.insert(put.name.key(), put.clone()) {
            assert_eq!(before.batches, put.batches, "seed {}: a name is reused", self.seed);
        }
        if is_answered {
            self.replicas[put.replica].finish_upload(put.name.remote_segment);
        }
    }

    fn propose(&mut self, index: usize) {
        let replica = &self.replicas[index];
        if let (Ok(leader), Some(update)) = (replica.leader(), replica.remote_update()) {
            let leader_epoch = leader.epoch();
            let update = Some(update);
            self.proposals.push(RemoteProposal { partition: KEY, leader_epoch, update });
        }
    }

    fn deliver_proposal(&mut self, age: usize) {
        if let Some(proposal) = self.proposals.iter().nth_back(age) {
            submit(&mut self.harness, *proposal);
        }
    }

    fn list(&mut self, index: usize) {
        let replica = &self.replicas[index];
        if let (Ok(leader), Some(tier)) = (replica.leader(), replica.tier()) {
            let remote_segments = self.store.values().map(|put| put.name.remote_segment).collect();
            let epoch = leader.epoch();
            let as_of = tier.log().end();
            self.listings.push(Listing { replica: index, epoch, as_of, remote_segments });
        }
    }

    fn deliver_listing(&mut self, age: usize) {
        if let Some(it) = self.listings.iter().nth_back(age).cloned() {
            self.replicas[it.replica].record_remote_segments(it.epoch, it.remote_segments);
            self.replicas[it.replica].finish_listing(it.epoch, it.as_of);
        }
    }

    fn offload(&mut self, index: usize, before: Offset) {
        self.replicas[index].offload(OffloadReason::Before(before), &tiered(), Offset(i64::MAX));
    }

    fn delete(&mut self, index: usize, before: Offset) {
        if self.replicas[index].delete(DeletionReason::Request(before), &tiered()).is_ok() {
            self.deleted = self.deleted.max(before);
        }
    }

    fn choose_garbage(&mut self) {
        let image = self.harness.controller.image();
        let unneeded = self.store.iter().filter(|(_, put)| !image.needs_remote_segment(&put.name));
        self.garbage.extend(unneeded.map(|(key, _)| key.clone()));
    }

    fn delete_garbage(&mut self) {
        for key in self.garbage.drain(..) {
            self.store.remove(&key);
        }
    }

    /// Checks that the store has all records of the epoch ranges, and that a committed record stays
    /// until it is deleted.
    fn check_store(&mut self) {
        let seed = self.seed;
        let remote = self.remote().unwrap_or_default();
        assert!((self.start..=self.deleted).contains(&remote.start), "seed {seed}: {remote:?}");
        self.start = remote.start;
        let remote_segments =
            self.store.values().filter(|put| remote.contains(&put.name.remote_segment));
        let mut stored = BTreeMap::new();
        for batch in remote_segments.flat_map(|put| &put.batches) {
            let offset = batch.header().base_offset;
            assert!(stored.insert(offset, batch).is_none(), "seed {seed}: remote segments overlap");
            self.committed.entry(offset).or_insert_with(|| batch.clone());
        }
        for (offset, batch) in self.committed.range(remote.start..) {
            assert_eq!(stored.get(offset), Some(&batch), "seed {seed}");
        }
        for offset in each(self.deleted..remote.end()) {
            assert!(stored.contains_key(&offset), "seed {seed}: {offset} is lost: {remote:?}");
        }
    }

    /// Checks that the leader agrees with the store, and finds each record that it does not have.
    fn check_leader(&self) {
        if !self.has_current_leader() {
            return;
        }
        let seed = self.seed;
        let leader = &self.replicas[self.leader];
        let offsets = leader.offsets();
        let end = self.remote().unwrap_or_default().end();
        assert!(offsets.start <= self.deleted && offsets.end >= end, "seed {seed}: {offsets:?}");
        for batch in read(leader, offsets.local_start.max(self.deleted)..end) {
            let committed = self.committed.get(&batch.header().base_offset);
            assert!(committed.is_none_or(|it| *it == batch), "seed {seed}: {batch:?} differs");
        }
        for offset in each(self.deleted..offsets.local_start) {
            let tier = leader.tier().filter(|_| offset < end);
            let is_found = tier.is_some_and(|it| !it.is_listed() || it.find(offset).is_some());
            assert!(is_found, "seed {seed}: {offset} cannot be read: {tier:?}");
        }
    }

    /// Checks that the leader can upload and offload everything once nothing fails.
    fn check_recovery(&mut self) {
        let index = self.leader;
        self.read_metadata(index);
        self.delete(index, self.deleted.min(self.replicas[index].offsets().end));
        while self.replicas[index].next_upload().is_some() {
            self.begin_upload(index, 3);
            self.write(0, true);
        }
        self.propose(index);
        self.deliver_proposal(0);
        self.read_metadata(index);
        self.list(index);
        self.deliver_listing(0);
        let end = self.replicas[index].offsets().end;
        self.offload(index, end);
        self.check_store();
        self.check_leader();
        let leader = &self.replicas[index];
        let state = (leader.offsets().local_start, leader.remote_update());
        assert_eq!(state, (end, None), "seed {}: {:?}", self.seed, leader.tier());
    }
}

fn tiered() -> RetentionContext {
    let policy = RetentionPolicy {
        deletes: true,
        local_retention: Some(LocalRetention::default()),
        ..RetentionPolicy::default()
    };
    RetentionContext { policy, ..RetentionContext::default() }
}

fn each(offsets: Range<Offset>) -> impl Iterator<Item = Offset> {
    (offsets.start.get()..offsets.end.get()).map(Offset)
}

fn empty_replica() -> Replica {
    let topic = TopicName::new("t").expect("a valid topic name");
    let opening = OpenContext {
        topic_id: Some(KEY.0),
        clean_shutdown: false,
        recovery_point: Offset::ZERO,
        log_start_offset: Offset::ZERO,
        now: NOW,
    };
    let files = OpenFiles::new(MemDisk::new().any(), Budget::default());
    let opened = Log::open(&files, Path::new("t-0"), LogConfig::default(), opening);
    Partition::new(TopicPartition { topic, partition: KEY.1 }, KEY.0, opened.expect("a new log").0)
}

fn sync(replica: &mut Replica) {
    if let Some(task) = replica.unflushed() {
        drop(replica.flushed(task.run().expect("synced")));
    }
}

fn read(replica: &Replica, offsets: Range<Offset>) -> Vec<RecordBatch> {
    let one = |offset: Offset| {
        let limits = ReadLimits { max_bytes: 1, up_to: offset.next(), at_least_one: true };
        let parts = replica.log().read(offset, limits).expect("it is local").load().expect("read");
        batches(parts.concat().into()).next().expect("there is no gap").expect("it is intact")
    };
    each(offsets).map(one).collect()
}
