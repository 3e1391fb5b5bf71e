//! `sapwood user delete`: deletes users.

use std::io::Write;

use clap::Args;
use client::admin::CredentialChange;
use protocol::acl::Operation;

use crate::brokers::BrokerArgs;
use crate::confirm::ConfirmArgs;
use crate::failure::{Failure, Outcome};
use crate::permissions;

/// The arguments of `sapwood user delete`.
#[derive(Debug, Args)]
pub struct Delete {
    /// Names of the users
    #[arg(required = true, value_name = "USER")]
    users: Vec<String>,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Delete {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let names: Vec<&str> = self.users.iter().map(String::as_str).collect();
        if self.confirm.dry_run {
            permissions::require_on_cluster(&admin, Operation::Alter, "delete users").await?;
        } else {
            self.confirm.ask(&self.brokers, &format!("delete {}?", names.join(", ")))?;
        }
        let mut outcome = Outcome::default();
        for (user, credentials) in admin.describe_users(&names).await? {
            let deleted = match credentials {
                Ok(_) if self.confirm.dry_run => {
                    writeln!(out, "would delete user \"{user}\"")?;
                    continue;
                }
                Ok(credentials) => {
                    let changes =
                        credentials.iter().map(|(hash, _)| CredentialChange::Delete(*hash));
                    admin.alter_user(&user, &changes.collect::<Vec<_>>()).await
                }
                Err(error) => Err(error),
            };
            match deleted {
                Ok(()) => writeln!(out, "deleted user \"{user}\"")?,
                Err(error) => outcome.failed(error.into()),
            }
        }
        outcome.done()
    }
}
