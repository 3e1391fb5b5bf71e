//! The assembly of a backup from the reports of the brokers, and the rule for when it is
//! consistent.

use std::collections::{BTreeMap, BTreeSet};

use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, ProducerId, TopicId, TopicName};
use storage::remote::{IncrementalSegmentName, RemoteUpdate};

use super::{Backup, BackupKind, CoordinatorBackup, Coverage, LogBackup};
use crate::metadata::codec::structs;
use crate::metadata::{Image, Record, Topic};

type Key = (TopicId, PartitionIndex);

/// One broker's snapshot, which is its part of a backup.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BrokerReport {
    /// The partitions that it leads, unless they are behind.
    pub logs: Vec<LogBackup>,
    /// Its group and share coordinators.
    pub coordinators: Vec<CoordinatorBackup>,
    /// The partitions and the epochs of its transaction coordinators in which no commit was in
    /// progress during the snapshot.
    pub idle_txn_coordinators: Vec<(PartitionIndex, LeaderEpoch)>,
    /// The transactions that are still open in partitions that have returned from the trash. No
    /// coordinator waits for their markers, so `idle_txn_coordinators` does not cover them.
    pub awaiting_markers: Vec<(Key, ProducerId)>,
    /// All incremental segments that it has written in this incremental series.
    pub incremental_segments: Vec<IncrementalSegmentName>,
}

structs! {
    BrokerReport { logs, coordinators, idle_txn_coordinators, awaiting_markers, incremental_segments }
}

/// A backup that may lack partitions and coordinators.
#[derive(Debug, Default)]
pub struct Assembly {
    backup: Backup,
    /// The partitions without a report, each with only its remote segments.
    missing_logs: Vec<LogBackup>,
    missing_coordinators: BTreeSet<(TopicName, PartitionIndex)>,
    inconsistency: Option<String>,
}

impl Assembly {
    /// Combines reports with an image that was committed after their snapshots. A report counts
    /// only if the image shows its leader epoch, because a deposed leader lacks records.
    /// `is_backed_up` returns whether the new records of a topic are uploaded.
    pub fn new(
        image: &Image,
        reports: Vec<BrokerReport>,
        is_backed_up: impl Fn(&TopicName) -> bool,
    ) -> Self {
        let mut assembly = Self::default();
        let mut reported = Reported::default();
        for BrokerReport {
            logs,
            coordinators,
            idle_txn_coordinators,
            awaiting_markers,
            incremental_segments,
        } in reports
        {
            assembly.check_missed_markers(image, &awaiting_markers);
            reported
                .logs
                .extend(logs.into_iter().map(|log| ((log.partition, log.leader_epoch), log)));
            for coordinator in coordinators {
                reported.coordinators.insert(
                    (coordinator.topic.clone(), coordinator.partition, coordinator.leader_epoch),
                    coordinator,
                );
            }
            reported.idle_txn_coordinators.extend(idle_txn_coordinators);
            assembly.backup.incremental_segments.extend(incremental_segments);
        }
        for topic in image.topics().iter() {
            match topic.name.as_str() {
                TopicName::TRANSACTION_STATE => assembly.check_commits(topic, &reported),
                _ if topic.name.is_internal() => assembly.add_coordinators(topic, &mut reported),
                _ => assembly.add_logs((image, topic), &mut reported, &is_backed_up),
            }
        }
        for trashed in image.trash().oldest_first() {
            for (index, partition) in trashed.topic.numbered() {
                let key = ((trashed.topic.id, index), partition.leader_epoch);
                assembly.add_missing_log(image, key, Coverage::Behind);
            }
        }
        assembly.backup.records = image.to_records();
        assembly
            .backup
            .records
            .retain(|record| !matches!(record, Record::RemoteLog(_) | Record::Backup(_)));
        assembly
    }

    /// Returns a reason why the backup is inconsistent, if it is.
    pub fn inconsistency(&self) -> Option<&str> {
        self.inconsistency.as_deref()
    }

    /// Returns the kind of the backup.
    pub fn kind(&self) -> BackupKind {
        if self.inconsistency.is_some() { BackupKind::Inconsistent } else { BackupKind::Consistent }
    }

    /// Returns whether the previous backup can add something. A consistent backup has gaps too if a
    /// topic is in the trash.
    pub fn has_gaps(&self) -> bool {
        !(self.missing_logs.is_empty() && self.missing_coordinators.is_empty())
    }

