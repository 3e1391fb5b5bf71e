//! Extensions: requests that only Sapwood has.
//!
//! Like the requests of [links](crate::link), each travels in a tagged field of DescribeCluster (KIP-482), and its response in the field
//! with the same tag. Other brokers skip the field, and respond without it.

mod backlog;
mod budget;
mod clients;
mod queue;
mod tail;
mod trash;
mod trim;

use bytes::Bytes;
use uuid::Uuid;

pub use self::backlog::{Backlog, DescribeBacklogs, Pace};
pub use self::budget::{
    DescribeSegments, FreeSpace, NewStart, PartitionSegments, SegmentSize, TrimToBudget,
};
pub use self::clients::{
    ClientActivity, ClientError, DescribeQuotaUsage, ListClients, ListRefusedLogins, QuotaUsage,
    TopicActivity,
};
pub use self::queue::{DescribeQueues, Queue};
pub use self::tail::{CommittedOffsets, DescribeTails, FirstUnread, PartitionTails, Tail};
pub use self::trash::{
    DeletedTopic, ListDeletedTopics, MARKED_TOPIC_TAG, PurgeDeletedTopics, UndeleteTopic,
};
pub use self::trim::{PlannedTrim, PredictTrim, TrimEffect};
use crate::fields::{Field, FieldError, Reader, Tags, Writer};

/// The maximum size of an encoded request.
pub const REQUEST_BYTES_MAX: usize = 4 << 20;

/// The version of the encoding.
const VERSION: i16 = 0;

/// A request in a tagged field.
pub trait Extension: Field + Send + Sync + 'static {
    /// The tag of the field. Kafka numbers its own tags from 0.
    const TAG: i32;
    /// The content of the response's field.
    type Response: Field + Send + 'static;
}

/// Assigns the tags, which are never reused.
macro_rules! extensions {
    ($($tag:literal: $request:ident => $response:ty;)+) => {$(
        impl Extension for $request {
            const TAG: i32 = $tag;
            type Response = $response;
        }
    )+};
}

extensions! {
    10_050: ListClients => Vec<ClientActivity>;
    10_051: DescribeQuotaUsage => Vec<QuotaUsage>;
    10_052: DescribeBacklogs => Vec<Backlog>;
    10_053: ListDeletedTopics => Vec<DeletedTopic>;
    10_054: UndeleteTopic => ();
    10_055: PurgeDeletedTopics => Vec<Uuid>;
    10_056: DescribeSegments => Vec<PartitionSegments>;
    10_057: TrimToBudget => ();
    10_058: FreeSpace => Vec<NewStart>;
    10_059: ListRefusedLogins => Vec<i32>;
    10_060: DescribeQueues => Vec<Queue>;
    10_061: PredictTrim => Vec<TrimEffect>;
    10_070: DescribeTails => Vec<PartitionTails>;
}

/// Returns a request or a response as tagged fields.
pub fn encode(tag: i32, message: &impl Field) -> Tags {
    Tags::from([(tag, Writer::versioned(VERSION, true, message))])
}

/// Decodes the content of a tagged field.
pub fn decode<T: Field>(field: Bytes) -> Result<T, FieldError> {
    let mut input = Reader::versioned(field, Some(VERSION))?;
    match input.version() {
        VERSION => input.read(),
        version => Err(FieldError::Version { what: "extension", version, newest: VERSION }),
    }
}

impl Field for () {
    fn read(_: &mut Reader) -> Result<Self, FieldError> {
        Ok(())
    }

    fn write(&self, _: &mut Writer) {}
}

/// Declares structs that are encoded field by field, in the order of their declaration.
macro_rules! messages {
    ($($(#[$attribute:meta])* $name:ident { $($(#[$doc:meta])* $field:ident: $type:ty,)* })+) => {$(
        $(#[$attribute])*
        #[derive(Clone, Default, PartialEq, Eq)]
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
        }
    )+};
}
pub(crate) use messages;
