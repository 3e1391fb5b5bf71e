//! The records of a group of the consumer protocol (KIP-848). Each part of the group's state (a
//! [`ConsumerEntry`]) has its own record, so a change to one member does not rewrite the whole
//! group.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use protocol::StrBytes;
use protocol::coordinator::{
    AssignedTopic, ClassicMemberMetadata, ClassicProtocol, CurrentValue, GroupEpochValue, GroupKey,
    MemberKey, MemberValue, PatternKey, PatternValue, RecordValue, TargetEpochValue, TargetValue,
};
use protocol::fields::{FieldError, Reader, text};
use protocol::ids::{PartitionIndex, TimestampMs, TopicId, TopicName};

use crate::group::consumer::{PartitionSet, TopicIdPartition};
use crate::group::ids::{GroupId, InstanceId, MemberId};
use crate::group::messages::classic::Protocol;
use crate::machine::fields::{Encoded, decode, duration, millis};

/// One record of a group of the consumer protocol. `None` is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConsumerEntry {
    /// The group epoch.
    Epoch(Option<GroupEpoch>),
    /// A member and its subscription.
    Member(MemberId, Option<Subscription>),
    /// The group epoch that the targets were computed for.
    TargetEpoch(Option<i32>),
    /// The partitions that a member should own.
    Target(MemberId, Option<PartitionSet>),
    /// The partitions that a member owns.
    Current(MemberId, Option<Current>),
    /// The topics that match a pattern.
    Pattern(Arc<str>, Option<BTreeSet<TopicName>>),
}

/// The group epoch, with a fingerprint of the topics that the group subscribed to at that time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GroupEpoch {
    /// Increases with each change.
    pub epoch: i32,
    /// A hash of the subscribed topics and their numbers of partitions.
    pub topics: i64,
}

/// A member and its subscription.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subscription {
    /// The instance id of a static member.
    pub instance_id: Option<InstanceId>,
    /// The rack of the client. The assignor prefers to give the member partitions with a replica in
    /// that rack.
    pub rack: Option<Arc<str>>,
    /// The client id.
    pub client_id: Arc<str>,
    /// The address of the client.
    pub client_host: Arc<str>,
    /// The topics that it subscribes to by name. Members with the same subscription share them.
    pub topics: Arc<BTreeSet<TopicName>>,
    /// A regular expression that subscribes to additional topics.
    pub pattern: Option<Arc<str>>,
    /// The rebalance timeout: the member has to revoke partitions in this time.
    pub rebalance_timeout: Duration,
    /// The assignor that the member prefers.
    pub assignor: Option<Arc<str>>,
    /// Set if the member uses the classic protocol.
    pub classic: Option<ClassicMember>,
}

/// The additional fields of a member that uses the classic protocol.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClassicMember {
    /// The session timeout.
    pub session_timeout: Duration,
    /// The assignors that the member supports, each with its subscription.
    pub protocols: Vec<Protocol>,
}

/// The state of a member. The transitions are in [`consumer`](crate::group::consumer).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum MemberState {
    /// It has reached its target.
    #[default]
    Stable,
    /// It has to revoke partitions.
    Revoking,
    /// It waits for partitions that other members still own.
    Waiting,
}

/// The current assignment of a member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Current {
    /// The member epoch.
    pub epoch: i32,
    /// The previous member epoch: the member may not know the new one yet.
    pub previous: i32,
    /// The state of the member.
    pub state: MemberState,
    /// The partitions that it owns, each with the epoch in which it was assigned. Commits from that
    /// epoch on are accepted (KIP-1251).
    pub assigned: BTreeMap<TopicIdPartition, i32>,
    /// The partitions that it has to revoke, each with the epoch in which it was assigned.
    pub revoking: BTreeMap<TopicIdPartition, i32>,
}

impl Current {
    /// Returns the partitions that the member owns, or has not revoked yet.
    pub(in crate::group) fn held(&self) -> impl Iterator<Item = TopicIdPartition> {
        self.assigned.keys().chain(self.revoking.keys()).copied()
    }

    /// Returns the epoch since which the member has held a partition, or `None` if it does not.
    pub(in crate::group) fn held_since(&self, partition: TopicIdPartition) -> Option<i32> {
        self.assigned.get(&partition).or_else(|| self.revoking.get(&partition)).copied()
    }
}

