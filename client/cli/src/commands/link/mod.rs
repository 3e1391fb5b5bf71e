//! `sapwood link …`, except for `link users`, which reads Kafka's files and is therefore part of
//! the broker.

mod create;
mod definition;
mod describe;
mod finish;
mod list;
mod summary;
mod switch;
mod update;

use std::io::Write;

use clap::Subcommand;
use client::admin::{Admin, LinkDescription};

use crate::failure::Failure;

/// Manage links.
#[derive(Debug, Subcommand)]
pub enum Link {
    /// Start copying topics, settings, ACLs, quotas and group offsets from another cluster
    Create(create::Create),
    /// List links
    #[command(visible_alias = "ls")]
    List(list::List),
    /// Show the state, lag and problems of a link and its topics
    Describe(describe::Describe),
    /// Change the topics, credentials or limits of a link
    Update(update::Update),
    /// Stop copying, and accept new records here; stop the clients of the source first
    Switch(switch::Switch),
    /// End a link; its topics become ordinary topics
    Finish(finish::Finish),
}

impl Link {
    /// Runs the command, and prints to `out`.
    pub async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        match self {
            Self::Create(create) => create.run(out).await,
            Self::List(list) => list.run(out).await,
            Self::Describe(describe) => describe.run(out).await,
            Self::Update(update) => update.run(out).await,
            Self::Switch(switch) => switch.run(out).await,
            Self::Finish(finish) => finish.run(out).await,
        }
    }
}

/// Returns the description of a link. If there is no such link, the failure suggests similar names.
pub async fn require_link(admin: &Admin, name: &str) -> Result<LinkDescription, Failure> {
    let mut links = admin.describe_links(None).await?;
    match links.iter().position(|link| link.spec.name == name) {
        Some(at) => Ok(links.swap_remove(at)),
        None => Err(Failure::missing(format!("link \"{name}\" does not exist"))
            .advise("`sapwood link list` shows all links")
            .suggest(name, links.iter().map(|link| link.spec.name.as_str()))),
    }
}
