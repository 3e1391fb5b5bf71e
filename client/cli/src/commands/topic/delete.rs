//! `sapwood topic delete`: deletes topics and all their records.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::sync::Arc;

use clap::Args;
use client::admin::{Admin, ConfigEntry};
use client::cluster::Topic;
use protocol::ErrorCode;
use protocol::ids::{TimestampMs, TopicId, TopicName};
use tokio::sync::OnceCell;

use super::{Selection, all_names, facts, require};
use crate::brokers::BrokerArgs;
use crate::clock;
use crate::confirm::ConfirmArgs;
use crate::failure::{Failure, Outcome};
use crate::output::{counted, size};
use crate::permissions;

/// The arguments of `sapwood topic delete`.
#[derive(Debug, Args)]
pub struct Delete {
    #[command(flatten)]
    topics: Selection,
    /// Erase the records at once, so that the topics cannot be undeleted
    #[arg(long)]
    purge: bool,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Delete {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let topics = self.topics.names(admin.cluster()).await?;
        if self.confirm.dry_run {
            return preview(&admin, &topics, out).await;
        }
        if self.confirm.asks() {
            let losses = losses(&admin, &topics).await?;
            check_unprotected(&admin, &topics).await?;
            let verb = if self.purge { "erase permanently" } else { "delete" };
            self.confirm.ask(&self.brokers, &format!("{verb} {}?", losses.join(",\n  and ")))?;
        }
        let mut outcome = Outcome::default();
        let mut deleted = BTreeSet::new();
        let known = OnceCell::new();
        for (name, result) in admin.delete_and_identify_topics(&topics).await? {
            match result {
                Ok(id) => {
                    writeln!(out, "deleted topic \"{name}\"")?;
                    deleted.insert(id);
                }
                Err(error) => {
                    let known =
                        async { known.get_or_init(|| all_names(admin.cluster())).await.clone() };
                    outcome.failed(Failure::with_nearest(error, &name, known).await);
                }
            }
        }
        if !deleted.is_empty() {
            if self.purge {
                purge(&admin, deleted).await?
            } else {
                explain_trash(&admin, &deleted, out).await?
            }
        }
        outcome.done()
    }
}

/// Prints the topics that would be deleted, and fails for those that the user may not delete.
async fn preview(
    admin: &Admin,
    topics: &[TopicName],
    out: &mut (dyn Write + Send),
) -> Result<(), Failure> {
    let mut outcome = Outcome::default();
    let topics = permissions::deletable_topics(admin, topics, &mut outcome).await?;
    if !topics.is_empty() {
        let losses = losses(admin, &topics).await?;
        check_unprotected(admin, &topics).await?;
        for loss in losses {
            writeln!(out, "would delete {loss}")?;
        }
    }
    outcome.done()
}

/// Erases the topics that went to the trash. Kafka has none.
async fn purge(admin: &Admin, deleted: BTreeSet<TopicId>) -> Result<(), Failure> {
    match admin.purge_topics(deleted).await {
        Err(error) if error.code() != Some(ErrorCode::UnsupportedVersion) => {
            Err(Failure::from(error)
                .context("the topics are deleted, but their records may still be on disk")
                .advise("erase them with `sapwood topic purge`"))
        }
        _ => Ok(()),
    }
}

/// Says for how long the topics stay in the trash, which a user of Kafka does not expect.
async fn explain_trash(
    admin: &Admin,
    deleted: &BTreeSet<TopicId>,
    out: &mut (dyn Write + Send),
) -> Result<(), Failure> {
    let mut kept = admin.deleted_topics_on_one_broker().await.unwrap_or_default();
    kept.retain(|topic| deleted.contains(&TopicId(topic.id)));
    let Some(until) = kept.iter().map(|topic| topic.purged_at).max() else { return Ok(()) };
    let until = clock::shown(TimestampMs(until));
    let name = if let [topic] = &kept[..] { topic.name.as_str() } else { "TOPIC" };
    Ok(writeln!(
        out,
        "the records stay in the trash until {until}, unless live topics need the space: `sapwood topic undelete {name}` brings them back, and `sapwood topic purge {name}` erases them now"
    )?)
}

/// Fails if a topic has `deletion.protection`. The controller enforces it, but DeleteTopics has no
/// dry run.
pub(crate) async fn check_unprotected(admin: &Admin, topics: &[TopicName]) -> Result<(), Failure> {
    let settings = facts::TopicConfigs::of(admin, topics.iter()).await.unwrap_or_default();
    let is_set = |entry: &ConfigEntry| {
        entry.name == "deletion.protection" && entry.value.as_deref() == Some("true")
    };
    match topics.iter().find(|topic| settings.configs(topic).iter().any(is_set)) {
        None => Ok(()),
        Some(topic) => Err(Failure::failed(format!("cannot delete topic \"{topic}\""))
            .because("it has deletion.protection=true")
            .advise(format!("if it is no longer needed, run `sapwood topic alter {topic} --unset deletion.protection`"))),
    }
}

/// Describes each topic, with what its deletion destroys. The number of requests does not depend on
/// the number of topics.
pub(crate) async fn losses(admin: &Admin, topics: &[TopicName]) -> Result<Vec<String>, Failure> {
    let view = require(admin.cluster(), topics).await?;
    let topics =
        Vec::from_iter(topics.iter().filter_map(|name| view.topics.get(name)).map(Arc::as_ref));
    let offset_bounds = facts::offset_bounds(admin, &topics).await?;
    let sizes = facts::sizes_on_leaders(admin, &topics).await;
    let mut readers = BTreeMap::<_, Vec<_>>::new();
    for (group, partition, _) in facts::committed(admin).await {
        readers.entry(partition.topic).or_default().push(group);
    }
    let describe = |topic: &&Topic| {
        let name = &topic.name;
        let partitions = counted(topic.partitions.len(), "partition");
        // The number of offsets is at least the number of records.
        let offsets = topic.topic_partitions().filter_map(|partition| {
            let bounds = offset_bounds.get(&partition)?;
            Some(bounds.end?.get() - bounds.start?.get())
        });
        let records = counted(usize::try_from(offsets.sum::<i64>()).unwrap_or(0), "record");
        let bytes = topic.topic_partitions().filter_map(|partition| sizes.get(&partition).copied());
        let bytes =
            bytes.reduce(i64::saturating_add).map(|sum| format!(" ({})", size(sum.unsigned_abs())));
        let groups = facts::affected(readers.get(name).into_iter().flatten(), "would lose offsets");
        format!(
            "topic \"{name}\" with {partitions} and up to {records}{}{groups}",
            bytes.unwrap_or_default()
        )
    };
    Ok(topics.iter().map(describe).collect())
}
