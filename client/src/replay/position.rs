//! The position of the replays of a share group, which two consumer groups store.
//!
//! `GROUP.replay` has the exact position, because it is committed with the jobs. But such offsets
//! expire after `offsets.retention.minutes`, which is usually long before the dead letters do. Only
//! a plain commit can ask for a longer time, and nothing fences such a commit. So it goes to a
//! second group, `GROUP.replay.kept`, which counts only after the first has expired.
//!
//! A late commit may reach a new topic with the same name. The metadata of each offset therefore
//! begins with the id of its topic.

use std::time::Duration;

use protocol::ErrorCode;
use protocol::ids::{Offset, TopicId, TopicPartition};

use crate::admin::Admin;
use crate::boxed;
use crate::cluster::CoordinatorType;
use crate::error::Error;
use crate::offsets::{self, Committed, CommittedOffset, Isolation};
use crate::untrusted::shell_word;

/// The suffixes of the names of the two groups.
pub(crate) const POSITION_SUFFIX: &str = ".replay";
pub(crate) const COPY_SUFFIX: &str = ".replay.kept";
/// The retention of the copy: a hundred years.
const KEPT_FOR: Duration = Duration::from_secs(100 * 365 * 24 * 3600);
/// The end of the metadata of a copy that the exact position may have passed.
const UNFINISHED: &str = " unfinished";

/// Returns the consumer group that has the position of a share group's replays. It is also their
/// transactional id.
pub fn position_group(group: &str) -> String {
    format!("{group}{POSITION_SUFFIX}")
}

fn copy_group(group: &str) -> String {
    format!("{group}{COPY_SUFFIX}")
}

/// Returns the position in one partition of a topic.
pub(super) fn at(topic: TopicId, offset: Offset) -> CommittedOffset {
    CommittedOffset { metadata: topic.to_string(), ..CommittedOffset::at(offset) }
}

/// Returns the position. Fails if it has expired after an interrupted replay, since the copy would
/// then repeat dead letters, and if it belongs to another topic.
#[boxed]
pub(super) async fn load(
    admin: &Admin,
    group: &str,
    topic: TopicId,
    partitions: &[TopicPartition],
    waits: bool,
) -> Result<Committed, Error> {
    let exact = position_group(group);
    let copy = copy_group(group);
    let isolation = if waits { Isolation::ReadCommitted } else { Isolation::ReadUncommitted };
    // A replay that begins meanwhile writes in the opposite order, so its position cannot look
    // expired.
    let mut position = fetch(admin, &copy, partitions, isolation).await?;
    let current = fetch(admin, &exact, partitions, isolation).await?;
    position.extend(current.clone());
    let exact = shell_word(&exact);
    let copy = shell_word(&copy);
    for (partition, CommittedOffset { offset, metadata, .. }) in &position {
        // An offset that a user has set has no id.
        if metadata.trim_end_matches(UNFINISHED).parse().is_ok_and(|id: TopicId| id != topic) {
            return Err(Error::Invalid(format!(
                "the position, offset {offset} of {partition}, belongs to another topic with that name. Replay with --from-start, or, if \
                 this topic is a copy of that one, set the position with `sapwood group seek {exact}`"
            )));
        }
        if metadata.ends_with(UNFINISHED) && !current.contains_key(partition) {
            return Err(Error::Invalid(format!(
                "the last replay was interrupted, and its position has expired. It began at offset {offset} of {partition}. To continue there, \
                 which may repeat dead letters, run `sapwood group seek {exact} --to-group {copy} --topics {} --execute`",
                partition.topic
            )));
        }
    }
    Ok(position)
}

/// Stores the long-lived copy of the position.
pub(super) async fn store_copy(
    admin: &Admin,
    group: &str,
    position: &Committed,
    is_final: bool,
) -> Result<(), Error> {
    let mut position = position.clone();
    if !is_final {
        // The exact position must be visible first, and its marker may still be on its way.
        let partitions = Vec::from_iter(position.keys().cloned());
        fetch(admin, &position_group(group), &partitions, Isolation::ReadCommitted).await?;
        for offset in position.values_mut() {
            offset.metadata.push_str(UNFINISHED);
        }
    }
    let copy = copy_group(group);
    let committed = admin.commit_offsets_for(&copy, &position, Some(KEPT_FOR)).await;
    committed.map_err(|error| explain(&copy, error))
}

/// Rewords the error with which a coordinator refuses offsets for a group of another type.
pub(super) fn explain(group: &str, error: Error) -> Error {
    if error.code() != Some(ErrorCode::GroupIdNotFound) {
        return error;
    }
    Error::Invalid(format!(
        "a replay stores its position in the consumer group \"{group}\", but a share group has that name: delete that one"
    ))
}

async fn fetch(
    admin: &Admin,
    group: &str,
    partitions: &[TopicPartition],
    isolation: Isolation,
) -> Result<Committed, Error> {
    admin
        .cluster()
        .on_coordinator(CoordinatorType::Group, group, |_, connection| async move {
            offsets::fetch_some(&connection, group, partitions.iter(), isolation).await
        })
        .await
        .map_err(|error| explain(group, error))
}
