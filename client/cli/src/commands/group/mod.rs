//! `sapwood group …`

mod backlog;
mod config;
mod delete;
mod delete_offsets;
mod describe;
mod lag;
mod list;
pub(super) mod plan;
mod progress;
mod queues;
mod seek;

use std::io::Write;

use clap::Subcommand;
use client::admin::{Admin, GroupDescription};
use client::error::Error;

pub(super) use self::backlog::{BACKLOG_COLUMNS, backlog_cells};
pub(super) use self::progress::{Progress, total_lag};
use super::configs::Config;
use crate::complete;
use crate::failure::Failure;

/// Manage consumer groups, share groups and streams groups.
#[derive(Debug, Subcommand)]
pub enum Group {
    /// List groups
    #[command(visible_alias = "ls")]
    List(list::List),
    /// Show the members of groups, their offsets and their lag
    Describe(describe::Describe),
    /// Show the lag of groups
    Lag(lag::Lag),
    /// Show and change the settings of a group
    #[command(subcommand)]
    Config(Config<config::OfGroup>),
    /// Move the offsets of a group; without --execute, only show what would happen
    #[command(visible_alias = "reset-offsets")]
    Seek(seek::Seek),
    /// Delete groups with their offsets
    #[command(visible_alias = "rm")]
    Delete(delete::Delete),
    /// Delete the offsets of some topics
    DeleteOffsets(delete_offsets::DeleteOffsets),
}

impl Group {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        match self {
            Self::List(list) => list.run(out).await,
            Self::Describe(describe) => describe.run(out).await,
            Self::Lag(lag) => lag.run(out).await,
            Self::Config(config) => config.run(out).await,
            Self::Seek(seek) => seek.run(out).await,
            Self::Delete(delete) => delete.run(out).await,
            Self::DeleteOffsets(delete) => delete.run(out).await,
        }
    }
}

/// Describes a group of any type.
async fn find(admin: &Admin, name: &str) -> Result<GroupDescription, Failure> {
    match admin.describe_any_group(name).await {
        Ok(group) => Ok(group),
        Err(error) => Err(with_nearest(admin, name, error).await),
    }
}

/// Converts an error to a failure. If the group does not exist, adds the most similar ids.
async fn with_nearest(admin: &Admin, typed: &str, error: Error) -> Failure {
    Failure::with_nearest(error, typed, complete::group_names(admin.clone())).await
}
