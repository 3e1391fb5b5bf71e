//! The requests to the controller: their numbers on the wire, their reply types, and the methods
//! that handle them.

use std::sync::Arc;

use super::{
    AllocateProducerIds, AlterConfigs, AlterCredentials, AlterPartition, AlterQuotas,
    AlterReassignments, ApiError, BalanceReplicas, Bootstrap, BrokerCordoned, BrokerGone,
    BrokersUnreachable, ChangeToken, CreateAcls, CreatePartitions, CreateTopics, CreatedTopic,
    DeleteAcls, DeleteTopics, DeletedTopic, ElectLeaders, Election, Heartbeat, HeartbeatReply,
    IncrementalAlterConfigs, PartitionState, ProducerIdBlock, RegisterBroker, ReplicaConditions,
    ReplicasLost, UncleanElections, UnregisterBroker, UpdateFeatures,
};
use super::{BeginBackup, ClaimBackups, CompleteHandovers, ReportDamage, UpdateRemoteLogs};
use super::{
    Controller, Draft, completion, deletions, eligible, handovers, link_copies, links, remote,
};
use super::{ControllerOnly, FinishLink, PutLink, RaiseLeaderEpochs, StopLinkedTopic, SwitchLink};
use super::{
    CopiedTopics, CopyItems, CopyTopics, CorrectDeletionTimes, DropTrashedReplicas,
    FinishUndeletes, PurgeTopics, RestoreTopic, StoreMissedMarkers, TrashTopics,
};
use crate::machine::{Now, requests};
use crate::metadata::codec::enums;
use crate::metadata::{AclEntry, ResourcePattern};

