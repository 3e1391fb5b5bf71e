//! The owner of the topics: creates them, deletes records, changes settings and replicas, and
//! deletes, undeletes and purges them.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use client::admin::{Admin, Election, NewTopic, ReplicationFactor, Resource};
use engine::metadata::Image;
use protocol::ids::Offset;
use rand::RngExt;
use rand::seq::SliceRandom;
use tokio::time::timeout;

use super::ledger::{BRIEFLY, CAPPED_RECORDS, Kind, Ledger, RECORD_BYTES};
use super::{Scene, changes};
use crate::sim::partial::stage::{PROMPTLY, Stage};

/// The number of times that the owner sends a request that has no effect.
const ATTEMPTS: usize = 10;

/// A mode of the topic whose settings are toggled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    Tiered,
    /// It keeps its history, but uploads no more.
    Frozen,
    BackedUp,
    Local,
}

pub(super) async fn create(stage: &mut Stage, kind: Kind) -> Result<Ledger> {
    let name = format!("{kind:?}").to_lowercase();
    let retention_ms =
        if kind == Kind::Brief { BRIEFLY.as_millis().to_string() } else { "-1".into() };
    let mut new = NewTopic::new(&name)
        .config("segment.ms", stage.rng.random_range(200..1_500_u32).to_string())
        .config("retention.ms", retention_ms);
    if kind == Kind::Capped {
        new = new.config("retention.bytes", (CAPPED_RECORDS * RECORD_BYTES as i64).to_string());
    }
    if kind != Kind::BackedUp {
        let tail_bytes = if stage.rng.random() { "8000" } else { "-2" };
        new = new
            .config("remote.storage.enable", "true")
            .config("local.retention.ms", stage.rng.random_range(300..3_000_u32).to_string())
            .config("local.retention.bytes", tail_bytes);
    }
    let mut replicas = stage.world.shape.brokers();
    replicas.shuffle(&mut stage.rng);
    let of = stage.create(new, &replicas).await?;
    let id = stage.world.metadata.image().topic(&name).context("no such topic")?.id;
    // Markers would count as records in the check of `retention.bytes`.
    let has_transactions = kind != Kind::Capped && stage.rng.random_ratio(1, 3);
    Ok(Ledger { kind, id, of, has_transactions, book: Arc::default() })
}

/// Changes one of the topics.
pub(super) async fn act(scene: &mut Scene<'_>) -> Result<()> {
    let ledger = scene.choose(|_| true).context("all topics are gone")?;
    match (scene.stage.rng.random_range(0..8), ledger.kind) {
        (0, _) => Box::pin(undelete(scene, &ledger)).await,
        (1, kind) if kind != Kind::Kept => Box::pin(purge(scene, &ledger)).await,
        (2.., Kind::Trimmed | Kind::BackedUp) => Box::pin(trim(scene, &ledger)).await,
        (2.., Kind::Toggled) => {
            let modes = [Mode::Tiered, Mode::Frozen, Mode::BackedUp, Mode::Local];
            let mode = modes[scene.stage.rng.random_range(0..modes.len())];
            Box::pin(toggle(scene, &ledger, mode)).await
        }
        _ => Box::pin(reassign(scene, &ledger)).await,
    }
}

/// Prepares the final checks: the toggled topic is tiered again, and every other run purges a
/// topic.
pub(super) async fn conclude(scene: &mut Scene<'_>) -> Result<()> {
    if let Some(ledger) = scene.choose(|it| it.kind == Kind::Toggled) {
        Box::pin(toggle(scene, &ledger, Mode::Tiered)).await?;
    }
    match scene.choose(|it| it.kind != Kind::Kept) {
        Some(ledger) if scene.stage.world.seed.is_multiple_of(2) => {
            Box::pin(purge(scene, &ledger)).await
        }
        _ => Ok(()),
    }
}

async fn trim(scene: &mut Scene<'_>, ledger: &Ledger) -> Result<()> {
    scene.count("trim");
    let before = {
        let mut book = ledger.book();
        let end = book.acknowledged_end().get();
        let before = Offset(scene.stage.rng.random_range(book.start.get().min(end)..=end));
        book.released = book.released.max(before);
        before
    };
    let admin = scene.stage.admin();
    let wanted = [(ledger.of.clone(), Some(before))].into();
    let answer = timeout(PROMPTLY, admin.delete_records(&wanted)).await;
    if matches!(answer, Ok(Ok(each)) if each.iter().all(|(_, start)| start.is_ok())) {
        let mut book = ledger.book();
        book.trimmed = book.trimmed.max(before);
    }
    scene.audit()
}

