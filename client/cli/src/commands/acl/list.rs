//! `sapwood acl list`: lists access control entries.

use std::io::Write;

use clap::Args;
use client::admin::{AclFilter, PatternFilter};

use super::resources::ResourceArgs;
use super::{principal, table};
use crate::brokers::BrokerArgs;
use crate::failure::Failure;
use crate::output::OutputArgs;

/// The arguments of `sapwood acl list`.
#[derive(Debug, Args)]
pub struct List {
    /// Only entries for this user
    #[arg(long, visible_alias = "principal", value_name = "USER", value_parser = principal)]
    user: Option<String>,
    /// Only entries that apply to these resources, including prefixed and wildcard ones
    #[command(flatten)]
    resources: ResourceArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl List {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let all = AclFilter { principal: self.user.clone(), ..AclFilter::default() };
        let filters = self.resources.filters(all, |_| PatternFilter::Match);
        let mut found = Vec::new();
        for filter in &filters {
            found.extend(admin.describe_acls(filter).await?);
        }
        found.sort_unstable();
        found.dedup();
        Ok(self.output.print(out, &table(&found))?)
    }
}
