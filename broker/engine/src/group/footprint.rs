//! The footprint of a group: an upper bound on its memory, which the host reserves from a tenant's
//! memory pool. It does not affect the state machine.
//!
//! Measuring a group visits all of it. So the host does that rarely, and only after a change.
//! Meanwhile it adds the growth that each request may cause.

use std::collections::{BTreeMap, BTreeSet};

use protocol::StrBytes;
use protocol::coordinator::RecordValue;
use protocol::coordinator::queues::{ShareMemberValue, StreamsMemberValue};
use protocol::ids::{ProducerId, TopicId, TopicName};
use protocol::messages::streams::{TaskOffset, Topology};

use super::consumer::ConsumerGroup;
use super::group_types::Caller;
use super::ids::{GroupId, MemberId};
use super::input::Request;
use super::machine::Coordinator;
use super::member::Member;
use super::messages::{ConsumerHeartbeat, JoinGroup, OffsetCommit, Protocol, SyncGroup};
use super::records::{CommittedOffset, Record};
use super::roster::{Kind, Roster};
use super::share::{Partitions, ShareAction, ShareAdmin, ShareGroup, ShareHeartbeat};
use super::size::topology_items;
use super::stored::StoredGroup;
use super::streams::StreamsHeartbeat;
use super::subscription::{CONSUMER, topic_count};
use crate::metadata::Image;

/// The memory of a group, of a member and of an offset, without their texts and lists.
const GROUP_BYTES: usize = 1 << 10;
const MEMBER_BYTES: usize = 2 << 10;
const OFFSET_BYTES: usize = 100;
/// The memory of the allocation for an offset's metadata, without the text.
const METADATA_BYTES: usize = 32;
/// The memory of a pending member id, and of a classic member's copy in the stored generation.
const ENTRY_BYTES: usize = 512;
/// The memory of the maps that hold the members. A B-tree allocates space for eleven entries at
/// once.
const TABLES_BYTES: usize = 4 << 10;
/// The memory of the map that holds the offsets in one topic, or the staged offsets of one
/// partition.
const MAP_BYTES: usize = 768;
/// The memory of a name in a set or of a decoded list item, without its text, and with its copy in
/// a draft.
const NAME_BYTES: usize = 128;
/// The memory of a share-partition's state without its group id. It is at a share coordinator, but
/// counts towards the group.
const SHARE_STATE_BYTES: usize = 256;
/// The memory of an item in a list, without its text.
const ITEM_BYTES: usize = 64;
/// The memory of an entry in an index, such as that of the owners of partitions.
const INDEX_BYTES: usize = 112;
/// The memory of a decoded record, as a multiple of its size in the log.
const DECODED_FACTOR: usize = 4;

impl Coordinator {
    /// Returns the bytes that a group takes, or 0 if nothing is known about it.
    pub fn footprint(&self, id: &GroupId) -> usize {
        let live = self.live.get(id).map(|group| {
            let pending = group.pending.keys().map(|member| ENTRY_BYTES + member.len());
            let topics = group.subscribed.iter().flatten().map(|name| NAME_BYTES + name.len());
            let members = group.members.iter().map(classic_bytes).chain(pending).chain(topics);
            TABLES_BYTES + text_bytes(group.protocol_type.as_deref()) + members.sum::<usize>()
        });
        let staged = self.stored.staged_in(id).map(|offset| 2 * MAP_BYTES + offset_bytes(offset));
        let staged = staged.reduce(|sum, more| sum + more);
        let reported = self.streams.get(id).map(|soft_state| {
            soft_state.offsets.values().flatten().map(|offsets| task_bytes(offsets)).sum::<usize>()
        });
        let stored = self.stored.group(id).map(|group| {
            let states: usize = state_counts(Some(group)).values().sum();
            stored_bytes(group) + share_state_bytes(id, states)
        });
        let parts = [stored, live, staged, reported, self.departures.footprint(id)];
        let parts = parts.into_iter().flatten().reduce(|sum, more| sum + more);
        parts.map_or(0, |bytes| GROUP_BYTES + id.len() + bytes)
    }

    /// Returns the groups whose footprints may have changed since the last call, or since the
    /// replay.
    pub fn take_resized(&mut self) -> BTreeSet<GroupId> {
        std::mem::take(&mut self.resized)
    }

