//! The controller: the state machine that manages the cluster's metadata.
//!
//! Every change to topics, partitions, configuration, brokers and producer ids is a [`Request`] to
//! the active controller. The controller returns [`Record`]s, which the Raft log persists and every
//! broker applies to its [`Image`], and a [`Reply`] that is released once they are committed. The
//! controller's persistent state is an image, to which it applies records before they are
//! committed.
//!
//! # How a decision is made
//!
//! A request is decided on a `Draft`: a cheap copy of the image, to which each record is applied as
//! soon as it is decided. So the second topic of a request sees the first one, `validate_only` just
//! discards the draft, and each rule is implemented only once.
//!
//! # Soft state
//!
//! The time of each broker's last heartbeat ([`sessions`]) is kept only in memory. A new active
//! controller therefore gives every broker a full session. *Fencing*, on the other hand, is stored
//! in a record. The reassignments that wait for a heartbeat are soft state too: a new controller
//! rechecks all of them.
//!
//! # Not in this module
//!
//! Authorization and the order of fields on the wire (the handlers in `api`), the valid values of
//! configuration keys ([`ConfigRules`], implemented by `config`), and the election of the active
//! controller (`raft`).

mod acls;
mod active;
mod assignment;
mod brokers;
mod codec;
mod completion;
mod config_rules;
mod configs;
mod cordons;
mod credentials;
mod deletions;
mod draft;
mod duplicates;
mod elections;
mod eligible;
mod failures;
mod features;
mod formation;
mod handovers;
mod leaders;
mod link_copies;
mod links;
mod partitions;
mod placement;
mod producer_ids;
mod quotas;
mod reachability;
mod reassignments;
mod remote;
mod request;
mod schemas;
pub mod sessions;
mod stalled_fetches;
mod submit_error;
mod system_topics;
mod tokens;
mod topics;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use protocol::ids::{NodeId, PartitionIndex, TopicId};

use crate::machine::{Instant, Machine, Now, Out, Ticket};
use crate::metadata::{Image, KNOWN_FEATURES, KnownFeature, Record};

pub use crate::machine::ApiError;
pub use acls::{CreateAcls, DeleteAcls};
pub use active::{ActiveController, Answered, LogSpace, Proposal, Submission};
pub use brokers::{BrokerGone, Heartbeat, HeartbeatReply, RegisterBroker, UnregisterBroker};
pub use config_rules::{AnyConfig, ConfigChange, ConfigRules, TopicRules};
pub use configs::{AlterConfigs, IncrementalAlterConfigs, KeyValue};
pub use cordons::BrokerCordoned;
pub use credentials::{AlterCredentials, UserChange};
pub use deletions::{
    CorrectDeletionTimes, DeleteTopics, DeletedTopic, DropTrashedReplicas, FinishUndeletes,
    PurgeTopics, RestoreTopic, StoreMissedMarkers, TrashTopics,
};
pub use elections::{ElectLeaders, Election, UncleanElection, UncleanElections};
pub use failures::{Condition, ReplicaConditions, ReplicasLost};
pub use features::{Bootstrap, FeatureUpdate, UpdateFeatures, has_foreign_state_topic};
pub use formation::{ControllerOnly, STILL_FORMING};
pub use handovers::{CompleteHandovers, SealedPartition};
pub use link_copies::{
    CopiedTopics, CopyItems, CopyTopics, ItemChange, SourceTopic, is_local_key, is_tiering_key,
};
pub use links::{
    FinishLink, LinkVersion, NOT_ENFORCED, NOT_SELECTED, PutLink, RaiseLeaderEpochs,
    StopLinkedTopic, SwitchLink, check_can_switch, check_unlinked, find_link, linked_topics,
};
pub use partitions::{AlterPartition, CreatePartitions, IsrChange, MorePartitions, PartitionState};
pub use producer_ids::{AllocateProducerIds, PRODUCER_IDS_BLOCK, ProducerIdBlock};
pub use quotas::{AlterQuotas, QuotaChange};
pub use reachability::BrokersUnreachable;
pub use reassignments::{AlterReassignments, BalanceReplicas, Reassign};
pub use remote::{BeginBackup, ClaimBackups, RemoteProposal, ReportDamage, UpdateRemoteLogs};
pub use request::{Reply, Request, TypedRequest};
pub use schemas::{check_not_registry_topic, schemas_topic_problem};
pub use submit_error::SubmitError;
pub use system_topics::system_min_in_sync;
pub use tokens::{ChangeToken, TokenChange};
pub use topics::{CreateTopics, CreatedTopic, NewTopic};

