//! The subcommands `… config list|get|set|unset`, which topics, brokers and groups share.

use std::io::Write;

use clap::{Args, Subcommand};
use client::admin::{Admin, ConfigChange, ConfigSource, Resource};

use super::{change, changes, chosen, listing, of, pairs};
use crate::brokers::BrokerArgs;
use crate::commands::topic::retention::confirm_loss;
use crate::confirm::ConfirmArgs;
use crate::failure::Failure;
use crate::output::OutputArgs;

/// Arguments that select the resource (a topic, a broker or a group) that owns the settings.
pub trait Owner: Args {
    /// Returns whether a setting with this source was set on the owner itself.
    fn is_own(source: ConfigSource) -> bool;

    /// Returns the resource whose settings are shown. Fails if it does not exist.
    fn to_show(&self, admin: &Admin) -> impl Future<Output = Result<Resource, Failure>>;

    /// Returns the resource whose settings are changed. Fails if it does not exist.
    fn to_change(&self, admin: &Admin) -> impl Future<Output = Result<Resource, Failure>>;
}

/// Show and change settings.
#[derive(Debug, Subcommand)]
pub enum Config<O: Args> {
    /// List the settings and their sources
    #[command(visible_alias = "ls")]
    List(List<O>),
    /// Show individual settings
    Get(Get<O>),
    /// Change settings
    Set(Set<O>),
    /// Remove settings, which restores their defaults
    Unset(Unset<O>),
}

/// The arguments of `list`.
#[derive(Debug, Args)]
pub struct List<O: Args> {
    #[command(flatten)]
    owner: O,
    /// Only settings that were set here explicitly
    #[arg(long)]
    own: bool,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

/// The arguments of `get`.
#[derive(Debug, Args)]
pub struct Get<O: Args> {
    #[command(flatten)]
    owner: O,
    /// Keys of the settings
    #[arg(required = true, value_name = "KEY")]
    keys: Vec<String>,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

/// The arguments of `set`.
#[derive(Debug, Args)]
pub struct Set<O: Args> {
    #[command(flatten)]
    owner: O,
    /// Settings to change
    #[arg(required = true, value_name = "KEY=VALUE")]
    pairs: Vec<String>,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

/// The arguments of `unset`.
#[derive(Debug, Args)]
pub struct Unset<O: Args> {
    #[command(flatten)]
    owner: O,
    /// Keys of the settings
    #[arg(required = true, value_name = "KEY")]
    keys: Vec<String>,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl<O: Owner> Config<O> {
    pub(crate) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        match self {
            Self::List(list) => list.run(out).await,
            Self::Get(get) => get.run(out).await,
            Self::Set(set) => {
                let changes = changes(&pairs(&set.pairs)?, &[]);
                apply(&set.owner, &changes, set.confirm, &set.brokers, out).await
            }
            Self::Unset(unset) => {
                let changes = changes(&[], &unset.keys);
                apply(&unset.owner, &changes, unset.confirm, &unset.brokers, out).await
            }
        }
    }
}

async fn apply(
    owner: &impl Owner,
    changes: &[(String, ConfigChange)],
    confirm: ConfirmArgs,
    brokers: &BrokerArgs,
    out: &mut (dyn Write + Send),
) -> Result<(), Failure> {
    let admin = brokers.admin()?;
    let resource = owner.to_change(&admin).await?;
    confirm_loss(&admin, std::slice::from_ref(&resource), changes, confirm, brokers, out).await?;
    change(&admin, &resource, changes, confirm.dry_run, out).await
}

impl<O: Owner> List<O> {
    async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let all = of(&admin, self.owner.to_show(&admin).await?).await?;
        let shown = all.iter().filter(|config| !self.own || O::is_own(config.source));
        Ok(self.output.print(out, &listing(shown))?)
    }
}

impl<O: Owner> Get<O> {
    async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let all = of(&admin, self.owner.to_show(&admin).await?).await?;
        Ok(self.output.print(out, &listing(chosen(&all, &self.keys)?.into_iter()))?)
    }
}
