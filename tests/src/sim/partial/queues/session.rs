//! The share session of a worker with one broker.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use client::connection::Connection;
use client::share::AcknowledgeType;
use client::{Address, ClusterOptions};
use protocol::StrBytes;
use protocol::batch::batches;
use protocol::fields::text;
use protocol::ids::NodeId;
use protocol::messages::share::*;
use protocol::messages::share_fetch_response::PartitionData as Fetched;
use uuid::Uuid;

use super::jobs::number_in;
use super::plan::GROUP;
use crate::sim::world::{PORT, World};

/// The pause after a failure.
pub(super) const RETRY: Duration = Duration::from_millis(100);
/// The default of `fetch.max.wait.ms`.
const FETCH_WAIT_MS: i32 = 500;
/// The epochs of the requests that open and end a session.
const OPEN: i32 = 0;
const CLOSE: i32 = -1;

/// A partition, as the requests of share groups name it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PartitionId {
    pub(super) topic: Uuid,
    pub(super) index: i32,
}

/// A record that is locked for the worker.
#[derive(Clone, Copy, Debug)]
pub(super) struct AcquiredRecord {
    pub(super) job: usize,
    pub(super) count: i16,
    pub(super) broker: NodeId,
    pub(super) partition_id: PartitionId,
    offset: i64,
}

/// The options of a worker in each fetch.
#[derive(Clone, Copy, Debug)]
pub(super) struct FetchOptions {
    pub(super) records: i32,
    pub(super) is_exact: bool,
}

/// The content of a response.
#[derive(Default)]
pub(super) struct Response {
    pub(super) acquired_records: Vec<AcquiredRecord>,
    /// The partitions whose acknowledgements are stored.
    pub(super) stored: Vec<PartitionId>,
}

pub(super) struct Session {
    pub(super) broker: NodeId,
    /// True while a fetch is in flight.
    pub(super) is_fetching: bool,
    address: Address,
    member: StrBytes,
    connection: Option<Connection>,
    /// The epoch of the next request.
    epoch: i32,
    /// The partitions that the broker fetches.
    partition_ids: Vec<PartitionId>,
}

impl PartitionId {
    pub(super) fn all_of(topics: &[TopicPartitions]) -> Vec<Self> {
        let partition_ids = topics.iter().flat_map(|it| {
            it.partitions.iter().map(|index| Self { topic: it.topic_id, index: *index })
        });
        partition_ids.collect()
    }
}

impl Session {
    pub(super) fn new(world: &World, broker: NodeId, member: StrBytes) -> Self {
        let address = Address::new(world.host(broker), PORT);
        let partition_ids = Vec::new();
        Self {
            broker,
            is_fetching: false,
            address,
            member,
            connection: None,
            epoch: OPEN,
            partition_ids,
        }
    }

    /// Sends acknowledgements, and fetches from the wanted partitions if there are any. A failure ends the
    /// session.
    pub(super) async fn exchange(
        &mut self,
        options: &ClusterOptions,
        acknowledge_types: &[(AcquiredRecord, AcknowledgeType)],
        (wanted, fetch_options): (Vec<PartitionId>, FetchOptions),
    ) -> Result<Response> {
        let connection = match self.connection.clone() {
            Some(connection) => connection,
            None => {
                let connector = &*options.platform.connector;
                Connection::connect(connector, &self.address, &options.connection).await?
            }
        };
        self.connection = Some(connection.clone());
        self.is_fetching = !wanted.is_empty();
        let reply = if self.is_fetching {
            self.fetch(&connection, acknowledge_types, wanted, fetch_options).await
        } else {
            self.acknowledge(&connection, acknowledge_types).await
        };
        (self.is_fetching, self.epoch) = (false, self.epoch + 1);
        if reply.is_err() {
            (self.connection, self.epoch, self.partition_ids) = (None, OPEN, Vec::new());
        }
        reply
    }

    /// Ends the session with a request, which releases its records.
    pub(super) async fn close(mut self) {
        self.epoch = CLOSE;
        if let Some(connection) = &self.connection {
            drop(self.acknowledge(connection, &[]).await);
        }
    }

