//! A snapshot of a cluster: its metadata, compared with the brokers that actually respond.
//!
//! Only the active controller changes the metadata. Without one, a broker keeps describing the
//! cluster as it was before the failure, with dead brokers as leaders and in-sync replicas. The
//! snapshot then counts the brokers that do not respond as down.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use client::address::Address;
use client::admin::{Admin, Quorum, QuorumReplica, RegisteredBroker, call_extension};
use client::cluster::{
    Broker, Cluster, ClusterOptions, ClusterView, ConnectionType, TopicSelection,
};
use client::connection::Connection;
use client::error::Error;
use client::health::{NodeFacts, Replicas, UnavailableBroker, Voter, no_broker_reaches_controller};
use client::warnings::{Facts, Replication, Topic, Warning};
use futures::future::{join_all, select_ok};
use protocol::extension::{ListPeerFailures, PeerFailure};
use protocol::ids::NodeId;
use tokio::time::timeout;

use crate::commands::topic::facts::{Reassignments, TopicConfigs};

/// The time after which a broker that does not respond counts as down. A health check must not hang
/// on such a broker.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// The time after which a silent voter counts as down. Voters fetch several times per second.
const VOTER_SILENT_MS: i64 = 3_000;

/// The state of a cluster.
#[derive(Debug)]
pub(crate) struct ClusterSnapshot {
    pub(crate) view: Arc<ClusterView>,
    /// The brokers that the metadata lists as live, but that do not respond.
    pub(crate) unreachable: BTreeMap<NodeId, Unreachable>,
    /// The registered brokers that are fenced.
    pub(crate) fenced: Result<Vec<RegisteredBroker>, Error>,
    /// The failures that each responding broker has with other nodes. Fenced brokers are asked too.
    pub(crate) peer_failures: BTreeMap<NodeId, Vec<PeerFailure>>,
    /// The number of brokers, including those that are down.
    pub(crate) broker_count: usize,
    /// The active controller, if there is one.
    pub(crate) controller: Result<Option<NodeId>, Error>,
    /// The voters of the quorum, if they are known.
    pub(crate) voters: Vec<Voter>,
    pub(crate) reassignments: Reassignments,
}

/// The reason why a broker does not respond.
#[derive(Debug)]
pub(crate) struct Unreachable {
    pub(crate) detail: String,
    pub(crate) advice: Option<String>,
    /// True if the broker is running, but a TLS certificate was rejected.
    pub(crate) is_about_certificate: bool,
}

impl ClusterSnapshot {
    /// Takes a snapshot of the cluster. Fails only if no broker returns the metadata.
    pub(crate) async fn of(admin: &Admin) -> Result<Self, Error> {
        let view = admin.cluster().refresh(TopicSelection::All).await?;
        let partitions = view.topics.values().flat_map(|topic| &topic.partitions);
        let all_in_sync = partitions.map(Replicas::of).all(Replicas::are_all_in_sync);
        let (unreachable, peer_failures, reassignments) = tokio::join!(
            unreachable(admin, &view),
            Box::pin(peer_failures(admin)),
            Reassignments::fetch_unless(all_in_sync, admin)
        );
        // The quorum is described last: it has had time to notice the brokers that did not respond.
        let (described, quorum) = tokio::join!(admin.describe_cluster(), admin.quorum());
        // An isolated broker omits itself from its Metadata responses.
        let registered = described.iter().flat_map(|cluster| &cluster.brokers).map(|one| &one.id);
        let brokers: BTreeSet<NodeId> = view.brokers.keys().chain(registered).copied().collect();
        let fenced = described
            .map(|cluster| cluster.brokers.into_iter().filter(|broker| broker.fenced).collect());
        let voters = quorum.as_ref().map(|quorum| voters(quorum, &brokers)).unwrap_or_default();
        let mut snapshot = Self {
            view,
            unreachable,
            fenced,
            peer_failures: peer_failures
                .into_iter()
                .map(|(broker, failures)| (broker.id, failures))
                .collect(),
            broker_count: brokers.len(),
            controller: Ok(None),
            voters,
            reassignments,
        };
        snapshot.controller = match quorum {
            Ok(_) if no_broker_reaches_controller(&snapshot.peer_failures) => Ok(None),
            Ok(quorum) => Ok(quorum.leader.filter(|_| snapshot.has_majority(&quorum))),
            Err(Error::Unsupported { .. }) => Ok(snapshot.view.controller),
            Err(error) => Err(error),
        };
        Ok(snapshot)
    }

