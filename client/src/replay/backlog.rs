//! The backlog of a replay: the offsets of the dead letter topic that it has yet to read.

use std::collections::BTreeMap;
use std::ops::Range;

use protocol::ids::{Offset, TopicId, TopicName, TopicPartition};

use super::position;
use crate::admin::{Admin, Resource};
use crate::boxed;
use crate::error::Error;
use crate::offsets::{Committed, Isolation, OffsetAt};

/// The setting of a share group that names its dead letter topic.
pub const TOPIC_KEY: &str = "errors.deadletterqueue.topic.name";

/// The unread offsets in each partition of a dead letter topic.
#[derive(Clone, Debug)]
pub struct Backlog {
    topic: TopicName,
    id: TopicId,
    unread: BTreeMap<TopicPartition, Range<Offset>>,
}

/// Returns the dead letter topic of a share group.
#[boxed]
pub(super) async fn dead_letter_topic(admin: &Admin, group: &str) -> Result<TopicName, Error> {
    let settings = admin.describe_configs_with_synonyms(&Resource::Group(group.into())).await?;
    let name =
        settings.into_iter().find(|entry| entry.name == TOPIC_KEY).and_then(|entry| entry.value);
    let none = || format!("group \"{group}\" has no dead letter topic: {TOPIC_KEY} is not set");
    name.and_then(|name| TopicName::new(&name).ok()).ok_or_else(|| Error::Invalid(none()))
}

impl Backlog {
    /// Returns the offsets that the next replay of a group would read.
    #[boxed]
    pub async fn of_group(admin: &Admin, group: &str, topic: &TopicName) -> Result<Self, Error> {
        let mut backlog = Self::of(admin, topic).await?;
        backlog.resume(admin, group, false).await?;
        Ok(backlog)
    }

    /// Returns the number of offsets.
    pub fn offsets(&self) -> i64 {
        self.unread.values().map(|range| range.end.get() - range.start.get()).sum()
    }

    /// Returns all offsets of a topic.
    #[boxed]
    pub(super) async fn of(admin: &Admin, topic: &TopicName) -> Result<Self, Error> {
        let view = admin.cluster().require(std::slice::from_ref(topic)).await?;
        let partitions =
            view.topics.get(topic).into_iter().flat_map(|topic| topic.topic_partitions());
        let partitions = Vec::from_iter(partitions);
        let starts = list(admin, &partitions, OffsetAt::Start).await?;
        let ends = list(admin, &partitions, OffsetAt::End).await?;
        let range = |(partition, start): (TopicPartition, Offset)| {
            let end = ends.get(&partition).map_or(start, |end| start.max(*end));
            (partition, start..end)
        };
        let id = view.topics.get(topic).map_or(TopicId::ZERO, |topic| topic.id);
        Ok(Self { topic: topic.clone(), id, unread: starts.into_iter().map(range).collect() })
    }

    /// Fails if another topic has taken the name, by which a replay fetches and commits.
    #[boxed]
    pub(super) async fn check_topic(&self, admin: &Admin) -> Result<(), Error> {
        let cluster = admin.cluster();
        let topic = &self.topic;
        let view = cluster.retrying(|| cluster.require(std::slice::from_ref(topic))).await?;
        if view.topics.get(topic).is_some_and(|topic| topic.id == self.id) {
            return Ok(());
        }
        Err(Error::Invalid(format!("topic \"{topic}\" was deleted during the replay: repeat it")))
    }

    /// Drops the offsets before the stored position. `waits` makes it wait for a transaction that
    /// may change the position. Returns the number of offsets after it that are deleted.
    pub(super) async fn resume(
        &mut self,
        admin: &Admin,
        group: &str,
        waits: bool,
    ) -> Result<i64, Error> {
        let partitions = Vec::from_iter(self.unread.keys().cloned());
        let mut deleted = 0;
        for (partition, stored) in position::load(admin, group, self.id, &partitions, waits).await?
        {
            self.advance(&partition, stored.offset);
            deleted += self
                .unread
                .get(&partition)
                .map_or(0, |range| range.start.get() - stored.offset.get())
                .max(0);
        }
        Ok(deleted)
    }

    pub(super) fn advance(&mut self, partition: &TopicPartition, to: Offset) {
        if let Some(offsets) = self.unread.get_mut(partition) {
            offsets.start = to.clamp(offsets.start, offsets.end);
        }
    }

    /// Returns the first partition that has unread offsets.
    pub(super) fn next(&self) -> Option<(TopicPartition, Range<Offset>)> {
        let (partition, offsets) = self.unread.iter().find(|(_, offsets)| !offsets.is_empty())?;
        Some((partition.clone(), offsets.clone()))
    }

    pub(super) fn position(&self) -> Committed {
        self.unread
            .iter()
            .map(|(partition, range)| (partition.clone(), position::at(self.id, range.start)))
            .collect()
    }
}

async fn list(
    admin: &Admin,
    partitions: &[TopicPartition],
    at: OffsetAt,
) -> Result<BTreeMap<TopicPartition, Offset>, Error> {
    let wanted = partitions.iter().map(|partition| (partition.clone(), at)).collect();
    let listed = admin.list_offsets(&wanted, Isolation::ReadUncommitted).await?.into_iter();
    listed
        .map(|(partition, listed)| Ok((partition, listed?.offset.unwrap_or(Offset::ZERO))))
        .collect()
}
