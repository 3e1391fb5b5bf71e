//! `sapwood cluster api-versions`: lists the API versions that brokers support.

use std::io::Write;

use clap::Args;
use client::cluster::TopicSelection;
use client::connection::{Versions, supported_versions};
use protocol::ids::NodeId;
use protocol::messages::ApiKey;

use super::config::missing;
use crate::brokers::BrokerArgs;
use crate::failure::{Failure, Outcome};
use crate::output::{Column, Listing, OutputArgs};

/// The arguments of `sapwood cluster api-versions`.
#[derive(Debug, Args)]
pub struct ApiVersions {
    /// Only these brokers
    #[arg(value_name = "BROKER")]
    ids: Vec<i32>,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const COLUMNS: &[Column] = &[
    Column::number("broker"),
    Column::number("key"),
    Column::text("api").essential(),
    Column::number("min_version").titled("min"),
    Column::number("max_version").titled("max"),
    Column::text("used"),
];

impl ApiVersions {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let view = admin.cluster().refresh(TopicSelection::Brokers).await?;
        let mut outcome = Outcome::default();
        let mut listing = Listing::new(COLUMNS);
        let is_selected = |id: &&NodeId| self.ids.is_empty() || self.ids.contains(&id.get());
        for id in view.brokers.keys().filter(is_selected) {
            if let Some(versions) = outcome.record(admin.api_versions(*id).await) {
                list(*id, &versions, &mut listing);
            }
        }
        if let Some(id) = self.ids.iter().find(|id| !view.brokers.contains_key(&NodeId(**id))) {
            outcome.failed(missing(Some(*id)));
        }
        self.output.print(out, &listing)?;
        outcome.done()
    }
}

fn list(broker: NodeId, versions: &Versions, listing: &mut Listing) {
    for (key, range) in versions.iter() {
        let api = ApiKey::try_from(key).ok();
        let ours = api.and_then(supported_versions);
        let used = ours.map(|ours| (*ours.end()).min(*range.end()));
        listing.row([
            broker.into(),
            key.into(),
            api.map(|api| format!("{api:?}")).into(),
            (*range.start()).into(),
            (*range.end()).into(),
            used.filter(|used| used >= range.start()).into(),
        ]);
    }
}
