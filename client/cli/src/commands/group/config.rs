//! `sapwood group config …`: shows and changes the settings of a group.

use clap::Args;
use client::admin::{Admin, ConfigSource, Resource};

use crate::commands::configs::Owner;
use crate::complete;
use crate::failure::Failure;

/// The group whose settings are shown or changed.
#[derive(Debug, Args)]
pub struct OfGroup {
    /// Id of the group, which need not exist yet
    #[arg(add = complete::groups())]
    group: String,
}

impl Owner for OfGroup {
    fn is_own(source: ConfigSource) -> bool {
        source == ConfigSource::Group
    }

    async fn to_show(&self, _: &Admin) -> Result<Resource, Failure> {
        Ok(Resource::Group(self.group.clone()))
    }

    async fn to_change(&self, admin: &Admin) -> Result<Resource, Failure> {
        self.to_show(admin).await
    }
}
