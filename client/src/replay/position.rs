//! The position of the replays of a share group, which two consumer groups store.
//!
//! `GROUP.replay` has the exact position, because it is committed with the jobs. But such offsets expire after
//! `offsets.retention.minutes`, which is usually long before the letters do. Only a plain commit can ask for a longer time, and nothing
//! fences such a commit. So it goes to a second group, `GROUP.replay.kept`, which counts only after the first has expired.

use std::time::Duration;

use protocol::ErrorCode;
use protocol::ids::TopicPartition;

use crate::admin::Admin;
use crate::boxed;
use crate::cluster::CoordinatorType;
use crate::error::Error;
use crate::offsets::{self, Committed, Isolation};
use crate::untrusted::shell_word;

/// The endings of the names of the two groups.
pub(crate) const POSITION_SUFFIX: &str = ".replay";
pub(crate) const COPY_SUFFIX: &str = ".replay.kept";
/// The retention of the copy: a hundred years.
const KEPT_FOR: Duration = Duration::from_secs(100 * 365 * 24 * 3600);
/// The metadata of a copy that the exact position may have passed.
const UNFINISHED: &str = "unfinished";

/// Returns the consumer group that has the position of a share group's replays. It is also their transactional id.
pub fn position_group(group: &str) -> String {
    format!("{group}{POSITION_SUFFIX}")
}

fn copy_group(group: &str) -> String {
    format!("{group}{COPY_SUFFIX}")
}

/// Returns the position. Fails if it has expired after an interrupted replay, since the copy would then repeat letters.
#[boxed]
pub(super) async fn load(
    admin: &Admin,
    group: &str,
    partitions: &[TopicPartition],
    waits: bool,
) -> Result<Committed, Error> {
    let (exact, copy) = (position_group(group), copy_group(group));
    let isolation = if waits { Isolation::ReadCommitted } else { Isolation::ReadUncommitted };
    let mut position = fetch(admin, &exact, partitions, isolation).await?;
    for (of, kept) in fetch(admin, &copy, partitions, isolation).await? {
        if kept.metadata == UNFINISHED && !position.contains_key(&of) {
            let (exact, copy) = (shell_word(&exact), shell_word(&copy));
            return Err(Error::Invalid(format!(
                "the last replay was interrupted, and its position has expired. It began at offset {} of {of}. To continue there, \
                 which may repeat letters, run `sapwood group seek {exact} --to-group {copy} --topics {} --execute`",
                kept.offset, of.topic
            )));
        }
        position.entry(of).or_insert(kept);
    }
    Ok(position)
}

/// Stores the lasting copy of the position.
pub(super) async fn keep(
    admin: &Admin,
    group: &str,
    position: &Committed,
    is_final: bool,
) -> Result<(), Error> {
    let mut position = position.clone();
    if !is_final {
        position.values_mut().for_each(|it| UNFINISHED.clone_into(&mut it.metadata));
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
