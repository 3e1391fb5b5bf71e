//! The audit of a topic: compares its model with the metadata, the bucket and the running
//! replicas.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use engine::partition::Offsets;
use protocol::batch::batches;
use protocol::ids::{LeaderEpoch, NodeId, Offset, TopicId};
use storage::remote::{
    INCREMENTAL_SEGMENTS_PREFIX, IncrementalSegmentDirectory, IncrementalSegmentName, RemoteLog,
    RemoteSegment, RemoteSegmentName,
};

use super::model::Model;
use crate::sim::history::RecordId;
use crate::sim::partial::harness::Harness;
use crate::sim::replicas;
use crate::sim::world::World;

/// The state that one audit of a topic leaves for the next.
#[derive(Debug)]
pub(super) struct Audit {
    pub(super) model: Model,
    /// The leader epoch and the end of the remote log in the last image.
    last: (LeaderEpoch, Offset),
    /// The keys of the remote segments whose records the model has.
    read: BTreeSet<String>,
    /// The last epoch whose leader's log was compared with the model.
    compared: Option<LeaderEpoch>,
}

/// A running replica.
#[derive(Clone, Copy, Debug)]
pub(super) struct Replica {
    pub(super) id: NodeId,
    /// The epoch in which it believes that it leads.
    pub(super) leads: Option<LeaderEpoch>,
    pub(super) offsets: Offsets,
}

/// A remote segment in the bucket.
struct Stored {
    key: String,
    remote_segment: RemoteSegment,
    content: Bytes,
}

impl Audit {
    pub(super) fn new(model: Model) -> Self {
        Self { model, last: Default::default(), read: BTreeSet::new(), compared: None }
    }

    /// Checks all invariants that hold at every moment.
    pub(super) fn check(&mut self, harness: &Harness) -> Result<()> {
        let image = harness.world.metadata.image();
        let key = self.model.key();
        let remote = image.remote().log(key).cloned().unwrap_or_default();
        let partition = image.topics().by_id(key.0).and_then(|topic| topic.partition(key.1));
        let epoch = partition.map(|partition| partition.leader_epoch);
        let mut stored = Vec::new();
        for (key, content) in harness.world.bucket.objects(&RemoteSegmentName::prefix(key)) {
            let name = RemoteSegmentName::parse(&key)
                .with_context(|| format!("{key} is not a remote segment"))?;
            stored.push(Stored { key, remote_segment: name.remote_segment, content });
        }
        self.check_fencing(&remote, epoch)?;
        self.check_remote_segments(&remote, &stored)?;
        let running = running_replicas(harness, &self.model);
        if let Some(leader) = running.iter().find(|it| it.leads.is_some() && it.leads == epoch) {
            self.check_leader(leader, &remote, &stored)?;
            if std::mem::replace(&mut self.compared, epoch) != epoch {
                self.compare_log(harness, leader).context("the log of a new leader differs")?;
            }
        }
        // The log start of a follower is only the start of its local log.
        let starts = running.iter().filter(|it| it.leads.is_some()).map(|it| it.offsets.start);
        let mut facts = self.model.facts();
        facts.start = starts.fold(facts.start.max(remote.start), Offset::max);
        facts.end = running.iter().map(|it| it.offsets.end).fold(facts.end, Offset::max);
        facts.check_losses(self.model.kind)
    }

    /// Checks that no epoch range has grown after its leader was deposed.
    fn check_fencing(&mut self, remote: &RemoteLog, epoch: Option<LeaderEpoch>) -> Result<()> {
        let (known_epoch, known_end) = self.last;
        let mut grown =
            remote.epoch_ranges.iter().filter(|epoch_range| epoch_range.end > known_end);
        let stale = grown.find(|epoch_range| epoch_range.id.epoch < known_epoch);
        ensure!(stale.is_none(), "{stale:?} has grown in leader epoch {known_epoch}");
        self.last = (epoch.unwrap_or(known_epoch), remote.end());
        Ok(())
    }

