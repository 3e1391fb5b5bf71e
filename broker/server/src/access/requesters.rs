//! The principals that were recently allowed to change topics and configurations through this
//! broker.
//!
//! The metadata log does not record who asked for a change. The console finds that out by matching
//! its events with these entries.

use std::collections::VecDeque;
use std::sync::Arc;

use engine::machine::Instant;
use parking_lot::Mutex;
use protocol::ApiKey;
use protocol::acl::{Operation, ResourceType};
use serde::{Deserialize, Serialize};

use super::audit::{Client, Interface};

/// The maximum number of entries. The oldest ones are dropped.
const ENTRIES_MAX: usize = 1_000;

/// The length of the longest name that is kept. No topic has a longer one.
const NAME_BYTES_MAX: usize = 255;

/// The recent requests for changes, oldest first.
#[derive(Debug, Default)]
pub struct Requesters(Mutex<VecDeque<(Instant, Requested)>>);

/// An authorized request for a change. The request may still have failed.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Requested {
    /// The principal that requested the change.
    pub principal: Arc<str>,
    /// The kind of change.
    pub action: Action,
    /// The name of the topic or group; `None` for the cluster.
    pub name: Option<String>,
}

/// A kind of change.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum Action {
    /// Creating a topic.
    CreateTopic,
    /// Deleting a topic.
    DeleteTopic,
    /// Adding partitions to a topic.
    AddPartitions,
    /// Changing a configuration.
    Configure,
    /// Reassigning replicas.
    Reassign,
    /// An action that only a newer release knows.
    #[serde(other)]
    Unknown,
}

impl Requesters {
    /// Records that a client was authorized for a resource, if its request changes something.
    pub(super) fn record(
        &self,
        now: impl FnOnce() -> Instant,
        client: &Client,
        operation: Operation,
        (resource, name): (ResourceType, &str),
    ) {
        let Interface::Api(key) = client.interface else { return };
        let action = match key {
            ApiKey::CreateTopics => Action::CreateTopic,
            ApiKey::DeleteTopics => Action::DeleteTopic,
            ApiKey::CreatePartitions => Action::AddPartitions,
            ApiKey::AlterConfigs | ApiKey::IncrementalAlterConfigs => Action::Configure,
            ApiKey::AlterPartitionReassignments => Action::Reassign,
            _ => return,
        };
        let is_read_only = matches!(operation, Operation::Describe | Operation::DescribeConfigs);
        if is_read_only || name.len() > NAME_BYTES_MAX {
            return;
        }
        let name = (resource != ResourceType::Cluster).then(|| name.to_owned());
        let mut entries = self.0.lock();
        if entries.len() == ENTRIES_MAX {
            entries.pop_front();
        }
        let principal = Arc::clone(&client.principal);
        entries.push_back((now(), Requested { principal, action, name }));
    }

    /// Returns all entries.
    pub fn all(&self) -> Vec<(Instant, Requested)> {
        self.0.lock().iter().cloned().collect()
    }
}
