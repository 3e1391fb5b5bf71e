//! A listing of the backups in the bucket, and the rules that follow from it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use engine::controller::ApiError;
use engine::metadata::backup::{BACKUPS_PREFIX, Backup, BackupKind, BackupName};
use engine::metadata::{Image, Remote};
use engine::restore::is_ancestor;
use platform::{Object, Pages, Retries, Store, StoreErrorKind};
use protocol::ErrorCode;
use protocol::ids::TimestampMs;

use super::{Backups, compute, store_failed};
use crate::logs::remote::bucket::Bucket;

/// The number of recent backups that are kept, so that an operator has the time to restore one on
/// each node of a second cluster.
const RECENT: usize = 15;

/// The most incremental series of which a backup is kept: those of four months. The metadata
/// remembers more incremental series, so an own backup does not become foreign.
const KEPT_MAX: usize = 3_000;

/// The backups with their sizes, oldest first. Objects with other names are left out.
#[derive(Clone, Debug)]
pub(super) struct Listing(BTreeMap<BackupName, u64>);

/// The result of reading a backup.
#[derive(Debug)]
pub(super) enum ReadResult {
    Intact(Backup),
    /// Its checksum is wrong.
    Damaged,
    /// It was deleted after the listing.
    Expired,
}

impl Listing {
    /// Lists the backups of all clusters, with one attempt for each page.
    pub(super) async fn fetch(store: &dyn Store) -> Result<Self, ApiError> {
        let objects = Pages::new(store, BACKUPS_PREFIX, Retries::NONE).collect().await;
        Ok(Self::of(&objects.map_err(store_failed)?))
    }

    fn of(objects: &[Object]) -> Self {
        let mut backups = BTreeMap::new();
        for object in objects {
            if let Some(name) = BackupName::parse(&object.key) {
                backups.insert(name, object.bytes);
            }
        }
        Self(backups)
    }

    /// Returns each backup with its size.
    pub(super) fn backups(&self) -> &BTreeMap<BackupName, u64> {
        &self.0
    }

    /// Reads a listed backup.
    pub(super) async fn read(
        &self,
        backups: &Backups,
        bucket: &Bucket,
        name: &BackupName,
        retries: Retries,
    ) -> Result<ReadResult, ApiError> {
        let key = name.key();
        let size = self.0.get(name).copied().unwrap_or_default();
        let bytes = match retries.run(|| bucket.get(&key, 0..size)).await {
            Ok(bytes) => bytes,
            Err(error) if error.kind == StoreErrorKind::NotFound => return Ok(ReadResult::Expired),
            Err(error) => return Err(store_failed(error)),
        };
        if !Backup::is_intact(&bytes) {
            return Ok(ReadResult::Damaged);
        }
        // An intact backup that cannot be decoded comes from a later release. That is an error, so
        // that the garbage collection does not delete the objects that it needs.
        match compute(backups, move || Backup::decode(&bytes)).await? {
            Ok(backup) => Ok(ReadResult::Intact(backup)),
            Err(error) => Err(ApiError::new(
                ErrorCode::UnsupportedVersion,
                format!("cannot read {key}: {error}"),
            )),
        }
    }

    /// Returns the own backups that are not empty, newest first.
    pub(super) fn restorable(&self, remote: &Remote) -> impl Iterator<Item = &BackupName> {
        self.0.keys().rev().filter(|name| name.is_own(remote) && name.kind != BackupKind::Empty)
    }

    /// Returns whether the bucket has a backup whose generation is in this cluster's metadata.
    pub(super) fn has_own(&self, remote: &Remote) -> bool {
        self.0.keys().any(|name| name.is_own(remote))
    }

    /// Returns the backups whose generations are not in this cluster's metadata, oldest first.
    pub(super) fn foreign(&self, remote: &Remote) -> Vec<&BackupName> {
        self.0.keys().filter(|name| !name.is_own(remote)).collect()
    }

    /// Returns the foreign backups that may have records which this cluster has never had.
    pub(super) fn unrelated(&self, remote: &Remote) -> Vec<&BackupName> {
        let mut names = self.foreign(remote);
        names.retain(|name| name.kind != BackupKind::Empty && !is_ancestor(name, remote));
        names
    }

    /// Returns whether a backup is listed, and none has a later backup generation. A later one may
    /// come from a cluster that was started from a copy of this one's disks. That cluster treats
    /// the earlier backups as its own, so only a new backup stops its garbage collection.
    pub(super) fn ends_with(&self, name: &BackupName) -> bool {
        self.0.contains_key(name)
            && self.0.keys().all(|other| other.backup_generation <= name.backup_generation)
    }

