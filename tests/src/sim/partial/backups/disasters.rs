//! The ends of a remote segment, in which a second cluster takes over or runs beside the original.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures::future::join;
use rand::RngExt;
use server::restore::Source;
use storage::remote::REMOTE_SEGMENTS_PREFIX;
use tokio::time::{Instant, sleep};

use super::audit::check_presence;
use super::ledger::Contents;
use super::recovery::{self, Survivor};
use super::{CALM_INTERVAL, Case, Scene, Site, faults};
use crate::sim::partial::stage::{PROMPTLY, Stage};
use crate::sim::process::Crash;
use crate::sim::replicas::out_of_sync;
use crate::sim::store::Gate;

/// The number of times that an operator begins a restore while the original lets its backups
/// expire.
const ATTEMPTS: usize = 5;

/// Carries out the disaster of a case. `second` has the new machines.
pub(super) async fn strike(scene: &mut Scene<'_>, second: &mut Stage, case: Case) -> Result<()> {
    match case {
        Case::Loss | Case::CalmLoss => Box::pin(lose(scene, second, case == Case::CalmLoss)).await,
        Case::Return => Box::pin(come_back(scene, second)).await,
        Case::SlowGc => Box::pin(restore_during_gc(scene, second)).await,
        Case::SlowRestore => Box::pin(gc_during_restore(scene, second)).await,
        Case::Rehearsal => Box::pin(rehearse(scene, second)).await,
        Case::CopiedDisks => Box::pin(copy_disks(scene, second)).await,
    }?;
    Box::pin(scene.await_backups()).await?;
    scene.sites.iter().try_for_each(|site| site.audit.check_objects(&site.world))
}

/// Loses all machines for good.
async fn lose(scene: &mut Scene<'_>, second: &mut Stage, is_calm: bool) -> Result<()> {
    if is_calm {
        let is_whole = |it: &Scene<'_>| out_of_sync(&it.stage.world.metadata.image()).is_none();
        scene.until("all replicas are in sync", is_whole).await?;
        Box::pin(scene.await_backups()).await?;
        scene.watch(CALM_INTERVAL, |_| false).await?;
    }
    let survivor = Box::pin(Survivor::begin(&scene.stage.world, &scene.sites[0].ledger)).await;
    if !is_calm {
        faults::fail_store(scene);
    }
    scene.watch_up_to(if is_calm { 4_000 } else { 2_000 }).await?;
    scene.crash_all(Crash::PowerCut)?;
    let lost_at = Instant::now();
    scene.sites[0].clients.abort_all();
    scene.stage.world.bucket.heal();
    let (contents, site) = Box::pin(restore(scene, second, 1)).await?;
    if is_calm {
        let checked = scene.sites[0].ledger.lock().check(&contents, lost_at - 2 * CALM_INTERVAL);
        checked.context("more than two intervals are missing")?;
    }
    scene.sites.remove(0).add_counts(&mut scene.stage.fault_counts);
    if let Some(survivor) = survivor {
        scene.count("surviving producer");
        Box::pin(survivor.finish(&site.world, &site.ledger)).await;
    }
    scene.add(site);
    Box::pin(recovery::claim(second)).await?;
    scene.watch_up_to(4_000).await
}

/// Starts the original again after the restore.
async fn come_back(scene: &mut Scene<'_>, second: &mut Stage) -> Result<()> {
    scene.crash_all(Crash::PowerCut)?;
    scene.stage.world.bucket.heal();
    let (_, site) = Box::pin(restore(scene, second, 1)).await?;
    scene.add(site);
    scene.watch_up_to(2_000).await?;
    scene.stage.start_stopped().await?;
    scene.watch(PROMPTLY, |_| false).await.map(drop)
}

/// Holds up a garbage collection of the original, until a restored cluster has remote segments of
/// its own.
async fn restore_during_gc(scene: &mut Scene<'_>, second: &mut Stage) -> Result<()> {
    let bucket = scene.stage.world.bucket.clone();
    bucket.heal();
    bucket.close(Gate::ListingOfRemoteSegments, scene.stage.rng.random_range(0..2));
    scene.until("a garbage collection begins", |_| bucket.holds_a_request()).await?;
    let (_, site) = Box::pin(restore(scene, second, ATTEMPTS)).await?;
    scene.add(site);
    let has_remote_segments = |_: &Scene<'_>| {
        let mut uploads = bucket.uploads_from(0).into_iter();
        uploads.any(|it| it.user != bucket.user() && it.key.starts_with(REMOTE_SEGMENTS_PREFIX))
    };
    scene.until("the restored cluster uploads", has_remote_segments).await?;
    scene.watch_up_to(1_000).await?;
    bucket.open();
    scene.watch(PROMPTLY, |_| false).await.map(drop)
}

