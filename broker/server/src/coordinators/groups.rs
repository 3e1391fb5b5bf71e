//! The group coordinators of this broker, and the requests to them.

use std::collections::BTreeMap;
use std::future::Future;

use engine::group::{
    self, EndStaged, GroupId, Input, ListGroups, ListGroupsReply, Output, Request, SampleGroups,
    SampledGroup, TypedRequest,
};
use engine::machine::ApiError;
use protocol::ErrorCode;
use protocol::extension::Dropouts;
use protocol::ids::PartitionIndex;
use tokio::sync::oneshot;

use super::Coordinators;
use super::coordinator_map::CoordinatorMap;
use crate::scheduling::Tenant;

/// All group coordinators of this broker.
pub(crate) type Groups = CoordinatorMap<group::Coordinator>;

impl Groups {
    /// Sends a request to its group's coordinator. The reply comes once it is safe to send. There
    /// is always a reply: if there is no coordinator, it is an error.
    pub fn call<A: TypedRequest>(
        &self,
        request: A,
    ) -> impl Future<Output = A::Reply> + Send + use<A> {
        let request: Request = request.into();
        let group = request.group().expect("the request is about one group");
        let coordinator = self.of(group);
        answer::<A>(self.call_at(coordinator, |ticket| Input::Request(ticket, request)))
    }

    /// Asks every coordinator for its groups.
    pub fn call_all(
        &self,
        list: &ListGroups,
    ) -> Vec<impl Future<Output = ListGroupsReply> + Send + use<>> {
        let send = |coordinator| {
            let request = list.clone().into();
            let reply = self.call_at(Some(coordinator), |ticket| Input::Request(ticket, request));
            answer::<ListGroups>(reply)
        };
        self.all().into_iter().map(send).collect()
    }

    /// Asks the coordinators of these groups to describe them, with one request for each
    /// coordinator. Groups whose coordinator is on another broker are left out.
    pub(super) fn sample(
        &self,
        ids: Vec<GroupId>,
    ) -> Vec<impl Future<Output = Result<Vec<SampledGroup>, ApiError>> + Send + use<>> {
        let mut by_partition = BTreeMap::<PartitionIndex, Vec<GroupId>>::new();
        for id in ids {
            if let Some(coordinator) = self.of(&id) {
                by_partition.entry(coordinator.hosted.id.partition).or_default().push(id);
            }
        }
        let mut replies = Vec::new();
        for (partition, groups) in by_partition {
            let request = SampleGroups { groups }.into();
            let reply = self.call_at(self.at(partition), |ticket| Input::Request(ticket, request));
            replies.push(answer::<SampleGroups>(reply));
        }
        replies
    }

    /// Asks the group coordinator in this partition to commit or abort the offsets that a
    /// transaction has staged there.
    pub(crate) fn end_staged(
        &self,
        partition: PartitionIndex,
        ended: EndStaged,
    ) -> impl Future<Output = ErrorCode> + Send + use<> {
        let request = ended.into();
        answer::<EndStaged>(
            self.call_at(self.at(partition), |ticket| Input::Request(ticket, request)),
        )
    }
}

impl Coordinators {
    /// Returns the recent dropouts from the groups that this broker coordinates, sorted by group.
    pub(crate) fn dropouts(&self) -> Vec<Dropouts> {
        let now = self.node.platform.clock.instant();
        let mut all = Vec::new();
        for coordinator in self.groups.all() {
            // Each attempt would block this thread while the disk is slow.
            if !coordinator.hosted.monitor().is_hung() {
                all.extend(
                    coordinator.inspect(|machine| machine.dropouts(now)).unwrap_or_default(),
                );
            }
        }
        all.sort_by(|a, b| a.group.cmp(&b.group));
        all
    }

    /// Like [`Groups::call`], for a client. Its tenant reserves memory for the growth of the group,
    /// and gets an error that clients retry if it cannot.
    pub(crate) fn call_group<A: TypedRequest>(
        &self,
        tenant: &Tenant,
        request: A,
    ) -> impl Future<Output = A::Reply> + Send + use<A> {
        let request: Request = request.into();
        let group = request.group().expect("the request is about one group");
        let groups = &self.groups;
        let coordinator = groups.of(group);
        let has_headroom = |machine: &group::Coordinator, input: &Input| {
            let Input::Request(_, request) = input else { return true };
            let more = machine.growth(request);
            request.group().is_none_or(|id| groups.reservations.grow(id.shared(), more, tenant))
        };
        answer::<A>(groups.call_if(
            coordinator,
            |ticket| Input::Request(ticket, request),
            has_headroom,
        ))
    }
}

/// Waits for replies one after the other. `join_all` polls all of them whenever one arrives,
/// which takes quadratic time: for the offsets of 110,000 groups it took five seconds.
pub async fn await_sequentially<T>(
    replies: impl IntoIterator<Item = impl Future<Output = T>>,
) -> Vec<T> {
    let mut answers = Vec::new();
    for reply in replies {
        answers.push(reply.await);
    }
    answers
}

async fn answer<A: TypedRequest>(reply: oneshot::Receiver<Output>) -> A::Reply {
    let reply = reply.await.expect("a coordinator answers every ticket").reply;
    A::reply(reply).expect("the reply has the type of the request")
}
