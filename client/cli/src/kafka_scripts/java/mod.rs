//! Details of Java that are visible in the output of Kafka's tools.

mod double;
mod exception;
mod hash;
mod text;
mod uuid;

pub use double::double;
pub use exception::JavaException;
pub use hash::{duplicates, hash_map_order, hash_order, partition_hash};
pub(super) use hash::{sized_order, string_hash};
pub(super) use text::{join, parse_int, principal, topic_name};
pub use uuid::uuid_error;
