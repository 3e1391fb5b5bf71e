//! Requesting a producer id and adding partitions to the transaction, which the sender must do
//! before it can send records.

use std::sync::Arc;

use protocol::ErrorCode;
use protocol::ids::TopicPartition;

use super::{Event, Sender};
use crate::error::Error;
use crate::producer::batch::Identity;
use crate::producer::identity;
use crate::producer::txn::Transaction;

/// The state of the producer's identity.
pub(super) enum IdState {
    /// The producer is not idempotent, so it has no producer id.
    Anonymous,
    /// The transaction holds the identity.
    Transactional,
    /// The identity is unknown or no longer valid. `before` is the previous identity.
    Unknown {
        before: Option<Identity>,
    },
    /// The identity has been requested.
    Requested,
    Known(Identity),
}

impl Sender {
    /// Requests an identity, unless that is in progress.
    pub(super) fn identify(&mut self) {
        let before = match std::mem::replace(&mut self.id_state, IdState::Requested) {
            IdState::Unknown { before } => before,
            IdState::Known(identity) => Some(identity),
            same @ (IdState::Anonymous | IdState::Requested) => {
                self.id_state = same;
                return;
            }
            IdState::Transactional => {
                self.id_state = IdState::Transactional;
                return self.shared.abandon(|_| true, &lost_in_transaction());
            }
        };
        let cluster = self.shared.cluster.clone();
        self.events.push(Box::pin(async move {
            Event::Identified(identity::init_producer_id(&cluster, before).await)
        }));
    }

    /// Adds partitions to the transaction, unless a request to add partitions is already in
    /// progress.
    pub(super) fn add_partitions(&mut self, partitions: Vec<TopicPartition>) {
        let identity = {
            let state = self.shared.state.lock();
            state.transaction.as_ref().and_then(Transaction::identity)
        };
        let Some(identity) = identity else { return };
        if self.adding_partitions {
            return;
        }
        self.adding_partitions = true;
        let shared = Arc::clone(&self.shared);
        self.events.push(Box::pin(async move {
            let coordinator = shared.coordinator().expect("the producer is transactional");
            let added = coordinator.add_partitions(identity, &partitions).await;
            Event::PartitionsAdded(identity, partitions, added)
        }));
    }

    /// Handles the coordinator's response. It is ignored if the transaction has been aborted, which
    /// changes the identity.
    pub(in crate::producer) fn partitions_added(
        &mut self,
        by: Identity,
        partitions: Vec<TopicPartition>,
        result: Result<(), Error>,
    ) {
        self.adding_partitions = false;
        let mut state = self.shared.state.lock();
        let current = state.transaction.as_mut().filter(|known| known.identity() == Some(by));
        let Some(transaction) = current else { return };
        let Err(error) = result else { return transaction.added(partitions) };
        let unsent = state.abandon(|partition| partitions.contains(partition), &error);
        drop(state);
        self.shared.fail(unsent, &error);
    }

    pub(super) fn identified(&mut self, result: Result<Identity, Error>) {
        match result {
            Ok(identity) => self.id_state = IdState::Known(identity),
            Err(error) => {
                self.id_state = IdState::Unknown { before: None };
                self.shared.abandon(|_| true, &error);
            }
        }
    }
}

/// The error for records that follow a lost one in the same transaction.
fn lost_in_transaction() -> Error {
    let reason = Some("earlier records were lost, so the transaction must be aborted");
    Error::refused("write a record", ErrorCode::TransactionAbortable, reason)
}
