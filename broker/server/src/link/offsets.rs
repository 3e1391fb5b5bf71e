//! Copies the committed offsets of the groups that this broker coordinates.
//!
//! An offset is committed here only once the high watermark here has reached it. Otherwise a
//! consumer that moves here would find its position out of range, and `auto.offset.reset` would
//! make it jump. The coordinator rejects the commit if the group has members here.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use client::admin::{Admin, CommittedOffset, GroupOffsets};
use engine::group::{CommitPartition, CommitTopic, Generation, GroupId, MemberId, OffsetCommit};
use engine::metadata::{Image, LinkedTopic};
use futures::future::join_all;
use protocol::ErrorCode;
use protocol::ids::{Offset, TopicName, TopicPartition};
use tokio::time::sleep;

use super::LinkManager;
use super::change::groups::link_groups;
use super::describe;
use super::sources::{CopiedOffsets, LinkSource};
use crate::auto_creation::TopicCreator;
use crate::coordinators::groups::await_sequentially;

/// The pause between two syncs.
const INTERVAL: Duration = Duration::from_secs(5);

/// The number of syncs after which unchanged offsets are committed again. This reverts changes
/// that were made here, and keeps the offsets from expiring.
const SYNCS_PER_REFRESH: u64 = 12;

/// The number of groups whose offsets are requested, or committed, at the same time.
const GROUPS_IN_FLIGHT: usize = 50;

/// The number of offsets in one commit, which must fit into a batch of the offsets topic.
const OFFSETS_PER_COMMIT: usize = 200;

/// The high watermarks of the link's partitions here.
type Ends = BTreeMap<TopicPartition, Offset>;

/// Offsets of one group.
type OffsetsToCommit = Vec<(TopicPartition, CommittedOffset)>;

/// Runs until it is aborted.
pub(super) async fn run(manager: Arc<LinkManager>, source: Arc<LinkSource>) {
    let mut count = 0_u64;
    loop {
        let outcome =
            Box::pin(sync_once(&manager, &source, count.is_multiple_of(SYNCS_PER_REFRESH))).await;
        source.set_problems("offsets", outcome.unwrap_or_else(|problem| vec![problem]));
        count += 1;
        sleep(INTERVAL).await;
    }
}

/// Copies the offsets once, and returns the problems. With `is_refresh`, it also commits those that
/// have not changed.
async fn sync_once(
    manager: &LinkManager,
    source: &LinkSource,
    is_refresh: bool,
) -> Result<Vec<String>, String> {
    // The lock is held for the whole sync, so that a slow sync cannot overwrite the offsets of a
    // later one.
    let mut state = source.offsets.lock().await;
    let admin = Admin::new(source.cluster.clone());
    let mut problems = Vec::new();
    let groups = Box::pin(coordinated_groups(manager, source, &admin)).await?;
    state.retain(|group, _| groups.binary_search(group).is_ok());
    if is_refresh {
        for group in state.values_mut() {
            group.committed.clear();
        }
    }
    if groups.is_empty() {
        return Ok(problems);
    }
    let ends = describe::high_watermarks(manager, &source.spec.name).await;
    for groups in groups.chunks(GROUPS_IN_FLIGHT) {
        let fetches: Vec<_> = groups.iter().map(|group| admin.committed_offsets(group)).collect();
        let fetched = join_all(fetches).await;
        // A topic may have been switched in the meantime, so the image is read after the wait.
        let image = manager.node.image();
        let mut commits = Vec::new();
        let mut replies = Vec::new();
        for (group, fetched) in groups.iter().zip(fetched) {
            let mut offsets = match fetched {
                Ok(offsets) => offsets,
                Err(error) => {
                    problems.push(error.to_string());
                    continue;
                }
            };
            offsets.retain(|partition, _| copy_of(&source.spec.name, partition, &image).is_some());
            let known = state.entry(group.clone()).or_default();
            for due in plan(known, offsets, &ends).chunks(OFFSETS_PER_COMMIT) {
                replies.push(manager.groups.call(commit(group, due, &image)));
                commits.push((group, due.to_vec()));
            }
        }
        let replies = await_sequentially(replies).await;
        for ((group, due), reply) in commits.into_iter().zip(replies) {
            let mut codes =
                reply.topics.iter().flat_map(|topic| &topic.partitions).map(|(_, code)| *code);
            match codes.find(|code| !code.is_none()) {
                None => state.entry(group.clone()).or_default().committed.extend(due),
                // The group has members here.
                Some(ErrorCode::UnknownMemberId) => {}
                Some(code) => {
                    problems.push(format!("cannot store the offsets of group {group:?}: {code}"))
                }
            }
        }
    }
    Ok(problems)
}