    /// Records the groups that a record is about to change.
    pub(super) fn record_resized(&mut self, record: &Record) {
        match record {
            Record::Offset { group, .. }
            | Record::Group { group, .. }
            | Record::Consumer { group, .. }
            | Record::Share(group, _)
            | Record::Streams(group, _)
            | Record::Staged { group, .. } => {
                self.resized.insert(group.clone());
            }
            Record::Ended { producer, .. } => {
                self.resized.extend(self.stored.staged_groups(producer.id).cloned());
            }
        }
    }

    /// Returns the bytes that a request may add to its group. That is 0 if it only replaces state
    /// with state of the same size.
    pub fn growth(&self, request: &Request) -> usize {
        let Some(id) = request.group() else { return 0 };
        let stored = self.stored.group(id);
        let consumers =
            stored.and_then(|group| group.consumer.as_deref()).map(|group| &group.members);
        let share_members = stored.and_then(StoredGroup::share).map(|group| &group.members);
        let streams_members = stored.and_then(StoredGroup::streams).map(|group| &group.members);
        let bytes = match request {
            Request::JoinGroup(join) => self.growth_by_join(join),
            Request::SyncGroup(sync) => growth_by_sync(stored, sync),
            Request::OffsetCommit(commit) => self.growth_by_commit(commit, None),
            Request::StageOffsets(staged) => {
                self.growth_by_commit(&staged.commit, Some(staged.producer.id))
            }
            Request::ConsumerHeartbeat(heartbeat)
                if joins_or_stays(heartbeat.epoch, &heartbeat.member_id, consumers) =>
            {
                growth_by_consumer(stored, heartbeat)
            }
            Request::ShareHeartbeat(heartbeat)
                if joins_or_stays(heartbeat.epoch, &heartbeat.caller.member, share_members) =>
            {
                growth_by_share(stored, heartbeat)
            }
            Request::StreamsHeartbeat(heartbeat)
                if joins_or_stays(
                    heartbeat.request.member_epoch,
                    &heartbeat.caller.member,
                    streams_members,
                ) =>
            {
                growth_by_streams(stored, heartbeat) + self.growth_by_task_offsets(heartbeat)
            }
            Request::ShareAdmin(ShareAdmin { action: ShareAction::Reset(wanted), .. }) => {
                growth_by_reset(stored, id, wanted)
            }
            _ => 0,
        };
        let is_new = bytes > 0 && stored.is_none() && !self.live.contains_key(id);
        if is_new { GROUP_BYTES + id.len() + bytes } else { bytes }
    }

    /// Each transaction stages its own copy of an offset. The first copy replaces the committed
    /// offset, and the others add to it.
    fn growth_by_commit(&self, commit: &OffsetCommit, producer: Option<ProducerId>) -> usize {
        let stored = self.stored.group(&commit.group);
        let mut bytes = 0;
        for topic in &commit.topics {
            let is_known = stored.is_some_and(|group| group.offsets.contains_key(&topic.name));
            if !is_known && !topic.partitions.is_empty() {
                bytes += topic_bytes(&topic.name);
            }
            for offset in &topic.partitions {
                let position = (&commit.group, &topic.name, offset.partition);
                let adds = producer.is_some_and(|id| self.stored.is_staged_by_others(position, id));
                let known = stored.and_then(|group| group.offset(&topic.name, offset.partition));
                let replaced = known.filter(|_| !adds).map_or(0, offset_bytes);
                if producer.is_some() && replaced == 0 {
                    bytes += 2 * MAP_BYTES;
                }
                bytes += (OFFSET_BYTES + metadata_bytes(&offset.metadata)).saturating_sub(replaced);
            }
        }
        bytes
    }

    fn growth_by_task_offsets(&self, heartbeat: &StreamsHeartbeat) -> usize {
        let StreamsHeartbeat { caller, request, .. } = heartbeat;
        let known =
            self.streams.get(&caller.group).and_then(|state| state.offsets.get(&caller.member));
        let sent = [&request.task_offsets, &request.task_end_offsets].into_iter().enumerate();
        let growth = sent.map(|(at, sent)| {
            let replaced = known.map_or(0, |known| task_bytes(&known[at]));
            sent.as_deref().map_or(0, task_bytes).saturating_sub(replaced)
        });
        growth.sum()
    }