    async fn fetch(
        &mut self,
        connection: &Connection,
        acknowledge_types: &[(AcquiredRecord, AcknowledgeType)],
        wanted: Vec<PartitionId>,
        fetch_options: FetchOptions,
    ) -> Result<Response> {
        let known = std::mem::replace(&mut self.partition_ids, wanted);
        let added = self.partition_ids.iter().filter(|partition_id| !known.contains(partition_id));
        let named = known.iter().chain(
            acknowledge_types.iter().map(|(acquired_record, _)| &acquired_record.partition_id),
        );
        let forget =
            |it: &PartitionId| TopicPartitions { topic_id: it.topic, partitions: vec![it.index] };
        let forgotten =
            named.filter(|partition_id| !self.partition_ids.contains(partition_id)).map(forget);
        let request = ShareFetchRequest {
            group_id: Some(text(GROUP)),
            member_id: Some(self.member.clone()),
            share_session_epoch: self.epoch,
            max_wait_ms: FETCH_WAIT_MS,
            min_bytes: 1,
            max_bytes: 50 << 20,
            max_records: fetch_options.records,
            batch_size: fetch_options.records,
            share_acquire_mode: fetch_options.is_exact.into(),
            is_renew_ack: false,
            topics: by_topic(added.copied(), acknowledge_types),
            forgotten_topics_data: forgotten.collect(),
        };
        let response = connection.call(&request).await?;
        ensure!(response.error_code == 0, "the fetch fails with {}", response.error_code);
        let mut reply = Response::default();
        for topic in response.responses {
            for fetched in topic.partitions {
                let partition_id =
                    PartitionId { topic: topic.topic_id, index: fetched.partition_index };
                if fetched.acknowledge_error_code == 0 {
                    reply.stored.push(partition_id);
                }
                reply.acquired_records.extend(
                    self.acquired_records(partition_id, &fetched).expect("the jobs are intact"),
                );
            }
        }
        Ok(reply)
    }

    async fn acknowledge(
        &self,
        connection: &Connection,
        acknowledge_types: &[(AcquiredRecord, AcknowledgeType)],
    ) -> Result<Response> {
        let request = ShareAcknowledgeRequest {
            group_id: Some(text(GROUP)),
            member_id: Some(self.member.clone()),
            share_session_epoch: self.epoch,
            is_renew_ack: false,
            topics: by_topic([].into_iter(), acknowledge_types),
        };
        let response = connection.call(&request).await?;
        ensure!(response.error_code == 0, "the acknowledgements fail with {}", response.error_code);
        let stored = response.responses.iter().flat_map(|topic| {
            let stored = topic.partitions.iter().filter(|partition| partition.error_code == 0);
            stored.map(|it| PartitionId { topic: topic.topic_id, index: it.partition_index })
        });
        Ok(Response { acquired_records: Vec::new(), stored: stored.collect() })
    }

    fn acquired_records(
        &self,
        partition_id: PartitionId,
        fetched: &Fetched,
    ) -> Result<Vec<AcquiredRecord>> {
        let mut jobs = BTreeMap::new();
        for batch in batches(fetched.records.clone().unwrap_or_default()) {
            for record in batch?.records()? {
                let record = record?;
                jobs.extend(number_in(&record.headers).map(|job| (record.offset.get(), job)));
            }
        }
        let acquired = fetched.acquired_records.iter().flat_map(|record| {
            (record.first_offset..=record.last_offset).map(|offset| (offset, record.delivery_count))
        });
        let acquired_record = |(offset, count)| {
            let job = *jobs.get(&offset).context("an acquired record is missing")?;
            Ok(AcquiredRecord { job, count, broker: self.broker, partition_id, offset })
        };
        acquired.map(acquired_record).collect()
    }
}

/// Names the added partitions, and those with acknowledgements.
fn by_topic(
    added: impl Iterator<Item = PartitionId>,
    acknowledge_types: &[(AcquiredRecord, AcknowledgeType)],
) -> Vec<AcknowledgeTopic> {
    let mut named: BTreeMap<_, _> = added.map(|partition_id| (partition_id, Vec::new())).collect();
    for (acquired_record, acknowledge_type) in acknowledge_types {
        named.entry(acquired_record.partition_id).or_default().push(AcknowledgementBatch {
            first_offset: acquired_record.offset,
            last_offset: acquired_record.offset,
            acknowledge_types: vec![*acknowledge_type as i8],
        });
    }
    let mut topics = BTreeMap::<_, Vec<_>>::new();
    for (PartitionId { topic, index: partition_index }, mut acknowledgement_batches) in named {
        acknowledgement_batches.sort_by_key(|batch| batch.first_offset);
        let partition = AcknowledgePartition { partition_index, acknowledgement_batches };
        topics.entry(topic).or_default().push(partition);
    }
    let topic = |(topic_id, partitions)| AcknowledgeTopic { topic_id, partitions };
    topics.into_iter().map(topic).collect()
}
