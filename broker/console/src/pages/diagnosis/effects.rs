//! The effects of a cause on partitions, as sentences.

use client::health::Condition;
use protocol::ids::TopicPartition;

use super::Severity;
use crate::condition::UnhealthyPartition;
use crate::pages::words::{self, agree, count};

/// The predicate for each condition, in the singular and in the plural.
const PREDICATES: [(Condition, &str, &str); 5] = [
    (
        Condition::Offline,
        "is offline and rejects reads and writes",
        "are offline and reject reads and writes",
    ),
    (Condition::Full, "rejects writes", "reject writes"),
    (Condition::Stalled, "cannot acknowledge writes", "cannot acknowledge writes"),
    (
        Condition::BelowMinIsr,
        "is below min.insync.replicas and rejects writes",
        "are below min.insync.replicas and reject writes",
    ),
    (
        Condition::UnderReplicated,
        "is under-replicated, but accepts writes",
        "are under-replicated, but accept writes",
    ),
];

/// The partitions that one cause affects, in the order of the snapshot.
pub(super) struct Effects<'a> {
    pub(super) partitions: Vec<&'a UnhealthyPartition>,
    pub(super) may_name: &'a dyn Fn(&str) -> bool,
}

impl Effects<'_> {
    pub(super) fn severity(&self) -> Severity {
        let is_critical = self.partitions.iter().any(|one| one.condition.rejects_writes());
        if is_critical { Severity::Critical } else { Severity::Degraded }
    }

    /// Returns a sentence for each condition that occurs, the worst first.
    pub(super) fn sentences(&self) -> Vec<String> {
        let sentences = PREDICATES.into_iter().filter_map(|(condition, singular, plural)| {
            let affected = self.partitions.iter().filter(|one| one.condition == condition);
            let ids: Vec<_> = affected.map(|one| &one.id).collect();
            let predicate = agree(ids.len(), singular, plural);
            let statement = format!("{} {predicate}", count(ids.len(), "partition"));
            (!ids.is_empty()).then(|| naming(&statement, &ids, self.may_name))
        });
        sentences.collect()
    }
}

/// Ends a statement about partitions with those of their names that may be shown.
pub(super) fn naming(
    statement: &str,
    partitions: &[&TopicPartition],
    may_name: &dyn Fn(&str) -> bool,
) -> String {
    let topics = partitions.chunk_by(|a, b| a.topic == b.topic);
    let shown = topics.filter(|same_topic| may_name(&same_topic[0].topic)).flatten().copied();
    match words::partitions(shown, partitions.len()) {
        Some(names) => format!("{statement}: {names}."),
        None => format!("{statement}."),
    }
}
