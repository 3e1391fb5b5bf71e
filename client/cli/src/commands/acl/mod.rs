//! `sapwood acl …`

mod create;
mod delete;
mod list;
mod resources;

use std::io::Write;

use clap::Subcommand;
use client::admin::Acl;
use protocol::acl::Operation;

use crate::failure::Failure;
use crate::output::{Column, Listing};

/// Manage access control lists.
#[derive(Debug, Subcommand)]
pub enum AclCommand {
    /// Allow or deny operations on topics, groups and other resources
    #[command(visible_alias = "add")]
    Create(create::Create),
    /// List access control entries
    #[command(visible_alias = "ls")]
    List(list::List),
    /// Delete access control entries
    #[command(visible_alias = "rm")]
    Delete(delete::Delete),
}

impl AclCommand {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        match self {
            Self::Create(create) => create.run(out).await,
            Self::List(list) => list.run(out).await,
            Self::Delete(delete) => delete.run(out).await,
        }
    }
}

const COLUMNS: &[Column] = &[
    Column::text("principal"),
    Column::text("host"),
    Column::text("permission").titled("effect").essential(),
    Column::text("operation").essential(),
    Column::text("resource").essential(),
    Column::text("name").essential(),
    Column::text("pattern").essential(),
];

/// Formats entries as a table.
fn table(acls: &[Acl]) -> Listing {
    let mut listing = Listing::new(COLUMNS);
    for acl in acls {
        listing.row([
            acl.principal.as_str().into(),
            acl.host.as_str().into(),
            acl.permission.name().into(),
            acl.operation.name().into(),
            acl.resource.name().into(),
            acl.name.as_str().into(),
            acl.pattern.name().into(),
        ]);
    }
    listing
}

/// Adds the type to a principal without one: `ada` is `User:ada`.
pub(super) fn principal(text: &str) -> Result<String, String> {
    match text.split_once(':') {
        Some((kind, name)) if kind.is_empty() || name.is_empty() => {
            Err("use a name such as ada or User:ada".into())
        }
        Some(_) => Ok(text.to_owned()),
        None => Ok(format!("User:{text}")),
    }
}

fn operation(text: &str) -> Result<Operation, String> {
    Operation::from_name(text).ok_or_else(|| {
        let names: Vec<&str> = Operation::ALL.iter().map(|one| one.name()).collect();
        format!("expected one of {}", names.join(", "))
    })
}
