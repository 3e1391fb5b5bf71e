//! The audit of a cluster: reads every backup that it sends to the store, and checks that it loses
//! no object.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use engine::metadata::backup::{Backup, BackupKind, BackupName};
use storage::remote::RemoteSegmentName;
use tokio::time::Instant;

use super::archive::Archive;
use super::model::Model;
use crate::sim::nemesis::FaultCounts;
use crate::sim::store::Upload;
use crate::sim::world::World;

#[derive(Debug, Default)]
pub(super) struct Audit {
    pub(super) archive: Archive,
    /// The number of uploads that it has seen.
    seen: usize,
    /// The consistent backups that the store has, or may get.
    kept: Vec<Kept>,
    /// The beginning of the newest consistent backup that the store has got.
    pub(super) newest: Option<Instant>,
    /// The number of backups of each kind.
    pub(super) counts: FaultCounts,
}

#[derive(Debug)]
struct Kept {
    name: BackupName,
    began: Instant,
    objects: Vec<String>,
    /// True if it has arrived before the next backup generation. A later backup, such as a deposed backup
    /// coordinator's, may miss a garbage collection.
    is_protected: bool,
}

impl Audit {
    /// Checks all that has happened since the last call.
    pub(super) fn check(&mut self, world: &World, model: &Model) -> Result<()> {
        let uploads = world.bucket.uploads_from(self.seen);
        let mut has_backup = false;
        self.seen += uploads.len();
        for upload in uploads {
            let is_own = upload.user == world.bucket.user();
            let read = match BackupName::parse(&upload.key).filter(|_| is_own) {
                Some(name) => {
                    has_backup = true;
                    self.read_backup(world, name, &upload, model)
                }
                None => self.archive.add(&upload.key, &upload.content),
            };
            read.with_context(|| upload.key.clone())?;
        }
        let last_generation = world.metadata.image().remote().last_number();
        self.kept.retain_mut(|it| {
            let exists = world.bucket.has(&it.name.key());
            if exists {
                self.newest = self.newest.max(Some(it.began));
            }
            let is_kept =
                if it.is_protected { exists } else { it.name.backup_generation == last_generation };
            it.is_protected = exists;
            is_kept
        });
        // A deleted object does not return, so this need not run at each step.
        if has_backup { self.check_objects(world) } else { Ok(()) }
    }

    /// Checks that the store has all objects that the metadata and the kept backups name.
    pub(super) fn check_objects(&self, world: &World) -> Result<()> {
        for (partition, remote) in world.metadata.image().remote().logs() {
            let remote_segments = self.archive.remote_segment_keys(*partition, remote)?;
            check_presence(world, &remote_segments).context("the metadata")?;
        }
        for kept in self.kept.iter().filter(|it| it.is_protected) {
            check_presence(world, &kept.objects).with_context(|| kept.name.key())?;
        }
        Ok(())
    }

    fn read_backup(
        &mut self,
        world: &World,
        name: BackupName,
        upload: &Upload,
        model: &Model,
    ) -> Result<()> {
        *self.counts.entry(name.kind.name()).or_default() += 1;
        let backup = Backup::decode(&upload.content)?;
        let objects = self.archive.objects_of(&backup)?;
        let contents = self.archive.contents_of(&backup)?;
        if name.kind == BackupKind::Consistent {
            // A backup coordinator lists the backups just before its first attempt, and may do so
            // again once the backup generation has begun.
            let age = Duration::from_millis(world.wall_time().get().abs_diff(name.time.get()));
            let began = upload.listed_at.into_iter().flatten().find(|at| at.elapsed() > age);
            let began = began.context("its backup coordinator has not listed the backups")?;
            model.check(&contents, began)?;
            self.kept.push(Kept { name, began, objects, is_protected: false });
        }
        Ok(())
    }
}

/// Checks that the store has these objects. If a PUT is repeated after a compaction, either of its
/// two remote segments will do.
pub(super) fn check_presence(world: &World, keys: &[String]) -> Result<()> {
    let identity = |key: &str| {
        RemoteSegmentName::parse(key).map(|it| {
            (
                it.partition,
                it.remote_segment.epoch_range,
                it.remote_segment.first,
                it.remote_segment.end,
            )
        })
    };
    let has_duplicate = |lost: &str| {
        identity(lost).is_some()
            && keys.iter().any(|it| identity(it) == identity(lost) && world.bucket.has(it))
    };
    let lost =
        Vec::from_iter(keys.iter().filter(|key| !world.bucket.has(key) && !has_duplicate(key)));
    ensure!(lost.is_empty(), "the store has lost {lost:?}");
    Ok(())
}
