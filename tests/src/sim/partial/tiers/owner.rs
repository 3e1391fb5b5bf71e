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

use super::model::{CAPPED_RECORDS, Kind, Model, RECORD_BYTES, SHORT_RETENTION};
use super::{Scenario, changes};
use crate::sim::partial::harness::{Harness, PROMPTLY};

/// The number of times that the owner sends a request that has no effect.
const ATTEMPTS: usize = 10;

/// A mode of the topic whose settings are toggled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    Tiered,
    /// It keeps its remote segments, but uploads no more.
    Frozen,
    BackedUp,
    Local,
}

pub(super) async fn create(harness: &mut Harness, kind: Kind) -> Result<Model> {
    let name = format!("{kind:?}").to_lowercase();
    let retention_ms = if kind == Kind::ShortRetention {
        SHORT_RETENTION.as_millis().to_string()
    } else {
        "-1".into()
    };
    let mut new = NewTopic::new(&name)
        .config("segment.ms", harness.rng.random_range(200..1_500_u32).to_string())
        .config("retention.ms", retention_ms)
        // A leader's log diverges most if it acknowledges records that no follower has.
        .config("min.acks", "1");
    if kind == Kind::Capped {
        new = new.config("retention.bytes", (CAPPED_RECORDS * RECORD_BYTES as i64).to_string());
    }
    if kind != Kind::BackedUp {
        let local_bytes = if harness.rng.random() { "8000" } else { "-2" };
        new = new
            .config("remote.storage.enable", "true")
            .config("local.retention.ms", harness.rng.random_range(300..3_000_u32).to_string())
            .config("local.retention.bytes", local_bytes);
    }
    let mut replicas = harness.world.shape.brokers();
    replicas.shuffle(&mut harness.rng);
    let topic_partition = harness.create(new, &replicas).await?;
    let id = harness.world.metadata.image().topic(&name).context("no such topic")?.id;
    // Markers would count as records in the check of `retention.bytes`.
    let has_transactions = kind != Kind::Capped && harness.rng.random_ratio(1, 3);
    Ok(Model { kind, id, topic_partition, has_transactions, facts: Arc::default() })
}

/// Changes one of the topics.
pub(super) async fn act(scenario: &mut Scenario<'_>) -> Result<()> {
    let model = scenario.choose(|_| true).context("all topics are gone")?;
    match (scenario.harness.rng.random_range(0..8), model.kind) {
        (0, _) => Box::pin(undelete(scenario, &model)).await,
        (1, kind) if kind != Kind::Kept => Box::pin(purge(scenario, &model)).await,
        (2.., Kind::Trimmed | Kind::BackedUp) => Box::pin(trim(scenario, &model)).await,
        (2.., Kind::Toggled) => {
            let modes = [Mode::Tiered, Mode::Frozen, Mode::BackedUp, Mode::Local];
            let mode = modes[scenario.harness.rng.random_range(0..modes.len())];
            Box::pin(toggle(scenario, &model, mode)).await
        }
        _ => Box::pin(reassign(scenario, &model)).await,
    }
}

/// Prepares the final checks: the toggled topic is tiered again, and every other run purges a
/// topic.
pub(super) async fn prepare_final_checks(scenario: &mut Scenario<'_>) -> Result<()> {
    if let Some(model) = scenario.choose(|it| it.kind == Kind::Toggled) {
        Box::pin(toggle(scenario, &model, Mode::Tiered)).await?;
    }
    match scenario.choose(|it| it.kind != Kind::Kept) {
        Some(model) if scenario.harness.world.seed.is_multiple_of(2) => {
            Box::pin(purge(scenario, &model)).await
        }
        _ => Ok(()),
    }
}

async fn trim(scenario: &mut Scenario<'_>, model: &Model) -> Result<()> {
    scenario.count("trim");
    let before = {
        let mut facts = model.facts();
        let end = facts.acknowledged_end().get();
        let before = Offset(scenario.harness.rng.random_range(facts.start.get().min(end)..=end));
        facts.released = facts.released.max(before);
        before
    };
    let admin = scenario.harness.admin();
    let wanted = [(model.topic_partition.clone(), Some(before))].into();
    let response = timeout(PROMPTLY, admin.delete_records(&wanted)).await;
    if matches!(response, Ok(Ok(each)) if each.iter().all(|(_, start)| start.is_ok())) {
        let mut facts = model.facts();
        facts.trimmed = facts.trimmed.max(before);
    }
    scenario.audit()
}