    /// Checks that the bucket has the whole remote log, with the records that were acknowledged.
    fn check_remote_segments(&mut self, remote: &RemoteLog, stored: &[Stored]) -> Result<()> {
        let mut covered = remote.start;
        // The keys of a partition ascend with their first offsets.
        for Stored { key, remote_segment, content } in
            stored.iter().filter(|it| remote.contains(&it.remote_segment))
        {
            ensure!(
                remote_segment.first <= covered,
                "the bucket lacks offset {covered} of {remote:?}"
            );
            covered = covered.max(remote_segment.end);
            if self.read.insert(key.clone()) {
                self.read_remote_segment(remote_segment, content)
                    .with_context(|| format!("the remote segment {key} is wrong"))?;
            }
        }
        ensure!(covered == remote.end(), "the bucket lacks offset {covered} of {remote:?}");
        Ok(())
    }

    fn read_remote_segment(&self, remote_segment: &RemoteSegment, content: &Bytes) -> Result<()> {
        let length = usize::try_from(remote_segment.bytes)?;
        ensure!(length <= content.len(), "it has only {} bytes", content.len());
        let mut next = remote_segment.first;
        for (offset, record_id) in record_ids(content.slice(..length))? {
            if offset >= remote_segment.first {
                ensure!(offset == next, "it has offset {offset} in place of {next}");
                self.model.facts().record_uploaded(offset, record_id)?;
                next = offset.next();
            }
        }
        ensure!(next == remote_segment.end, "it ends at {next}");
        Ok(())
    }

    fn check_leader(&self, leader: &Replica, remote: &RemoteLog, stored: &[Stored]) -> Result<()> {
        let Offsets { start, local_start, last_stable, end, .. } = leader.offsets;
        ensure!(start >= self.model.facts().trimmed, "trimmed records reappear with {leader:?}");
        ensure!(end >= remote.end(), "{leader:?} ends within {remote:?}");
        let is_contiguous = start == local_start || local_start <= remote.end();
        ensure!(is_contiguous, "{leader:?} has removed records beyond {remote:?}");
        let mut own =
            stored.iter().filter(|it| Some(it.remote_segment.epoch_range.epoch) == leader.leads);
        let early = own.find(|it| it.remote_segment.end > last_stable).map(|it| &it.key);
        ensure!(early.is_none(), "{early:?} reaches beyond the last stable offset {last_stable}");
        Ok(())
    }

    fn compare_log(&self, harness: &Harness, leader: &Replica) -> Result<()> {
        let local = leader.offsets.local_start..leader.offsets.end;
        for batch in
            replicas::read(&harness.world, leader.id, &self.model.topic_partition).into_values()
        {
            for (offset, record_id) in
                record_ids(batch)?.into_iter().filter(|(at, _)| local.contains(at))
            {
                self.model.facts().compare(offset, record_id)?;
            }
        }
        Ok(())
    }
}

/// Returns the replicas of a topic on the nodes that run.
pub(super) fn running_replicas(harness: &Harness, model: &Model) -> Vec<Replica> {
    let running = harness.fleet.processes.iter().filter(|process| process.runs());
    let found = running.filter_map(|process| {
        let topics = process.broker().registry().topics();
        let partition =
            topics.by_id(model.id)?.partition(model.topic_partition.partition)?.lock().ok()?;
        let leads = partition.leader().ok().map(|leader| leader.epoch());
        Some(Replica { id: process.id, leads, offsets: partition.offsets() })
    });
    found.collect()
}

/// Returns whether an incremental segment in the bucket has batches of a topic. One that cannot be
/// read may have some.
pub(super) fn is_in_an_incremental_segment(world: &World, topic: TopicId) -> bool {
    world.bucket.objects(INCREMENTAL_SEGMENTS_PREFIX).iter().any(|(key, content)| {
        let bytes = IncrementalSegmentName::parse(key)
            .and_then(|it| content.get(..it.directory_bytes as usize));
        let directory = bytes.and_then(|bytes| IncrementalSegmentDirectory::decode(bytes).ok());
        directory.is_none_or(|it| it.0.iter().any(|slice| slice.partition.0 == topic))
    })
}

/// Returns the offset and the record id of each record in some batches.
fn record_ids(bytes: Bytes) -> Result<Vec<(Offset, Option<RecordId>)>> {
    let mut record_ids = Vec::new();
    for batch in batches(bytes) {
        let batch = batch?;
        batch.verify_crc()?;
        for record in batch.records()? {
            let record = record?;
            record_ids.push((record.offset, record.value.as_deref().and_then(RecordId::of)));
        }
    }
    Ok(record_ids)
}
