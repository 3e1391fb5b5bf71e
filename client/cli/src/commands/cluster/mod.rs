//! `sapwood cluster …`

mod api_versions;
mod backups;
mod brokers;
pub(crate) mod cause;
pub(crate) mod checks;
mod config;
mod cordon;
mod features;
mod file;
mod health;
mod info;
mod logdirs;
mod move_control;
mod move_plan;
mod move_progress;
mod move_settings;
mod moves;
mod own_node;
mod plan;
mod probes;
mod quorum;
pub(crate) mod snapshot;
pub(crate) mod stores;

use std::io::Write;

use clap::Subcommand;

use crate::commands::configs::Config;
use crate::failure::Failure;
pub(super) use moves::registered;
pub use own_node::node_can_stop;

/// Inspect and manage a cluster.
#[derive(Debug, Subcommand)]
pub enum Cluster {
    /// Show the cluster's id, controller and brokers, and count its topics and groups
    Info(info::Info),
    /// Check the health of the cluster; exit with code 10 if there is a problem
    Health(health::Health),
    /// Compute the disk, memory, network and partitions that each broker needs for a workload
    Plan(plan::Plan),
    /// List the brokers
    Brokers(brokers::Brokers),
    /// List the API versions that brokers support
    ApiVersions(api_versions::ApiVersions),
    /// List, set and unset the settings of brokers
    #[command(subcommand)]
    Config(Config<config::OfBroker>),
    /// Print the topics, settings, users, ACLs and quotas as a file, without secrets
    Export(file::Export),
    /// Show the changes that `apply` would make; exit with code 2 if there are any
    #[command(
        after_help = "Exit codes: 0 no difference, 2 a difference. Errors have other codes; invalid usage has 1."
    )]
    Diff(file::Diff),
    /// Change the cluster until it matches a file; nothing is deleted without --prune
    Apply(file::Apply),
    /// List the log directories of brokers, with their free space
    Logdirs(logdirs::Logdirs),
    /// List the backups in the object store, or claim those of a cluster that is gone
    Backups(backups::Backups),
    /// Show the metadata quorum: its leader and the progress of its members
    Quorum(quorum::Quorum),
    /// Show the features that the cluster uses, and the levels that its brokers support
    Features(features::Features),
    /// Enable the features of a new release, once every broker runs it
    Upgrade(features::Upgrade),
    /// Stop placing new replicas on a broker, or on some of its log directories
    Cordon(cordon::Cordon),
    /// Allow new replicas on a cordoned broker again, or on some of its log directories
    Uncordon(cordon::Cordon),
    /// Cordon brokers or log directories and move all their replicas elsewhere, before removal
    Drain(moves::Drain),
    /// Spread the partitions and their traffic evenly over the brokers and their disks
    Balance(moves::Balance),
    /// Show, throttle, pause, resume or cancel the moves of replicas
    Moves(move_control::Moves),
    /// Remove a permanently failed node from the quorum and the cluster
    Forget(moves::Forget),
}

impl Cluster {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        match self {
            Self::Info(info) => info.run(out).await,
            Self::Health(health) => health.run(out).await,
            Self::Plan(plan) => plan.run(out),
            Self::Brokers(brokers) => brokers.run(out).await,
            Self::ApiVersions(versions) => versions.run(out).await,
            Self::Config(config) => config.run(out).await,
            Self::Export(export) => Box::pin(export.run(out)).await,
            Self::Diff(diff) => Box::pin(diff.run(out)).await,
            Self::Apply(apply) => Box::pin(apply.run(out)).await,
            Self::Logdirs(logdirs) => logdirs.run(out).await,
            Self::Backups(backups) => Box::pin(backups.run(out)).await,
            Self::Quorum(quorum) => quorum.run(out).await,
            Self::Features(features) => features.run(out).await,
            Self::Upgrade(upgrade) => upgrade.run(out).await,
            Self::Cordon(cordon) => cordon.run(true, out).await,
            Self::Uncordon(cordon) => cordon.run(false, out).await,
            Self::Moves(moves) => moves.run(out).await,
            Self::Drain(drain) => drain.run(out).await,
            Self::Balance(balance) => balance.run(out).await,
            Self::Forget(forget) => forget.run(out).await,
        }
    }
}