/// Holds up the announcement of a restore, while the original expires the chosen backup and garbage
/// collections.
async fn gc_during_restore(scene: &mut Scene<'_>, second: &mut Stage) -> Result<()> {
    let bucket = second.world.bucket.clone();
    bucket.heal();
    Box::pin(scene.await_backups()).await?;
    bucket.close(Gate::Backup, 0);
    let delay = Duration::from_millis(scene.stage.rng.random_range(4_000..9_000));
    let opening = async {
        sleep(delay).await;
        bucket.open();
    };
    let source = join(Box::pin(recovery::restore_all(second, ATTEMPTS)), opening).await.0?;
    let (_, site) = Box::pin(take_over(scene, second, &source)).await?;
    scene.add(site);
    scene.watch(PROMPTLY, |_| false).await.map(drop)
}

/// Restores a cluster whose store is read-only. The original may delete what it needs, so it is not
/// audited.
async fn rehearse(scene: &mut Scene<'_>, second: &mut Stage) -> Result<()> {
    scene.stage.world.bucket.heal();
    Box::pin(scene.await_backups()).await?;
    let source = Box::pin(recovery::restore_all(second, ATTEMPTS)).await?;
    scene.audit()?;
    let contents = scene.sites[0].audit.archive.contents_of(&source.backup)?;
    let mut site = Box::pin(start_restored(scene, second, &contents)).await?;
    site.hire_all();
    let before = site.writes();
    scene.watch(2 * PROMPTLY, |_| false).await?;
    ensure!(
        site.writes() == before,
        "a rehearsal takes records: {:?} after {before:?}",
        site.writes()
    );
    ensure!(!second.world.bucket.has_requested_changes(), "a rehearsal changes the store");
    Ok(())
}

/// Starts a copy of the disks after the original has written another backup. The original has
/// collected garbage meanwhile, so only it is audited.
async fn copy_disks(scene: &mut Scene<'_>, second: &mut Stage) -> Result<()> {
    scene.crash_all(Crash::Killed)?;
    let world = scene.stage.world.clone();
    world.bucket.heal();
    for (from, to) in world.disks.iter().zip(&second.world.disks) {
        for dir in world.shape.dirs() {
            to.restore(&dir, from.copy(&dir).as_ref());
        }
    }
    let ledger = scene.sites[0].ledger.lock().clone();
    scene.stage.start_stopped().await?;
    Box::pin(scene.await_backups()).await?;
    second.start_stopped().await?;
    let mut site = Site::new(second.world.clone(), ledger);
    site.hire_all();
    scene.watch(2 * PROMPTLY, |_| false).await.map(drop)
}

/// Restores the second cluster and starts it. Returns the contents of its backup, and its site.
async fn restore(
    scene: &mut Scene<'_>,
    second: &mut Stage,
    attempts: usize,
) -> Result<(Contents, Site)> {
    let source = Box::pin(recovery::restore_all(second, attempts)).await?;
    Box::pin(take_over(scene, second, &source)).await
}

/// Checks that a restored cluster has its remote segments, and starts it.
async fn take_over(
    scene: &mut Scene<'_>,
    second: &mut Stage,
    source: &Source,
) -> Result<(Contents, Site)> {
    scene.audit()?;
    let archive = &scene.sites[0].audit.archive;
    let mut remote_segments = archive.needs_of(&source.backup)?;
    remote_segments.retain(|key| key.starts_with(REMOTE_SEGMENTS_PREFIX));
    check_presence(&second.world, &remote_segments).context("the restored cluster")?;
    let contents = archive.contents_of(&source.backup)?;
    let site = Box::pin(start_restored(scene, second, &contents)).await?;
    Ok((contents, site))
}

async fn start_restored(
    scene: &mut Scene<'_>,
    second: &mut Stage,
    contents: &Contents,
) -> Result<Site> {
    let is_alone = second.fleet.processes.len() == 1;
    scene.count(if is_alone { "restore on one node" } else { "restore on three nodes" });
    second.start_stopped().await?;
    Box::pin(recovery::compare(second, contents)).await.context("the restored cluster")?;
    let ledger = scene.sites[0].ledger.lock().fork(contents)?;
    Ok(Site::new(second.world.clone(), ledger))
}