pub use crate::metadata::TopicRef;

use draft::Draft;
use duplicates::Duplicates;
use leaders::{ClusterEvent, update_leaders};
use sessions::Sessions;

/// The controller's configuration.
#[derive(Clone, Debug)]
pub struct Options {
    /// The broker in the controller's own process, if any. Its session starts only with its first
    /// heartbeat, because a standalone broker sends no heartbeats.
    pub local: Option<NodeId>,
    /// `num.partitions`: the default number of partitions of a new topic. At least 1.
    pub partitions_default: i32,
    /// `default.replication.factor`, if it is set. At least 1.
    pub replication_factor_default: Option<i16>,
    /// The number of controllers that the configuration lists.
    pub configured_controllers: usize,
    /// `offsets.topic.replication.factor`: the replication factor of `__consumer_offsets` once
    /// there are enough brokers.
    pub offsets_replication_factor: i16,
    /// The same for `__transaction_state`: `transaction.state.log.replication.factor`.
    pub transactions_replication_factor: i16,
    /// The same for `__share_group_state`: `share.coordinator.state.topic.replication.factor`.
    pub share_state_replication_factor: i16,
    /// `transaction.state.log.min.isr`, if it is set.
    pub transactions_min_in_sync: Option<i32>,
    /// `share.coordinator.state.topic.min.isr`, if it is set.
    pub share_state_min_in_sync: Option<i32>,
    /// `delete.topic.enable`.
    pub delete_topics: bool,
    /// The maximum number of partitions that one request may create; 10,000 in Kafka.
    pub partitions_per_request_max: usize,
    /// `delegation.token.max.per.owner`.
    pub tokens_per_owner_max: usize,
    /// `broker.session.timeout.ms`: the time without a heartbeat after which a broker is fenced.
    pub session_timeout: Duration,
    /// The interval at which leadership returns to the preferred replicas; `None` disables this.
    pub balance_interval: Option<Duration>,
    /// The features that every node of the cluster supports, with their levels.
    pub features: Vec<KnownFeature>,
    /// The initial feature levels if this controller creates the cluster. Other features start at
    /// their highest level.
    pub first_levels: Vec<(String, i16)>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            local: None,
            partitions_default: 1,
            replication_factor_default: None,
            configured_controllers: 0,
            offsets_replication_factor: 1,
            transactions_replication_factor: 1,
            share_state_replication_factor: 1,
            transactions_min_in_sync: None,
            share_state_min_in_sync: None,
            delete_topics: true,
            partitions_per_request_max: 10_000,
            tokens_per_owner_max: 1_000,
            session_timeout: Duration::from_millis(9_000),
            balance_interval: None,
            features: KNOWN_FEATURES.to_vec(),
            first_levels: Vec::new(),
        }
    }
}

/// The controller's state machine.
#[derive(Debug)]
pub struct Controller {
    options: Arc<Options>,
    rules: Arc<dyn ConfigRules>,
    image: Image,
    sessions: Sessions,
    unreachable: reachability::Reports,
    cordons: cordons::Reports,
    formation: formation::Formation,
    conditions: failures::Conditions,
    /// Reassignments that complete as soon as one of their new replicas sends a heartbeat.
    postponed_reassignments: BTreeSet<(TopicId, PartitionIndex)>,
    /// When to balance leaders next.
    balance_at: Option<Instant>,
    /// The brokers to which balancing returns no leaderships, each until this time.
    balancing_suspended_until: BTreeMap<NodeId, Instant>,
}

