//! Requests of a transactional producer to its transaction coordinator and to group coordinators.

use std::time::Duration;

use protocol::fields::text;
use protocol::ids::{ProducerEpoch, ProducerId, TopicPartition};
use protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, EndTxnRequest, ProducerId as WireProducerId,
    TransactionalId, TxnOffsetCommitRequest,
};

use super::state::{Session, TransactionVersion};
use crate::cluster::{Cluster, CoordinatorType};
use crate::connection::{Call, Connection};
use crate::consumer::GroupMetadata;
use crate::error::Error;
use crate::offsets::Committed;
use crate::producer::{Identity, identity};
use crate::wire::by_topic;

/// The coordinator of a `transactional.id`.
#[derive(Clone, Copy, Debug)]
pub(in crate::producer) struct Coordinator<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) id: &'a str,
    /// The transaction timeout.
    pub(super) timeout: Duration,
}

/// The last API versions for `transaction.version` 1. Later ones imply version 2 (KIP-890).
const END_TXN_V1_MAX: i16 = 4;
const OFFSET_COMMIT_V1_MAX: i16 = 4;
/// The last version of AddPartitionsToTxn for clients.
const ADD_PARTITIONS_CLIENT_MAX: i16 = 3;

impl Coordinator<'_> {
    /// Requests a producer id and epoch. With `before`, requests the next epoch, which fails if
    /// this producer has been fenced.
    pub(super) async fn init(&self, before: Option<Identity>) -> Result<Session, Error> {
        let request = &identity::request(Some(self.id), self.timeout, before);
        self.on_coordinator(|connection| async move {
            let identity = identity::fetch_identity(&connection, request.clone()).await?;
            Ok(Session { identity, version: version(&connection) })
        })
        .await
    }

    /// Adds partitions to the transaction.
    pub(in crate::producer) async fn add_partitions(
        &self,
        identity: Identity,
        partitions: &[TopicPartition],
    ) -> Result<(), Error> {
        let indexes = partitions
            .iter()
            .map(|topic_partition| (topic_partition, topic_partition.partition.get()));
        let topics = by_topic(indexes, |name, partitions| {
            AddPartitionsToTxnTopic::default().with_name(name).with_partitions(partitions)
        });
        let request = &AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(self.wire_id())
            .with_v3_and_below_producer_id(wire(identity.id))
            .with_v3_and_below_producer_epoch(identity.epoch.get())
            .with_v3_and_below_topics(topics);
        self.on_coordinator(|connection| async move {
            let response = call(&connection, request, ADD_PARTITIONS_CLIENT_MAX).await?;
            let topics = response.results_by_topic_v3_and_below.iter();
            for partition in topics.flat_map(|topic| &topic.results_by_partition) {
                Error::check(partition.partition_error_code, None, || self.operation("write in"))?;
            }
            Ok(())
        })
        .await
    }

    /// Adds a group's offsets to the transaction.
    pub(super) async fn commit_offsets(
        &self,
        session: Session,
        offsets: &Committed,
        group: &GroupMetadata,
    ) -> Result<(), Error> {
        let Identity { id, epoch } = session.identity;
        let group_id = text(&group.group);
        if session.version == TransactionVersion::One {
            let request = &AddOffsetsToTxnRequest::default()
                .with_transactional_id(self.wire_id())
                .with_producer_id(wire(id))
                .with_producer_epoch(epoch.get())
                .with_group_id(group_id.clone().into());
            self.on_coordinator(|connection| async move {
                let response = connection.call(request).await?;
                Error::check(response.error_code, None, || self.operation("commit offsets in"))
            })
            .await?;
        }
        let request = &TxnOffsetCommitRequest::default()
            .with_transactional_id(self.wire_id())
            .with_group_id(group_id.into())
            .with_producer_id(wire(id))
            .with_producer_epoch(epoch.get())
            .with_generation_id_or_member_epoch(group.generation)
            .with_member_id(text(&group.member))
            .with_group_instance_id(group.instance.as_deref().map(text))
            .with_topics(topics(offsets));
        let limit = session.version.limit(OFFSET_COMMIT_V1_MAX);
        let commit = |_, connection: Connection| async move {
            let response = call(&connection, request, limit).await?;
            for partition in response.topics.iter().flat_map(|topic| &topic.partitions) {
                Error::check(partition.error_code, None, || self.operation("commit offsets in"))?;
            }
            Ok(())
        };
        self.cluster.on_coordinator(CoordinatorType::Group, &group.group, commit).await
    }

    /// Ends the transaction. Returns the identity for the next one.
    pub(super) async fn end(&self, session: Session, commits: bool) -> Result<Session, Error> {
        let request = &EndTxnRequest::default()
            .with_transactional_id(self.wire_id())
            .with_producer_id(wire(session.identity.id))
            .with_producer_epoch(session.identity.epoch.get())
            .with_committed(commits);
        let limit = session.version.limit(END_TXN_V1_MAX);
        self.on_coordinator(|connection| async move {
            let response = call(&connection, request, limit).await?;
            let verb = if commits { "commit" } else { "abort" };
            Error::check(response.error_code, None, || self.operation(verb))?;
            let identity = match session.version {
                TransactionVersion::One => session.identity,
                TransactionVersion::Two => Identity {
                    id: ProducerId(response.producer_id.0),
                    epoch: ProducerEpoch(response.producer_epoch),
                },
            };
            Ok(Session { identity, version: session.version })
        })
        .await
    }

    async fn on_coordinator<T, F>(&self, send: impl Fn(Connection) -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>>,
    {
        let send = |_, connection| send(connection);
        self.cluster.on_coordinator(CoordinatorType::Transaction, self.id, send).await
    }

    fn wire_id(&self) -> TransactionalId {
        TransactionalId(text(self.id))
    }

    fn operation(&self, verb: &str) -> String {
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
    let partitions = offsets.iter().map(|(topic_partition, committed)| {
        let partition = TxnOffsetCommitRequestPartition::default()
            .with_partition_index(topic_partition.partition.get())
            .with_committed_offset(committed.offset.get())
            .with_committed_leader_epoch(committed.leader_epoch.get())
            .with_committed_metadata(Some(text(&committed.metadata)));
        (topic_partition, partition)
    });
    by_topic(partitions, |name, partitions| {
        TxnOffsetCommitRequestTopic::default().with_name(name).with_partitions(partitions)
    })
}

fn wire(id: ProducerId) -> WireProducerId {
    WireProducerId(id.get())
}
