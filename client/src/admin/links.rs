//! Links to other clusters. Only Sapwood has them.

use std::time::Duration;

use futures::future::join_all;
use protocol::ErrorCode;
use protocol::extension::Extension;
use protocol::ids::NodeId;
use protocol::link::{
    ChangeLink, DefineLink, DescribeLinks, ImportUsers, LinkChange, LinkCheck, LinkDescription,
    LinkSpec, LinkUser,
};

use super::Admin;
use super::extensions::call_if_known;
use crate::boxed;
use crate::cluster::{ConnectionType, TopicSelection};
use crate::connection::Connection;
use crate::error::Error;

/// The time that a broker may spend on a change, in addition to the request timeout. It has to wait
/// for the source.
const CHANGE_WAIT: Duration = Duration::from_secs(90);

/// The maximum number of credentials in one request.
const USERS_PER_REQUEST: usize = 500;

impl Admin {
    /// Creates a link. The broker connects to the source first, and fails if it cannot.
    #[boxed]
    pub async fn create_link(&self, spec: LinkSpec) -> Result<(), Error> {
        let operation = format!("create link \"{}\"", spec.name);
        self.change_links(&DefineLink { spec, is_new: true }, &operation).await
    }

    /// Replaces the definition of a link, for example to change its credentials or its topics.
    #[boxed]
    pub async fn update_link(&self, spec: LinkSpec) -> Result<(), Error> {
        let operation = format!("update link \"{}\"", spec.name);
        self.change_links(&DefineLink { spec, is_new: false }, &operation).await
    }

    /// Changes the state of linked topics, and returns the checks. If one of them has failed,
    /// nothing was changed.
    #[boxed]
    pub async fn change_link(&self, change: LinkChange) -> Result<Vec<LinkCheck>, Error> {
        let operation = format!("{} link \"{}\"", change.action, change.link);
        self.change_links(&ChangeLink { change }, &operation).await
    }

    /// Stores SCRAM credentials that were read from the metadata of another cluster. They replace
    /// existing ones.
    #[boxed]
    pub async fn import_users(&self, users: &[LinkUser]) -> Result<(), Error> {
        for users in users.chunks(USERS_PER_REQUEST) {
            self.change_links(&ImportUsers { users: users.to_vec() }, "import users").await?;
        }
        Ok(())
    }

    /// Describes one link, or all of them. Asks every broker, and lists those that do not respond
    /// among the problems.
    #[boxed]
    pub async fn describe_links(&self, name: Option<&str>) -> Result<Vec<LinkDescription>, Error> {
        let request = DescribeLinks { name: name.map(str::to_owned) };
        let view = self.cluster.refresh(TopicSelection::Brokers).await?;
        let responses = join_all(view.brokers.keys().map(|id| self.links_of(*id, &request))).await;
        let mut links = Vec::new();
        let mut failures = Vec::new();
        let mut has_response = false;
        for (id, response) in view.brokers.keys().zip(responses) {
            has_response |= response.is_ok();
            match response {
                Ok(response) => {
                    for link in response {
                        merge(&mut links, link);
                    }
                }
                Err(error) => failures.push((id, error)),
            }
        }
        if !has_response && let Some((_, error)) = failures.pop() {
            return Err(error);
        }
        for link in &mut links {
            let failures = failures.iter().map(|(id, error)| format!("broker {id}: {error}"));
            link.problems.extend(failures);
            link.problems.sort();
            link.problems.dedup();
        }
        Ok(links)
    }

    async fn links_of(
        &self,
        broker: NodeId,
        request: &DescribeLinks,
    ) -> Result<Vec<LinkDescription>, Error> {
        let connection = self.cluster.node(broker, ConnectionType::Ordinary).await?;
        call(&connection, request, "describe links", Duration::ZERO).await
    }

    /// Sends a change to any broker. It is not retried, because the first attempt may have
    /// succeeded.
    async fn change_links<E: Extension>(
        &self,
        request: &E,
        operation: &str,
    ) -> Result<E::Response, Error> {
        call(&self.cluster.any().await?, request, operation, CHANGE_WAIT).await
    }
}

async fn call<E: Extension>(
    connection: &Connection,
    request: &E,
    operation: &str,
    wait: Duration,
) -> Result<E::Response, Error> {
    call_if_known(connection, request, operation, wait).await?.ok_or_else(|| {
        let address = connection.address();
        let reason =
            format!("{address} has no links; connect to the Sapwood cluster, not to Kafka");
        Error::refused(operation, ErrorCode::UnsupportedVersion, Some(&reason))
    })
}

/// Adds one broker's description of a link to those of the other brokers.
fn merge(links: &mut Vec<LinkDescription>, more: LinkDescription) {
    let link = match links.binary_search_by(|link| link.spec.name.cmp(&more.spec.name)) {
        Ok(at) => &mut links[at],
        Err(at) => return links.insert(at, more),
    };
    link.problems.extend(more.problems);
    link.events.extend(more.events);
    for topic in more.topics {
        match link.topics.binary_search_by(|known| known.name.cmp(&topic.name)) {
            Ok(at) => {
                let partitions = &mut link.topics[at].partitions;
                partitions.extend(topic.partitions);
                partitions.sort_by_key(|partition| partition.index);
                partitions.dedup_by_key(|partition| partition.index);
            }
            Err(at) => link.topics.insert(at, topic),
        }
    }
}
