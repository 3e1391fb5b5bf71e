//! Storage quotas: the one place that measures what a tenant's topics keep on this broker's disks.
//!
//! | space | consists of | beyond the quota |
//! |---|---|---|
//! | spare | preallocated space, and the files of deleted segments | the upkeep of each log dir frees it |
//! | trashed | deleted topics | the trash purges the oldest |
//! | needed | the segments of live topics | writes are refused |
//!
//! Each kind yields to those below it, so a tenant is never refused for space that the broker can free.
//!
//! A round measures only the logs that have changed. After a change of the metadata, it starts over.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use engine::metadata::{QuotaEntity, QuotaKey, Quotas};
use protocol::ids::{TopicName, TopicPartition};
use storage::log::Footprint;

use super::StoredBytes;
use crate::logs::Partitions;
use crate::logs::agenda::Chore;
use crate::logs::dirs::TrashedCopy;
use crate::logs::hosted::HostedPartition;
use crate::logs::revision::Revision;

/// The number of files that even a log with one segment may have. The quota of partitions limits those.
const FILES_OF_ANY_LOG: u64 = 16;

/// The space that counts against each storage quota, as of the last round.
#[derive(Debug, Default)]
pub(crate) struct StorageLedger {
    revision: Revision,
    /// The quotas of that revision; `None` if none of them limits storage.
    quotas: Option<Quotas>,
    footprints: BTreeMap<TopicPartition, Footprint>,
    accounts: BTreeMap<QuotaEntity, Account>,
    /// The accounts that had spare space beyond their quotas.
    exceeded: BTreeSet<QuotaEntity>,
}

/// The bytes that the topics of one quota keep on this broker.
#[derive(Debug, Default)]
struct Account {
    limit: f64,
    needed: u64,
    trashed: u64,
    preallocated: u64,
    /// The logs with preallocated space.
    preallocating: BTreeSet<TopicPartition>,
}

impl Partitions {
    /// Publishes the needed bytes for each storage quota, and has the log dirs free the spare space that exceeds one. Blocks.
    pub(crate) fn check_storage_quotas(&self, ledger: &mut StorageLedger, stored: &StoredBytes) {
        let is_new = ledger.revision.advance(self);
        if is_new {
            self.reset_ledger(ledger);
        }
        let mut changed = std::mem::take(&mut ledger.exceeded);
        for visit in self.all_visits(Chore::Quota) {
            let hosted = &visit.hosted;
            if ledger.limits(&hosted.id.topic).is_empty() {
                visit.dismiss();
            } else if let Ok(footprint) = hosted.lock_briefly().map(|it| it.log().footprint()) {
                changed.extend(ledger.record(hosted, footprint));
                visit.end(None);
            }
        }
        if is_new {
            stored.replace(ledger.accounts.iter().map(|(entity, it)| (entity.clone(), it.needed)));
        }
        for entity in &changed {
            stored.update(entity, ledger.accounts.get(entity).map_or(0, |it| it.needed));
        }
        let topics = self.registry.topics();
        let removals = self.dirs.iter().flat_map(|dir| dir.removals.pending_bytes());
        let removals = removals.filter(|(topic, _)| topics.by_name(topic).is_some());
        let over_quota = Arc::new(ledger.over_quota(changed, removals));
        for dir in self.dirs.iter() {
            dir.over_quota.store(Arc::clone(&over_quota));
        }
    }

    /// Empties the ledger, enters the deleted topics, and puts the logs with a quota on the agenda.
    fn reset_ledger(&self, ledger: &mut StorageLedger) {
        let image = self.image();
        *ledger = StorageLedger {
            revision: std::mem::take(&mut ledger.revision),
            quotas: image.quotas().has_any(QuotaKey::Storage).then(|| image.quotas().clone()),
            ..StorageLedger::default()
        };
        for (trashed, bytes) in self.holdings(&image, trashed_bytes) {
            for (entity, limit) in ledger.limits(&trashed.topic.name) {
                ledger.account(entity, limit).trashed += bytes;
            }
        }
        for hosted in self.registry.partitions() {
            if !ledger.limits(&hosted.id.topic).is_empty() {
                hosted.review_for(Chore::Quota);
            }
        }
    }
}

impl StorageLedger {
    /// Returns whether the last round has found a storage quota.
    pub(crate) fn has_quotas(&self) -> bool {
        self.quotas.is_some()
    }

    /// Returns the storage quotas that a topic counts against.
    fn limits(&self, topic: &TopicName) -> Vec<(QuotaEntity, f64)> {
        let quotas = self.quotas.iter().filter(|_| !topic.is_internal());
        let quotas = quotas.flat_map(|quotas| quotas.of_topic(QuotaKey::Storage, topic));
        quotas.map(|(quota, entity)| (entity, quota.limit())).collect()
    }

    fn account(&mut self, entity: QuotaEntity, limit: f64) -> &mut Account {
        self.accounts.entry(entity).or_insert_with(|| Account { limit, ..Account::default() })
    }

    /// Replaces the footprint of a log. Returns the accounts that it counts against.
    fn record(&mut self, hosted: &HostedPartition, new: Footprint) -> Vec<QuotaEntity> {
        let old = self.footprints.insert(hosted.id.clone(), new);
        let old = old.unwrap_or(Footprint { needed_bytes: 0, preallocated_bytes: 0 });
        let limits = self.limits(&hosted.id.topic);
        for (entity, limit) in &limits {
            let account = self.account(entity.clone(), *limit);
            account.needed = account.needed - old.needed_bytes + new.needed_bytes;
            account.preallocated =
                account.preallocated - old.preallocated_bytes + new.preallocated_bytes;
            if new.preallocated_bytes > 0 {
                account.preallocating.insert(hosted.id.clone());
            } else {
                account.preallocating.remove(&hosted.id);
            }
        }
        limits.into_iter().map(|(entity, _)| entity).collect()
    }

    /// Returns the topics whose spare space exceeds a quota. Only accounts that have `changed`, or have files to remove, can have any.
    fn over_quota(
        &mut self,
        mut changed: BTreeSet<QuotaEntity>,
        removals: impl Iterator<Item = (TopicName, u64)>,
    ) -> BTreeSet<TopicName> {
        let mut pending = BTreeMap::<QuotaEntity, Vec<(TopicName, u64)>>::new();
        for (topic, bytes) in removals {
            for (entity, _) in self.limits(&topic) {
                pending.entry(entity).or_default().push((topic.clone(), bytes));
            }
        }
        changed.extend(pending.keys().cloned());
        let mut topics = BTreeSet::new();
        for entity in changed {
            let Some(account) = self.accounts.get(&entity) else { continue };
            let pending = pending.remove(&entity).unwrap_or_default();
            let spare = account.preallocated + pending.iter().map(|(_, bytes)| bytes).sum::<u64>();
            if spare > 0 && (account.needed + account.trashed + spare) as f64 > account.limit {
                topics.extend(account.preallocating.iter().map(|id| id.topic.clone()));
                topics.extend(pending.into_iter().map(|(topic, _)| topic));
                self.exceeded.insert(entity);
            }
        }
        topics
    }
}

/// Returns the space that a log in the trash takes. Each of its files ends with a partly used block.
pub(super) fn trashed_bytes(copy: &TrashedCopy) -> u64 {
    copy.bytes + copy.inodes.saturating_sub(FILES_OF_ANY_LOG) * Footprint::BLOCK_BYTES
}
