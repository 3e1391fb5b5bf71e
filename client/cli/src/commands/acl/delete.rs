//! `sapwood acl delete`: deletes access control entries.

use std::io::Write;

use clap::Args;
use client::admin::{AclFilter, PatternFilter};
use protocol::acl::Operation;

use super::resources::ResourceArgs;
use super::{operation, principal, table};
use crate::brokers::BrokerArgs;
use crate::confirm::ConfirmArgs;
use crate::failure::Failure;
use crate::output::OutputArgs;
use crate::permissions;

/// The arguments of `sapwood acl delete`.
#[derive(Debug, Args)]
pub struct Delete {
    /// Only entries for this user
    #[arg(long, visible_alias = "principal", value_name = "USER", value_parser = principal)]
    user: Option<String>,
    /// Only entries for this operation
    #[arg(long, value_name = "OPERATION", value_parser = operation)]
    operation: Option<Operation>,
    #[command(flatten)]
    resources: ResourceArgs,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Delete {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let all = AclFilter {
            principal: self.user.clone(),
            operation: self.operation,
            ..AclFilter::default()
        };
        if self.user.is_none() && self.resources.named().is_empty() {
            return Err(Failure::usage("no filter was given")
                .advise("select a user (--user) or a resource (--topic, --group, --cluster)"));
        }
        let pattern = |resource| PatternFilter::Of(self.resources.pattern(resource));
        let filters = self.resources.filters(all, pattern);
        let mut found = Vec::new();
        for filter in &filters {
            found.extend(admin.describe_acls(filter).await?);
        }
        if found.is_empty() {
            return Err(Failure::missing("no entry matches"));
        }
        if self.confirm.dry_run {
            permissions::require_on_cluster(&admin, Operation::Alter, "delete ACLs").await?;
        }
        self.output.print(out, &table(&found).unabridged())?;
        if !self.confirm.dry_run {
            self.confirm.ask(&self.brokers, "delete these entries?")?;
            admin.delete_acls(&filters).await?;
        }
        Ok(())
    }
}
