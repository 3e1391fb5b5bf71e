//! `sapwood cluster config …`: the settings of one or all brokers, and the log levels of a single
//! broker.

use clap::Args;
use client::admin::{Admin, ConfigSource, Resource};
use client::cluster::TopicSelection;
use protocol::ids::NodeId;

use crate::commands::configs::Owner;
use crate::failure::Failure;

/// The broker whose settings are shown or changed.
#[derive(Debug, Args)]
pub struct OfBroker {
    /// Broker id [default: any broker when showing settings, all brokers when changing them]
    #[arg(long, value_name = "ID")]
    broker: Option<i32>,
    /// Use the broker's log levels instead of its settings; changes last until it restarts
    #[arg(long)]
    loggers: bool,
}

impl Owner for OfBroker {
    fn is_own(source: ConfigSource) -> bool {
        source != ConfigSource::Default
    }

    async fn to_show(&self, admin: &Admin) -> Result<Resource, Failure> {
        let view = admin.cluster().refresh(TopicSelection::Brokers).await?;
        let live = match self.broker.map(NodeId) {
            Some(id) => view.brokers.contains_key(&id).then_some(id),
            None => view.brokers.keys().next().copied(),
        };
        let id = live.ok_or_else(|| missing(self.broker))?;
        Ok(if self.loggers { Resource::BrokerLogger(id) } else { Resource::Broker(Some(id)) })
    }

    async fn to_change(&self, admin: &Admin) -> Result<Resource, Failure> {
        match (self.loggers, self.broker.map(NodeId)) {
            (false, broker) => Ok(Resource::Broker(broker)),
            (true, Some(_)) => self.to_show(admin).await,
            (true, None) => Err(Failure::usage("each broker has its own loggers")
                .advise("select one with --broker ID")),
        }
    }
}

/// Creates the failure for a broker that is not live, or for a cluster without live brokers.
pub(super) fn missing(broker: Option<i32>) -> Failure {
    let what = match broker {
        Some(id) => format!("there is no live broker {id}"),
        None => "there is no live broker".into(),
    };
    Failure::missing(what).advise("`sapwood cluster brokers` lists the brokers")
}