/// An input to the controller.
#[derive(Clone, Debug, PartialEq)]
pub enum Input {
    /// A request, with a ticket: an id that its reply also carries.
    Request(Ticket, Request),
    /// A timer: sessions of brokers may have expired. Also the first input of a new controller,
    /// which starts every broker's session.
    Tick,
}

/// A reply from the controller.
#[derive(Clone, Debug, PartialEq)]
pub struct Response {
    /// The ticket of the request.
    pub ticket: Ticket,
    /// The reply.
    pub reply: Reply,
}

impl Controller {
    /// Creates a controller that continues from `image`, without soft state.
    pub fn new(image: Image, options: Arc<Options>, rules: Arc<dyn ConfigRules>) -> Self {
        let sessions = Sessions::new(options.session_timeout, options.local);
        let was_in_use = !image.topics().is_empty();
        Self {
            options,
            rules,
            image,
            sessions,
            unreachable: reachability::Reports::default(),
            cordons: cordons::Reports::default(),
            formation: formation::Formation { was_in_use, ..formation::Formation::default() },
            conditions: failures::Conditions::default(),
            postponed_reassignments: BTreeSet::new(),
            balance_at: None,
            balancing_suspended_until: BTreeMap::new(),
        }
    }

    /// Records that the previous active controller was on `node`, which was last heard from at
    /// `last_contact`.
    #[must_use]
    pub fn with_previous_controller(mut self, node: NodeId, last_contact: Instant) -> Self {
        self.sessions.set_previous_controller(node, last_contact);
        self
    }

    /// Records the current voters of the metadata quorum.
    pub fn set_voters(&mut self, voters: impl IntoIterator<Item = NodeId>) {
        self.formation.voters.clear();
        self.formation.voters.extend(voters);
    }

    /// Returns the working state: the committed image with all later decisions.
    pub fn image(&self) -> &Image {
        &self.image
    }

    /// Creates a controller with the same options that starts from this image.
    #[must_use]
    pub fn restart_from(&self, image: Image) -> Self {
        Self::new(image, Arc::clone(&self.options), Arc::clone(&self.rules))
    }
}

impl Machine for Controller {
    type Input = Input;
    type Record = Record;
    type Output = Response;

    fn handle(&mut self, now: Now, input: Input, out: &mut Out<Self>) {
        let mut draft = Draft::new(&self.image, Arc::clone(&self.rules), self.options.local);
        draft.conditions = std::mem::take(&mut self.conditions);
        draft.conditions.unreachable = self.unreachable_brokers(now);
        if self.sessions.begin(now.instant, self.image.brokers()) {
            update_leaders(ClusterEvent::ControllerChanged, &mut draft);
        }
        let response = match input {
            Input::Request(ticket, request) => {
                Some(Response { ticket, reply: self.decide(now, request, &mut draft) })
            }
            Input::Tick => {
                self.fence_expired_brokers(now, &mut draft);
                failures::expire_reports(now, &mut draft);
                self.balance_leaders(now.instant, &mut draft);
                self.forget_expired_tokens(now, &mut draft);
                None
            }
        };
        self.schedule_balancing(now.instant, &draft);
        self.conditions = std::mem::take(&mut draft.conditions);
        let (records, postponed_reassignments) = draft.into_parts();
        self.postponed_reassignments.extend(postponed_reassignments);
        for record in records {
            out.record(record);
        }
        // Errors wait for the log too: "already exists" may refer to a creation that is not
        // committed yet.
        if let Some(response) = response {
            out.commit_then(response);
        }
    }

    fn apply(&mut self, record: &Record) {
        self.image.fold(record);
    }

    fn wake_at(&self) -> Option<Instant> {
        let times = [self.sessions.first_expiry(), self.balance_at, self.conditions.first_expiry()];
        times.into_iter().flatten().min()
    }
}

#[cfg(test)]
mod tests;
