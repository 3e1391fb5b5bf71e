//! The transaction coordinators of this broker, and the requests to them.

use std::collections::BTreeMap;
use std::future::Future;

use engine::txn::{
    self, Input, ListTransactions, Markers, Output, Request, TransactionListing, TypedRequest,
};
use protocol::ids::{PartitionIndex, TopicName, TopicPartition};
use tokio::sync::oneshot;

use super::charges::NO_ROOM;
use super::coordinator_map::CoordinatorMap;
use crate::Broker;
use crate::scheduling::Tenant;

/// All transaction coordinators of this broker.
pub(crate) type Transactions = CoordinatorMap<txn::Coordinator>;

impl Transactions {
    /// Sends a request to the coordinator of its transactional id. The future resolves once the reply is safe to send.
    /// It always resolves: if there is no coordinator, the reply is an error.
    pub(crate) fn call<A: TypedRequest>(
        &self,
        request: A,
    ) -> impl Future<Output = A::Reply> + Send + use<A> {
        let request: Request = request.into();
        let id = request.id().expect("the request is about one id");
        let coordinator = self.of(id);
        answer::<A>(self.call_at(coordinator, |ticket| Input::Request(ticket, request)))
    }

    /// Asks every coordinator for its transactional ids.
    pub fn call_all(
        &self,
        list: &ListTransactions,
    ) -> Vec<impl Future<Output = TransactionListing> + Send + use<>> {
        let send = |coordinator| {
            let request = list.clone().into();
            let reply = self.call_at(Some(coordinator), |ticket| Input::Request(ticket, request));
            answer::<ListTransactions>(reply)
        };
        self.all().into_iter().map(send).collect()
    }

    /// Returns whether the coordinator in `partition` still waits for these markers.
    pub(crate) fn awaits(&self, partition: PartitionIndex, markers: &Markers) -> bool {
        let awaits = |it: &txn::Coordinator| it.awaits_markers(&markers.id, markers.decision);
        self.at(partition).is_some_and(|coordinator| coordinator.inspect(awaits) == Some(true))
    }

    /// Tells the coordinator in `partition` that all markers of a transaction are written.
    pub(crate) fn written(&self, partition: PartitionIndex, markers: Markers) {
        if let Some(coordinator) = self.at(partition) {
            let written = Input::Written(markers.id, markers.decision);
            coordinator.notify_of([written]);
        }
    }
}

impl Broker {
    /// Like [`Transactions::call`], for a client. Its tenant pays for a new id, and gets an error that clients retry if it cannot.
    pub(crate) fn call_transaction<A: TypedRequest>(
        &self,
        tenant: &Tenant,
        request: A,
    ) -> impl Future<Output = A::Reply> + Send + use<A> {
        let request: Request = request.into();
        let id = request.id().expect("the request is about one id");
        let all = &self.coordinators;
        let coordinator = all.transactions.of(id);
        let is_admitted = coordinator.as_deref().is_none_or(|coordinator| {
            let growth = |machine: &txn::Coordinator| machine.growth(&request);
            all.transaction_charges.admit(
                (coordinator, id.as_str()),
                (&self.accounts, tenant),
                growth,
            )
        });
        let input = |ticket| Input::Request(ticket, request);
        answer::<A>(match is_admitted {
            true => all.transactions.call_at(coordinator, input),
            false => Transactions::refuse(input, NO_ROOM),
        })
    }
}

async fn answer<A: TypedRequest>(reply: oneshot::Receiver<Output>) -> A::Reply {
    match reply.await.expect("a coordinator answers every ticket") {
        Output::Reply(_, reply) => A::reply(reply).expect("the reply has the type of the request"),
        Output::Markers(_) => unreachable!("markers are not a reply"),
    }
}

/// Groups partitions by topic, the way requests list them.
pub(crate) fn by_topic<'a>(
    partitions: impl IntoIterator<Item = &'a TopicPartition>,
) -> BTreeMap<&'a TopicName, Vec<i32>> {
    let mut topics: BTreeMap<&TopicName, Vec<i32>> = BTreeMap::new();
    for one in partitions {
        topics.entry(&one.topic).or_default().push(one.partition.get());
    }
    topics
}
