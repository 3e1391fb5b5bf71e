//! The quorum: its leader, its voters, and their progress.

use std::sync::Arc;
use std::time::Duration;

use engine::metadata::Endpoint;
use engine::metadata::codec::{CodecError, Field, Reader, structs};
use openraft::metrics::SerdeInstant;
use openraft::{AsyncRuntime, Instant as _};
use protocol::ids::{NodeId, Offset};
use storage::dir::DirectoryId;

use super::addresses::Addresses;
use super::runtime::Runtime;
use super::types::Metrics;

type Instant = <Runtime as AsyncRuntime>::Instant;

/// The maximum time without a response from a majority before this node stops acting as the active
/// controller. After that the majority may have elected another controller, which fences the
/// brokers that can reach only this node.
pub const CHECK_QUORUM_TIMEOUT: Duration = Duration::from_secs(2);

/// The maximum age of a timestamp in a message: one month. A greater age is capped when the message
/// is decoded.
const AGE_MAX_MS: u64 = 30 * 24 * 60 * 60 * 1_000;

/// The state of the quorum, as returned by DescribeQuorum.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QuorumInfo {
    /// The active controller.
    pub leader: Option<NodeId>,
    /// Its term.
    pub epoch: i32,
    /// Entries below this offset are committed and applied on this node.
    pub high_watermark: Offset,
    /// The voters.
    pub voters: Vec<ReplicaInfo>,
    /// The non-voting members.
    pub observers: Vec<ReplicaInfo>,
}

/// The progress of a member of the quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaInfo {
    /// The node.
    pub id: NodeId,
    /// The directory of its log, which identifies the member (KIP-853).
    pub directory_id: DirectoryId,
    /// The addresses of its controller listener.
    pub endpoints: Arc<[Endpoint]>,
    /// The offset after its last entry; −1 if unknown. Only the leader knows it for other members.
    pub log_end_offset: Offset,
    /// The time of its last response to the leader. Only known to the leader, and not for itself.
    last_heard: Option<Instant>,
    /// The last time at which it was caught up with the leader. Only known to the leader.
    last_caught_up: Option<Instant>,
}

impl ReplicaInfo {
    /// Creates a member without known progress.
    #[cfg(test)]
    pub(crate) fn without_progress(id: NodeId, directory_id: DirectoryId) -> Self {
        let endpoints = Arc::from([]);
        let log_end_offset = Offset(-1);
        Self { id, directory_id, endpoints, log_end_offset, last_heard: None, last_caught_up: None }
    }

    /// Returns the time since its last response to the leader, if known.
    pub fn heard_ago(&self) -> Option<Duration> {
        self.last_heard.map(|at| at.elapsed())
    }

    /// Returns whether it has recently responded to the leader.
    pub(crate) fn is_responsive(&self) -> bool {
        self.heard_ago().is_some_and(|ago| ago <= CHECK_QUORUM_TIMEOUT)
    }

    /// Returns the time since it was last caught up with the leader, if known.
    pub fn caught_up_ago(&self) -> Option<Duration> {
        self.last_caught_up.map(|at| at.elapsed())
    }
}

impl QuorumInfo {
    /// Returns the voter that is the leader.
    pub(crate) fn leading(&self) -> Option<&ReplicaInfo> {
        self.voters.iter().find(|voter| Some(voter.id) == self.leader)
    }

    /// Returns whether this node is a voter.
    pub(crate) fn is_voter(&self, node: NodeId) -> bool {
        self.voters.iter().any(|voter| voter.id == node)
    }

    /// Returns the state to report to others. Omits a leader without a majority: it cannot decide
    /// anything, and may have been replaced.
    pub(crate) fn reported_by(mut self, node: NodeId) -> Self {
        if self.leader == Some(node) && !self.has_majority() {
            self.leader = None;
        }
        self
    }

    /// Returns whether a majority of voters has recently responded to this node. Meaningful only on
    /// the leader.
    pub(crate) fn has_majority(&self) -> bool {
        self.responsive_voters() * 2 > self.voters.len()
    }

