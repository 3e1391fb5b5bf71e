//! Expiry of committed offsets that are no longer needed (KIP-211).
//!
//! | group | offsets that expire | their retention starts with |
//! |---|---|---|
//! | never had members | all | the commit |
//! | is empty | all | the departure of the last member, or the commit if that was later |
//! | is stable, and we can read its subscriptions | in topics that no member subscribes to | the commit |
//! | uses the consumer protocol | in topics that no member subscribes to | the commit |
//! | used the consumer protocol, and is empty | all | the first expiry scan that found it empty, or the commit if that was later |
//! | is a streams group | as with the consumer protocol | |
//! | any other | none | |
//!
//! An OffsetCommit request older than version 5 may set its own expiry time. That time replaces the
//! retention period, wherever the table allows the offset to expire at all. An empty group is
//! deleted with its last offset.
//!
//! An offset from a backup counts as committed at the first expiry scan, which runs as soon as its
//! coordinator has loaded it.

use std::collections::BTreeSet;
use std::time::Duration;

use protocol::ids::{TimestampMs, TopicName};

use super::classic::ClassicGroup;
use super::consumer::ConsumerGroup;
use super::ids::GroupId;
use super::machine::Coordinator;
use super::offsets::offset_tombstone;
use super::records::{CommittedOffset, Record};
use super::state::GroupState;
use super::stored::StoredGroup;
use super::timers::Timer;
use crate::machine::{Now, Out};
use crate::metadata::Trash;

impl Coordinator {
    /// Returns the time from the replay to the first expiry scan.
    pub(super) fn first_expiry_in(&self) -> Duration {
        let topics = self.stored.groups().flat_map(|(_, group)| group.offsets.values());
        let mut commits = topics.flat_map(|partitions| partitions.values());
        if commits.any(|commit| commit.committed == CommittedOffset::TIMESTAMP_PENDING) {
            Duration::ZERO
        } else {
            self.config.expiry_interval()
        }
    }

    /// Deletes the offsets that have expired as of `wall_time`. If `wall_time` is `None`, no offset
    /// expires. Tombstones that do not fit into one batch are left to another expiry scan, which
    /// follows at once.
    pub(super) fn expire_offsets(
        &mut self,
        now: Now,
        wall_time: Option<TimestampMs>,
        out: &mut Out<Self>,
    ) {
        self.resized.extend(self.departures.expire(now.instant));
        if let Some(wall_time) = wall_time {
            self.track_empty_groups(wall_time);
        }
        let due = self
            .stored
            .groups()
            .flat_map(|(id, group)| self.cleanup_records(now, wall_time, id, group));
        let is_complete = self.record_batch(due, out);
        let wait = if is_complete { self.config.expiry_interval() } else { Duration::ZERO };
        self.timers.set(Timer::Expiry, now.instant.after(wait));
    }

    /// Deletes or moves the offsets in deleted and restored topics. It visits only the groups that
    /// have such offsets.
    pub(super) fn move_offsets(&mut self, now: Now, out: &mut Out<Self>) {
        let ids =
            BTreeSet::from_iter(self.moves.topics().flat_map(|topic| self.stored.readers(topic)));
        let groups = ids.into_iter().filter_map(|id| Some((id, self.stored.group(id)?)));
        let due = groups.flat_map(|(id, group)| self.cleanup_records(now, None, id, group));
        let is_written = self.record_batch(due.chain(self.staged_in_deleted_topics()), out);
        if !(is_written && self.moves.finish_scan()) {
            self.timers.set(Timer::Moves, now.instant);
        }
    }

    /// Writes as many records as fit into one batch, and at least one. Returns whether none is
    /// left.
    fn record_batch(&self, due: impl Iterator<Item = Record>, out: &mut Out<Self>) -> bool {
        let mut budget = self.config.record_bytes_max / 2;
        let mut due = due.peekable();
        while let Some(record) = due.next() {
            budget = budget.saturating_sub(record.size_max());
            out.record(record);
            if due.peek().is_some_and(|next| next.size_max() > budget) {
                return false;
            }
        }
        true
    }

    /// Tracks when groups of the consumer protocol became empty. A failover resets this time, which
    /// only delays the expiry of offsets.
    fn track_empty_groups(&mut self, wall: TimestampMs) {
        let is_empty = |group: &StoredGroup| {
            (group.consumer.is_some() || group.streams().is_some())
                && !group.has_consumers()
                && !group.has_roster_members()
        };
        let empty_since = self.stored.groups().filter(|(_, group)| is_empty(group));
        let since = |id| self.empty_since.get(id).copied().unwrap_or(wall);
        self.empty_since = empty_since.map(|(id, _)| (id.clone(), since(id))).collect();
    }

