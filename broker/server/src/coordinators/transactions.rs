//! The transaction coordinators of this broker, and the requests to them.

use std::collections::BTreeMap;
use std::future::Future;

use engine::txn::{
    self, Input, ListTransactions, Markers, Output, Request, TransactionListing, TypedRequest,
};
use protocol::ids::{PartitionIndex, TopicName, TopicPartition};
use tokio::sync::oneshot;

use super::coordinator_map::CoordinatorMap;
use crate::scheduling::Tenant;

/// All transaction coordinators of this broker.
pub(crate) type Transactions = CoordinatorMap<txn::Coordinator>;

impl Transactions {
    /// Sends a request to the coordinator of its transactional id. The future resolves once the
    /// reply is safe to send. It always resolves: if there is no coordinator, the reply is an
    /// error.
    pub(crate) fn call<A: TypedRequest>(
        &self,
        request: A,
    ) -> impl Future<Output = A::Reply> + Send + use<A> {
        self.call_for(None, request)
    }

    /// Like [`Self::call`]. The tenant reserves memory for a new id and for the partitions of a
    /// transaction, and gets an error that clients retry if it cannot. Without a tenant, the owner
    /// of the id's reservation does.
    pub(crate) fn call_for<A: TypedRequest>(
        &self,
        tenant: Option<&Tenant>,
        request: A,
    ) -> impl Future<Output = A::Reply> + Send + use<A> {
        let request: Request = request.into();
        let id = request.id().expect("the request is about one id").clone();
        let has_headroom = |machine: &txn::Coordinator, input: &Input| {
            let Input::Request(_, request) = input else { return true };
            let more = machine.growth(request);
            more == 0
                || self.reservations.grow_to(id.shared(), machine.footprint(&id) + more, tenant)
        };
        answer::<A>(self.call_if(
            self.of(&id),
            |ticket| Input::Request(ticket, request),
            has_headroom,
        ))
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
