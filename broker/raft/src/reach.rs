//! Reach: an active controller that is cut off from some brokers hands over to a voter that is not.
//!
//! The controller fences a broker that it does not hear from, and cannot tell whether that broker
//! has failed, or only the link between them. So it asks the other voters. All of them measure in
//! the same way, with a call in each direction, and the leadership only moves to a voter that
//! reaches more brokers. A lasting fault therefore cannot move it in a circle.

use std::sync::Arc;
use std::time::Duration;

use engine::metadata::Image;
use futures::future::{join, join_all};
use platform::watch;
use protocol::ids::NodeId;
use tokio::time::{sleep, timeout};
use tracing::warn;

use super::check_quorum::Contact;
use super::commit::transfer_leadership;
use super::mailboxes::Mailboxes;
use super::message::{Message, Response};
use super::network::{MessageClass, Transport};
use super::quorum::{QuorumInfo, ReplicaInfo};
use super::state_machine::Raft;

/// The number of checks in a session timeout. It is also the fraction of it that a call may take.
const CHECKS: u32 = 9;

/// Measures which nodes this one can exchange messages with. Clones share their state.
#[derive(Clone)]
pub(crate) struct Reach {
    pub(crate) node: NodeId,
    pub(crate) quorum: watch::Receiver<QuorumInfo>,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) mailboxes: Mailboxes,
    /// `broker.session.timeout.ms`.
    pub(crate) session: Duration,
}

impl Reach {
    /// Returns those of these nodes that this one can call, and that can call it back.
    pub(crate) async fn reachable(&self, nodes: &[NodeId]) -> Vec<NodeId> {
        let quorum = self.quorum.borrow().clone();
        let members = quorum.voters.iter().chain(&quorum.observers);
        let asked = members.filter(|member| nodes.contains(&member.id));
        let answers = join_all(asked.map(|member| async {
            (member.id == self.node || self.is_reachable(member).await).then_some(member.id)
        }));
        let mut reached: Vec<NodeId> = answers.await.into_iter().flatten().collect();
        reached.sort_unstable();
        reached.dedup();
        reached
    }

    async fn is_reachable(&self, member: &ReplicaInfo) -> bool {
        let answer = self.call(member, MessageClass::Probes, &Message::CallBack, 1).await;
        matches!(answer, Some(Response::Accepted))
    }

    /// Calls the voter that has asked for it. Returns whether it has answered.
    pub(crate) async fn call_back(&self, sender: Option<NodeId>) -> bool {
        let quorum = self.quorum.borrow().clone();
        let Some(voter) = quorum.voters.iter().find(|voter| Some(voter.id) == sender) else {
            return false;
        };
        let answer = self.call(voter, MessageClass::Urgent, &Message::Describe, 1).await;
        matches!(answer, Some(Response::Described(_)))
    }

    /// Sends a message, and waits for its answer for this many check intervals.
    async fn call(
        &self,
        to: &ReplicaInfo,
        class: MessageClass,
        message: &Message,
        intervals: u32,
    ) -> Option<Response> {
        let bytes = message.encode(Some(to.directory_id), self.node);
        let limit = intervals * self.session / CHECKS;
        let answer = if to.endpoints.is_empty() {
            timeout(limit, self.mailboxes.send(to.directory_id, bytes)).await
        } else {
            timeout(limit, self.transport.call(&to.endpoints, class, bytes)).await
        };
        Response::decode(&answer.ok()?.ok()?).ok()
    }

    /// Hands over whenever this node leads, and another voter reaches more brokers. Runs for as
    /// long as the controller's loop.
    pub(crate) async fn watch(
        self,
        raft: Raft,
        images: watch::Receiver<Arc<Image>>,
        contact: Contact,
    ) {
        let mut quorums = self.quorum.clone();
        let leads =
            |quorum: &QuorumInfo| quorum.voters.len() > 1 && quorum.leader == Some(self.node);
        while quorums.wait_for(leads).await.is_ok() {
            sleep(self.session / CHECKS).await;
            let quorum = quorums.borrow().clone();
            let image = Arc::clone(&images.borrow());
            if !leads(&quorum) || !quorum.has_majority() {
                continue;
            }
            let suspects = self.suspects(&quorum, &image, &contact);
            if suspects.is_empty() {
                continue;
            }
            let reached = join(self.reachable(&suspects), self.ask_voters(&quorum, &suspects));
            let (own, others) = reached.await;
            if others.iter().all(|(_, reached)| reached.len() <= own.len()) {
                continue;
            }
            // A broker that starts or stops between two calls must not move the leadership, so
            // the comparison is repeated, with all nodes.
            sleep(self.session / CHECKS / 4).await;
            if let Some(successor) = self.better_voter(&quorum, &image).await
                && quorums.borrow().epoch == quorum.epoch
            {
                warn!(successor = %successor.id, "this controller cannot reach some brokers that another one can; handing over");
                transfer_leadership(&raft, successor.directory_id).await;
            }
        }
    }

    /// Returns the brokers that have not stopped, but that this leader does not hear from.
    fn suspects(&self, quorum: &QuorumInfo, image: &Image, contact: &Contact) -> Vec<NodeId> {
        let mut suspects = Vec::new();
        for member in quorum.voters.iter().chain(&quorum.observers) {
            let Some(broker) = image.brokers().get(member.id) else { continue };
            if member.id == self.node || broker.shutting_down {
                continue;
            }
            let has_stopped_calling =
                quorum.is_voter(member.id) && !contact.has_called(member.id, self.session / 3);
            if broker.fenced || !member.is_responsive() || has_stopped_calling {
                suspects.push(member.id);
            }
        }
        suspects
    }

    /// Returns the voter that reaches the most brokers, if those are more than this node reaches.
    async fn better_voter<'a>(
        &self,
        quorum: &'a QuorumInfo,
        image: &Image,
    ) -> Option<&'a ReplicaInfo> {
        let is_running = |id: NodeId| image.brokers().get(id).is_some_and(|it| !it.shutting_down);
        let count_brokers = |ids: &[NodeId]| ids.iter().filter(|id| is_running(**id)).count();
        let mut nodes: Vec<NodeId> = quorum.voters.iter().map(|voter| voter.id).collect();
        nodes.extend(image.brokers().iter().map(|broker| broker.id).filter(|id| is_running(*id)));

        let (own, others) = join(self.reachable(&nodes), self.ask_voters(quorum, &nodes)).await;
        let mut best = None;
        let mut best_count = count_brokers(&own);
        for (voter, reached) in others {
            let votes = reached.iter().filter(|id| quorum.is_voter(**id)).count();
            let can_be_elected = votes * 2 > quorum.voters.len();
            if can_be_elected && count_brokers(&reached) > best_count {
                best = Some(voter);
                best_count = count_brokers(&reached);
            }
        }
        best
    }

    /// Returns the other voters that answer, each with those of these nodes that it reaches.
    async fn ask_voters<'a>(
        &self,
        quorum: &'a QuorumInfo,
        nodes: &[NodeId],
    ) -> Vec<(&'a ReplicaInfo, Vec<NodeId>)> {
        let message = Message::FindReachable(nodes.to_vec());
        let others = quorum.voters.iter().filter(|it| it.id != self.node && it.is_responsive());
        let answers = join_all(others.map(|voter| async {
            // The voter's own calls may take one interval.
            match self.call(voter, MessageClass::Requests, &message, 2).await? {
                Response::Reachable(reached) => Some((&*voter, reached)),
                _ => None,
            }
        }));
        answers.await.into_iter().flatten().collect()
    }
}
