//! A snapshot: the state of the whole cluster at one moment, from the metadata and the reports of
//! the brokers.
//!
//! Only an active controller fences brokers and changes leaders. Without one the metadata is out of
//! date, so a snapshot also counts the brokers that do not respond as down.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::metadata::{self, Image, Topic};
use protocol::ids::{NodeId, TimestampMs, TopicPartition};
use protocol::replication::effective_min_in_sync;
use raft::{QuorumInfo, RaftHost};
use server::Broker;

use super::condition::{self, UnhealthyPartition};
use super::observer::{Observer, PeerQuery, PeerResponse, query_all};
use super::report::Report;

/// The time after which a voter that has not responded to the active controller counts as down.
const VOTER_SILENCE_MAX: Duration = Duration::from_secs(5);

/// The maximum number of partitions to go through on a thread that also serves clients.
const INLINE_PARTITIONS_MAX: usize = 1_000;

/// The state of the whole cluster at one moment.
#[derive(Debug, Default)]
pub(crate) struct ClusterSnapshot {
    /// The node that took the snapshot.
    pub(crate) here: NodeId,
    pub(crate) taken: TimestampMs,
    pub(crate) image: Arc<Image>,
    pub(crate) quorum: QuorumInfo,
    /// The active controller, if it responds to this node.
    pub(crate) controller: Option<NodeId>,
    /// The voters of the quorum, each with `true` if the active controller does not hear from it.
    pub(crate) voters: Vec<(NodeId, bool)>,
    /// True if no other node has been heard from for a session timeout, and they may still be
    /// running.
    pub(crate) is_isolated: bool,
    /// The registered brokers, sorted by id.
    pub(crate) members: Vec<Member>,
    pub(crate) partitions: usize,
    /// The partitions that are not healthy: the worst first, and those of users before internal
    /// ones.
    pub(crate) unhealthy: Vec<UnhealthyPartition>,
}

/// A registered broker.
#[derive(Debug, Default)]
pub(crate) struct Member {
    pub(crate) id: NodeId,
    /// The host and port of its first listener.
    pub(crate) address: String,
    pub(crate) rack: Option<Arc<str>>,
    pub(crate) status: Status,
    /// True if this node's request got neither an answer nor a refusal. The broker may be running
    /// behind a broken link.
    pub(crate) has_timed_out: bool,
    /// The time at which it was fenced, if any broker that responds has seen that.
    pub(crate) fenced_since: Option<TimestampMs>,
    pub(crate) leaders: usize,
    pub(crate) replicas: usize,
    /// The number of its replicas that are not in sync, without those that a reassignment is still
    /// copying.
    pub(crate) behind: usize,
    pub(crate) report: Option<Report>,
}

/// The status of a broker.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Status {
    #[default]
    Up,
    /// It is handing over its partitions.
    Stopping,
    /// The controller has found that it cannot write, or that other brokers cannot reach it.
    ReadOnly,
    /// It responds, but the controller has fenced it.
    Fenced,
    /// It does not respond to this node, but the active controller has not fenced it.
    Unresponsive,
    /// It does not respond, and it is fenced or there is no controller that could fence it.
    Down,
}

impl ClusterSnapshot {
    /// Asks all brokers and the active controller.
    pub(crate) async fn take(observer: Arc<Observer>, broker: Arc<Broker>) -> Option<Self> {
        let (answers, quorum) = tokio::join!(
            query_all::<Report>(&observer, &broker, &PeerQuery::Report),
            broker.controller().describe_quorum()
        );
        broker.blocking(move |broker| Self::of(broker, answers, quorum)).await.ok()
    }

    fn of(
        broker: &Broker,
        answers: Vec<(NodeId, PeerResponse<Report>)>,
        quorum: QuorumInfo,
    ) -> Self {
        let image = broker.image();
        // The controller may answer requests even though its metadata updates no longer reach this
        // node.
        let controller =
            confirmed_leader(&quorum).filter(|_| !broker.peers().are_controllers_silent());
        let is_broker = broker.config().node.process_roles.broker;
        let members = answers.into_iter().filter_map(|(id, answer)| {
            let registered = image.brokers().get(id)?;
            // A node that is only a controller may lack the settings to connect to brokers.
            let may_connect = is_broker || controller.is_none() || registered.fenced;
            let has_timed_out = matches!(answer, PeerResponse::TimedOut);
            let is_unresponsive =
                (has_timed_out || matches!(answer, PeerResponse::Failed)) && may_connect;
            let status = Status::of(registered, is_unresponsive, controller.is_some());
            Some(Member { has_timed_out, ..Member::new(registered, status, answer.into_answer()) })
        });
        let voters = quorum.voters.iter().map(|voter| {
            let is_silent = voter.heard_ago().is_none_or(|ago| ago > VOTER_SILENCE_MAX);
            (voter.id, is_silent && controller.is_some_and(|active| active != voter.id))
        });
        let mut snapshot = Self {
            here: broker.node_id(),
            taken: broker.wall_time(),
            controller,
            voters: voters.collect(),
            is_isolated: broker.peers().is_cut_off(),
            members: members.collect(),
            partitions: image.topics().partition_count(),
            unhealthy: Vec::new(),
            image: Arc::clone(&image),
            quorum,
        };
        snapshot.set_fenced_since();
        for topic in image.topics().iter() {
            snapshot.count_replicas(topic);
            snapshot.find_unhealthy_partitions(broker, topic);
        }
        snapshot.unhealthy.sort_by_key(UnhealthyPartition::rank);
        snapshot
    }

