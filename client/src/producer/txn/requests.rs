//! Requests of a transactional producer to its coordinator, and to that of a group.

use std::collections::BTreeMap;
use std::time::Duration;

use protocol::StrBytes;
use protocol::ids::{ProducerEpoch, ProducerId, TopicName, TopicPartition};
use protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, EndTxnRequest, ProducerId as WireProducerId,
    TransactionalId, TxnOffsetCommitRequest,
};

use super::state::{Speaker, TransactionVersion};
use crate::cluster::{Cluster, CoordinatorType};
use crate::connection::{Call, Connection};
use crate::consumer::GroupMetadata;
use crate::error::Error;
use crate::offsets::Committed;
use crate::producer::{Identity, identity};

/// The coordinator of a `transactional.id`.
#[derive(Clone, Copy, Debug)]
pub(in crate::producer) struct Coordinator<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) id: &'a str,
    /// The transaction timeout.
    pub(super) timeout: Duration,
}

/// The last API versions for `transaction.version` 1. Later ones imply version 2 (KIP-890).
const END_OF_FIRST: i16 = 4;
const OFFSETS_OF_FIRST: i16 = 4;
/// The last version of AddPartitionsToTxn for clients.
const ADD_OF_CLIENTS: i16 = 3;

impl Coordinator<'_> {
    /// Requests an identity for the id. After an error, requests the next epoch, unless another producer has taken over the id.
    pub(super) async fn init(&self, before: Option<Identity>) -> Result<Speaker, Error> {
        let request = &identity::request(Some(self.id), self.timeout, before);
        self.ask(|connection| async move {
            let identity = identity::ask(&connection, request.clone()).await?;
            Ok(Speaker { identity, version: version(&connection) })
        })
        .await
    }

    /// Adds partitions to the transaction.
    pub(in crate::producer) async fn add_partitions(
        &self,
        identity: Identity,
        partitions: &[TopicPartition],
    ) -> Result<(), Error> {
        let mut topics: BTreeMap<&TopicName, Vec<i32>> = BTreeMap::new();
        for of in partitions {
            topics.entry(&of.topic).or_default().push(of.partition.get());
        }
        let topics = topics.into_iter().map(|(name, partitions)| {
            AddPartitionsToTxnTopic::default()
                .with_name(text(name).into())
                .with_partitions(partitions)
        });
        let request = &AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(self.wire_id())
            .with_v3_and_below_producer_id(wire(identity.id))
            .with_v3_and_below_producer_epoch(identity.epoch.get())
            .with_v3_and_below_topics(topics.collect());
        self.ask(|connection| async move {
            let answer = call(&connection, request, ADD_OF_CLIENTS).await?;
            let topics = answer.results_by_topic_v3_and_below.iter();
            for partition in topics.flat_map(|topic| &topic.results_by_partition) {
                Error::check(partition.partition_error_code, None, || self.doing("write in"))?;
            }
            Ok(())
        })
        .await
    }

    /// Adds a group's offsets to the transaction.
    pub(super) async fn commit_offsets(
        &self,
        who: Speaker,
        offsets: &Committed,
        group: &GroupMetadata,
    ) -> Result<(), Error> {
        let Identity { id, epoch } = who.identity;
        let group_id = text(&group.group);
        if who.version == TransactionVersion::One {
            let request = &AddOffsetsToTxnRequest::default()
                .with_transactional_id(self.wire_id())
                .with_producer_id(wire(id))
                .with_producer_epoch(epoch.get())
                .with_group_id(group_id.clone().into());
            self.ask(|connection| async move {
                let answer = connection.call(request).await?;
                Error::check(answer.error_code, None, || self.doing("commit offsets in"))
            })
            .await?;
        }
        let request = &TxnOffsetCommitRequest::default()
            .with_transactional_id(self.wire_id())
            .with_group_id(group_id.into())
            .with_producer_id(wire(id))
            .with_producer_epoch(epoch.get())
            .with_generation_id(group.generation)
            .with_member_id(text(&group.member))
            .with_group_instance_id(group.instance.as_deref().map(text))
            .with_topics(topics(offsets));
        let limit = who.version.limit(OFFSETS_OF_FIRST);
        let commit = |_, connection: Connection| async move {
            let answer = call(&connection, request, limit).await?;
            for partition in answer.topics.iter().flat_map(|topic| &topic.partitions) {
                Error::check(partition.error_code, None, || self.doing("commit offsets in"))?;
            }
            Ok(())
        };
        self.cluster.on_coordinator(CoordinatorType::Group, &group.group, commit).await
    }

    /// Ends the transaction. Returns the identity for the next one.
    pub(super) async fn end(&self, who: Speaker, commits: bool) -> Result<Speaker, Error> {
        let request = &EndTxnRequest::default()
            .with_transactional_id(self.wire_id())
            .with_producer_id(wire(who.identity.id))
            .with_producer_epoch(who.identity.epoch.get())
            .with_committed(commits);
        let limit = who.version.limit(END_OF_FIRST);
        self.ask(|connection| async move {
            let answer = call(&connection, request, limit).await?;
            let verb = if commits { "commit" } else { "abort" };
            Error::check(answer.error_code, None, || self.doing(verb))?;
            let identity = match who.version {
                TransactionVersion::One => who.identity,
                TransactionVersion::Two => Identity {
                    id: ProducerId(answer.producer_id.0),
                    epoch: ProducerEpoch(answer.producer_epoch),
                },
            };
            Ok(Speaker { identity, version: who.version })
        })
        .await
    }

    async fn ask<T, F>(&self, ask: impl Fn(Connection) -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>>,
    {
        let ask = |_, connection| ask(connection);
        self.cluster.on_coordinator(CoordinatorType::Transaction, self.id, ask).await
    }

    fn wire_id(&self) -> TransactionalId {
        TransactionalId(text(self.id))
    }

    fn doing(&self, verb: &str) -> String {
        format!("{verb} the transaction of \"{}\"", self.id)
    }
}

/// Returns the transaction version that the cluster has finalized.
fn version(connection: &Connection) -> TransactionVersion {
    match connection.versions().level("transaction.version") {
        2.. => TransactionVersion::Two,
        _ => TransactionVersion::One,
    }
}

async fn call<R: Call>(
    connection: &Connection,
    request: &R,
    limit: i16,
) -> Result<R::Response, Error> {
    let version = connection.versions().pick_up_to(R::KEY, limit, connection.address())?;
    connection.send(request, version, Duration::ZERO).await?.await
}

fn topics(offsets: &Committed) -> Vec<TxnOffsetCommitRequestTopic> {
    let mut topics: BTreeMap<&TopicName, Vec<TxnOffsetCommitRequestPartition>> = BTreeMap::new();
    for (of, committed) in offsets {
        let partition = TxnOffsetCommitRequestPartition::default()
            .with_partition_index(of.partition.get())
            .with_committed_offset(committed.offset.get())
            .with_committed_leader_epoch(committed.leader_epoch.get())
            .with_committed_metadata(Some(text(&committed.metadata)));
        topics.entry(&of.topic).or_default().push(partition);
    }
    let topic = |(name, partitions): (&TopicName, _)| {
        TxnOffsetCommitRequestTopic::default()
            .with_name(text(name).into())
            .with_partitions(partitions)
    };
    topics.into_iter().map(topic).collect()
}

fn wire(id: ProducerId) -> WireProducerId {
    WireProducerId(id.get())
}

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}