async fn toggle(scene: &mut Scene<'_>, ledger: &Ledger, mode: Mode) -> Result<()> {
    scene.count("toggled settings");
    scene.stage.note(format!("{} becomes {mode:?}", ledger.of));
    let keeps_history = matches!(mode, Mode::Tiered | Mode::Frozen);
    let flag = |is_set: bool| if is_set { "true" } else { "false" };
    let settings = [
        ("remote.storage.enable", flag(keeps_history)),
        ("remote.log.delete.on.disable", flag(!keeps_history)),
        ("remote.log.copy.disable", flag(mode == Mode::Frozen)),
        ("remote.backup.enable", flag(mode != Mode::Local)),
        ("local.retention.ms", if mode == Mode::Tiered { "500" } else { "-2" }),
        ("local.retention.bytes", "-2"),
    ];
    if !keeps_history {
        ledger.book().released = Offset(i64::MAX);
    }
    let resource = Resource::Topic(ledger.of.topic.to_string());
    let changes = changes(&settings);
    let alter = async |admin: &Admin| admin.alter_configs(&resource, &changes, false).await;
    let is_set = |image: &Image| {
        let values = image.configs().of_topic(&ledger.of.topic);
        settings.iter().all(|&(key, wanted)| {
            values.and_then(|values| values.get(key)).is_some_and(|value| &**value == wanted)
        })
    };
    insist(scene, alter, is_set).await?;
    let mut book = ledger.book();
    book.released = book.released.min(book.end);
    Ok(())
}

/// Moves a partition to two or three brokers, and elects the first of them if it is in sync.
async fn reassign(scene: &mut Scene<'_>, ledger: &Ledger) -> Result<()> {
    let mut replicas = scene.stage.world.shape.brokers();
    if replicas.len() > 1 {
        scene.count("reassignment");
        replicas.shuffle(&mut scene.stage.rng);
        replicas.truncate(scene.stage.rng.random_range(2..=3));
        let admin = scene.stage.admin();
        let targets = [(ledger.of.clone(), Some(replicas))];
        drop(admin.reassign_each(&targets, ReplicationFactor::MayChange).await);
        scene.watch_up_to(1_000).await?;
        drop(admin.elect_leaders(Election::Preferred, None).await);
    }
    Ok(())
}

async fn delete(scene: &mut Scene<'_>, ledger: &Ledger) -> Result<()> {
    let names = [ledger.of.topic.clone()];
    let delete = async |admin: &Admin| admin.delete_topics(&names).await.map(drop);
    insist(scene, delete, |image| image.topics().by_id(ledger.id).is_none()).await
}

/// Leaves a topic in the trash, at times for long enough that its backups expire, and brings it
/// back.
async fn undelete(scene: &mut Scene<'_>, ledger: &Ledger) -> Result<()> {
    scene.count("undelete");
    delete(scene, ledger).await?;
    scene.watch_up_to(8_000).await?;
    let undelete = async |admin: &Admin| admin.undelete_topic(ledger.id, &ledger.of.topic).await;
    insist(scene, undelete, |image| image.topics().by_id(ledger.id).is_some()).await
}

async fn purge(scene: &mut Scene<'_>, ledger: &Ledger) -> Result<()> {
    scene.count("purge");
    delete(scene, ledger).await?;
    let purge = async |admin: &Admin| admin.purge_topic(ledger.id).await;
    insist(scene, purge, |image| image.trash().get(ledger.id).is_none()).await
}

/// Repeats a request until the metadata shows its effect. The cluster may still be recovering from
/// a fault.
async fn insist(
    scene: &mut Scene<'_>,
    request: impl AsyncFn(&Admin) -> Result<(), client::Error>,
    is_done: impl Fn(&Image) -> bool,
) -> Result<()> {
    let admin = scene.stage.admin();
    let mut answer = Ok(());
    for _ in 0..ATTEMPTS {
        answer = Box::pin(request(&admin)).await;
        let time = Duration::from_secs(2);
        if scene.watch(time, |scene| is_done(&scene.stage.world.metadata.image())).await? {
            return Ok(());
        }
    }
    bail!("a request of the owner has no effect: {answer:?}")
}
