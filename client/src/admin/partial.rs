//! Lists that all coordinators contribute to, and that may therefore be incomplete.

use futures::future::join_all;
use protocol::ErrorCode;
use protocol::ids::TopicName;

use super::{Admin, ListedGroup, ListedTransaction, TransactionFilter};
use crate::boxed;
use crate::cluster::{ClusterView, Partition, TopicSelection};
use crate::error::Error;
use crate::health::Replicas;

/// The items of the coordinators that answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartialList<T> {
    /// The items that are known.
    pub items: Vec<T>,
    /// The first reason why there may be more.
    pub error: Option<Error>,
}

impl<T> PartialList<T> {
    /// Returns the items if none is missing.
    pub fn complete(self) -> Result<Vec<T>, Error> {
        self.error.map_or(Ok(self.items), Err)
    }

    pub(super) fn merged(lists: Vec<Result<Vec<T>, Error>>, mut error: Option<Error>) -> Self {
        let mut items = Vec::new();
        for list in lists {
            match list {
                Ok(list) => items.extend(list),
                Err(failure) => error = error.or(Some(failure)),
            }
        }
        Self { items, error }
    }
}

impl Admin {
    /// Like [`Admin::list_groups`], but keeps the known groups after a failure.
    #[boxed]
    pub async fn known_groups(&self) -> Result<PartialList<ListedGroup>, Error> {
        // A request that names the internal topic would be logged as a denial for most users.
        let view = self.cluster.refresh(TopicSelection::All).await?;
        let lists = join_all(view.brokers.keys().map(|id| self.list_groups_of(*id))).await;
        let mut known = PartialList::merged(lists, offline(&view, TopicName::CONSUMER_OFFSETS));
        known.items.sort_by(|a, b| a.group.cmp(&b.group));
        Ok(known)
    }

    /// Like [`Admin::known_groups`], for transactional ids.
    #[boxed]
    pub async fn known_transactions(
        &self,
        filter: &TransactionFilter,
    ) -> Result<PartialList<ListedTransaction>, Error> {
        let view = self.cluster.refresh(TopicSelection::All).await?;
        let requests = view.brokers.keys().map(|id| self.list_transactions_of(*id, filter));
        let lists = join_all(requests).await;
        Ok(PartialList::merged(lists, offline(&view, TopicName::TRANSACTION_STATE)))
    }
}

/// Returns an error if a partition of a coordinators' topic has no leader. No broker reports that.
fn offline(view: &ClusterView, topic: &str) -> Option<Error> {
    let is_offline =
        |one: &&Partition| Replicas::of(one).is_offline(|id| !view.brokers.contains_key(&id));
    let index = view.topics.get(topic)?.partitions.iter().find(is_offline)?.index;
    let reason = format!("{topic}-{index} has no leader");
    Some(Error::refused(
        "reach all coordinators",
        ErrorCode::CoordinatorNotAvailable,
        Some(&reason),
    ))
}
