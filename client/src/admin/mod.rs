//! The admin client: administrative operations on a cluster.
//!
//! Most calls return an outcome per item: the outer `Result` is about the request as a whole (no
//! broker answered), the inner ones are about each topic, group or partition.

mod acls;
mod authorized_operations;
mod cluster;
mod config_resources;
mod configs;
mod describe_topics;
mod dismissals;
mod elections;
mod extensions;
mod features;
mod groups;
mod hanging;
mod hanging_search;
mod inventory;
mod links;
mod log_dirs;
mod offsets;
mod partial;
mod producers;
mod queues;
mod quorum;
mod quotas;
mod reassignments;
mod records;
mod share_groups;
mod streams_groups;
mod tokens;
mod topics;
mod transactions;
mod unregister;
mod users;

use std::time::Duration;

use protocol::ErrorCode;
use protocol::fields::text;
use protocol::ids::NodeId;
use protocol::messages::BrokerId;

use crate::cluster::{Cluster, ConnectionType, TopicSelection};
use crate::connection::Connection;
use crate::error::Error;
use crate::wire::millis;

pub use crate::offsets::{
    CommitTimes, Committed, CommittedOffset, GroupOffsets, Isolation, ListedOffset, OffsetAt,
};
pub use acls::{Acl, AclFilter, PatternFilter};
pub use authorized_operations::AuthorizedOperations;
pub use cluster::{ClusterDescription, RegisteredBroker};
pub use config_resources::ConfigResourceKind;
pub use configs::{ConfigChange, ConfigEntry, ConfigSource, ConfigSynonym, Resource};
pub use describe_topics::{PartitionDescription, TopicDescription};
pub use elections::Election;
pub use extensions::{call_extension, merge_clients, merge_topics};
pub use features::{Feature, FeatureChange, Features, UpgradeType};
pub use groups::{GroupDescription, GroupMember, GroupType, ListedGroup};
pub use hanging::{OpenTransaction, open_transactions};
pub use inventory::{BrokerInventory, ClusterInventory};
pub use log_dirs::{LogDir, LogDirPartition};
pub use offsets::OffsetBounds;
pub use partial::PartialList;
pub use producers::{ActiveProducer, ProducersByPartition, TransactionInPartition};
pub use protocol::link::{
    LinkAction, LinkChange, LinkCheck, LinkDescription, LinkSetting, LinkSpec, LinkState, LinkUser,
    LinkedPartitionDescription, LinkedTopicDescription,
};
pub use queues::{QueueState, Queues};
pub use quorum::{Quorum, QuorumReplica, RaftVoter};
pub use quotas::{QuotaEntity, QuotaValues};
pub use reassignments::{Reassignment, ReplicationFactor, Target};
pub use share_groups::ShareOffset;
pub use tokens::DelegationToken;
pub use topics::{CreatedTopic, NewTopic};
pub use transactions::{ListedTransaction, TransactionDescription, TransactionFilter};
pub use users::{CredentialChange, Credentials};

/// An outcome for each of several items, in the order of the response.
pub type ItemResults<K, V> = Vec<(K, Result<V, Error>)>;

/// A handle for admin requests. Clones share the cluster.
#[derive(Clone, Debug)]
pub struct Admin {
    cluster: Cluster,
    /// The time that a broker may spend on a change before it answers REQUEST_TIMED_OUT.
    change_timeout: Duration,
}

impl Admin {
    /// Creates an admin client for the cluster.
    pub fn new(cluster: Cluster) -> Self {
        Self { cluster, change_timeout: Duration::from_secs(30) }
    }

    /// The cluster that this client administers.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    fn change_timeout_ms(&self) -> i32 {
        millis(self.change_timeout)
    }

    /// Makes a change that only a controller can make. Current brokers forward it, so any connected
    /// broker is asked first. If it answers NOT_CONTROLLER (as brokers with ZooKeeper do), the
    /// controller is looked up in the metadata and asked instead.
    async fn on_controller<T, F>(&self, change: impl Fn(Connection) -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>>,
    {
        let first = match change(self.cluster.any().await?).await {
            Err(error) if error.is_retriable() => error,
            done => return done,
        };
        if first.code() != Some(ErrorCode::NotController) {
            // Do not retry: the first attempt may have succeeded, and a retry could then fail with
            // a conflict.
            return Err(first);
        }
        self.cluster
            .retrying(|| async {
                let view = self.cluster.refresh(TopicSelection::Brokers).await?;
                let missing =
                    || Error::refused("find the controller", ErrorCode::NotController, None);
                let controller = view.controller.ok_or_else(missing)?;
                change(self.cluster.node(controller, ConnectionType::Ordinary).await?).await
            })
            .await
    }
}

/// Converts a broker id for the wire.
fn broker_id(id: NodeId) -> BrokerId {
    BrokerId(id.get())
}
