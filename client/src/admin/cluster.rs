//! Descriptions of a cluster for administrators, including fenced brokers (KIP-700).

use protocol::ids::NodeId;
use protocol::messages::{ApiKey, DescribeClusterRequest};

use super::Admin;
use crate::address::Address;
use crate::boxed;
use crate::cluster::{ConnectionType, TopicSelection};
use crate::connection::handshake::Versions;
use crate::error::Error;

/// The description of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterDescription {
    /// The id that the cluster was formatted with; the same on every broker.
    pub id: String,
    /// The broker that accepts requests for the controller.
    pub controller: Option<NodeId>,
    /// All registered brokers, or the controllers if the client is connected to controllers.
    pub brokers: Vec<RegisteredBroker>,
}

/// One registered broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegisteredBroker {
    /// `node.id`.
    pub id: NodeId,
    /// The address that it advertises.
    pub address: Address,
    /// `broker.rack`, if it is set.
    pub rack: Option<String>,
    /// True if it is registered but fenced, for example because it has stopped sending heartbeats.
    pub fenced: bool,
}

/// The first version that can include fenced brokers (KIP-1073).
const WITH_FENCED: i16 = 2;

impl Admin {
    /// Asks any broker for a description of the cluster.
    #[boxed]
    pub async fn describe_cluster(&self) -> Result<ClusterDescription, Error> {
        let describe = || async {
            let connection = self.cluster.any().await?;
            let version =
                connection.versions().pick(ApiKey::DescribeCluster, connection.address())?;
            let request = DescribeClusterRequest::default()
                .with_include_fenced_brokers(version >= WITH_FENCED)
                .with_endpoint_type(self.cluster.options().endpoint_type.code());
            let response = connection.call(&request).await?;
            Error::check(response.error_code, response.error_message.as_deref(), || {
                "describe the cluster".into()
            })?;
            let mut brokers: Vec<RegisteredBroker> = response
                .brokers
                .iter()
                .map(|broker| RegisteredBroker {
                    id: NodeId(broker.broker_id.0),
                    address: Address::new(
                        broker.host.as_str(),
                        u16::try_from(broker.port).unwrap_or(0),
                    ),
                    rack: broker.rack.as_ref().map(ToString::to_string),
                    fenced: broker.is_fenced,
                })
                .collect();
            brokers.sort_by_key(|broker| broker.id);
            Ok(ClusterDescription {
                id: response.cluster_id.to_string(),
                controller: Some(NodeId(response.controller_id.0)).filter(|id| id.get() >= 0),
                brokers,
            })
        };
        match self.cluster.retrying(describe).await {
            Err(Error::Unsupported { .. }) => self.describe_from_metadata().await,
            described => described,
        }
    }

    /// Describes a cluster from before Kafka 2.8, which has neither DescribeCluster nor fenced
    /// brokers.
    async fn describe_from_metadata(&self) -> Result<ClusterDescription, Error> {
        let view = self.cluster.refresh(TopicSelection::Brokers).await?;
        let brokers = view.brokers.values().map(|broker| RegisteredBroker {
            id: broker.id,
            address: broker.address.clone(),
            rack: broker.rack.clone(),
            fenced: false,
        });
        Ok(ClusterDescription {
            id: view.cluster_id.clone().unwrap_or_default(),
            controller: view.controller,
            brokers: brokers.collect(),
        })
    }

    /// Returns the API versions of one broker. Connects to the address that it advertises.
    #[boxed]
    pub async fn api_versions(&self, broker: NodeId) -> Result<Versions, Error> {
        Ok(self.cluster.node(broker, ConnectionType::Ordinary).await?.versions().clone())
    }
}
