//! `sapwood topic delete`: deletes topics and all their records.

use std::io::Write;

use clap::Args;
use client::admin::{Admin, ConfigEntry};
use client::cluster::Topic;
use protocol::ErrorCode;
use protocol::extension::DeletedTopic;
use protocol::ids::{Offset, TopicId, TopicName};

use super::{Selection, facts, require, with_nearest};
use crate::brokers::BrokerArgs;
use crate::confirm::ConfirmArgs;
use crate::failure::{Failure, Outcome};
use crate::output::{counted, size};

/// The arguments.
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
        if self.confirm.dry_run || self.confirm.asks() {
            let losses = losses(&admin, &topics).await?;
            check_unprotected(&admin, &topics).await?;
            if self.confirm.dry_run {
                return Ok(losses
                    .iter()
                    .try_for_each(|loss| writeln!(out, "would delete {loss}"))?);
            }
            let verb = if self.purge { "erase for good" } else { "delete" };
            self.confirm.ask(&self.brokers, &format!("{verb} {}?", losses.join(",\n  and ")))?;
        }
        // This needs a permission of its own, so check that before anything is deleted.
        let earlier = if self.purge { in_trash(&admin).await? } else { Vec::new() };
        let (mut outcome, mut deleted) = (Outcome::default(), Vec::new());
        for (name, result) in admin.delete_topics(&topics).await? {
            match result {
                Ok(()) => {
                    writeln!(out, "deleted topic \"{name}\"")?;
                    deleted.push(name);
                }
                Err(error) => {
                    outcome.failed(with_nearest(admin.cluster(), &name, error).await);
                }
            }
        }
        if self.purge {
            for topic in in_trash(&admin)
                .await?
                .iter()
                .filter(|it| deleted.iter().any(|name| **name == *it.name))
            {
                if earlier.iter().all(|earlier| earlier.id != topic.id) {
                    admin.purge_topic(TopicId(topic.id)).await?;
                }
            }
        }
        outcome.done()
    }
}

/// Fails if a topic has `deletion.protection`. The controller enforces it, but DeleteTopics has no dry run.
pub(crate) async fn check_unprotected(admin: &Admin, topics: &[TopicName]) -> Result<(), Failure> {
    let settings = facts::TopicConfigs::of(admin, topics.iter()).await.unwrap_or_default();
    let is_set =
        |it: &ConfigEntry| it.name == "deletion.protection" && it.value.as_deref() == Some("true");
    match topics.iter().find(|topic| settings.configs(topic).iter().any(is_set)) {
        None => Ok(()),
        Some(topic) => Err(Failure::failed(format!("cannot delete topic \"{topic}\""))
            .because("it has deletion.protection=true")
            .advise(format!("if it is no longer needed, run `sapwood topic alter {topic} --unset deletion.protection`"))),
    }
}

/// Returns the topics that can be undeleted. Kafka has none.
async fn in_trash(admin: &Admin) -> Result<Vec<DeletedTopic>, client::Error> {
    match admin.deleted_topics().await {
        Err(error) if error.code() == Some(ErrorCode::UnsupportedVersion) => Ok(Vec::new()),
        listed => listed,
    }
}

/// Describes each topic, with what its deletion destroys.
pub(crate) async fn losses(admin: &Admin, topics: &[TopicName]) -> Result<Vec<String>, Failure> {
    let (view, mut losses) = (require(admin.cluster(), topics).await?, Vec::new());
    let committed = facts::committed(admin).await;
    for topic in topics.iter().filter_map(|name| view.topics.get(name)) {
        let partitions = counted(topic.partitions.len(), "partition");
        let offsets = offsets_of(admin, topic).await?;
        let records = counted(usize::try_from(offsets).unwrap_or(0), "record");
        let sizes = facts::sizes_on_leaders(admin, topic).await;
        let bytes = (!sizes.is_empty())
            .then(|| format!(" ({})", size(sizes.values().sum::<i64>().unsigned_abs())));
        let readers = committed.iter().filter(|(_, of, _)| of.topic == topic.name);
        let groups = facts::affected(readers.map(|(group, ..)| group), "would lose offsets");
        let (name, bytes) = (&topic.name, bytes.unwrap_or_default());
        losses
            .push(format!("topic \"{name}\" with {partitions} and up to {records}{bytes}{groups}"));
    }
    Ok(losses)
}

/// Returns the number of offsets between start and end, which is at least the number of records.
async fn offsets_of(admin: &Admin, topic: &Topic) -> Result<i64, Failure> {
    let extents = facts::extents(admin, topic).await?;
    let of = |offset: Option<Offset>| offset.map_or(0, Offset::get);
    Ok(extents.values().map(|extent| of(extent.end) - of(extent.start)).sum())
}
