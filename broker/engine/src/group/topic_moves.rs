//! Offsets follow their topic into the [trash](Trash), and out of it.
//!
//! Offsets are stored by the name of their topic, and a new topic with that name must not inherit
//! them. While a topic is in the trash, they are therefore stored under a hidden name. A scan of
//! the groups that have such offsets carries out the moves.

use std::collections::{BTreeMap, BTreeSet};

use protocol::ids::{TimestampMs, TopicId, TopicName};

use super::records::CommittedOffset;
use crate::metadata::{Image, Trash};

/// The move of all offsets in one topic to another name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicMove {
    /// The topic.
    pub id: TopicId,
    /// The name under which its offsets may still be stored.
    pub from: TopicName,
    /// The time after which a commit under that name belongs to another topic.
    pub until: TimestampMs,
    /// The name under which they belong; `None` if the topic is permanently gone.
    pub to: Option<TopicName>,
}

/// The time of a move that applies to all commits.
const ALWAYS: TimestampMs = TimestampMs(i64::MAX);

impl TopicMove {
    /// Returns the moves for a coordinator that has loaded offsets in these topics, and the topics
    /// that no longer exist.
    pub fn after_loading(
        image: &Image,
        topics: &BTreeSet<&TopicName>,
    ) -> (Vec<Self>, Vec<TopicName>) {
        let mut moves = Self::all(image);
        let hidden: BTreeSet<_> =
            moves.iter().map(|topic_move| Trash::hidden_name(topic_move.id)).collect();
        let gone = topics
            .iter()
            .copied()
            .filter(|name| image.topic(name).is_none() && !hidden.contains(*name));
        moves.retain(|topic_move| topics.contains(&topic_move.from));
        (moves, gone.cloned().collect())
    }

    /// Returns the moves for a coordinator that has seen the image `old`.
    pub fn between(old: &Image, new: &Image) -> Vec<Self> {
        let changed = new.trash().changed_since(old.trash()).into_iter();
        changed
            .filter_map(|id| {
                Some(Self {
                    id,
                    from: offsets_name(old, id)?,
                    until: ALWAYS,
                    to: offsets_name(new, id),
                })
            })
            .collect()
    }

    /// Returns the moves for a coordinator that may have missed any of them. If topics had the same
    /// name, the first one comes first.
    pub fn all(image: &Image) -> Vec<Self> {
        let trash = image.trash();
        let deleted = trash
            .oldest_first()
            .into_iter()
            .map(|deleted| (deleted.topic.id, deleted.topic.name.clone(), deleted.deleted_at));
        let restored = trash.all_restored().flat_map(|(id, restoration)| {
            [
                (id, restoration.former_name.clone(), restoration.deleted_at),
                (id, Trash::hidden_name(id), ALWAYS),
            ]
        });
        let mut moves: Vec<_> = deleted
            .chain(restored)
            .map(|(id, from, until)| Self { id, from, until, to: offsets_name(image, id) })
            .collect();
        moves.sort_by_key(|topic_move| topic_move.until);
        // A commit may follow the deletion by a moment. If no later topic has taken the name, it
        // can only belong to the last one.
        let mut later = BTreeSet::new();
        for last in moves.iter_mut().rev().filter(|topic_move| {
            later.insert(topic_move.from.clone()) && image.topic(&topic_move.from).is_none()
        }) {
            last.until = ALWAYS;
        }
        moves
    }
}

/// Returns the name under which the offsets in a topic belong.
pub(super) fn offsets_name(image: &Image, id: TopicId) -> Option<TopicName> {
    let hidden = || image.trash().get(id).map(|_| Trash::hidden_name(id));
    image.topics().by_id(id).map(|topic| topic.name.clone()).or_else(hidden)
}

/// The moves that scans have yet to carry out. All offsets first leave their old names, and
/// only then take new ones, because one topic may take the name of another.
#[derive(Debug, Default)]
pub(super) struct PendingMoves {
    /// The deleted topics whose offsets are dropped, unless they move.
    deleted: BTreeSet<TopicName>,
    /// For each visible name, the last commit time of each move, and its hidden name. A move to the
    /// same name keeps the offsets there.
    leaving: BTreeMap<TopicName, Vec<(TimestampMs, TopicName)>>,
    /// For each hidden name, the new name; `None` after a purge.
    returning: BTreeMap<TopicName, Option<TopicName>>,
}

impl PendingMoves {
    pub(super) fn delete(&mut self, topics: Vec<TopicName>) {
        self.deleted.extend(topics);
    }

    pub(super) fn add(&mut self, TopicMove { id, from, until, to }: TopicMove) {
        let hidden = Trash::hidden_name(id);
        if from != hidden {
            let next = if to.as_ref() == Some(&from) { from.clone() } else { hidden.clone() };
            self.leaving.entry(from).or_default().push((until, next));
        }
        if to.as_ref() == Some(&hidden) {
            self.returning.remove(&hidden);
        } else {
            self.returning.insert(hidden, to);
        }
    }

    /// Returns the names under which offsets may have to move, or to be dropped.
    pub(super) fn topics(&self) -> impl Iterator<Item = &TopicName> {
        self.deleted.iter().chain(self.leaving.keys()).chain(self.returning.keys())
    }

    pub(super) fn is_deleted(&self, topic: &TopicName) -> bool {
        self.deleted.contains(topic)
    }

    /// Returns the name under which the current scan must store an offset, or `None` if its
    /// topic is gone.
    pub(super) fn destination_of<'a>(
        &'a self,
        topic: &'a TopicName,
        commit: &CommittedOffset,
    ) -> Option<&'a TopicName> {
        let leaving = self
            .leaving
            .get(topic)
            .into_iter()
            .flatten()
            .find(|(until, _)| commit.committed <= *until);
        match (leaving, self.returning.get(topic)) {
            (Some((_, next)), _) => Some(next),
            (None, Some(to)) if !self.is_leaving() => to.as_ref(),
            (None, _) => (!self.is_deleted(topic)).then_some(topic),
        }
    }

    /// Records that a scan has written all of its records. Returns whether no further scan is
    /// needed.
    pub(super) fn finish_scan(&mut self) -> bool {
        let returning = std::mem::take(&mut self.returning);
        *self = Self {
            returning: if self.is_leaving() { returning } else { BTreeMap::new() },
            ..Self::default()
        };
        self.returning.is_empty()
    }

    fn is_leaving(&self) -> bool {
        !(self.deleted.is_empty() && self.leaving.is_empty())
    }
}
