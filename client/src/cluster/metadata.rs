//! Fetching the cluster's metadata.

use std::sync::Arc;

use protocol::ErrorCode;
use protocol::StrBytes;
use protocol::ids::TopicName;
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::{MetadataRequest, MetadataResponse};

use super::view::ClusterView;
use super::{Cluster, EndpointType, controllers};
use crate::boxed;
use crate::error::Error;

/// The topics to request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TopicSelection {
    /// All topics that this client may describe.
    All,
    /// No topics, only the brokers.
    Brokers,
    /// These topics. Those that do not exist will be missing from the view.
    Topics(Vec<TopicName>),
    /// These topics, which the broker may create (`auto.create.topics.enable`).
    Create(Vec<TopicName>),
}

impl TopicSelection {
    /// Requests one topic.
    pub fn one(topic: &TopicName) -> Self {
        Self::Topics(vec![topic.clone()])
    }

    /// The request's list of topics, where `None` means all.
    fn topics(&self) -> Option<Vec<MetadataRequestTopic>> {
        let topic = |name: &TopicName| {
            let name = StrBytes::from_string(name.to_string());
            MetadataRequestTopic::default().with_name(Some(name.into()))
        };
        match self {
            Self::All => None,
            Self::Brokers => Some(Vec::new()),
            Self::Topics(names) | Self::Create(names) => Some(names.iter().map(topic).collect()),
        }
    }
}

impl Cluster {
    /// Fetches metadata and updates the view with it.
    #[boxed]
    pub async fn refresh(&self, wanted: TopicSelection) -> Result<Arc<ClusterView>, Error> {
        Ok(self.fetch_metadata(&wanted).await?.0)
    }

    /// Fetches metadata of topics that must exist. Fails if one is missing, or if the client is not
    /// authorized to describe it.
    #[boxed]
    pub async fn require(&self, topics: &[TopicName]) -> Result<Arc<ClusterView>, Error> {
        let (view, response) =
            self.fetch_metadata(&TopicSelection::Topics(topics.to_vec())).await?;
        for topic in &response.topics {
            let name = topic.name.as_ref().map_or("", |name| name.as_str());
            Error::check(topic.error_code, None, || format!("find topic \"{name}\""))?;
        }
        Ok(view)
    }

    /// Fetches metadata of a topic that the broker may create, and waits until at least one of its
    /// partitions has a leader.
    #[boxed]
    pub async fn require_or_create(&self, topic: &TopicName) -> Result<Arc<ClusterView>, Error> {
        self.retrying(|| async {
            let (view, response) =
                self.fetch_metadata(&TopicSelection::Create(vec![topic.clone()])).await?;
            for topic in &response.topics {
                let name = topic.name.as_ref().map_or("", |name| name.as_str());
                Error::check(topic.error_code, None, || format!("find topic \"{name}\""))?;
            }
            let known = view.topics.get(topic);
            if known.is_some_and(|known| known.partitions.iter().any(|p| p.leader.is_some())) {
                return Ok(view);
            }
            let operation = format!("find a leader for topic \"{topic}\"");
            Err(Error::refused(operation, ErrorCode::LeaderNotAvailable, None))
        })
        .await
    }

    /// Refreshes the topics in the view. Ignores failures: the next request that needs metadata
    /// will report them.
    #[boxed]
    pub(crate) async fn refresh_known(&self) {
        self.refresh_known_and(Vec::new()).await;
    }

    /// Like `refresh_known`, but also requests the `missing` topics. A topic can drop out of the
    /// view while it is being recreated.
    #[boxed]
    pub(crate) async fn refresh_known_and(&self, missing: Vec<TopicName>) {
        let mut known = missing;
        known.extend(self.view().topics.keys().cloned());
        known.sort();
        known.dedup();
        let wanted =
            if known.is_empty() { TopicSelection::Brokers } else { TopicSelection::Topics(known) };
        if let Err(error) = self.refresh_or_switch_broker(wanted).await {
            tracing::debug!(%error, "cannot refresh the metadata; using the cached metadata");
        }
    }

    /// Refreshes the view. If the broker that answers omits itself, the next request goes to
    /// another one, as it does in Kafka's clients. Such a broker is isolated from the controller,
    /// and does not know the new leaders.
    pub(crate) async fn refresh_or_switch_broker(
        &self,
        wanted: TopicSelection,
    ) -> Result<Arc<ClusterView>, Error> {
        let asked = self.any().await?;
        let view = self.refresh(wanted).await?;
        // A broker names itself as the controller.
        let omits_itself = view.controller.is_some_and(|id| !view.brokers.contains_key(&id));
        if omits_itself && !self.options().keeps_bootstrap {
            self.shared.nodes.lock().avoid(asked.address());
        }
        Ok(view)
    }

    async fn fetch_metadata(
        &self,
        wanted: &TopicSelection,
    ) -> Result<(Arc<ClusterView>, MetadataResponse), Error> {
        let connection = self.any().await?;
        let response = match self.options().endpoint_type {
            EndpointType::Controllers => controllers::fetch_metadata(&connection, wanted).await?,
            EndpointType::Brokers => {
                let request = MetadataRequest::default()
                    .with_topics(wanted.topics())
                    .with_allow_auto_topic_creation(matches!(wanted, TopicSelection::Create(_)));
                connection.call(&request).await?
            }
        };
        Error::check(response.error_code, None, || "describe the cluster".into())?;

        let mut current = self.shared.view.write();
        let view = Arc::new(current.updated(&response, *wanted == TopicSelection::All));
        *current = Arc::clone(&view);
        drop(current);
        if !self.options().keeps_bootstrap {
            self.shared.nodes.lock().identify_bootstrap(&view);
        }
        Ok((view, response))
    }
}
