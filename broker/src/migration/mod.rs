//! Moving a cluster: planning, adopting Apache Kafka's data, giving it back, and restoring a
//! backup.

mod adopt;
mod groups;
pub mod kraft;
mod migrate;
mod queues;
mod release;
mod remote_records;
mod restore;
mod segment;

pub use adopt::Adopt;
pub use migrate::Migrate;
pub use release::Release;
pub use restore::Restore;