impl ConsumerEntry {
    /// The maximum size of the key and the value.
    pub(in crate::group) fn size_max(&self) -> usize {
        match self {
            Self::Epoch(_) | Self::TargetEpoch(_) => 32,
            Self::Member(id, value) => {
                let names = |topics: &BTreeSet<TopicName>| {
                    topics.iter().map(|one| one.len() + 4).sum::<usize>()
                };
                let texts = |one: &Subscription| {
                    let length =
                        |text: &Option<Arc<str>>| text.as_ref().map_or(0, |text| text.len());
                    let instance = one.instance_id.as_ref().map_or(0, |name| name.len());
                    let known = one.client_id.len() + one.client_host.len() + instance;
                    known + length(&one.rack) + length(&one.pattern) + length(&one.assignor)
                };
                let classic = value.iter().filter_map(|one| one.classic.as_ref());
                let sent = classic.flat_map(|one| &one.protocols);
                let sent: usize = sent.map(|one| one.name.len() + one.metadata.len() + 16).sum();
                64 + sent
                    + id.len()
                    + value.as_ref().map_or(0, |one| texts(one) + names(&one.topics))
            }
            Self::Target(id, value) => {
                16 + id.len() + value.as_ref().map_or(0, |one| size_of(one.iter()))
            }
            Self::Current(id, value) => {
                let partitions = value.as_ref();
                let partitions = partitions
                    .map(|one| size_of(one.assigned.keys()) + size_of(one.revoking.keys()));
                32 + id.len() + partitions.unwrap_or(0)
            }
            Self::Pattern(pattern, value) => {
                let names = value.iter().flatten().map(|name| name.len() + 4).sum::<usize>();
                32 + pattern.len() + names
            }
        }
    }

    pub(super) fn encode(&self, group: &GroupId) -> Encoded {
        fn record<T, V: RecordValue>(
            key: &V::Key,
            source: Option<T>,
            to: impl Fn(T) -> V,
        ) -> Encoded {
            Encoded::new(key, source.map(|source| (0, to(source))))
        }
        let of_group = || GroupKey { group_id: text(group) };
        let of_member = |id: &MemberId| MemberKey { group_id: text(group), member_id: text(id) };
        match self {
            Self::Epoch(value) => record(&of_group(), *value, |GroupEpoch { epoch, topics }| {
                GroupEpochValue { epoch, metadata_hash: topics }
            }),
            Self::Member(id, value) => {
                record(&of_member(id), value.as_ref(), Subscription::to_value)
            }
            Self::TargetEpoch(value) => record(&of_group(), *value, |assignment_epoch| {
                TargetEpochValue { assignment_epoch, ..TargetEpochValue::default() }
            }),
            Self::Target(id, value) => {
                record(&of_member(id), value.as_ref(), |partitions| TargetValue {
                    topic_partitions: by_topic(
                        partitions.iter().map(|partition| (partition, None)),
                    ),
                })
            }
            Self::Current(id, value) => record(&of_member(id), value.as_ref(), Current::to_value),
            Self::Pattern(pattern, value) => {
                let key = PatternKey { group_id: text(group), regular_expression: text(pattern) };
                // The pattern is re-evaluated whenever the topics change, so the metadata version
                // and the timestamp are not needed.
                record(&key, value.as_ref(), |topics| PatternValue {
                    topics: texts(topics),
                    version: 0,
                    timestamp: TimestampMs::NONE.get(),
                })
            }
        }
    }

    /// Decodes a record. Returns `None` for other kinds of records.
    pub(super) fn decode(
        key: &mut Reader,
        value: Option<Bytes>,
    ) -> Result<Option<(GroupId, Self)>, FieldError> {
        let (group, entry) = match key.version() {
            GroupEpochValue::KIND => {
                let epoch = |stored: GroupEpochValue| {
                    Ok(GroupEpoch { epoch: stored.epoch, topics: stored.metadata_hash })
                };
                (key.read::<GroupKey>()?.group_id, Self::Epoch(decode(value, epoch)?))
            }
            TargetEpochValue::KIND => {
                let epoch = |stored: TargetEpochValue| Ok(stored.assignment_epoch);
                (key.read::<GroupKey>()?.group_id, Self::TargetEpoch(decode(value, epoch)?))
            }
            kind @ (MemberValue::KIND | TargetValue::KIND | CurrentValue::KIND) => {
                let MemberKey { group_id, member_id } = key.read()?;
                let id = MemberId::new(&member_id);
                let target = |stored: TargetValue| {
                    Ok(from_topics(stored.topic_partitions, 0).into_keys().collect())
                };
                let entry = match kind {
                    MemberValue::KIND => Self::Member(id, decode(value, Subscription::from_value)?),
                    TargetValue::KIND => Self::Target(id, decode(value, target)?),
                    _ => Self::Current(id, decode(value, Current::from_value)?),
                };
                (group_id, entry)
            }
            PatternValue::KIND => {
                let PatternKey { group_id, regular_expression } = key.read()?;
                let topics = decode(value, |stored: PatternValue| topic_names(&stored.topics))?;
                (group_id, Self::Pattern(regular_expression.as_str().into(), topics))
            }
            _ => return Ok(None),
        };
        Ok(Some((GroupId::new(&group), entry)))
    }
}

/// Returns the maximum size of encoded partitions: a few bytes per partition, plus one topic id per
/// topic.
fn size_of<'a>(partitions: impl Iterator<Item = &'a TopicIdPartition>) -> usize {
    let mut size = 8;
    let mut topic = None;
    for (of, _) in partitions {
        size += if topic.replace(of) == Some(of) { 8 } else { 48 };
    }
    size
}