    fn growth_by_join(&self, join: &JoinGroup) -> usize {
        let classic = self.live.get(&join.group).and_then(|group| {
            let named = join.instance_id.as_ref().and_then(|id| group.members.by_instance(id));
            Some(&group.members.get(named.unwrap_or(&join.member_id))?.protocols)
        });
        let converted = || {
            let member = self.stored.consumer_group(&join.group)?.members.get(&join.member_id)?;
            Some(&member.classic.as_ref()?.protocols)
        };
        let cost = |protocols: &[Protocol]| {
            let read = protocols.iter().filter(|_| *join.protocol_type == *CONSUMER);
            let names = read.filter_map(|protocol| {
                Some(topic_count(&protocol.metadata)? * NAME_BYTES + protocol.metadata.len())
            });
            protocol_bytes(protocols) + names.max().unwrap_or(0)
        };
        let bytes = cost(&join.protocols);
        match classic.or_else(converted) {
            Some(known) => bytes.saturating_sub(cost(known)),
            None => {
                let texts = text_bytes(join.instance_id.as_deref()) + join.protocol_type.len();
                let tables = if self.live.contains_key(&join.group) { 0 } else { TABLES_BYTES };
                tables + MEMBER_BYTES + 2 * join.client_id.len() + texts + bytes
            }
        }
    }
}

/// Returns whether a heartbeat can add to its group. The heartbeat of a removed member cannot, and
/// must reach the group: only its error makes the member give up its partitions.
fn joins_or_stays<M>(epoch: i32, id: &MemberId, members: Option<&BTreeMap<MemberId, M>>) -> bool {
    epoch == 0 || (epoch > 0 && members.is_some_and(|members| members.contains_key(id)))
}

fn growth_by_sync(stored: Option<&StoredGroup>, sync: &SyncGroup) -> usize {
    let bytes: usize = sync.assignments.iter().map(|(_, assignment)| assignment.len()).sum();
    let known = stored.and_then(|group| group.metadata.as_ref()).filter(|_| bytes > 0);
    let known = known.iter().flat_map(|metadata| &metadata.members);
    bytes.saturating_sub(known.map(|member| member.assignment.len()).sum())
}

fn growth_by_consumer(stored: Option<&StoredGroup>, heartbeat: &ConsumerHeartbeat) -> usize {
    let group = stored.and_then(|group| group.consumer.as_deref());
    let known = group.and_then(|group| group.members.get(&heartbeat.member_id));
    let texts = [
        (heartbeat.rack.as_deref(), known.and_then(|member| member.rack.as_deref())),
        (heartbeat.instance_id.as_deref(), known.and_then(|member| member.instance_id.as_deref())),
        (Some(&*heartbeat.client_id), known.map(|member| &*member.client_id)),
        (
            heartbeat.pattern.as_ref().and_then(Option::as_deref),
            known.and_then(|member| member.pattern.as_deref()),
        ),
    ];
    let texts = texts.map(|(new, old)| text_bytes(new).saturating_sub(text_bytes(old)));
    let mut bytes: usize = texts.iter().sum();
    if group.is_none() {
        bytes += TABLES_BYTES;
    }
    if known.is_none() {
        bytes += MEMBER_BYTES + heartbeat.member_id.len();
    }
    if let Some(topics) = &heartbeat.topics {
        bytes +=
            name_bytes(topics).saturating_sub(known.map_or(0, |member| name_bytes(&member.topics)));
        // The members of a group usually have the same topics, whose partitions are assigned only
        // once.
        let peer = known.or_else(|| group?.members.values().next());
        bytes += partition_bytes(&heartbeat.image, topics, peer.map(|member| &*member.topics));
    }
    if let Some((pattern, topics)) = &heartbeat.matched {
        let matched = group.and_then(|group| group.subscriptions.patterns.get(pattern));
        let matched = matched.map(|known| &**known);
        bytes += name_bytes(topics).saturating_sub(matched.map_or(0, name_bytes));
        bytes += partition_bytes(&heartbeat.image, topics, matched);
    }
    bytes
}

fn growth_by_share(stored: Option<&StoredGroup>, heartbeat: &ShareHeartbeat) -> usize {
    let bytes = heartbeat.topics.iter().flatten().chain(&heartbeat.rack).map(decoded_bytes).sum();
    let caller = &heartbeat.caller;
    let states = heartbeat.topics.as_ref().map_or(0, |names| {
        let known = state_counts(stored);
        let topics = names.iter().filter_map(|name| caller.image.topic(name));
        let new = topics.map(|topic| {
            topic.partitions.len().saturating_sub(known.get(&topic.id).copied().unwrap_or(0))
        });
        share_state_bytes(&caller.group, new.sum())
    });
    states
        + growth_by_member(stored.and_then(StoredGroup::share), caller, bytes, share_member_bytes)
}

