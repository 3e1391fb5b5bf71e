//! Remote-only records: those that only an object store has. Kafka and Sapwood cannot read each
//! other's objects.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use cli::Failure;
use config::Value;
use engine::link::list;
use engine::metadata::Image;
use protocol::ids::TopicName;
use storage::checkpoint::Checkpoint;
use storage::dir::Subdir;
use storage::disk::{AnyDisk, Disk};

use super::segment::Segment;

/// The reason why a tiered topic of Kafka cannot be adopted.
pub(super) const UNREADABLE: &str =
    "a plug-in holds the topic's old records, and Sapwood cannot read them";

/// Returns whether this setting makes a topic tiered.
pub(super) fn enables_tiering(key: &str, value: &str) -> bool {
    key == "remote.storage.enable" && bool::parse(value) == Ok(true)
}

/// Refuses a release that would lose remote-only records, unless their topic is in `local_only`.
pub(super) fn check_release(
    dirs: &[PathBuf],
    image: &Image,
    local_only: &[String],
) -> Result<(), Failure> {
    let mut topics = BTreeSet::new();
    for dir in dirs {
        let found = topics_with_remote_only_records(dir, image);
        topics.append(&mut found.map_err(|error| Failure::other("read the log starts", &error))?);
    }
    let lost = topics.iter().map(ToString::to_string).filter(|name| !local_only.contains(name));
    list(lost).map_or(Ok(()), |names| {
        let reason = format!("Kafka cannot read the records that only the object store has: {names}");
        Err(Failure::failed(reason).advise(
            "give them up with --local-only TOPIC on every node, or start the cluster and copy these topics to Kafka",
        ))
    })
}

/// Returns the topics with a replica in this log dir that begins after the start of its log.
fn topics_with_remote_only_records(dir: &Path, image: &Image) -> io::Result<BTreeSet<TopicName>> {
    let mut topics = BTreeSet::new();
    if image.remote().is_empty() {
        return Ok(topics);
    }
    let starts = Checkpoint::LogStart.read(&AnyDisk::OS, dir).map_err(io::Error::other)?;
    for entry in AnyDisk::OS.list(dir)?.into_iter().filter(|entry| entry.is_dir) {
        let Some(Subdir::Partition(id)) = Subdir::parse(&entry.name) else { continue };
        let topic = image.topic(&id.topic);
        let remote = topic.and_then(|topic| image.remote().log((topic.id, id.partition)));
        let Some(remote) = remote.filter(|remote| remote.may_have_remote_only_records()) else {
            continue;
        };
        let first = Segment::list(&dir.join(&entry.name))?.iter().map(|segment| segment.base).min();
        if first.max(starts.get(&id).copied()).is_none_or(|start| start > remote.start) {
            topics.insert(id.topic);
        }
    }
    Ok(topics)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use engine::metadata::{RemoteLogRecord, TopicRecord};
    use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId};
    use storage::remote::{EpochRange, EpochRangeId, RemoteUpdate};

    use super::*;

    #[test]
    fn a_release_is_refused_while_a_log_starts_before_its_local_records() {
        let topic_id = TopicId::ZERO;
        let partition = PartitionIndex(0);
        let id = EpochRangeId { epoch: LeaderEpoch(0), number: 1 };
        let epoch_range = Some((EpochRange { id, first: Offset::ZERO, end: Offset(9) }, id.epoch));
        let update = Some(RemoteUpdate { epoch_range, ..RemoteUpdate::start_at(Offset(3)) });
        let name = TopicName::new("clicks").expect("a valid name");
        let image = Image::default().apply(&[
            TopicRecord { id: topic_id, name }.into(),
            RemoteLogRecord { topic_id, partition, update }.into(),
        ]);
        let is_released = |base: i64, start: i64, local_only: &[String]| {
            let dir = tempfile::tempdir().expect("a directory");
            let log = dir.path().join("clicks-0");
            let starts = Checkpoint::LogStart.file_name();
            fs::create_dir(&log).expect("a directory");
            fs::write(log.join(format!("{base:020}.log")), "").expect("a segment");
            fs::write(dir.path().join(starts), format!("0\n1\nclicks 0 {start}\n"))
                .expect("a file");
            check_release(&[dir.path().to_owned()], &image, local_only).is_ok()
        };
        assert!(is_released(0, 3, &[]));
        assert!(!is_released(0, 4, &[]));
        assert!(!is_released(4, 0, &["clocks".into()]));
        assert!(is_released(4, 0, &["clicks".into()]));
    }
}
