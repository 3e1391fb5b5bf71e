//! A raw producer: it never retries, and the caller passes the producer id and epoch to each call.

use std::net::SocketAddr;
use std::time::Duration;

use protocol::batch::{BatchBuilder, BatchOptions};
use protocol::ids::{Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs};
use protocol::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use protocol::messages::describe_producers_request::TopicRequest;
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, BrokerId, DescribeProducersRequest,
    DescribeTransactionsRequest, EndTxnRequest, FindCoordinatorRequest, GroupId,
    InitProducerIdRequest, ListOffsetsRequest, MetadataRequest, ProduceRequest,
    ProducerId as WireProducerId, TopicName, TransactionalId,
};
use protocol::{ErrorCode, StrBytes};

use crate::process::wait;
use crate::raw_client::RawClient;

const LIMIT: Duration = Duration::from_secs(30);
const ADD_OFFSETS: i16 = 4;
const ADD_PARTITIONS: i16 = 3;
const ADD_PARTITIONS_OF_BROKERS: i16 = 5;

/// The request versions that distinguish transaction version 1 from version 2.
#[derive(Clone, Copy, Debug)]
struct Versions {
    produce: i16,
    end: i16,
}

const TRANSACTION_V1: Versions = Versions { produce: 11, end: 4 };
const TRANSACTION_V2: Versions = Versions { produce: 12, end: 5 };

/// A producer that writes to the first partition of one topic. All records have timestamp 0.
#[derive(Debug)]
pub struct RawProducer {
    leader: RawClient,
    coordinator: RawClient,
    coordinator_at: SocketAddr,
    id: &'static str,
    topic: &'static str,
    versions: Versions,
}

/// A producer's id and epoch.
pub type IdAndEpoch = (i64, i16);

impl RawProducer {
    /// Connects to the topic's leader and to the coordinator of the `transactional.id`. Creates the
    /// topic if necessary.
    pub fn connect(address: SocketAddr, id: &'static str, topic: &'static str) -> Self {
        let mut leader = RawClient::connect(address);
        let find = FindCoordinatorRequest::default()
            .with_key_type(1)
            .with_coordinator_keys(vec![StrBytes::from_static_str(id)]);
        let coordinator_at = wait::until("the coordinator", LIMIT, || {
            let found = &leader.call(4, &find).coordinators[0];
            let at = || format!("{}:{}", found.host, found.port).parse().expect("an address");
            (found.error_code == 0).then(at)
        })
        .expect("a coordinator is found");
        let name = TopicName(StrBytes::from_static_str(topic));
        let metadata = MetadataRequest::default()
            .with_allow_auto_topic_creation(true)
            .with_topics(Some(vec![MetadataRequestTopic::default().with_name(Some(name))]));
        wait::until("the topic", LIMIT, || {
            let found = leader.call(9, &metadata);
            (found.topics[0].error_code == 0).then_some(())
        })
        .expect("the topic is created");
        let coordinator = RawClient::connect(coordinator_at);
        Self { leader, coordinator, coordinator_at, id, topic, versions: TRANSACTION_V2 }
    }

    /// The address of the coordinator.
    pub fn coordinator_at(&self) -> SocketAddr {
        self.coordinator_at
    }

    /// Uses transaction version 1: partitions are added explicitly, and the epoch does not change
    /// after each transaction.
    pub fn of_the_first_version(self) -> Self {
        Self { versions: TRANSACTION_V1, ..self }
    }

    fn topic_name(&self) -> TopicName {
        TopicName(StrBytes::from_static_str(self.topic))
    }

    fn id(&self) -> TransactionalId {
        TransactionalId(StrBytes::from_static_str(self.id))
    }