    /// Returns the live brokers that respond.
    pub(crate) fn responding(&self) -> impl Iterator<Item = &Broker> {
        self.view.brokers.values().filter(|broker| !self.unreachable.contains_key(&broker.id))
    }

    /// Returns the facts for the diagnosis of outages.
    pub(crate) fn node_facts(&self) -> NodeFacts {
        NodeFacts {
            observer: "this machine".into(),
            broker_count: self.broker_count,
            unavailable: self.unavailable().into_values().collect(),
            lacks_controller: self.lacks_controller(),
            voters: self.voters.clone(),
            controller: self.controller.as_ref().ok().copied().flatten(),
            peer_failures: self.peer_failures.clone(),
        }
    }

    /// Returns the warnings about the replication of topics. Without their settings, these are only
    /// about the number of replicas.
    pub(crate) fn replication_warnings(&self, configs: Option<&TopicConfigs>) -> Vec<Warning> {
        let mut facts = Facts { brokers: self.broker_count, ..Facts::default() };
        for topic in self.view.topics.values() {
            let replicas =
                topic.partitions.iter().map(|one| self.reassignments.replicas(topic, one));
            let Some(factor) = replicas.map(Replicas::factor).min() else { continue };
            let min_in_sync = configs.and_then(|configs| configs.min_in_sync(&topic.name));
            let replication = Replication { factor, min_in_sync };
            facts.topics.push(Topic { name: topic.name.to_string(), replication });
        }
        facts.warnings()
    }

    /// Returns the brokers that are fenced or do not respond.
    fn unavailable(&self) -> BTreeMap<NodeId, UnavailableBroker> {
        let mut unavailable = BTreeMap::new();
        let mut add = |id, address: String, rack, is_fenced| {
            let responds = is_fenced && self.peer_failures.contains_key(&id);
            let broker =
                UnavailableBroker { id, address, rack, is_fenced, responds, fenced_since: None };
            unavailable.insert(id, broker);
        };
        for broker in self.view.brokers.values() {
            if self.unreachable.contains_key(&broker.id) {
                add(broker.id, broker.address.to_string(), broker.rack.clone(), false);
            }
        }
        for broker in self.fenced.iter().flatten() {
            add(broker.id, broker.address.to_string(), broker.rack.clone(), true);
        }
        unavailable
    }

    /// Returns whether the cluster is known to have no active controller.
    pub(crate) fn lacks_controller(&self) -> bool {
        matches!(self.controller, Ok(None))
    }

    /// Returns whether a broker is down although the metadata lists it as live. With an active
    /// controller the metadata is current, and the broker may only be unreachable from this
    /// machine.
    pub(crate) fn is_stale(&self, broker: NodeId) -> bool {
        self.lacks_controller() && self.unreachable.contains_key(&broker)
    }

    /// A node keeps naming a leader for some time after it has lost its majority.
    fn has_majority(&self, quorum: &Quorum) -> bool {
        let unavailable = self.unavailable();
        let is_up = |voter: &&QuorumReplica| {
            !unavailable.contains_key(&voter.node) || has_fetched_recently(quorum, voter)
        };
        quorum.voters.iter().filter(is_up).count() > quorum.voters.len() / 2
    }
}

fn voters(quorum: &Quorum, brokers: &BTreeSet<NodeId>) -> Vec<Voter> {
    // Only a leader knows the times of fetches, and Kafka reports them only since 3.3.
    let has_times = quorum.voters.iter().any(|voter| voter.last_fetch.is_some());
    let mut voters = Vec::new();
    for voter in &quorum.voters {
        let is_follower = quorum.leader.is_some_and(|leader| leader != voter.node);
        voters.push(Voter {
            id: voter.node,
            is_broker: brokers.contains(&voter.node),
            is_silent: has_times && is_follower && !has_fetched_recently(quorum, voter),
        });
    }
    voters
}

/// Returns whether the leader of the quorum has recently heard from a voter.
pub(super) fn has_fetched_recently(quorum: &Quorum, voter: &QuorumReplica) -> bool {
    let newest = quorum.voters.iter().filter_map(|voter| voter.last_fetch).max();
    let silent_ms = voter.last_fetch.zip(newest).map(|(last, newest)| newest.get() - last.get());
    silent_ms.is_some_and(|silent_ms| silent_ms <= VOTER_SILENT_MS)
}

