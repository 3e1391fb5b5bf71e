//! `sapwood quota unset`: removes quotas.

use std::io::Write;

use clap::Args;

use super::entity::EntityArgs;
use crate::brokers::BrokerArgs;
use crate::failure::Failure;

/// The arguments of `sapwood quota unset`.
#[derive(Debug, Args)]
pub struct Unset {
    #[command(flatten)]
    entity: EntityArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Unset {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let entity = self.entity.entity()?;
        let filter: Vec<_> =
            entity.iter().map(|(kind, name)| (kind.clone(), Some(name.clone()))).collect();
        let existing = admin.describe_quotas(&filter).await?;
        let existing = existing.into_iter().flat_map(|(_, values)| values);
        let changes: Vec<_> = existing.map(|(key, _)| (key, None)).collect();
        if changes.is_empty() {
            return Err(Failure::missing("there is no such quota")
                .advise("`sapwood quota list` lists all quotas"));
        }
        admin.alter_quotas(&entity, &changes).await?;
        Ok(writeln!(out, "unset")?)
    }
}
