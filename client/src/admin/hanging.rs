//! Hanging transactions: open in a partition, with no coordinator that will end them (KIP-664).
//!
//! A hanging transaction blocks consumers that read committed records until it is aborted. A
//! coordinator ends every transaction that it tracks, so a transaction hangs if no coordinator
//! tracks its producer id, or if its coordinator does not list that partition.

use std::collections::{BTreeMap, BTreeSet};

use protocol::ErrorCode;
use protocol::ids::{Offset, ProducerId, TimestampMs, TopicPartition};

use super::{ActiveProducer, Admin, TransactionFilter};
use crate::boxed;
use crate::error::Error;

/// The maximum number of producer ids in a filter. Sapwood refuses more.
const PRODUCERS_PER_REQUEST: usize = 100;

/// An open transaction in a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenTransaction {
    /// The partition.
    pub partition: TopicPartition,
    /// The first offset of the transaction in the partition.
    pub since: Offset,
    /// Its producer.
    pub producer: ActiveProducer,
}

/// Returns the open transactions of those producers that have written nothing since `idle_since`.
pub fn open_transactions(
    producers: impl IntoIterator<Item = (TopicPartition, Vec<ActiveProducer>)>,
    idle_since: TimestampMs,
) -> Vec<OpenTransaction> {
    let mut open = Vec::new();
    for (partition, producers) in producers {
        let idle = producers.into_iter().filter(|producer| producer.last_timestamp < idle_since);
        open.extend(idle.filter_map(|producer| {
            let partition = partition.clone();
            Some(OpenTransaction { partition, since: producer.open_since?, producer })
        }));
    }
    open
}

impl Admin {
    /// Returns the transactional ids of these producers. Omits producers that no coordinator
    /// tracks.
    #[boxed]
    pub async fn transactional_ids(
        &self,
        producers: BTreeSet<ProducerId>,
    ) -> Result<BTreeMap<ProducerId, String>, Error> {
        if producers.is_empty() {
            // An empty filter would match all producers.
            return Ok(BTreeMap::new());
        }
        let mut ids = BTreeMap::new();
        for chunk in Vec::from_iter(producers).chunks(PRODUCERS_PER_REQUEST) {
            let filter =
                TransactionFilter { producers: chunk.into(), ..TransactionFilter::default() };
            let listed = self.known_transactions(&filter).await?.complete()?;
            ids.extend(listed.into_iter().map(|listed| (listed.producer, listed.id)));
        }
        Ok(ids)
    }

    /// Returns those open transactions that are hanging, given the transactional ids of their
    /// producers.
    #[boxed]
    pub async fn hanging(
        &self,
        open: Vec<OpenTransaction>,
        ids: &BTreeMap<ProducerId, String>,
    ) -> Result<Vec<OpenTransaction>, Error> {
        let transactional_ids: Vec<&str> = ids.values().map(String::as_str).collect();
        let mut tracked: BTreeSet<(ProducerId, TopicPartition)> = BTreeSet::new();
        let described = self.describe_transactions(&transactional_ids).await;
        for (producer, (_, described)) in ids.keys().zip(described) {
            match described {
                Ok(known) => {
                    tracked.extend(
                        known.partitions.into_iter().map(|partition| (*producer, partition)),
                    );
                }
                Err(error) if error.code() == Some(ErrorCode::TransactionalIdNotFound) => {}
                Err(error) => return Err(error),
            }
        }
        let hangs =
            |one: &OpenTransaction| !tracked.contains(&(one.producer.id, one.partition.clone()));
        Ok(open.into_iter().filter(hangs).collect())
    }
}
