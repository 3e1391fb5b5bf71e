//! `sapwood user …`

mod create;
mod delete;
mod list;
mod passwd;
pub(super) mod password;

use std::io::Write;

use clap::Subcommand;

use crate::failure::Failure;

/// Manage users.
#[derive(Debug, Subcommand)]
pub enum User {
    /// Create users with a password
    Create(create::Create),
    /// List users
    #[command(visible_alias = "ls")]
    List(list::List),
    /// Change the password of a user
    Passwd(passwd::Passwd),
    /// Delete users, and disconnect their clients
    #[command(visible_alias = "rm")]
    Delete(delete::Delete),
}

impl User {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        match self {
            Self::Create(create) => create.run(out).await,
            Self::List(list) => list.run(out).await,
            Self::Passwd(passwd) => passwd.run(out).await,
            Self::Delete(delete) => delete.run(out).await,
        }
    }
}
