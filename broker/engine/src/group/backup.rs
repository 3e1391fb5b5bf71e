//! The part of the groups that a backup keeps: committed offsets, and share groups without their
//! members.
//!
//! A group of any other type is restored as a simple group, which any protocol can convert. Its
//! surviving members are unknown to it, and rejoin with their subscriptions and topologies.
//!
//! A backup stores each offset with the id of its topic. The name may belong to another topic by
//! the time at which the metadata is backed up.

use std::collections::BTreeMap;

use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId, TopicName};

use super::machine::Coordinator;
use super::records::{CommittedOffset, Record};
use super::topic_moves::{TopicMove, offsets_name};
use crate::metadata::{Image, Trash};

impl Coordinator {
    /// Returns the records for a backup, which [`Owners::identify`] completes. Offsets that a
    /// transaction has only staged are left out.
    pub fn backup_records(&self) -> Vec<Record> {
        let mut records = Vec::new();
        for (id, group) in self.stored.groups() {
            let share =
                group.share().into_iter().flat_map(|share_group| share_group.without_members());
            records.extend(share.map(|entry| Record::Share(id.clone(), entry.into())));
            for (topic, partitions) in &group.offsets {
                records.extend(partitions.iter().map(|(partition, commit)| Record::Offset {
                    group: id.clone(),
                    topic: topic.clone(),
                    partition: *partition,
                    value: Some(commit.as_ref().clone()),
                }));
            }
        }
        records
    }
}

/// The topics to which stored offsets belong, even if the offsets have not yet been moved after a
/// deletion or an undeletion.
#[derive(Debug)]
pub struct Owners<'a> {
    image: &'a Image,
    /// For each name, the topics that have had it in ascending order, each with the time of its
    /// last commit under that name.
    former: BTreeMap<TopicName, Vec<(TimestampMs, TopicId)>>,
}

impl<'a> Owners<'a> {
    /// Creates the owners according to an image that is not older than the offsets.
    pub fn new(image: &'a Image) -> Self {
        let mut former = BTreeMap::<_, Vec<_>>::new();
        for TopicMove { id, from, until, .. } in TopicMove::all(image) {
            former.entry(from).or_default().push((until, id));
        }
        Self { image, former }
    }

    /// Gives each offset the id of its topic, and drops those of topics that are gone.
    pub fn identify(&self, mut records: Vec<Record>) -> Vec<Record> {
        records.retain_mut(|record| {
            let Record::Offset { topic, value: Some(commit), .. } = record else { return true };
            let Some(owner) = self.of(topic, commit) else { return false };
            // The layout with an expiry time has no topic id.
            commit.topic_id = owner;
            commit.expires = TimestampMs::NONE;
            true
        });
        records
    }

    fn of(&self, name: &TopicName, commit: &CommittedOffset) -> Option<TopicId> {
        if commit.topic_id != TopicId::ZERO {
            return Some(commit.topic_id);
        }
        if let Some(id) = name.strip_prefix(Trash::PREFIX) {
            return id.parse().ok();
        }
        let mut former = self.former.get(name).into_iter().flatten();
        let former = former.find(|(until, _)| commit.committed <= *until).map(|(_, id)| *id);
        former.or_else(|| Some(self.image.topic(name)?.id))
    }
}

/// Returns the records of a backup as a restored cluster needs them, in the order in which it must
/// apply them.
pub(crate) fn restored(
    mut records: Vec<Record>,
    image: &Image,
    end_of: impl Fn((TopicId, PartitionIndex)) -> Option<Offset>,
) -> Vec<Record> {
    // A topic that has just left the trash may have offsets under two names. The later commit wins.
    records.sort_by_key(|record| match record {
        Record::Offset { value: Some(commit), .. } => commit.committed,
        _ => TimestampMs::NONE,
    });
    let owners = Owners::new(image);
    records.retain_mut(|record| {
        let Record::Offset { topic, partition, value: Some(commit), .. } = record else {
            return true;
        };
        let locate = |id| offsets_name(image, id).zip(end_of((id, *partition)));
        let Some((name, end)) = owners.of(topic, commit).and_then(locate) else { return false };
        *topic = name;
        *commit = as_new_commit(commit, end);
        true
    });
    records
}

/// Returns an offset as a new commit in a log that ends at `end`.
fn as_new_commit(commit: &CommittedOffset, end: Offset) -> CommittedOffset {
    CommittedOffset {
        offset: commit.offset.min(end),
        // The restored log may lack the epoch, which a client would report as a truncation.
        leader_epoch: LeaderEpoch::NONE,
        metadata: commit.metadata.clone(),
        committed: CommittedOffset::TIMESTAMP_PENDING,
        expires: TimestampMs::NONE,
        topic_id: TopicId::ZERO,
    }
}
