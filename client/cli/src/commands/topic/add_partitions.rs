//! `sapwood topic add-partitions`: adds partitions to topics.
//!
//! This cannot be undone. A partitioner that takes the key's hash modulo the number of partitions
//! then maps most keys to a different partition, so the records of a key are no longer in order.
//! The command warns about this.

use std::io::Write;

use clap::Args;
use client::admin::Admin;
use client::cluster::Topic;

use super::{Selection, require};
use crate::brokers::BrokerArgs;
use crate::failure::{Failure, Outcome};

/// The arguments of `sapwood topic add-partitions`.
#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("count").required(true).args(["to", "add"]))]
pub struct AddPartitions {
    #[command(flatten)]
    topics: Selection,
    /// Total number of partitions of each topic
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    to: Option<i32>,
    /// Number of partitions to add to each topic
    #[arg(short = 'n', long = "num", value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    add: Option<i32>,
    /// Only show what would happen
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl AddPartitions {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let topics = self.topics.names(admin.cluster()).await?;
        let view = require(admin.cluster(), &topics).await?;
        let mut outcome = Outcome::default();
        for topic in topics.iter().filter_map(|name| view.topics.get(name)) {
            let count = match (self.to, self.add) {
                (Some(to), _) => to,
                (None, more) => count(topic).saturating_add(more.unwrap_or(0)),
            };
            outcome.record(grow(&admin, topic, count, self.dry_run, out).await);
        }
        outcome.done()
    }
}

/// Increases the number of partitions of a topic to `to`.
pub(super) async fn grow(
    admin: &Admin,
    topic: &Topic,
    to: i32,
    dry_run: bool,
    out: &mut (dyn Write + Send),
) -> Result<(), Failure> {
    let name = &topic.name;
    let from = count(topic);
    check_growth(name, from, to)?;
    if to == from {
        return Ok(writeln!(out, "topic \"{name}\" already has {from} partitions")?);
    }
    if dry_run {
        admin.validate_partitions(name, to).await?;
        return Ok(writeln!(out, "would grow topic \"{name}\" from {from} to {to} partitions")?);
    }
    admin.create_partitions(name, to).await?;
    writeln!(out, "grew topic \"{name}\" from {from} to {to} partitions")?;
    Ok(writeln!(out, "from now on, a key may map to a different partition than before")?)
}

/// Fails if a topic would lose partitions.
pub(crate) fn check_growth(name: &str, from: i32, to: i32) -> Result<(), Failure> {
    if to < from {
        let what = format!("cannot reduce topic \"{name}\" from {from} to {to} partitions");
        return Err(Failure::usage(what).because("partitions cannot be removed from a topic"));
    }
    Ok(())
}

fn count(topic: &Topic) -> i32 {
    i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX)
}
