//! The clients of a cluster with their traffic, and the brokers that report them.

use std::collections::BTreeMap;

use client::admin::{Admin, merge_clients, merge_topics};
use client::cluster::TopicSelection;
use client::error::Error;
use futures::future::join_all;
use protocol::extension::{ClientActivity, ListClients, TopicActivity};
use protocol::ids::NodeId;

/// The clients of the brokers that have answered.
#[derive(Debug, Default)]
pub(crate) struct Clients {
    pub(crate) all: BTreeMap<ClientName, ClientActivity>,
    /// The traffic of all clients with each topic.
    pub(crate) topics: BTreeMap<String, TopicActivity>,
    /// The number of registered brokers.
    pub(crate) brokers: usize,
    /// The brokers that are fenced, or have not answered.
    pub(crate) unavailable: Vec<NodeId>,
}

/// The identity of a client: its id, principal, address and software.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ClientName(Box<[String; 4]>);

impl Clients {
    /// Asks every live broker. Fails if none answers.
    pub(super) async fn ask(admin: &Admin) -> Result<Self, Error> {
        let view = admin.cluster().refresh(TopicSelection::Brokers).await?;
        let registered = admin.describe_cluster().await?.brokers;
        let ask = async |id: NodeId| (id, admin.ask(id, &ListClients {}, "list the clients").await);
        let mut unavailable = Vec::from_iter(registered.iter().map(|broker| broker.id));
        let mut reports = Vec::new();
        let mut failure = None;
        for (id, response) in join_all(view.brokers.keys().copied().map(ask)).await {
            match response {
                Ok(clients) => {
                    reports.extend(clients);
                    unavailable.retain(|other| *other != id);
                }
                Err(error) => failure = Some(error),
            }
        }
        match failure {
            Some(error) if unavailable.len() == registered.len() => Err(error),
            _ => Ok(Self { brokers: registered.len(), unavailable, ..Self::merged(reports) }),
        }
    }

    fn merged(reports: Vec<ClientActivity>) -> Self {
        let clients = merge_clients(reports, None);
        let topics = merge_topics(clients.iter().flat_map(|client| client.topics.clone()));
        Self {
            all: clients.into_iter().map(|client| (ClientName::of(&client), client)).collect(),
            topics: topics.into_iter().map(|topic| (topic.name().to_owned(), topic)).collect(),
            ..Self::default()
        }
    }

    pub(super) fn cost(&self) -> usize {
        self.all.values().map(|client| client.topics.len().max(1)).sum()
    }
}

impl ClientName {
    fn of(client: &ClientActivity) -> Self {
        let parts = [&client.client_id, &client.principal, &client.address, &client.software];
        Self(Box::new(parts.map(String::clone)))
    }

    /// The client id, or a word for a client without one.
    pub(crate) fn id(&self) -> &str {
        if self.0[0].is_empty() { "(no id)" } else { &self.0[0] }
    }
}