    /// Returns the records that expire, move or timestamp the offsets of a group, followed by the
    /// group's own tombstones if no offset remains. If `wall_time` is `None`, no offset expires.
    fn cleanup_records(
        &self,
        now: Now,
        wall_time: Option<TimestampMs>,
        id: &GroupId,
        group: &StoredGroup,
    ) -> Vec<Record> {
        let mut due = Vec::new();
        let live = self.live.get(id);
        let empty_since = self.empty_since.get(id).copied();
        // An open transaction may still commit offsets of the group, so none of them expires.
        let is_staged = self.stored.has_staged(id);
        let mut is_empty = !is_staged;
        let subscribed = group.subscribed_topics();
        for (topic, partitions) in &group.offsets {
            for (partition, commit) in partitions {
                // The offsets of a topic in the trash are kept for its undeletion.
                let is_in_trash = topic.starts_with(Trash::PREFIX);
                let mut is_expired = false;
                if let Some(wall_time) = wall_time
                    && let Some(since) = unneeded_since(group, live, empty_since, topic, commit)
                    && !subscribed.contains(&**topic)
                    && !is_staged
                    && !is_in_trash
                {
                    is_expired = self.is_expired(wall_time, since, commit);
                }
                // The name under which the offset is kept, or `None` if it is deleted. An offset
                // that has to move does not expire in the same scan.
                let mut destination = self.moves.destination_of(topic, commit);
                if is_expired && destination == Some(topic) {
                    destination = None;
                }
                if destination.is_some() {
                    is_empty = false;
                }
                let offset_record = |topic: &TopicName, committed| Record::Offset {
                    group: id.clone(),
                    topic: topic.clone(),
                    partition: *partition,
                    value: Some(CommittedOffset { committed, ..commit.as_ref().clone() }),
                };
                if destination == Some(topic) {
                    // A new record would supersede the offset that a transaction has staged.
                    if commit.committed == CommittedOffset::TIMESTAMP_PENDING && !is_staged {
                        due.push(offset_record(topic, now.wall));
                    }
                    continue;
                }
                // After an undeletion, a consumer may have committed under the new name already.
                if let Some(destination) = destination
                    && (!is_in_trash || group.offset(destination, *partition).is_none())
                {
                    // The new time tells the offset apart from those of earlier topics with this
                    // name.
                    let committed = if is_in_trash { now.wall } else { commit.committed };
                    due.push(offset_record(destination, committed));
                }
                // The tombstone follows the copy, so a scan that ends between them loses nothing.
                due.push(offset_tombstone(id, topic, *partition));
            }
        }
        if is_empty && live.is_none() && group.metadata.is_some() && !group.has_members() {
            due.push(Record::Group { group: id.clone(), value: None });
        }
        // A share group never expires. Records that another type of group has displaced are deleted
        // at once.
        if group.share().is_none()
            && group.streams().is_none_or(|streams| is_empty && streams.members.is_empty())
        {
            due.extend(group.roster_tombstones(id));
        }
        if is_empty && !group.has_consumers() {
            for entry in group.consumer.as_deref().into_iter().flat_map(ConsumerGroup::tombstones) {
                due.push(Record::Consumer { group: id.clone(), entry: entry.into() });
            }
        }
        due
    }

    /// Finds offsets that a transaction would commit in a deleted topic: they would apply to a new
    /// topic with that name.
    fn staged_in_deleted_topics(&self) -> Vec<Record> {
        let mut due = Vec::new();
        for (group, topic, partition) in self.stored.staged() {
            let commit = || self.stored.group(group)?.offset(topic, partition);
            if self.moves.is_deleted(topic) && commit().is_none() {
                due.push(offset_tombstone(group, topic, partition));
            }
        }
        due
    }

    /// Returns whether an offset that was last needed at `since` has expired.
    fn is_expired(&self, wall: TimestampMs, since: TimestampMs, commit: &CommittedOffset) -> bool {
        if commit.expires != TimestampMs::NONE {
            return wall >= commit.expires;
        }
        let retention =
            i64::try_from(self.config.offsets_retention.as_millis()).unwrap_or(i64::MAX);
        wall.get().saturating_sub(since.get()) >= retention
    }
}

/// Returns when the offset stopped being needed, or `None` if it may still be needed. The caller
/// checks the stored subscriptions.
fn unneeded_since(
    group: &StoredGroup,
    live: Option<&ClassicGroup>,
    empty_since: Option<TimestampMs>,
    topic: &TopicName,
    commit: &CommittedOffset,
) -> Option<TimestampMs> {
    if let Some(live) = live.filter(|live| live.state != GroupState::Empty) {
        let is_known =
            live.state == GroupState::Stable && live.is_consumer() && live.subscribed.is_some();
        return (is_known && !live.wants(topic)).then_some(commit.committed);
    }
    if group.consumer.is_some() || group.streams().is_some() {
        return Some(empty_since.map_or(commit.committed, |since| commit.committed.max(since)));
    }
    match &group.metadata {
        // A group with members is always live; see `Coordinator::load_groups`.
        Some(metadata) if !metadata.members.is_empty() => None,
        Some(metadata) if metadata.protocol_type.is_some() => {
            Some(commit.committed.max(metadata.since))
        }
        _ => Some(commit.committed),
    }
}
