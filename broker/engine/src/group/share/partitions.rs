//! The partitions in which a share group has a state, and the administration of that state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use protocol::coordinator::queues::{NamedTopic, SharePartitionsValue};
use protocol::fields::text;
use protocol::ids::TopicId;
use protocol::messages::share::NamedPartitions;
use protocol::{ErrorCode, StrBytes};

use super::{Partitions, Share, ShareGroup, next_epoch};
use crate::group::group_types::{not_of_type, too_large};
use crate::group::ids::GroupId;
use crate::group::machine::Coordinator;
use crate::group::records::Record;
use crate::group::roster::{Draft, Entry};
use crate::machine::{ApiError, Out};
use crate::metadata::{Image, Topic};

/// A change to the partitions of a share group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareAdmin {
    /// The group.
    pub group: GroupId,
    /// The change.
    pub action: ShareAction,
    /// The cluster metadata.
    pub image: Arc<Image>,
}

/// The kind of a [`ShareAdmin`] request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShareAction {
    /// Raises the epoch of a group without members, so that the state of these partitions can be
    /// reset. Creates the group if needed.
    Reset(Partitions),
    /// Begins to delete the state of a group without members, in these topics or in all.
    Delete(Option<Vec<TopicId>>),
    /// The share coordinators have done this work.
    Done(StateWork),
}

/// Work for the share coordinators. All of it may be repeated.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StateWork {
    /// The group epoch, which becomes the state epoch.
    pub epoch: i32,
    /// The states to create unless they exist, with their start offsets. A partition that was added
    /// to a topic is read from its start.
    pub initialize: Vec<(TopicId, i32, i64)>,
    /// The topics in which to delete all states.
    pub delete: Vec<TopicId>,
}

/// The record of a group's partitions, by topic.
pub(super) struct Topics(BTreeMap<TopicId, TopicState>);

#[derive(Default)]
struct TopicState {
    name: StrBytes,
    initializing: BTreeSet<i32>,
    initialized: BTreeSet<i32>,
    is_deleting: bool,
}

impl Topics {
    pub(super) fn of(group: &ShareGroup) -> Self {
        let mut topics = Self(BTreeMap::new());
        let value = group.partitions_or_topology.clone().unwrap_or_default();
        for listed in value.initializing_topics {
            topics
                .entry(TopicId(listed.topic_id), listed.topic_name)
                .initializing
                .extend(listed.partitions);
        }
        for listed in value.initialized_topics {
            topics
                .entry(TopicId(listed.topic_id), listed.topic_name)
                .initialized
                .extend(listed.partitions);
        }
        for topic in value.deleting_topics {
            topics.entry(TopicId(topic.topic_id), topic.topic_name).is_deleting = true;
        }
        topics
    }

    fn entry(&mut self, id: TopicId, name: StrBytes) -> &mut TopicState {
        let state = self.0.entry(id).or_default();
        state.name = name;
        state
    }

    pub(super) fn value(&self) -> SharePartitionsValue {
        let list = |select: fn(&TopicState) -> &BTreeSet<i32>| {
            let topics = self.0.iter().filter(|(_, state)| !select(state).is_empty());
            let named = |(id, state): (&TopicId, &TopicState)| NamedPartitions {
                topic_id: id.0,
                topic_name: state.name.clone(),
                partitions: select(state).iter().copied().collect(),
            };
            topics.map(named).collect()
        };
        let deleting = self
            .0
            .iter()
            .filter(|(_, state)| state.is_deleting)
            .map(|(id, state)| NamedTopic { topic_id: id.0, topic_name: state.name.clone() });
        SharePartitionsValue {
            initializing_topics: list(|state| &state.initializing),
            initialized_topics: list(|state| &state.initialized),
            deleting_topics: deleting.collect(),
        }
    }

    /// Drops the topics that are permanently gone. The share coordinators delete their states by
    /// themselves.
    pub(super) fn forget_purged(&mut self, image: &Image) {
        self.0.retain(|id, _| image.partition_count(*id).is_some());
    }

    /// Records the new partitions of a topic, and returns those that can be assigned.
    pub(super) fn subscribe(&mut self, topic: &Topic) -> BTreeSet<i32> {
        let state = self.entry(topic.id, text(&topic.name));
        let new = topic
            .numbered()
            .map(|(index, _)| index.get())
            .filter(|index| !state.is_deleting && !state.initialized.contains(index));
        state.initializing.extend(new);
        state.initialized.clone()
    }

    pub(super) fn work(&self, epoch: i32) -> StateWork {
        let new = self.0.iter().flat_map(|(id, state)| {
            // Partitions below the last initialized one were there from the start, and have only
            // been slower.
            let start =
                |index| {
                    if state.initialized.last().is_some_and(|last| {
                        index > last && state.initialized.len() as i32 == last + 1
                    }) {
                        0
                    } else {
                        -1
                    }
                };
            state.initializing.iter().map(move |index| (*id, *index, start(index)))
        });
        let delete = self.0.iter().filter(|(_, state)| state.is_deleting).map(|(id, _)| *id);
        StateWork { epoch, initialize: new.collect(), delete: delete.collect() }
    }