    /// Returns the backup. The previous one of this cluster fills its gaps.
    pub fn finish(self, previous: &Backup) -> Backup {
        let Self { mut backup, missing_logs, missing_coordinators, .. } = self;
        for log in missing_logs {
            backup.logs.push(carry_over(log, previous));
        }
        backup.logs.sort_by_key(|log| log.partition);

        let key =
            |coordinator: &CoordinatorBackup| (coordinator.topic.clone(), coordinator.partition);
        let is_missing =
            |coordinator: &&CoordinatorBackup| missing_coordinators.contains(&key(coordinator));
        backup.coordinators.extend(previous.coordinators.iter().filter(is_missing).cloned());
        backup.coordinators.sort_by_key(key);

        // Keep only the incremental segments of the brokers and series that some partition uses.
        let mut writers = BTreeSet::new();
        for log in &backup.logs {
            if let Some(sequence) = log.slice_sequence {
                writers.insert((sequence.series, sequence.node));
            }
        }
        let incremental_segments = BTreeSet::from_iter(
            backup.incremental_segments.iter().chain(&previous.incremental_segments).copied(),
        );
        let is_needed = |incremental_segment: &IncrementalSegmentName| {
            writers.contains(&(incremental_segment.series, incremental_segment.node))
        };
        backup.incremental_segments = incremental_segments.into_iter().filter(is_needed).collect();
        backup
    }

    /// Checks that no transaction was committed during the snapshot. Otherwise some partitions may
    /// have its marker, and others not.
    fn check_commits(&mut self, topic: &Topic, reported: &Reported) {
        for (index, partition) in topic.numbered() {
            if !reported.idle_txn_coordinators.contains(&(index, partition.leader_epoch)) {
                self.record_inconsistency(
                    topic,
                    index,
                    "has committed a transaction, or has not reported",
                );
            }
        }
    }

    /// Checks that no partition still lacks a commit marker that it has missed while it was in the
    /// trash. The metadata keeps such a marker in the topic's history, and the commit completes
    /// without it. The leader writes it only after the topic has returned.
    fn check_missed_markers(&mut self, image: &Image, awaiting_markers: &[(Key, ProducerId)]) {
        for &((id, index), producer) in awaiting_markers {
            let lacks_commit = image
                .trash()
                .history(id)
                .is_some_and(|history| history.has_commit(producer, index));
            if let Some(topic) = image.topics().by_id(id).filter(|_| lacks_commit) {
                self.record_inconsistency(
                    topic,
                    index,
                    "has yet to write a commit that it missed in the trash",
                );
            }
        }
    }

    fn add_coordinators(&mut self, topic: &Topic, reported: &mut Reported) {
        for (index, partition) in topic.numbered() {
            let key = (topic.name.clone(), index, partition.leader_epoch);
            if let Some(coordinator) = reported.coordinators.remove(&key) {
                self.backup.coordinators.push(coordinator);
            } else {
                self.missing_coordinators.insert((key.0, index));
                self.record_inconsistency(topic, index, "has not reported its offsets");
            }
        }
    }

    fn add_logs(
        &mut self,
        (image, topic): (&Image, &Topic),
        reported: &mut Reported,
        is_backed_up: impl Fn(&TopicName) -> bool,
    ) {
        for (index, partition) in topic.numbered() {
            let key = ((topic.id, index), partition.leader_epoch);
            match reported.logs.remove(&key) {
                Some(log) => self.backup.logs.push(log),
                None if is_backed_up(&topic.name) => {
                    self.add_missing_log(image, key, Coverage::Behind);
                    self.record_inconsistency(
                        topic,
                        index,
                        "has no leader, or its uploads are behind",
                    );
                }
                None => self.add_missing_log(image, key, Coverage::Excluded),
            }
        }
    }

    fn add_missing_log(&mut self, image: &Image, key: (Key, LeaderEpoch), coverage: Coverage) {
        let remote = image.remote().log(key.0);
        self.missing_logs.push(LogBackup::of_remote_segments(key, remote, Offset::ZERO, coverage));
    }

    fn record_inconsistency(&mut self, topic: &Topic, index: PartitionIndex, what: &str) {
        self.inconsistency.get_or_insert_with(|| format!("{}-{index} {what}", topic.name));
    }
}

/// The reports of all brokers.
#[derive(Default)]
struct Reported {
    logs: BTreeMap<(Key, LeaderEpoch), LogBackup>,
    coordinators: BTreeMap<(TopicName, PartitionIndex, LeaderEpoch), CoordinatorBackup>,
    idle_txn_coordinators: BTreeSet<(PartitionIndex, LeaderEpoch)>,
}

/// Returns the entry for a partition without a report. `remote_only` has just its remote segments.
/// The entry in the previous backup is used instead if it has more records, but without those that
/// have been deleted since.
fn carry_over(remote_only: LogBackup, previous: &Backup) -> LogBackup {
    let Some(earlier) = previous.log(remote_only.partition) else { return remote_only };
    if earlier.end <= remote_only.end {
        return remote_only;
    }
    if remote_only.coverage == Coverage::Excluded {
        let key = (remote_only.partition, remote_only.leader_epoch);
        let remote = Some(&remote_only.remote);
        return LogBackup::of_remote_segments(key, remote, earlier.end, remote_only.coverage);
    }
    let mut log = earlier.clone();
    let deletion = log.remote.admit(RemoteUpdate::start_at(remote_only.remote.start));
    log.remote.apply(&deletion);
    log.incremental_start = log.incremental_start.max(log.remote.end());
    if log.coverage == Coverage::Complete {
        log.coverage = Coverage::Behind;
    }
    log
}