    /// Initializes the producer, and returns its id and epoch.
    pub fn init(&mut self, timeout_ms: i32) -> IdAndEpoch {
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(self.id()))
            .with_transaction_timeout_ms(timeout_ms);
        wait::until("a producer", LIMIT, || {
            let initialized = self.coordinator.call(5, &request);
            (initialized.error_code == 0)
                .then_some((initialized.producer_id.0, initialized.producer_epoch))
        })
        .expect("the producer is initialized")
    }

    /// Writes a transactional record.
    pub fn write(&mut self, identity: IdAndEpoch, sequence: i32) -> ErrorCode {
        let record = record(self.id, self.topic, identity, sequence);
        write(&mut self.leader, self.versions.produce, &record)
    }

    /// Adds the partition to the transaction.
    pub fn add_partition(&mut self, (producer, epoch): IdAndEpoch) -> ErrorCode {
        let topic = AddPartitionsToTxnTopic::default()
            .with_name(self.topic_name())
            .with_partitions(vec![0]);
        let request = AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(self.id())
            .with_v3_and_below_producer_id(WireProducerId(producer))
            .with_v3_and_below_producer_epoch(epoch)
            .with_v3_and_below_topics(vec![topic]);
        let response = self.coordinator.call(ADD_PARTITIONS, &request);
        let partitions = &response.results_by_topic_v3_and_below[0].results_by_partition;
        code(partitions[0].partition_error_code)
    }

    /// Adds a partition with the request that a partition leader sends (KIP-890). The coordinator's
    /// metadata may not have the topic yet.
    pub fn add_partition_of(&mut self, identity: IdAndEpoch, topic: &'static str) -> ErrorCode {
        self.add_partition_at_once(1, identity, topic)[0]
    }

    /// Like `add_partition_of`, but sends the request `count` times before reading the first
    /// response.
    pub fn add_partition_at_once(
        &mut self,
        count: usize,
        (producer, epoch): IdAndEpoch,
        topic: &'static str,
    ) -> Vec<ErrorCode> {
        let topic = AddPartitionsToTxnTopic::default()
            .with_name(TopicName(StrBytes::from_static_str(topic)))
            .with_partitions(vec![0]);
        let transaction = AddPartitionsToTxnTransaction::default()
            .with_transactional_id(self.id())
            .with_producer_id(WireProducerId(producer))
            .with_producer_epoch(epoch)
            .with_topics(vec![topic]);
        let request = AddPartitionsToTxnRequest::default().with_transactions(vec![transaction]);
        let responses = self.coordinator.call_at_once(count, ADD_PARTITIONS_OF_BROKERS, &request);
        let codes = responses.iter().map(|response| {
            let topics = &response.results_by_transaction[0].topic_results;
            code(topics[0].results_by_partition[0].partition_error_code)
        });
        codes.collect()
    }

    /// The high watermark and the last stable offset of the partition.
    pub fn ends(&mut self) -> (i64, i64) {
        let mut end = |isolation_level| {
            let partition = ListOffsetsPartition::default().with_timestamp(-1);
            let topic = ListOffsetsTopic::default()
                .with_name(self.topic_name())
                .with_partitions(vec![partition]);
            let request = ListOffsetsRequest::default()
                .with_replica_id(BrokerId(-1))
                .with_isolation_level(isolation_level)
                .with_topics(vec![topic]);
            self.leader.call(7, &request).topics[0].partitions[0].offset
        };
        (end(0), end(1))
    }

    /// The start offsets of the partition's open transactions.
    pub fn open(&mut self) -> Vec<i64> {
        let topic =
            TopicRequest::default().with_name(self.topic_name()).with_partition_indexes(vec![0]);
        let request = DescribeProducersRequest::default().with_topics(vec![topic]);
        let response = self.leader.call(0, &request);
        let producers = response.topics[0].partitions[0].active_producers.iter();
        producers.map(|one| one.current_txn_start_offset).filter(|begin| *begin >= 0).collect()
    }

    /// Adds the offsets of a group to the transaction.
    pub fn add_offsets(&mut self, (producer, epoch): IdAndEpoch, group: &'static str) -> ErrorCode {
        let request = AddOffsetsToTxnRequest::default()
            .with_transactional_id(self.id())
            .with_producer_id(WireProducerId(producer))
            .with_producer_epoch(epoch)
            .with_group_id(GroupId(StrBytes::from_static_str(group)));
        code(self.coordinator.call(ADD_OFFSETS, &request).error_code)
    }

    /// Ends the transaction, and returns the producer id and epoch for the next one.
    pub fn end(
        &mut self,
        (producer, epoch): IdAndEpoch,
        committed: bool,
    ) -> Result<IdAndEpoch, ErrorCode> {
        let request = EndTxnRequest::default()
            .with_transactional_id(self.id())
            .with_producer_id(WireProducerId(producer))
            .with_producer_epoch(epoch)
            .with_committed(committed);
        let ended = self.coordinator.call(self.versions.end, &request);
        match code(ended.error_code) {
            ErrorCode::None if self.versions.end < TRANSACTION_V2.end => Ok((producer, epoch)),
            ErrorCode::None => Ok((ended.producer_id.0, ended.producer_epoch)),
            error => Err(error),
        }
    }

    /// The state of the transaction, as reported by its coordinator.
    pub fn state(&mut self) -> String {
        let request =
            DescribeTransactionsRequest::default().with_transactional_ids(vec![self.id()]);
        self.coordinator.call(0, &request).transaction_states[0].transaction_state.to_string()
    }
}

/// A produce request with one transactional record, for the first partition of a topic.
pub fn record(
    id: &'static str,
    topic: &'static str,
    (producer, epoch): IdAndEpoch,
    sequence: i32,
) -> ProduceRequest {
    let options = BatchOptions {
        producer_id: ProducerId(producer),
        producer_epoch: ProducerEpoch(epoch),
        base_sequence: Sequence(sequence),
        transactional: true,
        ..BatchOptions::default()
    };
    let mut batch = BatchBuilder::new(options);
    batch.append(TimestampMs(0), None, Some(b"a coin"), &[]);
    let batch = batch.build(Offset::ZERO).expect("a batch").into_bytes();
    let partition = PartitionProduceData::default().with_records(Some(batch));
    let topic = TopicProduceData::default()
        .with_name(TopicName(StrBytes::from_static_str(topic)))
        .with_partition_data(vec![partition]);
    ProduceRequest::default()
        .with_transactional_id(Some(TransactionalId(StrBytes::from_static_str(id))))
        .with_acks(-1)
        .with_timeout_ms(30_000)
        .with_topic_data(vec![topic])
}

/// Sends the request, and returns the error code of its record.
pub fn write(leader: &mut RawClient, version: i16, record: &ProduceRequest) -> ErrorCode {
    let response = leader.call(version, record);
    code(response.responses[0].partition_responses[0].error_code)
}

fn code(code: i16) -> ErrorCode {
    ErrorCode::from_code(code).expect("a known error")
}