/// Defines `Request` and `Reply`, and their encoding. A number is never reused.
macro_rules! numbered {
    ($($(#[$doc:meta])* $number:literal: $request:ident => $reply:ty;)+) => {
        requests! { (Clone, Debug, PartialEq) $($(#[$doc])* $request => $reply;)+ }
        enums! {
            Request: "unknown controller request" { $($number => $request(it),)+ }
            Reply: "unknown controller reply" { $($number => $request(it),)+ }
        }
    };
}

// A reply that is a list has one item per item of the request, in the same order.
numbered! {
    /// A node starts a cluster or rejoins it. The reply is the cluster id.
    0: Bootstrap => Result<Arc<str>, ApiError>;
    /// CreateTopics (KIP-4).
    1: CreateTopics => Vec<Result<CreatedTopic, ApiError>>;
    /// DeleteTopics, by name or by id.
    2: DeleteTopics => Vec<Result<DeletedTopic, ApiError>>;
    /// DeleteTopics, if deleted topics are kept for a while.
    35: TrashTopics => Vec<Result<DeletedTopic, ApiError>>;
    /// Brings a deleted topic back.
    36: RestoreTopic => Result<(), ApiError>;
    /// Erases deleted topics.
    37: PurgeTopics => Vec<DeletedTopic>;
    /// A broker drops its replicas of deleted topics. The reply lists those that it still had.
    38: DropTrashedReplicas => Vec<DeletedTopic>;
    /// Keeps transaction markers for deleted topics.
    39: StoreMissedMarkers => ();
    /// Finishes the undeletes of topics whose old transactions have all ended.
    40: FinishUndeletes => ();
    /// Corrects the times of deletions.
    41: CorrectDeletionTimes => ();
    /// CreatePartitions: adds partitions to topics.
    3: CreatePartitions => Vec<Result<(), ApiError>>;
    /// AlterPartition: a leader proposes an ISR (KIP-497).
    4: AlterPartition => Result<Vec<Result<PartitionState, ApiError>>, ApiError>;
    /// ElectLeaders for preferred leaders (KIP-460). Each item is a partition with its outcome.
    5: ElectLeaders => Vec<Election>;
    /// AlterConfigs: replaces the configuration of resources.
    6: AlterConfigs => Vec<Result<(), ApiError>>;
    /// IncrementalAlterConfigs: sets, deletes, appends to or subtracts from keys (KIP-339).
    7: IncrementalAlterConfigs => Vec<Result<(), ApiError>>;
    /// A broker's process registers (KIP-631). The reply is its broker epoch.
    8: RegisterBroker => Result<i64, ApiError>;
    /// An operator removes a broker permanently.
    9: UnregisterBroker => Result<(), ApiError>;
    /// A broker's heartbeat (KIP-631).
    10: Heartbeat => Result<HeartbeatReply, ApiError>;
    /// AlterPartitionReassignments: moves partitions to other replicas (KIP-455).
    14: AlterReassignments => Vec<Result<(), ApiError>>;
    /// Another node has detected that a broker's process has ended.
    13: BrokerGone => Result<(), ApiError>;
    /// A broker cannot connect to other brokers.
    24: BrokersUnreachable => ();
    /// A broker's log dirs are all cordoned (KIP-1066).
    25: BrokerCordoned => Result<(), ApiError>;
    /// Automatic balancing starts some reassignments.
    26: BalanceReplicas => Result<(), ApiError>;
    /// Replicas are unhealthy although their broker is alive. Replaces request 15.
    34: ReplicaConditions => Result<(), ApiError>;
    /// A broker reports that some of its replicas lack records.
    22: ReplicasLost => Result<(), ApiError>;
    /// Elects leaders that may lack records, for partitions without a leader. Each item is a
    /// partition with its outcome.
    23: UncleanElections => Vec<Election>;
    /// A broker requests a block of producer ids (KIP-730).
    11: AllocateProducerIds => Result<ProducerIdBlock, ApiError>;
    /// UpdateFeatures: changes feature levels (KIP-584).
    12: UpdateFeatures => Result<(), ApiError>;
    /// AlterUserScramCredentials: sets and deletes passwords (KIP-554).
    16: AlterCredentials => Vec<Result<(), ApiError>>;
    /// AlterClientQuotas (KIP-546).
    19: AlterQuotas => Vec<Result<(), ApiError>>;
    /// Creates, renews or expires a delegation token (KIP-48). The reply is its expiry time.
    20: ChangeToken => Result<i64, ApiError>;
    /// CreateAcls (KIP-140).
    17: CreateAcls => Vec<Result<(), ApiError>>;
    /// DeleteAcls. Each item lists the entries that one filter deleted.
    18: DeleteAcls => Vec<Vec<(ResourcePattern, AclEntry)>>;
    /// Creates a link, or replaces its definition.
    27: PutLink => Result<(), ApiError>;
    /// Switches a link.
    28: SwitchLink => Result<(), ApiError>;
    /// Ends a link.
    29: FinishLink => Result<(), ApiError>;
    /// A broker has found that a topic cannot be copied any further. The reply is false if it was
    /// not being copied.
    30: StopLinkedTopic => bool;
    /// The leader of copied partitions has seen later epochs at the source.
    31: RaiseLeaderEpochs => Result<(), ApiError>;
    /// A broker has read the topics of a link's source.
    32: CopyTopics => Result<CopiedTopics, ApiError>;
    /// A broker has read the ACLs and quotas of a link's source.
    33: CopyItems => Result<Vec<String>, ApiError>;
    /// A broker proposes new remote segments and log starts for the partitions that it leads.
    42: UpdateRemoteLogs => Result<(), ApiError>;
    /// A broker begins a backup. The reply is its backup generation.
    43: BeginBackup => Result<u64, ApiError>;
    /// An operator claims the backups of a cluster that no longer exists.
    44: ClaimBackups => Result<(), ApiError>;
    /// A leader is ready for its successors to take over.
    46: CompleteHandovers => Result<(), ApiError>;
    /// A broker has found objects in the store damaged, or intact again.
    47: ReportDamage => Result<(), ApiError>;
    /// A controller will not register as a broker.
    48: ControllerOnly => ();
}

impl Request {
    /// Returns whether the request may use the reserved space: it keeps the cluster running, or
    /// frees space.
    pub(super) fn may_use_headroom(&self) -> bool {
        match self {
            Self::DeleteTopics(_)
            | Self::TrashTopics(_)
            | Self::PurgeTopics(_)
            | Self::DropTrashedReplicas(_)
            | Self::StoreMissedMarkers(_)
            | Self::FinishUndeletes(_)
            | Self::CorrectDeletionTimes(_)
            | Self::Bootstrap(_)
            | Self::RegisterBroker(_)
            | Self::UnregisterBroker(_)
            | Self::Heartbeat(_)
            | Self::BrokerGone(_)
            | Self::BrokersUnreachable(_)
            | Self::BrokerCordoned(_)
            | Self::ControllerOnly(_)
            | Self::ReplicaConditions(_)
            | Self::ReplicasLost(_)
            | Self::CompleteHandovers(_)
            | Self::UncleanElections(_)
            | Self::AlterPartition(_)
            | Self::ElectLeaders(_)
            | Self::DeleteAcls(_)
            | Self::SwitchLink(_)
            | Self::FinishLink(_)
            | Self::StopLinkedTopic(_)
            | Self::RaiseLeaderEpochs(_)
            | Self::UpdateRemoteLogs(_)
            | Self::AllocateProducerIds(_) => true,
            Self::CreateTopics(_)
            | Self::RestoreTopic(_)
            | Self::AlterReassignments(_)
            | Self::BalanceReplicas(_)
            | Self::CreatePartitions(_)
            | Self::AlterConfigs(_)
            | Self::IncrementalAlterConfigs(_)
            | Self::UpdateFeatures(_)
            | Self::AlterCredentials(_)
            | Self::AlterQuotas(_)
            | Self::ChangeToken(_)
            | Self::PutLink(_)
            | Self::CopyTopics(_)
            | Self::CopyItems(_)
            | Self::BeginBackup(_)
            | Self::ClaimBackups(_)
            | Self::ReportDamage(_)
            | Self::CreateAcls(_) => false,
        }
    }
}

/// Matches a request, and wraps the result of each arm in the reply of the same name.
macro_rules! dispatch {
    ($request:ident; $($name:ident($body:ident) => $decide:expr,)+) => {
        match $request {
            $(Request::$name($body) => {
                let reply = $decide;
                Reply::$name(reply)
            })+
        }
    };
}

impl Controller {
    pub(super) fn decide(&mut self, now: Now, request: Request, draft: &mut Draft) -> Reply {
        dispatch! {
            request;
            Bootstrap(request) => self.bootstrap(request, draft),
            CreateTopics(request) => self.create_topics(now, request, draft),
            DeleteTopics(request) => self.delete_topics(&request.topics, None, draft),
            TrashTopics(request) => self.delete_topics(&request.topics, Some(&request), draft),
            RestoreTopic(request) => deletions::restore(&request, draft),
            PurgeTopics(request) => deletions::purge(&request, draft),
            DropTrashedReplicas(request) => deletions::drop_trashed_replicas(&request, draft),
            StoreMissedMarkers(request) => deletions::store_missed_markers(&request, draft),
            CorrectDeletionTimes(request) => deletions::correct_times(&request, draft),
            FinishUndeletes(request) => deletions::finish_undeletes(&request, draft),
            CreatePartitions(request) => self.create_partitions(request, draft),
            AlterPartition(request) => self.alter_partition(&request, draft),
            ElectLeaders(request) => self.elect_leaders(request, draft),
            AlterConfigs(request) => after_config_change(self.alter_configs(request, draft), draft),
            IncrementalAlterConfigs(request) => after_config_change(self.incremental_alter_configs(request, draft), draft),
            RegisterBroker(request) => self.register_broker(now, request, draft),
            UnregisterBroker(request) => self.unregister_broker(request, draft),
            Heartbeat(request) => self.heartbeat(now, request, draft),
            AlterReassignments(request) => self.alter_reassignments(request, draft),
            BrokerGone(gone) => self.fence_dead_broker(gone, draft),
            BrokersUnreachable(report) => self.record_unreachable(now, report),
            BrokerCordoned(request) => self.record_cordoned(request),
            ControllerOnly(report) => self.record_controller_only(report),
            BalanceReplicas(request) => self.balance(request, draft),
            ReplicaConditions(request) => self.record_conditions(now, request, draft),
            CompleteHandovers(request) => handovers::complete(&request, draft),
            ReplicasLost(lost) => self.replicas_lost(&lost, draft),
            UncleanElections(request) => self.elect_unclean(request, draft),
            AllocateProducerIds(request) => self.allocate_producer_ids(request, draft),
            UpdateFeatures(request) => self.update_features(request, draft),
            AlterCredentials(request) => self.alter_credentials(request, draft),
            AlterQuotas(request) => self.alter_quotas(request, draft),
            ChangeToken(request) => self.change_token(now, request, draft),
            CreateAcls(request) => self.create_acls(request, draft),
            DeleteAcls(request) => self.delete_acls(request, draft),
            PutLink(request) => links::put(request, draft),
            SwitchLink(request) => links::switch(now, &request, draft),
            FinishLink(request) => links::finish(&request, draft),
            StopLinkedTopic(request) => links::stop_topic(request, draft),
            RaiseLeaderEpochs(request) => links::raise_epochs(&request, draft),
            CopyTopics(request) => self.copy_topics(now, &request, draft),
            CopyItems(request) => link_copies::copy_items(request, draft),
            UpdateRemoteLogs(request) => remote::update_logs(&request, draft),
            BeginBackup(request) => remote::begin_backup(&request, draft),
            ClaimBackups(request) => remote::claim_backups(&request, draft),
            ReportDamage(request) => remote::report_damage(&request, draft),
        }
    }
}

/// Updates the affected partitions, in case the request has changed `min.insync.replicas`.
pub(super) fn after_config_change<T>(reply: T, draft: &mut Draft) -> T {
    eligible::clear_if_isr_suffices(draft);
    completion::finish_all(draft);
    reply
}
