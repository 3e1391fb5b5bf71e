//! The ends of a run, in which a second cluster takes over or runs beside the original.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures::future::join;
use rand::RngExt;
use server::backups::restore::Source;
use storage::remote::REMOTE_SEGMENTS_PREFIX;
use tokio::time::{Instant, sleep};

use super::audit::check_presence;
use super::model::Contents;
use super::recovery::{self, Survivor};
use super::{Case, QUIESCENT_INTERVAL, Scenario, Site, faults};
use crate::sim::partial::harness::{Harness, PROMPTLY};
use crate::sim::process::Crash;
use crate::sim::replicas::out_of_sync;
use crate::sim::store::Gate;

/// The number of times that an operator begins a restore while the original lets its backups
/// expire.
const ATTEMPTS: usize = 5;

/// Carries out the disaster of a case. `second` has the new machines.
pub(super) async fn inject(
    scenario: &mut Scenario<'_>,
    second: &mut Harness,
    case: Case,
) -> Result<()> {
    match case {
        Case::Loss | Case::QuiescentLoss => {
            Box::pin(lose(scenario, second, case == Case::QuiescentLoss)).await
        }
        Case::Return => Box::pin(come_back(scenario, second)).await,
        Case::SlowGc => Box::pin(restore_during_gc(scenario, second)).await,
        Case::SlowRestore => Box::pin(gc_during_restore(scenario, second)).await,
        Case::Rehearsal => Box::pin(rehearse(scenario, second)).await,
        Case::CopiedDisks => Box::pin(copy_disks(scenario, second)).await,
    }?;
    Box::pin(scenario.await_backups()).await?;
    scenario.sites.iter().try_for_each(|site| site.audit.check_objects(&site.world))
}

/// Loses all machines permanently.
async fn lose(scenario: &mut Scenario<'_>, second: &mut Harness, is_quiescent: bool) -> Result<()> {
    if is_quiescent {
        let has_full_isr =
            |it: &Scenario<'_>| out_of_sync(&it.harness.world.metadata.image()).is_none();
        scenario.until("all replicas are in sync", has_full_isr).await?;
        Box::pin(scenario.await_backups()).await?;
        scenario.watch(QUIESCENT_INTERVAL, |_| false).await?;
    }
    let survivor =
        Box::pin(Survivor::begin(&scenario.harness.world, &scenario.sites[0].model)).await;
    if !is_quiescent {
        faults::fail_store(scenario);
    }
    scenario.watch_up_to(if is_quiescent { 4_000 } else { 2_000 }).await?;
    scenario.crash_all(Crash::PowerCut)?;
    let lost_at = Instant::now();
    scenario.sites[0].clients.abort_all();
    scenario.harness.world.bucket.heal();
    let (contents, site) = Box::pin(restore(scenario, second, 1)).await?;
    if is_quiescent {
        let checked =
            scenario.sites[0].model.lock().check(&contents, lost_at - 2 * QUIESCENT_INTERVAL);
        checked.context("more than two intervals are missing")?;
    }
    scenario.sites.remove(0).add_counts(&mut scenario.harness.fault_counts);
    if let Some(survivor) = survivor {
        scenario.count("surviving producer");
        Box::pin(survivor.finish(&site.world, &site.model)).await;
    }
    scenario.add(site);
    Box::pin(recovery::claim(second)).await?;
    scenario.watch_up_to(4_000).await
}

/// Starts the original again after the restore.
async fn come_back(scenario: &mut Scenario<'_>, second: &mut Harness) -> Result<()> {
    scenario.crash_all(Crash::PowerCut)?;
    scenario.harness.world.bucket.heal();
    let (_, site) = Box::pin(restore(scenario, second, 1)).await?;
    scenario.add(site);
    scenario.watch_up_to(2_000).await?;
    scenario.harness.start_stopped().await?;
    scenario.watch(PROMPTLY, |_| false).await.map(drop)
}

/// Holds up a garbage collection of the original, until a restored cluster has remote segments of
/// its own.
async fn restore_during_gc(scenario: &mut Scenario<'_>, second: &mut Harness) -> Result<()> {
    let bucket = scenario.harness.world.bucket.clone();
    bucket.heal();
    bucket.close(Gate::ListingOfRemoteSegments, scenario.harness.rng.random_range(0..2));
    scenario.until("a garbage collection begins", |_| bucket.holds_a_request()).await?;
    let (_, site) = Box::pin(restore(scenario, second, ATTEMPTS)).await?;
    scenario.add(site);
    let has_remote_segments = |_: &Scenario<'_>| {
        let mut uploads = bucket.uploads_from(0).into_iter();
        uploads.any(|it| it.user != bucket.user() && it.key.starts_with(REMOTE_SEGMENTS_PREFIX))
    };
    scenario.until("the restored cluster uploads", has_remote_segments).await?;
    scenario.watch_up_to(1_000).await?;
    bucket.open();
    scenario.watch(PROMPTLY, |_| false).await.map(drop)
}