    /// Returns whether a backup may be written. It declares the bucket to be the right one, so a
    /// cluster that has remote segments must already have a backup there. A foreign backup with the
    /// same cluster id counts too. It comes from a cluster that was started from a copy of this
    /// one's disks, which may have deleted all own backups, and stops collecting garbage only when
    /// it sees a new one.
    pub(super) fn allows_backup(&self, image: &Image) -> bool {
        self.has_own(image.remote())
            || self.0.keys().any(|name| image.cluster_id() == Some(&name.cluster_id))
            || image.remote().logs().all(|(_, log)| log.epoch_ranges.is_empty())
    }

    /// Returns whether the bucket is this cluster's, and no other cluster uses it.
    pub(super) fn allows_gc(&self, remote: &Remote) -> bool {
        self.has_own(remote) && self.foreign(remote).is_empty()
    }

    /// Returns the own backups that are no longer kept, newest first. `wall_time` is `None` while
    /// the clock cannot be trusted.
    ///
    /// The newest one and the newest undamaged consistent one always stay. The [`RECENT`] ones stay
    /// until they are older than `keep`. The last consistent one of each incremental series stays
    /// for `keep` after that series has ended. It also stays until `series_min` later series with a
    /// consistent backup have ended, so that a clock that jumps ahead cannot expire it early.
    pub(super) fn expired(
        &self,
        remote: &Remote,
        wall_time: Option<TimestampMs>,
        keep: Duration,
        series_min: usize,
    ) -> Vec<&BackupName> {
        let keep_ms = i64::try_from(keep.as_millis()).unwrap_or(i64::MAX);
        // Without a trusted clock, no backup counts as old.
        let is_recent = |time: TimestampMs| {
            wall_time.is_none_or(|now| now.get().saturating_sub(time.get()) <= keep_ms)
        };
        let mut own = Vec::from_iter(self.0.keys().rev().filter(|name| name.is_own(remote)));

        // The newest backup confirms the bucket, even if it is empty.
        let mut kept = BTreeSet::new();
        kept.extend(own.first().copied());
        for (rank, name) in self.restorable(remote).take(RECENT).enumerate() {
            if rank == 0 || is_recent(name.time) {
                kept.insert(name);
            }
        }

        // `own` has the newest first, so this finds the last usable backup of each series.
        let mut kept_series = BTreeSet::new();
        for &name in &own {
            if name.kind != BackupKind::Consistent || remote.damage().has_object(&name.key()) {
                continue;
            }
            // The time comes from the metadata, where a claim renews it.
            let has_just_ended =
                remote.backup_generation(name.series).is_some_and(|last| is_recent(last.time));
            let is_wanted =
                kept_series.len() < KEPT_MAX && (kept_series.len() <= series_min || has_just_ended);
            if is_wanted && !kept_series.contains(&name.series) {
                kept_series.insert(name.series);
                kept.insert(name);
            }
        }
        own.retain(|name| !kept.contains(name));
        own
    }
}

