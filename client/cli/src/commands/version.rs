//! `sapwood version`: shows the version, and optionally the API versions of the brokers.

use std::io::Write;

use clap::Args;
use client::cluster::TopicSelection;
use protocol::messages::ApiKey;

use crate::brokers::BrokerArgs;
use crate::failure::Failure;
use crate::output::{Column, Listing, OutputArgs, Page};

/// The arguments of `sapwood version`.
#[derive(Debug, Args)]
pub struct Version {
    /// Also show the API versions that the cluster's brokers support
    #[arg(short, long)]
    server: bool,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const BROKERS: &[Column] = &[
    Column::number("broker"),
    Column::text("address"),
    Column::number("apis"),
    Column::number("produce_version").titled("produce"),
    Column::number("fetch_version").titled("fetch"),
    Column::number("metadata_version").titled("metadata"),
];

impl Version {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let target = format!("{}-{}", std::env::consts::ARCH, std::env::consts::OS);
        let mut page = Page::new("version", env!("CARGO_PKG_VERSION"))
            .fact("target", target)
            .fact("build", crate::BUILD);
        if self.server {
            page = page.part("brokers", self.brokers().await?);
        }
        Ok(self.output.print_page(out, &page)?)
    }

    async fn brokers(&self) -> Result<Listing, Failure> {
        let admin = self.brokers.admin()?;
        let view = admin.cluster().refresh(TopicSelection::Brokers).await?;
        let mut listing = Listing::new(BROKERS);
        for broker in view.brokers.values() {
            let versions = admin.api_versions(broker.id).await?;
            let highest = |api: ApiKey| versions.of(api as i16).map(|range| *range.end());
            listing.row([
                broker.id.into(),
                broker.address.to_string().into(),
                versions.iter().count().into(),
                highest(ApiKey::Produce).into(),
                highest(ApiKey::Fetch).into(),
                highest(ApiKey::Metadata).into(),
            ]);
        }
        Ok(listing)
    }
}
