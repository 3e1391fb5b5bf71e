//! The search for [hanging transactions](super::hanging), including recent ones.
//!
//! A transaction can hang from its first second, for example after a link has lost its source. But
//! a healthy one looks the same if it has just ended, if the user may not see its transactional id,
//! or if its coordinator is at the source of a link. A recent transaction is reported only if all
//! three are ruled out.

use std::collections::BTreeSet;

use protocol::ErrorCode;
use protocol::ids::TimestampMs;
use protocol::messages::DescribeTransactionsRequest;

use super::{Admin, OpenTransaction, open_transactions, text};
use crate::boxed;
use crate::error::Error;

impl Admin {
    /// Returns those open transactions that are hanging. One with writes since `recent_since` is
    /// included only if that is certain.
    #[boxed]
    pub async fn find_hanging(
        &self,
        open: Vec<OpenTransaction>,
        recent_since: TimestampMs,
    ) -> Result<Vec<OpenTransaction>, Error> {
        let ids = self.transactional_ids(open.iter().map(|one| one.producer.id).collect()).await?;
        let mut untracked = self.hanging(open, &ids).await?;
        let is_old = |one: &OpenTransaction| one.producer.last_timestamp < recent_since;
        if untracked.iter().all(is_old) {
            return Ok(untracked);
        }
        let copies = if self.may_see_all_ids().await? { self.copied_topics().await } else { None };
        untracked.retain(|one| {
            is_old(one)
                || copies.as_ref().is_some_and(|copies| !copies.contains(&*one.partition.topic))
        });
        // A coordinator stops tracking a partition only after it has written the marker.
        let again =
            self.describe_producers(untracked.iter().map(|one| one.partition.clone())).await?;
        let again = again
            .into_iter()
            .filter_map(|(partition, producers)| Some((partition, producers.ok()?)));
        let still_open = open_transactions(again, TimestampMs(i64::MAX));
        let still_open =
            BTreeSet::from_iter(still_open.iter().map(|one| (&one.partition, one.since)));
        untracked.retain(|one| is_old(one) || still_open.contains(&(&one.partition, one.since)));
        Ok(untracked)
    }

    /// Returns whether the user may describe an arbitrary transactional id. A broker checks that
    /// before it looks for the coordinator.
    async fn may_see_all_ids(&self) -> Result<bool, Error> {
        let id = text(&self.cluster.options().platform.random.text());
        let request =
            DescribeTransactionsRequest::default().with_transactional_ids(vec![id.into()]);
        let response = self.cluster.any().await?.call(&request).await?;
        let denied = ErrorCode::TransactionalIdAuthorizationFailed.code();
        Ok(response.transaction_states.iter().all(|state| state.error_code != denied))
    }

    /// Returns the topics that links copy, or `None` if they are unknown.
    async fn copied_topics(&self) -> Option<BTreeSet<String>> {
        let links = match self.describe_links(None).await {
            Ok(links) => links,
            // Apache Kafka has no links.
            Err(error) if error.code() == Some(ErrorCode::UnsupportedVersion) => Vec::new(),
            Err(_) => return None,
        };
        let topics = links.into_iter().flat_map(|link| link.topics);
        Some(
            topics
                .filter(|topic| topic.state.is_copy())
                .map(|topic| topic.name.to_string())
                .collect(),
        )
    }
}
