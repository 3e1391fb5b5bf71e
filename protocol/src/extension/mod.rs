//! Extensions: requests that only Sapwood has. docs/decisions/extensions.md explains their design.
//!
//! Each travels in a tagged field of DescribeCluster (KIP-482), and its response in the field with
//! the same tag. Other brokers skip the field, and respond without it. An extension is a
//! [`RequestBody`](crate::codec::RequestBody), so it is sent like any other request.

mod backlog;
mod backup;
mod budget;
mod clients;
mod codec;
mod dropouts;
mod peers;
mod pipelines;
mod queue;
mod registry;
mod store;
mod traffic;
mod trash;
mod trim;
mod unread_records;

use bytes::Bytes;
use uuid::Uuid;

pub use self::backlog::{Backlog, DescribeBacklogs, LagTrend};
pub use self::backup::{
    ClaimBackups, DescribeForeignBackups, ForeignRecords, InitializeStore, ListBackups,
    ListedBackup, TakeBackup,
};
pub use self::budget::{
    DescribeSegments, FreeSpace, NewStart, PartitionSegments, SegmentSize, TrimToBudget,
};
pub use self::clients::{
    ClientActivity, ClientError, DescribeQuotaUsage, ListClients, QuotaUsage, TopicActivity,
};
pub use self::codec::Reply;
pub use self::dropouts::{DepartureCause, Dropouts};
pub use self::peers::{ListPeerFailures, PeerFailure};
pub use self::pipelines::{
    ClientName, CommitWait, DeadLetterFailure, DescribePipelines, EventTiming, FailedJobs, Limit,
    LimitUsage, Pipelines, Refusal, TopicWrites, Writer,
};
pub use self::queue::{DescribeQueues, HintBacklogs, Queue};
pub use self::registry::{
    AppendSchemaLog, CallRegistry, REGISTRY_GROUP, ReadSchemaLog, RegistryReply, SchemaCursor,
    SchemaLogPart,
};
pub use self::store::{DescribeStore, DescribeUploads, PartitionUploads, ProbeStore, StoreState};
pub use self::traffic::{DescribeTraffic, TrafficHistory, TrafficPeriod};
pub use self::trash::{DeletedTopic, ListDeletedTopics, PurgeDeletedTopics, UndeleteTopic};
pub use self::trim::{PlannedTrim, PredictTrim, TrimEffect};
pub use self::unread_records::{
    CommittedOffsets, DescribeUnreadRecords, FirstUnread, PartitionUnreadRecords, UnreadRecords,
};
use crate::ApiKey;
use crate::fields::Field;
pub use crate::link::{ChangeLink, CoordinateSwitch, DefineLink, DescribeLinks, ImportUsers};
use crate::link::{LinkCheck, LinkDescription, Progress};

/// Passes the table of extensions to another macro. Each row has the request, its tag, which is
/// never reused, and its response.
#[macro_export]
macro_rules! with_extensions {
    ($then:ident) => {
        $then! {
            ListClients = 10_100 => Vec<ClientActivity>;
            DescribeQuotaUsage = 10_101 => Vec<QuotaUsage>;
            DescribeBacklogs = 10_102 => Vec<Backlog>;
            DescribeQueues = 10_103 => Vec<Queue>;
            ListDeletedTopics = 10_105 => Vec<DeletedTopic>;
            UndeleteTopic = 10_106 => ();
            PurgeDeletedTopics = 10_107 => Vec<Uuid>;
            PredictTrim = 10_108 => Vec<TrimEffect>;
            DescribeLinks = 10_109 => Vec<LinkDescription>;
            DefineLink = 10_110 => ();
            ChangeLink = 10_111 => Vec<LinkCheck>;
            ImportUsers = 10_112 => ();
            CoordinateSwitch = 10_113 => Vec<Progress>;
            DescribeSegments = 10_114 => Vec<PartitionSegments>;
            TrimToBudget = 10_115 => ();
            FreeSpace = 10_116 => Vec<NewStart>;
            QueryConsole = 10_117 => Option<Bytes>;
            DescribeUnreadRecords = 10_118 => Vec<PartitionUnreadRecords>;
            DescribePipelines = 10_119 => Pipelines;
            ListBackups = 10_120 => Vec<ListedBackup>;
            ClaimBackups = 10_121 => ();
            DescribeUploads = 10_122 => Vec<PartitionUploads>;
            DescribeStore = 10_123 => Option<StoreState>;
            ProbeStore = 10_124 => Vec<String>;
            TakeBackup = 10_125 => Bytes;
            CallRegistry = 10_126 => RegistryReply;
            ReadSchemaLog = 10_127 => SchemaLogPart;
            AppendSchemaLog = 10_128 => bool;
            HintBacklogs = 10_129 => ();
            ListPeerFailures = 10_130 => Vec<PeerFailure>;
            DescribeForeignBackups = 10_131 => ForeignRecords;
            InitializeStore = 10_132 => ();
            DescribeTraffic = 10_133 => Vec<TrafficHistory>;
        }
    };
}

/// A request that only Sapwood has.
pub trait Extension: Field + Default + Send + Sync + 'static {
    /// Its name, whose number is the tag of its field.
    const API: ApiKey;
    /// The content of the response's field.
    type Response: Field + Send + Sync + 'static;
}

/// Returns the most memory that the lists of a request of this many bytes may take. Decoding fails
/// before they take more.
pub fn decoded_bytes_max(size: usize) -> usize {
    size.saturating_add(256).saturating_mul(64).min(32 << 20)
}

macro_rules! extensions {
    ($($request:ident = $tag:literal => $response:ty;)+) => {$(
        impl Extension for $request {
            const API: ApiKey = ApiKey::$request;
            type Response = $response;
        }
    )+};
}
with_extensions!(extensions);

messages! {
    /// Queries the console of another broker. The response has the result, unless that release does
    /// not know the query.
    #[derive(Debug, Default)]
    QueryConsole {
        /// The query, in the console's own format.
        query: Bytes,
    }
}

/// Declares structs that are encoded field by field, in the order of their declaration.
macro_rules! messages {
    ($($(#[$attribute:meta])* $name:ident { $($(#[$doc:meta])* $field:ident: $type:ty,)* })+) => {$(
        $(#[$attribute])*
        #[derive(Clone, PartialEq, Eq)]
        pub struct $name {
            $($(#[$doc])* pub $field: $type,)*
        }

        impl $crate::fields::Field for $name {
            fn read(input: &mut $crate::fields::Reader) -> Result<Self, $crate::fields::FieldError> {
                let this = Self { $($field: input.read()?,)* };
                input.tags()?;
                Ok(this)
            }

            fn write(&self, out: &mut $crate::fields::Writer) {
                $(out.write(&self.$field);)*
                out.tags(&$crate::fields::Tags::new());
            }

            fn elements(&self) -> usize {
                0 $(+ $crate::fields::Field::elements(&self.$field))*
            }
        }
    )+};
}
pub(crate) use messages;
