//! The mutations of logs and backups in an object store (docs/decisions/tiered-storage.md).

use super::{By, Mutation};

pub(super) const MUTATIONS: &[Mutation] = &[
    Mutation {
        description: "the controller accepts the remote segments of a deposed leader",
        by: By::Tiers,
        file: "broker/engine/src/controller/remote.rs",
        place: "if «partition.leader_epoch != proposal.leader_epoch» {",
        wrong: "false",
    },
    Mutation {
        description: "a new leader compares only the length of its log with the remote one",
        by: By::Tiers,
        file: "broker/engine/src/partition/tier.rs",
        place: "Some(local_epoch) => «local_epoch != remote.last_epoch»",
        wrong: "false",
    },
    Mutation {
        description: "a leader removes local records whose remote segments are not committed",
        by: By::Tiers,
        file: "broker/engine/src/partition/deletion.rs",
        place: "self.local_start_within(wanted, «covered.min(confirmed)»)",
        wrong: "self.tier().map_or(old_start, |tier| tier.potential_end())",
    },
    Mutation {
        description: "the garbage collection deletes remote segments that the current leader may still commit",
        by: By::Tiers,
        file: "broker/engine/src/metadata/image/remote.rs",
        place: "«remote_log.is_none_or(|log| log.may_still_commit(&name.remote_segment))»",
        wrong: "{ let _ = remote_log; false }",
    },
    Mutation {
        description: "retention.bytes counts records twice that are both local and in the store (KAFKA-20732)",
        by: By::Tiers,
        file: "broker/engine/src/partition/tier.rs",
        place: "{ segment.bytes } else { «0» }",
        wrong: "segment.bytes",
    },
    Mutation {
        description: "a remote segment reaches beyond the last stable offset",
        by: By::Tiers,
        file: "broker/engine/src/partition/tier.rs",
        place: "next_end.unwrap_or_else(|| «self.compactable()»)",
        wrong: "self.offsets().high_watermark.min(self.offsets().synced)",
    },
    Mutation {
        description: "a share group begins at the local start",
        by: By::TieredFeatures,
        file: "broker/server/src/queues/loading.rs",
        place: "OffsetReset::Earliest => return Ok(«offsets.start».get()),",
        wrong: "offsets.local_start",
    },
    Mutation {
        description: "a broker trusts a directory that is not mounted",
        by: By::TieredFeatures,
        file: "broker/server/src/backups/confirmation.rs",
        place: "let is_confirmed = «backup.is_some()» &&",
        wrong: "true",
    },
    Mutation {
        description: "each broker runs the steps of a backup independently",
        by: By::Backups,
        file: "broker/server/src/backups/attempt.rs",
        place: "«self.run(step, Uuid::nil()).await;»",
        wrong: "let (this, backup_generation) = (&*self, self.backups.node.image().remote().last_number().cast_signed()); \
                let all = [Step::Hold, Step::Offsets, Step::Ends, Step::Compare]; \
                if step == Step::Hold { join_all(this.brokers.iter().map(|to| async move { for step in all { \
                let request = TakeBackup { step: step as i8, attempt: this.id, series: Uuid::nil(), backup_generation }; \
                drop(this.call(*to, step, &request).await); } })).await; }",
    },
    Mutation {
        description: "a backup records the offsets before all commits have ended",
        by: By::Backups,
        file: "broker/server/src/backups/attempt.rs",
        place: "«join_all(self.brokers.iter().map(|to| self.call(*to, step, &request))).await»",
        wrong: "let (this, request) = (&*self, &request); \
                let next = &TakeBackup { step: Step::Offsets as i8, ..request.clone() }; \
                join_all(this.brokers.iter().map(|to| async move { \
                if step == Step::Offsets { return Ok(Bytes::new()); } \
                if step != Step::Hold { return this.call(*to, step, request).await; } \
                drop(this.call(*to, step, request).await); \
                this.call(*to, Step::Offsets, next).await })).await",
    },
    Mutation {
        description: "a backup records the offsets along with the records",
        by: By::Backups,
        file: "broker/server/src/backups/snapshot.rs",
        place: "«backups.partitions.snapshot_logs(|topic| !is_schemas(topic))»",
        wrong: "snapshot.report.coordinators = backups.coordinators.back_up_coordinators(); \
                backups.partitions.snapshot_logs(|topic| !is_schemas(topic))",
    },
    Mutation {
        description: "a backup records the offsets after the records",
        by: By::Backups,
        file: "broker/server/src/backups/snapshot.rs",
        place: "snapshot.logs.extend(«backups.partitions.snapshot_logs(is_schemas)»)",
        wrong: "snapshot.report.coordinators = backups.coordinators.back_up_coordinators(); \
                backups.partitions.snapshot_logs(is_schemas)",
    },
    Mutation {
        description: "a backup ends at the high watermarks",
        by: By::Backups,
        file: "broker/server/src/logs/remote/log_snapshot.rs",
        place: "let end = «offsets.end»;",
        wrong: "offsets.high_watermark.max(remote.end())",
    },
    Mutation {
        description: "a backup begins while a commit writes its markers",
        by: By::Backups,
        file: "broker/engine/src/txn/machine.rs",
        place: "(«self.committing == 0»).then_some(self.commits)",
        wrong: "true",
    },
    Mutation {
        description: "a backup relies on the delay of commits, without a second reading",
        by: By::Backups,
        file: "broker/server/src/coordinators/commit_hold.rs",
        place: "«self.drained.iter().filter_map(still_quiescent).collect()»",
        wrong: "self.drained.iter().map(|(partition, first)| (*partition, first.epoch)).collect()",
    },
    Mutation {
        description: "a backup accepts the report of a deposed leader",
        by: By::Backups,
        file: "broker/engine/src/metadata/backup/assembly.rs",
        place: "«reported.logs.remove(&key)»",
        wrong: "let oldest = reported.logs.keys().find(|it| it.0 == key.0).copied(); oldest.and_then(|it| reported.logs.remove(&it))",
    },
    Mutation {
        description: "the cleaner removes a tombstone before its upload",
        by: By::Backups,
        file: "broker/server/src/logs/space/cleaner.rs",
        place: "if has_backup { «partition.backed_up_to(remote)» }",
        wrong: "Offset(i64::MAX)",
    },
    Mutation {
        description: "the garbage collection ignores foreign backups",
        by: By::Backups,
        file: "broker/server/src/backups/listing.rs",
        place: "self.has_own(remote) && «self.foreign(remote).is_empty()»",
        wrong: "true",
    },
    Mutation {
        description: "the garbage collection lists the backups before the remote segments",
        by: By::Backups,
        file: "broker/server/src/backups/garbage_collection.rs",
        place: "let listing = «Listing::fetch(&*remote.bucket).await?»;",
        wrong: "self.listing.clone()",
    },
    Mutation {
        description: "a restore checks the chosen backup before its empty backup has arrived",
        by: By::Backups,
        file: "broker/server/src/backups/restore/mod.rs",
        place: "«requests::put(store, &empty_backup.key(), Backup::default().encode()).await?»;",
        wrong: "let (store, key) = (platform.store.clone().ok_or(RestoreError::NoStore)?, empty_backup.key()); \
                tokio::spawn(async move { store.put(&key, vec![Backup::default().encode()]).await });",
    },
];

