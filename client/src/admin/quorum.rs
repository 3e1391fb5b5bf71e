//! The metadata quorum: its leader and the progress of its members (KIP-595, KIP-836).

use protocol::ids::{NodeId, Offset, TimestampMs};
use protocol::messages::add_raft_voter_request::Listener as VoterListener;
use protocol::messages::describe_quorum_request::{PartitionData as RequestPartition, TopicData};
use protocol::messages::describe_quorum_response::{Listener, Node, PartitionData, ReplicaState};
use protocol::messages::{AddRaftVoterRequest, DescribeQuorumRequest, RemoveRaftVoterRequest};
use uuid::Uuid;

use super::{Admin, text};
use crate::boxed;
use crate::error::Error;

/// The topic name of the metadata log.
const METADATA_TOPIC: &str = "__cluster_metadata";

/// The state of the metadata log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quorum {
    /// The active controller.
    pub leader: Option<NodeId>,
    /// The leader epoch, which grows with each election.
    pub epoch: i32,
    /// The high watermark of the log.
    pub high_watermark: Offset,
    /// The voters.
    pub voters: Vec<QuorumReplica>,
    /// The observers: nodes that replicate the log but do not vote.
    pub observers: Vec<QuorumReplica>,
}

/// A member of the quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumReplica {
    /// `node.id` of a controller, or of a broker that replicates the log.
    pub node: NodeId,
    /// Its log end offset, as far as the leader knows.
    pub end: Option<Offset>,
    /// The time of its last fetch from the leader.
    pub last_fetch: Option<TimestampMs>,
    /// The last time at which it was caught up with the leader.
    pub last_caught_up: Option<TimestampMs>,
    /// The id of its log directory (KIP-853), or zero.
    pub directory: [u8; 16],
    /// Its endpoints for other controllers: listener name, host and port.
    pub endpoints: Vec<(String, String, u16)>,
}

impl Admin {
    /// Asks the active controller for the state of the metadata log.
    #[boxed]
    pub async fn quorum(&self) -> Result<Quorum, Error> {
        let partition = RequestPartition::default().with_partition_index(0);
        let topic = TopicData::default()
            .with_topic_name(text(METADATA_TOPIC).into())
            .with_partitions(vec![partition]);
        let request = &DescribeQuorumRequest::default().with_topics(vec![topic]);
        self.on_controller(|connection| async move {
            let response = connection.call(request).await?;
            let operation = || "describe the metadata quorum".to_owned();
            Error::check(response.error_code, response.error_message.as_deref(), operation)?;
            let missing =
                || Error::Invalid("the response does not contain the metadata partition".into());
            let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
            let partition = partitions.next().ok_or_else(missing)?;
            Error::check(partition.error_code, partition.error_message.as_deref(), operation)?;
            Ok(quorum(partition, &response.nodes))
        })
        .await
    }

    /// Returns the active controller. The Metadata response does not identify it: in a KRaft
    /// cluster, the response names a broker, since any broker forwards requests to the controller
    /// (KIP-590).
    #[boxed]
    pub async fn active_controller(&self) -> Result<Option<NodeId>, Error> {
        match self.quorum().await {
            Err(Error::Unsupported { .. }) => Ok(self.cluster.view().controller),
            quorum => Ok(quorum?.leader),
        }
    }
}

/// A controller to add to or remove from the voters (KIP-853).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RaftVoter {
    /// Its `node.id`.
    pub node: NodeId,
    /// The id of its metadata log directory, from the `meta.properties` there.
    pub directory: [u8; 16],
}

impl Admin {
    /// Adds a running controller to the voters. `endpoints` are its listeners for other
    /// controllers, each with a listener name.
    #[boxed]
    pub async fn add_voter(
        &self,
        voter: &RaftVoter,
        endpoints: &[(String, String, u16)],
    ) -> Result<(), Error> {
        let listener = |(name, host, port): &(String, String, u16)| {
            VoterListener::default().with_name(text(name)).with_host(text(host)).with_port(*port)
        };
        let request = &AddRaftVoterRequest::default()
            .with_cluster_id(None)
            .with_voter_id(voter.node.get())
            .with_voter_directory_id(Uuid::from_bytes(voter.directory))
            .with_listeners(endpoints.iter().map(listener).collect())
            .with_timeout_ms(self.change_timeout_ms());
        self.on_controller(|connection| async move {
            let response = connection.call(request).await?;
            let operation = || format!("add controller {} to the voters", voter.node);
            Error::check(response.error_code, response.error_message.as_deref(), operation)
        })
        .await
    }

    /// Removes a controller from the voters.
    #[boxed]
    pub async fn remove_voter(&self, voter: &RaftVoter) -> Result<(), Error> {
        let request = &RemoveRaftVoterRequest::default()
            .with_cluster_id(None)
            .with_voter_id(voter.node.get())
            .with_voter_directory_id(Uuid::from_bytes(voter.directory));
        self.on_controller(|connection| async move {
            let response = connection.call(request).await?;
            let operation = || format!("remove controller {} from the voters", voter.node);
            Error::check(response.error_code, response.error_message.as_deref(), operation)
        })
        .await
    }
}

fn quorum(partition: &PartitionData, nodes: &[Node]) -> Quorum {
    let replicas =
        |states: &[ReplicaState]| states.iter().map(|state| replica(state, nodes)).collect();
    Quorum {
        leader: Some(NodeId(partition.leader_id.0)).filter(|id| id.get() >= 0),
        epoch: partition.leader_epoch,
        high_watermark: Offset(partition.high_watermark),
        voters: replicas(&partition.current_voters),
        observers: replicas(&partition.observers),
    }
}

fn replica(state: &ReplicaState, nodes: &[Node]) -> QuorumReplica {
    let node = nodes.iter().find(|node| node.node_id == state.replica_id);
    let endpoint =
        |listener: &Listener| (listener.name.to_string(), listener.host.to_string(), listener.port);
    let known = |number: i64| Some(number).filter(|number| *number >= 0);
    QuorumReplica {
        node: NodeId(state.replica_id.0),
        end: known(state.log_end_offset).map(Offset),
        last_fetch: known(state.last_fetch_timestamp).map(TimestampMs),
        last_caught_up: known(state.last_caught_up_timestamp).map(TimestampMs),
        directory: *state.replica_directory_id.as_bytes(),
        endpoints: node
            .map(|node| node.listeners.iter().map(endpoint).collect())
            .unwrap_or_default(),
    }
}