/// Returns the link's groups at the source that this broker coordinates here, sorted by name.
async fn coordinated_groups(
    manager: &LinkManager,
    source: &LinkSource,
    admin: &Admin,
) -> Result<Vec<String>, String> {
    if !manager
        .node
        .image()
        .links()
        .topics_of(&source.spec.name)
        .any(|(_, topic)| topic.state.is_copy())
    {
        return Ok(Vec::new());
    }
    let listed = link_groups(admin, source).await;
    let listed = listed.map_err(|error| format!("cannot list the source's groups: {error}"))?;
    manager.check_source(source, &source.cluster.view())?;
    let mut groups = Vec::from_iter(listed);
    if !groups.is_empty() && manager.node.image().topic(TopicName::CONSUMER_OFFSETS).is_none() {
        let name = TopicName::new(TopicName::CONSUMER_OFFSETS).expect("a valid topic name");
        TopicCreator::new(&manager.node, &manager.partitions).auto_create(vec![name]).await;
    }
    let image = manager.node.image();
    if !groups.is_empty() && image.topic(TopicName::CONSUMER_OFFSETS).is_none() {
        return Err(format!("cannot create {}", TopicName::CONSUMER_OFFSETS));
    }
    groups.retain(|group| {
        let coordinator = image.coordinator(TopicName::CONSUMER_OFFSETS, group);
        coordinator.is_some_and(|(_, leader)| leader == Some(manager.node.id))
    });
    Ok(groups)
}

/// Returns the state of a partition's topic, if this link is copying it.
fn copy_of<'a>(
    link: &str,
    partition: &TopicPartition,
    image: &'a Image,
) -> Option<&'a LinkedTopic> {
    let linked = image.links().topic(image.topic(&partition.topic)?.id)?;
    (*linked.link == *link && linked.state.is_copy() && linked.stopped.is_none()).then_some(linked)
}

/// Returns the offsets to commit. An offset that is ahead of the copy is kept until the copy
/// reaches it. Waiting for the latest offset instead could take forever, because a busy group may
/// be ahead in every sync.
fn plan(known: &mut CopiedOffsets, offsets: GroupOffsets, ends: &Ends) -> OffsetsToCommit {
    let mut waiting = std::mem::take(&mut known.waiting);
    let mut due = Vec::new();
    for (partition, latest) in offsets {
        let Some(latest) = latest else { continue };
        let is_reached =
            |one: &CommittedOffset| ends.get(&partition).is_some_and(|end| one.offset <= *end);
        let earlier = waiting.remove(&partition).filter(|earlier| earlier.offset <= latest.offset);
        let (ready, ahead) = match earlier {
            _ if is_reached(&latest) => (Some(latest), None),
            Some(earlier) if is_reached(&earlier) => (Some(earlier), Some(latest)),
            earlier => (None, earlier.or(Some(latest))),
        };
        if let Some(ahead) = ahead {
            known.waiting.insert(partition.clone(), ahead);
        }
        if let Some(ready) = ready
            && known.committed.get(&partition) != Some(&ready)
        {
            due.push((partition, ready));
        }
    }
    due
}

/// Returns a commit from outside the group. The offsets are sorted by partition, and their topics
/// are linked.
fn commit(group: &str, due: &[(TopicPartition, CommittedOffset)], image: &Image) -> OffsetCommit {
    let topics = due.chunk_by(|one, other| one.0.topic == other.0.topic).filter_map(|offsets| {
        let topic = image.topic(&offsets.first()?.0.topic)?;
        let partitions = offsets.iter().map(|(partition, committed)| CommitPartition {
            partition: partition.partition,
            offset: committed.offset,
            leader_epoch: committed.leader_epoch,
            metadata: committed.metadata.as_str().into(),
        });
        Some(CommitTopic {
            name: topic.name.clone(),
            id: topic.id,
            partitions: partitions.collect(),
        })
    });
    OffsetCommit {
        group: GroupId::new(group),
        generation: Generation::NONE,
        member_id: MemberId::default(),
        instance_id: None,
        retention: None,
        knows_group_id_not_found: true,
        topics: topics.collect(),
    }
}

#[cfg(test)]
mod tests {
    use protocol::ids::PartitionIndex;

    use super::*;

    /// Plans a sync in which the source has `committed` and the copy ends at `end`. Returns the
    /// offset that is committed here.
    fn step(known: &mut CopiedOffsets, committed: i64, end: i64) -> Option<i64> {
        let topic = TopicName::new("t").expect("a valid topic name");
        let partition = TopicPartition { topic, partition: PartitionIndex(0) };
        let offsets =
            GroupOffsets::from([(partition.clone(), Some(CommittedOffset::at(Offset(committed))))]);
        let due = plan(known, offsets, &Ends::from([(partition, Offset(end))]));
        known.committed.extend(due.clone());
        due.first().map(|(_, committed)| committed.offset.get())
    }

    #[test]
    fn an_offset_waits_for_its_record_and_is_committed_once() {
        let known = &mut CopiedOffsets::default();
        assert_eq!(
            [step(known, 10, 9), step(known, 10, 10), step(known, 10, 11)],
            [None, Some(10), None]
        );
    }

    #[test]
    fn a_group_that_is_always_ahead_still_advances() {
        let known = &mut CopiedOffsets::default();
        let steps =
            [step(known, 10, 5), step(known, 20, 8), step(known, 30, 15), step(known, 40, 35)];
        assert_eq!(steps, [None, None, Some(10), Some(30)]);
    }

    #[test]
    fn a_reset_at_the_source_discards_the_offset_that_was_waiting() {
        let known = &mut CopiedOffsets::default();
        assert_eq!(
            [step(known, 50, 5), step(known, 2, 5), step(known, 2, 60)],
            [None, Some(2), None]
        );
    }
}