/// The faults of docs/internals/damaged-objects.md.
pub(super) const MUTATIONS_OF_DAMAGE: &[Mutation] = &[
    Mutation {
        description: "records are offloaded before their remote segment is read back (was a real bug)",
        by: By::DamagedObjects,
        file: "broker/server/src/logs/remote/upload/offloads.rs",
        place: "Ok(leader) => «hosted.upload.confirmed_end(leader.epoch())»,",
        wrong: "Offset(i64::MAX)",
    },
    Mutation {
        description: "the check of a remote segment ignores its batches",
        by: By::DamagedObjects,
        file: "storage/src/remote/remote_segment_index.rs",
        place: "batches_crc != «crc32fast::hash(batches)»",
        wrong: "Self::decode(name, index)?.batches_crc",
    },
    Mutation {
        description: "a leader repairs nothing (was a real bug)",
        by: By::DamagedObjects,
        file: "broker/server/src/logs/remote/upload/repairs.rs",
        place: "for key in «image.remote().damaged_partitions()»",
        wrong: "Vec::new()",
    },
    Mutation {
        description: "a damaged copy of a compacted log is not replaced",
        by: By::DamagedObjects,
        file: "broker/server/src/logs/remote/upload/repairs.rs",
        place: "«partition.replace_remote_segments()»;",
        wrong: "",
    },
    Mutation {
        description: "the garbage collection reads no object",
        by: By::DamagedObjects,
        file: "broker/server/src/backups/garbage_collection.rs",
        place: "if «!was_damaged && !is_due» {",
        wrong: "!was_damaged",
    },
    Mutation {
        description: "the garbage collection does not check the objects of older backups",
        by: By::DamagedObjects,
        file: "broker/server/src/backups/garbage_collection.rs",
        place: "missing_incremental_segments: «live_set.incremental_segments.clone()»",
        wrong: "BTreeSet::new()",
    },
    Mutation {
        description: "a repaired remote segment stays marked as damaged",
        by: By::DamagedObjects,
        file: "broker/server/src/backups/garbage_collection.rs",
        place: "«known.remote_segments().without(&self.missing_remote_segments)»",
        wrong: "RemoteOffsetRanges::default()",
    },
    Mutation {
        description: "a backup without its remote segments is shown as good (was a real bug)",
        by: By::DamagedObjects,
        file: "broker/engine/src/metadata/damage.rs",
        place: "any(|needed| «self.remote_segments.overlaps(needed)»)",
        wrong: "false",
    },
    Mutation {
        description: "an incremental series continues after one of its incremental segments is corrupted",
        by: By::DamagedObjects,
        file: "broker/server/src/backups/backup_coordinator.rs",
        place: "any(|key| «key.starts_with(&prefix)»)",
        wrong: "false",
    },
    Mutation {
        description: "a listing ends at its first page",
        by: By::DamagedObjects,
        file: "broker/platform/src/store.rs",
        place: "self.next = «page.next»;",
        wrong: "None",
    },
    Mutation {
        description: "a follower deletes the last copy of a damaged remote segment (was a real bug)",
        by: By::DamagedObjects,
        file: "broker/server/src/replication/fetcher.rs",
        place: "if «self.replication.partitions.keeps_for_repair(hosted, &partition, leader.start)» {",
        wrong: "false",
    },
];
