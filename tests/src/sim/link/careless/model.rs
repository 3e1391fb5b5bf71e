//! The model: the guarantees that clients have received, and the checks that the clusters keep them.

use std::collections::{BTreeMap, BTreeSet};

use client::admin::LinkCheck;
use client::offsets::Isolation;
use client::producer::Producer;
use protocol::ids::Offset;
use tokio::time::Instant;

use super::site::partition;
use super::{LOCAL, READERS, Run, Side, TOPICS};
use crate::sim::workload::read;

/// An acknowledged record.
#[derive(Clone, Copy, Debug)]
pub(super) struct Entry {
    pub(super) topic: &'static str,
    /// The cluster that must have it.
    pub(super) holder: Side,
    pub(super) offset: Option<Offset>,
}

/// An instance of the transactional producer.
pub(super) struct Instance {
    pub(super) side: Side,
    pub(super) producer: Producer,
    /// True once a later instance has started.
    pub(super) is_fenced: bool,
}

#[derive(Default)]
pub(super) struct Model {
    /// The number of records that were sent. Each has its number as its key.
    pub(super) sent: u64,
    pub(super) records: BTreeMap<u64, Entry>,
    /// The records of aborted transactions, with their topics.
    pub(super) aborted: BTreeMap<u64, &'static str>,
    /// The committed offsets by topic, each with the cluster that must have it.
    pub(super) offsets: BTreeMap<&'static str, (Side, Offset)>,
    /// True once a forced command has left a transaction open.
    pub(super) has_hanging: bool,
    pub(super) instances: Vec<Instance>,
    /// The topics on which the operator has granted access here.
    pub(super) granted_here: BTreeSet<&'static str>,
    /// The time of the last change at the source that may have revoked access.
    pub(super) revoked_at: Option<Instant>,
    /// The number of records that were sent before the source's backup.
    pub(super) backed_up: u64,
}

/// Returns the group that reads a topic.
pub(super) fn group_of(topic: &str) -> &'static str {
    if topic == LOCAL { LOCAL } else { READERS }
}

impl Model {
    /// Gives up the guarantees for a topic in one cluster.
    pub(super) fn forget(&mut self, side: Side, topic: &str) {
        self.records.retain(|_, entry| (entry.holder, entry.topic) != (side, topic));
        self.offsets.retain(|name, (holder, _)| (*holder, *name) != (side, topic));
    }

    /// Moves all guarantees of the source to this cluster.
    pub(super) fn move_here(&mut self) {
        for entry in self.records.values_mut().filter(|entry| entry.topic != LOCAL) {
            entry.holder = Side::Here;
        }
        for (_, (holder, _)) in self.offsets.iter_mut().filter(|(topic, _)| **topic != LOCAL) {
            *holder = Side::Here;
        }
    }

    /// Gives up exactly what a forced command has listed.
    pub(super) fn accept_losses(&mut self, checks: &[LinkCheck]) {
        for LinkCheck { check, text, .. } in checks.iter().filter(|check| check.is_forced) {
            let is_unknown = check == "both clusters respond";
            for topic in TOPICS.into_iter().filter(|topic| is_unknown || text.contains(topic)) {
                let rest = text.split_once(&format!("{topic}-0 from offset ")).map(|it| it.1);
                let from = rest.and_then(|rest| rest.split(',').next()?.parse().ok()).map(Offset);
                let is_kept =
                    |entry: &Entry| from.zip(entry.offset).is_some_and(|(from, at)| at < from);
                self.records
                    .retain(|_, it| (it.holder, it.topic) != (Side::Source, topic) || is_kept(it));
                self.offsets.retain(|name, (holder, _)| (*holder, *name) != (Side::Source, topic));
            }
        }
    }

    /// Gives up the guarantees of a cluster that is retired. If that is the source, the other cluster
    /// takes its place.
    pub(super) fn retire(&mut self, side: Side) {
        self.records.retain(|_, entry| entry.holder != side);
        self.offsets.retain(|_, (holder, _)| *holder != side);
        for entry in self.records.values_mut() {
            entry.holder = Side::Source;
        }
        for (holder, _) in self.offsets.values_mut() {
            *holder = Side::Source;
        }
        self.instances.clear();
        self.granted_here.clear();
    }
}

impl Run {
    /// Checks that a cluster has the records and the offsets that it has guaranteed.
    pub(super) async fn verify(&mut self, side: Side) {
        if !self.site(side).runs() {
            return;
        }
        let world = self.site(side).world.clone();
        let admin = self.site(side).admin();
        for topic in TOPICS.into_iter().chain([LOCAL]) {
            let records = self.model.records.iter();
            let guaranteed: Vec<_> =
                records.filter(|(_, it)| (it.holder, it.topic) == (side, topic)).collect();
            if let Some((_, offset)) = self.model.offsets.get(topic).filter(|it| it.0 == side) {
                let offsets = admin.committed_offsets(group_of(topic)).await;
                let found = offsets
                    .map(|mut all| all.remove(&partition(topic)).flatten().map(|it| it.offset));
                if !found.as_ref().is_ok_and(|found| *found == Some(*offset)) {
                    world.record_violation(format!(
                        "{side:?}: the offset {offset} in {topic} has become {found:?}"
                    ));
                }
            }
            if guaranteed.is_empty() {
                continue;
            }
            let keys = async |isolation| {
                let logs = Box::pin(read(&world, &admin, vec![partition(topic)], isolation)).await;
                let keys =
                    logs.into_iter().flatten().flat_map(|(_, log)| log).filter_map(|it| it.key);
                Vec::from_iter(
                    keys.filter_map(|key| std::str::from_utf8(&key).ok()?.parse::<u64>().ok()),
                )
            };
            let all = keys(Isolation::ReadUncommitted).await;
            for (number, _) in guaranteed {
                let count = all.iter().filter(|key| *key == number).count();
                if count != 1 {
                    world.record_violation(format!(
                        "{side:?}: {topic} has record {number} {count} times"
                    ));
                }
            }
            // A transaction that a forced command has left open would block the read.
            if !self.model.has_hanging && self.model.aborted.values().any(|name| *name == topic) {
                let committed = keys(Isolation::ReadCommitted).await;
                if let Some(number) =
                    committed.iter().find(|it| self.model.aborted.contains_key(it))
                {
                    world.record_violation(format!(
                        "{side:?}: the aborted record {number} is committed in {topic}"
                    ));
                }
            }
        }
    }

    /// Checks that the user cannot read a linked topic here if the source denies the access.
    pub(super) async fn verify_access(&mut self, topics: impl Iterator<Item = &'static str>) {
        for topic in topics {
            if self.is_linked(topic)
                && self.source.is_secured
                && self.source.allows_read(topic).await == Some(false)
                && self.target.allows_read(topic).await == Some(true)
            {
                self.target.world.record_violation(format!(
                    "a user reads {topic} through the link without permission"
                ));
            }
        }
    }

    /// Checks that the linked topics have the same retention in both clusters.
    pub(super) async fn verify_settings(&mut self) {
        for topic in TOPICS {
            let theirs = self.source.retention(topic).await;
            let ours = self.target.retention(topic).await;
            if self.is_linked(topic) && theirs != ours {
                self.target.world.record_violation(format!(
                    "{topic} has retention.ms={ours:?} instead of {theirs:?}"
                ));
            }
        }
    }
}