/// Connects to each live broker at its advertised address, and returns those that do not respond.
pub(super) async fn unreachable(
    admin: &Admin,
    view: &ClusterView,
) -> BTreeMap<NodeId, Unreachable> {
    let probe = async |(id, broker): (&NodeId, &Broker)| {
        let connecting = admin.cluster().node(*id, ConnectionType::Ordinary);
        let error = match timeout(CONNECT_TIMEOUT, connecting).await {
            Ok(Ok(_)) => return None,
            Ok(Err(error)) => Some(error),
            Err(_) => None,
        };
        let is_about_certificate = error.as_ref().is_some_and(Error::is_about_certificate);
        let (detail, advice) = match error {
            // The usual advice is about a wrong bootstrap address.
            Some(error @ Error::Unreachable { .. }) if !is_about_certificate => {
                (error.to_string(), None)
            }
            Some(error) => (error.to_string(), error.advice()),
            None => (format!("broker {id} does not respond at {}", broker.address), None),
        };
        Some((*id, Unreachable { detail, advice, is_about_certificate }))
    };
    join_all(view.brokers.iter().map(probe)).await.into_iter().flatten().collect()
}

/// Asks all registered brokers which nodes they cannot reach. Returns those that respond.
async fn peer_failures(admin: &Admin) -> Vec<(RegisteredBroker, Vec<PeerFailure>)> {
    let Ok(described) = admin.describe_cluster().await else { return Vec::new() };
    let ask = async |broker: RegisteredBroker| {
        let failures = failures_at(admin.cluster().options(), &broker.address).await?;
        Some((broker, failures))
    };
    join_all(described.brokers.into_iter().map(ask)).await.into_iter().flatten().collect()
}

/// Returns the failures of the broker at this address, or `None` if it does not respond.
async fn failures_at(options: &ClusterOptions, address: &Address) -> Option<Vec<PeerFailure>> {
    let asking = async {
        let connecting =
            Connection::connect(&*options.platform.connector, address, &options.connection);
        Some(failures_over(&connecting.await.ok()?).await)
    };
    timeout(CONNECT_TIMEOUT, asking).await.ok()?
}

/// Kafka does not know the request, and a user may lack the permission. Other checks report that.
async fn failures_over(connection: &Connection) -> Vec<PeerFailure> {
    let listed = call_extension(connection, &ListPeerFailures {}, "list failures").await;
    listed.unwrap_or_default()
}

fn lacks_controller(failures: &[PeerFailure]) -> bool {
    failures.iter().any(|failure| failure.broker.is_none())
}

/// Returns a new client that begins with a broker that responds and, if there is one, that reaches
/// the active controller. An isolated broker describes the cluster as it was before.
pub(crate) async fn responsive_admin(cluster: &Cluster) -> Admin {
    let admin = first_responding(cluster).await;
    let Ok(connection) = admin.cluster().any().await else { return admin };
    let failures = timeout(CONNECT_TIMEOUT, failures_over(&connection)).await;
    if !lacks_controller(&failures.unwrap_or_default()) {
        return admin;
    }
    let mut options = admin.cluster().options().clone();
    let mut brokers = Box::pin(peer_failures(&admin)).await.into_iter();
    let Some((connected, _)) = brokers.find(|(_, failures)| !lacks_controller(failures)) else {
        return admin;
    };
    options.bootstrap.retain(|address| *address != connected.address);
    options.bootstrap.insert(0, connected.address);
    Admin::new(Cluster::lazily(options))
}

/// Returns a new client that begins with the first address to respond, among the bootstrap
/// addresses and the brokers that `cluster` knows. A client tries its addresses in order, and would
/// wait for each broker that hangs.
async fn first_responding(cluster: &Cluster) -> Admin {
    let given = cluster.options();
    let view = cluster.view();
    let mut options = given.clone();
    let known = view.brokers.values().map(|broker| &broker.address);
    options.bootstrap.extend(known.filter(|address| !given.bootstrap.contains(address)).cloned());
    if options.bootstrap.len() > 1 {
        let attempts = options.bootstrap.iter().enumerate().map(|(at, address)| {
            let connecting =
                Connection::connect(&*given.platform.connector, address, &given.connection);
            Box::pin(async move { connecting.await.map(|_| at) })
        });
        let first = select_ok(attempts).await.map_or(0, |(first, _)| first);
        options.bootstrap.swap(0, first);
    }
    Admin::new(Cluster::lazily(options))
}