async fn toggle(scenario: &mut Scenario<'_>, model: &Model, mode: Mode) -> Result<()> {
    scenario.count("toggled settings");
    scenario.harness.log_event(format!("{} becomes {mode:?}", model.topic_partition));
    let keeps_remote_records = matches!(mode, Mode::Tiered | Mode::Frozen);
    let flag = |is_set: bool| if is_set { "true" } else { "false" };
    let settings = [
        ("remote.storage.enable", flag(keeps_remote_records)),
        ("remote.log.delete.on.disable", flag(!keeps_remote_records)),
        ("remote.log.copy.disable", flag(mode == Mode::Frozen)),
        ("remote.backup.enable", flag(mode != Mode::Local)),
        ("local.retention.ms", if mode == Mode::Tiered { "500" } else { "-2" }),
        ("local.retention.bytes", "-2"),
    ];
    if !keeps_remote_records {
        model.facts().released = Offset(i64::MAX);
    }
    let resource = Resource::Topic(model.topic_partition.topic.to_string());
    let changes = changes(&settings);
    let alter = async |admin: &Admin| admin.alter_configs(&resource, &changes, false).await;
    let is_set = |image: &Image| {
        let values = image.configs().of_topic(&model.topic_partition.topic);
        settings.iter().all(|&(key, wanted)| {
            values.and_then(|values| values.get(key)).is_some_and(|value| &**value == wanted)
        })
    };
    retry_until_done(scenario, alter, is_set).await?;
    let mut facts = model.facts();
    facts.released = facts.released.min(facts.end);
    Ok(())
}

/// Moves a partition to two or three brokers, and elects the first of them if it is in sync.
async fn reassign(scenario: &mut Scenario<'_>, model: &Model) -> Result<()> {
    let mut replicas = scenario.harness.world.shape.brokers();
    if replicas.len() > 1 {
        scenario.count("reassignment");
        replicas.shuffle(&mut scenario.harness.rng);
        replicas.truncate(scenario.harness.rng.random_range(2..=3));
        let admin = scenario.harness.admin();
        let targets = [(model.topic_partition.clone(), Some(replicas))];
        drop(admin.reassign_each(&targets, ReplicationFactor::MayChange).await);
        scenario.watch_up_to(1_000).await?;
        drop(admin.elect_leaders(Election::Preferred, None).await);
    }
    Ok(())
}

async fn delete(scenario: &mut Scenario<'_>, model: &Model) -> Result<()> {
    let names = [model.topic_partition.topic.clone()];
    let delete = async |admin: &Admin| admin.delete_topics(&names).await.map(drop);
    retry_until_done(scenario, delete, |image| image.topics().by_id(model.id).is_none()).await
}

/// Leaves a topic in the trash, at times for long enough that its backups expire, and brings it
/// back.
async fn undelete(scenario: &mut Scenario<'_>, model: &Model) -> Result<()> {
    scenario.count("undelete");
    delete(scenario, model).await?;
    scenario.watch_up_to(8_000).await?;
    let undelete =
        async |admin: &Admin| admin.undelete_topic(model.id, &model.topic_partition.topic).await;
    retry_until_done(scenario, undelete, |image| image.topics().by_id(model.id).is_some()).await
}

async fn purge(scenario: &mut Scenario<'_>, model: &Model) -> Result<()> {
    scenario.count("purge");
    delete(scenario, model).await?;
    let purge = async |admin: &Admin| admin.purge_topic(model.id).await;
    retry_until_done(scenario, purge, |image| image.trash().get(model.id).is_none()).await
}

/// Repeats a request until the metadata shows its effect. The cluster may still be recovering from
/// a fault.
async fn retry_until_done(
    scenario: &mut Scenario<'_>,
    request: impl AsyncFn(&Admin) -> Result<(), client::Error>,
    is_done: impl Fn(&Image) -> bool,
) -> Result<()> {
    let admin = scenario.harness.admin();
    let mut response = Ok(());
    for _ in 0..ATTEMPTS {
        response = Box::pin(request(&admin)).await;
        let time = Duration::from_secs(2);
        if scenario
            .watch(time, |scenario| is_done(&scenario.harness.world.metadata.image()))
            .await?
        {
            return Ok(());
        }
    }
    bail!("a request of the owner has no effect: {response:?}")
}
