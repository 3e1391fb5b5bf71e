//! `sapwood topic create`: creates topics.

use std::io::Write;

use clap::Args;
use client::admin::{Admin, CreatedTopic, NewTopic, Resource};
use client::cluster::TopicSelection;
use client::error::Error;
use client::warnings::{Facts, Replication, Topic};
use protocol::ErrorCode;

use super::assignment::Assignment;
use crate::brokers::BrokerArgs;
use crate::commands::configs;
use crate::failure::{Failure, Outcome};
use crate::output::counted;
use crate::parse::setting;
use crate::terminal::print_note;

/// The arguments of `sapwood topic create`.
#[derive(Debug, Args)]
pub struct Create {
    /// Names of the topics
    #[arg(required = true, value_name = "TOPIC")]
    topics: Vec<String>,
    /// Number of partitions of each topic [default: the cluster's num.partitions]
    #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,
    /// Number of replicas of each partition [default: the cluster's default.replication.factor, or
    /// one on each broker, up to 3]
    #[arg(short, long, visible_alias = "replication-factor", value_name = "N", value_parser = clap::value_parser!(i16).range(1..))]
    replicas: Option<i16>,
    /// Brokers of each partition, the preferred leader first: 1:2,2:1 creates two partitions with
    /// two replicas
    #[arg(long, value_name = "ID:ID,…", conflicts_with_all = ["partitions", "replicas"])]
    replica_assignment: Option<Assignment>,
    /// Setting, such as retention.ms=86400000; may be given more than once
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = setting)]
    configs: Vec<(String, String)>,
    /// Succeed if a topic already exists
    #[arg(long)]
    if_not_exists: bool,
    /// Only show what would happen
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Create {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let assigned = self.replica_assignment.as_ref();
        let topic = |name: &String| NewTopic {
            partitions: self.partitions,
            replicas: self.replicas,
            assignment: assigned.map(|assigned| assigned.0.clone()).unwrap_or_default(),
            configs: self.configs.clone(),
            ..NewTopic::new(name)
        };
        let topics: Vec<NewTopic> = self.topics.iter().map(topic).collect();
        let admin = self.brokers.admin()?;
        let mut outcome = Outcome::default();
        let mut single = Vec::new();
        for (name, result) in admin.create_topics(&topics, self.dry_run).await? {
            match result {
                Ok(created) => {
                    self.print(out, &name, &created)?;
                    if created.replicas.or(self.replicas) == Some(1) {
                        single.push(name.to_string());
                    }
                }
                Err(error) if self.if_not_exists && exists(&error) => {
                    writeln!(out, "topic \"{name}\" already exists")?;
                }
                Err(error) => outcome.failed(error.into()),
            }
        }
        out.flush()?;
        if let Some(first) = self.topics.first() {
            let changes = configs::changes(&self.configs, &[]);
            configs::warn_without_effect(&admin, &Resource::Topic(first.clone()), &changes).await;
        }
        warn_of_single_replicas(&admin, single).await;
        outcome.done()
    }

    fn print(
        &self,
        out: &mut (dyn Write + Send),
        name: &str,
        created: &CreatedTopic,
    ) -> std::io::Result<()> {
        let verb = if self.dry_run { "would create" } else { "created" };
        write!(out, "{verb} topic \"{name}\"")?;
        if let Some(partitions) = created.partitions.or(self.partitions) {
            write!(
                out,
                " with {}",
                counted(usize::try_from(partitions).unwrap_or(0), "partition")
            )?;
        }
        if let Some(replicas @ 2..) = created.replicas.or(self.replicas) {
            write!(out, " and {replicas} replicas each")?;
        }
        writeln!(out)
    }
}

/// Warns of topics with one replica, unless the cluster has only one broker.
pub(crate) async fn warn_of_single_replicas(admin: &Admin, names: Vec<String>) {
    if names.is_empty() {
        return;
    }
    // The topics exist, so a failure here must not fail the command.
    let Ok(view) = admin.cluster().refresh(TopicSelection::Brokers).await else { return };
    let replication = Replication { factor: 1, min_in_sync: None };
    let topics = names.into_iter().map(|name| Topic { name, replication }).collect();
    for warning in (Facts { brokers: view.brokers.len(), topics, ..Facts::default() }).warnings() {
        print_note(format!("warning: {}\n  try: {}", warning.detail, warning.advice));
    }
}

fn exists(error: &Error) -> bool {
    error.code() == Some(ErrorCode::TopicAlreadyExists)
}
