//! Metadata: the state that all brokers of a cluster agree on, as records and as the image that
//! results from them.
//!
//! The active controller writes its decisions as [`Record`]s: facts such as "topic `logs` exists"
//! or "broker 3 leads partition 7 from epoch 5 on". The Raft log delivers them to every broker, in
//! the same order. Each broker applies them to an [`Image`], an immutable state of the cluster, and
//! shares it as an `Arc`: a request uses one image from start to finish, and never sees half of a
//! change.
//!
//! ```text
//! Controller::handle ─► [Record] ─► Raft log ─► Image::apply ─► Arc<Image> ─► Diff::between ─► plan ─► actions
//! ```
//!
//! # Invariants
//!
//! - An image is a pure function of the records before it: equal records give equal images
//!   ([`Image`]'s tests).
//! - [`Image::to_records`] is the shortest list that rebuilds an image. A snapshot is that list in
//!   the codec of the log, so there is only one format to keep compatible.
//! - Images share everything that did not change: applying a record copies one chunk of topics and
//!   the list of chunks, not the whole image, so [`Diff::between`] can skip equal pointers.
//!
//! Not included: decisions ([`crate::controller`]), and the transport of records (the crate
//! `raft`).

mod acl_filter;
pub mod backup;
pub mod codec;
mod config_resource;
mod damage;
mod diff;
pub mod eviction;
mod feature;
pub mod framing;
mod image;
mod link;
mod map;
mod quota;
mod reassignment;
mod record;
mod security;
mod snapshot_schedule;
mod topic_ref;

pub use acl_filter::{AclFilter, PatternFilter};
pub use config_resource::{ConfigResource, ResourceKind};
pub use damage::{Damage, DamagedItem, RemoteOffsetRange, RemoteOffsetRanges};
pub use diff::{Diff, TopicDiff};
pub use feature::{
    Features, KNOWN_FEATURES, KnownFeature, METADATA_VERSION, MetadataVersion, REGISTRY_VERSION,
    REMOTE_VERSION, SHARE_VERSION, UnknownFeature,
};
pub use image::{
    Acls, Anomaly, Broker, Brokers, ConfigValues, Configs, Credentials, Entries, History, Image,
    LastGeneration, Links, MissedMarker, Partition, PartitionStateIndex, ProducerIds, QuotaValues,
    Quotas, Remote, Restored, Tokens, Topic, Topics, Trash, TrashState, TrashedTopic, Users,
};
pub use link::{Link, LinkedItem, LinkedTopic};
pub use map::{Change, ChunkedMap};
pub use quota::{EntityName, Quota, QuotaClient, QuotaEntity, QuotaKey};
pub use reassignment::Reassignment;
pub use record::{
    AclRecord, BackupRecord, BrokerChangeRecord, BrokerEpochsRecord, BrokerRecord, ClusterRecord,
    ConfigRecord, DamageRecord, DelegationTokenRecord, Endpoint, FeatureRecord, HandoverRecord,
    LeaderChange, LinkRecord, LinkedItemRecord, LinkedTopicRecord, MissedMarkerRecord,
    PartitionChangeRecord, PartitionRecord, ProducerIdsRecord, PurgedTopicRecord, QuotaRecord,
    Record, RemoteLogRecord, RemoveBrokerRecord, RemoveTopicRecord, RestoreTopicRecord,
    RestoredTopicRecord, ScramCredentialRecord, TopicRecord, TrashStateRecord, TrashTopicRecord,
};
pub use security::{AclEntry, DelegationToken, ResourcePattern, ScramCredential};
pub use snapshot_schedule::SnapshotSchedule;
pub use topic_ref::TopicRef;

/// The name of the metadata log. No topic may have it, because its directory is beside theirs.
pub(crate) const METADATA_TOPIC: &str = "__cluster_metadata";

#[cfg(test)]
mod samples;
#[cfg(test)]
mod tests;
