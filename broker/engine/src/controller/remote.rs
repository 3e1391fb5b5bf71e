//! The requests that decide which objects in the store belong to the cluster
//! (docs/decisions/tiered-storage.md).
//!
//! The controller never accesses the store. It commits the changes that leaders propose for their
//! remote logs, and numbers the backups. A remote segment is deleted by leaving its remote log: the
//! log start passes it, a full copy replaces it, or the remote log or its topic is removed. The
//! broker's garbage collection later deletes the object ([`Image::needs_remote_segment`]).

use protocol::ErrorCode;
use protocol::ids::{LeaderEpoch, PartitionIndex, TimestampMs, TopicId};
use storage::remote::RemoteUpdate;
use uuid::Uuid;

use super::links::raise_epoch;
use super::{ApiError, Draft};
use crate::metadata::codec::structs;
use crate::metadata::{
    BackupRecord, ConfigResource, ConfigValues, DamageRecord, DamagedItem, Image, REMOTE_VERSION,
    RemoteLogRecord,
};

/// The proposals of one broker. Those of a deposed leader are ignored. A leader reads the outcome
/// from its image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpdateRemoteLogs {
    /// The proposals.
    pub proposals: Vec<RemoteProposal>,
}

/// A leader's proposal for one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RemoteProposal {
    /// The topic id and the index of the partition.
    pub partition: (TopicId, PartitionIndex),
    /// The leader's epoch.
    pub leader_epoch: LeaderEpoch,
    /// `None` removes the remote log, because the topic's settings no longer fit it and all its
    /// records are local.
    pub update: Option<RemoteUpdate>,
}

/// A request for the next backup generation of an incremental series. The reply is its number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BeginBackup {
    /// The incremental series, which may be new.
    pub series: Uuid,
    /// The current time.
    pub time: TimestampMs,
}

/// An operator's request to treat foreign backups as this cluster's, because the other cluster no
/// longer exists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClaimBackups {
    /// The incremental series and the backup generation of each backup.
    pub backups: Vec<(Uuid, u64)>,
    /// The current time, from which they expire.
    pub time: TimestampMs,
}

/// A broker's report about objects in the store.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReportDamage {
    /// The items that are missing or damaged.
    pub found: Vec<DamagedItem>,
    /// The items that it has read intact, or that nothing needs any more.
    pub cleared: Vec<DamagedItem>,
}

/// The number of damaged items from which further ones are ignored. Each takes about 100 bytes on
/// every node.
const DAMAGED_ITEMS_MAX: usize = 100_000;

structs! {
    ReportDamage { found, cleared }
    UpdateRemoteLogs { proposals }
    RemoteProposal { partition, leader_epoch, update }
    BeginBackup { series, time }
    ClaimBackups { backups, time }
}

/// Commits the proposals of current leaders, and ignores all others.
pub(super) fn update_logs(request: &UpdateRemoteLogs, draft: &mut Draft) -> Result<(), ApiError> {
    // A removal is accepted even if the feature is disabled. A compacted log keeps its tombstones
    // until the removal, even if the store has never responded.
    if request.proposals.iter().any(|proposal| proposal.update.is_some()) {
        check_feature(draft.image())?;
    }
    for proposal in &request.proposals {
        update_log(proposal, draft);
    }
    Ok(())
}

fn update_log(proposal: &RemoteProposal, draft: &mut Draft) {
    let key = proposal.partition;
    let (topic_id, index) = key;
    let Some((topic, partition)) = draft.partition(topic_id, index) else { return };
    // The garbage collection relies on this: once the leader epoch has changed, it may delete the
    // uncommitted remote segments of the earlier leader.
    if partition.leader_epoch != proposal.leader_epoch {
        return;
    }
    let current = draft.image().remote().log(key);

    let Some(proposed) = proposal.update else {
        // Tiering may have been enabled since the leader asked, and local records removed. The
        // remote log then has their only copy.
        let may_have_only_copy =
            current.is_some_and(|log| !log.is_compacted) && draft.topic_rules(&topic).is_tiered;
        if !may_have_only_copy {
            remove_log(key, proposal.leader_epoch, draft);
        }
        return;
    };

    // Proposals are repeated and may be late, so only the part that moves the log forward applies.
    let update = current.cloned().unwrap_or_default().admit(proposed);
    if let Some(log) = current {
        if update.epoch_range.is_none() && update.start == log.start {
            return;
        }
        // The objects before the log start may have been deleted already.
        let is_compacted = update.generation.is_some();
        assert!(is_compacted || update.start >= log.start, "a remote log's start never decreases");
    }
    draft.add(RemoteLogRecord { topic_id, partition: index, update: Some(update) });
}

