//! Leader elections (KIP-460).

use std::time::Duration;

use indexmap::IndexMap;
use protocol::ErrorCode;
use protocol::ids::{TopicName, TopicPartition};
use protocol::messages::ElectLeadersRequest;
use protocol::messages::elect_leaders_request::TopicPartitions;

use super::reassignments::named;
use super::{Admin, ItemResults, text};
use crate::boxed;
use crate::error::Error;
use crate::wire::millis;

/// The maximum time that a broker waits for a [pending](Election::is_pending) election.
const PENDING_WAIT: Duration = Duration::from_secs(10);

/// The kind of election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Election {
    /// Elects the preferred leader, if it is in sync.
    Preferred,
    /// Elects any live replica if no in-sync replica is available. Records that the new leader
    /// lacks are lost.
    Unclean,
}

impl Election {
    /// Returns whether the error of a partition only means that its election takes longer, as when
    /// it waits for share groups.
    pub fn is_pending(error: &Error) -> bool {
        error.code() == Some(ErrorCode::RequestTimedOut)
    }

    fn code(self) -> i8 {
        match self {
            Self::Preferred => 0,
            Self::Unclean => 1,
        }
    }
}

impl Admin {
    /// Elects leaders for these partitions, or for all partitions that need an election if `None`.
    /// A partition that needs no election fails with `ElectionNotNeeded` if it is in `partitions`,
    /// and is omitted from the result otherwise.
    #[boxed]
    pub async fn elect_leaders(
        &self,
        election: Election,
        partitions: Option<&[TopicPartition]>,
    ) -> Result<ItemResults<TopicPartition, ()>, Error> {
        let wait = PENDING_WAIT.min(self.cluster.options().connection.request_timeout / 2);
        let request = &ElectLeadersRequest::default()
            .with_election_type(election.code())
            .with_topic_partitions(partitions.map(by_topic))
            .with_timeout_ms(millis(wait));
        self.on_controller(|connection| async move {
            let response = connection.call(request).await?;
            Error::check(response.error_code, None, || "elect leaders".to_owned())?;
            let results = response.replica_election_results.iter().flat_map(|topic| {
                topic.partition_result.iter().filter_map(|result| {
                    let id = named(&topic.topic, result.partition_id)?;
                    let message = result.error_message.as_deref();
                    let operation = || format!("elect a leader for {id}");
                    let done = Error::check(result.error_code, message, operation);
                    Some((id, done))
                })
            });
            Ok(results.collect())
        })
        .await
    }
}

fn by_topic(partitions: &[TopicPartition]) -> Vec<TopicPartitions> {
    let mut topics: IndexMap<&TopicName, Vec<i32>> = IndexMap::new();
    for id in partitions {
        topics.entry(&id.topic).or_default().push(id.partition.get());
    }
    let topics = topics.into_iter().map(|(name, partitions)| {
        TopicPartitions::default().with_topic(text(name).into()).with_partitions(partitions)
    });
    topics.collect()
}
