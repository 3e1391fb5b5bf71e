//! The state of a share group in all of its partitions, and the reasons why it does not advance.

use std::collections::BTreeMap;

use protocol::extension::Queue;
use protocol::ids::{PartitionIndex, TopicName, TopicPartition};

use super::{Admin, GroupDescription, ShareOffset};
use crate::boxed;
use crate::error::Error;

/// The state of a share group in one partition.
#[derive(Clone, Debug, Default)]
pub struct QueueState {
    /// The progress that the share coordinator has stored.
    pub offset: ShareOffset,
    /// The leader's count of the unfinished records; `None` unless it is delivering them, and
    /// reports them.
    pub records: Option<Queue>,
}

/// The state of a share group in each of its partitions.
#[derive(Clone, Debug, Default)]
pub struct Queues {
    /// The partitions.
    pub partitions: BTreeMap<TopicPartition, QueueState>,
    /// True if all brokers have reported their records. Apache Kafka never does.
    pub is_complete: bool,
    /// The reason why the stored progress is unknown.
    pub error: Option<Error>,
}

impl Admin {
    /// Returns the state of a share group from the coordinators and the leaders. Either may be the
    /// cause of a problem, so one's failure does not hide the answers of the others.
    #[boxed]
    pub async fn queues(&self, group: &str) -> Queues {
        let (offsets, records) =
            tokio::join!(self.share_offsets(group), self.describe_queues(group));
        let is_complete = records.as_ref().is_ok_and(|known| known.error.is_none());
        Queues::new(
            offsets,
            records.into_iter().flat_map(|known| known.items).map(|(_, record)| record),
            is_complete,
        )
    }
}

impl Queues {
    /// Combines the answers of the coordinator and of the leaders.
    pub fn new(
        offsets: Result<BTreeMap<TopicPartition, ShareOffset>, Error>,
        records: impl IntoIterator<Item = Queue>,
        is_complete: bool,
    ) -> Self {
        let error = offsets.as_ref().err().cloned();
        let offsets = offsets.into_iter().flatten();
        let mut partitions: BTreeMap<_, _> = offsets
            .map(|(partition, offset)| (partition, QueueState { offset, records: None }))
            .collect();
        for queue in records {
            let Ok(topic) = TopicName::new(&queue.topic) else { continue };
            let partition = TopicPartition { topic, partition: PartitionIndex(queue.partition) };
            partitions.entry(partition).or_default().records = Some(queue);
        }
        Self { partitions, is_complete, error }
    }

    /// Returns the number of unfinished records, if it is known in all partitions.
    pub fn lag(&self) -> Option<i64> {
        self.partitions
            .values()
            .map(|partition| partition.offset.lag)
            .sum::<Option<i64>>()
            .filter(|_| self.error.is_none())
    }

    /// Explains in sentences why records are unfinished. A sentence about the whole group has no
    /// partition. Failures and limits come first.
    pub fn reasons(&self, group: &GroupDescription) -> Vec<(Option<&TopicPartition>, String)> {
        let mut reasons = Vec::from_iter(
            self.error
                .iter()
                .map(|error| (None, format!("The group's progress is unknown: {error}."))),
        );
        for (partition, state) in &self.partitions {
            reasons.extend(
                state
                    .records
                    .iter()
                    .flat_map(|record| &record.blockers)
                    .map(|reason| (Some(partition), reason.clone())),
            );
        }
        if group.members.is_empty() {
            reasons
                .push((None, "The group has no members, so its records are not delivered.".into()));
        } else if group.members.iter().all(|member| member.assignment.is_empty()) {
            reasons.push((None, "No member has a partition. Their topics do not exist, or are still being initialized.".into()));
        }
        for (partition, state) in &self.partitions {
            let is_fetched = state.records.as_ref().is_some_and(|records| records.sessions > 0);
            if self.is_complete
                && !is_fetched
                && !group.members.is_empty()
                && state.offset.lag != Some(0)
            {
                let reason =
                    if group.members.iter().any(|member| member.assignment.contains(partition)) {
                        "The partition is assigned, but no member fetches from it."
                    } else {
                        "The partition is not assigned to any member."
                    };
                reasons.push((Some(partition), reason.into()));
            }
            reasons.extend(
                state
                    .records
                    .iter()
                    .flat_map(|record| delays(record, group))
                    .map(|reason| (Some(partition), reason)),
            );
        }
        reasons
    }
}

/// Describes the records that the leader has read, but that are not finished.
fn delays(queue: &Queue, group: &GroupDescription) -> Vec<String> {
    let holder = queue.holder.as_ref().map(|id| {
        let member = group.members.iter().find(|member| member.member_id == *id);
        let name = member.map_or_else(
            || id.clone(),
            |member| format!("{id} ({} on {})", member.client_id, member.host),
        );
        format!(
            "Member {name} holds the first unfinished record, offset {}, in delivery {}.",
            queue.start, queue.deliveries
        )
    });
    let counts = [
        (queue.archiving, "for the dead letter topic"),
        (queue.waiting, "for the end of a retry backoff or a delivery delay"),
        (queue.blocked, "for an earlier record with the same key (share.key.order)"),
    ];
    let counts =
        counts.into_iter().filter(|(count, _)| *count > 0).map(|(count, what)| match count {
            1 => format!("1 record waits {what}."),
            _ => format!("{count} records wait {what}."),
        });
    let loading = (queue.start < 0).then(|| "The leader is loading the group's state.".to_owned());
    loading.into_iter().chain(holder).chain(counts).collect()
}
