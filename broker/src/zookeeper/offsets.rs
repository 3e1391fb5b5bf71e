//! The nodes `/consumers/GROUP/offsets/TOPIC/PARTITION`, which are the group's committed offsets.
//!
//! The nodes above an offset exist while it does. Creating or deleting them succeeds without
//! effect.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::admin::{Committed, CommittedOffset};
use protocol::acl::{Operation, ResourceType};
use protocol::ids::{Offset, PartitionIndex, TopicName, TopicPartition};
use protocol::zookeeper::{Code, Stat};

use super::peer::Peer;
use super::service::{Service, all, failure};
use crate::zookeeper::tree::catalog::number;
use crate::zookeeper::tree::{Failure, View};

/// The bytes that count towards a peer's rate limit for each offset that is fetched for it.
const OFFSET_BYTES: usize = 4;
/// The time for which an offset is kept. Old consumers only commit an offset when it changes,
/// because ZooKeeper kept it forever.
const RETENTION: Duration = Duration::from_secs(100 * 365 * 24 * 3600);

/// Returns the part of a node that the group coordinators know, if there is any.
pub(super) async fn view(peer: &Peer, names: &[&str]) -> Result<Option<View>, Failure> {
    let (group, below) = match *names {
        ["consumers"] => {
            let groups = peer.admin.list_groups().await.map_err(failure)?;
            // Old consumers cannot join share groups or streams groups.
            let is_joinable =
                |group: &client::admin::ListedGroup| !group.is_share() && !group.is_streams();
            // Kafka allows a slash in a group id, but a path cannot name such a group.
            let groups = groups.into_iter().filter(is_joinable).map(|listed| listed.group);
            return Ok(Some(View::parent(groups.filter(|id| !id.is_empty() && !id.contains('/')))));
        }
        ["consumers", group] | ["consumers", group, "offsets", ..] => (group, &names[2..]),
        _ => return Ok(None),
    };
    let (fetched, times) = match peer.admin.timed_offsets(group).await {
        // A share group has no committed offsets.
        Err(error) if error.code() == Some(protocol::ErrorCode::GroupIdNotFound) => {
            return Ok(None);
        }
        fetched => fetched.map_err(failure)?,
    };
    peer.add_bytes(OFFSET_BYTES * fetched.len());
    let offsets: BTreeMap<TopicPartition, Offset> = fetched
        .into_iter()
        .filter_map(|(topic_partition, committed)| Some((topic_partition, committed?.offset)))
        .collect();
    let view = match *below {
        [] => View::parent(offsets.keys().next().map(|_| "offsets")),
        [_] => View::parent(
            offsets.keys().map(|topic_partition| &topic_partition.topic).collect::<BTreeSet<_>>(),
        ),
        [_, topic] => {
            let partitions =
                offsets.keys().filter(|topic_partition| topic_partition.topic.as_str() == topic);
            View::parent(partitions.map(|topic_partition| topic_partition.partition.get()))
        }
        _ => {
            let Ok((_, topic_partition)) = partition(names) else { return Ok(None) };
            let time = times.get(&topic_partition).map_or(0, |time| time.get());
            let base_stat = Stat { ctime: time, mtime: time, ..Stat::default() };
            return Ok(offsets
                .get(&topic_partition)
                .map(|offset| View { base_stat, ..View::leaf(&offset.get()) }));
        }
    };
    Ok(Some(view).filter(|view| !view.children.is_empty()))
}

/// Commits the first offset of a partition. Some clients create an empty node first, which has no
/// effect.
pub(super) async fn create(
    service: &Service,
    peer: &Peer,
    names: &[&str],
    data: &[u8],
) -> Result<(), Failure> {
    match view(peer, names).await? {
        Some(_) => Err(Code::NodeExists.into()),
        None if data.is_empty() => Ok(()),
        None => commit(service, peer, names, data).await,
    }
}

/// Commits an offset, which is a decimal number. It need not exist yet.
pub(super) async fn commit(
    service: &Service,
    peer: &Peer,
    names: &[&str],
    data: &[u8],
) -> Result<(), Failure> {
    let (group, topic_partition) = partition(names)?;
    let Some(offset) = str::from_utf8(data).ok().and_then(|text| text.trim().parse().ok()) else {
        return Err(Failure::invalid(format!(
            "the offset of {topic_partition} must be a decimal number"
        )));
    };
    // A consumer still commits after its topic was deleted, and an error would make its next
    // rebalance fail.
    if service.broker.image().partition(&topic_partition.topic, topic_partition.partition).is_none()
    {
        let permissions = peer.permissions(&service.broker);
        permissions
            .require(Operation::Read, ResourceType::Topic, &topic_partition.topic)
            .map_err(|_| Code::NoAuth)?;
        service.report(
            peer.address,
            &format!("{topic_partition} does not exist, so its offset is discarded"),
        );
        return Ok(());
    }
    let offsets = Committed::from([(topic_partition, CommittedOffset::at(Offset(offset)))]);
    peer.admin.commit_offsets_for(group, &offsets, Some(RETENTION)).await.map_err(failure)
}

/// Deletes an offset.
pub(super) async fn delete(peer: &Peer, names: &[&str]) -> Result<(), Failure> {
    let node = view(peer, names).await?;
    match (partition(names).ok(), node) {
        (Some((group, topic_partition)), Some(_)) => peer
            .admin
            .delete_offsets(group, &[topic_partition])
            .await
            .and_then(all)
            .map_err(failure),
        (Some(_), None) => Err(Code::NoNode.into()),
        (None, Some(_)) => Err(Code::NotEmpty.into()),
        (None, None) => Ok(()),
    }
}

/// Returns the group and the partition of an offset's node.
fn partition<'a>(names: &[&'a str]) -> Result<(&'a str, TopicPartition), Failure> {
    if let ["consumers", group, "offsets", topic, index] = *names
        && let (Ok(topic), Some(index)) = (TopicName::new(topic), number(index))
    {
        return Ok((group, TopicPartition { topic, partition: PartitionIndex(index) }));
    }
    Err(Failure::invalid("the path of an offset must be /consumers/GROUP/offsets/TOPIC/PARTITION"))
}