/// Removes a remote log. A new leader epoch fences the proposals that would bring it back, and lets
/// the leader start with an empty tier.
fn remove_log(key: (TopicId, PartitionIndex), epoch: LeaderEpoch, draft: &mut Draft) {
    let (topic_id, partition) = key;
    if draft.image().remote().log(key).is_some() {
        draft.add(RemoteLogRecord { topic_id, partition, update: None });
    }
    raise_epoch(topic_id, partition, epoch, draft);
}

/// Removes the remote logs, and with them the records that only the store has, if a topic's tiering
/// has just been disabled. Its owner must have agreed (KIP-950).
pub(super) fn remove_logs_if_tiering_disabled(
    resource: &ConfigResource,
    before: &ConfigValues,
    draft: &mut Draft,
) -> Result<(), ApiError> {
    let Some(name) = resource.as_topic() else { return Ok(()) };
    let Some(topic) = draft.image().topic(&name).cloned() else { return Ok(()) };
    if !draft.rules_of(before).is_tiered {
        return Ok(());
    }
    let after = draft.topic_rules(&topic.name);
    if after.is_tiered {
        return Ok(());
    }
    if !after.deletes_on_disable {
        let message = "disabling remote.storage.enable deletes the records that only the store has; set \
                       remote.log.delete.on.disable=true to do that, or remote.log.copy.disable=true to keep them";
        return Err(ApiError::new(ErrorCode::InvalidConfig, message));
    }
    for (index, partition) in topic.numbered() {
        remove_log((topic.id, index), partition.leader_epoch, draft);
    }
    Ok(())
}

/// Commits the next backup generation for an incremental series, and returns its number.
pub(super) fn begin_backup(request: &BeginBackup, draft: &mut Draft) -> Result<u64, ApiError> {
    check_feature(draft.image())?;
    let backup_generation = draft.image().remote().last_number().saturating_add(1);
    draft.add(BackupRecord { series: request.series, backup_generation, time: request.time });
    Ok(backup_generation)
}

/// Records foreign backups as this cluster's own, so that they no longer stop its garbage
/// collection.
pub(super) fn claim_backups(request: &ClaimBackups, draft: &mut Draft) -> Result<(), ApiError> {
    check_feature(draft.image())?;
    for &(series, backup_generation) in &request.backups {
        if !draft.image().remote().has_begun(series, backup_generation) {
            draft.add(BackupRecord { series, backup_generation, time: request.time });
        }
    }
    Ok(())
}

pub(super) fn report_damage(request: &ReportDamage, draft: &mut Draft) -> Result<(), ApiError> {
    check_feature(draft.image())?;
    for item in &request.cleared {
        draft.add(DamageRecord { item: item.clone(), is_damaged: false });
    }
    for item in &request.found {
        let damage = draft.image().remote().damage();
        if !damage.contains(item) && damage.len() < DAMAGED_ITEMS_MAX {
            draft.add(DamageRecord { item: item.clone(), is_damaged: true });
        }
    }
    Ok(())
}

fn check_feature(image: &Image) -> Result<(), ApiError> {
    if image.features().level(REMOTE_VERSION) > 0 {
        return Ok(());
    }
    Err(ApiError::new(ErrorCode::InvalidRequest, format!("feature {REMOTE_VERSION} is disabled")))
}
