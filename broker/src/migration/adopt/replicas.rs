//! The replicas in the node's log dirs, compared with Kafka's metadata.
//!
//! Apart from `__consumer_offsets`, only the first batch header and the last time index entry of
//! each segment are read, so that the downtime does not grow with the data.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::io;
use std::path::Path;

use cli::output::size;
use config::{Problem, Severity};
use engine::metadata::Image;
use protocol::batch::{BatchError, HEADER_LEN};
use protocol::ids::{NodeId, Offset, TopicName, TopicPartition};
use storage::checkpoint::{Checkpoint, partition_metadata};
use storage::compact::swap;
use storage::dir::{KafkaDir, Subdir};
use storage::disk::{AnyDisk, Disk};
use storage::segment::ScanItem;

use super::dirs::{Dirs, unreadable};
use crate::migration::groups::GroupKeys;
use crate::migration::segment::Segment;

/// The maximum number of names in one problem.
const NAMED_MAX: usize = 20;

/// The result of comparing the replicas on the node's disks with Kafka's metadata.
#[derive(Debug, Default)]
pub(super) struct Replicas {
    /// The replicas that the metadata assigns to this node, and that are on its disks.
    pub(super) present: BTreeSet<TopicPartition>,
    /// The size of their segments.
    pub(super) bytes: u64,
    /// The number of groups in them.
    pub(super) groups: usize,
    /// The size of the segments that recovery reads. `None` if every dir with partitions was closed
    /// cleanly.
    pub(super) recovery_bytes: Option<u64>,
    old_formats: BTreeSet<TopicName>,
    /// All partitions on the disks, including unassigned ones.
    seen: BTreeSet<TopicPartition>,
    duplicates: Vec<TopicPartition>,
    unfinished_swaps: Vec<TopicPartition>,
    leftovers: Vec<String>,
}

impl Replicas {
    /// Reads the log dirs of node `me`, and adds the problems in them.
    pub(super) fn scan(
        dirs: &Dirs,
        image: &Image,
        me: NodeId,
        problems: &mut Vec<Problem>,
    ) -> Result<Self, Problem> {
        let mut replicas = Self::default();
        for dir in &dirs.logs {
            replicas.scan_dir(dir, image, me)?;
        }
        // A running broker finishes its compactions, and writes the clean shutdown marker when it
        // stops.
        if dirs.is_in_use {
            replicas.recovery_bytes = None;
            replicas.unfinished_swaps.clear();
        }
        problems.extend(replicas.check_files());
        problems.extend(replicas.check_state());
        problems.extend(replicas.check_in_sync(image, me));
        Ok(replicas)
    }

    fn scan_dir(&mut self, dir: &KafkaDir, image: &Image, me: NodeId) -> Result<(), Problem> {
        let entries = AnyDisk::OS.list(&dir.path).map_err(|error| unreadable(&dir.path, &error))?;
        // Without a recovery point, recovery reads the whole log.
        let points = Checkpoint::RecoveryPoint.read(&AnyDisk::OS, &dir.path).unwrap_or_default();
        for entry in entries.into_iter().filter(|entry| entry.is_dir) {
            let path = dir.path.join(&entry.name);
            match Subdir::parse(&entry.name) {
                Some(Subdir::Partition(id)) => {
                    if !self.seen.insert(id.clone()) {
                        self.duplicates.push(id);
                        continue;
                    }
                    if !is_assigned(image, me, &id, &path) {
                        self.leftovers.push(entry.name);
                        continue;
                    }
                    let point = points.get(&id).copied().unwrap_or(Offset::ZERO);
                    let recovery_point = if dir.is_clean { None } else { Some(point) };
                    match self.scan_log(id, &path, recovery_point) {
                        // A running broker may delete a segment at any time.
                        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                        scanned => scanned.map_err(|error| unreadable(&path, &error))?,
                    }
                }
                Some(_) => self.leftovers.push(entry.name),
                None => {}
            }
        }
        Ok(())
    }

    /// Reads one log. `recovery_point` is `None` if the log needs no recovery.
    fn scan_log(
        &mut self,
        id: TopicPartition,
        path: &Path,
        recovery_point: Option<Offset>,
    ) -> io::Result<()> {
        let topic = id.topic.clone();
        self.present.insert(id.clone());
        if swap::is_unfinished(&AnyDisk::OS, path)? {
            self.unfinished_swaps.push(id);
        }
        let segments = Segment::list(path)?;
        self.bytes += segments.iter().map(|segment| segment.bytes).sum::<u64>();
        if let Some(point) = recovery_point {
            let first = segments.iter().rposition(|segment| segment.base <= point).unwrap_or(0);
            let bytes: u64 = segments.iter().skip(first).map(|segment| segment.bytes).sum();
            *self.recovery_bytes.get_or_insert(0) += bytes;
        }
        let mut keys = GroupKeys::default();
        for segment in &segments {
            let first = segment.batches(HEADER_LEN as u64)?.next()?;
            if matches!(first, Some(ScanItem::Damage { problem: BatchError::Magic(0 | 1), .. })) {
                self.old_formats.insert(topic.clone());
            }
            if topic.as_str() == TopicName::CONSUMER_OFFSETS {
                keys.read(segment)?;
            }
        }
        self.groups += keys.count();
        Ok(())
    }