#[cfg(test)]
mod tests {
    use engine::metadata::{BackupRecord, ClusterRecord, Record, RemoteLogRecord};
    use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId};
    use storage::remote::{EpochRange, EpochRangeId, RemoteUpdate};
    use uuid::Uuid;

    use super::*;

    /// The incremental series and the backup generation of each backup.
    type BackupGenerations<'a> = &'a [(u128, u64)];

    fn name(series: u128, backup_generation: u64) -> BackupName {
        let series = Uuid::from_u128(series);
        let kind = BackupKind::Consistent;
        BackupName {
            backup_generation,
            series,
            time: TimestampMs(0),
            kind,
            cluster_id: "a_b".into(),
        }
    }

    fn listing(backup_generations: BackupGenerations<'_>) -> Listing {
        let object = |&(series, backup_generation): &(u128, u64)| Object {
            key: name(series, backup_generation).key(),
            bytes: 1,
        };
        Listing::of(&Vec::from_iter(backup_generations.iter().map(object)))
    }

    /// Returns an image in which incremental series n has ended with backup generation 10 n, after
    /// n seconds.
    fn with_series(count: u32) -> Image {
        let record = |n: u32| BackupRecord {
            series: Uuid::from_u128(n.into()),
            backup_generation: u64::from(n) * 10,
            time: TimestampMs(i64::from(n) * 1_000),
        };
        Image::default().apply(&Vec::from_iter((1..=count).map(record).map(Record::from)))
    }

    #[test]
    fn a_backup_needs_the_right_bucket_and_a_garbage_collection_needs_exclusive_use() {
        let fresh = with_series(1);
        let id = EpochRangeId { epoch: LeaderEpoch(0), number: 1 };
        let epoch_range = Some((EpochRange { id, first: Offset(0), end: Offset(5) }, id.epoch));
        let log = RemoteLogRecord {
            topic_id: TopicId(Uuid::from_u128(7)),
            partition: PartitionIndex(0),
            update: Some(RemoteUpdate { epoch_range, ..RemoteUpdate::start_at(Offset(0)) }),
        };
        let with_remote_segments = fresh.apply(&[log.into()]);
        let cases: [(BackupGenerations<'_>, bool, bool); 6] = [
            (&[], false, false),
            (&[(1, 10)], true, true),
            (&[(1, 11)], false, false),
            (&[(2, 1)], false, false),
            (&[(1, 9), (1, 11)], true, false),
            (&[(1, 9), (2, 1)], true, false),
        ];
        for (backup_generations, backup, garbage_collection) in cases {
            let listing = listing(backup_generations);
            let remote = with_remote_segments.remote();
            assert_eq!(
                listing.allows_backup(&with_remote_segments),
                backup,
                "{backup_generations:?}"
            );
            assert_eq!(listing.allows_gc(remote), garbage_collection, "{backup_generations:?}");
            assert!(listing.allows_backup(&fresh), "{backup_generations:?}");
            let original =
                with_remote_segments.apply(&[ClusterRecord { cluster_id: "a_b".into() }.into()]);
            assert_eq!(
                listing.allows_backup(&original),
                !backup_generations.is_empty(),
                "{backup_generations:?}"
            );
        }
    }

    #[test]
    fn a_backup_is_not_the_last_if_it_is_missing_or_any_generation_is_later() {
        let cases: [BackupGenerations<'_>; 4] =
            [&[(1, 4), (1, 5)], &[(1, 5), (2, 5)], &[(1, 4)], &[(1, 5), (2, 6)]];
        let is_last =
            cases.map(|backup_generations| listing(backup_generations).ends_with(&name(1, 5)));
        assert_eq!(is_last, [true, true, false, false]);
    }

    #[test]
    fn the_newest_backup_and_the_last_of_each_recent_series_are_kept() {
        let all: BackupGenerations<'_> = &[(1, 9), (1, 10), (2, 19), (3, 29), (3, 30)];
        let cases: [(BackupGenerations<'_>, Option<i64>, &[u64]); 6] = [
            (all, Some(6_000), &[29, 9]),
            (all, Some(6_001), &[29, 10, 9]),
            (all, Some(99_000), &[29, 19, 10, 9]),
            (all, None, &[]),
            (&[(1, 9)], Some(99_000), &[]),
            (&[(1, 9), (1, 11), (4, 1), (4, 2)], Some(99_000), &[]),
        ];
        let image = with_series(3);
        for (backup_generations, wall_time, expected) in cases {
            let listing = listing(backup_generations);
            let keep = Duration::from_secs(5);
            let expired = listing.expired(image.remote(), wall_time.map(TimestampMs), keep, 0);
            let expired = Vec::from_iter(expired.iter().map(|name| name.backup_generation));
            assert_eq!(expired, expected, "{backup_generations:?} at {wall_time:?}");
        }
    }

    #[test]
    fn a_clock_that_is_far_ahead_does_not_expire_the_recent_series() {
        let listing = listing(&[(1, 10), (2, 20), (3, 29), (3, 30), (4, 40)]);
        let expired = listing.expired(
            with_series(4).remote(),
            Some(TimestampMs(i64::MAX)),
            Duration::from_secs(5),
            2,
        );
        assert_eq!(expired, [&name(3, 29), &name(1, 10)]);
    }

    #[test]
    fn the_newest_consistent_backup_outlasts_any_number_of_others() {
        let kind = |backup_generation| {
            if backup_generation == 1 { BackupKind::Consistent } else { BackupKind::Inconsistent }
        };
        let names = (1..=30).map(|backup_generation| {
            (BackupName { kind: kind(backup_generation), ..name(3, backup_generation) }, 1)
        });
        let listing = Listing(names.collect());
        let image = with_series(3);
        for (wall_time, last_expired) in [(5_000, 15), (99_000, 29)] {
            let expired = listing.expired(
                image.remote(),
                Some(TimestampMs(wall_time)),
                Duration::from_secs(5),
                0,
            );
            assert!(
                expired.iter().map(|name| name.backup_generation).eq((2..=last_expired).rev()),
                "{wall_time}"
            );
        }
    }

    #[test]
    fn a_backup_expires_before_the_metadata_forgets_its_series() {
        let count = KEPT_MAX as u32 + 1;
        let listing = listing(&Vec::from_iter((1..=count).map(|n| (u128::from(n), u64::from(n)))));
        let image = with_series(count);
        assert_eq!(listing.expired(image.remote(), None, Duration::MAX, 0), [&name(1, 1)]);
    }
}
