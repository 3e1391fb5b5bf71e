//! `sapwood topic alter`: changes the settings, partitions and replicas of topics.

use std::io::Write;

use clap::Args;
use client::admin::Resource;

use super::add_partitions::grow;
use super::replicas::{raise, replicate};
use super::{Selection, retention};
use crate::brokers::BrokerArgs;
use crate::commands::configs;
use crate::confirm::ConfirmArgs;
use crate::failure::{Failure, Outcome};
use crate::parse::setting;

/// The maximum number of topics whose settings one request changes.
pub(super) const TOPICS_PER_REQUEST: usize = 500;

/// The arguments of `sapwood topic alter`.
#[derive(Debug, Args)]
pub struct Alter {
    #[command(flatten)]
    topics: Selection,
    /// Setting to change, such as retention.ms=3d; may be given more than once
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = setting)]
    configs: Vec<(String, String)>,
    /// Setting to remove, so that the cluster's default applies; may be given more than once
    #[arg(short, long = "unset", visible_alias = "delete-config", value_name = "KEY")]
    unset: Vec<String>,
    /// Total number of partitions of each topic, which can only grow
    #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,
    /// Number of replicas of each partition; the topic stays available while new replicas catch up
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    replicas: Option<u16>,
    /// Like --replicas, but only adds replicas, and keeps partitions that have more
    #[arg(long, value_name = "N", conflicts_with = "replicas", value_parser = clap::value_parser!(u16).range(1..))]
    min_replicas: Option<u16>,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Alter {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let changes = configs::changes(&self.configs, &self.unset);
        let changes_replicas = self.replicas.is_some() || self.min_replicas.is_some();
        if changes.is_empty() && self.partitions.is_none() && !changes_replicas {
            return Err(Failure::usage("no change was given")
                .advise("use -c KEY=VALUE, --unset KEY, -p N or --replicas N"));
        }
        let admin = self.brokers.admin()?;
        let (topics, view) = self.topics.existing(admin.cluster()).await?;
        let all = Vec::from_iter(topics.iter().map(|name| Resource::Topic(name.to_string())));
        retention::confirm_loss(&admin, &all, &changes, self.confirm, &self.brokers, out).await?;
        if let Some(first) = all.first() {
            configs::warn_without_effect(&admin, first, &changes).await;
        }
        let mut outcome = Outcome::default();
        if !changes.is_empty() {
            for resources in all.chunks(TOPICS_PER_REQUEST) {
                for (resource, changed) in resources
                    .iter()
                    .zip(admin.alter_configs_of(resources, &changes, self.confirm.dry_run).await?)
                {
                    if outcome.record(changed).is_some() {
                        configs::print_changes(resource, &changes, self.confirm.dry_run, out)?;
                    }
                }
            }
        }
        if let Some(partitions) = self.partitions {
            for topic in topics.iter().filter_map(|name| view.topics.get(name)) {
                outcome.record(grow(&admin, topic, partitions, self.confirm.dry_run, out).await);
            }
        }
        if let Some(replicas) = self.replicas {
            outcome.record(
                replicate(&admin, &topics, usize::from(replicas), self.confirm.dry_run, out).await,
            );
        }
        if let Some(replicas) = self.min_replicas {
            outcome.record(
                raise(&admin, &topics, usize::from(replicas), self.confirm.dry_run, out).await,
            );
        }
        outcome.done()
    }
}
