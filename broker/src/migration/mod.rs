//! Moving between Apache Kafka and Sapwood: planning, adopting Kafka's data, and giving it back.

mod adopt;
mod groups;
mod history;
pub mod kraft;
mod migrate;
mod queues;
mod release;
mod segment;

pub use adopt::Adopt;
pub use migrate::Migrate;
pub use release::Release;