    /// Runs work whose cost grows with the number of partitions. In a large cluster, other tasks
    /// move to another thread meanwhile.
    pub(crate) fn work<T>(&self, broker: &Broker, work: impl FnOnce() -> T) -> T {
        broker.platform().workers.block_in_place_if(self.partitions > INLINE_PARTITIONS_MAX, work)
    }

    /// Returns a broker by its id.
    pub(crate) fn member(&self, id: NodeId) -> Option<&Member> {
        self.members.get(self.position(id)?)
    }

    fn position(&self, id: NodeId) -> Option<usize> {
        self.members.binary_search_by_key(&id, |member| member.id).ok()
    }

    /// Returns the reports of the brokers that gave one.
    pub(crate) fn reports(&self) -> impl Iterator<Item = &Report> {
        self.members.iter().filter_map(|member| member.report.as_ref())
    }

    /// Returns whether a broker is down.
    pub(crate) fn is_down(&self, id: NodeId) -> bool {
        self.member(id).is_some_and(|member| member.status == Status::Down)
    }

    fn set_fenced_since(&mut self) {
        // A broker that was isolated learns of an outage late, so use the earliest time.
        let mut since = BTreeMap::new();
        for (id, at) in self.reports().flat_map(|report| &report.fenced_since) {
            since.entry(*id).and_modify(|known: &mut i64| *known = *at.min(known)).or_insert(*at);
        }
        for member in self.members.iter_mut().filter(|member| member.status != Status::Up) {
            member.fenced_since = since.get(&member.id.get()).copied().map(TimestampMs);
        }
    }

    fn count_replicas(&mut self, topic: &Topic) {
        for partition in &topic.partitions {
            for id in &*partition.replicas {
                let Some(at) = self.position(*id) else { continue };
                let member = &mut self.members[at];
                let is_new = partition.reassignment.adding.contains(id);
                member.replicas += 1;
                member.leaders += usize::from(partition.leader == Some(*id));
                member.behind += usize::from(!partition.isr.contains(id) && !is_new);
            }
        }
    }

    fn find_unhealthy_partitions(&mut self, broker: &Broker, topic: &Topic) {
        let min_in_sync = std::cell::LazyCell::new(|| {
            broker.partitions().resolve_topic(&broker.image(), &topic.name).min_insync_replicas
        });
        for (index, partition) in topic.numbered() {
            let leader = partition.leader.and_then(|id| self.member(id)?.report.as_ref());
            let usage = leader.and_then(|report| report.usage.as_ref()?.topics.get(&*topic.name));
            let found = condition::of_leader(partition, index, usage).or_else(|| {
                let min_isr =
                    || effective_min_in_sync(*min_in_sync, partition.original_replica_count());
                condition::of_replicas(partition, min_isr, |id| self.is_down(id))
            });
            let Some((condition, blamed)) = found else { continue };
            let id = TopicPartition { topic: topic.name.clone(), partition: index };
            self.unhealthy.push(UnhealthyPartition { id, condition, blamed });
        }
    }
}

/// Returns the active controller, if it responds to this node.
pub(crate) async fn active_controller(host: &RaftHost) -> Option<NodeId> {
    confirmed_leader(&host.describe_quorum().await)
}

/// Returns the leader if this is its own description. A follower remembers a dead leader, but does
/// not know the end of its log.
fn confirmed_leader(quorum: &QuorumInfo) -> Option<NodeId> {
    let leader = quorum.voters.iter().find(|voter| Some(voter.id) == quorum.leader)?;
    (leader.log_end_offset.get() >= 0).then_some(leader.id)
}

impl Member {
    fn new(registered: &metadata::Broker, status: Status, report: Option<Report>) -> Self {
        let endpoint = registered.endpoints.first();
        Self {
            id: registered.id,
            address: endpoint.map(|at| format!("{}:{}", at.host, at.port)).unwrap_or_default(),
            rack: registered.rack.clone(),
            status,
            report,
            ..Self::default()
        }
    }
}

impl Status {
    const fn of(
        registered: &metadata::Broker,
        is_unresponsive: bool,
        has_controller: bool,
    ) -> Self {
        match registered {
            _ if is_unresponsive && (registered.fenced || !has_controller) => Self::Down,
            metadata::Broker { shutting_down: true, .. } => Self::Stopping,
            metadata::Broker { fenced: true, .. } => Self::Fenced,
            metadata::Broker { read_only: true, .. } => Self::ReadOnly,
            _ if is_unresponsive => Self::Unresponsive,
            _ => Self::Up,
        }
    }
}