fn growth_by_reset(stored: Option<&StoredGroup>, id: &GroupId, wanted: &Partitions) -> usize {
    let known = stored.and_then(StoredGroup::share).map(ShareGroup::partitions).unwrap_or_default();
    let new = wanted.iter().map(|(topic, indexes)| {
        known.get(topic).map_or(indexes.len(), |known| indexes.difference(known).count())
    });
    share_state_bytes(id, new.sum())
}

fn growth_by_streams(stored: Option<&StoredGroup>, heartbeat: &StreamsHeartbeat) -> usize {
    let request = &heartbeat.request;
    let group = stored.and_then(StoredGroup::streams);
    let topology = request.topology.as_ref().map_or(0, |topology| {
        let known = group.and_then(|group| group.partitions_or_topology.as_ref());
        topology_bytes(topology).saturating_sub(known.map_or(0, topology_bytes))
    });
    let tags = request.client_tags.iter().flatten().flat_map(|tag| [&tag.key, &tag.value]);
    let texts = tags.chain(&request.instance_id).chain(&request.rack_id).chain(&request.process_id);
    let bytes = texts.map(decoded_bytes).sum();
    topology + growth_by_member(group, &heartbeat.caller, bytes, streams_member_bytes)
}

/// Returns the growth of a roster if a member describes itself in this many bytes.
fn growth_by_member<K: Kind>(
    roster: Option<&Roster<K>>,
    caller: &Caller,
    bytes: usize,
    measure: fn(&K::Member) -> usize,
) -> usize {
    match roster.and_then(|roster| roster.members.get(&caller.member)) {
        Some(_) if bytes == 0 => 0,
        Some(known) => bytes.saturating_sub(measure(known)),
        None => {
            let tables = if roster.is_some() { 0 } else { 2 * TABLES_BYTES };
            tables + member_bytes(&caller.member) + 2 * caller.client_id.len() + bytes
        }
    }
}

/// Returns the memory for assigning the partitions of the topics that are not among `known`.
fn partition_bytes(
    image: &Image,
    topics: &BTreeSet<TopicName>,
    known: Option<&BTreeSet<TopicName>>,
) -> usize {
    let new = topics.iter().filter(|name| known.is_none_or(|known| !known.contains(*name)));
    let new = new.filter_map(|name| image.topic(name));
    new.map(|topic| (2 * ITEM_BYTES + INDEX_BYTES) * topic.partitions.len()).sum()
}

/// Includes the members of the stored generation, because the live ones may have replaced their
/// subscriptions since.
fn stored_bytes(group: &StoredGroup) -> usize {
    let offsets = group.offsets.values().flat_map(|partitions| partitions.values());
    let classic = group.metadata.iter().flat_map(|metadata| &metadata.members);
    let classic =
        classic.map(|member| ENTRY_BYTES + member.subscription.len() + member.assignment.len());
    offsets
        .map(|offset| offset_bytes(offset))
        .chain(group.offsets.keys().map(topic_bytes))
        .chain(classic)
        .sum::<usize>()
        + text_bytes(group.metadata.as_ref().and_then(|metadata| metadata.protocol_type.as_deref()))
        + group.consumer.as_deref().map_or(0, |consumers| TABLES_BYTES + consumer_bytes(consumers))
        + group.share().map_or(0, |roster| roster_bytes(roster, share_member_bytes, record_bytes))
        + group
            .streams()
            .map_or(0, |roster| roster_bytes(roster, streams_member_bytes, topology_bytes))
}

fn classic_bytes(member: &Member) -> usize {
    let texts =
        member.id.len() + member.client_id.len() + text_bytes(member.instance_id.as_deref());
    MEMBER_BYTES + texts + protocol_bytes(&member.protocols) + member.assignment.len()
}

