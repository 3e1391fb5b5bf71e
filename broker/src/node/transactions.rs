//! The transaction coordinators of this broker, and the requests to them and to those on other brokers.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;

use protocol::ids::{PartitionIndex, TopicName, TopicPartition};
use protocol::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use protocol::messages::{
    AddPartitionsToTxnRequest, ProducerId as WireProducerId, TopicName as WireTopicName,
    TransactionalId as WireTransactionalId,
};
use protocol::{ErrorCode, StrBytes};
use tokio::sync::oneshot;

use super::Broker;
use super::coordinator_map::CoordinatorMap;
use crate::txn::{
    self, AddPartitions, Ask, Input, ListTransactions, Listed, Markers, Output, Request,
    VerifyPartitions,
};

/// All transaction coordinators of this broker.
pub(crate) type Transactions = CoordinatorMap<txn::Coordinator>;

impl Transactions {
    /// Asks the coordinator of the request's transactional id. The reply comes once it is safe to
    /// send. There is always a reply: if there is no coordinator, it is an error.
    pub(crate) fn ask<A: Ask>(&self, request: A) -> impl Future<Output = A::Reply> + Send + use<A> {
        let request: Request = request.into();
        let id = request.id().expect("the request is about one id");
        let coordinator = self.of(id);
        answer::<A>(self.ask_at(coordinator, |ticket| Input::Request(ticket, request)))
    }

    /// Asks every coordinator for its transactional ids.
    pub(crate) fn ask_all(
        &self,
        list: &ListTransactions,
    ) -> Vec<impl Future<Output = Listed> + Send + use<>> {
        let ask = |coordinator| {
            let request = list.clone().into();
            let asked = self.ask_at(Some(coordinator), |ticket| Input::Request(ticket, request));
            answer::<ListTransactions>(asked)
        };
        self.all().into_iter().map(ask).collect()
    }

    /// Returns whether the coordinator in `partition` still waits for these markers.
    pub(crate) fn awaits(&self, partition: PartitionIndex, markers: &Markers) -> bool {
        let awaits = |it: &txn::Coordinator| it.awaits_markers(&markers.id, markers.decision);
        self.at(partition).is_some_and(|coordinator| coordinator.look(awaits) == Some(true))
    }

    /// Tells the coordinator in `partition` that all markers of a transaction are written.
    pub(crate) fn written(&self, partition: PartitionIndex, markers: Markers) {
        if let Some(coordinator) = self.at(partition) {
            let written = Input::Written(markers.id, markers.decision);
            coordinator.handle(self.clock, written, None);
        }
    }
}

async fn answer<A: Ask>(reply: oneshot::Receiver<Output>) -> A::Reply {
    match reply.await.expect("a coordinator answers every ticket") {
        Output::Reply(_, reply) => A::reply(reply).expect("the reply has the type of the request"),
        Output::Markers(_) => unreachable!("markers are not a reply"),
    }
}

/// The first version that is sent by brokers, and can be used for verification only (KIP-890).
const OF_BROKERS: i16 = 4;

impl Broker {
    /// Makes sure that the coordinator of a transaction includes these partitions, so that it ends the transaction
    /// there. `adds` is true if the producer leaves it to the brokers to add them (`transaction.version` 2).
    pub(crate) async fn enlist(
        &self,
        asked: VerifyPartitions,
        adds: bool,
    ) -> Result<(), ErrorCode> {
        let place = self.image().coordinator(TopicName::TRANSACTION_STATE, &asked.id);
        // The client looks for the coordinator again, and retries.
        let coordinator =
            place.and_then(|(_, leader)| leader).ok_or(ErrorCode::NotEnoughReplicas)?;
        let missing = match coordinator == self.node_id {
            true if adds => {
                let VerifyPartitions { id, producer, partitions } = asked;
                let added =
                    self.coordinators.transactions.ask(AddPartitions { id, producer, partitions });
                added.await.map(|()| BTreeSet::new())
            }
            true => self.coordinators.transactions.ask(asked).await,
            false => {
                let request = question(&asked, adds);
                let answer = self.peers.ask(coordinator, &request, OF_BROKERS).await;
                // The coordinator is down, and will soon be replaced.
                let answer = answer.map_err(|_| ErrorCode::NotEnoughReplicas)?;
                if answer.error_code != 0 {
                    return Err(ErrorCode::from_code(answer.error_code)
                        .unwrap_or(ErrorCode::InvalidTxnState));
                }
                let topics =
                    answer.results_by_transaction.iter().flat_map(|one| &one.topic_results);
                let partitions = topics.flat_map(|topic| &topic.results_by_partition);
                let code = partitions.map(|one| one.partition_error_code).find(|code| *code != 0);
                match code
                    .map(|code| ErrorCode::from_code(code).unwrap_or(ErrorCode::InvalidTxnState))
                {
                    Some(ErrorCode::InvalidTxnState) => Ok(asked.partitions),
                    Some(other) => Err(other),
                    None => Ok(BTreeSet::new()),
                }
            }
        };
        match missing {
            Ok(missing) if missing.is_empty() => Ok(()),
            Ok(_) => Err(ErrorCode::InvalidTxnState),
            // The coordinator has just moved, is being loaded, or does not know the topic yet: the client sends the records again.
            Err(
                ErrorCode::UnknownTopicOrPartition
                | ErrorCode::OperationNotAttempted
                | ErrorCode::NotCoordinator
                | ErrorCode::CoordinatorLoadInProgress
                | ErrorCode::CoordinatorNotAvailable
                | ErrorCode::ConcurrentTransactions,
            ) => Err(ErrorCode::NotEnoughReplicas),
            Err(ErrorCode::ProducerFenced) => Err(ErrorCode::InvalidProducerEpoch),
            Err(error) => Err(error),
        }
    }
}

fn question(asked: &VerifyPartitions, adds: bool) -> AddPartitionsToTxnRequest {
    let wire = |text: &str| StrBytes::from_string(text.to_owned());
    let topics = by_topic(&asked.partitions).into_iter().map(|(topic, partitions)| {
        AddPartitionsToTxnTopic::default()
            .with_name(WireTopicName(wire(topic)))
            .with_partitions(partitions)
    });
    let transaction = AddPartitionsToTxnTransaction::default()
        .with_transactional_id(WireTransactionalId(wire(&asked.id)))
        .with_producer_id(WireProducerId(asked.producer.id.get()))
        .with_producer_epoch(asked.producer.epoch.get())
        .with_verify_only(!adds)
        .with_topics(topics.collect());
    AddPartitionsToTxnRequest::default().with_transactions(vec![transaction])
}

/// Groups partitions by topic, as in requests.
pub(crate) fn by_topic(partitions: &BTreeSet<TopicPartition>) -> BTreeMap<&TopicName, Vec<i32>> {
    let mut topics: BTreeMap<&TopicName, Vec<i32>> = BTreeMap::new();
    for one in partitions {
        topics.entry(&one.topic).or_default().push(one.partition.get());
    }
    topics
}