/// Delays the empty backup of a restore, while the original expires the chosen backup and collects
/// garbage.
async fn gc_during_restore(scenario: &mut Scenario<'_>, second: &mut Harness) -> Result<()> {
    let bucket = second.world.bucket.clone();
    bucket.heal();
    Box::pin(scenario.await_backups()).await?;
    bucket.close(Gate::Backup, 0);
    let delay = Duration::from_millis(scenario.harness.rng.random_range(4_000..9_000));
    let opening = async {
        sleep(delay).await;
        bucket.open();
    };
    let source = join(Box::pin(recovery::restore_all(second, ATTEMPTS)), opening).await.0?;
    let (_, site) = Box::pin(take_over(scenario, second, &source)).await?;
    scenario.add(site);
    scenario.watch(PROMPTLY, |_| false).await.map(drop)
}

/// Restores a cluster whose store is read-only. The original may delete what it needs, so it is not
/// audited.
async fn rehearse(scenario: &mut Scenario<'_>, second: &mut Harness) -> Result<()> {
    scenario.harness.world.bucket.heal();
    Box::pin(scenario.await_backups()).await?;
    let source = Box::pin(recovery::restore_all(second, ATTEMPTS)).await?;
    scenario.audit()?;
    let contents = scenario.sites[0].audit.archive.contents_of(&source.backup)?;
    let mut site = Box::pin(start_restored(scenario, second, &contents)).await?;
    site.spawn_all_clients();
    let before = site.writes();
    scenario.watch(2 * PROMPTLY, |_| false).await?;
    ensure!(
        site.writes() == before,
        "a rehearsal accepts records: {:?} after {before:?}",
        site.writes()
    );
    ensure!(!second.world.bucket.has_requested_changes(), "a rehearsal changes the store");
    Ok(())
}

/// Starts a copy of the disks after the original has written another backup. The original has
/// collected garbage meanwhile, so only it is audited.
async fn copy_disks(scenario: &mut Scenario<'_>, second: &mut Harness) -> Result<()> {
    scenario.crash_all(Crash::Killed)?;
    let world = scenario.harness.world.clone();
    world.bucket.heal();
    for (from, to) in world.disks.iter().zip(&second.world.disks) {
        for dir in world.shape.dirs() {
            to.restore(&dir, from.copy(&dir).as_ref());
        }
    }
    let model = scenario.sites[0].model.lock().clone();
    scenario.harness.start_stopped().await?;
    Box::pin(scenario.await_backups()).await?;
    second.start_stopped().await?;
    let mut site = Site::new(second.world.clone(), model);
    site.spawn_all_clients();
    scenario.watch(2 * PROMPTLY, |_| false).await.map(drop)
}

/// Restores the second cluster and starts it. Returns the contents of its backup, and its site.
async fn restore(
    scenario: &mut Scenario<'_>,
    second: &mut Harness,
    attempts: usize,
) -> Result<(Contents, Site)> {
    let source = Box::pin(recovery::restore_all(second, attempts)).await?;
    Box::pin(take_over(scenario, second, &source)).await
}

/// Checks that a restored cluster has its remote segments, and starts it.
async fn take_over(
    scenario: &mut Scenario<'_>,
    second: &mut Harness,
    source: &Source,
) -> Result<(Contents, Site)> {
    scenario.audit()?;
    let archive = &scenario.sites[0].audit.archive;
    let mut remote_segments = archive.objects_of(&source.backup)?;
    remote_segments.retain(|key| key.starts_with(REMOTE_SEGMENTS_PREFIX));
    check_presence(&second.world, &remote_segments).context("the restored cluster")?;
    let contents = archive.contents_of(&source.backup)?;
    let site = Box::pin(start_restored(scenario, second, &contents)).await?;
    Ok((contents, site))
}

async fn start_restored(
    scenario: &mut Scenario<'_>,
    second: &mut Harness,
    contents: &Contents,
) -> Result<Site> {
    let is_alone = second.fleet.processes.len() == 1;
    scenario.count(if is_alone { "restore on one node" } else { "restore on three nodes" });
    second.start_stopped().await?;
    Box::pin(recovery::compare(second, contents)).await.context("the restored cluster")?;
    let model = scenario.sites[0].model.lock().fork(contents)?;
    Ok(Site::new(second.world.clone(), model))
}