    /// Returns the number of voters that have recently responded to this node, including itself.
    /// Meaningful only on the leader.
    pub fn responsive_voters(&self) -> usize {
        let is_responsive =
            |voter: &&ReplicaInfo| Some(voter.id) == self.leader || voter.is_responsive();
        self.voters.iter().filter(is_responsive).count()
    }

    /// Returns the current state. `before` is the previous one.
    pub(crate) fn of(metrics: &Metrics, addresses: &Addresses, before: &Self) -> Self {
        let membership = metrics.membership_config.membership();
        let leader = metrics.current_leader.and_then(|leader| membership.get_node(&leader));
        Self {
            leader: leader.map(|leader| leader.node_id),
            epoch: metrics.current_term.try_into().unwrap_or(i32::MAX),
            high_watermark: end(metrics.last_applied.map(|last| last.index)),
            voters: replicas(metrics, addresses, true, &before.voters),
            observers: replicas(metrics, addresses, false, &before.observers),
        }
    }
}

fn replicas(
    metrics: &Metrics,
    addresses: &Addresses,
    voters: bool,
    before: &[ReplicaInfo],
) -> Vec<ReplicaInfo> {
    let membership = metrics.membership_config.membership();
    let is_voter =
        |id: &DirectoryId| membership.get_joint_config().iter().any(|set| set.contains(id));
    let members = membership.nodes().filter(|(id, _)| is_voter(id) == voters);
    let replicas = members.map(|(id, member)| {
        let before = before.iter().find(|replica| replica.directory_id == *id);
        replica(*id, member.node_id, addresses.learn(*id, member), metrics, before)
    });
    let mut replicas: Vec<_> = replicas.collect();
    replicas.sort_by_key(|replica| replica.id);
    replicas
}

fn replica(
    id: DirectoryId,
    node: NodeId,
    endpoints: Arc<[Endpoint]>,
    metrics: &Metrics,
    before: Option<&ReplicaInfo>,
) -> ReplicaInfo {
    let matched = || metrics.replication.as_ref()?.get(&id).map(|last| last.map(|last| last.index));
    let leader_end = end(metrics.last_log_index);
    let log_end_offset =
        if id == metrics.id { leader_end } else { matched().map_or(Offset(-1), end) };
    let heartbeat = || metrics.heartbeat.as_ref()?.get(&id).copied().flatten();
    let last_heard = heartbeat().map(SerdeInstant::into_inner);
    let last_caught_up = if log_end_offset == leader_end {
        last_heard
    } else {
        last_heard.and(before.and_then(|before| before.last_caught_up))
    };
    ReplicaInfo {
        id: node,
        directory_id: id,
        endpoints,
        log_end_offset,
        last_heard,
        last_caught_up,
    }
}

/// Returns the offset after the entry at `last`.
fn end(last: Option<u64>) -> Offset {
    Offset(last.map_or(0, |index| i64::try_from(index).map_or(i64::MAX, |index| index + 1)))
}

/// Encodes a time as its age in milliseconds, since the clocks of machines differ.
fn put_age(at: Option<Instant>, out: &mut Vec<u8>) {
    at.map(|at| u64::try_from(at.elapsed().as_millis()).unwrap_or(u64::MAX)).put(out);
}

fn take_age(input: &mut Reader<'_>) -> Result<Option<Instant>, CodecError> {
    let age: Option<u64> = Field::take(input)?;
    Ok(age.map(|age| Instant::now() - Duration::from_millis(age.min(AGE_MAX_MS))))
}

impl Field for ReplicaInfo {
    fn put(&self, out: &mut Vec<u8>) {
        self.id.put(out);
        self.directory_id.put(out);
        self.endpoints.put(out);
        self.log_end_offset.put(out);
        put_age(self.last_heard, out);
        put_age(self.last_caught_up, out);
    }
    fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self {
            id: Field::take(input)?,
            directory_id: Field::take(input)?,
            endpoints: Field::take(input)?,
            log_end_offset: Field::take(input)?,
            last_heard: take_age(input)?,
            last_caught_up: take_age(input)?,
        })
    }
}

structs! {
    QuorumInfo { leader, epoch, high_watermark, voters, observers }
}