    fn check_files(&self) -> impl Iterator<Item = Problem> {
        let old_formats = named(&self.old_formats).map(|topics| {
            Problem::error(
                format!("topics with records of message format 0 or 1: {topics}"),
                "Sapwood stores only format 2, which Kafka has written since 0.11",
                "Move with a link, which converts them, or delete them with kafka-delete-records.sh",
            )
        });
        let duplicates = named(&self.duplicates).map(|partitions| {
            Problem::error(
                format!("partitions in two log dirs: {partitions}"),
                "a node has only one replica of a partition",
                "Move the outdated directories out of log.dirs",
            )
        });
        let swaps = named(&self.unfinished_swaps).map(|partitions| {
            Problem::error(
                format!("partitions with an interrupted compaction: {partitions}"),
                "only Kafka can complete it safely",
                "Start Kafka, and stop it cleanly",
            )
        });
        let leftovers = named(&self.leftovers).map(|names| {
            Problem::error(
                format!("directories that are not replicas of this node: {names}"),
                "the first start removes `-delete` directories and restarts the moves of `-future` ones. It keeps the others as `-stray`",
                "Move a directory out of log.dirs if you want it to stay as it is",
            )
            .with_severity(Severity::Warning)
        });
        [old_formats, duplicates, swaps, leftovers].into_iter().flatten()
    }

    fn check_state(&self) -> impl Iterator<Item = Problem> {
        let unclean = self.recovery_bytes.map(|bytes| {
            Problem::error(
                "Kafka did not shut down cleanly",
                format!("the first start reads {} again. After a power failure, these replicas may lack acknowledged records", size(bytes)),
                "To be safe, start Kafka, wait until all replicas are in sync, and stop it cleanly",
            )
        });
        unclean.into_iter().map(|problem| problem.with_severity(Severity::Warning))
    }

    /// Checks that each partition has a replica that may lead it. The other nodes check their own
    /// disks.
    fn check_in_sync(&self, image: &Image, me: NodeId) -> impl Iterator<Item = Problem> {
        let mut lost = Vec::new();
        let mut missing = Vec::new();
        let mut offline = Vec::new();
        for topic in image.topics().iter() {
            for (partition, state) in topic.numbered() {
                let id = TopicPartition { topic: topic.name.clone(), partition };
                // In-sync and eligible replicas (KIP-966) have every committed record.
                let complete = || state.isr.iter().chain(state.eligible.iter());
                let is_complete_here = complete().any(|node| *node == me);
                let is_complete_elsewhere =
                    complete().any(|node| *node != me && image.brokers().get(*node).is_some());
                if is_complete_here && !self.present.contains(&id) {
                    if is_complete_elsewhere {
                        missing.push(id);
                    } else {
                        lost.push(id);
                    }
                } else if !is_complete_here && !is_complete_elsewhere {
                    offline.push(id);
                }
            }
        }
        let lost = named(&lost).map(|partitions| {
            Problem::error(
                format!("partitions whose only in-sync replica is not in any log dir: {partitions}"),
                "their records would be lost",
                "Add the missing directory to log.dirs, or delete the topics while Kafka is running",
            )
        });
        let missing = named(&missing).map(|partitions| {
            Problem::error(
                format!("in-sync replicas that are not in any log dir: {partitions}"),
                "they are copied from other brokers",
                "Check that log.dirs lists all directories, and that they are mounted",
            )
        });
        let offline = named(&offline).map(|partitions| {
            Problem::error(
                format!("partitions without an in-sync replica: {partitions}"),
                "they stay offline until an unclean leader election",
                "Start Kafka, and wait until they have a leader",
            )
        });
        let warnings = [missing, offline].into_iter().flatten();
        lost.into_iter().chain(warnings.map(|problem| problem.with_severity(Severity::Warning)))
    }
}

/// Returns whether the directory at `path` is a replica that the metadata assigns to node `me`, and
/// not one of a deleted topic.
fn is_assigned(image: &Image, me: NodeId, id: &TopicPartition, path: &Path) -> bool {
    let Some(topic) = image.topic(&id.topic) else { return false };
    let stored = partition_metadata::read(&AnyDisk::OS, path).ok().flatten();
    stored.is_none_or(|stored| stored == topic.id)
        && topic.partition(id.partition).is_some_and(|state| state.replicas.contains(&me))
}

/// Lists the first names, and counts the rest. Returns `None` if there are none.
fn named(names: impl IntoIterator<Item: Display>) -> Option<String> {
    let mut names = names.into_iter();
    let first: Vec<String> = names.by_ref().take(NAMED_MAX).map(|name| name.to_string()).collect();
    match names.count() {
        0 => (!first.is_empty()).then(|| first.join(", ")),
        more => Some(format!("{}, and {more} more", first.join(", "))),
    }
}
