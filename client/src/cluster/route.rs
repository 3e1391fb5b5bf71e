//! Finding the coordinator of a group or of a transactional id.

use protocol::ErrorCode;
use protocol::fields::text;
use protocol::ids::NodeId;
use protocol::messages::{ApiKey, FindCoordinatorRequest};

use super::{Cluster, ConnectionType, TopicSelection};
use crate::boxed;
use crate::connection::Connection;
use crate::error::Error;

/// The first version that can look up several coordinators at once (KIP-699).
const BATCHED: i16 = 4;

/// The kind of coordinator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CoordinatorType {
    /// Coordinates a group, by its id.
    Group,
    /// Coordinates the transactions of a producer, by its `transactional.id`.
    Transaction,
}

impl CoordinatorType {
    /// `key_type` on the wire.
    fn code(self) -> i8 {
        match self {
            Self::Group => 0,
            Self::Transaction => 1,
        }
    }

    fn operation(self, id: &str) -> String {
        match self {
            Self::Group => format!("find the coordinator of group \"{id}\""),
            Self::Transaction => format!("find the coordinator of transactional id \"{id}\""),
        }
    }
}

impl Cluster {
    /// Returns the coordinator of a group or transactional id, from the cache or the cluster.
    /// Retries temporary failures.
    pub async fn coordinator_of(
        &self,
        coordinator_type: CoordinatorType,
        id: &str,
    ) -> Result<NodeId, Error> {
        if let Some(known) = self.shared.coordinators.lock().get(&(coordinator_type, id.to_owned()))
        {
            return Ok(*known);
        }
        self.retrying(|| self.find_coordinator(coordinator_type, id)).await
    }

    /// Asks any broker for a coordinator, and caches it.
    #[boxed]
    async fn find_coordinator(
        &self,
        coordinator_type: CoordinatorType,
        id: &str,
    ) -> Result<NodeId, Error> {
        let connection = self.any().await?;
        let version = connection.versions().pick(ApiKey::FindCoordinator, connection.address())?;
        let request = FindCoordinatorRequest::default().with_key_type(coordinator_type.code());
        let (code, message, node) = if version >= BATCHED {
            let response = connection.call(&request.with_coordinator_keys(vec![text(id)])).await?;
            let missing = || {
                Error::refused(
                    coordinator_type.operation(id),
                    ErrorCode::CoordinatorNotAvailable,
                    None,
                )
            };
            let found = response.coordinators.into_iter().find(|one| one.key.as_str() == id);
            let found = found.ok_or_else(missing)?;
            (found.error_code, found.error_message, NodeId(found.node_id.0))
        } else {
            let response = connection.call(&request.with_key(text(id))).await?;
            (response.error_code, response.error_message, NodeId(response.node_id.0))
        };
        Error::check(code, message.as_deref(), || coordinator_type.operation(id))?;
        // The client can only connect to brokers that are in its view.
        if !self.view().brokers.contains_key(&node) {
            self.refresh(TopicSelection::Brokers).await?;
        }
        self.shared.coordinators.lock().insert((coordinator_type, id.to_owned()), node);
        Ok(node)
    }

    /// Sends a request to the coordinator of a group or transactional id. Finds the new coordinator
    /// if it has moved.
    pub(crate) async fn on_coordinator<T, F>(
        &self,
        coordinator_type: CoordinatorType,
        id: &str,
        send: impl Fn(NodeId, Connection) -> F,
    ) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>>,
    {
        self.retrying(|| async {
            let coordinator = self.coordinator_of(coordinator_type, id).await?;
            send(coordinator, self.node(coordinator, ConnectionType::Ordinary).await?).await
        })
        .await
    }

    /// Removes a coordinator from the cache, because it has moved or does not answer.
    pub fn forget_coordinator(&self, coordinator_type: CoordinatorType, id: &str) {
        self.shared.coordinators.lock().remove(&(coordinator_type, id.to_owned()));
    }
}