    fn finish(&mut self, done: &StateWork) {
        for (id, index, _) in &done.initialize {
            if let Some(state) =
                self.0.get_mut(id).filter(|state| state.initializing.contains(index))
            {
                state.initializing.remove(index);
                state.initialized.insert(*index);
            }
        }
        let deleted = BTreeSet::from_iter(&done.delete);
        self.0.retain(|id, state| !(state.is_deleting && deleted.contains(id)));
    }
}

impl ShareGroup {
    /// Returns the partitions in which it has a state, or is about to get one.
    pub fn partitions(&self) -> Partitions {
        let topics = Topics::of(self).0.into_iter();
        topics.map(|(id, state)| (id, &state.initialized | &state.initializing)).collect()
    }

    /// Returns the records that recreate it without members.
    pub(in crate::group) fn without_members(&self) -> impl Iterator<Item = Entry<Share>> {
        let group = self.group.clone().map(|value| Entry::Group(Some(value)));
        group.into_iter().chain(
            self.partitions_or_topology
                .clone()
                .map(|value| Entry::PartitionsOrTopology(Some(value))),
        )
    }

    /// Returns the number of those partitions in each topic, without iterating over them.
    pub(in crate::group) fn partition_counts(&self) -> BTreeMap<TopicId, usize> {
        let mut counts = BTreeMap::<TopicId, usize>::new();
        let partitions = self.partitions_or_topology.iter();
        for listed in partitions
            .flat_map(|listed| listed.initializing_topics.iter().chain(&listed.initialized_topics))
        {
            *counts.entry(TopicId(listed.topic_id)).or_default() += listed.partitions.len();
        }
        counts
    }

    /// Returns whether a share coordinator may have a state of this group.
    pub fn has_state(&self) -> bool {
        self.partitions_or_topology
            .as_ref()
            .is_some_and(|partitions| *partitions != SharePartitionsValue::default())
    }
}

impl Coordinator {
    pub(in crate::group) fn administer_share(
        &self,
        request: ShareAdmin,
        out: &mut Out<Self>,
    ) -> Result<StateWork, ApiError> {
        let ShareAdmin { group: id, action, image } = request;
        let group = self.share_group(&id)?;
        let mut draft = Draft::of(group);
        let mut topics = Topics::of(&draft.materialize());
        match action {
            _ if id.is_empty() || self.is_refused_id(&id) => {
                return Err(ApiError::new(ErrorCode::InvalidGroupId, "The group id is invalid."));
            }
            ShareAction::Done(_) | ShareAction::Delete(_) if group.is_none() => {
                return Err(not_of_type(&id, "share"));
            }
            ShareAction::Done(done) => topics.finish(&done),
            _ if !draft.members.is_empty() => {
                return Err(ApiError::new(
                    ErrorCode::NonEmptyGroup,
                    format!("Group {id} has members; stop them first."),
                ));
            }
            ShareAction::Reset(partitions) => {
                draft.add(next_epoch(draft.epoch(), draft.group.as_ref()));
                for (topic, indexes) in partitions
                    .into_iter()
                    .filter_map(|(id, indexes)| Some((image.topics().by_id(id)?, indexes)))
                {
                    let state = topics.entry(topic.id, text(&topic.name));
                    if state.is_deleting {
                        return Err(ApiError::new(
                            ErrorCode::InvalidRequest,
                            format!("Delete the offsets in {} again first.", topic.name),
                        ));
                    }
                    state.initializing.extend(indexes.difference(&state.initialized));
                }
            }
            ShareAction::Delete(wanted) => {
                let wanted = wanted.map(BTreeSet::from_iter);
                for (_, state) in topics
                    .0
                    .iter_mut()
                    .filter(|(id, _)| wanted.as_ref().is_none_or(|wanted| wanted.contains(id)))
                {
                    *state = TopicState {
                        name: state.name.clone(),
                        is_deleting: true,
                        ..TopicState::default()
                    };
                }
            }
        }
        topics.forget_purged(&image);
        draft.add(Entry::PartitionsOrTopology(Some(topics.value())));
        let work = topics.work(draft.epoch());
        self.record_share(&id, draft, out).map(|()| work)
    }

    pub(super) fn record_share(
        &self,
        id: &GroupId,
        draft: Draft<'_, Share>,
        out: &mut Out<Self>,
    ) -> Result<(), ApiError> {
        let entries = draft.finish(self.config.record_bytes_max).ok_or_else(too_large)?;
        for entry in entries {
            out.record(Record::Share(id.clone(), entry.into()));
        }
        Ok(())
    }
}
