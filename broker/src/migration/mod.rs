//! Moving between Apache Kafka and Sapwood: planning, adopting Kafka's data, and giving it back.

mod adopt;
pub mod kraft;
mod migrate;
mod release;

pub use adopt::Adopt;
pub use migrate::Migrate;
pub use release::Release;
