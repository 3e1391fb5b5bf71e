//! `sapwood group …`

mod backlog;
mod delete;
mod delete_offsets;
mod describe;
mod lag;
mod list;
mod plan;
mod progress;
mod seek;

use std::io::Write;

use clap::Subcommand;
use client::admin::Admin;
use client::error::Error;

pub(super) use self::backlog::{BACKLOG_COLUMNS, backlog_cells};
use crate::complete;
use crate::failure::Failure;

/// Manage consumer groups.
#[derive(Debug, Subcommand)]
pub enum Group {
    /// List groups
    #[command(visible_alias = "ls")]
    List(list::List),
    /// Show the members of groups, their offsets and their lag
    Describe(describe::Describe),
    /// Show the lag of groups
    Lag(lag::Lag),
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
            Self::Seek(seek) => seek.run(out).await,
            Self::Delete(delete) => delete.run(out).await,
            Self::DeleteOffsets(delete) => delete.run(out).await,
        }
    }
}

/// Converts an error to a failure. If the group does not exist, adds the most similar ids.
async fn with_nearest(admin: &Admin, typed: &str, error: Error) -> Failure {
    Failure::with_nearest(error, typed, complete::group_names(admin.clone())).await
}
