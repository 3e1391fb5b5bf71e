//! `sapwood group delete`: deletes groups and their offsets.

use std::io::Write;

use clap::Args;
use client::admin::Admin;
use protocol::acl::Operation;

use super::{find, with_nearest};
use crate::brokers::BrokerArgs;
use crate::complete;
use crate::confirm::ConfirmArgs;
use crate::failure::{Failure, Outcome};
use crate::output::counted;
use crate::permissions;

/// The arguments of `sapwood group delete`.
#[derive(Debug, Args)]
pub struct Delete {
    /// Ids of the groups
    #[arg(required = true, value_name = "GROUP", add = complete::groups())]
    groups: Vec<String>,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Delete {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let groups: Vec<&str> = self.groups.iter().map(String::as_str).collect();
        if self.confirm.dry_run {
            return preview(&admin, &groups, out).await;
        }
        self.confirm.ask(
            &self.brokers,
            &format!("delete {}, including all committed offsets?", groups.join(", ")),
        )?;
        let mut outcome = Outcome::default();
        for (name, deleted) in admin.delete_groups(&groups).await? {
            match deleted {
                Ok(()) => writeln!(out, "deleted group \"{name}\"")?,
                Err(error) => outcome.failed(with_nearest(&admin, &name, error).await),
            }
        }
        outcome.done()
    }
}

/// Prints the groups that would be deleted, and those that cannot be deleted.
async fn preview(
    admin: &Admin,
    groups: &[&str],
    out: &mut (dyn Write + Send),
) -> Result<(), Failure> {
    let mut outcome = Outcome::default();
    for name in groups {
        let found = async {
            let group = find(admin, name).await?;
            permissions::require_on_group(admin, Operation::Delete, "delete", name).await?;
            Ok::<_, Failure>(group)
        };
        match found.await {
            Ok(group) if group.members.is_empty() => {
                let offsets = admin.positions(name, group.is_share()).await?.len();
                let partitions = counted(offsets, "partition");
                writeln!(out, "would delete group \"{name}\" with the offsets of {partitions}")?;
            }
            Ok(group) => {
                let members = counted(group.members.len(), "member");
                writeln!(out, "would not delete group \"{name}\": it has {members}")?;
            }
            Err(failure) => outcome.failed(failure),
        }
    }
    outcome.done()
}