fn consumer_bytes(group: &ConsumerGroup) -> usize {
    let members = group.members.iter().map(|(id, member)| {
        let texts =
            [member.rack.as_deref(), member.instance_id.as_deref(), member.pattern.as_deref()];
        let texts: usize = texts.into_iter().map(text_bytes).sum();
        let protocols =
            member.classic.as_ref().map_or(0, |classic| protocol_bytes(&classic.protocols));
        member_bytes(id) + member.client_id.len() + texts + name_bytes(&member.topics) + protocols
    });
    let targets = group.targets.values().map(BTreeSet::len);
    let current = group
        .current
        .values()
        .map(|assignment| assignment.assigned.len() + assignment.revoking.len());
    let partitions = (targets.map(|count| count * ITEM_BYTES))
        .chain(current.map(|count| count * (ITEM_BYTES + INDEX_BYTES)));
    let patterns = group.subscriptions.patterns.values().map(|topics| name_bytes(topics));
    members.chain(partitions).chain(patterns).sum()
}

fn roster_bytes<K: Kind>(
    roster: &Roster<K>,
    measure_member: fn(&K::Member) -> usize,
    measure_partitions_or_topology: fn(&K::PartitionsOrTopology) -> usize,
) -> usize {
    let members =
        roster.members.iter().map(|(id, member)| member_bytes(id) + measure_member(member));
    let targets = roster.targets.values().map(record_bytes);
    let current = roster.current.values().map(record_bytes);
    let group_wide =
        roster.partitions_or_topology.as_ref().map_or(0, measure_partitions_or_topology);
    let holders = roster.holders.len() * INDEX_BYTES;
    2 * TABLES_BYTES + group_wide + holders + members.chain(targets).chain(current).sum::<usize>()
}

fn share_member_bytes(member: &ShareMemberValue) -> usize {
    let texts = member.subscribed_topic_names.iter().chain(&member.rack_id);
    texts.chain([&member.client_id]).map(decoded_bytes).sum()
}

fn streams_member_bytes(member: &StreamsMemberValue) -> usize {
    let tags = member.client_tags.iter().flat_map(|tag| [&tag.key, &tag.value]);
    let texts = tags.chain(&member.instance_id).chain(&member.rack_id);
    let texts = texts.chain(member.user_endpoint.as_ref().map(|endpoint| &endpoint.host));
    texts.chain([&member.process_id, &member.client_id]).map(decoded_bytes).sum()
}

fn topology_bytes(topology: &Topology) -> usize {
    // A subtopology has six lists, each of which may have capacity for four items.
    let parts = topology.subtopologies.len() * 2 * MAP_BYTES;
    parts + topology_items(topology) * NAME_BYTES + record_bytes(topology)
}

fn decoded_bytes(text: &StrBytes) -> usize {
    NAME_BYTES + 2 * text.len()
}

fn topic_bytes(name: &TopicName) -> usize {
    MAP_BYTES + NAME_BYTES + INDEX_BYTES + name.len()
}

/// Returns the number of partitions in which a share group has a state, by topic.
fn state_counts(stored: Option<&StoredGroup>) -> BTreeMap<TopicId, usize> {
    stored.and_then(StoredGroup::share).map(ShareGroup::partition_counts).unwrap_or_default()
}

fn share_state_bytes(id: &GroupId, states: usize) -> usize {
    states * (SHARE_STATE_BYTES + id.len())
}

fn task_bytes(offsets: &[TaskOffset]) -> usize {
    offsets.iter().map(|offset| NAME_BYTES + offset.subtopology_id.len()).sum()
}

fn member_bytes(id: &MemberId) -> usize {
    MEMBER_BYTES + id.len()
}

fn record_bytes<V: RecordValue>(value: &V) -> usize {
    DECODED_FACTOR * RecordValue::encode(value, 0).len()
}

fn offset_bytes(offset: &CommittedOffset) -> usize {
    OFFSET_BYTES + metadata_bytes(&offset.metadata)
}

fn metadata_bytes(metadata: &str) -> usize {
    if metadata.is_empty() { 0 } else { METADATA_BYTES + metadata.len() }
}

fn protocol_bytes(protocols: &[Protocol]) -> usize {
    protocols
        .iter()
        .map(|protocol| 2 * NAME_BYTES + protocol.name.len() + protocol.metadata.len())
        .sum()
}

fn name_bytes(topics: &BTreeSet<TopicName>) -> usize {
    topics.iter().map(|name| NAME_BYTES + name.len()).sum()
}

fn text_bytes(text: Option<&str>) -> usize {
    text.map_or(0, str::len)
}
