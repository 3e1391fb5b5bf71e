//! Checks that a release of Kafka can load the share groups and streams groups in a node's
//! replicas.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cli::Failure;
use engine::link::list;
use engine::machine::Machine;
use engine::metadata::Image;
use engine::share::{Coordinator, Record, ShareConfig};
use protocol::ids::TopicName;
use storage::dir::Subdir;
use storage::disk::{AnyDisk, Disk};

use super::groups::GroupKeys;
use super::kraft::releases::Release;
use super::segment::Segment;

/// The first level whose release has drafts of their record layouts: 4.0-IV0. Kafka 3 skips these
/// records, but one of them is enough to stop Kafka 4.0 from loading any group in its partition.
const DRAFTS_LEVEL: i16 = 22;
/// The first level of `metadata.version` with both types of groups: 4.2-IV1.
const GROUPS_LEVEL: i16 = 29;
/// The first level whose release can read the state *archiving*: 4.4-IV0.
const ARCHIVING_LEVEL: i16 = 31;

/// Refuses a release that would lose such a group, or could not load its state.
pub(super) fn check(dirs: &[PathBuf], image: &Image, target: Release) -> Result<(), Failure> {
    let (release, level, _) = target;
    let mut groups = BTreeSet::new();
    let mut archiving = BTreeSet::new();
    let mut scan = |dir: &Path| {
        for entry in AnyDisk::OS.list(dir)?.into_iter().filter(|entry| entry.is_dir) {
            let Some(Subdir::Partition(id)) = Subdir::parse(&entry.name) else { continue };
            let path = dir.join(entry.name);
            if id.topic.as_str() == TopicName::CONSUMER_OFFSETS && level < GROUPS_LEVEL {
                let mut keys = GroupKeys::default();
                Segment::list(&path)?.iter().try_for_each(|segment| keys.read(segment))?;
                groups.append(&mut keys.share_and_streams(level >= DRAFTS_LEVEL));
            } else if id.topic.as_str() == TopicName::SHARE_GROUP_STATE && level < ARCHIVING_LEVEL {
                archiving.append(&mut archiving_groups(&path, image)?);
            }
        }
        Ok::<_, io::Error>(())
    };
    let scanned = dirs.iter().try_for_each(|dir| scan(dir));
    scanned.map_err(|error| Failure::other("read the groups", &error))?;
    let quoted = |names: BTreeSet<String>| list(names.iter().map(|name| format!("{name:?}")));
    if let Some(names) = quoted(groups) {
        let reason = format!("Kafka {release} cannot load share groups or streams groups: {names}");
        return Err(Failure::failed(reason).advise(if level >= DRAFTS_LEVEL {
            "use Kafka 4.2 or later. For this release, delete these groups, and wait until compaction has removed their records from \
             __consumer_offsets"
        } else {
            "use Kafka 4.2 or later, or start the cluster and delete these groups"
        }));
    }
    quoted(archiving).map_or(Ok(()), |names| {
        let reason = format!(
            "Kafka {release} has no dead letter topics, but records of these share groups are waiting for one: {names}"
        );
        Err(Failure::failed(reason).advise(
            "use Kafka 4.4, or start the cluster and let the groups run until their dead letters are written",
        ))
    })
}

/// Replays a partition of `__share_group_state`, and returns the groups with records that wait for
/// their dead letter topic.
fn archiving_groups(path: &Path, image: &Image) -> io::Result<BTreeSet<String>> {
    let mut states =
        Coordinator::new(ShareConfig { updates_max: 0, reply_timeout: Duration::ZERO });
    for segment in Segment::list(path)? {
        segment.read(|key, value| {
            if let Ok(Some(record)) = Record::decode(key, value) {
                states.apply(&record);
            }
        })?;
    }
    let current = states.archiving().filter(|key| image.topics().by_id(key.topic).is_some());
    Ok(current.map(|key| key.group.to_string()).collect())
}