impl Subscription {
    fn to_value(&self) -> MemberValue {
        let protocol = |protocol: &Protocol| ClassicProtocol {
            name: text(&protocol.name),
            metadata: protocol.metadata.clone(),
        };
        MemberValue {
            instance_id: self.instance_id.as_deref().map(text),
            rack_id: self.rack.as_deref().map(text),
            client_id: text(&self.client_id),
            client_host: text(&self.client_host),
            subscribed_topic_names: texts(&self.topics),
            subscribed_topic_regex: Some(text(self.pattern.as_deref().unwrap_or_default())),
            rebalance_timeout_ms: millis(self.rebalance_timeout),
            server_assignor: self.assignor.as_deref().map(text),
            classic_member_metadata: self.classic.as_ref().map(|classic| ClassicMemberMetadata {
                session_timeout_ms: millis(classic.session_timeout),
                supported_protocols: classic.protocols.iter().map(protocol).collect(),
            }),
        }
    }

    fn from_value(value: MemberValue) -> Result<Self, FieldError> {
        let protocol = |protocol: ClassicProtocol| Protocol {
            name: protocol.name.as_str().into(),
            metadata: protocol.metadata,
        };
        let pattern = value.subscribed_topic_regex.as_deref().filter(|text| !text.is_empty());
        Ok(Self {
            instance_id: value.instance_id.as_deref().map(InstanceId::new),
            rack: value.rack_id.as_deref().map(Arc::from),
            client_id: value.client_id.as_str().into(),
            client_host: value.client_host.as_str().into(),
            topics: Arc::new(topic_names(&value.subscribed_topic_names)?),
            pattern: pattern.map(Arc::from),
            rebalance_timeout: duration(value.rebalance_timeout_ms),
            assignor: value.server_assignor.as_deref().map(Arc::from),
            classic: value.classic_member_metadata.map(|classic| ClassicMember {
                session_timeout: duration(classic.session_timeout_ms),
                protocols: classic.supported_protocols.into_iter().map(protocol).collect(),
            }),
        })
    }
}

impl Current {
    fn to_value(&self) -> CurrentValue {
        let assigned = self.assigned.iter().map(|(partition, since)| (partition, Some(*since)));
        // Without these epochs, a reader assumes the member epoch.
        let has_older = self.revoking.values().any(|since| *since < self.epoch);
        let revoking =
            self.revoking.iter().map(|(partition, since)| (partition, has_older.then_some(*since)));
        CurrentValue {
            member_epoch: self.epoch,
            previous_member_epoch: self.previous,
            state: match self.state {
                MemberState::Stable => 0,
                MemberState::Revoking => 1,
                MemberState::Waiting => 2,
            },
            assigned_partitions: by_topic(assigned),
            partitions_pending_revocation: by_topic(revoking),
        }
    }

    fn from_value(value: CurrentValue) -> Result<Self, FieldError> {
        let epoch = value.member_epoch;
        let previous = value.previous_member_epoch;
        let state = match value.state {
            0 => MemberState::Stable,
            1 => MemberState::Revoking,
            2 => MemberState::Waiting,
            other => return Err(FieldError::State(other)),
        };
        let assigned = from_topics(value.assigned_partitions, epoch);
        let revoking = from_topics(value.partitions_pending_revocation, epoch);
        Ok(Self { epoch, previous, state, assigned, revoking })
    }
}

/// Groups sorted partitions by topic. Each partition may come with the epoch in which it was
/// assigned.
fn by_topic<'a>(
    partitions: impl Iterator<Item = (&'a TopicIdPartition, Option<i32>)>,
) -> Vec<AssignedTopic> {
    let partitions: Vec<_> = partitions.collect();
    let topics = partitions.chunk_by(|(one, _), (other, _)| one.0 == other.0);
    let topic = |partitions: &[(&TopicIdPartition, Option<i32>)]| AssignedTopic {
        topic_id: partitions[0].0.0.0,
        partitions: partitions.iter().map(|((_, index), _)| index.get()).collect(),
        assignment_epochs: partitions.iter().map(|(_, since)| *since).collect(),
    };
    topics.map(topic).collect()
}

/// Returns each partition with the epoch in which it was assigned, or with `since` if the record
/// has no epoch for it.
fn from_topics(topics: Vec<AssignedTopic>, since: i32) -> BTreeMap<TopicIdPartition, i32> {
    let of_topic = |AssignedTopic { topic_id, partitions, assignment_epochs }| {
        let epochs = assignment_epochs.into_iter().flatten().chain(std::iter::repeat(since));
        let partition = move |index| (TopicId(topic_id), PartitionIndex(index));
        partitions.into_iter().map(partition).zip(epochs)
    };
    topics.into_iter().flat_map(of_topic).collect()
}

fn texts(topics: &BTreeSet<TopicName>) -> Vec<StrBytes> {
    topics.iter().map(|topic| text(topic)).collect()
}

fn topic_names(names: &[StrBytes]) -> Result<BTreeSet<TopicName>, FieldError> {
    names.iter().map(|name| Ok(TopicName::new(name)?)).collect()
}
