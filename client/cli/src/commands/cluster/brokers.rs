//! `sapwood cluster brokers`: lists the brokers.

use std::collections::BTreeMap;
use std::io::Write;

use clap::Args;
use client::admin::{Admin, ClusterDescription};
use client::cluster::{ClusterView, TopicSelection};
use client::error::Error;
use protocol::ids::NodeId;

use super::cordon;
use crate::brokers::BrokerArgs;
use crate::failure::Failure;
use crate::output::{Column, Listing, OutputArgs};

/// The arguments of `sapwood cluster brokers`.
#[derive(Debug, Args)]
pub struct Brokers {
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const COLUMNS: &[Column] = &[
    Column::number("broker"),
    Column::text("address").essential(),
    Column::text("rack"),
    Column::text("controller"),
    Column::text("fenced").minor(),
    Column::number("leads"),
    Column::number("replicas"),
    Column::text("cordoned").minor(),
];

impl Brokers {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let cluster = described(&admin).await?;
        let view = admin.cluster().refresh(TopicSelection::All).await?;
        Ok(self.output.print(out, &listing(&admin, &cluster, &view).await)?)
    }
}

/// Describes the cluster, with the active controller if there is one.
pub(super) async fn described(admin: &Admin) -> Result<ClusterDescription, Error> {
    let (cluster, controller) =
        tokio::try_join!(admin.describe_cluster(), admin.active_controller())?;
    Ok(ClusterDescription { controller, ..cluster })
}

/// Lists the brokers, with the number of partitions that each leads and replicates.
pub(super) async fn listing(
    admin: &Admin,
    cluster: &ClusterDescription,
    view: &ClusterView,
) -> Listing {
    let mut cordons = cordon::states(admin, view.brokers.keys().copied()).await;
    let mut leads: BTreeMap<NodeId, usize> = BTreeMap::new();
    let mut replicas: BTreeMap<NodeId, usize> = BTreeMap::new();
    for partition in view.topics.values().flat_map(|topic| &topic.partitions) {
        if let Some(id) = partition.leader {
            *leads.entry(id).or_default() += 1;
        }
        for id in partition.replicas.iter() {
            *replicas.entry(*id).or_default() += 1;
        }
    }
    let mut listing = Listing::new(COLUMNS);
    for broker in &cluster.brokers {
        listing.row([
            broker.id.into(),
            broker.address.to_string().into(),
            broker.rack.as_deref().into(),
            (cluster.controller == Some(broker.id)).into(),
            broker.fenced.into(),
            leads.get(&broker.id).copied().unwrap_or(0).into(),
            replicas.get(&broker.id).copied().unwrap_or(0).into(),
            cordons.remove(&broker.id).into(),
        ]);
    }
    listing
}
